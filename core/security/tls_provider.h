// SPDX-License-Identifier: Apache-2.0
// What a server needs from the owner of its certificates (net/certificates.h). Any thread may call it.
#ifndef KRAFT_SECURITY_TLS_PROVIDER_H
#define KRAFT_SECURITY_TLS_PROVIDER_H

#include "core/base/node.h"
#include "core/config/values.h"

// The state of one listener's certificate, for metrics.
struct tls_status {
    const char *listener; // its name
    time_ms expires;      // end of the certificate in use; 0: there is none
    bool refused;         // the latest stores were refused, so older ones are in use
};

struct tls_provider {
    // For connections that a listener accepts, or `outgoing` ones to the same listener of other nodes. NULL:
    // the listener has no TLS.
    struct node_tls *(*find)(struct tls_provider *p, const char *listener, bool outgoing);
    // Whether the stores would be accepted if `dynamic` were the node's dynamic config. Reads files.
    int (*validate)(struct tls_provider *p, const struct config_values *dynamic, struct errmsg *msg);
    // Copies the node's dynamic config and loads the stores again in the background.
    void (*configure)(struct tls_provider *p, const struct config_values *dynamic);
    bool (*status)(struct tls_provider *p, unsigned index,
                   struct tls_status *out); // false after the last one
};

#endif
