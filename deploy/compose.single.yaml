# SPDX-License-Identifier: Apache-2.0
# One node for development:  docker compose -f compose.single.yaml up -d --wait
#
#   from this machine       localhost:9092
#   from other containers   kafka:19092
#   console and metrics     http://localhost:9404
services:
  kafka:
    image: kraft
    pull_policy: never
    build: {context: .., dockerfile: deploy/Dockerfile}
    restart: unless-stopped
    stop_grace_period: 60s
    ports: ["${KRAFT_HOST:-127.0.0.1}:9092:9092", "127.0.0.1:9404:9404"]
    volumes: ["kafka:/var/lib/kafka/data"]
    environment:
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KRAFT_HTTP_CONSOLE: open # no token, because its port is published on localhost only
      KRAFT_HTTP_RECORDS: "true" # the console shows records
      KRAFT_HTTP_ACTIONS: "true" # and can change topics, groups and ACLs
      KRAFT_BOOTSTRAP_SERVER: kafka:19092

volumes:
  kafka:
