// SPDX-License-Identifier: Apache-2.0
// What server code reads of the quorum: state, offsets, epochs, ranges of committed batches.
#include "core/metadata/image.h"
#include "raft/quorum_impl.h"

struct image *quorum_image(struct quorum *q)
{
    return image_ref(q->image);
}

bool quorum_is_active(const struct quorum *q)
{
    return q->active;
}

bool quorum_is_caught_up(const struct quorum *q)
{
    if (q->told_image != q->image || q->builder)
        return false;
    // A new leader's commit index is current only once it has committed an entry of its own term.
    return q->active || (q->heard_commit > 0 && q->raft.last_applied >= q->heard_commit &&
                         (raft_term)image_epoch(q->image) == q->heard_term);
}

node_id quorum_leader(const struct quorum *q)
{
    raft_id id = q->seen_leader;
    if (id == 0)
        return -1;
    if (id == q->self)
        return q->opts.id;
    const struct quorum_server *s = voter_set_find(quorum__voters(q), id);
    const struct peer *p = transport_peer((struct quorum *)(uintptr_t)q, id);
    return s ? s->voter.id : p ? p->node_id : -1;
}

static const char *role_name(const struct quorum *q)
{
    const struct voter_set *set = quorum__voters(q);
    const struct quorum_server *self = set ? voter_set_find(set, q->self) : NULL;
    if (q->seen_state == RAFT_LEADER || q->seen_state == RAFT_CANDIDATE)
        return q->seen_state == RAFT_LEADER ? "leader" : "candidate";
    if (!self || self->role != RAFT_VOTER)
        return "observer";
    if (q->seen_leader)
        return "follower";
    return q->state.voted >= 0 ? "voted" : "unattached";
}

struct quorum_activity quorum_activity(const struct quorum *q)
{
    return (struct quorum_activity){role_name(q), q->state.voted, q->traffic};
}

leader_epoch quorum_term(const struct quorum *q)
{
    return (leader_epoch)q->seen_term;
}

log_offset quorum_high_watermark(const struct quorum *q)
{
    return q->high_watermark;
}

log_offset quorum_log_start(const struct quorum *q)
{
    return mlog_start(q->log_store);
}

log_offset quorum_log_end(const struct quorum *q)
{
    return q->log_store->end;
}

static const struct quorum_endpoint *named(const struct quorum_endpoint *list, uint32_t count,
                                           struct slice name)
{
    for (uint32_t i = 0; i < count; i++) // Kafka lists them in no particular order
        if (slice_equal_str(name, list[i].name))
            return &list[i];
    return NULL;
}

const struct quorum_endpoint *quorum_voter_to_dial(const struct quorum_voter *v, const char *listener)
{
    const struct quorum_endpoint *e = named(v->endpoints, v->endpoints_count, slice_str(listener));
    return e ? e : &v->endpoints[0];
}

bool quorum_endpoint_of(const struct quorum *q, node_id id, struct slice listener,
                        struct quorum_endpoint *out)
{
    const struct quorum_server *s = voter_set_find_node(quorum__voters(q), id);
    const struct quorum_endpoint *e = NULL;
    if (id == q->opts.id) // we may have moved, and the quorum does not know it yet
        e = named(q->opts.endpoints, q->opts.endpoints_count, listener);
    else if (s)
        e = named(s->voter.endpoints, s->voter.endpoints_count, listener);
    if (e)
        *out = *e;
    return e != NULL;
}

int quorum_read(struct quorum *q, log_offset from, uint32_t bytes_max, struct rope *out)
{
    struct errmsg msg = {{0}};
    int err = mlog_read(q->log_store, from, q->high_watermark, bytes_max, out, &msg);
    if (err == ERR_CORRUPT)
        quorum__disk_damaged(q, &msg);
    return err;
}

leader_epoch quorum_epoch_at(const struct quorum *q, log_offset end_offset)
{
    const struct mlog *m = q->log_store;
    if (end_offset > m->end)
        return -1;
    for (uint32_t i = m->epochs_count; i > 0; i--) {
        if (m->epochs[i - 1].start < end_offset)
            return m->epochs[i - 1].epoch;
    }
    for (uint32_t i = 0; i < q->snapshots_count; i++) {
        if (q->snapshots[i].manifest.end_offset == end_offset)
            return q->snapshots[i].manifest.epoch;
    }
    return -1;
}

log_offset quorum_end_offset_of_epoch(const struct quorum *q, leader_epoch epoch, leader_epoch *epoch_out)
{
    const struct mlog *m = q->log_store;
    for (uint32_t i = m->epochs_count; i > 0; i--) {
        if (m->epochs[i - 1].epoch > epoch)
            continue;
        *epoch_out = m->epochs[i - 1].epoch;
        return i == m->epochs_count ? m->end : m->epochs[i].start;
    }
    for (uint32_t i = q->snapshots_count; i > 0; i--) { // the log begins after it
        if (q->snapshots[i - 1].manifest.epoch <= epoch) {
            *epoch_out = q->snapshots[i - 1].manifest.epoch;
            return q->snapshots[i - 1].manifest.end_offset;
        }
    }
    *epoch_out = -1;
    return -1;
}
