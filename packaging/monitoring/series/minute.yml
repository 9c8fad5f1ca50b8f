# What the series of minutes scrapes: sp-monitoring(7). sp-watch(8) names the folder of the lists.
# sp-usage(8) counts on this interval.
global:
  scrape_interval: 60s
  scrape_timeout: 50s
# With a pattern, the file may be missing.
scrape_config_files: ['%{SP_TARGETS}/minute-*.yml']
scrape_configs:
  - job_name: sp
    honor_labels: true
    file_sd_configs: [{files: ['%{SP_TARGETS}/sp.json']}]
    relabel_configs: [{source_labels: [__meta_sp_tls], regex: 'yes', action: drop}]
  - job_name: node
    file_sd_configs: [{files: ['%{SP_TARGETS}/node.json']}]
