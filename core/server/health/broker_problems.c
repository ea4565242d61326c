// SPDX-License-Identifier: Apache-2.0
// Looks for problems in a broker's replicas, certificates and clock.
#include "core/server/health/node_problems.h"

#include "core/server/broker/replica_sample.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/replicas/replica_retention.h"

static void examine_damage(struct problems *list, struct broker *b, const struct image *image)
{
    if (damage_stats(&b->env).damaged_replicas == 0)
        return;
    struct broker_sample all = replica_sample_all(b, image, list->arena);
    for (const struct topic_sample *t = all.topics; t < all.topics + all.count; t++) {
        for (const struct replica_sample *r = t->replicas; r < t->replicas + t->count; r++)
            if (r->damaged)
                problems_add_partition(
                    list, r->expects_repair ? PROBLEM_DAMAGED_REPLICAS : PROBLEM_UNREADABLE_RECORDS,
                    b->settings.id, topic_name(t->topic), r->index);
    }
}

// The controller finds these too, but a broker that is locked out may be unable to ask it.
static void examine_access(struct problems *list, struct broker *b, const struct image *image)
{
    const struct scram_login *failing = atomic_load(&b->failing_login);
    if (failing)
        problem_of_login(list, image, b->settings.id, failing->mechanism, slice_str(failing->user));
    if (atomic_load(&b->heartbeats_denied))
        problems_add(list, PROBLEM_NODE_RIGHT_LOST, OF_NODE(b->settings.id),
                     "the controller denies its heartbeats, and logs the principal");
}

void problems_of_broker(struct problems *list, struct broker *b, const struct image *image)
{
    examine_damage(list, b, image);
    examine_access(list, b, image);
    problems_of_certificates(list, b->tls, b->settings.id, node_wall(b->node));
    long long lead_seconds = replica_retention_clock_lead_ms(b->replicas) / 1000;
    if (lead_seconds > 0)
        problems_add(list, PROBLEM_CLOCK_AHEAD, OF_NODE(b->settings.id), "by %lld s", lead_seconds);
}
