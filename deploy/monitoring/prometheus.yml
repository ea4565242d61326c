# SPDX-License-Identifier: Apache-2.0
# Scrapes a Kraft cluster and evaluates its alerts:  prometheus --config.file=deploy/monitoring/prometheus.yml
#
# Each kafka_server_brokertopicmetrics_* family has a series per topic and a total without the topic label, as in
# Apache Kafka. Select topic="" or topic!="": a panel that sums both, as Grafana's Kafka library does, shows twice the traffic.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: kraft
    # If the nodes have an authorizer and kraft.http.token, they name topics and groups only to a scraper with that token:
    # authorization: {credentials_file: /etc/prometheus/kraft-token}
    static_configs:
      # The http.listener of every broker and controller. These are the nodes of `quickstart.sh --cluster`;
      # for compose.yaml, add the ports 9414, 9415 and 9416 of its controllers.
      - targets: [127.0.0.1:9404, 127.0.0.1:9405, 127.0.0.1:9406]
        labels:
          kafka_cluster: kraft # the alerts and the dashboard tell clusters apart by this label
          # The rest is only for the dashboards of Strimzi and Confluent. Confluent's also expect the jobs
          # kafka-broker and kafka-controller, and kraft.metrics.confluent.names=true.
          env: kraft
          namespace: kraft
          container: kafka
          strimzi_io_cluster: kraft
          strimzi_io_name: kraft-kafka
    relabel_configs:
      - {source_labels: [__address__], target_label: pod, replacement: kraft-kafka-$1}
      - {source_labels: [pod], target_label: kubernetes_pod_name}
