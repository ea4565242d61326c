// SPDX-License-Identifier: Apache-2.0
// Sizes, creates and removes the file of a journal.
#include "storage/journal/journal_life.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "storage/journal/journal_impl.h"
#include "storage/small_file.h"

#define VOLUME_SHARE 32             // a journal takes at most one such part of its volume,
#define NEW_ROOM_SHARE 4            // a new one such a part of the room for records,
#define KEPT_ROOM_SHARE 2           // and it goes when it has such a part
#define GROWTH_MIN 4                // a smaller gain is not worth a new file
#define USEFUL_BYTES_MIN (1U << 20) // a smaller one would be full at once, unless somebody has asked for it

enum journal_state log_journal_state(const struct log_dir *d)
{
    const struct log_journal *j = journal_of(d);
    return j ? atomic_load(&j->state) : JOURNAL_ABSENT;
}

// ---- the size ---------------------------------------------------------------------------------------------
static uint64_t file_bytes(const struct log_dir *d)
{
    return log_journal_exists(d) ? JOURNAL_BLOCK_BYTES + atomic_load(&journal_of(d)->ring_bytes) : 0;
}

// What records could take if there were no journal.
static uint64_t room_without_it(const struct log_dir *d, uint64_t available)
{
    uint64_t room = available + file_bytes(d);
    return room > d->keep_free_bytes && !log_dir_is_full(d) ? room - d->keep_free_bytes : 0;
}

// A file system without a size counts as endless.
static uint64_t look_at_volume(struct log_dir *d, uint64_t *total)
{
    uint64_t available = 0;
    if (log_dir_space(d, &available, total) != 0)
        available = *total = INT64_MAX;
    atomic_store(&d->available_seen, available);
    return room_without_it(d, available);
}

static uint64_t bytes_for(uint64_t room, uint64_t total, uint64_t bytes_max)
{
    uint64_t bytes =
        total / VOLUME_SHARE < room / NEW_ROOM_SHARE ? total / VOLUME_SHARE : room / NEW_ROOM_SHARE;
    if (bytes >= bytes_max)
        return bytes_max;
    return bytes >= USEFUL_BYTES_MIN ? bytes : 0;
}

uint64_t log_journal_suitable_bytes(struct log_dir *d, uint64_t bytes_max)
{
    uint64_t total = 0, room = look_at_volume(d, &total);
    return bytes_for(room, total, bytes_max);
}

// The metadata log is none.
static bool has_replica(struct log_dir *d)
{
    bool has = false;
    mutex_lock(&d->mutex);
    LIST_FOR_EACH(it, &d->logs)
    {
        has = !LIST_ENTRY(it, struct partition_log, link)->no_producers;
        if (has)
            break;
    }
    mutex_unlock(&d->mutex);
    return has;
}

uint64_t log_journal_due_bytes(struct log_dir *d, uint64_t bytes_max)
{
    return log_journal_exists(d) || has_replica(d) ? 0 : log_journal_suitable_bytes(d, bytes_max);
}

bool log_journal_suits(struct log_dir *d, uint64_t bytes_max)
{
    uint64_t total = 0, room = look_at_volume(d, &total);
    return file_bytes(d) <= room / KEPT_ROOM_SHARE &&
           bytes_for(room, total, bytes_max) < GROWTH_MIN * file_bytes(d);
}

bool log_journal_may_be_in_the_way(const struct log_dir *d)
{
    return file_bytes(d) > room_without_it(d, atomic_load(&d->available_seen)) / KEPT_ROOM_SHARE;
}

// ---- the states -------------------------------------------------------------------------------------------
static int fail(struct log_dir *d, int rc, const char *what, struct errmsg *msg)
{
    if (rc != ERR_NOSPACE && rc != ERR_BUSY)
        log_dir_offline(d, "cannot %s %s/" JOURNAL_NAME ": %s", what, d->path, err_text(rc));
    return err_set(msg, rc, "cannot %s %s/" JOURNAL_NAME ": %s", what, d->path, err_text(rc));
}

static void take_ring(struct log_dir *d, const struct journal_ring *ring)
{
    struct log_journal *j = journal_of(d);
    if (j == NULL) {
        j = mem_zalloc(sizeof *j);
        mutex_init(&j->lock, LOCK_JOURNAL);
    }
    mutex_lock(&j->lock);
    j->ring = *ring;
    j->owed = 0;
    atomic_store(&j->salt, ring->header.salt);
    atomic_store(&j->ring_bytes, ring->header.ring_bytes);
    atomic_store(&j->head, ring->head);
    atomic_store(&j->tail, ring->tail);
    atomic_store(&j->written, 0);
    atomic_store(&j->last_invalidation, 0);
    atomic_store(&j->invalidation_synced, 0);
    atomic_store(&j->state, JOURNAL_ANNOUNCING);
    mutex_unlock(&j->lock);
    atomic_store(&d->journal, j);
}

int log_journal_create(struct log_dir *d, uint64_t bytes, uint64_t salt, struct errmsg *msg)
{
    if (log_journal_exists(d))
        return 0;
    struct journal_header header = {salt | 1, (bytes / JOURNAL_BLOCK_BYTES - 1) * JOURNAL_BLOCK_BYTES};
    struct journal_ring ring;
    int rc = log_dir_is_offline(d)
                 ? ERR_OFFLINE
                 : journal_ring_create(&ring, d->fs, d->path, header, log_journal__position(d));
    if (rc)
        return fail(d, rc, "create", msg);
    take_ring(d, &ring);
    rc = log_synced_sync(d, msg);
    if (rc == 0)
        atomic_store(&journal_of(d)->state, JOURNAL_OPEN);
    return rc;
}

void log_journal_drain(struct log_dir *d)
{
    MUST(log_journal_state(d) == JOURNAL_OPEN);
    atomic_store(&journal_of(d)->state, JOURNAL_DRAINING);
    log_dir__forget_room(d);
}

bool log_journal_check_file(struct log_dir *d)
{
    const struct log_journal *j = journal_of(d);
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    log_dir__path(d, JOURNAL_NAME, path);
    int rc = d->fs->ops->stat(d->fs, path, &st);
    bool is_other =
        rc == 0 && (st.size != file_bytes(d) || (j->ring.inode != 0 && st.inode != j->ring.inode));
    if (rc != ERR_NOTFOUND && !is_other)
        return true;
    atomic_store(&d->journal_was_damaged, true);
    log_journal_drain(d);
    return false;
}

bool log_journal_was_damaged(const struct log_dir *d)
{
    return atomic_load(&d->journal_was_damaged);
}

// The name need not go durably. A file that a power cut brings back is empty, and no start expects it.
int log_journal_remove(struct log_dir *d, struct errmsg *msg)
{
    if (log_journal_state(d) != JOURNAL_DRAINED)
        return 0;
    struct log_journal *j = journal_of(d);
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, JOURNAL_NAME, path);
    int rc = log_synced__forget_journal(d, NULL); // first, or the missing journal would be damage
    if (rc == 0)
        rc = small_file_remove(d->fs, path, NULL);
    if (rc)
        return fail(d, rc, "remove", msg);
    mutex_lock(&j->lock);
    journal_ring_close(&j->ring);
    mutex_unlock(&j->lock);
    atomic_store(&j->state, JOURNAL_ABSENT);
    return 0;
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
