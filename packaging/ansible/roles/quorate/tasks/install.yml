# An installation restarts nothing, so all hosts install at the same time.
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ quorate_package }}"
    dest: "/var/cache/quorate.{{ quorate_package | splitext | last | trim('.') }}"
    mode: "0644"
  register: quorate_copied
  when: quorate_package | length > 0

- name: Compute the checksum of the package
  ansible.builtin.stat:
    path: "{{ quorate_copied.dest }}"
    checksum_algorithm: sha256
  register: quorate_file
  when: quorate_package | length > 0 and not ansible_check_mode

# No package manager checks the signature of such a file. A release signs the checksums of its files.
- name: Refuse a package with another checksum
  ansible.builtin.assert:
    that: quorate_file.stat.checksum == quorate_package_sha256 | string | lower
    fail_msg: >-
      {{ quorate_package }} does not have the checksum in quorate_package_sha256.
      Take it from SHA256SUMS of the release. If it is right, download the package again.
    quiet: true
  when: quorate_package | length > 0 and not ansible_check_mode

# With --check, a new package has not been copied, so the copy stands for its installation.
- name: Install the .deb
  ansible.builtin.apt:
    deb: "{{ quorate_copied.dest }}"
  when: quorate_package.endswith('.deb') and not (ansible_check_mode and quorate_copied is changed)

- name: Install the .rpm
  ansible.builtin.dnf:
    name: "{{ quorate_copied.dest }}"
    disable_gpg_check: true # its checksum was checked
  when: quorate_package.endswith('.rpm') and not (ansible_check_mode and quorate_copied is changed)

- name: Install from the repositories
  ansible.builtin.package:
    name: "quorate{{ (('=' if ansible_facts.pkg_mgr == 'apt' else '-') ~ quorate_version) if quorate_version else '' }}"
  when: quorate_package | length == 0
