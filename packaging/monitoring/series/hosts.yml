# The job for hosts that are no nodes, in both databases. sp-watch(8) copies this file into the
# folder of the lists, and fills in the words between at-signs.
# A host is trusted less than a node. It cannot choose its labels, and reports only its own I/O.
- job_name: sp-host
  scrape_interval: '@INTERVAL@'
  honor_timestamps: false
  sample_limit: 100000
  params: {parts: [local]}
  file_sd_configs: [{files: ['%{SP_TARGETS}/hosts.json']}]
  relabel_configs: [{source_labels: [__meta_sp_authority], regex: '', action: drop}]
  metric_relabel_configs:
    - source_labels: [__name__]
      regex: 'sp_(stat|service|network|client)_.*|sp_volume_(open|counting|read|write|discard|errors|slow|inflight|oldest).*'
      action: keep
    - {source_labels: [kind], regex: '(block)?', action: keep}
    - {regex: 'exported_.*', action: labeldrop}
  scheme: https
  tls_config:
    server_name: node.sp.invalid
    ca_file: '%{SP_TARGETS}/tls/@AUTHORITIES@'
    cert_file: '%{SP_TARGETS}/tls/client.pem'
    key_file: '%{SP_TARGETS}/tls/client.pem'
