// SPDX-License-Identifier: Apache-2.0
// Changes of the move plan: adding, retiring, withdrawing and retargeting moves, and what holds one up.
#include "core/controller/moves/plan_runner.h"

#include "core/controller/autopilot/autopilot_notes.h"
#include "core/controller/controller_defaults.h"
#include "core/controller/moves/drain.h"
#include "core/controller/moves/intent.h"
#include "core/controller/moves/move_room.h"
#include "core/controller/moves/reassignment.h"
#include "core/metadata/min_isr.h"

void plan_change_begin(struct plan_change *change, struct controller *c, struct record_list *records)
{
    *change = (struct plan_change){.c = c, .records = records, .plan = plan_read(c->image)};
    config_edit_init(&change->throttle, c->image, records);
}

void plan_change_end(struct plan_change *change)
{
    struct plan *plan = &change->plan;
    if (plan_active(plan) && plan->moves_done + plan->moves_skipped >= plan->moves_total)
        plan->state = MOVE_PLAN_DONE;
    if (!plan_active(plan)) {
        throttle_restore_rates(&change->throttle, plan);
        private_state_clear(change->records, change->c->image, PRIVATE_INTENT_UNDO);
    }
    plan_write(change->c->image, plan, change->records);
    config_edit_fini(&change->throttle);
}

bool plan_change_add(struct plan_change *change, struct slice goal, struct slice note,
                     struct plan_moves moves)
{
    struct controller *c = change->c;
    struct plan plan = change->plan;
    uint32_t before = change->records->count;
    if (!plan_active(&plan)) {
        plan = (struct plan){
            .state = MOVE_PLAN_RUNNING, .started_ms = c->wall, .concurrency = MOVE_PLAN_CONCURRENCY};
        private_state_clear(change->records, c->image, PRIVATE_PLAN_GOALS);
        private_state_clear(change->records, c->image, PRIVATE_PLAN_DIVERTED);
    }
    while (plan.chunks > 0 && plan_read_chunk(c->image, plan.chunks - 1, c->arena).count == 0)
        plan.chunks--;
    if (!plan_append(&plan, moves, change->records)) {
        record_list_cut(change->records, before);
        return false;
    }
    change->plan = plan;
    private_state_set(change->records, PRIVATE_PLAN_GOALS, goal, note);
    return true;
}

void plan_change_throttle(struct plan_change *change, int64_t throttle, int64_t own_throttle)
{
    struct plan old = change->plan;
    if (throttle == old.throttle && own_throttle == old.own_throttle)
        return;
    change->plan.throttle = throttle;
    change->plan.own_throttle = own_throttle;
    throttle_restore_rates(&change->throttle, &old);
    struct plan_moves running = plan_read_running(change->c->image, change->c->arena);
    for (int32_t i = 0; i < running.count; i++) {
        throttle_remove_move(&change->throttle, &old, &running.items[i]);
        throttle_add_move(&change->throttle, &change->plan, &running.items[i]);
    }
}

void plan_change_count(struct plan_change *change, const struct plan_move *m, bool done)
{
    int64_t bytes = m->size * plan_move_copies(m);
    change->plan.moves_done += done;
    change->plan.moves_skipped += !done;
    if (done)
        change->plan.bytes_done += bytes;
    else
        change->plan.bytes_total -= bytes;
}

bool plan_heads_for(struct controller *c, const struct image_partition *p, struct broker_list replicas)
{
    return p && broker_list_equal(reassignment__target(c->arena, p), replicas);
}

bool plan_move_is_under_way(struct controller *c, const struct plan_move *m, const struct image_partition *p)
{
    if (!plan_heads_for(c, p, m->to))
        return false;
    return plan_move_renews(m) ? !partition_in_isr(p, m->renewed) : partition_reassigning(p);
}

bool plan_is_at_risk(const struct controller *c, const struct image_topic *t, const struct image_partition *p)
{
    return p->isr_count < 2 || p->isr_count < min_isr_effective_of(c->image, p, controller__min_isr(c, t));
}

void plan_change_retire(struct plan_change *change, const struct plan_move *m)
{
    struct controller *c = change->c;
    const struct image_topic *t = image_topic(c->image, m->topic);
    const struct image_partition *p = image_partition(c->image, m->topic, m->index);
    bool ours = plan_heads_for(c, p, m->to), done = ours && !plan_move_is_under_way(c, m, p);
    if (done) {
        struct partition_change election;
        partition_change__init(&election, c, t, m->index, p);
        election.election = ELECTION_PREFERRED;
        (void)partition_change__finish(&election, change->records);
        autopilot_note_arrival(c, m, change->records);
    } else if (ours && !plan_move_renews(m)) {
        struct broker_list original = reassignment__original(c->arena, p);
        // `from` has the old order, unless this move replaced another reassignment.
        reassignment__start(c, t, m->index, broker_list_missing(m->from, original) == 0 ? m->from : original,
                            change->records);
    }
    if (!done)
        autopilot_note_stay(c, m, change->records);
    if (!done && p && (ours || broker_list_missing(reassignment__target(c->arena, p), m->from) == 0))
        intent_revert_move(&change->throttle, m);
    throttle_remove_move(&change->throttle, &change->plan, m);
    plan_write_running(m, false, change->records);
    plan_change_count(change, m, done);
}

int64_t plan_change_withdraw(struct plan_change *change,
                             bool (*chosen)(void *data, const struct plan_move *m, bool running), void *data)
{
    struct controller *c = change->c;
    struct plan *plan = &change->plan;
    if (!plan_active(plan))
        return 0;
    int64_t before = plan->moves_done + plan->moves_skipped;
    struct plan_moves running = plan_read_running(c->image, c->arena);
    for (int32_t i = 0; i < running.count; i++)
        if (chosen(data, &running.items[i], true))
            plan_change_retire(change, &running.items[i]);
    for (int64_t chunk = 0; chunk < plan->chunks; chunk++) {
        struct plan_moves pending = plan_read_chunk(c->image, chunk, c->arena), left = {pending.items, 0};
        for (int32_t i = 0; i < pending.count; i++) {
            if (chosen(data, &pending.items[i], false)) {
                intent_revert_move(&change->throttle, &pending.items[i]);
                plan_change_count(change, &pending.items[i], false);
            } else {
                left.items[left.count++] = pending.items[i];
            }
        }
        if (left.count < pending.count)
            plan_write_chunk(chunk, left, change->records);
    }
    return plan->moves_done + plan->moves_skipped - before;
}

void plan_change_cancel_if_empty(struct plan_change *change)
{
    struct plan *plan = &change->plan;
    if (plan_active(plan) && plan->moves_done + plan->moves_skipped >= plan->moves_total)
        plan->state = MOVE_PLAN_CANCELLED;
}

void plan_change_report_diversion(struct plan_change *change, const struct plan_move *m)
{
    struct controller *c = change->c;
    const struct image_topic *t = image_topic(c->image, m->topic);
    if (!t || !intent_names_target(&change->throttle, m))
        return;
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld", (long long)change->plan.started_ms);
    plan_print_brokers(&text, m->to);
    const char *name = arena_printf(c->arena, SLICE_FMT "-%d", SLICE_ARG(topic_name(t)), m->index);
    private_state_set(change->records, PRIVATE_PLAN_DIVERTED, slice_str(name), strbuf_slice(&text));
    strbuf_fini(&text);
}

// Returns whether `m` has a new target now.
static bool retarget(struct plan_change *change, const struct hmap *targets, struct plan_move *m)
{
    const struct plan_move *wanted =
        hmap_get(targets, reassignment__key(change->c->arena, m->topic, m->index));
    if (m->goal || !wanted || !broker_list_equal(wanted->from, m->to))
        return false;
    change->plan.bytes_total -= m->size * plan_move_copies(m);
    m->to = wanted->to;
    plan_change_report_diversion(change, m);
    change->plan.bytes_total += m->size * plan_move_copies(m);
    return true;
}

static void retarget_plan(struct plan_change *change, const struct hmap *targets)
{
    struct controller *c = change->c;
    struct plan_moves running = plan_read_running(c->image, c->arena);
    for (struct plan_move *m = running.items; m < running.items + running.count; m++) {
        struct plan_move old = *m;
        if (!plan_move_is_under_way(c, m, image_partition(c->image, m->topic, m->index)) ||
            !retarget(change, targets, m))
            continue;
        throttle_remove_move(&change->throttle, &change->plan, &old);
        throttle_add_move(&change->throttle, &change->plan, m);
        plan_write_running(m, true, change->records);
    }
    for (int64_t chunk = 0; chunk < change->plan.chunks; chunk++) {
        struct plan_moves pending = plan_read_chunk(c->image, chunk, c->arena);
        bool changed = false;
        for (int32_t i = 0; i < pending.count; i++)
            changed |= retarget(change, targets, &pending.items[i]);
        if (changed)
            plan_write_chunk(chunk, pending, change->records);
    }
}

void plan_change_retarget(struct plan_change *change, struct plan_moves targets)
{
    struct controller *c = change->c;
    struct hmap by_partition;
    hmap_init(&by_partition, HMAP_SLICE);
    for (int32_t i = 0; i < targets.count; i++) {
        struct plan_move *m = &targets.items[i];
        const struct image_partition *p = image_partition(c->image, m->topic, m->index);
        (void)hmap_put(&by_partition, reassignment__key(c->arena, m->topic, m->index), m);
        autopilot_note_diversion(c, m, change->records);
        if (plan_heads_for(c, p, m->from) && partition_reassigning(p))
            reassignment__start(c, image_topic(c->image, m->topic), m->index, m->to, change->records);
    }
    if (targets.count > 0 && plan_active(&change->plan))
        retarget_plan(change, &by_partition);
    hmap_fini(&by_partition);
}

// A reassignment may never end if it involves a closed broker, or if it only removes replicas while one that
// stays is out of sync. A move replaces it then instead of waiting.
static bool waits_for_other_reassignment(struct controller *c, const struct plan_move *m,
                                         const struct image_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (drain__why_closed(c->image, partition_replicas(p)[i]))
            return false;
    if (broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) == 0 &&
        broker_list_missing(m->from, PARTITION_LIST(p, isr)) > 0)
        return false;
    return partition_reassigning(p) && !plan_heads_for(c, p, m->to);
}

int64_t plan_move_size(const struct controller *c, const struct plan_move *m)
{
    int64_t reported = move_room_size(c, m->topic, m->index);
    return reported > 0 ? reported : m->size;
}

static const char *new_copy_obstacle(struct controller *c, const struct plan_move *m,
                                     const struct image_partition *p, broker_id id)
{
    const char *why = drain__why_closed(c->image, id);
    if (!why)
        why = move_room_obstacle(c, id, plan_move_size(c, m));
    // A lost replica is replaced on any broker that keeps what the cluster does.
    if (why || (m->goal == AUTOPILOT_REPLACE &&
                !controller_defaults_keep_less(c->image, image_broker(c->image, id))))
        return why;
    return controller_defaults_obstacle(c, image_topic(c->image, m->topic), p, id);
}

static const char *replica_obstacle(struct controller *c, const struct plan_move *m,
                                    const struct image_partition *p, broker_id id)
{
    const struct image_broker *b = image_broker(c->image, id);
    bool stays = !plan_move_copies_to(m, id), shrinks = m->to.count < m->from.count;
    if (partition_in_isr(p, id) || (stays && !shrinks))
        return NULL;
    if (!image_broker_active(b))
        return "is down";
    if (plan_move_renews(m))
        return NULL;
    if (m->goal && !partition_has_replica(p, id) && intent_shedding(c->image, id).emptied)
        return "was emptied by an operator";
    if (!partition_has_replica(p, id))
        return new_copy_obstacle(c, m, p, id);
    if (!image_broker_dir_online(b, partition_directory_of(p, id)))
        return "has the replica in a failed log directory";
    return stays ? "must be in sync before other replicas are removed"
                 : move_room_stoppage(c, id, m->topic, m->index);
}

const char *plan_move_obstacle(struct controller *c, const struct plan_move *m,
                               const struct image_partition *p)
{
    if (p->leader == LEADER_NONE && plan_move_copies(m) > 0)
        return "the partition has no leader to copy from";
    if (waits_for_other_reassignment(c, m, p))
        return "another reassignment of the partition is in progress";
    for (int32_t i = 0; i < m->to.count; i++) {
        const char *why = replica_obstacle(c, m, p, m->to.ids[i]);
        if (why)
            return arena_printf(c->arena, "broker %d %s", m->to.ids[i], why);
    }
    return move_trouble_text(m->trouble);
}

bool controller_plan_active(const struct image *img)
{
    struct plan plan = plan_read(img);
    return plan_active(&plan);
}
