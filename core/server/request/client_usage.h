// SPDX-License-Identifier: Apache-2.0
// Who is behind each connection of a loop, and what it has sent and received. Only that loop touches it.
//
// Requests just add to counters in their connection. Names, sums and rates are worked out when somebody asks.
#ifndef KRAFT_SERVER_CLIENT_USAGE_H
#define KRAFT_SERVER_CLIENT_USAGE_H

#include "core/base/hmap.h"
#include "core/protocol/client_tally.h"
#include "core/server/request/request.h"

#define USAGE_NAME_BYTES_MAX 128       // of a client id, and of its software; the rest is cut
#define USAGE_TOPICS_MAX 8192          // that are counted for one connection, in each role
#define USAGE_LOOP_TOPICS_MAX 32768    // and for all connections of a loop
#define USAGE_DEPARTED_MAX 128         // clients that a loop remembers after they left; as many refused ones
#define USAGE_DEPARTED_US 600000000ull // for so long; as for a topic that is no longer fetched
#define USAGE_SESSION_US 5000000       // between two looks at the topics of a fetch session
#define USAGE_THROTTLED_US 10000000    // after its pause, a connection still counts as throttled for so long

// The requests that met an error, and the last of them.
struct refusals {
    int64_t count;
    uint64_t request; // tells it from the next one
    mono_us time;
    int16_t error, api;
};

struct topic_usage {
    struct uuid topic;
    mono_us used;
    struct rate_counter bytes;
    struct rate_counter records, batches; // written
    struct refusals refusals;
};

// The topics that a connection writes to, or those that it fetches.
struct topic_usages {
    struct topic_usage *recent; // the last one used; may be NULL
    struct hmap by_id;          // of topic_usage
    bool partial;               // a limit was reached
};

struct client_usage {
    struct rate_counter in, out; // bytes
    struct rate_counter requests;
    struct rate_counter writes, write_us; // Produce requests that have ended, and their durations
    mono_us write_turn;                   // in which the last one did
    struct refusals refusals;
    char *refused_topic; // of the last one; may be NULL
    char *client_id;     // of the first request; NULL before it
    struct topic_usages topics[CLIENT_ROLES];
    mono_us session_due;     // when the topics of its fetch session are next noted
    int64_t throttle_ms;     // sum of the pauses that quotas have imposed
    mono_us throttled_until; // end of the last one
    char *software;          // NULL: not told
    mono_us opened;
    struct list_node link; // in the loop's `connected` or `departed`
};

void client_usage_open(struct request_conn *c);
void client_usage_close(struct request_conn *c); // while c->ctx is still valid
void client_usage_set_id(struct client_usage *u, struct slice client_id);
void client_usage_set_software(struct client_usage *u, struct slice name, struct slice version);
void client_usage_add_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records);
// For a batch that the log did not take after all.
void client_usage_revoke_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records);
void client_usage_end_write(struct request_conn *c, mono_us began); // as a Produce request is answered
// A request counts once, with its first error. The errors by which the protocol steers clients do not count.
void client_usage_refuse(struct request *rq, int16_t error);
// The same for a topic, which need not exist. `name` counts if `id` is zero.
void client_usage_refuse_topic(struct request *rq, int16_t error, enum client_role role, struct uuid id,
                               struct slice name);
// For a frame that gets no answer and ends the connection. `api` is -1 if unknown.
void client_usage_refuse_frame(struct request_conn *c, int16_t error, int16_t api);
void client_usage_add_read(struct request_conn *c, struct uuid topic, int64_t bytes);
void client_usage_add_throttle(struct request_conn *c, int32_t ms);
void client_usage_forget_all(struct request_loop *l); // open connections start afresh

struct usage_query {
    broker_id broker;
    const char *node_listener; // the inter-broker listener
    struct slice topic;        // null: all rows
};
// For a data loop.
void client_usage_tally(struct request_loop *l, const struct usage_query *query,
                        struct client_tally tallies[CLIENT_ROLES]);

#endif
