# What the series of seconds scrapes: sp-monitoring(7). sp-watch(8) names the folder of the lists.
# With a pattern, the file may be missing.
scrape_config_files: ['%{SP_TARGETS}/second-*.yml']
scrape_configs:
  - job_name: sp
    scrape_interval: 1s
    honor_labels: true
    params: {parts: ['local,cluster']}
    file_sd_configs: [{files: ['%{SP_TARGETS}/sp.json']}]
    relabel_configs: [{source_labels: [__meta_sp_tls], regex: 'yes', action: drop}]
  # These parts are large and change once a minute. Alarms read them from here.
  - job_name: sp-slow
    scrape_interval: 30s
    scrape_timeout: 25s
    honor_labels: true
    params: {parts: ['space,care']}
    file_sd_configs: [{files: ['%{SP_TARGETS}/sp.json']}]
    relabel_configs: [{source_labels: [__meta_sp_tls], regex: 'yes', action: drop}]
  # The node exporter takes tens of milliseconds for an answer.
  - job_name: node
    scrape_interval: 10s
    file_sd_configs: [{files: ['%{SP_TARGETS}/node.json']}]
