# Exports the volume `item` to exactly its hosts. "sp-target export" only adds hosts.
- name: "Export {{ item.volume }}"
  ansible.builtin.command:
    argv: "{{ ['sp-target', 'export', item.volume] + item.settings
      + item.hosts | map('regex_replace', '^', '--host=') | list + sp_mode }}"
  check_mode: false
  register: exported
  changed_when: exported.rc == 0 and (exported.stdout | from_json).changed

- name: List the exports
  ansible.builtin.command: sp-target exports --json
  check_mode: false
  register: exports
  changed_when: false

- name: "Take {{ item.volume }} from other hosts"
  vars:
    row: "{{ exports.stdout | from_json | selectattr('volume', 'eq', item.volume) | first
      | default({'hosts': [], 'allHosts': false}) }}"
    others: "{{ row.hosts | difference(item.hosts) | map('regex_replace', '^', '--host=') | list
      + (['--all-hosts'] if row.allHosts else []) }}"
  when: others | length > 0
  ansible.builtin.command:
    argv: "{{ ['sp-target', 'unexport', item.volume] + others + sp_mode }}"
  check_mode: false
