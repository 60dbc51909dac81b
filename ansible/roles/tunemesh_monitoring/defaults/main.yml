---
# Prometheus and Alertmanager have no passwords, so they listen on this machine only. Grafana, which
# has one, scrapes them from here.
tunemesh_monitoring_listen: 127.0.0.1

# Your copy of deploy/alertmanager/alertmanager.yml, with the addresses that get the alerts.
tunemesh_monitoring_alertmanager: "{{ playbook_dir }}/../deploy/alertmanager/alertmanager.yml"
# The password of the mail server in that file.
tunemesh_monitoring_smtp_password: ""

# Grafana is not part of Debian: the role adds the package source of its makers.
tunemesh_monitoring_grafana: true
tunemesh_monitoring_grafana_source: https://apt.grafana.com
