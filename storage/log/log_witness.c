// SPDX-License-Identifier: Apache-2.0
// The notes of log ends: a header and one slot for each log, in memory that outlives the process.
#include "storage/log/log_witness.h"

#include <stdio.h>
#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "storage/log/log_impl.h"
#include "storage/vfs_memory.h"

#define WITNESS_MAGIC 0x325449574652414bULL // a new layout needs a new one
#define SLOTS_MAX (1U << 20)                // two for each log; only the pages in use take memory

// The process can die between any two stores, so their order matters and each is atomic.
struct witness_slot {
    _Atomic uint64_t key;       // of the log; 0: the slot is free
    _Atomic uint64_t topic;     // digest of its topic id; 0 not known
    _Atomic int64_t end;        // log end offset
    _Atomic leader_epoch epoch; // of the last batch; -1 not known
    uint32_t next_free;         // in a free slot, the number of the next one, from 1; 0 none
};

// Each log has a second slot for its stamp (log_verdict.h). Its key is 0, so release 0.3.0 skips it. `topic`
// is a digest of the log's name, `epoch` the stamp, `end` the base offset of the first segment or else
// LOG_STAMP_UNKNOWN or LOG_STAMP_NONE, and `next_free` the number of the log's other slot.

struct witness_table {
    uint64_t magic;
    _Atomic int64_t epoch; // broker epoch; -1: the notes prove nothing yet
    _Atomic uint32_t count;
    _Atomic uint32_t is_void;
    uint32_t first_free;
    struct witness_slot slots[];
};

static size_t table_bytes(uint32_t count)
{
    return sizeof(struct witness_table) + (size_t)count * sizeof(struct witness_slot);
}

static struct witness_table *table_of(struct log_dir *d)
{
    struct vfs_memory *memory = atomic_load(&d->witness);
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
    const struct witness_table *t = memory->base;
    return t->magic == WITNESS_MAGIC && t->count <= SLOTS_MAX && table_bytes(t->count) <= memory->size;
}

// ---- the previous process ----
static uint64_t identity_of(uint64_t key, uint64_t topic)
{
    return key ^ topic;
}

// A copy in the same topic is reported by itself. One of another topic may be of an older disk.
static bool has_all_writes(struct partition_log *log, const struct witness_slot *noted)
{
    struct log_expected e = {.certainty = EXPECTED_AFTER_KILL, .last_epoch = noted->epoch, .end = noted->end};
    enum log_verdict verdict = plog__verdict(log, &e, 0);
    return (verdict != LOG_SHORT && verdict != LOG_DAMAGED) ||
           (log->adoption.kind == PLOG_COPIED_IN && noted->topic != 0);
}

static int compare_logs(struct log_dir *d, struct witness_table *t, struct errmsg *why)
{
    struct hmap slots;
    hmap_init(&slots, HMAP_U64);
    unsigned missing = 0; // slots with records that no log has taken
    for (struct witness_slot *s = t->slots; s < t->slots + t->count; s++) {
        if (s->key != 0)
            (void)hmap_put_u64(&slots, identity_of(s->key, s->topic), s);
        missing += s->key != 0 && s->end != 0;
    }
    int rc = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        const struct witness_slot *s = hmap_remove_u64(&slots, identity_of(key_of(log), topic_of(log)));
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
    struct witness_table *t = memory->base;
    if (!is_table(memory))
        return err_set(why, ERR_NOTFOUND, "the machine or container was restarted");
    int rc = t->is_void || d->in_doubt ? err_set(why, ERR_IO, "a write or sync had failed")
                                       : compare_logs(d, t, why);
    if (rc)
        log_synced__distrust_promises(d);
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

// A proof that the table holds stays valid between any two of these stores.
static void empty_table(struct witness_table *t, broker_epoch intact)
{
    t->epoch = t->magic == WITNESS_MAGIC && t->epoch == intact ? intact : -1;
    t->count = 0;
    t->first_free = 0;
    t->magic = WITNESS_MAGIC;
    t->is_void = false;
    t->epoch = intact;
}

void log_witness__take_over_mark(struct log_dir *d)
{
    d->witness_early = uuid_is_zero(d->id) ? NULL : open_table(d);
    if (d->witness_early)
        empty_table(d->witness_early->base, d->intact);
}

void log_witness_recall(struct log_dir *d)
{
    if (log_dir_was_clean(d) || log_origin_is_other(d->origin) || d->in_doubt)
        return;
    d->witness_early = open_table(d);
    struct witness_table *t = d->witness_early && is_table(d->witness_early) ? d->witness_early->base : NULL;
    for (uint32_t i = 0; t && !t->is_void && i < t->count; i++) {
        struct witness_slot *s = &t->slots[i];
        if (s->key == 0 && s->topic != 0 && s->next_free > 0 && s->next_free <= t->count)
            (void)hmap_put_u64(&d->stamps, s->topic, s);
    }
}

void log_witness__claim(struct partition_log *log)
{
    const struct witness_slot *s = log->stamp = hmap_get_u64(&log->dir->stamps, name_of(log));
    if (!s)
        return;
    const struct witness_table *t = log->dir->witness_early->base;
    struct log_expected *e = &log->expected;
    e->end = t->slots[s->next_free - 1].end;
    e->last_epoch = t->slots[s->next_free - 1].epoch;
    if (s->end == LOG_STAMP_UNKNOWN)
        return;
    e->certainty = EXPECTED_AFTER_KILL;
    e->stamp = s->end < 0 ? LOG_STAMP_NONE : (int64_t)(uint32_t)s->epoch;
    e->first = s->end < 0 ? 0 : s->end;
}

int log_witness_start(struct log_dir *d, struct errmsg *why)
{
    hmap_clear(&d->stamps);
    struct vfs_memory *memory = d->witness_early ? d->witness_early : open_table(d);
    d->witness_early = NULL;
    if (!memory)
        return log_dir_was_clean(d) ? 0 : err_set(why, ERR_UNSUPPORTED, "/dev/shm cannot be used");
    struct witness_table *t = memory->base;
    int rc = log_dir_was_clean(d) ? 0 : check(d, memory, why);
    (void)log_synced__settle_promises(d, NULL); // an error takes the directory offline
    if (!log_dir_was_clean(d) && rc == 0)
        d->intact = d->last_epoch = t->epoch;
    empty_table(t, d->intact);
    atomic_store(&d->witness, memory);
    if (log_dir__has_failed(d))
        log_witness__void(d);
    LIST_FOR_EACH(it, &d->logs)
    {
        log_witness__add(LIST_ENTRY(it, struct partition_log, link));
    }
    return rc;
}

broker_epoch log_witness_intact_epoch(const struct log_dir *d)
{
    return d->intact;
}

// ---- this process
// -------------------------------------------------------------------------------------------
void log_witness_set_epoch(struct log_dir *d, broker_epoch epoch)
{
    struct witness_table *t = table_of(d);
    d->last_epoch = epoch;
    if (t)
        t->epoch = epoch;
}

void log_witness__void(struct log_dir *d)
{
    struct witness_table *t = table_of(d);
    if (t)
        t->is_void = true;
}

// NULL: there is no room, and the table is void.
static struct witness_slot *take_slot(struct vfs_memory *memory)
{
    struct witness_table *t = memory->base;
    struct witness_slot *s = NULL;
    if (t->first_free > 0) {
        s = &t->slots[t->first_free - 1];
        t->first_free = s->next_free;
    } else if (t->count < SLOTS_MAX && memory->grow(memory, table_bytes(t->count + 1))) {
        s = &t->slots[t->count];
        s->key = s->topic = 0;
        t->count++;
    } else {
        t->is_void = true;
    }
    return s;
}

static void free_slot(struct witness_table *t, struct witness_slot *s)
{
    s->key = 0;
    s->topic = 0;
    s->next_free = t->first_free;
    t->first_free = (uint32_t)(s - t->slots) + 1;
}

void log_witness__add(struct partition_log *log)
{
    struct vfs_memory *memory = atomic_load(&log->dir->witness);
    if (!memory || log->future || log->no_producers)
        return;
    const struct witness_table *t = memory->base;
    log->witness = take_slot(memory);
    log->stamp = log->witness ? take_slot(memory) : NULL;
    if (!log->witness)
        return;
    log_witness__note(log, last_batch_epoch(log));
    log->witness->key = key_of(log);
    if (!log->stamp)
        return;
    log->stamp_held = false;
    log_witness__stamp(log, log->on_disk ? plog__expected(log).stamp : LOG_STAMP_NONE);
    log->stamp->next_free = (uint32_t)(log->witness - t->slots) + 1;
    log->stamp->topic = name_of(log);
}

void log_witness__remove(struct partition_log *log)
{
    if (!log->witness)
        return;
    struct witness_table *t = table_of(log->dir);
    mutex_lock(&log->dir->mutex);
    if (log->stamp)
        free_slot(t, log->stamp);
    free_slot(t, log->witness);
    mutex_unlock(&log->dir->mutex);
    log->witness = log->stamp = NULL;
}

void log_witness__stamp(struct partition_log *log, int64_t stamp)
{
    if (!log->stamp || log->stamp_held)
        return;
    log->stamp->end = stamp < 0 ? stamp : LOG_STAMP_UNKNOWN;
    if (stamp < 0)
        return;
    log->stamp->epoch = (leader_epoch)(uint32_t)stamp;
    log->stamp->end = plog__expected(log).first;
}

void log_witness__note(struct partition_log *log, leader_epoch last)
{
    if (!log->witness)
        return;
    struct witness_slot *s = log->witness;
    if (atomic_load_explicit(&s->epoch, memory_order_relaxed) != last) // the old end is not in that epoch
        log_witness__suspend(log);
    atomic_store_explicit(&s->topic, topic_of(log), memory_order_release);
    atomic_store_explicit(&s->epoch, last, memory_order_release);
    atomic_store_explicit(&s->end, plog__load(&log->end), memory_order_release);
}

// Without an epoch, the note would not fit a log that has grown when the process dies.
void log_witness__before_write(struct partition_log *log)
{
    if (log->witness && atomic_load_explicit(&log->witness->epoch, memory_order_relaxed) < 0)
        log_witness__note(log, last_batch_epoch(log));
}

void log_witness__suspend(struct partition_log *log)
{
    if (log->witness)
        atomic_store_explicit(&log->witness->end, 0, memory_order_release);
}

void log_witness__close(struct log_dir *d)
{
    struct vfs_memory *memory = atomic_exchange(&d->witness, NULL);
    if (!memory)
        memory = d->witness_early;
    if (memory)
        memory->remove(memory);
}
