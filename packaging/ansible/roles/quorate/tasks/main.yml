- name: Check the variables
  ansible.builtin.assert:
    that: [quorate_cluster | length > 0, quorate_networks | length > 0]
    fail_msg: "Set quorate_cluster to the name of the cluster, and quorate_networks to at least one subnet."
    quiet: true

- name: Install
  ansible.builtin.import_tasks: install.yml

- name: Create or join the cluster
  ansible.builtin.import_tasks: join.yml

- name: Upgrade
  ansible.builtin.import_tasks: upgrade.yml

- name: Configure
  ansible.builtin.import_tasks: configure.yml
  when: quorate_configuration | length > 0
