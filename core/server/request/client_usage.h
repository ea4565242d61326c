// SPDX-License-Identifier: Apache-2.0
// Who is behind each connection of a loop, and what it has sent and received. Only that loop touches it.
//
// Requests just add to counters in their connection. Names, sums and rates are worked out when somebody asks.
#ifndef KRAFT_SERVER_CLIENT_USAGE_H
#define KRAFT_SERVER_CLIENT_USAGE_H

#include "core/base/hmap.h"
#include "core/server/request/request.h"

#define USAGE_NAME_BYTES_MAX 128       // of a client id, and of its software; the rest is cut
#define USAGE_TOPICS_MAX 1024          // that are counted for one connection
#define USAGE_LOOP_TOPICS_MAX 32768    // and for all connections of a loop
#define USAGE_DEPARTED_MAX 64          // writers that a loop remembers after their connections have closed
#define USAGE_DEPARTED_US 600000000ull // for so long

struct client_tally;

struct usage_meter {
    int64_t bytes;
    int64_t marked, rate; // `bytes` at client_usage.marked, and bytes per second before that
};

struct topic_usage {
    struct uuid topic;
    struct usage_meter in;
    int64_t records;
    mono_us used;
};

struct client_usage {
    struct usage_meter in, out;
    char *client_id;            // of the first request; NULL before it
    struct topic_usage *recent; // the topic of the last write; may be NULL
    struct hmap topics;         // id -> topic_usage
    bool lacks_topics;          // a limit was reached
    char *software;             // NULL: not told
    mono_us opened, marked;
    struct list_node link; // in the loop's `connected` or `departed`
};

void client_usage_open(struct request_conn *c);
void client_usage_close(struct request_conn *c); // while c->ctx is still valid
void client_usage_set_id(struct client_usage *u, struct slice client_id);
void client_usage_set_software(struct client_usage *u, struct slice name, struct slice version);
void client_usage_add_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records);
void client_usage_forget_all(struct request_loop *l); // open connections start afresh

struct usage_query {
    broker_id broker;
    const char *node_listener; // the inter-broker listener
    struct slice topic;        // null: all rows
};
// For a data loop.
void client_usage_tally(struct request_loop *l, const struct usage_query *query, struct client_tally *tally);

#endif
