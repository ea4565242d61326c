# SPDX-License-Identifier: Apache-2.0
# Two sites of one node each, to try mirroring:
#
#   export COMPOSE_FILE=compose.sites.yaml
#   docker compose up -d --wait
#   docker compose exec east kraft-admin topics create orders -p 3
#   docker compose exec west kraft-admin mirror create dr --source east:19092 --topics orders
#
#                           east                    west
#   from this machine       localhost:9092          localhost:9093
#   from other containers   east:19092              west:19092
#   console and metrics     http://localhost:9404   http://localhost:9405

x-site: &site
  image: kraft
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s

x-settings: &settings
  KAFKA_LISTENERS: CONTROLLER://:19093,INTERNAL://:19092,EXTERNAL://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KRAFT_HTTP_CONSOLE: open # no token, because its ports are published on localhost only
  KRAFT_HTTP_RECORDS: "true"

services:
  east:
    <<: *site
    build: {context: .., dockerfile: deploy/Dockerfile}
    ports: ["${KRAFT_HOST:-127.0.0.1}:9092:9092", "127.0.0.1:9404:9404"]
    volumes: ["east:/var/lib/kafka/data"]
    environment:
      <<: *settings
      CLUSTER_ID: east # a mirror tells clusters apart by their ids
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://east:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9092
      KRAFT_BOOTSTRAP_SERVER: east:19092

  west:
    <<: *site
    ports: ["${KRAFT_HOST:-127.0.0.1}:9093:9092", "127.0.0.1:9405:9404"]
    volumes: ["west:/var/lib/kafka/data"]
    environment:
      <<: *settings
      CLUSTER_ID: west
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://west:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9093
      KRAFT_BOOTSTRAP_SERVER: west:19092

volumes:
  east:
  west:
