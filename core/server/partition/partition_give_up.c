// SPDX-License-Identifier: Apache-2.0
// Keeps a replica's given-up ranges, and answers the questions of the command that gives them up.
#include "core/server/partition/partition_give_up.h"

#include "core/base/mem.h"
#include "core/controller/loss/given_up.h"
#include "core/protocol/gen/describe_damage_request.h"
#include "core/protocol/gen/describe_damage_response.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/repair/log_endings.h"
#include "storage/repair/log_give_up.h"

void partition_set_given_up(struct partition *p, const struct image *image)
{
    int32_t count = 0;
    struct given_up_range *ranges = given_up_list(image, p->topic_id, p->index, &count);
    mutex_lock(&p->lock);
    mem_free(p->damage.given_up);
    p->damage.given_up = ranges;
    p->damage.given_up_count = count;
    if (count > 0)
        partition_wake_repairer_locked(p);
    mutex_unlock(&p->lock);
}

bool partition_find_given_up(struct partition *p, log_offset from, log_offset to, struct given_up_range *out)
{
    bool found = false;
    mutex_lock(&p->lock);
    for (int32_t i = 0; i < p->damage.given_up_count; i++) {
        const struct given_up_range *range = &p->damage.given_up[i];
        if (range->from < to && range->to > from && (!found || range->to > out->to)) {
            *out = *range;
            found = true;
        }
    }
    mutex_unlock(&p->lock);
    return found;
}

static int16_t load(struct partition *p)
{
    return partition_needs_load(p) ? partition_load(p) : (int16_t)KE_NONE;
}

// Whether the given-up ranges apply. A restored copy may have their records, and only a load reveals it.
static bool is_bound_by_ranges_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    return !partition_needs_load(p) && partition_is_settled(p);
}

void partition_mark_given_up_damaged(struct partition *p)
{
    mutex_lock(&p->lock);
    bool has_ranges = p->damage.given_up_count > 0;
    mutex_unlock(&p->lock);
    if (!has_ranges || load(p) != KE_NONE)
        return;
    mutex_lock(&p->lock);
    size_t count = is_bound_by_ranges_locked(p) ? (size_t)p->damage.given_up_count : 0;
    struct given_up_range *ranges = count > 0 ? mem_dup(p->damage.given_up, count * sizeof *ranges) : NULL;
    mutex_unlock(&p->lock);
    struct plog_owner owner = partition_log_owner(p);
    bool changed = false;
    for (size_t i = 0; i < count && load(p) == KE_NONE; i++)
        (void)plog_mark_damaged(&owner, &ranges[i], &changed, NULL); // DescribeDamage shows an error
    mem_free(ranges);
    if (!changed)
        return;
    mutex_lock(&p->lock);
    log_tail_drop(&p->tail);
    partition_request_repair_locked(p);
    mutex_unlock(&p->lock);
}

// ---- DescribeDamage -------------------------------------------------------------------------------------

static int16_t describe_log_locked(struct partition *p, struct kp_describe_damage_response *out,
                                   struct arena *arena)
{
    MUST_HOLD(&p->lock);
    int16_t error = partition_check_locked(p, -1, WORK_USE);
    if (error != KE_NONE)
        return error;
    const struct remote_head *head = partition_head_locked(p);
    out->leader_epoch = p->state.epoch;
    out->log_start_offset = plog_start_offset(p->log);
    out->log_end_offset = plog_end_offset(p->log);
    out->remote_end = head != NULL && head->objects > 0 ? head->end : 0;
    out->compacted = p->rules->log->cleanup_compact;
    out->damage = arena_alloc(arena, GIVEN_UP_RANGES_MAX * sizeof *out->damage);
    struct plog_damage d = {0};
    while (out->damage_count < GIVEN_UP_RANGES_MAX && partition_next_damage_locked(p, d.to, &d))
        out->damage[out->damage_count++] = (struct kp_describe_damage_response_damage){
            .start_offset = d.from, .end_offset = d.to, .bytes = (int64_t)d.bytes};
    out->repairing =
        out->damage_count > 0 && (partition_expects_repair_locked(p) || p->damage.state == REPAIR_PARTIAL);
    return KE_NONE;
}

static int describe_transactions(struct partition *p, const struct kp_describe_damage_request *in,
                                 struct kp_describe_damage_response *out, struct arena *arena,
                                 struct errmsg *why)
{
    struct plog_owner owner = partition_log_owner(p);
    struct plog_ending *endings = mem_calloc(PLOG_ENDINGS_MAX, sizeof *endings);
    unsigned count = 0;
    int err = plog_find_endings(&owner, in->start_offset, in->end_offset, endings, &count, why);
    out->transactions = arena_alloc(arena, (count + 1) * sizeof *out->transactions);
    for (const struct plog_ending *e = endings; e < endings + count; e++)
        out->transactions[out->transactions_count++] =
            (struct kp_describe_damage_response_transaction){.producer_id = e->producer_id,
                                                             .producer_epoch = e->producer_epoch,
                                                             .last_offset = e->last_offset,
                                                             .timestamp = e->timestamp,
                                                             .ending = (int8_t)e->ending};
    mem_free(endings);
    return err;
}

// Somebody waits for the gap, so the repairer does not sit out its pause.
static int describe_gap(struct partition *p, const struct kp_describe_damage_request *in,
                        struct kp_describe_damage_response *out, struct errmsg *why)
{
    struct plog_owner owner = partition_log_owner(p);
    struct given_up_range range = {.from = in->start_offset, .to = in->end_offset, .epoch = in->leader_epoch};
    int err = plog_is_gap(&owner, &range, &out->is_gap, why);
    mutex_lock(&p->lock);
    if (!out->is_gap && p->damage.given_up_count > 0)
        partition_wake_repairer_locked(p);
    mutex_unlock(&p->lock);
    return err;
}

void partition_describe_damage(struct partition *p, const struct kp_describe_damage_request *in,
                               struct kp_describe_damage_response *out, struct arena *arena)
{
    struct errmsg why = {""};
    int err = 0;
    out->error_code = load(p);
    if (out->error_code != KE_NONE)
        return;
    if (in->question == DAMAGE_QUESTION_TRANSACTIONS)
        err = describe_transactions(p, in, out, arena, &why);
    else if (in->question == DAMAGE_QUESTION_GAP)
        err = describe_gap(p, in, out, &why);
    if (err != 0) {
        out->error_code = KE_KAFKA_STORAGE_ERROR;
        out->error_message = arena_dup_slice(arena, slice_str(why.text));
        return;
    }
    mutex_lock(&p->lock);
    if (in->question == DAMAGE_QUESTION_RETRY)
        partition_request_repair_locked(p);
    out->error_code = describe_log_locked(p, out, arena);
    mutex_unlock(&p->lock);
}
