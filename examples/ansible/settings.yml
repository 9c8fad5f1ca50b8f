# `settings` are options of both the creation and the update. `fixed` are those of the creation
# alone. An option that is not named here is not compared.
sp_placement_group: all
sp_token_folder: /etc/sp

sp_templates:
  - name: gold
    settings: ["--place-all={{ sp_placement_group }}", --copies=3, --min-copies=2, --iops=5000]

sp_tenants:
  - name: acme
    settings: [--prefix=acme-, --max-size=1T, --templates=gold, --policies=standard]

sp_tokens:
  - name: acme-portal
    fixed: [--role=volumes, --tenant=acme, "--output={{ sp_token_folder }}/acme-portal.token"]
    settings: [--networks=192.0.2.0/24]

sp_volumes:
  - name: db
    fixed: [--template=gold, --size=100G]
    settings: [--tag=vc-policy=standard]

sp_target_groups:
  - name: san
    fixed: [--protocol=nvmf, --address=192.0.2.10/24]

sp_target_hosts:
  - name: nqn.2026-01.com.example:db1
    networks: [192.0.2.21/32]

sp_exports:
  - volume: db
    hosts: ["nqn.2026-01.com.example:db1"]
    settings: [--group=san, --read-write]
