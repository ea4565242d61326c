// SPDX-License-Identifier: Apache-2.0
// Builds tables of limits by IP address.
#include "core/server/request/ip_limits.h"

#include "core/base/address.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/connection_overrides.h"
#include "core/metadata/image.h"
#include "core/security/quota.h"

struct addition {
    struct ip_limits *to;
    double limit;
};

static struct ip_limits *create(void)
{
    struct ip_limits *limits = mem_zalloc(sizeof *limits);
    arena_init(&limits->arena);
    hmap_init(&limits->by_address, HMAP_SLICE);
    return limits;
}

void ip_limits_free(struct ip_limits *limits)
{
    if (!limits)
        return;
    hmap_fini(&limits->by_address);
    arena_fini(&limits->arena);
    mem_free(limits);
}

static void add(void *data, struct slice address)
{
    struct addition *a = data;
    struct arena *arena = &a->to->arena;
    (void)hmap_put(&a->to->by_address, arena_dup_slice(arena, address),
                   arena_dup(arena, &a->limit, sizeof a->limit));
}

static bool add_literal(struct addition *a, struct slice text)
{
    uint8_t bytes[16];
    size_t len = address_parse(text, bytes);
    if (len > 0)
        add(a, slice_of(bytes, len));
    return len > 0;
}

static bool add_override(struct ip_limits *limits, struct slice element, host_lookup *lookup)
{
    struct slice host;
    int64_t count;
    if (!connection_override_parse(element, &host, &count))
        return false;
    struct addition a = {limits, (double)count};
    if (add_literal(&a, host))
        return true;
    limits->has_names = !lookup;
    return !lookup || lookup(arena_printf(&limits->arena, SLICE_FMT, SLICE_ARG(host)), add, &a);
}

struct ip_limits *ip_limits_of_overrides(struct slice list, host_lookup *lookup, struct log_sink *log)
{
    struct ip_limits *limits = create();
    for (struct slice element; config_list_next(&list, &element);)
        if (!add_override(limits, element, lookup))
            log_warn(log, "config",
                     "ignoring an override that is not HOST:COUNT or whose host does not resolve",
                     "key=" CONNECTION_OVERRIDES_KEY " override=" SLICE_FMT, SLICE_ARG(element));
    return limits;
}

static int add_quota(const struct image_quota *entity, void *data)
{
    struct addition a = {data, quota_limit_of(entity, QUOTA_CONNECTION)};
    if (a.limit == 0 || !slice_equal_str(entity->parts[0].type, QUOTA_ENTITY_IP))
        return 0;
    if (slice_is_null(entity->parts[0].name))
        add(&a, SLICE_LIT(""));
    else
        (void)add_literal(&a, entity->parts[0].name);
    return 0;
}

struct ip_limits *ip_limits_of_quotas(const struct image *image)
{
    struct ip_limits *limits = create();
    (void)image_quota_each(image, add_quota, limits);
    return limits;
}

double ip_limits_get(const struct ip_limits *limits, struct slice address, double otherwise)
{
    if (!limits)
        return otherwise;
    const double *limit = hmap_get(&limits->by_address, address);
    if (!limit)
        limit = hmap_get(&limits->by_address, SLICE_LIT(""));
    return limit ? *limit : otherwise;
}
