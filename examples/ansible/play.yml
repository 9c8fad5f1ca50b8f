# Keeps the templates, policies, tenants, tokens and exports of a cluster as settings.yml and
# policies.conf describe them. It needs only ansible-core, and root on one node:
#
#   ansible-playbook -i node1, play.yml --check    # report each difference
#   ansible-playbook -i node1, play.yml            # correct them
#
# The placement group must exist. The play replaces all policies, the networks of a host and the
# hosts of an export, and deletes nothing else. It fails at a difference that no update corrects,
# such as the role of a token, or that needs --yes. With --check, the cluster judges each step by
# its present state, so a step fails if it needs an object that is still to be created.
- name: Configure the cluster
  hosts: all
  run_once: true
  gather_facts: false
  vars_files: [settings.yml]
  vars:
    sp_mode: "{{ ['--json'] + (['--dry-run'] if ansible_check_mode else []) }}"
  tasks:
    - name: Templates
      ansible.builtin.include_tasks: object.yml
      vars: { create: [sp-template, create], update: [sp-template, update] }
      loop: "{{ sp_templates }}"

    - name: Policies
      ansible.builtin.command:
        argv: "{{ ['sp-vcctl', 'config', 'set', '-'] + sp_mode }}"
        stdin: "{{ lookup('file', 'policies.conf') }}"
      check_mode: false
      register: policies
      changed_when: policies.rc == 0 and (policies.stdout | from_json).changed

    - name: Tenants
      ansible.builtin.include_tasks: object.yml
      vars: { create: [sp-tenant, create], update: [sp-tenant, update] }
      loop: "{{ sp_tenants }}"

    - name: Tokens
      ansible.builtin.include_tasks: object.yml
      vars: { create: [sp-token, create], update: [sp-token, update] }
      loop: "{{ sp_tokens }}"

    - name: Volumes
      ansible.builtin.include_tasks: object.yml
      vars: { create: [sp-volume, create], update: [sp-volume, update] }
      loop: "{{ sp_volumes }}"

    - name: Target groups
      ansible.builtin.include_tasks: object.yml
      vars: { create: [sp-target, add-group], update: [] }
      loop: "{{ sp_target_groups }}"

    - name: Hosts of exports
      ansible.builtin.include_tasks: host.yml
      loop: "{{ sp_target_hosts }}"

    - name: Exports
      ansible.builtin.include_tasks: export.yml
      loop: "{{ sp_exports }}"
