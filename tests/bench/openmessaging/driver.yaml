# SPDX-License-Identifier: Apache-2.0
# For the OpenMessaging Benchmark's Kafka driver. The same file serves Kraft and Kafka: set bootstrap.servers.
name: three-replicas
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 3

topicConfig: |
  min.insync.replicas=2

commonConfig: |
  bootstrap.servers=localhost:9092

producerConfig: |
  acks=all
  enable.idempotence=true
  linger.ms=50
  batch.size=1048576

# Without automatic commits, the driver commits after every poll.
consumerConfig: |
  enable.auto.commit=true
  auto.offset.reset=earliest
