// SPDX-License-Identifier: Apache-2.0
// Voters that run Apache Kafka while a cluster moves one node at a time: how they are recognized and led.
//
// Such a voter neither votes for a Kraft voter nor acknowledges its entries, so to Raft it is cut off. It can
// still fetch the committed log like an observer, once it is told who leads.
#ifndef KRAFT_RAFT_KAFKA_VOTER_H
#define KRAFT_RAFT_KAFKA_VOTER_H

#include "core/base/node.h"

struct peer;
struct quorum;

// Part of a peer. The peer counts as `dialing` for as long as `conn` is open.
struct kafka_voter {
    bool suspected;          // the next dial asks ApiVersions, since Kafka logs the magic number as an error
    bool asking;             // the current dial does
    bool confirmed;          // the last answer came from Kafka
    struct node_conn *conn;  // speaks Kafka's protocol; NULL: none
    bool closing;            // node_conn_close was called on it
    int16_t awaited;         // API key of the request that is out; -1: none
    int32_t correlation;     // of the last request
    struct node_timer timer; // limits the wait for its response
    leader_epoch announced;  // the last term that it was told
    mono_us announce_at;     // when it is told again
    int16_t error;           // of its last response, so that each is logged once
};

// Part of a quorum.
struct kafka_roll {
    uint64_t imported_term; // Kafka's, if this start imported the directory and no election has begun; else 0
    bool had_majority;      // connected, at the last tick
    mono_us outbid_at;      // when the term was last raised above a Kafka voter's epoch
    uint32_t outbid_pause_ms; // before that may happen again
};

void kafka_voter_connected(struct peer *p, struct node_conn *c); // takes the connection of a dial that asks
void kafka_voter_close(struct peer *p);                          // if there is a connection
void kafka_voters_announce(struct quorum *q); // tells those that are due who leads, if this member is active
void kafka_voters_tick(struct quorum *q);

#endif
