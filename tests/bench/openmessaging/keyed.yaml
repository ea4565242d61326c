# SPDX-License-Identifier: Apache-2.0
# 10 MB/s with keys, so that a request has many small batches.
name: keyed
topics: 1
partitionsPerTopic: 100
producersPerTopic: 4
producerRate: 10000
keyDistributor: KEY_ROUND_ROBIN
subscriptionsPerTopic: 1
consumerPerSubscription: 4
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 1.0
randomizedPayloadPoolSize: 1000
warmupDurationMinutes: 5
testDurationMinutes: 5
