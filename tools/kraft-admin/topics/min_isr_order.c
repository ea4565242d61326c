// SPDX-License-Identifier: Apache-2.0
// Decides whether min.insync.replicas has to wait for new replicas, and sets it after their copy.
#include "tools/kraft-admin/topics/min_isr_order.h"

#include "core/config/check.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/topics/configs.h"

typedef struct kp_incremental_alter_configs_request_alter_configs_resource config_changes;

struct replica_counts {
    int32_t complete; // the fewest that a partition has, without those that are being copied
    int32_t target;   // the fewest that a partition has after its running move
    int32_t limit;    // min.insync.replicas
};

static struct replica_counts count_replicas(const struct inventory *inv)
{
    struct replica_counts counts = {INT32_MAX, INT32_MAX, 0};
    for (int32_t i = 0; i < inv->partitions_count; i++) {
        const partition_info *p = inv->partitions[i].info;
        if (p->replicas_count - p->adding_count < counts.complete)
            counts.complete = p->replicas_count - p->adding_count;
        if (p->replicas_count - p->removing_count < counts.target)
            counts.target = p->replicas_count - p->removing_count;
        counts.limit = inv->partitions[i].topic->min_insync_replicas;
    }
    return counts;
}

int32_t min_isr_find(const config_changes *changes)
{
    for (int32_t i = 0; i < changes->configs_count; i++)
        if (slice_equal_str(changes->configs[i].name, MIN_ISR_KEY))
            return i;
    return -1;
}

struct admin_result min_isr_plan(struct admin *a, struct admin_patience patience, const char *topic,
                                 int32_t factor, config_changes *changes, struct min_isr_order *out)
{
    *out = (struct min_isr_order){.topic = topic};
    int32_t at = min_isr_find(changes);
    if (at < 0 && factor == 0)
        return ADMIN_SUCCESS;
    // Apache Kafka lacks this request, and also those that change a factor.
    struct inventory inv;
    patience.is_optional |= factor == 0;
    struct admin_result result = inventory_read(a, patience, topic, INVENTORY_ALL, &inv);
    if (result.failed)
        return factor == 0 ? ADMIN_SUCCESS : result;
    out->is_needless = inventory_has_steady_min_isr(&inv);
    if (out->is_needless)
        return ADMIN_SUCCESS;
    struct replica_counts now = count_replicas(&inv);
    out->factor = factor > 0 ? factor : now.target;
    int64_t wanted = at < 0 ? now.limit : INT64_MAX; // a default may be any number
    if (at >= 0 && changes->configs[at].config_operation == CONFIGS_OP_SET)
        (void)config_read_long(changes->configs[at].value, &wanted);
    out->complete = now.complete;
    out->waits = out->factor > now.complete && wanted > now.complete && wanted > now.limit;
    out->meanwhile = wanted > 0 && wanted < now.limit ? (int32_t)wanted : now.limit;
    out->pauses = out->factor > now.target && out->meanwhile > now.complete;
    if (!out->waits)
        return ADMIN_SUCCESS;
    out->final = changes->configs[at].value;
    changes->configs_count--;
    memmove(&changes->configs[at], &changes->configs[at + 1],
            (size_t)(changes->configs_count - at) * sizeof *changes->configs);
    return ADMIN_SUCCESS;
}

// The command that makes the last step, for a run that does not get there.
static const char *final_command(struct admin *a, const struct min_isr_order *order)
{
    if (slice_is_null(order->final))
        return arena_printf(&a->arena, "kraft-admin topics alter --topic=%s --delete-config " MIN_ISR_KEY,
                            order->topic);
    return arena_printf(&a->arena, "kraft-admin topics alter --topic=%s --config " MIN_ISR_KEY "=" SLICE_FMT,
                        order->topic, SLICE_ARG(config_trim(order->final)));
}

void min_isr_warn(struct admin *a, const char *topic, int32_t limit, int32_t replicas)
{
    (void)admin_refused(
        a,
        "warning: %s has fewer replicas than " MIN_ISR_KEY "=%d, so a partition rejects acks=all "
        "while it is copied, until every broker runs Kraft. To avoid that, set the topic's " MIN_ISR_KEY
        " to %d for the move.",
        topic, limit, replicas);
}

bool min_isr_confirm_pause(struct admin *a)
{
    return args_flag(&a->args, "dry-run") || admin_confirm(a, "producers with acks=all will have to wait.");
}

static int check_arrival(struct admin *a, const struct min_isr_order *order, bool *arrived)
{
    struct inventory inv;
    int status = admin_report(a, inventory_read(a, ADMIN_NEEDED, order->topic, INVENTORY_ALL, &inv));
    *arrived = status == ADMIN_OK && count_replicas(&inv).complete >= order->factor;
    return status;
}

int min_isr_finish(struct admin *a, const struct min_isr_order *order)
{
    if (!order->waits)
        return ADMIN_OK;
    bool arrived = false;
    int status = check_arrival(a, order, &arrived);
    if (status == ADMIN_OK && !arrived) {
        (void)admin_refused(a,
                            "waiting for the new replicas of %s before " MIN_ISR_KEY
                            " is set. If this run ends early, then after the copy: %s",
                            order->topic, final_command(a, order));
        json_t *progress = NULL;
        status = moves_status(a, MOVES_OF_PLAN, true, &progress);
        json_decref(progress);
        if (status == ADMIN_OK)
            status = check_arrival(a, order, &arrived);
    }
    if (arrived)
        return admin_report(a,
                            configs_set(a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, order->topic, MIN_ISR_KEY,
                                        slice_is_null(order->final)
                                            ? NULL
                                            : arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(order->final))));
    (void)admin_refused(
        a, "%s does not have %d complete replicas, so " MIN_ISR_KEY " was not set. Once it has: %s",
        order->topic, order->factor, final_command(a, order));
    return status == ADMIN_OK ? ADMIN_REFUSED : status;
}
