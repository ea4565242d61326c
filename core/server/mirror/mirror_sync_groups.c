// SPDX-License-Identifier: Apache-2.0
// Reads the offsets of groups, from the source or from this cluster. A share group's are its start offsets.
//
// It lists the groups of each broker, and then asks that broker for a batch of them at a time.
#include "core/server/mirror/mirror_sync_groups.h"

#include <stdlib.h>
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/offset_fetch_request.h"

#define SNAPSHOT_BYTES_MAX (256U << 20)
#define BATCH_BYTES_MAX (128U << 20) // of the offsets of a batch
#define FETCH_BATCHES_FROM 8         // version of OffsetFetch

// Groups whose offsets one call reads.
struct reading {
    struct synced_group **groups;
    int32_t count;
    bool compare; // with the offsets that were read before
};

static struct cluster_client *origin(const struct sync_task *t)
{
    return t->round.snapshot->kind == SNAPSHOT_SOURCE ? t->source : t->local;
}

void groups__fail(struct sync_task *t, const struct synced_group *g, const char *what, int16_t error)
{
    sync__fail(t, "group " SLICE_FMT ": cannot %s: %s", SLICE_ARG(g->id), what, kafka_error_name(error));
}

// ---- offsets

static int compare_offsets(const void *a, const void *b)
{
    const struct group_offset *x = a, *y = b;
    if (x->topic != y->topic)
        return slice_compare(x->topic->name, y->topic->name);
    return (x->partition > y->partition) - (x->partition < y->partition);
}

const struct group_offset *groups__find(const struct synced_group *g, struct snapshot_topic *topic,
                                        partition_id partition)
{
    struct group_offset key = {.topic = topic, .partition = partition};
    return bsearch(&key, g->offsets, (size_t)g->count, sizeof key, compare_offsets);
}

static struct sync_offset offset_of(log_offset offset, const struct kp_unknown_tags *tags)
{
    return (struct sync_offset){offset, kp_tag_get_offset_origin(tags), kp_tag_get_commit_age(tags)};
}

static bool is_wanted(const struct offset_snapshot *s, const struct synced_group *g,
                      const struct group_offset *o)
{
    const struct sync_partition *p = &o->topic->now->partitions[o->partition];
    if (s->kind != SNAPSHOT_LOWERING)
        return o->read.offset >= 0;
    return sync_partition_has_tail(p) && (g->share || o->read.offset > p->source_fork);
}

static void add_offset(struct sync_task *t, struct synced_group *g, struct group_offset o)
{
    struct offset_snapshot *s = t->round.snapshot;
    if (t->batch.used > BATCH_BYTES_MAX || s->arena.used > SNAPSHOT_BYTES_MAX) {
        sync__fail(t, "group " SLICE_FMT ": there are too many offsets; narrow the setting " MIRROR_GROUPS,
                   SLICE_ARG(g->id));
        return;
    }
    if (g->count == g->room) {
        const struct group_offset *old = g->offsets;
        g->room = g->room ? 2 * g->room : 8;
        g->offsets = SYNC_ARRAY(&t->batch, g->offsets, g->room);
        if (g->count > 0)
            memcpy(g->offsets, old, (size_t)g->count * sizeof *old);
    }
    o.metadata = o.metadata.len > 0 ? arena_dup_slice(&s->arena, o.metadata) : SLICE_LIT("");
    g->offsets[g->count++] = o;
}

static void take_offset(struct sync_task *t, const struct reading *reading, struct synced_group *g,
                        int16_t error, struct group_offset o)
{
    if (!o.topic || !o.topic->now || o.partition < 0 || o.partition >= o.topic->partitions)
        return;
    if (error != KE_NONE)
        groups__fail(t, g, reading->compare ? "read an offset here" : "read an offset", error);
    if (!reading->compare) {
        if (error == KE_NONE && is_wanted(t->round.snapshot, g, &o))
            add_offset(t, g, o);
        return;
    }
    const struct group_offset *theirs = groups__find(g, o.topic, o.partition);
    if (theirs)
        g->local[theirs - g->offsets] = (struct local_offset){
            .read = o.read,
            .same_metadata =
                o.metadata.len == 0 ? theirs->metadata.len == 0 : slice_equal(o.metadata, theirs->metadata),
            .unreadable = error != KE_NONE};
}

// The group that a response names, if its offsets are worth reading.
static struct synced_group *take_group(struct sync_task *t, const struct reading *reading, struct slice id,
                                       int16_t error)
{
    for (int32_t i = 0; i < reading->count; i++) {
        struct synced_group *g = reading->groups[i];
        if (!slice_equal(g->id, id))
            continue;
        if (error != KE_NONE && error != KE_GROUP_ID_NOT_FOUND) {
            groups__fail(t, g, reading->compare ? "read its offsets here" : "read its offsets", error);
            return NULL;
        }
        if (reading->compare)
            g->local = SYNC_ARRAY(&t->batch, g->local, g->count);
        for (int32_t j = 0; reading->compare && j < g->count; j++)
            g->local[j].read = (struct sync_offset){.offset = -1, .origin = OFFSET_ORIGIN_NONE};
        return g;
    }
    return NULL;
}

static void send_reading(struct sync_task *t, struct reading reading);

static void take_single_fetch(struct sync_task *t, const struct reading *reading,
                              const struct kp_offset_fetch_response *in)
{
    struct synced_group *g = take_group(t, reading, reading->groups[0]->id, in->error_code);
    for (int32_t i = 0; g && i < in->topics_count; i++) {
        struct snapshot_topic *topic = hmap_get(&t->round.snapshot->topics, in->topics[i].name);
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++) {
            const struct kp_offset_fetch_response_offset_fetch_response_partition *p =
                &in->topics[i].partitions[j];
            take_offset(t, reading, g, p->error_code,
                        (struct group_offset){topic, p->partition_index,
                                              offset_of(p->committed_offset, &p->unknown_tags), p->metadata});
        }
    }
    if (reading->count > 1)
        send_reading(t, (struct reading){reading->groups + 1, reading->count - 1, reading->compare});
}

// A share coordinator that has not yet heard of a discard tells the start that the drill has reached. Once
// that start was written back, the group would skip what only the drill has worked through.
static bool predates_discard(const struct sync_task *t, const struct snapshot_topic *topic,
                             const struct group_position *start)
{
    if (!topic || start->error != KE_NONE || start->offset < 0 ||
        t->round.snapshot->kind != SNAPSHOT_LOWERING)
        return false;
    struct mirrored_partition p = mirrored_partition_in(t->round.image, topic->id, start->partition);
    return p.mode == MIRROR_MODE_COPY && p.cut_kind == CUT_OF_DRILL && start->epoch < p.cut_epoch;
}

static void take_positions(struct sync_task *t, const struct reading *reading, struct position_walk w)
{
    struct synced_group *g = take_group(t, reading, w.group, w.error);
    while (g && position_walk_next(&w)) {
        struct snapshot_topic *topic = hmap_get(&t->round.snapshot->topics, w.at.topic);
        bool is_early = reading->compare && g->share && predates_discard(t, topic, &w.at);
        take_offset(
            t, reading, g, is_early ? KE_COORDINATOR_LOAD_IN_PROGRESS : w.at.error,
            (struct group_offset){topic, w.at.partition, offset_of(w.at.offset, w.at.tags), w.at.metadata});
    }
}

static void take_fetch(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_offset_fetch_response *in = response;
    if (version < FETCH_BATCHES_FROM)
        take_single_fetch(t, data, in);
    for (int32_t k = 0; k < in->groups_count && k < SYNC_BATCH_GROUPS; k++)
        take_positions(t, data, position_walk_of_commits(&in->groups[k]));
}

static void take_share_fetch(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_share_group_offsets_response *in = response;
    for (int32_t k = 0; k < in->groups_count && k < SYNC_BATCH_GROUPS; k++)
        take_positions(t, data, position_walk_of_starts(&in->groups[k]));
}

static void send_reading(struct sync_task *t, struct reading reading)
{
    static const struct sync_api fetch = {.what = "read the offsets of groups",
                                          .key = KP_API_OFFSET_FETCH,
                                          .version_min = 2,
                                          .version_max = 9, // the last with topic names
                                          .take = take_fetch};
    static const struct sync_api share_fetch = {.what = "read the offsets of share groups",
                                                .key = KP_API_DESCRIBE_SHARE_GROUP_OFFSETS,
                                                .take = take_share_fetch};
    const struct synced_group *g = reading.groups[0];
    struct cluster_client *to = reading.compare ? t->local : origin(t);
    broker_id broker = reading.compare ? g->coordinator : g->lister;
    void *data = arena_dup(&t->batch, &reading, sizeof reading);
    if (g->share) {
        struct kp_describe_share_group_offsets_request q = {
            .groups = SYNC_ARRAY(&t->batch, q.groups, reading.count), .groups_count = reading.count};
        for (int32_t i = 0; i < reading.count; i++) {
            q.groups[i].group_id = reading.groups[i]->id;
            q.groups[i].topics_count = -1; // all
        }
        sync__send(t, to, broker, &share_fetch, &q, data);
        return;
    }
    // A promotion must not miss the offsets of a transaction that is being committed.
    struct kp_offset_fetch_request q = {.require_stable = t->state == MIRROR_DRAINING && !reading.compare,
                                        .group_id = g->id,
                                        .topics_count = -1,
                                        .groups = SYNC_ARRAY(&t->batch, q.groups, reading.count),
                                        .groups_count = reading.count};
    for (int32_t i = 0; i < reading.count; i++) {
        q.groups[i].group_id = reading.groups[i]->id;
        q.groups[i].member_epoch = -1;
        q.groups[i].topics_count = -1; // all
        kp_tag_add_flag(&q.groups[i].unknown_tags, KP_TAG_MIRROR, &t->batch);
    }
    sync__send(t, to, broker, &fetch, &q, data);
}

void groups__read_local(struct sync_task *t, struct synced_group **groups, int32_t count)
{
    send_reading(t, (struct reading){groups, count, true});
}

// ---- all groups

// First moves the offsets of the batch before into the snapshot.
static void read_batch(struct sync_task *t)
{
    struct offset_snapshot *s = t->round.snapshot;
    for (int32_t i = 0; i < s->count; i++) {
        struct synced_group *g = s->batch[i];
        if (g->count == 0)
            continue;
        qsort(g->offsets, (size_t)g->count, sizeof *g->offsets, compare_offsets);
        g->offsets = arena_dup(&s->arena, g->offsets, (size_t)g->count * sizeof *g->offsets);
    }
    arena_reset(&t->batch);
    const struct synced_group *first = s->rest;
    for (s->count = 0; s->rest && s->count < SYNC_BATCH_GROUPS && s->rest->lister == first->lister &&
                       s->rest->share == first->share;
         s->rest = s->rest->next)
        s->batch[s->count++] = s->rest;
    if (s->count > 0)
        send_reading(t, (struct reading){s->batch, s->count, false});
    t->next = s->count > 0 ? read_batch : s->then;
}

static void add_groups(struct sync_task *t, const struct kp_list_groups_response *in, broker_id lister,
                       bool share)
{
    struct offset_snapshot *s = t->round.snapshot;
    for (int32_t i = 0; i < in->groups_count && s->arena.used <= SNAPSHOT_BYTES_MAX; i++) {
        struct slice id = in->groups[i].group_id;
        if (listed_group_is_share(&in->groups[i]) != share)
            continue;
        if (s->kind != SNAPSHOT_LOWERING && !sync__matches(t->groups, id)) {
            sync_names_add(&s->unmatched, id);
            continue;
        }
        struct synced_group g = {.next = s->groups,
                                 .id = arena_dup_slice(&s->arena, id),
                                 .share = share,
                                 .lister = lister,
                                 .coordinator = -1};
        s->groups = s->rest = arena_dup(&s->arena, &g, sizeof g);
    }
}

// If a list lacked the groups of a partition, a switch would leave them at old offsets, and a discard at
// those of its drill.
static void check_list(struct sync_task *t)
{
    const struct offset_snapshot *s = t->round.snapshot;
    partition_id i = group_coverage_first_gap(&s->coverage);
    if (i >= 0)
        sync__fail(t, "cannot list all groups %s: no broker answers for " TOPIC_CONSUMER_OFFSETS "-%d",
                   s->kind == SNAPSHOT_SOURCE ? "of the source" : "here", i);
    read_batch(t);
}

static void take_list(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_list_groups_response *in = response;
    broker_id lister = *(const broker_id *)data;
    if (in->error_code != KE_NONE)
        sync__fail(t, "cannot list the groups of broker %d: %s", lister, kafka_error_name(in->error_code));
    group_coverage_add(&t->round.snapshot->coverage, in, lister, t->round.snapshot->coordinators,
                       &t->round.arena);
    if (t->round.snapshot->kind != SNAPSHOT_OWN)
        add_groups(t, in, lister, true);
    add_groups(t, in, lister, false);
    if (t->round.snapshot->arena.used > SNAPSHOT_BYTES_MAX)
        sync__fail(t, "there are too many groups; narrow the setting " MIRROR_GROUPS);
}

static struct broker_list local_coordinators(struct sync_round *r)
{
    const struct image_topic *offsets = image_topic_named(r->image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    int32_t count = offsets ? topic_partition_count(offsets) : 0;
    struct broker_list leaders = broker_list_create(&r->arena, count);
    for (partition_id i = 0; i < count; i++)
        leaders.ids[leaders.count++] = topic_partition(offsets, i)->leader;
    return leaders;
}

void groups__read(struct sync_task *t, sync_step *then)
{
    static const struct sync_api list = {
        .what = "list groups", .key = KP_API_LIST_GROUPS, .version_max = 4, .take = take_list};
    struct sync_round *r = &t->round;
    bool here = r->snapshot->kind != SNAPSHOT_SOURCE;
    struct offset_snapshot *s = r->snapshot;
    s->then = then;
    s->coordinators = here ? local_coordinators(r) : r->coordinators;
    s->coverage = (struct group_coverage){0};
    struct kp_list_groups_request q = {0};
    kp_tag_add_flag(&q.unknown_tags, KP_TAG_MIRROR, &r->arena);
    for (size_t i = 0; !here && i < r->brokers_count; i++)
        sync__send(t, t->source, r->brokers[i], &list, &q, &r->brokers[i]);
    for (const struct image_broker *b = NULL; here && (b = image_broker_next(r->image, b));)
        if (!b->fenced)
            sync__send(t, t->local, b->id, &list, &q, arena_dup(&r->arena, &b->id, sizeof b->id));
    t->next = check_list;
}
