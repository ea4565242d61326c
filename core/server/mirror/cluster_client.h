// SPDX-License-Identifier: Apache-2.0
// Requests to the brokers of a mirror's source, or of this cluster.
//
// It is a broker_client, whose contract applies. The addresses of a source's brokers come from the Metadata
// responses that pass through, and one of another cluster fails its connection. A response's throttle time
// delays the next request on its connection.
#ifndef KRAFT_SERVER_CLUSTER_CLIENT_H
#define KRAFT_SERVER_CLUSTER_CLIENT_H

#include "core/metadata/mirror/mirrors.h"
#include "core/server/broker/broker.h"
#include "core/server/link/broker_client.h"

#define CLUSTER_ANY_BROKER (-1) // a bootstrap address or a known broker; another one after a failure

struct cluster_client;

// Copies what it needs of `m`. If this broker lacks the credentials, every call fails and says so.
struct cluster_client *cluster_client_open(struct broker_loop *home, const struct mirror *m);
// To this cluster's inter-broker listeners, as this broker. CLUSTER_ANY_BROKER is this broker.
struct cluster_client *cluster_client_open_local(struct broker_loop *home);
void cluster_client_close(struct cluster_client *c); // drops all calls without a callback; NULL is allowed

void cluster_client_send(struct cluster_client *c, struct broker_request *call); // its response is decoded
// Why a call has failed, for the operator; NULL if it has not. The text may be in `buffer`.
const char *cluster_client_explain(const struct broker_request *call, const struct broker_response *response,
                                   struct errmsg *buffer);

// ---- the active controller
// Sends a forwarded API as this broker. `request` is encoded at once. `done` gets either the response struct
// or why there is none. It is called later on the client's loop, unless the client has been closed.
void cluster_client_forward(struct cluster_client *c, int16_t api, int16_t version, const void *request,
                            void *data, void (*done)(void *data, const void *response, const char *failure));

#endif
