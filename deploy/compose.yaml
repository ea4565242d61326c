# SPDX-License-Identifier: Apache-2.0
# Three controllers and three brokers:  docker compose up -d --wait
#
#   from this machine       localhost:9092
#   from other containers   kafka-1:19092
#   from other machines     start with KRAFT_HOST=<this machine's IP address>, then use that address and port 9092
#   console and metrics     http://localhost:9404
#
# Topics get three replicas, and acks=all needs two of them.
# Stop it with `docker compose --profile spare down`, which reaches kafka-4 too. That keeps the data; `-v` deletes it.

x-node: &node
  image: kraft
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-cluster: &cluster
  CLUSTER_ID: ${CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}
  KAFKA_CONTROLLER_QUORUM_VOTERS: 101@controller-1:19093,102@controller-2:19093,103@controller-3:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  KRAFT_HTTP_CONSOLE: open # no token, because its port is published on localhost only
  KRAFT_HTTP_RECORDS: "true" # the console shows records
  KRAFT_HTTP_ACTIONS: "true" # and can change topics, groups and ACLs
  KRAFT_BOOTSTRAP_SERVER: kafka-1:19092,kafka-2:19092,kafka-3:19092 # for kraft-admin inside the containers

x-controller: &controller
  <<: *cluster
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:19093
  # From your shell, if it is set there; see docs/repair/container-repairs.md.
  KRAFT_DISK_REPLACED:
  KRAFT_AUTOPILOT_INITIAL_MODE: ${KRAFT_AUTOPILOT_INITIAL_MODE:-heal} # of a new cluster; or advise, balance
  KAFKA_LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: 10 # after `down` and `up`, the broker that stopped last leads everything

x-broker: &broker
  <<: *cluster
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: INTERNAL://:19092,EXTERNAL://:9092
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL

services:
  controller-1:
    <<: *node
    build: {context: .., dockerfile: deploy/Dockerfile} # builds the image for all services
    hostname: controller-1
    ports: ["127.0.0.1:9414:9404"]
    volumes: ["controller-1:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 101

  controller-2:
    <<: *node
    hostname: controller-2
    ports: ["127.0.0.1:9415:9404"]
    volumes: ["controller-2:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 102

  controller-3:
    <<: *node
    hostname: controller-3
    ports: ["127.0.0.1:9416:9404"]
    volumes: ["controller-3:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 103

  kafka-1:
    <<: *node
    ports: ["${KRAFT_HOST:-127.0.0.1}:9092:9092", "127.0.0.1:9404:9404"]
    volumes: ["kafka-1:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-1:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9092

  kafka-2:
    <<: *node
    ports: ["${KRAFT_HOST:-127.0.0.1}:9093:9092", "127.0.0.1:9405:9404"]
    volumes: ["kafka-2:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-2:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9093

  kafka-3:
    <<: *node
    ports: ["${KRAFT_HOST:-127.0.0.1}:9094:9092", "127.0.0.1:9406:9404"]
    volumes: ["kafka-3:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-3:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9094

  # A spare broker. It starts only when named: docker compose up -d --wait kafka-4
  kafka-4:
    <<: *node
    profiles: [spare]
    ports: ["${KRAFT_HOST:-127.0.0.1}:9095:9092", "127.0.0.1:9407:9404"]
    volumes: ["kafka-4:/var/lib/kafka/data", "shm:/dev/shm/kraft"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 4
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-4:19092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9095

volumes:
  controller-1:
  controller-2:
  controller-3:
  kafka-1:
  kafka-2:
  kafka-3:
  kafka-4:
  shm: # outlives a killed container, so that its broker can prove that it lost nothing
    driver_opts: {type: tmpfs, device: tmpfs, o: "size=64m,mode=1777"}
