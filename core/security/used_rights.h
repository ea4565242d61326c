// SPDX-License-Identifier: Apache-2.0
// The rights that clients have used on this node since its start. Any thread.
//
// A *use* is one need (authorizer.h) that was allowed to one principal at one address. It does not expire,
// because the client that runs once a month is the one that its operator forgets.
#ifndef KRAFT_SECURITY_USED_RIGHTS_H
#define KRAFT_SECURITY_USED_RIGHTS_H

#include "core/base/arena.h"
#include "core/security/authorizer.h"

#define USED_RIGHTS_BYTES_MAX ((size_t)8 << 20) // about 30,000 uses
#define USED_RIGHTS_PERIOD_US 10000000          // a client's use is written down once in so long
#define USED_RIGHTS_CLIENTS_MAX 8               // ids that are kept for one use; the latest ones

struct right_use {
    struct slice principal_type, principal_name, host;
    enum node_standing standing;
    struct acl_need need;
    const char *api_name; // of the first request; may be NULL
    mono_us time;         // of the last request that was written down
    struct slice client_ids[USED_RIGHTS_CLIENTS_MAX];
    int clients_count;
    bool more_clients;
};

struct used_rights_copy {
    struct right_use *uses; // those of the principals with the fewest come first
    size_t count;
    mono_us since;   // no later use is missing
    bool overflowed; // uses were dropped for lack of room
};

struct used_rights *used_rights_create(mono_us now);
void used_rights_free(struct used_rights *u); // accepts NULL
// For a need that was allowed. Takes no lock and allocates nothing if the same was noted in this period.
void used_rights_note(struct used_rights *u, const struct request_context *ctx, const struct acl_need *need,
                      mono_us now);
struct used_rights_copy used_rights_copy(struct used_rights *u, struct arena *arena);

#endif
