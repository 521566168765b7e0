- name: Read the installed version
  ansible.builtin.command: quorate --version
  register: quorate_installed
  changed_when: false
  check_mode: false

# Each task ends on all hosts before the next one begins. So one host goes through the nodes, and stops at a failure.
- name: Continue with the installed version, one node after the other, while all groups run on
  ansible.builtin.command: >-
    quorate node upgrade {{ (hostvars[item].quorate_node.stdout | from_json).name | quote }}
    --wait --timeout {{ quorate_timeout_s }}s --reason Ansible
  loop: "{{ ansible_play_hosts }}"
  register: quorate_upgraded
  when:
    - quorate_upgraded is not defined or quorate_upgraded is not failed
    - (hostvars[item].quorate_node.stdout | from_json).version != hostvars[item].quorate_installed.stdout.split() | last
  changed_when: true
  run_once: true
