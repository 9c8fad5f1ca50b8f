# Delivery of alarms: sp-alarms(7). sp-watch(8) makes Alertmanager's configuration of this file: it
# fills in the words between at-signs, and leaves out the lines that end in the name of a way that
# is not used.
templates:
  - @SHARE@/alertmanager.tmpl

route:
  receiver: people
  group_by: [cluster, alertname]
  group_wait: 15s
  group_interval: 1m
  repeat_interval: 4h
  routes:
    - matchers: ['alertname="Watchdog"']
      receiver: watchdog
      group_wait: 0s
      repeat_interval: 50s
    # Each trial of sp-watch goes at once, and by itself.
    - matchers: ['alertname="Trial"']
      group_by: [cluster, alertname, trial]
      group_wait: 0s
    # They fire at once, for the sake of the inhibitions below.
    - matchers: ['alertname=~"ClusterUnseen|NoSeries"']
      group_wait: 2m

inhibit_rules:
  - source_matchers: ['sc="yes"']
    target_matchers: ['severity="warning"']
    equal: [cluster]
  # An alarm that ends because its source is silent is not resolved.
  - source_matchers: ['alertname="ClusterUnseen"']
    target_matchers: ['source="management"']
    equal: [cluster]
  - source_matchers: ['alertname=~"Silent|NodeDown"']
    target_matchers: ['source="node"']
    equal: [cluster, node]
  - source_matchers: ['alertname="NoSeries"']
    target_matchers: ['severity=~"warning|critical"']
  # One thing is told once, by the alarm that knows most.
  - source_matchers: ['alertname=~"NoQuorum|ManagementInactive"']
    target_matchers: ['alertname="ClusterUnseen"']
    equal: [cluster]
  - source_matchers: ['alertname="DiskRetired"']
    target_matchers: ['alertname="DiskDown"']
    equal: [cluster, disk]
  - source_matchers: ['alertname="DiskFull"']
    target_matchers: ['alertname=~"DiskNearlyFull|DiskFilling"']
    equal: [cluster, disk]
  - source_matchers: ['alertname="ObjectsFull"']
    target_matchers: ['alertname=~"ObjectsNearlyFull|DiskFilling"']
    equal: [cluster, disk]
  - source_matchers: ['alertname="SiteFarBehind"']
    target_matchers: ['alertname="SiteLate"']
    equal: [cluster, site]

receivers:
  - name: people
    email_configs: # mail
      - to: @MAIL_TO@ # mail
        from: @MAIL_FROM@ # mail
        smarthost: @SMTP@ # mail
        hello: @HELLO@ # mail
        require_tls: @SMTP_TLS@ # mail
        send_resolved: true # mail
        headers: # mail
          Subject: '{{ template "sp.subject" . }}' # mail
          Auto-Submitted: auto-generated # mail
        html: '' # mail
        text: '{{ template "sp.mail" . }}' # mail
    slack_configs: # slack
      - api_url_file: @SLACK_URL_FILE@ # slack
        send_resolved: true # slack
        username: sp # slack
        title: '{{ template "sp.slack.subject" . }}' # slack
        title_link: '' # slack
        fallback: '{{ template "sp.slack.subject" . }}' # slack
        text: '{{ template "sp.slack" . }}' # slack
        color: '{{ template "sp.colour" . }}' # slack
        mrkdwn_in: [pretext] # slack
  - name: watchdog
    webhook_configs: # watchdog
      - url: @WATCHDOG_URL@ # watchdog
        send_resolved: false # watchdog
