- name: Apply the configuration file
  ansible.builtin.command:
    # --preview is the old name of --dry-run. In check mode, the node may still have version 1.x, which knows only that.
    cmd: >-
      quorate apply --file - --json
      {{ '--preview' if ansible_check_mode else '--wait --reason Ansible --timeout ' ~ quorate_timeout_s ~ 's' }}
    stdin: "{{ lookup('ansible.builtin.template', quorate_configuration) }}"
  register: quorate_applied
  changed_when: quorate_applied.rc == 0 and (quorate_applied.stdout | from_json).changed
  check_mode: false
  run_once: true
