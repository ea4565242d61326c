// SPDX-License-Identifier: Apache-2.0
// Removes expired offsets and the groups that they leave empty, and tells the history.
#include "core/group/expiry.h"

#include "core/base/mem.h"
#include "core/group/classic.h"
#include "core/group/mirror/drill_offsets.h"
#include "core/group/offsets.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/security/audit.h"

#define OFFSETS_NAMED_MAX 8 // in a line of the log

// A clock that is ahead would expire the offsets of every group that happens to have no members.
static time_ms agreed_time(const struct shard *s)
{
    return s->wall - s->wall_lead_ms;
}

static bool is_overdue_since(const struct group *g, time_ms used_at)
{
    return used_at <= agreed_time(g->shard) - group_settings_of(g)->retention_ms;
}

// Retention counts from the commit, or from when the group became empty if that is later.
bool expiry_is_overdue(const struct group *g, const struct committed_offset *o)
{
    if (o->expires_at != -1)
        return agreed_time(g->shard) >= o->expires_at;
    return is_overdue_since(g, group_is_empty(g) && g->changed_at > o->committed_at ? g->changed_at
                                                                                    : o->committed_at);
}

static time_ms last_use_of(const struct group *g)
{
    return g->changed_at > g->last_stored_at ? g->changed_at : g->last_stored_at;
}

static bool is_deserted(const struct group *g)
{
    bool expects_member = g->classic && hmap_count(&g->classic->pending) > 0;
    return group_is_empty(g) && !expects_member;
}

static struct former_offsets begin_loss(const struct group *g)
{
    struct former_offsets former = former_offsets_begin(g->shard, g, CHANGE_OUTLIVED);
    former.change.short_lived = leftover_kind_of(&g->leftover, last_use_of(g)) != LEFTOVER_NONE;
    return former;
}

// ---- the periodic check

// A check walks the groups twice: to find the partitions whose start it needs, and then with the answers.
struct check {
    struct partition_set *questions;       // NULL in the second walk
    const struct log_start_query *answers; // NULL in the first
};

// What one group loses in a walk.
struct loss {
    struct former_offsets former;
    int32_t count;
    const char *named; // the first few, for the log
};

static bool is_below_log_start(struct check c, const struct image_topic *t, const struct committed_offset *o)
{
    if (c.questions) {
        partition_set_add(c.questions,
                          (struct assigned_partition){.topic = topic_id(t), .index = o->partition});
        return false;
    }
    const struct assigned_partition *p =
        partition_set_find(&c.answers->partitions, topic_id(t), o->partition);
    log_offset start = p ? c.answers->starts[p - c.answers->partitions.items] : -1;
    return start >= 0 && o->offset < start;
}

static void expire_topic(struct check c, struct topic_offsets *stored, struct loss *loss)
{
    struct group *g = stored->group;
    struct arena *scratch = &g->shard->scratch;
    struct slice name = arena_dup_slice(scratch, stored->name);
    const struct image_topic *t = offsets_of(g, name) ? image_topic_named(g->shard->image, name) : NULL;
    for (int32_t i = stored->count - 1; t && i >= 0; i--) { // backwards: `stored` goes with its last offset
        const struct committed_offset *o = &stored->items[i];
        if (!expiry_is_overdue(g, o) || offsets_are_pending(g, name, o->partition))
            continue;
        if (group_settings_of(g)->retention_is_set || o->expires_at != -1)
            loss->former.change.kind = CHANGE_EXPIRED;
        else if (!is_below_log_start(c, t, o))
            continue;
        former_offsets_add(&loss->former, topic_id(t), o->partition, o);
        if (loss->count++ < OFFSETS_NAMED_MAX)
            loss->named = arena_printf(scratch, SLICE_FMT "-%d:%lld%s%s", SLICE_ARG(name), o->partition,
                                       (long long)o->offset, loss->count > 1 ? "," : "", loss->named);
        offsets_write(g, name, o->partition, NULL);
    }
}

static void expire_offsets(struct check c, struct group *g)
{
    if (g->classic && g->classic->state != CLASSIC_EMPTY && g->classic->state != CLASSIC_STABLE)
        return; // subscriptions are changing
    struct loss loss = {.former = begin_loss(g), .named = ""};
    struct hmap subscribed;
    hmap_init_for_peers(&subscribed, HMAP_SLICE);
    bool are_known = group_subscribed_topics(g, &subscribed);
    size_t at = 0;
    for (const struct hmap_slot *slot; are_known && (slot = hmap_next(&g->offsets, &at));)
        if (!hmap_get(&subscribed, slot->key.slice))
            expire_topic(c, slot->value, &loss);
    hmap_fini(&subscribed);
    if (loss.count == 0)
        return;
    log_info(g->shard->log, "group", "offsets expired", "group=%s partitions=%d offsets=%s",
             AUDIT_TEXT(g->id), loss.count, loss.named);
    if (loss.former.change.kind == CHANGE_OUTLIVED) // it must not push a mistake out of the history
        loss.former.change.short_lived = true;
    former_offsets_report(g->shard, NULL, g->id, &loss.former);
}

static void walk(struct shard *s, struct check c)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));
         shard_end_step(s)) {
        struct group *g = slot->value;
        if (g->share)
            continue; // stays until it is deleted
        expire_offsets(c, g);
        if (!offsets_exist(g) && is_deserted(g))
            group_erase(g);
        else if (!g->leftover.queue && is_overdue_since(g, last_use_of(g)))
            leftover_changed(s, &g->leftover);
    }
}

static void check_due(struct shard *s, struct shard_timer *t);

void expiry_start(struct shard *s)
{
    struct group_shard *gs = group_shard_of(s);
    shard_timer_start(s, &gs->expiry, gs->settings.retention_check_ms, check_due);
}

static void query_finished(struct shard *s, struct shard_action *action)
{
    struct log_start_query *q = LIST_ENTRY(action, struct log_start_query, base);
    if (s) {
        walk(s, (struct check){.answers = q});
        expiry_start(s);
    }
    partition_set_free(&q->partitions);
    arena_fini(&q->arena);
    mem_free(q);
}

struct log_start_query *log_start_query_of(struct shard_action *action)
{
    return action->finish == query_finished ? LIST_ENTRY(action, struct log_start_query, base) : NULL;
}

static void check_due(struct shard *s, struct shard_timer *t)
{
    struct partition_set questions = {0};
    walk(s, (struct check){.questions = &questions});
    if (questions.count == 0) {
        expiry_start(s);
        return;
    }
    partition_set_sort(&questions);
    struct log_start_query *q = mem_alloc(sizeof *q);
    *q = (struct log_start_query){.base.finish = query_finished, .partitions = questions};
    arena_init(&q->arena);
    q->starts = ARENA_ARRAY(&q->arena, q->starts, questions.count);
    shard_act(s, &q->base);
}

// ---- leftovers

// A group without offsets has nothing to lose, however long it has lived.
static enum leftover_kind kind_by_use(const struct group *g)
{
    if (!offsets_exist(g))
        return LEFTOVER_SPENT;
    if (!group_settings_of(g)->retention_is_set && is_overdue_since(g, last_use_of(g)))
        return LEFTOVER_OVERDUE;
    return leftover_kind_of(&g->leftover, last_use_of(g));
}

struct leftover_verdict expiry_judge_leftover(struct shard *s, struct leftover *l)
{
    const struct group *g = LIST_ENTRY(l, struct group, leftover);
    enum leftover_kind kind = kind_by_use(g);
    if (kind != LEFTOVER_NONE && (g->share || !is_deserted(g) || g->pending_count > 0 ||
                                  (mirror_count(s->image) > 0 && drill_offsets_need_any(g))))
        kind = LEFTOVER_NONE;
    return (struct leftover_verdict){kind, g->id, g->bytes, last_use_of(g)};
}

void expiry_forget_leftover(struct shard *s, struct leftover *l)
{
    struct group *g = LIST_ENTRY(l, struct group, leftover);
    struct slice id = arena_dup_slice(&s->scratch, g->id);
    struct former_offsets former = begin_loss(g);
    former.change.kind = CHANGE_EXPIRED;
    former_offsets_add_all(&former, g);
    if (offsets_exist(g))
        log_info(s->log, "group",
                 former.change.short_lived ? "short-lived group forgotten to make room"
                                           : "unused group forgotten to make room",
                 "group=" SLICE_FMT, SLICE_ARG(id));
    group_erase(g);
    former_offsets_report(s, NULL, id, &former);
}
