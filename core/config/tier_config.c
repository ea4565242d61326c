// SPDX-License-Identifier: Apache-2.0
// Resolves and checks a topic's keys of tiered storage.
#include "core/config/tier_config.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/config/resolve.h"

#define AS_TOTAL (-2) // a local retention that follows the total one
#define NO_LIMIT (-1)
#define KEY_BYTES 32

// The three limits in one unit, as set.
struct limits {
    const char *unit; // "ms" or "bytes"
    int64_t total, local, lag;
};

static int64_t number(const struct config_chain *chain, const char *prefix, const char *unit)
{
    char key[KEY_BYTES];
    (void)snprintf(key, sizeof key, "%s.%s", prefix, unit);
    return config_resolve_long(chain, CONFIG_KIND_TOPIC, key);
}

static int64_t total_in(const struct config_chain *chain, const char *unit)
{
    int64_t total = number(chain, "retention", unit);
    return total < 0 ? NO_LIMIT : total;
}

static struct limits limits_in(const struct config_chain *chain, const char *unit)
{
    return (struct limits){unit, total_in(chain, unit), number(chain, "local.retention", unit),
                           number(chain, "remote.copy.lag", unit)};
}

static bool exceeds(int64_t limit, int64_t other)
{
    return other != NO_LIMIT && (limit == NO_LIMIT || limit > other);
}

// A broker's defaults can break the rules that a topic's own keys were checked by.
static int64_t local_of(const struct limits *l)
{
    return l->local == AS_TOTAL || exceeds(l->local, l->total) ? l->total : l->local;
}

static int64_t lag_of(const struct limits *l)
{
    return l->lag == NO_LIMIT || exceeds(l->lag, local_of(l)) ? local_of(l) : l->lag;
}

static bool flag(const struct config_chain *chain, const char *key)
{
    return config_resolve_bool(chain, CONFIG_KIND_TOPIC, key);
}

static bool is_compacted(const struct config_chain *chain)
{
    return config_list_has(config_resolve_text(chain, CONFIG_KIND_TOPIC, "cleanup.policy"), "compact");
}

void tier_config_resolve(const struct config_chain *chain, struct tier_config *out)
{
    bool wanted = flag(chain, TIER_ENABLE_KEY);
    *out = (struct tier_config){.enabled = wanted && !is_compacted(chain),
                                .delete_on_disable = !wanted && flag(chain, TIER_DELETE_KEY),
                                .local_retention_ms = total_in(chain, "ms"),
                                .local_retention_bytes = total_in(chain, "bytes")};
    out->frozen = out->enabled && flag(chain, "remote.log.copy.disable");
    if (!out->enabled || out->frozen)
        return;
    struct limits ms = limits_in(chain, "ms"), bytes = limits_in(chain, "bytes");
    out->local_retention_ms = local_of(&ms);
    out->local_retention_bytes = local_of(&bytes);
    out->copy_lag_ms = lag_of(&ms);
    out->copy_lag_bytes = lag_of(&bytes);
    if (out->copy_lag_ms == NO_LIMIT && out->copy_lag_bytes == NO_LIMIT)
        out->copy_lag_ms = 0;
}

static int check_limits(const struct limits *l, bool frozen, struct errmsg *msg)
{
    if (l->local != AS_TOTAL && exceeds(l->local, l->total))
        return err_set(msg, ERR_INVALID, "local.retention.%s (%lld) must not exceed retention.%s (%lld)",
                       l->unit, (long long)l->local, l->unit, (long long)l->total);
    if (frozen && local_of(l) != l->total)
        return err_set(msg, ERR_INVALID,
                       "With remote.log.copy.disable=true, set local.retention.%s to -2 or to the value of "
                       "retention.%s",
                       l->unit, l->unit);
    if (l->lag > 0 && exceeds(l->lag, local_of(l)))
        return err_set(msg, ERR_INVALID,
                       "remote.copy.lag.%s (%lld) must not exceed the local retention (%lld)", l->unit,
                       (long long)l->lag, (long long)local_of(l));
    return 0;
}

int tier_config_check(const struct config_chain *chain, struct errmsg *msg)
{
    if (!flag(chain, TIER_ENABLE_KEY))
        return 0;
    if (!config_resolve_bool(chain, CONFIG_KIND_BROKER, "remote.log.storage.system.enable"))
        return err_set(
            msg, ERR_INVALID,
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with "
            "remote log storage. Set remote.log.storage.system.enable=true on all nodes, "
            "controllers included.");
    if (is_compacted(chain))
        return err_set(msg, ERR_INVALID,
                       "A compacted topic cannot be tiered: " TIER_ENABLE_KEY " needs cleanup.policy=delete");
    struct limits ms = limits_in(chain, "ms"), bytes = limits_in(chain, "bytes");
    bool frozen = flag(chain, "remote.log.copy.disable");
    int rc = check_limits(&bytes, frozen, msg);
    return rc ? rc : check_limits(&ms, frozen, msg);
}

bool tier_config_is_checked(struct slice key)
{
    static const char *const prefixes[] = {"remote.", "local.retention.", "retention.", "cleanup.policy"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (key.len >= strlen(prefixes[i]) && memcmp(key.data, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}
