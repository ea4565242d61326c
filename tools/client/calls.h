// SPDX-License-Identifier: Apache-2.0
// Requests to named brokers, sent to all of them at once: together they take as long as the slowest.
#ifndef KRAFT_TOOLS_CLIENT_CALLS_H
#define KRAFT_TOOLS_CLIENT_CALLS_H

#include "tools/client/kclient.h"

struct kclient_node_call {
    struct kclient_node_call *next; // in the order in which they were added
    node_id node;
    int api_key;
    int version;         // -1 at first: the highest of both sides
    const void *request; // NULL: only connect
    int extra_wait_ms;   // how long the broker may hold it
    void *data;          // the caller's
    int err;             // 0, or as of kclient_node and kclient_call
    const char *failure; // the message of `err`
    void *response;      // NULL with an error
};

// Start with `arena`, which holds the calls and their responses, and perhaps with `limits`.
struct kclient_calls {
    struct arena *arena;
    struct kclient_limits limits;
    bool overlaps; // many calls to one broker may go over further connections, and so in any order
    struct kclient_node_call *first, *last;
};

// The request is borrowed until the calls have run. Several may share one.
struct kclient_node_call *kclient_calls_add(struct kclient_calls *list, node_id node, int api_key,
                                            const void *request);
// Sends each request once, and returns the first call. Those of one broker go in order, and a lost connection
// fails the rest of them.
struct kclient_node_call *kclient_calls_run(struct kclient *c, const struct kclient_calls *list);

#endif
