// SPDX-License-Identifier: Apache-2.0
// Copies the offsets of a source's groups, and lowers those of local groups before a failback's cut.
//
// A group's offset depends on records in other partitions: what a job has written for the input that it has
// consumed. So a round reads the offsets of all groups, then the ends of all partitions, and holds that
// snapshot until the copies have reached those ends. The next one is taken when it has been written.
//
// - A stopped partition is not waited for. The groups are listed as ahead of it.
// - They are also listed while a partition is copied anew, since earlier snapshots counted on its records.
// - A group without an offset might begin at the log end. So during a long wait it gets the log start.
// - A topic in a drill is not copied, and its ends here mean nothing until the discard has cut it. A snapshot
//   from that time is never reached. It only gives groups the log start, and the next round takes a new one.
// - While topics are being promoted, only they count, and they wait for a snapshot that is written at once.
//   A drill holds their offsets back until nothing else is in the way.
#include "core/server/mirror/mirror_sync_groups.h"

#include "core/base/mem.h"

#define PATIENT_US 5000000 // a snapshot that waits for longer is listed

static void free_snapshot(struct offset_snapshot **s)
{
    if (!*s)
        return;
    sync_texts_clear(&(*s)->leftovers);
    hmap_fini(&(*s)->topics);
    arena_fini(&(*s)->arena);
    mem_free(*s);
    *s = NULL;
}

void sync__free_offsets(struct sync_task *t)
{
    free_snapshot(&t->offsets);
    free_snapshot(&t->own);
}

static bool concerns(const struct sync_task *t, const struct offset_snapshot *s,
                     const struct sync_topic *topic)
{
    if (s->kind == SNAPSHOT_LOWERING)
        return topic->local.ours;
    return sync__follows(t, topic) && (t->state != MIRROR_DRAINING || sync__is_promoting(t, topic));
}

static bool is_in_drill(const struct sync_round *r, const struct sync_topic *topic)
{
    const struct mirrored_topic *origin = &topic->local.origin;
    if (!topic->local.ours && !topic->local.promoted)
        return false;
    if (origin->promotion == PROMOTION_DRILL || (topic->local.ours && topic->source.drill))
        return true;
    for (int32_t i = 0; topic->local.ours && i < topic->local.partitions; i++) {
        struct mirrored_partition p = mirrored_partition_of(r->image, topic->local.id, origin, i);
        if (p.cut_kind == CUT_OF_DRILL && p.stop.len == 0 && (!p.cut_done || topic->partitions[i].waiting))
            return true;
    }
    return false;
}

// A round promotes only if the one before it was level, and the source of a reversal has released. Until then
// a switch may well be undone.
static bool may_promote(const struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    if (t->state != MIRROR_DRAINING || t->level == 0 || r->failed)
        return false;
    return r->sw.kind != SWITCH_TAKE || (r->sw.phase == SWITCH_READY && r->peer.phase == SWITCH_RELEASED);
}

static struct offset_snapshot *new_snapshot(struct sync_task *t, enum snapshot_kind kind)
{
    struct sync_round *r = &t->round;
    struct offset_snapshot *s = r->snapshot = mem_alloc(sizeof *s);
    *s = (struct offset_snapshot){.kind = kind, .taken = r->started};
    arena_init(&s->arena);
    hmap_init_for_peers(&s->topics, HMAP_SLICE);
    for (size_t i = 0; i < r->topics_count; i++) {
        if (kind == SNAPSHOT_SOURCE && !s->drilled && !may_promote(t) && is_in_drill(r, r->topics[i]))
            s->drilled = arena_printf(&s->arena, SLICE_FMT, SLICE_ARG(r->topics[i]->name));
        if (!concerns(t, s, r->topics[i]))
            continue;
        struct snapshot_topic *topic = arena_alloc(&s->arena, sizeof *topic);
        *topic = (struct snapshot_topic){.name = arena_dup_slice(&s->arena, r->topics[i]->name),
                                         .id = r->topics[i]->local.id,
                                         .partitions = r->topics[i]->local.partitions,
                                         .now = r->topics[i]};
        topic->ends = SYNC_ARRAY(&s->arena, topic->ends, topic->partitions);
        for (int32_t j = 0; j < topic->partitions; j++)
            topic->ends[j] = -1;
        (void)hmap_put(&s->topics, topic->name, topic);
    }
    return s;
}

// size_t at = 0; while ((topic = next_topic(s, &at)) != NULL) ...; only those that it still concerns.
static struct snapshot_topic *next_topic(const struct offset_snapshot *s, size_t *at)
{
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->topics, at));)
        if (((struct snapshot_topic *)slot->value)->now)
            return slot->value;
    return NULL;
}

static void take_up(struct sync_task *t, struct offset_snapshot *s)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->topics, &at));) {
        struct snapshot_topic *topic = slot->value;
        struct sync_topic *now = hmap_get(&t->round.by_name, topic->name);
        topic->now = now && uuid_equal(now->local.id, topic->id) && concerns(t, s, now) ? now : NULL;
    }
    t->round.snapshot = s;
}

// ---- the ends

static bool is_stopped(const struct sync_partition *p)
{
    return slice_equal_str(p->state, "stopped");
}

static bool is_awaited(const struct snapshot_topic *topic, int32_t index)
{
    const struct sync_partition *p = &topic->now->partitions[index];
    return !is_stopped(p) && (topic->ends[index] < 0 || p->high_watermark < topic->ends[index]);
}

// The name of a partition that has not reached its end; NULL if there is none.
static const char *first_awaited(struct sync_task *t)
{
    size_t at = 0;
    for (const struct snapshot_topic *topic; (topic = next_topic(t->offsets, &at));)
        for (int32_t i = 0; i < topic->partitions; i++)
            if (is_awaited(topic, i))
                return arena_printf(&t->round.arena, SLICE_FMT "-%d", SLICE_ARG(topic->name), i);
    return NULL;
}

// Changes whenever a partition has been emptied for a new copy.
static int64_t sum_recopies(const struct sync_task *t)
{
    int64_t sum = 0;
    size_t at = 0;
    for (const struct snapshot_topic *topic; (topic = next_topic(t->offsets, &at));) {
        for (int32_t i = 0; i < topic->partitions; i++) {
            struct mirrored_partition stored = mirrored_partition_in(t->round.image, topic->id, i);
            if (stored.cut_kind == CUT_OF_RECOPY && stored.cut_done)
                sum += stored.cut_epoch;
        }
    }
    return sum;
}

// An awaited partition that a cut has emptied. A busy partition is always awaited in a snapshot's first
// round.
static const char *first_refilling(struct sync_task *t)
{
    if (t->offsets->taken == t->round.started)
        return NULL;
    bool has_new_copy = sum_recopies(t) != t->offsets_recopies;
    size_t at = 0;
    for (const struct snapshot_topic *topic; (topic = next_topic(t->offsets, &at));) {
        for (int32_t i = 0; i < topic->partitions; i++) {
            log_offset end = topic->now->partitions[i].high_watermark;
            if (end < 0 || !is_awaited(topic, i))
                continue;
            struct mirrored_partition stored = mirrored_partition_in(t->round.image, topic->id, i);
            if ((stored.cut_kind == CUT_OF_RECOPY && has_new_copy) || end < stored.cut_offset)
                return arena_printf(&t->round.arena, SLICE_FMT "-%d", SLICE_ARG(topic->name), i);
        }
    }
    return NULL;
}

static bool needs_end(const struct sync_task *t, const struct sync_topic *now, int32_t index)
{
    const struct snapshot_topic *topic = hmap_get(&t->offsets->topics, now->name);
    return topic && topic->now && index < topic->partitions && is_awaited(topic, index);
}

// A later end will do for one that is not known, and a lower one means that the source has lost records.
static void take_ends(struct sync_task *t)
{
    size_t at = 0;
    for (const struct snapshot_topic *topic; (topic = next_topic(t->offsets, &at));) {
        for (int32_t i = 0; i < topic->partitions; i++) {
            log_offset end = topic->now->partitions[i].source_end;
            if (end >= 0 && (topic->ends[i] < 0 || end < topic->ends[i]))
                topic->ends[i] = end;
        }
    }
}

// ---- the steps, last first

static void list_waits(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    const struct offset_snapshot *s = t->offsets;
    struct sync_names groups = {0};
    const char *stopped = NULL;
    for (size_t i = 0; i < r->topics_count; i++)
        for (int32_t j = 0; r->topics[i]->local.ours && j < r->topics[i]->local.partitions; j++)
            if (!stopped && is_stopped(&r->topics[i]->partitions[j]))
                stopped = arena_printf(&t->round.arena, SLICE_FMT "-%d", SLICE_ARG(r->topics[i]->name), j);
    for (const struct synced_group *g = s->groups; g; g = g->next)
        if (g->count > 0)
            sync_names_add(&groups, g->id);
    if (groups.count == 0)
        return;
    const char *names = sync_names_text(&groups, &t->round.arena), *awaited = first_awaited(t);
    if (stopped)
        sync__omit(t,
                   "what groups have written to %s since it stopped, although their offsets are copied: %s",
                   stopped, names);
    const char *refilling = first_refilling(t);
    if (refilling)
        sync__omit(
            t, "the rest of the new copy of %s, so these groups may resume beyond what they wrote there: %s",
            refilling, names);
    if (s->drilled)
        sync__omit(t, "the newest offsets of these groups, until the drill of %s is discarded: %s",
                   s->drilled, names);
    else if (awaited && r->started - s->taken >= PATIENT_US)
        sync__omit(t, "the newest offsets of these groups, until %s has caught up with them: %s", awaited,
                   names);
}

static void list_omissions(struct sync_task *t)
{
    const struct offset_snapshot *s = t->offsets;
    if (s->unmatched.count > 0)
        sync__omit(t, "groups that do not match: %s", sync_names_text(&s->unmatched, &t->round.arena));
    list_waits(t);
    for (size_t i = 0; i < s->leftovers.count; i++)
        sync__omit(t, "%s", s->leftovers.items[i]);
}

static void written(struct sync_task *t)
{
    t->offsets_taken = t->offsets->taken;
    t->offsets_recopies = sum_recopies(t);
    free_snapshot(&t->offsets);
}

static void write_if_reached(struct sync_task *t)
{
    take_ends(t);
    bool reached = !first_awaited(t);
    list_omissions(t);
    t->round.failed |= t->state == MIRROR_DRAINING && (!reached || t->offsets->taken != t->round.started);
    t->offsets->early = !reached;
    if (reached || t->round.started - t->offsets->taken >= PATIENT_US)
        offsets__write(t, reached ? written : NULL);
}

static bool has_offsets(const struct offset_snapshot *s)
{
    const struct synced_group *g = s->groups;
    while (g && g->count == 0)
        g = g->next;
    return g != NULL;
}

static void read_ends(struct sync_task *t)
{
    if (!has_offsets(t->offsets)) {
        list_omissions(t);
        written(t);
        return;
    }
    if (t->offsets->drilled) {
        list_omissions(t);
        t->offsets->early = true;
        offsets__write(t, NULL);
        return;
    }
    sync__read_ends(t, needs_end);
    t->next = write_if_reached;
}

// Otherwise a topic would keep a row for every share group that has ever read it.
static void forget_deleted_groups(struct sync_task *t)
{
    struct hmap listed;
    hmap_init_for_peers(&listed, HMAP_SLICE);
    for (struct synced_group *g = t->offsets->groups; g; g = g->next)
        if (g->share)
            (void)hmap_put(&listed, g->id, g);
    const struct copied_row **gone =
        arena_alloc(&t->round.arena, hmap_count(&t->round.copied) * sizeof(struct copied_row *));
    size_t at = 0, count = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->round.copied, &at));) {
        const struct sync_row *row = slot->value;
        if (row->newest.part.len > 0 && !slice_is_null(row->own) &&
            hmap_get(&t->offsets->topics, row->newest.name) && !hmap_get(&listed, row->newest.part))
            gone[count++] = &row->newest;
    }
    hmap_fini(&listed);
    for (size_t i = 0; i < count; i++)
        sync__remember(t, gone[i]->kind, gone[i]->name, gone[i]->part, SLICE_NULL);
}

// A broker of the source that is down lists none of its groups.
static bool has_all_leaders(const struct offset_snapshot *s)
{
    size_t at = 0;
    for (const struct snapshot_topic *topic; (topic = next_topic(s, &at));)
        for (int32_t i = 0; i < topic->partitions; i++)
            if (topic->now->partitions[i].source_leader < 0)
                return false;
    return true;
}

static void read_own(struct sync_task *t, enum snapshot_kind kind, sync_step *then)
{
    t->own = new_snapshot(t, kind);
    groups__read(t, then);
}

static void own_read(struct sync_task *t)
{
    leftovers__find(t, read_ends);
    t->round.snapshot = t->offsets;
    free_snapshot(&t->own);
}

static void groups_read(struct sync_task *t)
{
    if (t->round.knows_copied && !t->round.failed && has_all_leaders(t->offsets))
        forget_deleted_groups(t);
    if (t->state == MIRROR_DRAINING) // the source's writers may be waiting
        read_ends(t);
    else
        read_own(t, SNAPSHOT_OWN, own_read);
}

static void take_snapshot(struct sync_task *t)
{
    if (t->offsets)
        written(t);
    if (t->round.changed) // the round does not know all copies
        return;
    t->offsets = new_snapshot(t, SNAPSHOT_SOURCE);
    if (hmap_count(&t->offsets->topics) > 0)
        groups__read(t, groups_read);
    else
        free_snapshot(&t->offsets);
}

void sync__copy_groups(struct sync_task *t)
{
    if (!t->round.thorough || t->state == MIRROR_PROMOTED)
        return;
    if (!t->groups) {
        sync__omit(t, "groups, since the setting " MIRROR_GROUPS " is empty");
        return;
    }
    if (t->offsets && t->offsets->drilled)
        free_snapshot(&t->offsets);
    if (!t->offsets) {
        take_snapshot(t);
        return;
    }
    take_up(t, t->offsets);
    t->offsets->early = false;
    if (first_awaited(t))
        read_ends(t);
    else
        offsets__write(t, take_snapshot);
}

// ---- lowering

static void lowered(struct sync_task *t)
{
    t->round.lowering_failed = t->own->failed;
    t->round.failed |= t->own->failed;
    free_snapshot(&t->own);
}

static void lower(struct sync_task *t)
{
    offsets__write(t, lowered);
}

static bool has_tail(const struct sync_round *r)
{
    for (size_t i = 0; r->waiting && i < r->topics_count; i++)
        for (int32_t j = 0; r->topics[i]->local.waiting > 0 && j < r->topics[i]->local.partitions; j++)
            if (sync_partition_has_tail(&r->topics[i]->partitions[j]))
                return true;
    return false;
}

// This comes before the cut, which then records that it is done.
void sync__lower_groups(struct sync_task *t)
{
    if (has_tail(&t->round))
        read_own(t, SNAPSHOT_LOWERING, lower);
}
