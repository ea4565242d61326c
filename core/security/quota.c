// SPDX-License-Identifier: Apache-2.0
// Looks up client quotas in their order of precedence.
#include "core/security/quota.h"

#include "core/metadata/image.h"

// How an entity names the user or the client id, strongest first.
enum naming { NAMED, DEFAULT, ABSENT };

static const char *const keys[QUOTA_KINDS] = {
    [QUOTA_PRODUCE] = "producer_byte_rate",          [QUOTA_FETCH] = "consumer_byte_rate",
    [QUOTA_REQUEST] = "request_percentage",          [QUOTA_MUTATION] = "controller_mutation_rate",
    [QUOTA_CONNECTION] = "connection_creation_rate",
};

enum quota_kind quota_kind_of(struct slice key)
{
    enum quota_kind kind = QUOTA_PRODUCE;
    while (kind < QUOTA_KINDS && !slice_equal_str(key, keys[kind]))
        kind++;
    return kind;
}

bool quota_is_entity_type(struct slice type)
{
    return slice_equal_str(type, QUOTA_ENTITY_USER) || slice_equal_str(type, QUOTA_ENTITY_CLIENT) ||
           slice_equal_str(type, QUOTA_ENTITY_IP);
}

double quota_limit_of(const struct image_quota *entity, enum quota_kind kind)
{
    for (int32_t i = 0; entity && i < entity->values_count; i++)
        if (slice_equal_str(entity->values[i].key, keys[kind]) && entity->values[i].value > 0)
            return entity->values[i].value;
    return 0;
}

static struct quota at_level(const struct image *image, struct quota q, enum naming user, enum naming client)
{
    struct image_quota_part parts[2] = {0};
    int32_t count = 0;
    if (client == ABSENT)
        q.client_id = SLICE_LIT("");
    else
        parts[count++] = (struct image_quota_part){SLICE_LIT(QUOTA_ENTITY_CLIENT),
                                                   client == NAMED ? q.client_id : SLICE_NULL};
    if (user == ABSENT)
        q.user = SLICE_LIT("");
    else
        parts[count++] =
            (struct image_quota_part){SLICE_LIT(QUOTA_ENTITY_USER), user == NAMED ? q.user : SLICE_NULL};
    q.limit = quota_limit_of(image_quota(image, parts, count), q.kind);
    return q;
}

struct quota quota_resolve(const struct image *image, enum quota_kind kind, struct slice user,
                           struct slice client_id)
{
    const struct quota unlimited = {kind, 0, user, client_id};
    for (enum naming by_user = NAMED; by_user <= ABSENT; by_user++) {
        for (enum naming by_client = client_id.len > 0 ? NAMED : ABSENT; by_client <= ABSENT; by_client++) {
            struct quota q = at_level(image, unlimited, by_user, by_client);
            if (q.limit > 0)
                return q;
        }
    }
    return unlimited;
}
