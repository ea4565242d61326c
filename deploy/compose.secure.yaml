# SPDX-License-Identifier: Apache-2.0
# Three nodes with TLS, logins and ACLs:  ./make-secrets.sh && docker compose -f compose.secure.yaml up -d --wait
#
#   from this machine       localhost:9092   SASL_SSL with SCRAM-SHA-512; trust secrets/ca.crt
#   from other containers   kafka-1:29092    the same
#
# Nodes know each other by their certificates. Nobody else gets in until you add users and ACLs; see docs/secure/security.md.

x-node: &node
  image: kraft
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-secrets: &secrets
  type: bind
  target: /etc/kafka/secrets
  read_only: true

x-settings: &settings
  CLUSTER_ID: ${CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:19093,2@kafka-2:19093,3@kafka-3:19093
  KAFKA_LISTENERS: INTERNAL://:19092,CONTROLLER://:19093,DOCKER://:29092,EXTERNAL://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SSL,CONTROLLER:SSL,DOCKER:SASL_SSL,EXTERNAL:SASL_SSL
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL

  KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/node.pem
  KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/ca.crt
  KAFKA_LISTENER_NAME_INTERNAL_SSL_CLIENT_AUTH: required
  KAFKA_LISTENER_NAME_CONTROLLER_SSL_CLIENT_AUTH: required
  KAFKA_SSL_PRINCIPAL_MAPPING_RULES: RULE:^CN=[^,]+,OU=kraft-nodes/kraft-node/,DEFAULT
  KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:kraft-node
  KAFKA_HTTP_LISTENER: 127.0.0.1:9404 # metrics need no login

  # kraft-admin inside the containers uses the node's certificate.
  KRAFT_BOOTSTRAP_SERVER: kafka-1:19092,kafka-2:19092,kafka-3:19092
  KRAFT_COMMAND_CONFIG: /etc/kafka/secrets/admin.properties

services:
  kafka-1:
    <<: *node
    build: {context: .., dockerfile: deploy/Dockerfile} # builds the image for all services
    hostname: kafka-1
    ports: ["${KRAFT_HOST:-127.0.0.1}:9092:9092"]
    volumes:
      - secure-1:/var/lib/kafka/data
      - {<<: *secrets, source: "${KRAFT_SECRETS:-./secrets}/kafka-1"}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-1:19092,DOCKER://kafka-1:29092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9092

  kafka-2:
    <<: *node
    hostname: kafka-2
    ports: ["${KRAFT_HOST:-127.0.0.1}:9093:9092"]
    volumes:
      - secure-2:/var/lib/kafka/data
      - {<<: *secrets, source: "${KRAFT_SECRETS:-./secrets}/kafka-2"}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-2:19092,DOCKER://kafka-2:29092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9093

  kafka-3:
    <<: *node
    hostname: kafka-3
    ports: ["${KRAFT_HOST:-127.0.0.1}:9094:9092"]
    volumes:
      - secure-3:/var/lib/kafka/data
      - {<<: *secrets, source: "${KRAFT_SECRETS:-./secrets}/kafka-3"}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-3:19092,DOCKER://kafka-3:29092,EXTERNAL://${KRAFT_HOST:-127.0.0.1}:9094

volumes:
  secure-1:
  secure-2:
  secure-3:
