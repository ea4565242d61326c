// SPDX-License-Identifier: Apache-2.0
// The file of the sync checkpoint: slots that are overwritten in place.
//
// A slot has 32 bytes, so none spans two sectors. One with a wrong checksum is free.
//    0  16  key: XXH3-128 of topic id, partition and topic name. In the first slot it is 1, and was 0 in
//           release 0.4.0, which thus trusts no flag that depends on a journal it does not read
//   16   8  the recovery point; in the first slot, the broker epoch that the flags stand for
//   24   4  the durability flag: 1 or 0; in the first slot, whether that registration had begun to stop
//   28   4  CRC-32C of the bytes before it
// The journal's slot has its salt and last invalidation as the key, then its head and the number 2.
#include "storage/dir/log_synced.h"

#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "core/base/lock_rank.h"
#include "core/base/log_digest.h"
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

#define SLOT_BYTES 32
#define VALUE_AT 16
#define FLAG_AT 24
#define CRC_AT 28
#define OF_JOURNAL 2 // in the place of the durability flag
#define FIRST_SLOT (&(struct synced_entry){.key.b[15] = 1})

struct slot_value {
    int64_t number;
    bool flag;
};

struct synced_entry {
    struct uuid key;
    uint64_t pos;              // in the file
    struct slot_value written; // last
    struct slot_value ceiling; // the most that the disk may hold, until sync number `synced_by` has ended
    uint64_t synced_by;        // the first sync that begins after the last write; UINT64_MAX if that failed
    struct slot_value found;   // at the start
    bool claimed;              // by a log
    struct synced_entry *next_free;
};

// The directory's mutex guards `entries`, `free` and `size`. A claimed entry belongs to its log.
struct synced_file {
    struct vfs_file *file; // NULL: it is not needed, or there was no room for it
    struct hmap entries;   // by key
    struct synced_entry *free;
    uint64_t size;                     // with the slots that were handed out
    broker_epoch flag_epoch;           // as found at the start; -1 none, or the flags are distrusted
    bool had_begun_stop;               // as found at the start
    bool has_broken_epoch;             // the first slot still has the epoch of distrusted flags
    _Atomic broker_epoch epoch;        // for the first slot; -1 none yet
    _Atomic broker_epoch epoch_synced; // in that slot, by this process; -1 none
    atomic_bool has_flags;             // without flags, the first slot is not needed
    atomic_bool unsynced;
    _Atomic uint64_t syncs_begun, syncs_ended; // the numbers of the last ones; a failed one does not end
    struct mutex syncing;                      // also guards the next two
    struct journal_checkpoint journal;         // as found at the start, or written last
    uint64_t journal_pos;                      // in the file; 0 none yet
    _Atomic uint64_t journal_head;             // that of `journal`, or a later one that found no room
};

// ---- slots ------------------------------------------------------------------------------------------------
static struct uuid key_of(const struct partition_log *log)
{
    return log_digest(log->topic_id, log->partition, slice_str(log->topic));
}

static void encode(uint8_t *slot, struct uuid key, struct slot_value value)
{
    memcpy(slot, &key, sizeof key);
    bytes_store_be64(slot + VALUE_AT, (uint64_t)value.number);
    bytes_store_be32(slot + FLAG_AT, value.flag);
    bytes_store_be32(slot + CRC_AT, crc32c(slot, CRC_AT));
}

static bool decode(const uint8_t *slot, struct uuid *key, struct slot_value *value)
{
    memcpy(key, slot, sizeof *key);
    value->number = (int64_t)bytes_load_be64(slot + VALUE_AT);
    value->flag = bytes_load_be32(slot + FLAG_AT) == 1;
    return bytes_load_be32(slot + CRC_AT) == crc32c(slot, CRC_AT) && value->number >= 0;
}

static int write_at(struct synced_file *f, uint64_t pos, void *bytes, size_t len)
{
    int rc = f->file->fs->ops->pwritev(f->file, &(struct iovec){bytes, len}, 1, pos);
    atomic_store(&f->unsynced, true);
    return rc;
}

static int write_slot(struct log_dir *d, uint64_t pos, uint8_t *slot)
{
    int rc = write_at(d->synced, pos, slot, SLOT_BYTES);
    if (rc && rc != ERR_NOSPACE) // a full disk only leaves the slot outdated
        log_dir_offline(d, "cannot write %s/" LOG_SYNCED_NAME ": %s", d->path, err_text(rc));
    return rc;
}

// Any sync of the file counts, so that many logs that lower their slots need only one.
static struct slot_value most_on_disk(const struct synced_file *f, const struct synced_entry *entry)
{
    return atomic_load(&f->syncs_ended) >= entry->synced_by ? entry->written : entry->ceiling;
}

static int write_entry(struct log_dir *d, struct synced_entry *entry, struct slot_value value)
{
    uint8_t slot[SLOT_BYTES];
    encode(slot, entry->key, value);
    entry->ceiling = most_on_disk(d->synced, entry);
    if (value.number > entry->ceiling.number)
        entry->ceiling.number = value.number;
    entry->ceiling.flag |= value.flag;
    if (value.flag && !atomic_load(&d->synced->has_flags))
        atomic_store(&d->synced->has_flags, true);
    int rc = write_slot(d, entry->pos, slot);
    if (rc == 0)
        entry->written = value;
    entry->synced_by = rc == 0 ? atomic_load(&d->synced->syncs_begun) + 1 : UINT64_MAX;
    return rc;
}

static struct journal_checkpoint decode_journal(const uint8_t *slot)
{
    return (struct journal_checkpoint){.salt = bytes_load_be64(slot),
                                       .last_invalidation = bytes_load_be64(slot + 8),
                                       .head = bytes_load_be64(slot + VALUE_AT)};
}

// Under `syncing`.
static int write_journal_slot(struct log_dir *d, struct journal_checkpoint entry)
{
    struct synced_file *f = d->synced;
    if (f->journal_pos == 0) {
        mutex_lock(&d->mutex);
        f->journal_pos = f->size;
        f->size += SLOT_BYTES;
        mutex_unlock(&d->mutex);
    }
    uint8_t slot[SLOT_BYTES];
    bytes_store_be64(slot, entry.salt);
    bytes_store_be64(slot + 8, entry.last_invalidation);
    bytes_store_be64(slot + VALUE_AT, entry.head);
    bytes_store_be32(slot + FLAG_AT, OF_JOURNAL);
    bytes_store_be32(slot + CRC_AT, crc32c(slot, CRC_AT));
    atomic_store(&f->journal_head, entry.head);
    int rc = f->file ? write_slot(d, f->journal_pos, slot) : 0;
    if (rc == 0)
        f->journal = entry;
    return rc;
}

// Under the directory's mutex.
static struct synced_entry *add_entry(struct synced_file *f, struct uuid key)
{
    struct synced_entry *entry = f->free;
    uint64_t pos = entry ? entry->pos : f->size;
    if (entry) {
        f->free = entry->next_free;
    } else {
        entry = mem_alloc(sizeof *entry);
        f->size += SLOT_BYTES;
    }
    *entry = (struct synced_entry){.key = key, .pos = pos};
    (void)hmap_put_uuid(&f->entries, key, entry);
    return entry;
}

// A slot that cannot be erased stays for the next log with its key, which then lowers it.
static void erase_entry(struct log_dir *d, struct synced_entry *entry)
{
    struct synced_file *f = d->synced;
    bool erased = !log_dir_is_offline(d) && write_entry(d, entry, (struct slot_value){.number = -1}) == 0;
    mutex_lock(&d->mutex);
    entry->claimed = entry->found.flag = false;
    if (erased) {
        (void)hmap_remove_uuid(&f->entries, entry->key);
        entry->next_free = f->free;
        f->free = entry;
    }
    mutex_unlock(&d->mutex);
}

// ---- the file ---------------------------------------------------------------------------------------------
static void take_slots(struct synced_file *f, uint8_t *bytes, size_t len)
{
    struct uuid key;
    struct slot_value value;
    if (decode(bytes, &key, &value) && uuid_is_reserved(key)) {
        f->flag_epoch = value.number;
        f->had_begun_stop = value.flag;
    }
    for (; f->size + SLOT_BYTES <= len; f->size += SLOT_BYTES) {
        uint8_t *slot = bytes + f->size;
        bool is_intact = decode(slot, &key, &value);
        if (is_intact && bytes_load_be32(slot + FLAG_AT) == OF_JOURNAL) {
            f->journal = decode_journal(slot);
            f->journal_pos = f->size;
            continue;
        }
        struct synced_entry *entry = mem_alloc(sizeof *entry);
        if (is_intact && hmap_get_uuid(&f->entries, key) == NULL) {
            *entry = (struct synced_entry){
                .key = key, .pos = f->size, .written = value, .ceiling = value, .found = value};
            (void)hmap_put_uuid(&f->entries, key, entry);
            if (value.flag)
                atomic_store(&f->has_flags, true);
        } else {
            *entry = (struct synced_entry){.pos = f->size, .next_free = f->free};
            f->free = entry;
            memset(slot, 0, SLOT_BYTES);
        }
    }
}

// The page cache may have a lower value than the disk, so what is kept is written and synced once more.
static int keep_old_file(struct log_dir *d, const char *path, uint8_t *bytes, size_t len)
{
    struct synced_file *f = d->synced;
    int rc = d->fs->ops->open(d->fs, path, VFS_WRITE, &f->file, NULL);
    if (rc)
        return rc;
    take_slots(f, bytes, len);
    rc = write_at(f, 0, bytes, f->size);
    if (rc == 0)
        rc = plog__sync(f->file);
    atomic_store(&f->unsynced, false);
    return rc;
}

static int begin_new_file(struct log_dir *d, const char *path)
{
    struct synced_file *f = d->synced;
    if (f->file)
        vfs_file_unref(f->file);
    f->file = NULL;
    int rc = small_file_remove(d->fs, path, NULL);
    if (rc == 0)
        rc = d->fs->ops->open(d->fs, path, VFS_WRITE | VFS_CREATE, &f->file, NULL);
    if (rc == 0) // a sync of the file does not cover its name
        rc = d->fs->ops->sync_dir(d->fs, d->path);
    return rc == ERR_NOSPACE ? 0 : rc;
}

int log_synced__open(struct log_dir *d, struct errmsg *msg)
{
    struct synced_file *f = d->synced = mem_zalloc(sizeof *f);
    hmap_init(&f->entries, HMAP_UUID);
    mutex_init(&f->syncing, LOCK_LOG_DIR_SYNCED);
    f->size = SLOT_BYTES;
    f->flag_epoch = -1;
    f->epoch = f->epoch_synced = -1;
    if (d->metadata_only)
        return 0;
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_SYNCED_NAME, path);
    char *bytes = NULL;
    size_t len = 0;
    bool kept = !log_origin_is_other(d->origin) && small_file_read(d->fs, path, &bytes, &len, NULL) == 0 &&
                len >= SLOT_BYTES;
    int rc = kept ? keep_old_file(d, path, (uint8_t *)bytes, len) : 0;
    mem_free(bytes);
    if (!kept || rc == ERR_NOSPACE)
        rc = begin_new_file(d, path);
    return rc ? err_set(msg, rc, "cannot write %s: %s", path, err_text(rc)) : 0;
}

// Whether a flagged log has never had records. A log gets its files with its first records.
static bool is_of_empty_log(const struct synced_file *f, const struct synced_entry *entry)
{
    return !entry->claimed && entry->found.flag && entry->found.number == 0 && f->flag_epoch >= 0;
}

static void drop_unclaimed(struct log_dir *d, bool of_empty_logs)
{
    struct synced_file *f = d->synced;
    struct synced_entry *unclaimed = NULL;
    size_t at = 0;
    mutex_lock(&d->mutex);
    for (const struct hmap_slot *slot; f->file && (slot = hmap_next(&f->entries, &at)) != NULL;) {
        struct synced_entry *entry = slot->value;
        if (!entry->claimed && (of_empty_logs || !is_of_empty_log(f, entry))) {
            entry->next_free = unclaimed;
            unclaimed = entry;
        }
    }
    mutex_unlock(&d->mutex);
    if (!unclaimed)
        return;
    while (unclaimed) {
        struct synced_entry *entry = unclaimed;
        unclaimed = entry->next_free;
        erase_entry(d, entry);
    }
    (void)log_synced_sync(d, NULL);
}

void log_synced__drop_unclaimed(struct log_dir *d)
{
    drop_unclaimed(d, false);
}

void log_synced_drop_unknown(struct log_dir *d)
{
    drop_unclaimed(d, true);
}

bool log_synced__has_flags(const struct log_dir *d)
{
    return atomic_load(&d->synced->has_flags);
}

bool log_synced_lacks_epoch(const struct log_dir *d)
{
    const struct synced_file *f = d->synced;
    return f->file && atomic_load(&f->has_flags) && atomic_load(&f->epoch) != atomic_load(&f->epoch_synced);
}

bool log_synced_is_due(const struct log_dir *d)
{
    return atomic_load(&d->synced->unsynced) || log_synced_lacks_epoch(d) ||
           log_journal__checkpoint(d).head > atomic_load(&d->synced->journal_head);
}

int log_synced_sync(struct log_dir *d, struct errmsg *msg)
{
    struct synced_file *f = d->synced;
    mutex_lock(&f->syncing); // a sync under way may cover the caller's write
    bool writes_epoch = log_synced_lacks_epoch(d);
    broker_epoch epoch = atomic_load(&f->epoch);
    if (writes_epoch)
        (void)write_entry(d, FIRST_SLOT, (struct slot_value){.number = epoch});
    struct journal_checkpoint journal = log_journal__checkpoint(d);
    if (journal.salt != 0 && memcmp(&journal, &f->journal, sizeof journal) != 0)
        (void)write_journal_slot(d, journal);
    uint64_t number = atomic_fetch_add(&f->syncs_begun, 1) + 1;
    int rc = atomic_exchange(&f->unsynced, false) && f->file ? plog__sync(f->file) : 0;
    if (rc) {
        log_dir__note_failed_sync(d);
        log_dir_offline(d, "cannot sync %s/" LOG_SYNCED_NAME ": %s", d->path, err_text(rc));
    }
    if (!log_dir__has_failed(d))
        atomic_store(&f->syncs_ended, number);
    if (writes_epoch)
        atomic_store(&f->epoch_synced, epoch);
    mutex_unlock(&f->syncing);
    if (log_dir__has_failed(d))
        return err_set(msg, rc ? rc : ERR_OFFLINE, "%s is offline: %s", d->path, log_dir_offline_reason(d));
    return 0;
}

struct journal_checkpoint log_synced__journal(const struct log_dir *d)
{
    return d->synced->journal;
}

int log_synced__forget_journal(struct log_dir *d, struct errmsg *msg)
{
    struct synced_file *f = d->synced;
    mutex_lock(&f->syncing);
    int rc = f->journal.salt != 0 ? write_journal_slot(d, (struct journal_checkpoint){0}) : 0;
    mutex_unlock(&f->syncing);
    return rc ? err_set(msg, rc, "cannot write %s/" LOG_SYNCED_NAME ": %s", d->path, err_text(rc))
              : log_synced_sync(d, msg);
}

void log_synced__stop(struct log_dir *d)
{
    struct synced_file *f = d->synced;
    bool is_needed = false;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&f->entries, &at)) != NULL;) {
        const struct synced_entry *entry = slot->value;
        is_needed |= entry->written.flag;
    }
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_SYNCED_NAME, path);
    if (!is_needed)
        (void)small_file_remove(d->fs, path, NULL);
}

void log_synced__close(struct log_dir *d)
{
    struct synced_file *f = d->synced;
    if (!f)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&f->entries, &at)) != NULL;)
        mem_free(slot->value);
    hmap_fini(&f->entries);
    while (f->free) {
        struct synced_entry *entry = f->free;
        f->free = entry->next_free;
        mem_free(entry);
    }
    if (f->file)
        vfs_file_unref(f->file);
    mutex_fini(&f->syncing);
    mem_free(f);
}

// ---- durability flags -------------------------------------------------------------------------------------
void log_synced_set_epoch(struct log_dir *d, broker_epoch epoch)
{
    atomic_store(&d->synced->epoch, epoch); // the caller must not wait for the disk
}

broker_epoch log_synced_flag_epoch(const struct log_dir *d)
{
    return d->synced->flag_epoch;
}

void log_synced_note_stop(struct log_dir *d)
{
    struct synced_file *f = d->synced;
    mutex_lock(&f->syncing);
    broker_epoch epoch = atomic_load(&f->epoch_synced);
    if (epoch >= 0 && !log_dir_is_offline(d))
        (void)write_entry(d, FIRST_SLOT, (struct slot_value){.number = epoch, .flag = true});
    mutex_unlock(&f->syncing);
    (void)log_synced_sync(d, NULL); // a failure takes the directory offline
}

bool log_synced_had_begun_stop(const struct log_dir *d)
{
    return d->synced->had_begun_stop;
}

void log_synced__distrust_flags(struct log_dir *d)
{
    d->synced->has_broken_epoch |= d->synced->flag_epoch >= 0;
    d->synced->flag_epoch = -1;
}

bool log_synced_has_valid_flag(const struct partition_log *log)
{
    return log->has_valid_flag && log_synced_flag_epoch(log->dir) >= 0;
}

int log_synced__settle_flags(struct log_dir *d, struct errmsg *msg)
{
    struct synced_file *f = d->synced;
    bool withdraws = f->has_broken_epoch && f->file;
    if (withdraws)
        (void)write_entry(d, FIRST_SLOT, (struct slot_value){.number = -1});
    f->has_broken_epoch = false;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        log->has_valid_flag = log_synced_has_valid_flag(log) &&
                              plog_end_offset(log) >= log_synced__found(log) &&
                              log->adoption.kind == PLOG_NOT_ADOPTED;
        if (log->may_set_flag && !log->has_valid_flag) {
            log->may_set_flag = false;
            log_synced__note(log);
            withdraws = true;
        }
    }
    return withdraws ? log_synced_sync(d, msg) : 0;
}

void log_synced_each_kept(struct log_dir *d, void (*each)(void *data, struct uuid topic, partition_id index),
                          void *data)
{
    mutex_lock(&d->mutex);
    LIST_FOR_EACH(it, &d->logs)
    {
        const struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        if (log_synced_has_valid_flag(log))
            each(data, log->topic_id, log->partition);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->synced->entries, &at)) != NULL;) {
        const struct synced_entry *entry = slot->value;
        if (is_of_empty_log(d->synced, entry))
            each(data, entry->key, LOG_DIGEST_PARTITION);
    }
    mutex_unlock(&d->mutex);
}

void log_synced_follows(struct partition_log *log)
{
    if (log->may_set_flag && !atomic_load(&log->awaits_truncation))
        return;
    log->may_set_flag = true;
    plog__end_announcement(log);
    log_synced__note(log);
}

// What earlier crashes took must be accounted for: by the election of this log, or by its catching up before
// it can be elected. After a power cut of all brokers, the controller may elect a follower that is not back
// yet.
static bool can_set_flag(const struct partition_log *log)
{
    log_offset durable = plog_durable_offset(log);
    return log->may_set_flag && log->config->flush_messages == 1 &&
           (durable >= log->flushes_each_from || durable >= plog__load(&log->end));
}

// ---- one log ----------------------------------------------------------------------------------------------
static bool obtain_entry(struct partition_log *log, bool create)
{
    struct synced_file *f = log->dir->synced;
    if (log->synced || log->future || log->no_producers || uuid_is_zero(log->topic_id))
        return log->synced != NULL;
    struct uuid key = key_of(log);
    mutex_lock(&log->dir->mutex);
    log->synced = hmap_get_uuid(&f->entries, key);
    if (!log->synced && create)
        log->synced = add_entry(f, key);
    if (log->synced)
        log->synced->claimed = true;
    mutex_unlock(&log->dir->mutex);
    return log->synced != NULL;
}

static void inherit_flag(struct partition_log *log)
{
    log->has_valid_flag = obtain_entry(log, false) && log->synced->found.flag;
    log->may_set_flag = log->has_valid_flag;
}

void log_synced__claim(struct partition_log *log)
{
    inherit_flag(log);
    if (log->synced && log->synced->written.number > plog__load(&log->recovery))
        plog__store(&log->recovery, log->synced->written.number);
}

void log_synced__opened(struct partition_log *log)
{
    inherit_flag(log);
    log->flushes_each_from = log->has_valid_flag ? 0 : plog__load(&log->end);
}

log_offset log_synced__found(const struct partition_log *log)
{
    return log->synced ? log->synced->found.number : 0;
}

static struct slot_value value_of(const struct partition_log *log)
{
    return (struct slot_value){.number = plog__recovery_to_store(log), .flag = can_set_flag(log)};
}

static bool is_writable(const struct log_dir *d)
{
    return d->synced->file && !log_dir_is_offline(d);
}

void log_synced__note(struct partition_log *log)
{
    if (log->flushes_each_from > plog__load(&log->end)) // it was truncated
        log->flushes_each_from = plog__load(&log->end);
    struct slot_value value = value_of(log);
    bool is_news = value.flag || value.number > plog__load(&log->recovery_on_disk);
    if (!is_writable(log->dir) || !(log->synced || (is_news && obtain_entry(log, true))))
        return;
    if (value.number != log->synced->written.number || value.flag != log->synced->written.flag)
        (void)write_entry(log->dir, log->synced, value);
}

void log_synced__suspend(struct partition_log *log)
{
    if (log->synced && is_writable(log->dir))
        (void)write_entry(log->dir, log->synced, (struct slot_value){.flag = log->synced->written.flag});
}

void log_synced__remove(struct partition_log *log)
{
    if (log->synced && log->dir->synced->file)
        erase_entry(log->dir, log->synced);
    log->synced = NULL;
}

static bool says_too_much(const struct partition_log *log, struct slot_value value)
{
    return value.number > plog__load(atomic_load(&log->awaits_truncation) ? &log->watermark : &log->end) ||
           (value.flag && log->config->flush_messages != 1);
}

bool log_synced__is_ahead(const struct partition_log *log)
{
    const struct synced_entry *entry = log->synced; // each append asks, and the first test is the cheaper one
    return entry && says_too_much(log, entry->ceiling) &&
           says_too_much(log, most_on_disk(log->dir->synced, entry));
}

int log_synced__lower(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    while (log_synced__is_ahead(log)) { // the config may change while the lock is released
        struct slot_value value = value_of(log);
        int rc = log->dir->synced->file ? write_entry(log->dir, log->synced, value) : 0;
        if (rc)
            return err_set(msg, rc, "cannot write %s/" LOG_SYNCED_NAME ": %s", log->dir->path, err_text(rc));
        if (!log->dir->synced->file)
            log->synced->written = log->synced->ceiling = value;
        plog__release(log, lock);
        rc = log_synced_sync(log->dir, msg);
        plog__reacquire(log, lock);
        if (rc)
            return rc;
    }
    return 0;
}
