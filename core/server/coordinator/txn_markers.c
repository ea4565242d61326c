// SPDX-License-Identifier: Apache-2.0
// Appends markers through the data plane, or through the group coordinator for __consumer_offsets.
#include "core/server/coordinator/txn_markers.h"

#include "core/group/group.h"
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/record/builder.h"
#include "core/server/coordinator/txn_service.h"
#include "core/server/partition/partition_unresolved.h"

#define COMMIT_TIMEOUT_MS 20000 // less than the coordinator waits for the response

struct marker_part {
    struct marker_write *write;
    struct txn_partition *result;
    struct partition *partition; // one reference; NULL unless it goes through the data plane
    log_offset arrival;          // the partition's log end at that time
    struct commit_part commit;
    uint8_t batch[MARKER_BYTES];
};
_Static_assert(sizeof(struct marker_part) <= MARKER_PART_BYTES, "callers budget memory by it");

static void count_down(struct marker_write *w)
{
    if (--w->outstanding == 0)
        w->done(w);
}

// ---- __consumer_offsets

static int16_t admit_to_groups(struct partition *p, void *state)
{
    const struct marker_part *part = state;
    return partition_admit_marker(p, &part->write->marker, &part->result->attempt, part->write->resolves,
                                  &part->result->span);
}

static int16_t run_in_groups(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    const struct marker_part *part = state;
    group_end_transaction(s, &part->write->marker);
    return KE_NONE;
}

static void groups_done(void *state, int16_t error)
{
    struct marker_part *part = state;
    part->result->error = (int16_t)(coordinator_is_unavailable(error) ? KE_NOT_LEADER_OR_FOLLOWER : error);
    count_down(part->write);
}

static const struct coordinator_op groups_op = {
    .writes = true, .admit = admit_to_groups, .run = run_in_groups};

// ---- other topics

static void committed(struct commit *c)
{
    struct marker_write *w = LIST_ENTRY(c, struct marker_write, commit);
    list_remove(&w->link);
    for (struct marker_part *part = w->parts; part < w->parts + w->partitions.count; part++) {
        if (part->partition)
            part->result->error = part->commit.error;
        partition_unref(part->partition);
    }
    count_down(w);
}

static void append(struct marker_write *w)
{
    uint8_t batch[MARKER_BYTES];
    marker_build(&w->marker, data_plane_wall(w->loop->data), batch);
    commit_init(&w->commit, w->loop->data, -1, COMMIT_TIMEOUT_MS, committed);
    for (struct marker_part *part = w->parts; part < w->parts + w->partitions.count; part++) {
        if (!part->partition)
            continue;
        memcpy(part->batch, batch, sizeof batch);
        part->commit.entry = (struct append_entry){.batch = part->batch,
                                                   .size = sizeof batch,
                                                   .marker = &w->marker,
                                                   .resolves = w->resolves,
                                                   .attempt = &part->result->attempt,
                                                   .arrival = part->arrival,
                                                   .span = &part->result->span};
        commit_add(&w->commit, &part->commit, part->partition);
    }
    list_add_tail(&w->loop->txn->writes, &w->link);
    commit_submit(&w->commit);
    if (w->loop->txn->stopped)
        commit_cancel(&w->commit);
}

static void load_work(struct node_job *job)
{
    const struct marker_write *w = LIST_ENTRY(job, struct marker_write, load);
    for (int32_t i = 0; i < w->partitions.count; i++)
        if (w->parts[i].partition)
            (void)partition_load(w->parts[i].partition); // the append reports a failure
}

static void load_done(struct node_job *job)
{
    append(LIST_ENTRY(job, struct marker_write, load));
}

static void route(struct marker_write *w, struct marker_part *part)
{
    struct txn_partition *p = part->result;
    struct broker *b = w->loop->broker;
    const struct image_topic *t = image_topic_named(w->loop->image, p->topic);
    if (!t || p->index < 0 || !topic_partition(t, p->index)) {
        p->error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    } else if (w->marker.producer_id < 0) {
        p->error = KE_INVALID_REQUEST;
    } else if (slice_equal_str(p->topic, TOPIC_CONSUMER_OFFSETS)) {
        w->outstanding++;
        coordinator_call(b->groups, w->loop->requests.loop, p->index, &groups_op, part, groups_done);
    } else {
        struct partition *local =
            partition_cache_find(&w->loop->partitions, b->replicas, topic_id(t), p->index);
        part->partition = local ? partition_ref(local) : NULL;
        part->arrival = local ? partition_marker_arrival(local) : 0;
        p->error = KE_NOT_LEADER_OR_FOLLOWER;
    }
}

void marker_write_start(struct marker_write *w, struct broker_loop *loop, struct arena *arena)
{
    w->loop = loop;
    w->outstanding = 1;
    w->parts = arena_alloc(arena, (size_t)w->partitions.count * sizeof *w->parts);
    bool needs_load = false;
    for (int32_t i = 0; i < w->partitions.count; i++) {
        w->parts[i] = (struct marker_part){.write = w, .result = &w->partitions.items[i]};
        route(w, &w->parts[i]);
        needs_load |= w->parts[i].partition && partition_needs_load(w->parts[i].partition);
    }
    w->load = (struct node_job){.work = load_work, .done = load_done, .loop = loop->requests.loop};
    if (needs_load)
        node_pool_run(loop->broker->pool_failover, &w->load);
    else
        append(w);
}
