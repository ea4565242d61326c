// SPDX-License-Identifier: Apache-2.0
// Decides what a log may sync through the journal, and how much of the journal is still needed.
//
// The ring keeps room for an invalidation of every log with entries, so no invalidation waits for a flush.
#include "storage/journal/log_journal.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/journal/journal_ring.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_deleted_files.h"
#include "storage/small_file.h"

#define ENTRIES_IN_RING_MIN 8     // limits an entry in a small journal
#define UNUSED_BYTES_MAX 512      // at the end of a lap, in front of an invalidation
#define KEPT_BYTES_MAX (8U << 10) // beyond that, reading the segment costs little for each byte
#define FREE_JOURNALS_MIN 2       // the disk must have room for this many

struct log_journal {
    uint64_t salt, ring_bytes; // the ring's
    struct mutex lock;         // for `ring` and `owed`; held during a write
    struct journal_ring ring;
    uint64_t owed;                        // at least the bytes to invalidate each log that has entries
    _Atomic uint64_t head, tail;          // the ring's, for other threads
    _Atomic uint64_t written;             // the head, once there is a record; else 0
    _Atomic uint64_t last_invalidation;   // position of the last record with an invalidation; 0 none
    _Atomic uint64_t invalidation_synced; // the same, once record and sync checkpoint are durable
    atomic_bool pinned;                   // a log with needed entries has gone, so no space is freed
    bool lacks_file;                      // the file is lost, so no entries are taken; for the group sync
};

static struct log_journal *journal_of(const struct log_dir *d)
{
    return atomic_load(&d->journal);
}

// ---- the file ---------------------------------------------------------------------------------------------
bool log_journal_exists(const struct log_dir *d)
{
    return journal_of(d) != NULL;
}

static bool has_room_for(struct log_dir *d, uint64_t bytes)
{
    uint64_t available = 0;
    uint64_t total = 0;
    return !log_dir_is_full(d) && (log_dir_room(d, &available, &total) != 0 ||
                                   available >= d->keep_free_bytes + FREE_JOURNALS_MIN * bytes);
}

int log_journal_create(struct log_dir *d, uint64_t bytes, uint64_t salt, struct errmsg *msg)
{
    if (log_journal_exists(d))
        return 0;
    struct journal_header header = {salt | 1, (bytes / JOURNAL_BLOCK_BYTES - 1) * JOURNAL_BLOCK_BYTES};
    struct journal_ring ring;
    int rc = log_dir_is_offline(d) ? ERR_OFFLINE : 0;
    if (rc == 0)
        rc = has_room_for(d, bytes) ? journal_ring_create(&ring, d->fs, d->path, header) : ERR_NOSPACE;
    if (rc) {
        if (rc != ERR_NOSPACE && rc != ERR_BUSY)
            log_dir_offline(d, "cannot create %s/" JOURNAL_NAME ": %s", d->path, err_text(rc));
        return err_set(msg, rc, "cannot create %s/" JOURNAL_NAME ": %s", d->path, err_text(rc));
    }
    struct log_journal *j = mem_alloc(sizeof *j);
    *j = (struct log_journal){.salt = header.salt,
                              .ring_bytes = header.ring_bytes,
                              .ring = ring,
                              .head = ring.head,
                              .tail = ring.tail};
    mutex_init(&j->lock, LOCK_JOURNAL);
    atomic_store(&d->journal, j);
    return log_synced_sync(d, msg); // from now on, a start notices a missing journal
}

bool log_journal_check_file(struct log_dir *d)
{
    struct log_journal *j = journal_of(d);
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    log_dir__path(d, JOURNAL_NAME, path);
    int rc = d->fs->ops->stat(d->fs, path, &st);
    bool is_other = rc == 0 && (st.size != JOURNAL_BLOCK_BYTES + j->ring.header.ring_bytes ||
                                (j->ring.inode != 0 && st.inode != j->ring.inode));
    if (rc == ERR_NOTFOUND || is_other) {
        j->lacks_file = true;
        atomic_store(&d->journal_was_damaged, true);
    }
    return !j->lacks_file;
}

bool log_journal_was_damaged(const struct log_dir *d)
{
    return atomic_load(&d->journal_was_damaged);
}

int log_journal__remove(struct log_dir *d, struct errmsg *msg)
{
    static const char *const names[] = {JOURNAL_NAME, JOURNAL_0_4_NAME, JOURNAL_0_4_README_NAME};
    log_journal__close(d);
    int rc = log_synced__forget_journal(d, msg); // first, or the missing journal would be damage
    for (size_t i = 0; i < sizeof names / sizeof *names && rc == 0; i++) {
        char path[LAYOUT_PATH_BYTES];
        log_dir__path(d, names[i], path);
        rc = small_file_remove(d->fs, path, msg);
    }
    if (rc == 0 && (rc = d->fs->ops->sync_dir(d->fs, d->path)) != 0)
        (void)err_set(msg, rc, "cannot sync the directory %s: %s", d->path, err_text(rc));
    return rc;
}

void log_journal__close(struct log_dir *d)
{
    struct log_journal *j = atomic_exchange(&d->journal, NULL);
    if (j == NULL)
        return;
    journal_ring_close(&j->ring);
    mutex_fini(&j->lock);
    mem_free(j);
}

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
    const struct log_journal *j = journal_of(d);
    if (j == NULL)
        return (struct journal_checkpoint){0};
    return (struct journal_checkpoint){j->salt, atomic_load(&j->written), atomic_load(&j->last_invalidation)};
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
static bool may_sync(const struct partition_log *log, log_offset from)
{
    const struct segment *s = plog__active(log);
    return s->base <= from && !s->cut_unsynced && !log->future && !log->no_producers &&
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

static bool read_batches(struct partition_log *log, uint64_t pos, uint8_t *to)
{
    struct segment *s = plog__active(log);
    const struct journal_kept *k = &log->loaded->kept;
    struct plog_range range = {.pos = pos, .len = s->size - pos};
    if (k->len >= range.len && k->generation == log->loaded->generation) {
        memcpy(to, k->batches + k->len - range.len, range.len);
        return true;
    }
    if (plog__open(log, s, &range.file, NULL) != 0)
        return false;
    int rc = plog_range_copy(&range, to);
    plog_range_release(&range);
    return rc == 0;
}

static bool copy_batches(struct partition_log *log, log_offset from, uint64_t pos, uint8_t *to)
{
    log_offset end = -1;
    return read_batches(log, pos, to) &&
           journal_batches_are_sound(slice_of(to, plog__active(log)->size - pos), &end) &&
           batch_base_offset(to) == from && end == plog_end_offset(log);
}

// Under the journal's lock.
static enum journal_step add_entry(struct log_journal *j, struct partition_log *log, log_offset from,
                                   uint64_t pos)
{
    const struct segment *s = plog__active(log);
    struct journal_entry e =
        entry_of(log, log->metadata == METADATA_UNSYNCED ? JOURNAL_FIRST_BATCHES : JOURNAL_BATCHES);
    e.epoch_before = epoch_cache_at(&log->loaded->epochs, from - 1);
    e.batches.len = s->size - pos;
    uint64_t owed = j->owed + (has_entries(j, log) ? 0 : invalidation_bytes(log));
    uint8_t *at;
    int rc = journal_ring_reserve(&j->ring, journal_entry_bytes(&e), owed + UNUSED_BYTES_MAX, &at);
    if (rc == ERR_AGAIN)
        return JOURNAL_WRITE_FIRST;
    if (rc || !copy_batches(log, from, pos, journal_entry_encode(&e, at)))
        return JOURNAL_BYPASS;
    journal_ring_add(&j->ring, journal_entry_bytes(&e));
    j->owed = owed;
    if (!log_journal_is_needed_by(log))
        atomic_store(&log->journaled.needed_from, j->ring.head);
    atomic_store(&log->journaled.last, j->ring.open);
    struct journaled_offsets *o = &log->loaded->journaled;
    *o = (struct journaled_offsets){
        .end = plog_end_offset(log), .written = o->written, .segment = s->base, .pos = s->size};
    return JOURNAL_ADDED;
}

static enum journal_step add_log(struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    if (s == NULL || log_dir_is_offline(log->dir))
        return JOURNAL_BYPASS;
    const struct journaled_offsets *o = &log->loaded->journaled;
    bool continues = o->end > plog_recovery_point(log);
    log_offset from = continues ? o->end : plog_recovery_point(log);
    if (from >= plog_end_offset(log))
        return JOURNAL_ADDED;
    uint64_t pos = continues && o->segment == s->base ? o->pos : s->synced;
    if (!may_sync(log, from) || pos >= s->size || s->size - pos > JOURNAL_SYNC_BYTES_MAX)
        return JOURNAL_BYPASS;
    struct log_journal *j = journal_of(log->dir);
    if (j == NULL)
        return JOURNAL_MISSING;
    if (j->lacks_file || s->size - pos > j->ring.header.ring_bytes / ENTRIES_IN_RING_MIN)
        return JOURNAL_BYPASS;
    mutex_lock(&j->lock);
    enum journal_step step = add_entry(j, log, from, pos);
    mutex_unlock(&j->lock);
    return step;
}

enum journal_step log_journal_add(struct partition_log *log)
{
    enum journal_step step = add_log(log);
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
    else if (covered && began > atomic_load(&log->journaled.needed_from))
        atomic_store(&log->journaled.needed_from, began);
}

// The fallback is a sync of the file system, which needs neither space for side files nor a descriptor.
int log_journal__flush(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = log_journal_is_needed_by(log) ? plog__flush_all(log, lock, msg) : 0;
    if ((rc != ERR_NOSPACE && rc != ERR_BUSY) || log_dir_sync_all(log->dir, NULL) != 0)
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
        while (rc == 0 && journal_ring_reserve(&j->ring, journal_entry_bytes(&e), 0, &at) == ERR_AGAIN)
            rc = write_record(log->dir, j->ring.tail, msg);
        if (rc == 0) {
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
    const struct log_journal *j = journal_of(d);
    uint64_t tail = j ? atomic_load(&j->tail) : 0; // first, because both only rise
    *used = j ? atomic_load(&j->head) - tail : 0;
    *size = j ? j->ring_bytes : 0;
}

bool log_journal_is_filling(const struct log_dir *d)
{
    struct log_journal *j = journal_of(d);
    if (j == NULL || atomic_load(&j->pinned) || log_dir__has_failed(d))
        return false;
    return atomic_load(&j->head) - atomic_load(&j->tail) + j->owed > j->ring.header.ring_bytes / 2;
}

// Replaces a lost file that no log needs. Without room the journal stays out of use.
static int renew_file(struct log_dir *d, struct errmsg *msg)
{
    struct log_journal *j = journal_of(d);
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, JOURNAL_NAME, path);
    if (log_dir_is_offline(d) || !log_dir_is_mounted(d) || !has_room_for(d, j->ring.header.ring_bytes))
        return 0;
    mutex_lock(&j->lock);
    int rc = journal_ring_renew(&j->ring, d->path);
    if (rc == 0) {
        j->owed = 0;
        rc = write_record(d, j->ring.tail, msg); // or the file would end before its sync checkpoint
    }
    mutex_unlock(&j->lock);

    j->lacks_file = rc != 0;
    if (rc && rc != ERR_NOSPACE && rc != ERR_BUSY)
        log_dir_offline(d, "cannot create %s: %s", path, err_text(rc));
    return rc ? err_set(msg, rc, "cannot create %s: %s", path, err_text(rc)) : 0;
}

// The new tail is the oldest needed entry. Only the group sync adds entries, so no need arises meanwhile.
int log_journal_review(struct log_dir *d, struct errmsg *msg)
{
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
    bool frees = tail > atomic_load(&j->tail) + JOURNAL_BLOCK_BYTES && !atomic_load(&j->pinned);
    is_needed |= atomic_load(&j->pinned);
    mutex_unlock(&d->mutex);
    if (j->lacks_file)
        return is_needed ? 0 : renew_file(d, msg);
    if (!frees)
        return 0;
    mutex_lock(&j->lock);
    int rc = write_record(d, tail, msg);
    j->owed = owed;
    mutex_unlock(&j->lock);
    return rc;
}
