# Creates `item`, or updates it if it exists with other settings.
- name: "Create {{ item.name }}"
  ansible.builtin.command:
    argv: "{{ create + [item.name, '--exist-ok'] + item.fixed | default([])
      + item.settings | default([]) + sp_mode }}"
  check_mode: false
  register: created
  changed_when: created.rc == 0 and (created.stdout | from_json).changed
  failed_when: created.rc != 0 and not (update and 'exists already, and' in created.stderr)

- name: "Update {{ item.name }}: {{ created.stderr }}"
  when: created.rc != 0
  ansible.builtin.command:
    argv: "{{ update + [item.name] + item.settings | default([]) + sp_mode }}"
  check_mode: false
  register: updated
  failed_when: updated.rc != 0 or not (updated.stdout | from_json).changed
