// SPDX-License-Identifier: Apache-2.0
// Searches by time: in the remote records below the local start, and in the local log from there on.
#include "core/server/partition/partition_search.h"

#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/request/error_map.h"

#define NOT_FOUND ((struct plog_timestamp){.offset = -1, .timestamp = -1, .epoch = -1})

// The partition at one moment.
struct view {
    log_offset start, local_start;
    log_offset end; // for this reader
    bool knows_end;
    struct remote_cache *cache;
    struct remote_head head; // zero if there is none
    struct span root;        // of `head`
};

static void look_locked(struct partition *p, const struct partition_search *s, struct view *v)
{
    MUST_HOLD(&p->lock);
    v->start = p->state.log_start;
    v->local_start = partition_local_start_locked(p);
    v->end = !s->consumer   ? p->state.log_end
             : s->committed ? plog_last_stable(p->log, p->state.high_watermark)
                            : p->state.high_watermark;
    v->knows_end = !s->consumer || partition_state_knows_end(&p->state);
    v->cache = p->env->remote;
    const struct remote_head *head = partition_head_locked(p);
    v->head = head ? *head : (struct remote_head){0};
    v->root = span_of_head(&v->head, p->index);
}

static bool has_remote_from(const struct view *v, log_offset from)
{
    return v->start < v->local_start && from < v->local_start;
}

static int16_t search_log_locked(struct partition *p, struct partition_search *s, const struct view *v)
{
    MUST_HOLD(&p->lock);
    struct plog_time_search search = {.largest = s->largest,
                                      .timestamp = s->timestamp,
                                      .from = s->from,
                                      .bound = s->largest && s->consumer ? p->state.high_watermark : v->end};
    int err = plog_search_time(p->log, &search, &p->lock, &s->found, NULL);
    if (err != ERR_CORRUPT)
        return (int16_t)error_map(err);
    partition_suspect_locked(p, v->local_start, p->state.log_end);
    return partition_damage_error_locked(p);
}

// Takes the view, and searches the log unless remote records come first. The I/O lock keeps the local start.
static void search_local(struct partition *p, struct partition_search *s, struct view *v)
{
    s->found = NOT_FOUND;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    s->error = partition_check_locked(p, s->current_epoch, s->leader_only ? WORK_LEAD : WORK_USE);
    if (s->error == KE_NONE)
        look_locked(p, s, v);
    if (s->error == KE_NONE && (s->largest || !has_remote_from(v, s->from)))
        s->error = search_log_locked(p, s, v);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
}

// Searches the chunk that `q` leads to, if any. ERR_AGAIN: it is not in the cache yet.
static int search_chunk(const struct view *v, const struct remote_query *q, bool markers,
                        struct remote_answer *a, struct plog_timestamp *found)
{
    *found = NOT_FOUND;
    *a = remote_cache_find(v->cache, q);
    if (a->status != REMOTE_FOUND)
        return a->status == REMOTE_NONE ? 0 : a->status == REMOTE_FAILED ? ERR_IO : ERR_AGAIN;
    struct chunk_search search = {.from = q->offset,
                                  .bound = q->bound,
                                  .timestamp = q->timestamp,
                                  .largest = q->largest,
                                  .markers = markers};
    int err = cached_chunk_search(a->chunk, &search, found, NULL);
    if (err != 0)
        remote_cache_discard(v->cache, a->chunk);
    (void)remote_cache_served(v->cache, a->chunk, 0, !q->largest);
    remote_cache_release(a->chunk);
    return err == 0 ? 0 : ERR_IO;
}

static struct remote_query query_from(const struct view *v, log_offset from, time_ms timestamp)
{
    return (struct remote_query){.root = &v->root,
                                 .offset = from > v->start ? from : v->start,
                                 .bound = v->head.end < v->local_start ? v->head.end : v->local_start,
                                 .timestamp = timestamp,
                                 .use = REMOTE_SEARCH};
}

// Moves q->offset past the chunks that have no such record.
static int find_first(const struct view *v, struct remote_query *q, bool markers,
                      struct plog_timestamp *found)
{
    *found = NOT_FOUND;
    while (found->offset < 0 && q->offset < q->bound) {
        struct remote_answer a;
        int err = search_chunk(v, q, markers, &a, found);
        if (err != 0)
            return err;
        q->offset = a.status == REMOTE_NONE ? q->bound : a.end;
    }
    return 0;
}

// Replaces the local result by a remote record that is at least as new. As in the log, markers count.
static int find_largest(const struct view *v, struct plog_timestamp *best)
{
    struct remote_query q = query_from(v, 0, best->offset >= 0 ? best->timestamp : 0);
    struct remote_answer a;
    struct plog_timestamp found;
    q.largest = true;
    int err = search_chunk(v, &q, true, &a, &found);
    if (err == 0 && a.largest >= q.timestamp && a.largest > found.timestamp) {
        q = query_from(v, 0, a.largest);
        err = find_first(v, &q, true, &found);
    }
    if (err == 0 && found.offset >= 0)
        *best = found;
    return err;
}

static int search_remote(struct partition_search *s, const struct view *v)
{
    if (!v->cache)
        return ERR_IO;
    if (v->head.objects == 0)
        return ERR_AGAIN;
    bool behind = v->head.end < v->local_start; // this broker has yet to see a newer head
    if (s->largest)
        return behind ? ERR_AGAIN : find_largest(v, &s->found);
    struct remote_query q = query_from(v, s->from, s->timestamp);
    int err = find_first(v, &q, false, &s->found);
    if (s->found.offset >= 0)
        return 0;
    log_offset searched = q.offset < q.bound ? q.offset : q.bound;
    s->from = searched > s->from ? searched : s->from;
    return err == 0 && behind ? ERR_AGAIN : err;
}

bool partition_search_run(struct partition *p, struct partition_search *s)
{
    struct view v = {0};
    for (bool done = false; !done;) {
        search_local(p, s, &v);
        if (s->error != KE_NONE || !has_remote_from(&v, s->largest ? 0 : s->from))
            break;
        int err = search_remote(s, &v);
        if (err == ERR_AGAIN)
            return false;
        s->error = (int16_t)error_map(err);
        done = err != 0 || s->largest || s->found.offset >= 0;
    }
    if (s->error != KE_NONE || s->found.offset >= v.end) // the largest timestamp may not be stable yet
        s->found = NOT_FOUND;
    if (s->error == KE_NONE && s->found.offset < 0 && !v.knows_end)
        s->error = KE_OFFSET_NOT_AVAILABLE;
    return true;
}

static struct plog_timestamp start_at(struct partition *p, log_offset offset)
{
    return (struct plog_timestamp){.offset = offset, .epoch = plog_epoch_of(p->log, offset)};
}

// A topic without tiering has neither offset of KIP-1005 and KIP-1023.
static void find_end_locked(struct partition *p, struct partition_search *s)
{
    MUST_HOLD(&p->lock);
    const struct partition_state *state = &p->state;
    const struct remote_head *head = partition_head_locked(p);
    bool uploaded = head != NULL && head->objects > 0;
    if (s->timestamp == TIME_LATEST && s->consumer && !partition_state_knows_end(state)) {
        s->error = KE_OFFSET_NOT_AVAILABLE;
    } else if (s->timestamp == TIME_LATEST) {
        s->found.offset = !s->consumer   ? state->log_end
                          : s->committed ? plog_last_stable(p->log, state->high_watermark)
                                         : state->high_watermark;
        s->found.epoch = state->epoch;
    } else if (s->timestamp == TIME_EARLIEST) {
        s->found = start_at(p, state->log_start);
    } else if (s->timestamp == TIME_EARLIEST_LOCAL) {
        s->found = start_at(p, partition_local_start_locked(p));
    } else if (p->rules->tier.enabled && s->timestamp == TIME_EARLIEST_PENDING) {
        s->found = start_at(p, uploaded && head->end > state->log_start ? head->end : state->log_start);
    } else if (p->rules->tier.enabled && uploaded) {
        s->found = (struct plog_timestamp){.offset = head->end - 1, .epoch = head->last_epoch};
    }
}

void partition_search_end(struct partition *p, struct partition_search *s)
{
    s->found = (struct plog_timestamp){.offset = -1, .epoch = -1};
    mutex_lock(&p->lock);
    s->error = partition_check_locked(p, s->current_epoch, s->leader_only ? WORK_LEAD : WORK_USE);
    if (s->error == KE_NONE)
        s->error = partition_know_end_locked(p);
    if (s->error == KE_NONE)
        find_end_locked(p, s);
    mutex_unlock(&p->lock);
}
