# Gives the host `item` exactly its networks, which are written as "sp-target hosts" shows them.
# "sp-target update-host --network" only adds one.
- name: List the hosts
  ansible.builtin.command: sp-target hosts --json
  check_mode: false
  register: hosts
  changed_when: false

- name: "Create or update {{ item.name }}"
  vars:
    rows: "{{ hosts.stdout | from_json | selectattr('name', 'eq', item.name) | list }}"
    others: "{{ rows | map(attribute='networks') | flatten | difference(item.networks) }}"
  ansible.builtin.command:
    argv: "{{ ['sp-target', 'update-host' if rows else 'add-host', item.name]
      + item.networks | map('regex_replace', '^', '--network=') | list
      + others | map('regex_replace', '^', '--remove-network=') | list
      + item.settings | default([]) + sp_mode }}"
  check_mode: false
  register: host
  changed_when: host.rc == 0 and (host.stdout | from_json).changed
