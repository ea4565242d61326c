# SPDX-License-Identifier: Apache-2.0
# Adds a schema registry (Karapace) to the cluster of compose.yaml, so that the console decodes Avro, Protobuf and JSON Schema:
#
#   export COMPOSE_FILE=compose.yaml:compose.schemas.yaml
#   docker compose up -d --wait
#
#   from this machine       http://localhost:8081
#   from other containers   http://schema-registry:8081

x-node: &node
  environment:
    KRAFT_SCHEMA_REGISTRY_URL: http://schema-registry:8081

services:
  schema-registry:
    image: ghcr.io/aiven-open/karapace:6.2.0
    restart: unless-stopped
    entrypoint: [python3, -m, karapace]
    depends_on:
      kafka-1: {condition: service_healthy}
      kafka-2: {condition: service_healthy}
      kafka-3: {condition: service_healthy}
    ports: ["127.0.0.1:8081:8081"] # it has no login
    environment:
      KARAPACE_KARAPACE_REGISTRY: "true"
      KARAPACE_BOOTSTRAP_URI: kafka-1:19092,kafka-2:19092,kafka-3:19092
      KARAPACE_REPLICATION_FACTOR: 3 # of the topic _schemas; the default is 1
      KARAPACE_HOST: 0.0.0.0
      KARAPACE_PORT: 8081
      KARAPACE_ADVERTISED_HOSTNAME: schema-registry
      KARAPACE_ADVERTISED_PROTOCOL: http
      KARAPACE_LOG_LEVEL: WARNING

  controller-1: *node
  controller-2: *node
  controller-3: *node
  kafka-1: *node
  kafka-2: *node
  kafka-3: *node
  kafka-4: *node
