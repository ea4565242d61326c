// SPDX-License-Identifier: Apache-2.0
// Tells a broker that runs, but with which this client cannot talk, from one that is down or hung.
#ifndef KRAFT_TOOLS_CLIENT_REJECTION_H
#define KRAFT_TOOLS_CLIENT_REJECTION_H

#include "tools/client/calls.h"

enum kclient_rejection {
    KCLIENT_NOT_REJECTED, // the call has succeeded, or its failure is no sign of life
    KCLIENT_REJECTED,     // the TLS handshake or the login has failed
    KCLIENT_EXPIRED,      // the broker's certificate, or an authority that it sends, has expired
};

// For a call that has run. A failed handshake ends a call as any lost connection does, so this may connect
// once more.
enum kclient_rejection kclient_rejection_of(struct kclient *c, const struct kclient_node_call *call);

// Connects, and hangs up again.
enum kclient_rejection kclient_try_tls(const char *host, uint16_t port, const struct kclient_options *opts);

#endif
