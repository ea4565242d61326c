# SPDX-License-Identifier: Apache-2.0
# 10 MB/s without keys, so that batches are large.
name: steady
topics: 1
partitionsPerTopic: 100
producersPerTopic: 4
producerRate: 10000
keyDistributor: NO_KEY
subscriptionsPerTopic: 1
consumerPerSubscription: 4
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 1.0
randomizedPayloadPoolSize: 1000
warmupDurationMinutes: 5
testDurationMinutes: 5
