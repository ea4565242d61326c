// SPDX-License-Identifier: Apache-2.0
// Copies the offsets of a source's groups, and lowers those of local groups before a failback's cut.
//
// Both are the same pass, which reads from the source or from this cluster. It lists the groups of each
// broker, and then takes a batch at a time:
//
// 1. Reads their offsets, and limits each to what the local partition has.
// 2. Finds their coordinators here, and reads what those have stored.
// 3. Commits the offsets that differ. A coordinator refuses that for a group with members.
//
// A share group's offset is its start offset.
#include <stdlib.h>
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_share_group_offsets_request.h"
#include "core/protocol/gen/alter_share_group_offsets_response.h"
#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "core/protocol/gen/describe_share_group_offsets_response.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define BATCH_GROUPS 100
#define LIST_BYTES_MAX (64U << 20)   // of all listed groups
#define BATCH_BYTES_MAX (128U << 20) // of the offsets of a batch
#define FETCH_BATCHES_FROM 8         // version of OffsetFetch

struct offset {
    struct sync_topic *topic;
    partition_id partition;
    bool stored; // here, already
    log_offset offset;
    struct slice metadata;
};

struct group {
    struct group *next; // in the pass
    struct slice id;
    bool share;
    broker_id lister;      // its coordinator where it is read
    broker_id coordinator; // here; -1 unknown
    bool compared;         // with what that has stored
    struct offset *offsets;
    int32_t count, room;
};

struct group_pass {
    bool lowering;
    bool failed_before; // the round, when the pass began
    struct group *listed;
    size_t bytes;
    struct group *batch[BATCH_GROUPS]; // of one lister and one kind
    int32_t count;
};

// Groups whose offsets one call reads.
struct reading {
    struct group **groups;
    int32_t count;
    bool compare; // with the offsets that were read before
};

static struct cluster_client *origin(const struct sync_task *t)
{
    return t->round.pass->lowering ? t->local : t->source;
}

static void fail_group(struct sync_task *t, const struct group *g, const char *what, int16_t error)
{
    sync__fail(t, "group " SLICE_FMT ": cannot %s: %s", SLICE_ARG(g->id), what, kafka_error_name(error));
}

// ---- offsets

static int compare_offsets(const void *a, const void *b)
{
    const struct offset *x = a, *y = b;
    if (x->topic != y->topic)
        return slice_compare(x->topic->name, y->topic->name);
    return (x->partition > y->partition) - (x->partition < y->partition);
}

// What the group must have here for this offset; -1 if that is left alone.
static log_offset wanted_offset(const struct sync_task *t, const struct offset *o)
{
    const struct sync_partition *p = sync__partition(o->topic, o->partition);
    if (!p || o->offset < 0)
        return -1;
    if (t->round.pass->lowering)
        return sync_partition_has_tail(p) && o->offset > p->source_fork ? p->source_fork : -1;
    log_offset limit = sync__follows(t, o->topic) ? sync_offset_limit(p) : -1;
    return o->offset < limit ? o->offset : limit;
}

static void add_offset(struct sync_task *t, struct group *g, struct offset o)
{
    o.offset = wanted_offset(t, &o);
    if (o.offset < 0)
        return;
    if (t->batch.used > BATCH_BYTES_MAX) {
        sync__fail(t, "group " SLICE_FMT ": it has too many offsets", SLICE_ARG(g->id));
        return;
    }
    if (g->count == g->room) {
        const struct offset *old = g->offsets;
        g->room = g->room ? 2 * g->room : 8;
        g->offsets = SYNC_ARRAY(&t->batch, g->offsets, g->room);
        if (g->count > 0)
            memcpy(g->offsets, old, (size_t)g->count * sizeof *old);
    }
    o.metadata = o.metadata.len > 0 ? arena_dup_slice(&t->batch, o.metadata) : SLICE_LIT("");
    g->offsets[g->count++] = o;
}

static void take_offset(struct sync_task *t, const struct reading *reading, struct group *g, int16_t error,
                        struct offset o)
{
    if (!sync__partition(o.topic, o.partition))
        return;
    if (reading->compare) {
        struct offset *wanted = bsearch(&o, g->offsets, (size_t)g->count, sizeof o, compare_offsets);
        if (wanted && error == KE_NONE && wanted->offset == o.offset)
            wanted->stored =
                o.metadata.len == 0 ? wanted->metadata.len == 0 : slice_equal(o.metadata, wanted->metadata);
    } else if (error != KE_NONE) {
        fail_group(t, g, "read an offset", error);
    } else {
        add_offset(t, g, o);
    }
}

// The group that a response names, if its offsets are worth reading.
static struct group *take_group(struct sync_task *t, const struct reading *reading, struct slice id,
                                int16_t error)
{
    for (int32_t i = 0; i < reading->count; i++) {
        struct group *g = reading->groups[i];
        if (!slice_equal(g->id, id))
            continue;
        if (error != KE_NONE && error != KE_GROUP_ID_NOT_FOUND) {
            fail_group(t, g, reading->compare ? "read its offsets here" : "read its offsets", error);
            return NULL;
        }
        g->compared = reading->compare;
        return g;
    }
    return NULL;
}

static void send_reading(struct sync_task *t, struct reading reading);

static void build_fetch(struct sync_task *t, void *data, void *request, int16_t version, struct arena *arena)
{
    const struct reading *reading = data;
    struct kp_offset_fetch_request *out = request;
    // A promotion must not miss the offsets of a transaction that is being committed.
    out->require_stable = t->state == MIRROR_DRAINING && !reading->compare;
    out->group_id = reading->groups[0]->id;
    out->topics_count = -1; // all
    out->groups = SYNC_ARRAY(arena, out->groups, reading->count);
    out->groups_count = reading->count;
    for (int32_t i = 0; i < reading->count; i++) {
        out->groups[i].group_id = reading->groups[i]->id;
        out->groups[i].member_epoch = -1;
        out->groups[i].topics_count = -1;
    }
}

static void take_single_fetch(struct sync_task *t, const struct reading *reading,
                              const struct kp_offset_fetch_response *in)
{
    struct group *g = take_group(t, reading, reading->groups[0]->id, in->error_code);
    for (int32_t i = 0; g && i < in->topics_count; i++) {
        struct sync_topic *topic = hmap_get(&t->round.by_name, in->topics[i].name);
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++) {
            const struct kp_offset_fetch_response_offset_fetch_response_partition *p =
                &in->topics[i].partitions[j];
            take_offset(t, reading, g, p->error_code,
                        (struct offset){topic, p->partition_index, false, p->committed_offset, p->metadata});
        }
    }
    if (reading->count > 1)
        send_reading(t, (struct reading){reading->groups + 1, reading->count - 1, reading->compare});
}

static void take_fetch(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_offset_fetch_response *in = response;
    if (version < FETCH_BATCHES_FROM)
        take_single_fetch(t, data, in);
    for (int32_t k = 0; k < in->groups_count && k < BATCH_GROUPS; k++) {
        const struct kp_offset_fetch_response_offset_fetch_response_group *from = &in->groups[k];
        struct group *g = take_group(t, data, from->group_id, from->error_code);
        for (int32_t i = 0; g && i < from->topics_count; i++) {
            struct sync_topic *topic = hmap_get(&t->round.by_name, from->topics[i].name);
            for (int32_t j = 0; j < from->topics[i].partitions_count; j++) {
                const struct kp_offset_fetch_response_offset_fetch_response_partitions *p =
                    &from->topics[i].partitions[j];
                take_offset(
                    t, data, g, p->error_code,
                    (struct offset){topic, p->partition_index, false, p->committed_offset, p->metadata});
            }
        }
    }
}

static void build_share_fetch(struct sync_task *t, void *data, void *request, int16_t version,
                              struct arena *arena)
{
    const struct reading *reading = data;
    struct kp_describe_share_group_offsets_request *out = request;
    out->groups = SYNC_ARRAY(arena, out->groups, reading->count);
    out->groups_count = reading->count;
    for (int32_t i = 0; i < reading->count; i++) {
        out->groups[i].group_id = reading->groups[i]->id;
        out->groups[i].topics_count = -1; // all
    }
}

static void take_share_fetch(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_share_group_offsets_response *in = response;
    for (int32_t k = 0; k < in->groups_count && k < BATCH_GROUPS; k++) {
        const struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_group
            *from = &in->groups[k];
        struct group *g = take_group(t, data, from->group_id, from->error_code);
        for (int32_t i = 0; g && i < from->topics_count; i++) {
            struct sync_topic *topic = hmap_get(&t->round.by_name, from->topics[i].topic_name);
            for (int32_t j = 0; j < from->topics[i].partitions_count; j++) {
                const struct
                    kp_describe_share_group_offsets_response_describe_share_group_offsets_response_partition
                        *p = &from->topics[i].partitions[j];
                take_offset(t, data, g, p->error_code,
                            (struct offset){topic, p->partition_index, false, p->start_offset, SLICE_NULL});
            }
        }
    }
}

static void send_reading(struct sync_task *t, struct reading reading)
{
    static const struct sync_api fetch = {.what = "read the offsets of groups",
                                          .key = KP_API_OFFSET_FETCH,
                                          .version_min = 2,
                                          .version_max = 9, // the last with topic names
                                          .build = build_fetch,
                                          .take = take_fetch};
    static const struct sync_api share_fetch = {.what = "read the offsets of share groups",
                                                .key = KP_API_DESCRIBE_SHARE_GROUP_OFFSETS,
                                                .build = build_share_fetch,
                                                .take = take_share_fetch};
    const struct group *g = reading.groups[0];
    sync__send(t, reading.compare ? t->local : origin(t), reading.compare ? g->coordinator : g->lister,
               g->share ? &share_fetch : &fetch, arena_dup(&t->batch, &reading, sizeof reading));
}

// ---- commits

static int32_t topic_run(const struct group *g, int32_t first)
{
    int32_t end = first;
    while (end < g->count && g->offsets[end].topic == g->offsets[first].topic)
        end++;
    return end - first;
}

// True if there is an error, which then stands for the whole commit.
static bool take_commit_error(struct sync_task *t, const struct group *g, int16_t error)
{
    if (error == KE_UNKNOWN_MEMBER_ID || error == KE_NON_EMPTY_GROUP)
        sync__note(t, "group " SLICE_FMT ": it has members here, so its offsets are not %s", SLICE_ARG(g->id),
                   t->round.pass->lowering ? "lowered" : "copied");
    else if (error == KE_GROUP_ID_NOT_FOUND)
        sync__note(t, "group " SLICE_FMT ": it is another kind of group here", SLICE_ARG(g->id));
    else if (error != KE_NONE)
        fail_group(t, g, "commit its offsets here", error);
    return error != KE_NONE;
}

static void build_commit(struct sync_task *t, void *data, void *request, int16_t version, struct arena *arena)
{
    const struct group *g = data;
    struct kp_offset_commit_request *out = request;
    out->group_id = g->id;
    out->topics = SYNC_ARRAY(arena, out->topics, g->count);
    for (int32_t i = 0; i < g->count;) {
        struct kp_offset_commit_request_offset_commit_request_topic *to = &out->topics[out->topics_count++];
        to->name = g->offsets[i].topic->name;
        to->partitions_count = topic_run(g, i);
        to->partitions = SYNC_ARRAY(arena, to->partitions, to->partitions_count);
        for (int32_t j = 0; j < to->partitions_count; j++, i++)
            to->partitions[j] = (struct kp_offset_commit_request_offset_commit_request_partition){
                .partition_index = g->offsets[i].partition,
                .committed_offset = g->offsets[i].offset,
                .committed_leader_epoch = -1, // the source's epochs mean nothing here
                .committed_metadata = g->offsets[i].metadata};
    }
}

static void take_commit(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_offset_commit_response *in = response;
    for (int32_t i = 0; i < in->topics_count; i++)
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++)
            if (take_commit_error(t, data, in->topics[i].partitions[j].error_code))
                return;
}

static void build_share_commit(struct sync_task *t, void *data, void *request, int16_t version,
                               struct arena *arena)
{
    const struct group *g = data;
    struct kp_alter_share_group_offsets_request *out = request;
    out->group_id = g->id;
    out->topics = SYNC_ARRAY(arena, out->topics, g->count);
    for (int32_t i = 0; i < g->count;) {
        struct kp_alter_share_group_offsets_request_alter_share_group_offsets_request_topic *to =
            &out->topics[out->topics_count++];
        to->topic_name = g->offsets[i].topic->name;
        to->partitions_count = topic_run(g, i);
        to->partitions = SYNC_ARRAY(arena, to->partitions, to->partitions_count);
        for (int32_t j = 0; j < to->partitions_count; j++, i++) {
            to->partitions[j].partition_index = g->offsets[i].partition;
            to->partitions[j].start_offset = g->offsets[i].offset;
        }
    }
}

static void take_share_commit(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_alter_share_group_offsets_response *in = response;
    if (take_commit_error(t, data, in->error_code))
        return;
    for (int32_t i = 0; i < in->responses_count; i++)
        for (int32_t j = 0; j < in->responses[i].partitions_count; j++)
            if (take_commit_error(t, data, in->responses[i].partitions[j].error_code))
                return;
}

// ---- the steps of a batch, last first

static void read_batch(struct sync_task *t);

static void commit_batch(struct sync_task *t)
{
    static const struct sync_api commit = {.what = "commit offsets here",
                                           .key = KP_API_OFFSET_COMMIT,
                                           .version_min = 8,
                                           .version_max = 9,
                                           .build = build_commit,
                                           .take = take_commit};
    static const struct sync_api share_commit = {.what = "move share groups here",
                                                 .key = KP_API_ALTER_SHARE_GROUP_OFFSETS,
                                                 .build = build_share_commit,
                                                 .take = take_share_commit};
    const struct group_pass *pass = t->round.pass;
    for (int32_t i = 0; i < pass->count; i++) {
        struct group *g = pass->batch[i];
        int32_t differing = 0;
        for (int32_t j = 0; j < g->count; j++)
            if (!g->offsets[j].stored)
                g->offsets[differing++] = g->offsets[j];
        g->count = differing;
        if (g->compared && differing > 0)
            sync__send(t, t->local, g->coordinator, g->share ? &share_commit : &commit, g);
    }
    t->next = read_batch;
}

static int compare_coordinators(const void *a, const void *b)
{
    const struct group *x = *(struct group *const *)a, *y = *(struct group *const *)b;
    if (x->coordinator != y->coordinator)
        return x->coordinator < y->coordinator ? -1 : 1;
    return slice_compare(x->id, y->id);
}

static void compare_batch(struct sync_task *t)
{
    struct group_pass *pass = t->round.pass;
    qsort((void *)pass->batch, (size_t)pass->count, sizeof(struct group *), compare_coordinators);
    for (int32_t first = 0, end = 0; first < pass->count; first = end) {
        while (end < pass->count && pass->batch[end]->coordinator == pass->batch[first]->coordinator)
            end++;
        if (pass->batch[first]->coordinator >= 0)
            send_reading(t, (struct reading){pass->batch + first, end - first, true});
    }
    t->next = commit_batch;
}

static void build_find(struct sync_task *t, void *data, void *request, int16_t version, struct arena *arena)
{
    const struct group_pass *pass = t->round.pass;
    struct kp_find_coordinator_request *out = request;
    out->coordinator_keys = SYNC_ARRAY(arena, out->coordinator_keys, pass->count);
    out->coordinator_keys_count = pass->count;
    for (int32_t i = 0; i < pass->count; i++)
        out->coordinator_keys[i] = pass->batch[i]->id;
}

static void take_find(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct group_pass *pass = t->round.pass;
    const struct kp_find_coordinator_response *in = response;
    for (int32_t i = 0; i < pass->count && i < in->coordinators_count; i++) {
        int16_t error = in->coordinators[i].error_code;
        if (error == KE_NONE)
            pass->batch[i]->coordinator = in->coordinators[i].node_id;
        else if (!image_topic_named(t->round.image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS)) &&
                 !t->asked_for_groups)
            t->round.failed = true; // this request creates that topic
        else
            fail_group(t, pass->batch[i], "find its coordinator here", error);
    }
    t->asked_for_groups = true;
}

static void locate_batch(struct sync_task *t)
{
    static const struct sync_api find = {.what = "find the coordinators here",
                                         .key = KP_API_FIND_COORDINATOR,
                                         .version_min = 4,
                                         .version_max = 4,
                                         .build = build_find,
                                         .take = take_find};
    struct group_pass *pass = t->round.pass;
    int32_t kept = 0;
    for (int32_t i = 0; i < pass->count; i++) {
        struct group *g = pass->batch[i];
        if (g->count == 0)
            continue;
        qsort(g->offsets, (size_t)g->count, sizeof *g->offsets, compare_offsets);
        pass->batch[kept++] = g;
    }
    pass->count = kept;
    if (kept > 0)
        sync__send(t, t->local, CLUSTER_ANY_BROKER, &find, NULL);
    t->next = compare_batch;
}

static void read_batch(struct sync_task *t)
{
    struct group_pass *pass = t->round.pass;
    const struct group *first = pass->listed;
    arena_reset(&t->batch);
    if (!first) {
        t->round.lowering_failed |= pass->lowering && t->round.failed;
        t->round.failed |= pass->failed_before;
        return;
    }
    pass->count = 0;
    for (; pass->listed && pass->count < BATCH_GROUPS && pass->listed->lister == first->lister &&
           pass->listed->share == first->share;
         pass->listed = pass->listed->next)
        pass->batch[pass->count++] = pass->listed;
    send_reading(t, (struct reading){pass->batch, pass->count, false});
    t->next = locate_batch;
}

// ---- the pass

static void add_groups(struct sync_task *t, const struct kp_list_groups_response *in, broker_id lister,
                       bool share)
{
    struct group_pass *pass = t->round.pass;
    for (int32_t i = 0; i < in->groups_count && pass->bytes <= LIST_BYTES_MAX; i++) {
        struct slice id = in->groups[i].group_id;
        if (slice_equal_str(in->groups[i].protocol_type, "share") != share ||
            (!pass->lowering && !sync__matches(t->groups, id)))
            continue;
        struct group g = {.next = pass->listed,
                          .id = arena_dup_slice(&t->round.arena, id),
                          .share = share,
                          .lister = lister,
                          .coordinator = -1};
        pass->listed = arena_dup(&t->round.arena, &g, sizeof g);
        pass->bytes += sizeof g + id.len;
    }
}

static void take_list(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_list_groups_response *in = response;
    broker_id lister = *(const broker_id *)data;
    if (in->error_code != KE_NONE)
        sync__fail(t, "cannot list the groups of broker %d: %s", lister, kafka_error_name(in->error_code));
    add_groups(t, in, lister, true);
    add_groups(t, in, lister, false);
    if (t->round.pass->bytes > LIST_BYTES_MAX)
        sync__fail(t, "there are too many groups; narrow the setting " MIRROR_GROUPS);
}

static void start_pass(struct sync_task *t, bool lowering)
{
    static const struct sync_api list = {
        .what = "list groups", .key = KP_API_LIST_GROUPS, .version_max = 4, .take = take_list};
    struct sync_round *r = &t->round;
    r->pass = arena_zalloc(&r->arena, sizeof *r->pass);
    r->pass->lowering = lowering;
    r->pass->failed_before = r->failed;
    r->failed = false;
    for (size_t i = 0; !lowering && i < r->brokers_count; i++)
        sync__send(t, t->source, r->brokers[i], &list, &r->brokers[i]);
    for (const struct image_broker *b = NULL; lowering && (b = image_broker_next(r->image, b));)
        if (!b->fenced)
            sync__send(t, t->local, b->id, &list, arena_dup(&r->arena, &b->id, sizeof b->id));
    t->next = read_batch;
}

// This comes before the cut, which then records that it is done.
void sync__lower_groups(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    for (size_t i = 0; r->waiting && i < r->topics_count; i++)
        for (int32_t j = 0; r->topics[i]->local.waiting > 0 && j < r->topics[i]->local.partitions; j++)
            if (sync_partition_has_tail(&r->topics[i]->partitions[j])) {
                start_pass(t, true);
                return;
            }
}

void sync__copy_groups(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    if (!r->thorough || !t->groups || t->state == MIRROR_PROMOTED)
        return;
    for (size_t i = 0; i < r->topics_count; i++)
        if (sync__follows(t, r->topics[i])) {
            start_pass(t, false);
            return;
        }
}
