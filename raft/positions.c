// SPDX-License-Identifier: Apache-2.0
// Translates Raft indexes for a link whose two ends may count their entries differently.
//
// An index counts batches, and Kafka stores no such count. Voters that come from Kafka have each pruned their
// log elsewhere, so each numbers its own entries from its snapshot on. What they share is offsets: two logs
// with a batch of the same epoch that ends at the same offset are equal up to there, which is Raft's log
// matching property in Kafka's terms. On such a link every index field therefore holds a position, the end
// offset of the entry plus 2, and 0 still means no entry. libraft sees local indexes only.
#include "core/record/batch.h"
#include "raft/quorum_impl.h"

#define NO_POSITION UINT64_MAX

static uint64_t position_of(const struct quorum *q, raft_index index)
{
    log_offset end = mlog_end_of_index(q->log_store, index);
    return index == 0 ? 0 : end < 0 ? NO_POSITION : checkpoint_index_for(end);
}

static uint64_t last_position(const struct quorum *q)
{
    return position_of(q, mlog_last_index(q->log_store));
}

// The last entry that ends at or before `position`. Outside the table, the index next to it on that side.
static raft_index index_at(const struct quorum *q, uint64_t position)
{
    raft_index low = q->log_store->base.index, high = mlog_last_index(q->log_store);
    if (position > position_of(q, high))
        return high + 1;
    if (position < position_of(q, low))
        return position == 0 ? 0 : low - 1;
    while (low < high) {
        raft_index middle = high - (high - low) / 2;
        if (position_of(q, middle) <= position)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

// ---- AppendEntries ----
bool quorum__append_to_positions(const struct quorum *q, struct wire_append *w)
{
    w->prev_index = position_of(q, w->prev_index);
    w->leader_commit = position_of(q, w->leader_commit);
    return w->prev_index != NO_POSITION && w->leader_commit != NO_POSITION;
}

// Leaves a heartbeat that libraft rejects, which still tells it the term and the leader.
static void make_unmatched(const struct quorum *q, struct wire_append *w)
{
    w->prev_index = w->leader_commit = mlog_last_index(q->log_store) + 1;
    w->count = 0;
    w->batches.len = 0;
}

// What ends before the table is committed, so the message may begin there. False: it contradicts that.
static bool skip_to_table(const struct quorum *q, struct wire_append *w)
{
    const struct mlog_base *base = &q->log_store->base;
    uint64_t start = checkpoint_index_for(base->offset);
    struct batch_iter it = batch_iter_of(w->batches);
    while (w->prev_index < start && w->count > 0) {
        if (!batch_iter_next(&it) || batch_base_offset(it.batch) < 0 ||
            batch_base_offset(it.batch) >= RAFT_OFFSET_MAX)
            return false;
        w->prev_index = checkpoint_index_for(batch_next_offset(it.batch));
        if (w->prev_index > start || (w->prev_index == start && batch_leader_epoch(it.batch) != base->epoch))
            return false;
        w->batches = it.rest;
        w->count--;
    }
    w->prev_index = start;
    w->prev_term = (raft_term)base->epoch;
    return true;
}

// The leader's commit position as an index in the log that the message makes of ours.
static raft_index commit_index(const struct quorum *q, const struct wire_append *w, raft_index prev)
{
    uint64_t reached = w->prev_index;
    if (w->leader_commit <= reached)
        return index_at(q, w->leader_commit);
    raft_index index = prev;
    struct batch_iter it = batch_iter_of(w->batches);
    while (batch_iter_next(&it)) {
        reached += (uint64_t)batch_last_offset_delta(it.batch) + 1;
        if (reached > w->leader_commit)
            return index;
        index++;
    }
    return reached == w->leader_commit ? index : index + 1; // more is to come
}

bool quorum__append_from_positions(const struct quorum *q, struct wire_append *w)
{
    const struct mlog *m = q->log_store;
    if (w->prev_index < checkpoint_index_for(0))
        return false;
    if (w->term < q->raft.current_term || m->base.index == 0) {
        make_unmatched(q, w);
        return true;
    }
    if (w->prev_index < position_of(q, m->base.index) && !skip_to_table(q, w))
        return false;
    raft_index prev = index_at(q, w->prev_index);
    if (position_of(q, prev) != w->prev_index) {
        make_unmatched(q, w);
        return true;
    }
    w->leader_commit = commit_index(q, w, prev);
    w->prev_index = prev;
    return true;
}

// ---- results, votes and TimeoutNow ----
static bool result_to_positions(const struct quorum *q, struct raft_append_entries_result *r)
{
    if (r->rejected == 0) {
        r->last_log_index = position_of(q, r->last_log_index);
        return r->last_log_index != NO_POSITION;
    }
    r->rejected = q->append_position ? q->append_position : position_of(q, r->rejected);
    r->last_log_index = last_position(q) < r->rejected ? last_position(q) : r->rejected - 1;
    return r->rejected != NO_POSITION;
}

bool quorum__small_to_positions(const struct quorum *q, struct raft_message *m)
{
    raft_index *index = m->type == RAFT_REQUEST_VOTE  ? &m->request_vote.last_log_index
                        : m->type == RAFT_TIMEOUT_NOW ? &m->timeout_now.last_log_index
                                                      : NULL;
    if (m->type == RAFT_APPEND_ENTRIES_RESULT)
        return result_to_positions(q, &m->append_entries_result);
    if (index)
        *index = position_of(q, *index);
    return !index || *index != NO_POSITION;
}

void quorum__small_from_positions(const struct quorum *q, struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES_RESULT) {
        struct raft_append_entries_result *r = &m->append_entries_result;
        raft_index rejected = index_at(q, r->rejected);
        r->rejected = r->rejected != 0 && rejected == 0 ? 1 : rejected;
        r->last_log_index = index_at(q, r->last_log_index);
    } else if (m->type ==
               RAFT_REQUEST_VOTE) { // compared with our last index only if the last terms are equal
        m->request_vote.last_log_index = index_at(q, m->request_vote.last_log_index);
    } else if (m->type == RAFT_TIMEOUT_NOW) {
        m->timeout_now.last_log_index = index_at(q, m->timeout_now.last_log_index);
    }
}

// ---- snapshots ----
bool quorum__offer_from_positions(const struct quorum *q, struct wire_install *offer)
{
    log_offset end = offer->manifest.end_offset;
    if (end >= RAFT_OFFSET_MAX)
        return false;
    uint64_t position = checkpoint_index_for(end);
    raft_index index = index_at(q, position), last = mlog_last_index(q->log_store);
    bool in_log = position_of(q, index) == position &&
                  (raft_term)mlog_epoch_of_index(q->log_store, index) == offer->last_term;
    if (end < q->current.manifest.end_offset)
        index = q->current.index;
    else if (!in_log && position <= position_of(q, q->raft.commit_index))
        return false; // it would replace what is committed
    else if (!in_log) // above every index in use, so that libraft takes it for none of our entries
        index = position > last ? position : last + 1;
    offer->last_index = offer->conf_index = index;
    return true;
}
