// SPDX-License-Identifier: Apache-2.0
// Requests to the brokers of a mirror's source, or of this cluster.
//
// Connections are made on demand, one for each broker and lane, and each has one call under way at a time.
// Nothing is retried here. The addresses of a source's brokers come from the Metadata responses that pass
// through, and one of another cluster fails its call. A response's throttle time delays the next call on its
// connection.
//
// Everything happens on the client's loop. No callback runs inside one of these functions.
#ifndef KRAFT_SERVER_CLUSTER_CLIENT_H
#define KRAFT_SERVER_CLUSTER_CLIENT_H

#include "core/base/list.h"
#include "core/metadata/mirrors.h"
#include "core/server/broker/broker.h"

#define CLUSTER_ANY_BROKER (-1) // a bootstrap address or a known broker; another one after a failure

struct cluster_client;

// Embed it, and keep it until `done` is called, it is canceled, or the client is closed.
struct cluster_call {
    int16_t api, version_min, version_max;
    broker_id broker;
    uint8_t lane;     // 0, except for long polls
    uint32_t wait_ms; // that the broker may hold the request, beyond the usual timeout
    // Fills the initialized request struct just before it is sent. It must fit `version`.
    void (*build)(struct cluster_call *call, void *request, struct arena *arena);
    // Either the response struct or why there is none; both last for the callback. It may send and cancel,
    // but not close the client.
    void (*done)(struct cluster_call *call, const void *response, const char *failure);

    int16_t version;           // out: the highest that both sides know, set before `build`
    struct list_node link;     // the client's
    struct cluster_line *line; // the client's; NULL unless the call is under way
};

// Copies what it needs of `m`. If this broker lacks the credentials, every call fails and says so.
struct cluster_client *cluster_client_open(struct broker_loop *home, const struct mirror *m);
// To this cluster's inter-broker listeners, as this broker. CLUSTER_ANY_BROKER is this broker.
struct cluster_client *cluster_client_open_local(struct broker_loop *home);
void cluster_client_close(struct cluster_client *c); // drops all calls without a callback; NULL is allowed

void cluster_client_send(struct cluster_client *c, struct cluster_call *call);
void cluster_call_cancel(struct cluster_call *call); // no callback follows; does nothing to an idle call
static inline bool cluster_call_is_active(const struct cluster_call *call)
{
    return call->line != NULL;
}

// ---- the active controller
// Sends a forwarded API as this broker. `request` is encoded at once. `done` is as above, and is called on
// the client's loop unless the client has been closed.
void cluster_client_forward(struct cluster_client *c, int16_t api, int16_t version, const void *request,
                            void *data, void (*done)(void *data, const void *response, const char *failure));

#endif
