// SPDX-License-Identifier: Apache-2.0
// The shared-memory checkpoint: a header and one slot for each log, in memory that outlives the process.
#include "storage/dir/shm_checkpoint.h"

#include <stdio.h>
#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "storage/log/log_impl.h"
#include "storage/vfs_memory.h"

#define SHM_MAGIC 0x325449574652414bULL // changes with the layout
#define SLOTS_MAX (1U << 20)            // two for each log; only the pages in use take memory

// The process can die between any two stores, so their order matters and each is atomic.
struct shm_slot {
    _Atomic uint64_t key;       // of the log; 0: the slot is free
    _Atomic uint64_t topic;     // digest of its topic id; 0 not known
    _Atomic int64_t end;        // log end offset
    _Atomic leader_epoch epoch; // of the last batch; -1 not known
    uint32_t next_free;         // in a free slot, the number of the next one, from 1; 0 none
};

// A log's second slot has its list CRC (log_verdict.h). The key is 0, so release 0.3.0 skips it. `topic` is a
// digest of the log's name, `epoch` the CRC, `end` the base offset of the first segment or else
// LIST_CRC_UNKNOWN or LIST_CRC_NONE, and `next_free` the number of the log's other slot.

// Releases before 0.7.0 take any value but the first for the second.
enum shm_trust {
    SHM_TRUSTED,
    SHM_WRITE_FAILED,
    SHM_DAMAGE_FOUND, // by a start that has yet to compare the logs with the table
};

struct shm_table {
    uint64_t magic;
    _Atomic int64_t epoch; // broker epoch; -1: the table proves nothing yet
    _Atomic uint32_t count;
    _Atomic uint32_t trust; // enum shm_trust
    uint32_t first_free;
    struct shm_slot slots[];
};

static size_t table_bytes(uint32_t count)
{
    return sizeof(struct shm_table) + (size_t)count * sizeof(struct shm_slot);
}

static struct shm_table *table_of(struct log_dir *d)
{
    struct vfs_memory *memory = atomic_load(&d->shm);
    return memory ? memory->base : NULL;
}

// Similar names of different topics can have the same key, so only key and topic together identify a log.
// Release 0.3.0 reads and writes the same table, which is why the key stays as it is.
static uint64_t key_of(const struct partition_log *log)
{
    return hash_bytes_seeded(log->topic, strlen(log->topic), (uint64_t)log->partition) | 1;
}

static uint64_t topic_of(const struct partition_log *log)
{
    return bytes_load_be64(log->topic_id.b) ^ bytes_load_be64(log->topic_id.b + 8);
}

static uint64_t name_of(const struct partition_log *log)
{
    char name[LOG_DIR_NAME_BYTES];
    int len = snprintf(name, sizeof name, "%s-%d", log->topic, (int)log->partition);
    return hash_bytes(name, (size_t)len) | 1;
}

static bool is_table(const struct vfs_memory *memory)
{
    const struct shm_table *t = memory->base;
    return t->magic == SHM_MAGIC && t->count <= SLOTS_MAX && table_bytes(t->count) <= memory->size;
}

static bool has_failed_write(const struct shm_table *t)
{
    return t->trust != SHM_TRUSTED && t->trust != SHM_DAMAGE_FOUND;
}

// ---- the previous process ----
static uint64_t identity_of(uint64_t key, uint64_t topic)
{
    return key ^ topic;
}

// Whether the log has all noted writes. A restored copy in the same topic counts, as it has its own report.
static bool has_all_writes(struct partition_log *log, const struct shm_slot *noted)
{
    struct log_expected e = {.certainty = EXPECTED_AFTER_KILL, .last_epoch = noted->epoch, .end = noted->end};
    enum log_verdict verdict = plog__verdict(log, &e, 0);
    return (verdict != LOG_SHORT && verdict != LOG_DAMAGED) ||
           (log->adoption.kind == PLOG_COPIED_IN && noted->topic != 0);
}

static int compare_logs(struct log_dir *d, struct shm_table *t, struct errmsg *why)
{
    struct hmap slots;
    hmap_init(&slots, HMAP_U64);
    unsigned missing = 0; // slots with records that no log has taken
    for (struct shm_slot *s = t->slots; s < t->slots + t->count; s++) {
        if (s->key != 0)
            (void)hmap_put_u64(&slots, identity_of(s->key, s->topic), s);
        missing += s->key != 0 && s->end != 0;
    }
    int rc = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        const struct shm_slot *s = hmap_remove_u64(&slots, identity_of(key_of(log), topic_of(log)));
        s = s ? s : hmap_remove_u64(&slots, identity_of(key_of(log), 0));
        missing -= s && s->end != 0;
        if (rc == 0 && s && !has_all_writes(log, s))
            rc = err_set(why, ERR_CORRUPT, "%s-%d is damaged, or differs from what the last process wrote",
                         log->topic, (int)log->partition);
    }
    hmap_fini(&slots);
    return rc || missing == 0
               ? rc
               : err_set(why, ERR_CORRUPT, "a log is missing, or differs from what the last process wrote");
}

static int check(struct log_dir *d, const struct vfs_memory *memory, struct errmsg *why)
{
    struct shm_table *t = memory->base;
    if (!is_table(memory))
        return err_set(why, ERR_NOTFOUND, "the machine or container was restarted");
    int rc = has_failed_write(t) || d->had_failed_sync ? err_set(why, ERR_IO, "a write or sync had failed")
                                                       : compare_logs(d, t, why);
    if (rc == 0 && t->trust == SHM_DAMAGE_FOUND)
        rc = err_set(why, ERR_CORRUPT, "this start or an interrupted one has found a damaged log");
    if (rc)
        log_synced__distrust_flags(d);
    return rc;
}

static leader_epoch last_batch_epoch(const struct partition_log *log)
{
    return log->loaded ? epoch_cache_at(&log->loaded->epochs, plog__load(&log->end) - 1) : -1;
}

static struct vfs_memory *open_table(struct log_dir *d)
{
    char id[UUID_TEXT_BYTES];
    char name[UUID_TEXT_BYTES + 20];
    uuid_format(d->id, id);
    (void)snprintf(name, sizeof name, "%s-%llx", id,
                   (unsigned long long)hash_bytes(d->path, strlen(d->path)));
    struct vfs_memory *memory = NULL;
    if (d->fs->ops->open_memory)
        memory = d->fs->ops->open_memory(d->fs, name, table_bytes(SLOTS_MAX));
    if (memory && !memory->grow(memory, table_bytes(0))) {
        memory->remove(memory);
        memory = NULL;
    }
    return memory;
}

// Empties the table. A proof in it stays valid between any two of these stores.
static void empty_table(struct shm_table *t, broker_epoch intact)
{
    t->epoch = t->magic == SHM_MAGIC && t->epoch == intact ? intact : -1;
    t->count = 0;
    t->first_free = 0;
    t->magic = SHM_MAGIC;
    t->trust = SHM_TRUSTED;
    t->epoch = intact;
}

void shm_checkpoint__take_over_mark(struct log_dir *d)
{
    d->shm_early = uuid_is_zero(d->id) ? NULL : open_table(d);
    if (d->shm_early)
        empty_table(d->shm_early->base, d->intact);
}

void shm_checkpoint_recall(struct log_dir *d)
{
    if (log_dir_was_clean(d) || log_origin_is_other(d->origin) || d->had_failed_sync)
        return;
    d->shm_early = open_table(d);
    struct shm_table *t = d->shm_early && is_table(d->shm_early) ? d->shm_early->base : NULL;
    for (uint32_t i = 0; t && !has_failed_write(t) && i < t->count; i++) {
        struct shm_slot *s = &t->slots[i];
        if (s->key == 0 && s->topic != 0 && s->next_free > 0 && s->next_free <= t->count)
            (void)hmap_put_u64(&d->list_crcs, s->topic, s);
    }
}

void shm_checkpoint__claim(struct partition_log *log)
{
    const struct shm_slot *s = log->shm_crc = hmap_get_u64(&log->dir->list_crcs, name_of(log));
    if (!s)
        return;
    const struct shm_table *t = log->dir->shm_early->base;
    struct log_expected *e = &log->expected;
    e->end = t->slots[s->next_free - 1].end;
    e->last_epoch = t->slots[s->next_free - 1].epoch;
    if (s->end == LIST_CRC_UNKNOWN)
        return;
    e->certainty = EXPECTED_AFTER_KILL;
    e->list_crc = s->end < 0 ? LIST_CRC_NONE : (int64_t)(uint32_t)s->epoch;
    e->first = s->end < 0 ? 0 : s->end;
}

void shm_checkpoint__note_damage(const struct log_dir *d)
{
    struct shm_table *t = d->shm_early && is_table(d->shm_early) ? d->shm_early->base : NULL;
    if (t && t->trust == SHM_TRUSTED)
        t->trust = SHM_DAMAGE_FOUND;
}

int shm_checkpoint_start(struct log_dir *d, struct errmsg *why)
{
    hmap_clear(&d->list_crcs);
    struct vfs_memory *memory = d->shm_early ? d->shm_early : open_table(d);
    d->shm_early = NULL;
    if (!memory)
        return log_dir_was_clean(d) ? 0 : err_set(why, ERR_UNSUPPORTED, "/dev/shm cannot be used");
    struct shm_table *t = memory->base;
    int rc = log_dir_was_clean(d) ? 0 : check(d, memory, why);
    (void)log_synced__settle_flags(d, NULL); // an error takes the directory offline
    if (!log_dir_was_clean(d) && rc == 0)
        d->last_epoch = d->intact = atomic_load(&t->epoch);
    empty_table(t, d->intact);
    atomic_store(&d->shm, memory);
    if (log_dir__has_failed(d))
        shm_checkpoint__distrust(d);
    LIST_FOR_EACH(it, &d->logs)
    {
        shm_checkpoint__add(LIST_ENTRY(it, struct partition_log, link));
    }
    return rc;
}

broker_epoch shm_checkpoint_intact_epoch(const struct log_dir *d)
{
    return d->intact;
}

// ---- this process ----
void shm_checkpoint_set_epoch(struct log_dir *d, broker_epoch epoch)
{
    struct shm_table *t = table_of(d);
    d->last_epoch = epoch;
    if (t)
        t->epoch = epoch;
}

void shm_checkpoint__distrust(struct log_dir *d)
{
    struct shm_table *t = table_of(d);
    if (t)
        t->trust = SHM_WRITE_FAILED;
}

// NULL: there is no room, and the table is distrusted.
static struct shm_slot *take_slot(struct vfs_memory *memory)
{
    struct shm_table *t = memory->base;
    struct shm_slot *s = NULL;
    if (t->first_free > 0) {
        s = &t->slots[t->first_free - 1];
        t->first_free = s->next_free;
    } else if (t->count < SLOTS_MAX && memory->grow(memory, table_bytes(t->count + 1))) {
        s = &t->slots[t->count];
        s->key = s->topic = 0;
        t->count++;
    } else {
        t->trust = SHM_WRITE_FAILED;
    }
    return s;
}

static void free_slot(struct shm_table *t, struct shm_slot *s)
{
    s->key = 0;
    s->topic = 0;
    s->next_free = t->first_free;
    t->first_free = (uint32_t)(s - t->slots) + 1;
}

void shm_checkpoint__add(struct partition_log *log)
{
    struct vfs_memory *memory = atomic_load(&log->dir->shm);
    if (!memory || log->future || log->no_producers)
        return;
    const struct shm_table *t = memory->base;
    log->shm_end = take_slot(memory);
    log->shm_crc = log->shm_end ? take_slot(memory) : NULL;
    if (!log->shm_end)
        return;
    shm_checkpoint__note(log, last_batch_epoch(log));
    log->shm_end->key = key_of(log);
    if (!log->shm_crc)
        return;
    log->keeps_old_crc = false;
    shm_checkpoint__list_crc(log, log->on_disk ? plog__expected(log).list_crc : LIST_CRC_NONE);
    log->shm_crc->next_free = (uint32_t)(log->shm_end - t->slots) + 1;
    log->shm_crc->topic = name_of(log);
}

void shm_checkpoint__remove(struct partition_log *log)
{
    if (!log->shm_end)
        return;
    struct shm_table *t = table_of(log->dir);
    mutex_lock(&log->dir->mutex);
    if (log->shm_crc)
        free_slot(t, log->shm_crc);
    free_slot(t, log->shm_end);
    mutex_unlock(&log->dir->mutex);
    log->shm_end = log->shm_crc = NULL;
}

void shm_checkpoint__list_crc(struct partition_log *log, int64_t list_crc)
{
    if (!log->shm_crc || log->keeps_old_crc)
        return;
    log->shm_crc->end = list_crc < 0 ? list_crc : LIST_CRC_UNKNOWN;
    if (list_crc < 0)
        return;
    log->shm_crc->epoch = (leader_epoch)(uint32_t)list_crc;
    log->shm_crc->end = plog__expected(log).first;
}

void shm_checkpoint__note(struct partition_log *log, leader_epoch last)
{
    if (!log->shm_end)
        return;
    struct shm_slot *s = log->shm_end;
    if (atomic_load_explicit(&s->epoch, memory_order_relaxed) != last) // the old end is not in that epoch
        shm_checkpoint__suspend(log);
    atomic_store_explicit(&s->topic, topic_of(log), memory_order_release);
    atomic_store_explicit(&s->epoch, last, memory_order_release);
    atomic_store_explicit(&s->end, plog__load(&log->end), memory_order_release);
}

// Without an epoch, the slot would not fit a log that has grown when the process dies.
void shm_checkpoint__before_write(struct partition_log *log)
{
    if (log->shm_end && atomic_load_explicit(&log->shm_end->epoch, memory_order_relaxed) < 0)
        shm_checkpoint__note(log, last_batch_epoch(log));
}

void shm_checkpoint__suspend(struct partition_log *log)
{
    if (log->shm_end)
        atomic_store_explicit(&log->shm_end->end, 0, memory_order_release);
}

void shm_checkpoint__close(struct log_dir *d)
{
    struct vfs_memory *memory = atomic_exchange(&d->shm, NULL);
    if (!memory)
        memory = d->shm_early;
    if (memory)
        memory->remove(memory);
}
