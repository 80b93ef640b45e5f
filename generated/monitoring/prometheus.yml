# Compiled from cluster.yaml: change that file and run `npm run compile`.
# To try it: prometheus --config.file=prometheus.yml
# For a Prometheus that runs already, copy the job and the rule file into its configuration, with absolute paths.
global:
  evaluation_interval: 15s

scrape_configs:
  - job_name: "starrocks-analytics"
    scrape_interval: 15s
    file_sd_configs:
      - files: [targets.yml]
    # A BE with enable_http_auth needs a StarRocks user, which needs no privileges:
    # basic_auth: { username: prometheus, password_file: /etc/prometheus/starrocks-password }

rule_files: [alerts.yml]
