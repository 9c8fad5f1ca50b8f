# The jobs of minute.yml for nodes that are scraped by TLS: sp-tls(7). sp-watch(8) copies this file
# into the folder of the lists, and fills in the word between at-signs.
- job_name: sp-tls
  honor_labels: true
  file_sd_configs: [{files: ['%{SP_TARGETS}/sp.json']}]
  relabel_configs:
    - {source_labels: [__meta_sp_tls], regex: 'yes', action: keep}
    - {target_label: job, replacement: sp}
  scheme: https
  tls_config:
    server_name: node.sp.invalid
    ca_file: '%{SP_TARGETS}/tls/@AUTHORITIES@'
    cert_file: '%{SP_TARGETS}/tls/client.pem'
    key_file: '%{SP_TARGETS}/tls/client.pem'
