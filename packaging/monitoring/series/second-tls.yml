# The jobs of second.yml for nodes that are scraped by TLS: sp-tls(7). sp-watch(8) copies this file
# into the folder of the lists, and fills in the word between at-signs.
- job_name: sp-tls
  scrape_interval: 1s
  honor_labels: true
  params: {parts: ['local,cluster']}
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
- job_name: sp-slow-tls
  scrape_interval: 30s
  scrape_timeout: 25s
  honor_labels: true
  params: {parts: ['space,care']}
  file_sd_configs: [{files: ['%{SP_TARGETS}/sp.json']}]
  relabel_configs:
    - {source_labels: [__meta_sp_tls], regex: 'yes', action: keep}
    - {target_label: job, replacement: sp-slow}
  scheme: https
  tls_config:
    server_name: node.sp.invalid
    ca_file: '%{SP_TARGETS}/tls/@AUTHORITIES@'
    cert_file: '%{SP_TARGETS}/tls/client.pem'
    key_file: '%{SP_TARGETS}/tls/client.pem'
