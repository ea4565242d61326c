// SPDX-License-Identifier: Apache-2.0
// What a server needs from the owner of its certificates (net/certificates.h). Any thread may call it.
#ifndef KRAFT_SECURITY_TLS_PROVIDER_H
#define KRAFT_SECURITY_TLS_PROVIDER_H

#include "core/base/node.h"
#include "core/config/values.h"

#define TLS_SUBJECT_BYTES 200 // with the NUL; a longer subject is cut

// Of the authorities that a certificate depends on, the one that expires first.
struct tls_authority {
    time_ms expires;                 // 0: there is none
    char subject[TLS_SUBJECT_BYTES]; // its name
    const char *store;               // where it stands, such as "the key store"; constant text
};

// The state of one listener's certificates, for health and metrics.
struct tls_status {
    const char *listener;           // its name, or that of another user of a store, such as "mirror:NAME"
    time_ms expires;                // end of the certificate in use; 0: there is none
    struct tls_authority authority; // may end before it
    bool refused;                   // the latest stores were refused, so older ones are in use
    bool parts_nodes;               // the nodes use this listener, and an expiry now fails their handshakes
};

struct tls_provider {
    // For connections to a listener, on this node or on others. NULL: it has no TLS.
    struct node_tls *(*find)(struct tls_provider *p, const char *listener);
    // Checks a change of the node's dynamic config. Reads the stores whose keys differ. ERR_INVALID.
    int (*validate)(struct tls_provider *p, const struct config_values *before,
                    const struct config_values *after, struct errmsg *msg);
    // Takes ownership of the node's dynamic config and loads changed stores in the background.
    void (*configure)(struct tls_provider *p, struct config_values *dynamic);
    bool (*status)(struct tls_provider *p, unsigned index,
                   struct tls_status *out); // false after the last one
};

#endif
