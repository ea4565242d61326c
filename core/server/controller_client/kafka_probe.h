// SPDX-License-Identifier: Apache-2.0
// Asks a controller of Apache Kafka who leads its quorum.
//
// The question is a Fetch in no epoch, which Kafka refuses at once, naming the leader and its epoch. Unlike
// DescribeCluster it works at every metadata.version and needs only a broker's permissions.
#ifndef KRAFT_SERVER_KAFKA_PROBE_H
#define KRAFT_SERVER_KAFKA_PROBE_H

#include "core/protocol/codec.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/link/peer_line.h"

#define METADATA_FETCH_VERSION_MIN 15 // Kafka 3.7 serves up to 16
#define METADATA_FETCH_VERSION_MAX 18

struct kafka_leader {
    struct controller_endpoint at; // id -1: there is none; port 0: the answer has no address (before 3.9)
    leader_epoch epoch;            // of the quorum
};

// The Fetch version to probe with, or -1 if the peer of this READY line is not a controller of Kafka.
int16_t kafka_probe_version(const struct peer_line *l);
void kafka_probe_send(struct peer_line *l, int16_t version, peer_response_fn *cb);
// False: the response is a refusal of the whole request, or not about one partition.
bool kafka_probe_read(const void *message, struct kafka_leader *out);

#endif
