// SPDX-License-Identifier: Apache-2.0
// Decides what a log may sync through the journal, and how much of the journal is still needed.
//
// The ring keeps room for an invalidation of every log with entries, so no invalidation waits for a flush.
#include "storage/journal/log_journal.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/journal/journal_impl.h"
#include "storage/log/log_deleted_files.h"

#define ENTRIES_IN_RING_MIN 8     // limits an entry in a small journal
#define UNUSED_BYTES_MAX 512      // at the end of a lap, in front of an invalidation
#define KEPT_BYTES_MAX (8U << 10) // beyond that, reading the segment costs little for each byte

// ---- writing ----------------------------------------------------------------------------------------------
// Under the journal's lock.
static int write_record(struct log_dir *d, uint64_t tail, struct errmsg *msg)
{
    struct log_journal *j = journal_of(d);
    if (log_dir__has_failed(d))
        return err_set(msg, ERR_OFFLINE, "%s is offline: %s", d->path, log_dir_offline_reason(d));
    int rc = journal_ring_write(&j->ring, tail);
    if (rc) {
        log_dir__note_failed_sync(d);
        log_dir_offline(d, "cannot write %s/" JOURNAL_NAME ": %s", d->path, err_text(rc));
        return err_set(msg, ERR_IO, "cannot write %s/" JOURNAL_NAME ": %s", d->path, err_text(rc));
    }
    atomic_store(&j->head, j->ring.head);
    atomic_store(&j->tail, j->ring.tail);
    atomic_store(&j->written, j->ring.head);
    return 0;
}

int log_journal_write(struct log_dir *d, struct errmsg *msg)
{
    struct log_journal *j = journal_of(d);
    if (j == NULL)
        return ERR_NOTFOUND;
    mutex_lock(&j->lock);
    int rc = journal_ring_has_entries(&j->ring) ? write_record(d, j->ring.tail, msg) : ERR_NOTFOUND;
    mutex_unlock(&j->lock);
    return rc;
}

struct journal_checkpoint log_journal__checkpoint(const struct log_dir *d)
{
    enum journal_state state = log_journal_state(d);
    if (state == JOURNAL_ABSENT || state == JOURNAL_DRAINED)
        return (struct journal_checkpoint){0};
    const struct log_journal *j = journal_of(d);
    return (struct journal_checkpoint){atomic_load(&j->salt), atomic_load(&j->written),
                                       atomic_load(&j->last_invalidation)};
}

// ---- one log ----------------------------------------------------------------------------------------------
static struct journal_entry entry_of(const struct partition_log *log, enum journal_entry_kind kind)
{
    return (struct journal_entry){.kind = kind,
                                  .topic = slice_str(log->topic),
                                  .partition = log->partition,
                                  .topic_id = log->topic_id,
                                  .epoch_before = -1};
}

static uint64_t invalidation_bytes(const struct partition_log *log)
{
    return JOURNAL_RECORD_HEADER_BYTES + JOURNAL_ENTRY_HEADER_BYTES + strlen(log->topic);
}

static bool has_entries(const struct log_journal *j, const struct partition_log *log)
{
    return atomic_load(&log->journaled.last) >= atomic_load(&j->tail);
}

bool log_journal_is_needed_by(const struct partition_log *log)
{
    return atomic_load(&log->journaled.needed_from) != 0;
}

log_offset log_journal__cap_start(const struct partition_log *log, log_offset start)
{
    return log_journal_is_needed_by(log) && start > plog_recovery_point(log) ? plog_recovery_point(log)
                                                                             : start;
}

// Whether a crash can do no more to the log than shorten it, and not to below its start.
static bool may_sync(const struct partition_log *log)
{
    return !log->future && !log->no_producers &&
           atomic_load(&log->loaded->marks_changed) == log->loaded->marks_synced &&
           !uuid_is_zero(log->topic_id) && plog_start_offset(log) <= plog_recovery_point(log);
}

void log_journal__drop_kept(struct partition_log *log)
{
    mem_free(log->loaded->kept.batches);
    log->loaded->kept = (struct journal_kept){0};
}

void log_journal__appended(struct partition_log *log, const struct slice *batches, unsigned count,
                           size_t bytes)
{
    struct journal_kept *k = &log->loaded->kept;
    bool keeps = log->config->flush_messages == 1 && k->len + bytes <= KEPT_BYTES_MAX;
    if (!keeps || k->generation != log->loaded->generation)
        log_journal__drop_kept(log);
    if (!keeps)
        return;
    k->generation = log->loaded->generation;
    k->batches = mem_realloc(k->batches, k->len + bytes);
    for (unsigned i = 0; i < count; k->len += batches[i++].len)
        memcpy(k->batches + k->len, batches[i].data, batches[i].len);
}

// The batches of one segment that neither the disk nor the journal has.
struct unsynced {
    struct segment *segment;
    log_offset from, end;
    uint64_t pos; // of the first; they go on to the segment's end
};

static struct unsynced unsynced_in(const struct partition_log *log, unsigned i, log_offset from)
{
    const struct journaled_offsets *o = &log->loaded->journaled;
    struct segment *s = log->loaded->segments[i];
    bool continues = o->end > plog_recovery_point(log) && o->segment == s->base;
    return (struct unsynced){s, from, plog__segment_end(log, i), continues ? o->pos : s->synced};
}

static bool read_batches(struct partition_log *log, const struct unsynced *u, uint8_t *to)
{
    const struct journal_kept *k = &log->loaded->kept;
    struct plog_range range = {.pos = u->pos, .len = u->segment->size - u->pos};
    if (u->end == plog_end_offset(log) && k->len >= range.len && k->generation == log->loaded->generation) {
        memcpy(to, k->batches + k->len - range.len, range.len);
        return true;
    }
    if (plog__open(log, u->segment, &range.file, NULL) != 0)
        return false;
    int rc = plog_range_copy(&range, to);
    plog_range_release(&range);
    return rc == 0;
}

static bool copy_batches(struct partition_log *log, const struct unsynced *u, uint8_t *to)
{
    log_offset end = -1;
    return read_batches(log, u, to) &&
           journal_batches_are_sound(slice_of(to, u->segment->size - u->pos), &end) &&
           batch_base_offset(to) == u->from && end == u->end;
}

// Under the journal's lock.
static enum journal_step add_entry(struct log_journal *j, struct partition_log *log, const struct unsynced *u)
{
    struct journal_entry e =
        entry_of(log, log->metadata == METADATA_UNSYNCED ? JOURNAL_FIRST_BATCHES : JOURNAL_BATCHES);
    e.epoch_before = epoch_cache_at(&log->loaded->epochs, u->from - 1);
    e.batches.len = u->segment->size - u->pos;
    uint64_t owed = j->owed + (has_entries(j, log) ? 0 : invalidation_bytes(log));
    uint8_t *at;
    int rc = journal_ring_reserve(&j->ring, journal_entry_bytes(&e), owed + UNUSED_BYTES_MAX, &at);
    if (rc == ERR_AGAIN)
        return JOURNAL_WRITE_FIRST;
    if (rc || !copy_batches(log, u, journal_entry_encode(&e, at)))
        return JOURNAL_BYPASS;
    journal_ring_add(&j->ring, journal_entry_bytes(&e));
    j->owed = owed;
    if (!log_journal_is_needed_by(log))
        atomic_store(&log->journaled.needed_from, j->ring.head);
    atomic_store(&log->journaled.last, j->ring.open);
    struct journaled_offsets *o = &log->loaded->journaled;
    *o = (struct journaled_offsets){
        .end = u->end, .written = o->written, .segment = u->segment->base, .pos = u->segment->size};
    return JOURNAL_ADDED;
}

// The bytes from offset `from` of segment `first` on; UINT64_MAX if only a flush can make them durable.
static uint64_t bytes_to_add(const struct partition_log *log, unsigned first, log_offset from)
{
    uint64_t bytes = 0;
    for (unsigned i = first; i < log->loaded->count && bytes <= JOURNAL_SYNC_BYTES_MAX; i++) {
        struct unsynced u = unsynced_in(log, i, from);
        if (u.segment->base > from || u.segment->cut_unsynced || (from < u.end && u.pos >= u.segment->size))
            return UINT64_MAX;
        bytes += u.segment->size - u.pos;
        from = u.end;
    }
    return bytes;
}

// A roll may come between two syncs. Each segment then gets an entry, or the write would wait for a flush of
// all that the closed segment has collected since the journal was last freed.
static enum journal_step add_log(struct partition_log *log, uint64_t bytes_max)
{
    if (plog__active(log) == NULL || log_dir_is_offline(log->dir))
        return JOURNAL_BYPASS;
    log_offset journaled = log->loaded->journaled.end, flushed = plog_recovery_point(log);
    log_offset from = journaled > flushed ? journaled : flushed;
    if (from >= plog_end_offset(log))
        return JOURNAL_ADDED;
    unsigned i = plog__segment_index(log, from);
    uint64_t bytes = bytes_to_add(log, i, from);
    if (!may_sync(log) || bytes > bytes_max || bytes > JOURNAL_SYNC_BYTES_MAX)
        return JOURNAL_BYPASS;
    enum journal_state state = log_journal_state(log->dir);
    if (state != JOURNAL_OPEN)
        return state == JOURNAL_ABSENT ? JOURNAL_MISSING : JOURNAL_BYPASS;
    struct log_journal *j = journal_of(log->dir);
    enum journal_step step =
        bytes > j->ring.header.ring_bytes / ENTRIES_IN_RING_MIN ? JOURNAL_BYPASS : JOURNAL_ADDED;
    mutex_lock(&j->lock);
    for (; step == JOURNAL_ADDED && from < plog_end_offset(log); i++) {
        struct unsynced u = unsynced_in(log, i, from);
        step = add_entry(j, log, &u);
        from = u.end;
    }
    mutex_unlock(&j->lock);
    return step;
}

enum journal_step log_journal_add(struct partition_log *log, uint64_t bytes_max)
{
    enum journal_step step = add_log(log, bytes_max);
    if (log->loaded && (step == JOURNAL_ADDED || step == JOURNAL_BYPASS))
        log_journal__drop_kept(log);
    return step;
}

void log_journal_settle(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    if (l == NULL || l->journaled.written == l->journaled.end ||
        atomic_load(&log->journaled.last) >= log_journal__position(log->dir))
        return;
    l->journaled.written = l->journaled.end;
    if (l->journaled.written >= plog_end_offset(log))
        l->unflushed_since = -1;
    log_synced__note(log);
}

uint64_t log_journal__position(const struct log_dir *d)
{
    const struct log_journal *j = journal_of(d);
    return j ? atomic_load(&j->head) : 0;
}

void log_journal__flushed(struct partition_log *log, uint64_t began, bool covered)
{
    if (plog_recovery_point(log) >= log->loaded->journaled.end)
        atomic_store(&log->journaled.needed_from, 0);
    else if (covered && log_journal_is_needed_by(log) && began > atomic_load(&log->journaled.needed_from))
        atomic_store(&log->journaled.needed_from, began);
}

void log_journal__segments_synced(struct partition_log *log, struct journaled_offsets synced)
{
    struct log_loaded *l = log->loaded;
    bool is_all = synced.end >= plog_end_offset(log); // during a truncation, the entries reach beyond that
    if (!is_all && synced.end < l->journaled.end)
        return;
    l->journaled = synced;
    atomic_store(&log->journaled.needed_from, 0);
    if (is_all)
        l->unflushed_since = -1;
    log_synced__note(log);
}

// The fallback is a sync of the file system, which needs no descriptor.
int log_journal__flush(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = log_journal_is_needed_by(log) ? plog__flush_all(log, lock, msg) : 0;
    if (rc != ERR_NOSPACE && rc != ERR_BUSY)
        return rc;
    if (log_journal_is_needed_by(log) && log_dir_sync_all(log->dir, NULL) != 0)
        return rc;
    atomic_store(&log->journaled.needed_from, 0);
    return 0;
}

int log_journal__invalidate_later(struct partition_log *log, struct errmsg *msg)
{
    struct log_journal *j = journal_of(log->dir);
    if (log->loaded)
        log->loaded->journaled = (struct journaled_offsets){0};
    int rc = 0;
    if (j != NULL && has_entries(j, log)) {
        struct journal_entry e = entry_of(log, JOURNAL_INVALIDATION);
        uint8_t *at = NULL;
        mutex_lock(&j->lock);
        bool is_due = has_entries(j, log); // the journal may have been drained during the wait for its lock
        while (is_due && rc == 0 &&
               journal_ring_reserve(&j->ring, journal_entry_bytes(&e), 0, &at) == ERR_AGAIN)
            rc = write_record(log->dir, j->ring.tail, msg);
        if (is_due && rc == 0) {
            MUST(at != NULL);
            (void)journal_entry_encode(&e, at);
            journal_ring_add(&j->ring, journal_entry_bytes(&e));
            atomic_store(&j->last_invalidation, j->ring.open);
        }
        mutex_unlock(&j->lock);
    }
    atomic_store(&log->journaled.needed_from, 0);
    atomic_store(&log->journaled.last, 0);
    return rc;
}

int log_journal__sync_invalidations(struct log_dir *d, struct errmsg *msg)
{
    struct log_journal *j = journal_of(d);
    uint64_t last = j ? atomic_load(&j->last_invalidation) : 0;
    if (j == NULL || last == atomic_load(&j->invalidation_synced))
        return 0;
    int rc = log_journal_write(d, msg);
    if (rc == 0 || rc == ERR_NOTFOUND)
        rc = log_synced_sync(d, msg) ? ERR_IO : 0; // ERR_OFFLINE would say that nothing has changed
    if (rc == 0)
        atomic_store(&j->invalidation_synced, last); // a race can lower it, which costs one more sync
    return rc;
}

int log_journal__invalidate(struct partition_log *log, struct errmsg *msg)
{
    int rc = log_journal__invalidate_later(log, msg);
    return rc ? rc : log_journal__sync_invalidations(log->dir, msg);
}

void log_journal__detach(struct partition_log *log)
{
    if (log_journal_is_needed_by(log))
        atomic_store(&journal_of(log->dir)->pinned, true);
}

// ---- freeing ----------------------------------------------------------------------------------------------
void log_journal_fill(const struct log_dir *d, uint64_t *used, uint64_t *size)
{
    const struct log_journal *j = log_journal_exists(d) ? journal_of(d) : NULL;
    uint64_t tail = j ? atomic_load(&j->tail) : 0; // first, because both only rise
    *used = j ? atomic_load(&j->head) - tail : 0;
    *size = j ? atomic_load(&j->ring_bytes) : 0;
    *used = *used < *size ? *used : *size; // a new file may have come in between
}

bool log_journal_is_filling(const struct log_dir *d)
{
    struct log_journal *j = journal_of(d);
    if (log_journal_state(d) != JOURNAL_OPEN || atomic_load(&j->pinned) || log_dir__has_failed(d))
        return false;
    return atomic_load(&j->head) - atomic_load(&j->tail) + j->owed > j->ring.header.ring_bytes / 2;
}

// The new tail is the oldest needed entry. Only the group sync adds entries, so no need arises meanwhile.
//
// A log that is truncated once the journal is drained writes no invalidation. A crash before the file is gone
// must not replay its entries, so the last record of a drained journal frees all of them.
int log_journal_review(struct log_dir *d, struct errmsg *msg)
{
    enum journal_state state = log_journal_state(d);
    if (state != JOURNAL_OPEN && state != JOURNAL_DRAINING)
        return 0;
    struct log_journal *j = journal_of(d);
    uint64_t tail = atomic_load(&j->head);
    bool is_needed = false;
    mutex_lock(&d->mutex);
    LIST_FOR_EACH(it, &d->logs)
    {
        uint64_t from = atomic_load(&LIST_ENTRY(it, struct partition_log, link)->journaled.needed_from);
        tail = from != 0 && from < tail ? from : tail;
        is_needed |= from != 0;
    }
    uint64_t owed = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        const struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        owed += atomic_load(&log->journaled.last) >= tail ? invalidation_bytes(log) : 0;
    }
    bool is_pinned = atomic_load(&j->pinned);
    mutex_unlock(&d->mutex);
    bool ends = state == JOURNAL_DRAINING;
    if (is_pinned || (ends ? is_needed : tail <= atomic_load(&j->tail) + JOURNAL_BLOCK_BYTES))
        return 0;
    mutex_lock(&j->lock);
    int rc = ends && journal_ring_has_entries(&j->ring) ? write_record(d, j->ring.tail, msg) : 0;
    if (rc == 0)
        rc = write_record(d, ends ? j->ring.head : tail, msg);
    j->owed = owed;
    if (rc == 0 && ends)
        atomic_store(&j->state, JOURNAL_DRAINED);
    mutex_unlock(&j->lock);
    return rc;
}
