// SPDX-License-Identifier: Apache-2.0
// Erases the kept logs of one event after the other, the least valuable first, while a disk is short of room.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/server/replica_manager/undo/kept_review.h"

#define STILL_FULL_US 6000000 // twice as long as a directory stays full after its last failed write

// In the order of their eviction. Within one, the oldest event goes first.
enum value {
    VALUE_SPARE,       // the topic of its undo has the records
    VALUE_ROUTINE,     // the trims of an application
    VALUE_SHORT_LIVED, // a topic of SHORT_LIFE_MS
    VALUE_SHORT_LIVED_SMALL,
    VALUE_MISTAKE,
    VALUE_MISTAKE_SMALL, // it frees little, so the others would go in any case
    VALUE_EMPTY,
    VALUE_NEEDED, // never: an undo is under way
};

struct candidate {
    enum value value;
    log_offset event;
    unsigned dir;
};

struct kept_worth kept_worth_here(const struct review *r, const struct event *deletion)
{
    struct kept_worth worth = {0};
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        struct kept_span logs = kept_logs_of(&r->k->dirs[dir].logs, deletion->id);
        for (struct kept_log *log = logs.first; log != logs.end; log++) {
            worth.bytes += (int64_t)log->bytes;
            if (log->bytes == 0 || worth.life_ms >= SHORT_LIFE_MS)
                continue;
            int64_t life_ms = deletion->time - kept_log_first_use(r->m->dirs[dir].dir, log);
            worth.life_ms = life_ms > worth.life_ms ? life_ms : worth.life_ms;
        }
    }
    return worth;
}

static enum value value_of(const struct review *r, struct kept_span logs)
{
    uint64_t bytes = 0;
    for (const struct kept_log *log = logs.first; log != logs.end; log++)
        bytes += log->bytes;
    bool is_small = bytes <= KEPT_SMALL_BYTES;
    struct event e = {0};
    struct keeper keeper;
    if (r->applied && !event_find(r->applied, logs.first->event, &e))
        return VALUE_NEEDED; // its deletion is being applied
    if (e.state == EVENT_UNDOING)
        return removal_attempt(r->applied, &e) >= 0 || removal_has_more(r->applied, e.id) ||
                       keeper_find(r->applied, e.id, r->m->env->settings->id, &keeper)
                   ? VALUE_NEEDED
                   : VALUE_SPARE;
    if (bytes == 0)
        return VALUE_EMPTY;
    if (r->applied && removal_is_routine(r->applied, &e))
        return VALUE_ROUTINE;
    if (r->applied && e.type == EVENT_TOPIC_DELETED && kept_worth_here(r, &e).life_ms < SHORT_LIFE_MS)
        return is_small ? VALUE_SHORT_LIVED_SMALL : VALUE_SHORT_LIVED;
    return is_small ? VALUE_MISTAKE_SMALL : VALUE_MISTAKE;
}

static int least_first(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->value != b->value)
        return (int)a->value - (int)b->value;
    return a->event != b->event ? (a->event > b->event) - (a->event < b->event) : (int)a->dir - (int)b->dir;
}

// Under a quota or without inodes, writes go on failing although the file system shows free space.
static bool needs_room(struct replica_manager *m, unsigned dir)
{
    struct kept_dir *d = &m->kept->dirs[dir];
    mono_us now = node_clock(m->env->node);
    if (d->logs.count == 0 || !replica_manager_dir_is_online(m, dir))
        return false;
    if (!log_dir_is_full(m->dirs[dir].dir))
        d->full_since = 0;
    else if (d->full_since == 0 && m->opened) // no directory gets room again before the start is over
        d->full_since = now;
    return kept_logs_still_crowd(m->dirs[dir].dir, &d->freed, now) ||
           (d->full_since != 0 && now - d->full_since >= STILL_FULL_US);
}

bool kept_eviction_is_due(struct replica_manager *m)
{
    for (unsigned dir = 0; dir < m->dirs_count; dir++)
        if (needs_room(m, dir))
            return true;
    return false;
}

// False: some of its logs could not be discarded.
static bool evict(struct review *r, struct candidate c)
{
    struct replica_manager *m = r->m;
    struct log_dir *dir = m->dirs[c.dir].dir;
    struct kept_span logs = kept_logs_of(&r->k->dirs[c.dir].logs, c.event);
    uint64_t bytes = 0;
    bool all_went = true;
    atomic_store(&r->k->has_evicted, true);
    (void)hmap_put_u64(&r->k->evicted, (uint64_t)c.event, m);
    (void)hmap_put_u64(&r->k->open_events, (uint64_t)c.event, m);
    for (struct kept_log *log = logs.first; log != logs.end; log++) {
        uint64_t own = kept_log_unshared_bytes(dir, log);
        if (kept_log_discard(dir, log))
            bytes += own;
        else
            all_went = false;
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        r->k->dirs[i].full_since = 0;
        if (replica_manager_dir_is_online(m, i) && log_dir_shares_disk(m->dirs[i].dir, dir))
            kept_freed_add(m->dirs[i].dir, &r->k->dirs[i].freed, bytes, node_clock(m->env->node));
    }
    kept_review_refresh(r);
    if (all_went)
        log_write(m->env->log, c.value < VALUE_SHORT_LIVED ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "log",
                  "deleted records that were kept for an undo, to free space", "dir=%s entry=%lld bytes=%llu",
                  log_dir_path(dir), (long long)c.event, (unsigned long long)bytes);
    return all_went;
}

// Without the metadata, nothing tells which logs an undo needs. So a start evicts only from a full disk.
static bool must_evict(const struct review *r, unsigned dir)
{
    return needs_room(r->m, dir) && (r->applied || !kept_freed_suffices_to_start(&r->k->dirs[dir].freed));
}

void kept_eviction_run(struct review *r)
{
    struct strbuf found = {0};
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        const struct kept_logs *list = &r->k->dirs[dir].logs;
        for (size_t i = must_evict(r, dir) ? 0 : list->count; i < list->count;) {
            struct kept_span logs = kept_logs_of(list, list->items[i].event);
            struct candidate c = {value_of(r, logs), list->items[i].event, dir};
            strbuf_add(&found, &c, sizeof c);
            i += (size_t)(logs.end - logs.first);
        }
    }
    struct candidate *all = (void *)found.data;
    size_t count = found.len / sizeof *all;
    if (count > 0)
        qsort(all, count, sizeof *all, least_first);
    for (size_t i = 0; i < count && all[i].value != VALUE_NEEDED && kept_eviction_is_due(r->m); i++)
        if (must_evict(r, all[i].dir) && !evict(r, all[i]))
            break;
    strbuf_fini(&found);
}
