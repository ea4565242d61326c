// SPDX-License-Identifier: Apache-2.0
// kraft-admin apply --fit: lowers or puts off what a topic asks for beyond the cluster's means.
#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "tools/kraft-admin/apply/topics.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/min_isr_order.h"
#include "tools/kraft-admin/topics/topics.h"

// NULL if the topic does not set it.
static struct slice *value_of(struct topic *t, const char *key)
{
    for (int32_t i = 0; i < t->configs_count; i++)
        if (slice_equal_str(t->configs[i].name, key))
            return &t->configs[i].value;
    return NULL;
}

// Also those that are down, or whose start this broker has not heard of yet. 0 after a failure.
static int32_t registered_brokers(struct apply *p)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = 1, .include_fenced_brokers = true};
    struct kp_describe_cluster_response r;
    if (p->brokers > 0)
        return p->brokers;
    int rc = admin_call(p->a, KP_API_DESCRIBE_CLUSTER, &q, &r);
    if (rc)
        (void)apply_check_result(p, admin_failure_of_call(p->a, rc));
    else if (r.error_code)
        (void)apply_check_result(
            p, admin_failure_of_refusal(p->a, SLICE_LIT("brokers"), r.error_code, r.error_message));
    else
        p->brokers = r.brokers_count;
    return p->brokers;
}

static void lower_replicas(struct apply *p, struct topic *t, int32_t brokers)
{
    struct slice *min_isr = value_of(t, MIN_ISR_KEY);
    int64_t asked;
    if (t->factor > brokers) {
        apply_warn(p, t->map->place, "%s: the replication factor is lowered from %d to %d", t->name,
                   t->factor, brokers);
        t->factor = brokers;
    }
    if (min_isr && config_read_long(*min_isr, &asked) && asked > brokers) {
        apply_warn(p, t->map->place, "%s: " MIN_ISR_KEY " is lowered from %lld to %d", t->name,
                   (long long)asked, brokers);
        *min_isr = slice_str(arena_printf(&p->a->arena, "%d", brokers));
    }
}

static bool is_true(struct slice text)
{
    bool truth;
    return config_read_bool(text, &truth) && truth;
}

static void turn_tiering_off(struct apply *p, struct topic *t, node_id broker)
{
    struct slice *tiered = value_of(t, TIER_ENABLE_KEY);
    struct slice has_store;
    if (!tiered || !is_true(*tiered))
        return;
    struct admin_result result = configs_value(p->a, apply_patience(p), CONFIG_RESOURCE_BROKER,
                                               arena_printf(&p->a->arena, "%d", broker),
                                               "remote.log.storage.system.enable", &has_store);
    if (!apply_check_result(p, result) || is_true(has_store))
        return;
    apply_warn(p, t->map->place, "%s: " TIER_ENABLE_KEY " is turned off, because there is no object store",
               t->name);
    *tiered = SLICE_LIT("false");
}

// The controller decides, since it knows the default factor and the brokers that are down.
static void put_off_creations(struct apply *p, struct topic *topics, size_t count)
{
    struct bulk b = bulk_create(p->a, count);
    b.count = 0;
    b.validate_only = true;
    b.patience = ADMIN_OPTIONAL;
    for (const struct topic *t = topics; t < topics + count; t++)
        if (!t->now && !t->put_off)
            *b.changes[b.count++] =
                (struct bulk_change){.name = slice_str(t->name), .what = apply_creation_of(p->a, t)};
    if (topics_send_creations(p->a, &b).failed)
        return; // the validation reports it
    struct bulk_change **next = b.changes;
    for (struct topic *t = topics; t < topics + count; t++) {
        if (t->now || t->put_off || (*next++)->refusal.error != KE_INVALID_REPLICATION_FACTOR)
            continue;
        apply_warn(p, t->map->place, "%s is not created until there are brokers for all its replicas",
                   t->name);
        t->put_off = true;
        p->puts_off = true;
    }
}

static int32_t most_replicas(const named_topic *t)
{
    int32_t most = 1;
    for (int32_t i = 0; i < t->partitions_count; i++)
        if (t->partitions[i].replica_nodes_count > most)
            most = t->partitions[i].replica_nodes_count;
    return most;
}

static void put_off_factor(struct apply *p, struct topic *t, int32_t brokers)
{
    int32_t replicas = most_replicas(t->now);
    if (!t->factor || t->factor == replicas || (t->factor <= brokers && replicas <= brokers))
        return;
    apply_warn(p, t->map->place, "%s keeps its replication factor until %d brokers run", t->name,
               t->factor > replicas ? t->factor : replicas);
    t->factor = 0;
    p->puts_off = true;
}

void apply_fit_topics(struct apply *p, struct topic *topics, size_t count,
                      const struct kp_metadata_response *cluster)
{
    if (p->fit == APPLY_FIT_BROKERS)
        put_off_creations(p, topics, count);
    for (struct topic *t = topics; t < topics + count && p->status != ADMIN_UNREACHABLE; t++) {
        if (p->fit == APPLY_FIT_BROKERS && t->now) {
            put_off_factor(p, t, cluster->brokers_count);
        } else if (p->fit == APPLY_FIT_DEV && cluster->brokers_count > 0 && registered_brokers(p) > 0) {
            lower_replicas(p, t, p->brokers);
            turn_tiering_off(p, t, cluster->brokers[0].node_id);
        }
    }
}
