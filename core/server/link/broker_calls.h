// SPDX-License-Identifier: Apache-2.0
// Calls of one API from a data loop to other brokers, batched into as few requests as possible.
//
// The calls of a turn share a request. A broker answers one request per connection at a time, so a few
// connections are opened as needed, and calls collect while all are busy. Nothing is retried here.
#ifndef KRAFT_SERVER_BROKER_CALLS_H
#define KRAFT_SERVER_BROKER_CALLS_H

#include "core/base/list.h"
#include "core/server/broker/broker.h"

struct broker_call {
    struct list_node link;
    struct slice key;   // identifies its result; calls with equal keys go in different requests
    struct slice scope; // only calls with equal scopes share a request; may be null
};

struct broker_api {
    const char *name; // for the client id
    int16_t key, version_min, version_max;
    // Fills the initialized request message.
    void (*build)(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena);
    // Optional: turns a response into what `result` takes in its place.
    const void *(*unpack)(int16_t api, const void *response, struct arena *arena);
    // One result of a response, and its key; NULL past the last.
    const void *(*result)(const void *response, int32_t index, struct slice *key);
    // Ends a call, never inside broker_calls_send. `result` is NULL if the broker gave none.
    void (*done)(struct broker_call *call, const void *result);
};

struct broker_calls {
    const struct broker_api *api;
    struct broker_loop *home;
    struct list peers;
    struct node_task flush;
    struct node_timer watch; // while calls are under way
    bool flush_posted, stopped;
    char client_id[48];
};

void broker_calls_init(struct broker_calls *c, struct broker_loop *home, const struct broker_api *api);
void broker_calls_send(struct broker_calls *c, broker_id to, struct broker_call *call);
void broker_calls_stop(struct broker_calls *c); // fails all present and future calls
void broker_calls_fini(struct broker_calls *c); // after the loop has ended

#endif
