// SPDX-License-Identifier: Apache-2.0
// Who asks: the principal of a request and where it came from.
#ifndef KRAFT_SECURITY_CONTEXT_H
#define KRAFT_SECURITY_CONTEXT_H

#include "core/base/slice.h"
#include "core/base/types.h"

struct authorizer;
struct image;

// Whether a caller is one of the cluster's nodes.
enum node_standing {
    STANDING_CLIENT,   // the question has not been asked
    STANDING_STRANGER, // every node's login is known, and this is none of them
    STANDING_POSSIBLE, // some node's login is not known
    STANDING_NODE,
};

// Who asks. Kept by the connection; rebuilt for a request that came in an Envelope. The strings live as long
// as the request.
struct request_context {
    struct slice principal_type; // "User"
    struct slice principal_name; // "ANONYMOUS" without authentication
    struct slice client_host;    // address of the client, "127.0.0.1"
    struct slice listener_name;  // listener that the client used, "PLAINTEXT"
    int16_t security_protocol;   // SecurityProtocol id: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
    bool token_authenticated;    // authenticated by a delegation token
    bool forwarded;              // rebuilt from an Envelope
    struct slice forwarder;      // then the name of the principal that sent it

    bool super_user;               // listed in super.users
    enum node_standing standing;   // asked only on a controller listener, and not of a forwarded request
    struct authorizer *authorizer; // NULL: everything is allowed
    const struct image *acls;      // lives as long as the request; NULL: only super users are allowed
    const char *api_name;          // for the authorizer's log; static
    struct slice client_id;        // for used_rights.h; may be cut short, or null
    mono_us received;              // likewise; 0: not known
};

#endif
