# SPDX-License-Identifier: Apache-2.0
# Adds an S3 server (Garage) to the cluster of compose.yaml and turns on tiered storage:
#
#   export COMPOSE_FILE=compose.yaml:compose.tiered.yaml
#   docker compose up -d --wait
#
# The server keeps one copy and its secrets are public, so its ports are not published. Use it only for trials.

x-enable: &enable
  KAFKA_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: "true"

x-store: &store
  <<: *enable
  KAFKA_RSM_CONFIG_STORAGE_S3_ENDPOINT_URL: http://s3:3900
  KAFKA_RSM_CONFIG_STORAGE_S3_BUCKET_NAME: kraft
  AWS_ACCESS_KEY_ID: GK000000000000000000000001
  AWS_SECRET_ACCESS_KEY: "0000000000000000000000000000000000000000000000000000000000000002"

x-controller: &controller
  environment: *enable

x-broker: &broker
  depends_on:
    create-bucket: {condition: service_completed_successfully}
  environment:
    <<: *store
    KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS: 10000 # so that a trial soon shows local segments going

services:
  s3:
    image: dxflrs/garage:v2.2.0
    restart: unless-stopped
    volumes: ["s3:/var/lib/garage", "./garage/garage.toml:/etc/garage.toml:ro"]

  create-bucket:
    image: kraft
    pull_policy: never
    depends_on: [s3]
    volumes: ["./garage/create-bucket.sh:/create-bucket.sh:ro"]
    command: [bash, /create-bucket.sh, "http://s3:3903"]
    environment: *store
    healthcheck: {disable: true}

  controller-1: *controller
  controller-2: *controller
  controller-3: *controller
  kafka-1: *broker
  kafka-2: *broker
  kafka-3: *broker
  kafka-4: *broker

volumes:
  s3:
