# SPDX-License-Identifier: Apache-2.0
# With a rate of 0, the benchmark seeks the highest one that leaves no backlog.
name: highest-rate
topics: 1
partitionsPerTopic: 100
producersPerTopic: 4
producerRate: 0
keyDistributor: NO_KEY
subscriptionsPerTopic: 1
consumerPerSubscription: 4
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 1.0
randomizedPayloadPoolSize: 1000
warmupDurationMinutes: 5
testDurationMinutes: 5
