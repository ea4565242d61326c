// SPDX-License-Identifier: Apache-2.0
// Lists the directories, lets each one's threads take its logs in turn, and collects the results.
#include "core/server/replica_manager/replica_recovery.h"

#include "core/base/mem.h"
#include "core/server/replica_manager/disk_stats.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/format/foreign.h"
#include "storage/journal/journal_replay.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_future.h"
#include "storage/dir/shm_checkpoint.h"

#define METADATA_TOPIC "__cluster_metadata" // belongs to the quorum
#define RECOVERED_LINES_MAX 100 // of a directory, for logs in which recovery found nothing to repair

struct found_log {
    char *name;                // "TOPIC-N"; mem_alloc
    struct uuid topic_id;      // zero unless the manifest has it
    struct log_extent extent;  // of what must be recovered
    struct partition_log *log; // NULL until it is open
    bool clean;                // it needs no scan
};

struct dir_recovery {
    struct replica_manager *m;
    unsigned index;              // of the directory
    struct log_dir *dir;         // NULL if it is not used
    struct dir_outcome *outcome; // written by the thread that sets `failed`
    struct found_log *logs;
    size_t count, cap;
    bool reads_logs;        // some log is not in a manifest
    atomic_size_t next;     // log to take in this phase
    atomic_uint recovered;  // logs that were scanned
    atomic_uint unfinished; // of those, the ones that ended in an unfinished write
    atomic_uint taken_over; // logs of other software
    atomic_bool has_copies; // some log was copied or moved in
    atomic_bool failed;
};

struct recovery {
    struct dir_recovery **threads; // the directory of each thread
    unsigned threads_count;
    void (*step)(struct dir_recovery *d, struct found_log *f);
};

// Takes the directory offline, because its next checkpoints would lack the logs that were not opened.
static void fail(struct dir_recovery *d, int err, const char *reason)
{
    if (!atomic_exchange(&d->failed, true))
        d->outcome->err = err_set(&d->outcome->why, err, "%s", reason);
    log_dir_offline(d->dir, "%s", reason);
}

static int note_entry(void *data, const struct log_dir_entry *e)
{
    struct dir_recovery *d = data;
    struct uuid moved_topic;
    if (e->kind == LOG_DIR_FUTURE && log_dir_identify_future(d->dir, e->name, &moved_topic))
        replica_note_interrupted_move(d->m, d->index, e->name, moved_topic, e->partition);
    if (e->kind == LOG_DIR_HELD) {
        struct errmsg why;
        (void)foreign_error(&why, FOREIGN_TIERED, e->name);
        log_error(d->m->env->log, "log", "the replica stays offline", "dir=%s reason=%s",
                  log_dir_path(d->dir), why.text);
    }
    if (e->kind != LOG_DIR_PARTITION || strcmp(e->topic, METADATA_TOPIC) == 0)
        return 0;
    if (d->count == d->cap) {
        d->cap = d->cap ? d->cap * 2 : 16;
        d->logs = mem_realloc(d->logs, d->cap * sizeof *d->logs);
    }
    d->logs[d->count++] =
        (struct found_log){.name = mem_strdup(e->name), .topic_id = e->topic_id, .clean = e->clean};
    d->reads_logs |= !e->from_manifest;
    return 0;
}

// Finds the partitions that were moved here from `from`, which would otherwise count as restored copies.
static void find_moved(struct dir_recovery *d, const struct dir_recovery *from)
{
    for (size_t i = 0; from != d && from->dir && i < d->count; i++) {
        struct found_log *f = &d->logs[i];
        if (log_dir_take_expected(d->dir, from->dir, f->name, &f->topic_id)) {
            f->clean = true;
            atomic_store(&d->has_copies, true);
        }
    }
}

static void measure_log(struct dir_recovery *d, struct found_log *f)
{
    if (!f->clean)
        f->extent = disk_stats_plan_recovery(d->m->env, d->index, f->name);
}

static void report(struct dir_recovery *d, const char *name, const struct plog_recovery *r)
{
    struct log_sink *log = d->m->env->log;
    unsigned before = r->scanned ? atomic_fetch_add(&d->recovered, 1) : 0;
    if (r->cut)
        log_warn(log, "log", r->unreadable ? "truncated a corrupt log" : "truncated the torn tail of a log",
                 "log=%s segment=%lld position=%llu bytes=%llu batches_after=%u kept_as=%s end_offset=%lld",
                 name, (long long)r->cut_segment, (unsigned long long)r->cut_pos,
                 (unsigned long long)r->cut_bytes, r->batches_after, r->kept_as, (long long)r->end_offset);
    else if (r->had_unfinished && atomic_fetch_add(&d->unfinished, 1) < RECOVERED_LINES_MAX)
        log_info(log, "log", "removed an unfinished write from the end of a log", "log=%s end_offset=%lld",
                 name, (long long)r->end_offset);
    else if (r->scanned && !r->had_unfinished && (before < RECOVERED_LINES_MAX || r->indexes_rebuilt > 0))
        log_info(log, "log", "log recovered", "log=%s end_offset=%lld indexes_rebuilt=%u", name,
                 (long long)r->end_offset, r->indexes_rebuilt);
    if (r->dropped)
        log_error(log, "log", "no space to keep the truncated records", "log=%s end_offset=%lld", name,
                  (long long)r->end_offset);
    if (r->below_start_bytes > 0)
        log_warn(log, "log", "the log ended below its start; its records are in cutoff files",
                 "log=%s bytes=%llu start_offset=%lld", name, (unsigned long long)r->below_start_bytes,
                 (long long)r->end_offset);
    if (r->metadata_missing && (r->end_offset > 0 || !r->scanned)) // else the log was just being created
        log_warn(log, "log", "partition.metadata was missing", "log=%s", name);
}

static void report_adoption(struct dir_recovery *d, const struct partition_log *log)
{
    enum plog_adoption_kind kind = plog_adoption(log).kind;
    if (kind == PLOG_COPIED_IN)
        atomic_store(&d->has_copies, true);
    if (kind == PLOG_COPIED_IN ||
        (kind == PLOG_TAKEN_OVER && atomic_fetch_add(&d->taken_over, 1) < RECOVERED_LINES_MAX))
        partition_log_adoption(d->m->env->log, log);
}

static void open_log(struct dir_recovery *d, struct found_log *f, bool alone)
{
    char topic[250];
    enum log_dir_kind kind;
    struct log_config defaults;
    log_config_defaults(&defaults); // the image's configuration follows
    defaults.flush_messages = 1;    // until then, the log keeps its durability flag
    struct plog_recovery found = {0};
    struct plog_open_args args = {.topic = topic,
                                  .topic_id = f->topic_id,
                                  .config = log_config_new(&defaults),
                                  .existing = true,
                                  .clean = f->clean,
                                  .intact_below = -1,
                                  .report = &found};
    (void)log_dir_parse_name(f->name, topic, &args.partition, &kind);
    struct errmsg why = {""};
    int err = plog_open(d->dir, &args, &f->log, &why);
    log_config_unref(args.config);
    if (err == 0 || found.cut) // the next attempt finds no trace of a cut
        report(d, f->name, &found);
    if (err == 0)
        report_adoption(d, f->log);
    if (err == 0) {
        disk_stats_recovered(d->m->env, d->index, f->extent);
    } else if (alone || (err != ERR_NOSPACE && err != ERR_BUSY)) { // other threads may have used them up
        log_error(d->m->env->log, "log", "log cannot be opened", "log=%s reason=%s", f->name, why.text);
        err_prefix(&why, "%s", f->name);
        fail(d, err, why.text);
    }
}

static void open_beside_others(struct dir_recovery *d, struct found_log *f)
{
    open_log(d, f, false);
}

static void take_logs(void *data, unsigned thread)
{
    const struct recovery *r = data;
    struct dir_recovery *d = r->threads[thread];
    for (size_t i; !atomic_load(&d->failed) && (i = atomic_fetch_add(&d->next, 1)) < d->count;)
        r->step(d, &d->logs[i]);
}

static void run_phase(struct recovery *r, struct node *node,
                      void (*step)(struct dir_recovery *d, struct found_log *f))
{
    r->step = step;
    for (unsigned i = 0; i < r->threads_count; i++)
        atomic_store(&r->threads[i]->next, 0);
    node_run_parallel(node, "recovery", r->threads_count, take_logs, r);
}

static void store(struct dir_recovery *d, struct found_log *f)
{
    struct replica_manager *m = d->m;
    struct stored_log *s = mem_alloc(sizeof *s);
    *s = (struct stored_log){.name = f->name, .log = f->log, .dir = d->index};
    s->twin = hmap_put(&m->stored, slice_str(s->name), s);
    if (s->twin != NULL) // a directory that was away is back: the image will tell which of them counts
        log_error(m->env->log, "log", "partition is in two log directories", "log=%s dirs=%s,%s", s->name,
                  log_dir_path(m->dirs[s->twin->dir].dir), log_dir_path(d->dir));
    (void)atomic_fetch_add(&m->dirs[d->index].partitions, 1);
}

static void replay_journal(struct dir_recovery *d)
{
    struct log_sink *log = d->m->env->log;
    const char *path = log_dir_path(d->dir);
    struct journal_replayed r;
    struct errmsg why = {""};
    int err = journal_replay(d->dir, &r, &why);
    if (r.damage.text[0])
        log_error(log, "log",
                  "the journal cannot be read whole; records that only it had are lost unless another "
                  "replica has them",
                  "dir=%s reason=\"%s\"", path, r.damage.text);
    if (r.logs > 0)
        log_info(log, "log", "replayed the journal", "dir=%s logs=%u bytes=%llu", path, r.logs,
                 (unsigned long long)r.bytes);
    if (r.aside_logs > 0)
        log_warn(
            log, "log",
            "set aside records of the journal that do not continue their logs; see 'kraft-admin log-dirs'",
            "dir=%s logs=%u bytes=%llu", path, r.aside_logs, (unsigned long long)r.aside_bytes);
    if (err != 0) {
        err_prefix(&why, "cannot replay the journal");
        fail(d, err, why.text);
    }
}

// Whether the durability flags prove that the crash took no acknowledged record from the logs that are here.
// One that a crash has left empty and without its topic id cannot be matched with its flag.
static bool has_proof(const struct dir_recovery *d)
{
    bool proves = log_synced_flag_epoch(d->dir) >= 0;
    for (const struct found_log *f = d->logs; f < d->logs + d->count && proves; f++)
        proves = log_synced_has_valid_flag(f->log) ||
                 (uuid_is_zero(plog_topic_id(f->log)) && plog_end_offset(f->log) == 0);
    return proves;
}

// Opens the logs that no thread has, and hands all of them to the manager.
static void finish(struct dir_recovery *d, mono_us began)
{
    for (struct found_log *f = d->logs; f < d->logs + d->count && !d->failed; f++)
        if (!f->log)
            open_log(d, f, true);
    if (!d->failed)
        replay_journal(d);
    for (struct found_log *f = d->logs; f < d->logs + d->count; f++) {
        if (f->log) {
            store(d, f);
        } else {
            disk_stats_recovered(d->m->env, d->index, f->extent);
            mem_free(f->name);
        }
    }
    if (d->failed)
        return;
    log_dir_find_losses(d->dir);
    if (d->has_copies) // after a crash, the old checkpoints would hide their records again
        (void)log_dir_checkpoint(d->dir, NULL);
    struct errmsg why;
    int err = shm_checkpoint_start(d->dir, &why);
    log_dir_loaded(d->dir);
    if (d->recovered > 0 && err != 0 && !has_proof(d))
        log_warn(d->m->env->log, "log", "the last stop may have lost records that were not flushed",
                 "dir=%s reason=\"%s\"", log_dir_path(d->dir), why.text);
    if (d->recovered > 0)
        log_info(d->m->env->log, "log", "recovered a log directory", "dir=%s logs=%u ms=%llu",
                 log_dir_path(d->dir), atomic_load(&d->recovered),
                 (unsigned long long)(node_clock(d->m->env->node) - began) / 1000);
}

void replica_recover_all(struct replica_manager *m, struct dir_outcome *outcomes)
{
    struct node *node = m->env->node;
    mono_us began = node_clock(node);
    unsigned per_dir = m->env->recovery_threads;
    struct dir_recovery *dirs = mem_calloc(m->dirs_count, sizeof *dirs);
    struct recovery r = {.threads = mem_calloc(m->dirs_count * per_dir + 1, sizeof(struct dir_recovery *))};
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct dir_recovery *d = &dirs[i];
        *d = (struct dir_recovery){.m = m, .index = i, .outcome = &outcomes[i]};
        d->dir = outcomes[i].err == 0 ? m->dirs[i].dir : NULL;
        if (d->dir)
            shm_checkpoint_recall(d->dir);
        struct errmsg why = {""};
        int err = d->dir ? log_dir_list(d->dir, note_entry, d, &why) : 0;
        if (err != 0)
            fail(d, err, why.text);
        for (size_t k = 0; d->reads_logs && k < per_dir && k < d->count; k++)
            r.threads[r.threads_count++] = d;
    }
    for (unsigned i = 0; i < m->dirs_count; i++)
        for (unsigned from = 0; dirs[i].reads_logs && from < m->dirs_count; from++)
            find_moved(&dirs[i], &dirs[from]);
    run_phase(&r, node, measure_log);
    run_phase(&r, node, open_beside_others);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (dirs[i].dir)
            finish(&dirs[i], began);
    for (unsigned i = 0; i < m->dirs_count; i++)
        mem_free(dirs[i].logs);
    mem_free(r.threads);
    mem_free(dirs);
}
