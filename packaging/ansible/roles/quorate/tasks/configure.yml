- name: Apply the configuration file
  ansible.builtin.command:
    cmd: >-
      quorate apply --file - --json
      {{ '--dry-run' if ansible_check_mode else '--wait --reason Ansible --timeout ' ~ quorate_timeout_s ~ 's' }}
    stdin: "{{ lookup('ansible.builtin.template', quorate_configuration) }}"
  register: quorate_applied
  changed_when: quorate_applied.rc == 0 and (quorate_applied.stdout | from_json).changed
  check_mode: false
  run_once: true
