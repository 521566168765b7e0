# An installation restarts nothing, so all hosts install at the same time.
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ quorate_package }}"
    dest: "/var/cache/quorate.{{ quorate_package | splitext | last | trim('.') }}"
    mode: "0644"
  register: quorate_copied
  when: quorate_package | length > 0

- name: Install the .deb
  ansible.builtin.apt:
    deb: "{{ quorate_copied.dest }}"
  when: quorate_package.endswith('.deb')

- name: Install the .rpm
  ansible.builtin.dnf:
    name: "{{ quorate_copied.dest }}"
    disable_gpg_check: true # a release signs the checksums of its files
  when: quorate_package.endswith('.rpm')

- name: Install from the repositories
  ansible.builtin.package:
    name: "quorate{{ (('=' if ansible_facts.pkg_mgr == 'apt' else '-') ~ quorate_version) if quorate_version else '' }}"
  when: quorate_package | length == 0
