- name: Find out which hosts are nodes
  ansible.builtin.command: quorate node state --json
  register: quorate_state
  changed_when: false
  check_mode: false

- name: Note the cluster of each host
  ansible.builtin.set_fact:
    quorate_member_of: "{{ (quorate_state.stdout | from_json).cluster }}"

# A play with only new hosts would create a second cluster with the same name.
- name: Refuse nodes of other clusters, and a play for only some of the hosts
  ansible.builtin.assert:
    that:
      - quorate_member_of in ['', quorate_cluster]
      - quorate_nodes | length > 0 or (ansible_limit is not defined and ansible_play_batch == ansible_play_hosts_all)
    fail_msg: >-
      {{ 'This host is a node of cluster ' ~ quorate_member_of ~ '. Remove it from there, or from the play.'
      if quorate_member_of else 'A new cluster needs all hosts: use neither --limit nor serial, and repair those that fail.' }}
    quiet: true
  any_errors_fatal: true

- name: Create the cluster on the first host
  ansible.builtin.command: >-
    quorate cluster create {{ quorate_cluster | quote }}
    {% for name, subnet in quorate_networks.items() %} --network {{ (name ~ '=' ~ subnet) | quote }}{% endfor %}
    {% for name, subnet in quorate_client_networks.items() %} --client-network {{ (name ~ '=' ~ subnet) | quote }}{% endfor %}
  when: quorate_nodes | length == 0 and inventory_hostname == quorate_first
  changed_when: true
  any_errors_fatal: true

- name: Start the nodes
  ansible.builtin.systemd:
    name: quorate
    enabled: true
    state: started
  when: quorate_member_of | length > 0 or inventory_hostname == quorate_first

# The token goes through standard input, because every user of a machine can read command lines.
- name: Let the other hosts join
  when: quorate_member_of | length == 0 and inventory_hostname != quorate_first
  block:
    - name: Make a token
      ansible.builtin.command: quorate token create --quiet --valid-for 1h
      delegate_to: "{{ quorate_first }}"
      register: quorate_token
      until: quorate_token.rc == 0
      retries: "{{ quorate_timeout_s }}"
      delay: 1
      changed_when: true
      no_log: true

    - name: Join
      ansible.builtin.command:
        cmd: quorate node join -
        stdin: "{{ quorate_token.stdout | default('') }}"
      register: quorate_joined
      changed_when: true
      failed_when: false
      throttle: 1
      no_log: true

    - name: Say why the host cannot join
      ansible.builtin.fail:
        msg: "{{ quorate_joined.stderr }}"
      when: quorate_joined.rc | default(0) != 0

    - name: Start the new nodes
      ansible.builtin.systemd:
        name: quorate
        enabled: true
        state: started

- name: Wait until the node is up
  ansible.builtin.command: quorate node show {{ ((quorate_state.stdout | from_json).node or ansible_facts.hostname) | quote }} --json
  register: quorate_node
  until: quorate_node.rc == 0 and (quorate_node.stdout | from_json).state in ['up', 'paused']
  retries: "{{ quorate_timeout_s }}"
  delay: 1
  changed_when: false
  check_mode: false
