// SPDX-License-Identifier: Apache-2.0
// The kinds of quota, and which quota of the image applies to a client.
#ifndef KRAFT_SECURITY_QUOTA_H
#define KRAFT_SECURITY_QUOTA_H

#include "core/base/slice.h"

struct image;
struct image_quota;

#define QUOTA_ENTITY_USER "user"
#define QUOTA_ENTITY_CLIENT "client-id"
#define QUOTA_ENTITY_IP "ip"

enum quota_kind {
    QUOTA_PRODUCE,    // bytes per second
    QUOTA_FETCH,      // bytes per second
    QUOTA_REQUEST,    // percent of one thread
    QUOTA_MUTATION,   // partitions per second
    QUOTA_CONNECTION, // connections per second; the only kind for an IP address
    QUOTA_KINDS
};

// How a DescribeClientQuotas filter matches an entity's name.
enum quota_match { QUOTA_MATCH_EXACT, QUOTA_MATCH_DEFAULT, QUOTA_MATCH_ANY };

// A limit and who shares it. An empty name means that all users, or all client ids, share it.
struct quota {
    enum quota_kind kind;
    double limit; // 0: unlimited
    struct slice user, client_id;
};

enum quota_kind quota_kind_of(struct slice key); // QUOTA_KINDS for an unknown key
bool quota_is_entity_type(struct slice type);
double quota_limit_of(const struct image_quota *entity,
                      enum quota_kind kind); // 0: none. `entity` may be NULL
// Applies Kafka's eight levels of precedence. The result borrows the two names.
struct quota quota_resolve(const struct image *image, enum quota_kind kind, struct slice user,
                           struct slice client_id);

#endif
