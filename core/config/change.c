// SPDX-License-Identifier: Apache-2.0
// Judges changes of configs before a record is written: a bad value in the log would stop every later start.
#include "core/config/resolve.h"

#include <stdio.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/config/connection_overrides.h"
#include "core/config/tier_config.h"

#define NAME_BYTES_MAX 128 // longest name of a broker key that bounds a group key

static const char *kind_name(enum config_kind kind)
{
    switch (kind) {
    case CONFIG_KIND_TOPIC:
        return "topic";
    case CONFIG_KIND_GROUP:
        return "group";
    case CONFIG_KIND_CLIENT_METRICS:
        return "client metrics";
    default:
        return "broker";
    }
}

int config_check_entry(enum config_kind kind, bool cluster_default, struct slice name, struct slice value,
                       struct errmsg *msg)
{
    const struct config_key *key = config_find(kind, name);
    if (!key) {
        const char *near = config_nearest(kind, name);
        return err_set(msg, ERR_NOTFOUND, "Unknown %s config name: " SLICE_FMT "%s%s", kind_name(kind),
                       SLICE_ARG(name), near ? "; did you mean " : "", near ? near : "");
    }
    if (config_is_read_only(key)) {
        return err_set(msg, ERR_INVALID, "Cannot update %s dynamically; set it in the file and restart",
                       key->name);
    }
    if (kind == CONFIG_KIND_BROKER && cluster_default && key->dynamic == CONFIG_PER_BROKER) {
        return err_set(msg, ERR_INVALID, "Cannot update %s at default cluster level; name a broker",
                       key->name);
    }
    if (slice_is_null(value)) {
        return 0;
    }
    if (strcmp(key->name, CONNECTION_OVERRIDES_KEY) == 0) {
        return connection_overrides_check(value, msg);
    }
    return config_check(key, value, msg);
}

bool config_needs_listener(struct slice name)
{
    static const char *const prefixes[] = {"ssl.keystore.", "ssl.truststore.", "ssl.key.password"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        if (name.len >= strlen(prefixes[i]) && memcmp(name.data, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

// ---- what must hold between keys

struct pairs {
    const struct config_pair *at; // entries
    size_t count;                 // of them
};

static struct slice pairs_get(const void *data, struct slice key)
{
    const struct pairs *p = data;
    for (size_t i = 0; i < p->count; i++) {
        if (slice_equal(p->at[i].name, key)) {
            return p->at[i].value;
        }
    }
    return SLICE_NULL;
}

static int check_topic(const struct config_chain *chain, struct errmsg *msg)
{
    int64_t min_lag = config_resolve_long(chain, CONFIG_KIND_TOPIC, "min.compaction.lag.ms");
    int64_t max_lag = config_resolve_long(chain, CONFIG_KIND_TOPIC, "max.compaction.lag.ms");
    if (min_lag > max_lag) {
        return err_set(
            msg, ERR_INVALID,
            "conflict topic config setting min.compaction.lag.ms (%lld) > max.compaction.lag.ms (%lld)",
            (long long)min_lag, (long long)max_lag);
    }
    return tier_config_check(chain, msg);
}

// A group key lies within the broker's group.TYPE.min.X and group.TYPE.max.X, where there are such.
// The bound of TYPE.num.X lacks the "num".
static int check_group_bound(const struct config_chain *chain, const struct config_key *key,
                             struct slice value, bool lower, struct errmsg *msg)
{
    char name[NAME_BYTES_MAX];
    const char *dot = strchr(key->name, '.');
    int64_t n;
    if (!dot || !config_read_long(value, &n) ||
        snprintf(name, sizeof name, "group.%.*s.%s.%s", (int)(dot - key->name), key->name,
                 lower ? "min" : "max", dot + (strncmp(dot, ".num.", 5) == 0 ? 5 : 1)) >= (int)sizeof name ||
        !config_find(CONFIG_KIND_BROKER, slice_str(name))) {
        return 0;
    }
    int64_t bound = config_resolve_long(chain, CONFIG_KIND_BROKER, name);
    if (lower ? n >= bound : n <= bound) {
        return 0;
    }
    return err_set(msg, ERR_INVALID, "%s must be %s %s (%lld), not %lld", key->name,
                   lower ? "greater than or equal to" : "less than or equal to", name, (long long)bound,
                   (long long)n);
}

static int check_heartbeat_interval(const struct config_chain *chain, const char *session,
                                    const char *heartbeat, struct errmsg *msg)
{
    const struct pairs *own = chain->resource.data;
    if (slice_is_null(pairs_get(own, slice_str(session))) &&
        slice_is_null(pairs_get(own, slice_str(heartbeat)))) {
        return 0;
    }
    int64_t session_ms = config_resolve_long(chain, CONFIG_KIND_GROUP, session);
    int64_t heartbeat_ms = config_resolve_long(chain, CONFIG_KIND_GROUP, heartbeat);
    if (session_ms > heartbeat_ms) {
        return 0;
    }
    return err_set(msg, ERR_INVALID, "%s (%lld) must be greater than %s (%lld)", session,
                   (long long)session_ms, heartbeat, (long long)heartbeat_ms);
}

static int check_group(const struct config_chain *chain, struct errmsg *msg)
{
    struct slice topic = config_resolve_text(chain, CONFIG_KIND_GROUP, "errors.deadletterqueue.topic.name");
    if (topic.len >= 2 && memcmp(topic.data, "__", 2) == 0) {
        return err_set(
            msg, ERR_INVALID,
            "errors.deadletterqueue.topic.name must not start with '__', which marks internal topics");
    }
    struct slice assignor = pairs_get(chain->resource.data, SLICE_LIT("streams.assignor.name"));
    if (!slice_is_null(assignor) && !slice_equal_str(config_trim(assignor), "sticky")) {
        return err_set(msg, ERR_INVALID, "streams.assignor.name must be sticky, the only task assignor");
    }
    int rc = check_heartbeat_interval(chain, "share.session.timeout.ms", "share.heartbeat.interval.ms", msg);
    rc = rc ? rc
            : check_heartbeat_interval(chain, "streams.session.timeout.ms", "streams.heartbeat.interval.ms",
                                       msg);
    return rc ? rc
              : check_heartbeat_interval(chain, "consumer.session.timeout.ms",
                                         "consumer.heartbeat.interval.ms", msg);
}

// What the table of keys does not say, because Kafka's does not: it checks these beside the table, too.
static int check_broker_time(const struct config_key *key, struct slice value, struct errmsg *msg)
{
    int64_t n;
    if (!config_read_long(value, &n)) {
        return 0;
    }
    if (strcmp(key->name, "log.retention.ms") == 0 && (n == 0 || n < -1)) {
        return err_set(msg, ERR_INVALID, "log.retention.ms must be -1 (no limit) or at least 1");
    }
    if (strcmp(key->name, "log.roll.ms") == 0 && n < 1) {
        return err_set(msg, ERR_INVALID, "log.roll.ms must be 1 or more");
    }
    if (strcmp(key->name, "log.roll.jitter.ms") == 0 && n < 0) {
        return err_set(msg, ERR_INVALID, "log.roll.jitter.ms must be 0 or more");
    }
    return 0;
}

static int check_per_ip_limit(const struct config_chain *chain, const struct pairs *own, struct errmsg *msg)
{
    struct slice limit = pairs_get(own, SLICE_LIT("max.connections.per.ip"));
    int64_t n;
    if (slice_is_null(limit) || !config_read_long(limit, &n) || n > 0 ||
        pairs_get(own, SLICE_LIT(CONNECTION_OVERRIDES_KEY)).len > 0 ||
        config_resolve_text(chain, CONFIG_KIND_BROKER, CONNECTION_OVERRIDES_KEY).len > 0) {
        return 0;
    }
    return err_set(msg, ERR_INVALID,
                   "max.connections.per.ip=0 would refuse every client; set " CONNECTION_OVERRIDES_KEY
                   " with it");
}

int config_check_resource(enum config_kind kind, bool cluster_default, const struct config_pair *pairs,
                          size_t count, const struct config_chain *chain, struct errmsg *msg)
{
    struct pairs own = {pairs, count};
    struct config_chain with = *chain;
    with.resource = (struct config_layer){pairs_get, &own};
    for (size_t i = 0; i < count; i++) {
        int rc = config_check_entry(kind, cluster_default, pairs[i].name, pairs[i].value, msg);
        const struct config_key *key = config_find(kind, pairs[i].name);
        if (!key && kind == CONFIG_KIND_BROKER) {
            continue; // Kafka stores unknown broker keys for its plugins
        }
        if (!rc && kind == CONFIG_KIND_GROUP) {
            rc = check_group_bound(&with, key, pairs[i].value, true, msg);
            rc = rc ? rc : check_group_bound(&with, key, pairs[i].value, false, msg);
        }
        rc = !rc && kind == CONFIG_KIND_BROKER ? check_broker_time(key, pairs[i].value, msg) : rc;
        if (rc) {
            return rc;
        }
    }
    if (kind == CONFIG_KIND_BROKER) {
        return check_per_ip_limit(chain, &own, msg);
    }
    if (kind == CONFIG_KIND_GROUP) {
        return check_group(&with, msg);
    }
    return kind == CONFIG_KIND_TOPIC ? check_topic(&with, msg) : 0;
}

// ---- lists
