# The hosts of the play that were nodes of the cluster when the play began, and the host that speaks for the cluster.
quorate_nodes: >-
  {{ ansible_play_hosts | map('extract', hostvars) | selectattr('quorate_member_of', 'defined')
  | selectattr('quorate_member_of', 'eq', quorate_cluster) | map(attribute='inventory_hostname') | list }}
quorate_first: "{{ (quorate_nodes + ansible_play_hosts) | first }}"
