// SPDX-License-Identifier: Apache-2.0
// Kafka's metrics about the users and client ids that have a quota.
#include <stdlib.h>

#include "core/metrics/exposition.h"
#include "core/security/quota_usage.h"
#include "core/shard/printable.h"

#define ENTITIES_MAX 2000 // of one kind; under a default quota, clients choose how many there are

static const struct {
    const char *throttle_name, *rate_name, *rate_help;
} kinds[] = {
    [QUOTA_PRODUCE] = {"kafka_server_produce_throttle_time", "kafka_server_produce_byte_rate",
                       "Bytes per second that count towards producer_byte_rate."},
    [QUOTA_FETCH] = {"kafka_server_fetch_throttle_time", "kafka_server_fetch_byte_rate",
                     "Bytes per second that count towards consumer_byte_rate."},
    [QUOTA_REQUEST] = {"kafka_server_request_throttle_time", "kafka_server_request_request_time",
                       "Percent of one thread that counts towards request_percentage."},
    [QUOTA_MUTATION] = {"kafka_server_controllermutation_throttle_time", NULL, NULL},
};

static int throttled_and_busy_first(const void *left, const void *right)
{
    const struct quota_figures *a = left;
    const struct quota_figures *b = right;
    if (a->throttle_ms != b->throttle_ms)
        return a->throttle_ms > b->throttle_ms ? -1 : 1;
    return (a->rate < b->rate) - (a->rate > b->rate);
}

static void write_kind(struct exposition *e, enum quota_kind kind, struct quota_ledger *ledger)
{
    size_t count = 0;
    struct quota_figures *all =
        quota_ledger_figures(ledger, kind, monitor_now(e->monitor), &e->arena, &count);
    if (count > ENTITIES_MAX) {
        qsort(all, count, sizeof *all, throttled_and_busy_first);
        e->quotas_left_out += (int64_t)(count - ENTITIES_MAX);
        count = ENTITIES_MAX;
    }
    struct slice *labels = arena_alloc(&e->arena, count * sizeof *labels);
    exposition_family(e, kinds[kind].throttle_name,
                      "Mean pause in milliseconds that the quota has imposed lately.");
    for (size_t i = 0; i < count; i++) {
        struct slice user = exposition_label(e, NO_LABELS, "user", printable(&e->arena, all[i].user));
        labels[i] = exposition_label(e, user, "client_id", printable(&e->arena, all[i].client_id));
        exposition_real(e, labels[i], all[i].throttle_ms);
    }
    if (!kinds[kind].rate_name)
        return;
    exposition_family(e, kinds[kind].rate_name, kinds[kind].rate_help);
    for (size_t i = 0; i < count; i++)
        exposition_real(e, labels[i], all[i].rate);
}

void metrics_quotas(struct exposition *e)
{
    const struct server *s = e->monitor->server;
    for (enum quota_kind kind = QUOTA_PRODUCE; kind <= QUOTA_REQUEST; kind++)
        write_kind(e, kind, s->broker_quotas.ledger);
    write_kind(e, QUOTA_MUTATION, s->controller_quotas.ledger);
}
