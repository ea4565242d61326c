// SPDX-License-Identifier: Apache-2.0
// Writes a snapshot of offsets to the groups here, a batch of groups at a time:
//
// 1. Finds their coordinators, and reads what those have stored.
// 2. Limits each offset to what the partition has, and decides whose offset counts (mirror_sync_owners.h).
// 3. Commits those that change. A coordinator refuses that for a group with members, and for an offset that a
//    client has changed since step 1.
//
// A committed offset carries its origin. A share group's is a row of its topic instead: "ERA OFFSET...", with
// the start offset that was last copied for each partition. A question mark follows the offset until the
// partition's start has been compared with the source's in this era.
#include "core/server/mirror/mirror_sync_groups.h"

#include <stdlib.h>
#include "core/metadata/private_state.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_share_group_offsets_request.h"
#include "core/protocol/gen/alter_share_group_offsets_response.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/security/scan.h"

struct offset_change {
    const struct group_offset *of;
    log_offset offset, replaced;
    struct offset_origin origin;
};

struct share_row {
    struct slice topic, value;
};

struct copied_start {
    log_offset offset; // the one that was last copied; -1 none
    // False while the local start may date from the time when the topic was writable here. Only afterwards
    // does a start that differs from `offset` show that a client has moved it on the copy.
    bool compared;
};

struct group_changes {
    const struct synced_group *group;
    bool early;                    // as the snapshot
    struct offset_change *offsets; // in the group's order
    int32_t count;
    struct share_row *rows; // to remember once they are made
    int32_t rows_count;
    const struct group_offset *kept; // the first one whose local offset does not give way; NULL none
    log_offset kept_at;
};

// ---- decisions

// Only brings a missing or copied offset into the log, outside which a consumer would reset it. -1: it stays.
static log_offset early_limit(const struct sync_partition *p, const struct sync_offset *local)
{
    if (sync_offset_limit(p) < 0 || local->offset != local->origin.copied)
        return -1;
    if (local->offset > p->log_end) // the partition is being copied anew
        return p->high_watermark;
    return local->offset < p->log_start ? p->log_start : -1;
}

// True: the source's offset counts. It is then in *taken, and may be what is stored already.
static bool decide(const struct group_offset *o, const struct sync_offset *local, struct sync_offset source,
                   bool reversed, struct group_changes *changes, struct offset_change *taken)
{
    const struct sync_partition *p = &o->topic->now->partitions[o->partition];
    log_offset limit = changes->early ? early_limit(p, local) : sync_offset_limit(p);
    if (limit < 0)
        return false;
    if (source.offset > limit) {
        source.origin.copied = source.origin.copied == source.offset ? limit : source.origin.copied;
        source.offset = limit;
    }
    *taken = (struct offset_change){o, source.offset, local->offset, {.copied = source.offset}};
    if (sync_offset_gives_way(local, &source, p->log_end, reversed))
        return true;
    if (!changes->kept && local->offset != source.offset) {
        changes->kept = o;
        changes->kept_at = local->offset;
    }
    return false;
}

static void change_committed(struct sync_task *t, int32_t first, int32_t end, struct group_changes *changes)
{
    const struct synced_group *g = changes->group;
    bool reversed = g->offsets[first].topic->now->local.origin.adopted > 0;
    for (int32_t i = first; i < end; i++) {
        const struct local_offset *local = &g->local[i];
        struct sync_offset here = local->read;
        if (t->state == MIRROR_DRAINING) // no later round could bring the source's offset
            here.age_ms = INT64_MAX;
        struct offset_change c;
        if (local->unreadable || !decide(&g->offsets[i], &here, g->offsets[i].read, reversed, changes, &c))
            continue;
        bool same_origin = local->read.origin.copied == c.offset && !local->read.origin.on_copy;
        if (c.offset != c.replaced || !local->same_metadata || !same_origin)
            changes->offsets[changes->count++] = c;
    }
}

// A start counts as compared only if the row is of this `era`, or that is 0.
static struct copied_start *read_starts(struct sync_task *t, struct slice row, int32_t partitions,
                                        int64_t era)
{
    bool is_current = private_state_take_number(&row) == era || era == 0;
    struct copied_start *starts = SYNC_ARRAY(&t->batch, starts, partitions);
    for (int32_t i = 0; i < partitions; i++) {
        struct slice word = private_state_take_word(&row), number = scan_until(&word, '?');
        starts[i] = (struct copied_start){private_state_take_number(&number), is_current && word.len == 0};
    }
    return starts;
}

static void change_starts(struct sync_task *t, int32_t first, int32_t end, struct group_changes *changes)
{
    const struct synced_group *g = changes->group;
    const struct snapshot_topic *topic = g->offsets[first].topic;
    const struct sync_row *row = sync__row(t, COPIED_TOPIC, topic->name, g->id);
    int64_t era = copied_era(t->round.image, topic->id);
    struct copied_start *copied = read_starts(t, row ? row->own : SLICE_NULL, topic->partitions, era);
    const struct copied_start *sent = read_starts(t, row ? row->theirs : SLICE_NULL, topic->partitions, 0);
    // Nothing tells a start that a drill has moved from an earlier one, so after a discard the source's
    // counts.
    bool reversed = topic->now->local.origin.adopted > 0 &&
                    mirrored_partition_in(t->round.image, topic->id, 0).cut_kind != CUT_OF_DRILL;
    for (int32_t i = first; i < end; i++) {
        if (g->local[i].unreadable)
            continue;
        partition_id index = g->offsets[i].partition;
        struct copied_start *last = &copied[index];
        log_offset start = g->local[i].read.offset;
        struct sync_offset local = {
            start, {last->offset, last->compared && start != last->offset}, INT64_MAX};
        struct sync_offset source = {.offset = g->offsets[i].read.offset,
                                     .origin.copied = sent[index].offset};
        if (!changes->early && sync_offset_limit(&topic->now->partitions[index]) >= 0)
            last->compared = true;
        struct offset_change c;
        if (!decide(&g->offsets[i], &local, source, reversed, changes, &c))
            continue;
        *last = (struct copied_start){c.offset, true};
        if (c.offset != c.replaced)
            changes->offsets[changes->count++] = c;
    }
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld", (long long)era);
    for (int32_t i = 0; i < topic->partitions; i++)
        strbuf_printf(&text, " %lld%s", (long long)copied[i].offset, copied[i].compared ? "" : "?");
    if (!row || !slice_equal(row->own, strbuf_slice(&text)))
        changes->rows[changes->rows_count++] =
            (struct share_row){topic->name, arena_dup_slice(&t->batch, strbuf_slice(&text))};
    strbuf_fini(&text);
}

// After a discard, a share group goes back to the start that was last copied. If none was, the source may
// have none to put in its place later, and a start at the fork would skip what only the drill has worked
// through. So on a topic that has never been written here, the group then goes back to the beginning.
static void change_to_fork(struct sync_task *t, int32_t first, int32_t end, struct group_changes *changes)
{
    const struct synced_group *g = changes->group;
    const struct snapshot_topic *topic = g->offsets[first].topic;
    const struct sync_row *row =
        g->share && t->round.local ? sync__row(t, COPIED_TOPIC, topic->name, g->id) : NULL;
    const struct copied_start *copied = row ? read_starts(t, row->own, topic->partitions, 0) : NULL;
    for (int32_t i = first; i < end; i++) {
        if (g->local[i].unreadable)
            continue;
        const struct sync_offset *local = &g->local[i].read;
        partition_id index = g->offsets[i].partition;
        log_offset fork = topic->now->partitions[index].source_fork;
        if (copied && copied[index].offset >= 0 && copied[index].offset < fork)
            fork = copied[index].offset;
        else if (g->share && t->round.local && !(copied && copied[index].offset >= 0) &&
                 topic->now->local.origin.adopted == 0 &&
                 mirrored_partition_in(t->round.image, topic->id, index).cut_kind == CUT_OF_DRILL)
            fork = 0;
        // A share group may have acknowledged records beyond the cut while its start is still below it. Only
        // a new start drops those acknowledgements.
        if (local->offset > fork || (g->share && local->offset >= 0))
            changes->offsets[changes->count++] = (struct offset_change){
                &g->offsets[i], local->offset < fork ? local->offset : fork, local->offset, local->origin};
    }
}

static struct group_changes *changes_of(struct sync_task *t, const struct synced_group *g)
{
    struct group_changes *changes = arena_zalloc(&t->batch, sizeof *changes);
    changes->group = g;
    changes->early = t->round.snapshot->early;
    changes->offsets = SYNC_ARRAY(&t->batch, changes->offsets, g->count);
    changes->rows = SYNC_ARRAY(&t->batch, changes->rows, g->share ? g->count : 0);
    for (int32_t first = 0, end = 0; first < g->count; first = end) {
        while (end < g->count && g->offsets[end].topic == g->offsets[first].topic)
            end++;
        if (!g->offsets[first].topic->now)
            continue;
        if (t->round.snapshot->kind == SNAPSHOT_LOWERING)
            change_to_fork(t, first, end, changes);
        else if (!g->share)
            change_committed(t, first, end, changes);
        else if (t->round.knows_copied)
            change_starts(t, first, end, changes);
    }
    return changes;
}

// ---- commits

static int32_t topic_run(const struct group_changes *changes, int32_t first)
{
    int32_t end = first;
    while (end < changes->count && changes->offsets[end].of->topic == changes->offsets[first].of->topic)
        end++;
    return end - first;
}

// True if there is an error, which then stands for the whole commit.
static bool take_commit_error(struct sync_task *t, const struct synced_group *g, int16_t error)
{
    bool lowering = t->round.snapshot->kind == SNAPSHOT_LOWERING;
    bool has_members = error == KE_UNKNOWN_MEMBER_ID || error == KE_NON_EMPTY_GROUP;
    if (error == KE_NONE || (error == KE_UNSTABLE_OFFSET_COMMIT && !lowering))
        return false;
    if (has_members && lowering && !g->share)
        return true; // its coordinator does it at the cut
    if (has_members && lowering)
        sync__note(t, "group " SLICE_FMT ": it has members here, so its offsets are not lowered",
                   SLICE_ARG(g->id));
    else if (has_members)
        sync__omit(t, "group " SLICE_FMT ": its offsets, while it has members here", SLICE_ARG(g->id));
    else if (error == KE_GROUP_ID_NOT_FOUND)
        sync__note(t, "group " SLICE_FMT ": it is another kind of group here", SLICE_ARG(g->id));
    else
        groups__fail(t, g, "commit its offsets here", error);
    return true;
}

static const struct kp_offset_commit_request *commit_request(const struct group_changes *changes,
                                                             struct arena *arena)
{
    struct kp_offset_commit_request *out = arena_alloc(arena, sizeof *out);
    kp_offset_commit_request_init(out);
    out->group_id = changes->group->id;
    out->topics = SYNC_ARRAY(arena, out->topics, changes->count);
    for (int32_t i = 0; i < changes->count;) {
        struct kp_offset_commit_request_offset_commit_request_topic *to = &out->topics[out->topics_count++];
        to->name = changes->offsets[i].of->topic->name;
        kp_tag_add_copy_id(&to->unknown_tags, changes->offsets[i].of->topic->id, arena);
        to->partitions_count = topic_run(changes, i);
        to->partitions = SYNC_ARRAY(arena, to->partitions, to->partitions_count);
        for (int32_t j = 0; j < to->partitions_count; j++, i++) {
            const struct offset_change *c = &changes->offsets[i];
            to->partitions[j] = (struct kp_offset_commit_request_offset_commit_request_partition){
                .partition_index = c->of->partition,
                .committed_offset = c->offset,
                .committed_leader_epoch = -1, // the source's epochs mean nothing here
                .committed_metadata = c->of->metadata};
            kp_tag_add_replaced_offset(&to->partitions[j].unknown_tags, c->replaced, arena);
            kp_tag_add_offset_origin(&to->partitions[j].unknown_tags, c->origin, arena);
        }
    }
    return out;
}

static void take_commit(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct group_changes *changes = data;
    const struct kp_offset_commit_response *in = response;
    for (int32_t i = 0; i < in->topics_count; i++)
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++)
            if (take_commit_error(t, changes->group, in->topics[i].partitions[j].error_code))
                return;
}

static const struct kp_alter_share_group_offsets_request *
share_commit_request(const struct group_changes *changes, struct arena *arena)
{
    struct kp_alter_share_group_offsets_request *out = arena_zalloc(arena, sizeof *out);
    out->group_id = changes->group->id;
    out->topics = SYNC_ARRAY(arena, out->topics, changes->count);
    for (int32_t i = 0; i < changes->count;) {
        struct kp_alter_share_group_offsets_request_alter_share_group_offsets_request_topic *to =
            &out->topics[out->topics_count++];
        to->topic_name = changes->offsets[i].of->topic->name;
        kp_tag_add_copy_id(&to->unknown_tags, changes->offsets[i].of->topic->id, arena);
        to->partitions_count = topic_run(changes, i);
        to->partitions = SYNC_ARRAY(arena, to->partitions, to->partitions_count);
        for (int32_t j = 0; j < to->partitions_count; j++, i++) {
            to->partitions[j].partition_index = changes->offsets[i].of->partition;
            to->partitions[j].start_offset = changes->offsets[i].offset;
        }
    }
    return out;
}

static void remember_starts(struct sync_task *t, const struct group_changes *changes)
{
    for (int32_t i = 0; i < changes->rows_count; i++)
        sync__remember(t, COPIED_TOPIC, changes->rows[i].topic, changes->group->id, changes->rows[i].value);
}

static void take_share_commit(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct group_changes *changes = data;
    const struct kp_alter_share_group_offsets_response *in = response;
    if (take_commit_error(t, changes->group, in->error_code))
        return;
    for (int32_t i = 0; i < in->responses_count; i++)
        for (int32_t j = 0; j < in->responses[i].partitions_count; j++)
            if (take_commit_error(t, changes->group, in->responses[i].partitions[j].error_code))
                return;
    remember_starts(t, changes);
}

// ---- the steps of a batch, last first

static void locate_batch(struct sync_task *t);

static void commit_batch(struct sync_task *t)
{
    static const struct sync_api commit = {.what = "commit offsets here",
                                           .key = KP_API_OFFSET_COMMIT,
                                           .version_min = 8,
                                           .version_max = 9,
                                           .take = take_commit};
    static const struct sync_api share_commit = {
        .what = "move share groups here", .key = KP_API_ALTER_SHARE_GROUP_OFFSETS, .take = take_share_commit};
    const struct offset_snapshot *s = t->round.snapshot;
    for (int32_t i = 0; i < s->count; i++) {
        const struct synced_group *g = s->batch[i];
        if (!g->local)
            continue;
        struct group_changes *changes = changes_of(t, g);
        const struct group_offset *kept = changes->kept;
        if (kept)
            sync__omit(t,
                       "group " SLICE_FMT ": its offset %lld in " SLICE_FMT
                       "-%d, since it has committed %lld here",
                       SLICE_ARG(g->id), (long long)kept->read.offset, SLICE_ARG(kept->topic->name),
                       kept->partition, (long long)changes->kept_at);
        if (changes->count == 0)
            remember_starts(t, changes);
        else if (g->share)
            sync__send(t, t->local, g->coordinator, &share_commit, share_commit_request(changes, &t->batch),
                       changes);
        else
            sync__send(t, t->local, g->coordinator, &commit, commit_request(changes, &t->batch), changes);
    }
    t->next = locate_batch;
}

static int compare_coordinators(const void *a, const void *b)
{
    const struct synced_group *x = *(struct synced_group *const *)a, *y = *(struct synced_group *const *)b;
    if (x->coordinator != y->coordinator)
        return x->coordinator < y->coordinator ? -1 : 1;
    return slice_compare(x->id, y->id);
}

static void compare_batch(struct sync_task *t)
{
    struct offset_snapshot *s = t->round.snapshot;
    qsort((void *)s->batch, (size_t)s->count, sizeof(struct synced_group *), compare_coordinators);
    for (int32_t first = 0, end = 0; first < s->count; first = end) {
        while (end < s->count && s->batch[end]->coordinator == s->batch[first]->coordinator)
            end++;
        if (s->batch[first]->coordinator >= 0)
            groups__read_local(t, s->batch + first, end - first);
    }
    t->next = commit_batch;
}

static void take_find(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct offset_snapshot *s = t->round.snapshot;
    const struct kp_find_coordinator_response *in = response;
    for (int32_t i = 0; i < s->count && i < in->coordinators_count; i++) {
        int16_t error = in->coordinators[i].error_code;
        if (error == KE_NONE)
            s->batch[i]->coordinator = in->coordinators[i].node_id;
        else if (!image_topic_named(t->round.image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS)) &&
                 !t->asked_for_groups)
            sync__mark_failed(t); // this request creates that topic
        else
            groups__fail(t, s->batch[i], "find its coordinator here", error);
    }
    t->asked_for_groups = true;
}

static void locate_batch(struct sync_task *t)
{
    static const struct sync_api find = {.what = "find the coordinators here",
                                         .key = KP_API_FIND_COORDINATOR,
                                         .version_min = 4,
                                         .version_max = 4,
                                         .take = take_find};
    struct offset_snapshot *s = t->round.snapshot;
    arena_reset(&t->batch);
    for (s->count = 0;
         s->rest && s->count < SYNC_BATCH_GROUPS && (s->count == 0 || s->rest->share == s->batch[0]->share);
         s->rest = s->rest->next)
        if (s->rest->count > 0)
            s->batch[s->count++] = s->rest;
    struct kp_find_coordinator_request q = {.coordinator_keys =
                                                SYNC_ARRAY(&t->batch, q.coordinator_keys, s->count)};
    for (int32_t i = 0; i < s->count; i++) {
        q.coordinator_keys[q.coordinator_keys_count++] = s->batch[i]->id;
        s->batch[i]->coordinator = -1;
        s->batch[i]->local = NULL;
    }
    if (s->count > 0)
        sync__send(t, t->local, CLUSTER_ANY_BROKER, &find, &q, NULL);
    t->next = s->count > 0 ? compare_batch : s->then;
}

void offsets__write(struct sync_task *t, sync_step *then)
{
    t->round.snapshot->rest = t->round.snapshot->groups;
    t->round.snapshot->then = then;
    locate_batch(t);
}
