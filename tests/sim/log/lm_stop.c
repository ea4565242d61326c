// SPDX-License-Identifier: Apache-2.0
// Stops of the process and of the machine, the start after them, and what the books make of what is found.
#include <stdio.h>
#include <string.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/journal/journal_replay.h"
#include "storage/layout.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"
#include "tests/sim/log/lm_life.h"

static const char *const stop_names[LM_STOPS] = {
    "clean stop",        "clean stop, then the machine stops",          "kill",
    "the machine stops", "the machine stops, nothing unsynced is left",
};

// ---- producers after a start or a truncation --------------------------------------------------------------
// Of the batches a snapshot has only the last one, so the log may remember fewer.
static bool matches(const struct lm_producer *p, const struct producer_entry *e)
{
    if (!e)
        return !p->known || p->loose;
    if (!p->known)
        return p->loose;
    if (e->producer_epoch != p->epoch || e->txn_first_offset != p->txn_first ||
        e->coordinator_epoch != p->coordinator_epoch || e->last_timestamp != p->last_time)
        return p->loose;
    if (e->batches_count > p->count || (e->batches_count == 0) != (p->count == 0))
        return p->loose;
    for (int i = 1; i <= e->batches_count; i++) {
        const struct producer_batch_meta *x = &e->batches[e->batches_count - i],
                                         *y = &p->batches[p->count - i];
        if (x->last_sequence != y->last_sequence || x->last_offset != y->last_offset ||
            x->offset_delta != y->offset_delta)
            return p->loose;
    }
    return true;
}

int lm_first_mismatch(struct producer_states *all, const struct lm_producer *p)
{
    for (int i = 0; i < LM_PRODUCERS; i++)
        if (!matches(&p[i], producer_states_find(all, lm_producer_id(i))))
            return i;
    return -1;
}

// The first use reads a log; where the one call that was to fail is among them, the next try must do.
static int lm_load(struct lm_life *f, int k, struct errmsg *msg)
{
    uint64_t before = vfs_faulty_failed(f->disk);
    int rc = plog_load(f->logs[k], msg);
    if (rc == 0 || vfs_faulty_failed(f->disk) == before)
        return rc;
    vfs_faulty_heal(f->disk);
    f->turn = 0;
    f->fatal = false;
    return plog_load(f->logs[k], msg);
}

// The log has made its producers' state anew: from a snapshot and the batches behind it, or where that was
// lost from the batches that are left.
void lm_adopt_producers(struct lm_life *f, int k, bool unclean)
{
    struct lm_book *b = &f->books[k];
    struct errmsg msg = {""};
    int rc = lm_load(f, k, &msg);
    struct producer_states *all = rc ? NULL : plog_producers(f->logs[k]);
    LM_CHECK(f->run, "producer-state-equal", all != NULL, "log %d cannot be loaded: %s", k, msg.text);
    lm_book_replay(b, b->history, b->producers);
    int wrong = lm_first_mismatch(all, b->producers);
    if (wrong >= 0 && unclean) {
        struct lm_producer left[LM_PRODUCERS];
        log_offset first = b->end;
        (void)lm_bases(f, k, &first, 1);
        lm_book_replay(b, first, left);
        if (lm_first_mismatch(all, left) < 0) {
            memcpy(b->producers, left, sizeof(left));
            b->history = first;
            wrong = -1;
        }
    }
    if (wrong >= 0) {
        const struct lm_producer *p = &b->producers[wrong];
        const struct producer_entry *e = producer_states_find(all, lm_producer_id(wrong));
        lm_fail(
            f->run, "producer-state-equal",
            "log %d, made anew: producer %lld: known %d epoch %d, %d batches up to %lld, transaction from "
            "%lld, coordinator %d, time %lld; the log says %d, epoch %d, %d batches up to %lld, "
            "transaction from %lld, coordinator %d, time %lld",
            k, (long long)lm_producer_id(wrong), p->known, p->epoch, p->count,
            p->count ? (long long)p->batches[p->count - 1].last_offset : -1, (long long)p->txn_first,
            (int)p->coordinator_epoch, (long long)p->last_time, e != NULL, e ? e->producer_epoch : -1,
            e ? e->batches_count : 0,
            e && e->batches_count ? (long long)e->batches[e->batches_count - 1].last_offset : -1,
            e ? (long long)e->txn_first_offset : -1, e ? (int)e->coordinator_epoch : -1,
            e ? (long long)e->last_timestamp : -1);
    }
    for (int i = 0; i < LM_PRODUCERS; i++) {
        struct lm_producer *p = &b->producers[i];
        const struct producer_entry *e = producer_states_find(all, lm_producer_id(i));
        *p = (struct lm_producer){
            .loose = p->loose, .txn_first = -1, .coordinator_epoch = -1, .last_time = -1};
        if (!e)
            continue;
        p->known = true;
        p->epoch = e->producer_epoch;
        p->count = e->batches_count;
        memcpy(p->batches, e->batches, sizeof(p->batches));
        p->txn_first = e->txn_first_offset;
        p->coordinator_epoch = e->coordinator_epoch;
        p->last_time = e->last_timestamp;
    }
    b->decided_from = b->end;
}

// ---- what is found after a stop that was not clean --------------------------------------------------------
static struct lm_batch *known(struct lm_book *b, const uint8_t *bytes, size_t size)
{
    for (unsigned i = 0; i < b->maybe_count; i++)
        if (lm_batch_same(b->maybe[i], bytes, size))
            return b->maybe[i];
    return NULL;
}

struct found {
    struct lm_batch **list;
    unsigned count;
};

// Walks the log: first batches of the book, then perhaps some that may have come back.
static void take_bytes(struct lm_life *f, int k, struct slice bytes, struct found *out, bool *parted,
                       unsigned at, log_offset must_have)
{
    struct lm_book *b = &f->books[k];
    struct batch_iter it = batch_iter_of(bytes);
    while (batch_iter_next(&it)) {
        size_t size = batch_size(it.batch);
        log_offset base = batch_base_offset(it.batch);
        LM_CHECK(f->run, "recovery-is-a-prefix", batch_check_crc(it.batch, NULL) == 0,
                 "log %d: batch %lld has a wrong checksum", k, (long long)base);
        struct lm_batch *x = NULL;
        if (!*parted && at + out->count < b->in_count &&
            lm_batch_same(b->in[at + out->count], it.batch, size))
            x = b->in[at + out->count];
        if (!x) {
            *parted = true;
            x = known(b, it.batch, size);
            LM_CHECK(f->run, "acked-is-durable", base >= must_have,
                     "log %d: batch %lld is not the one that was on disk; all below %lld was", k,
                     (long long)base, (long long)must_have);
        }
        LM_CHECK(f->run, "recovery-is-a-prefix", x != NULL,
                 "log %d: batch %lld..%lld of epoch %d was never written there, or cut off for good", k,
                 (long long)base, (long long)batch_last_offset(it.batch), (int)batch_leader_epoch(it.batch));
        out->list[out->count++] = x;
    }
    LM_CHECK(f->run, "recovery-is-a-prefix", it.err == 0 && it.rest.len == 0, "log %d: no whole batches", k);
}

static void read_found(struct lm_life *f, int k, struct found *out, unsigned at, log_offset must_have)
{
    struct partition_log *log = f->logs[k];
    log_offset from = plog_start_offset(log), end = plog_end_offset(log), next = -1;
    bool parted = false;
    while (from < end) {
        struct plog_read_args args = {.offset = from, .bound = end, .max_bytes = 3000, .min_one = true};
        struct plog_range r;
        struct errmsg msg = {""};
        int rc = plog_read(log, &args, &r, &msg);
        LM_CHECK(f->run, "recovery-is-a-prefix", rc == 0 && r.len > 0, "log %d cannot be read at %lld: %d %s",
                 k, (long long)from, rc, msg.text);
        uint8_t *bytes = mem_alloc(r.len);
        LM_CHECK(f->run, "recovery-is-a-prefix", plog_range_copy(&r, bytes) == 0, "log %d cannot be read", k);
        take_bytes(f, k, slice_of(bytes, r.len), out, &parted, at, must_have);
        mem_free(bytes);
        from = r.next_offset;
        plog_range_release(&r);
    }
    for (unsigned i = 0; i < out->count; i++) {
        LM_CHECK(f->run, "offsets-dense", i == 0 || out->list[i]->base == next,
                 "log %d: batch %lld follows offset %lld", k, (long long)out->list[i]->base, (long long)next);
        next = out->list[i]->last + 1;
    }
}

// What is left below the start cannot be read through the log, and may be other batches than the book has
// there: they count for producers, transactions and sizes. Puts them in front of what was found; gives how
// many.
static unsigned read_below(struct lm_life *f, int k, log_offset start, struct lm_batch **list)
{
    log_offset bases[256];
    unsigned count = lm_bases(f, k, bases, 256), n = 0;
    char dir[LM_LINE_BYTES], path[LAYOUT_PATH_BYTES], *bytes;
    plog_path(f->logs[k], dir, sizeof(dir));
    for (unsigned i = 0; i < count && bases[i] < start; i++) {
        size_t len;
        int rc = layout_path(path, dir, bases[i], LAYOUT_LOG, LAYOUT_PLAIN)
                     ? small_file_read(vfs_faulty_fs(f->disk), path, &bytes, &len, NULL)
                     : ERR_TOO_LARGE;
        LM_CHECK(f->run, "recovery-is-a-prefix", rc == 0, "%s cannot be read", path);
        struct batch_iter it = batch_iter_of(slice_of(bytes, len));
        while (batch_iter_next(&it) && batch_last_offset(it.batch) < start) {
            struct lm_batch *x = NULL;
            for (unsigned a = 0; a < f->all_count && !x; a++)
                if (lm_batch_same(f->all[a], it.batch, batch_size(it.batch)))
                    x = f->all[a];
            LM_CHECK(f->run, "recovery-is-a-prefix", x != NULL, "log %d: batch %lld was never written", k,
                     (long long)batch_base_offset(it.batch));
            list[n++] = x;
        }
        mem_free(bytes);
    }
    return n;
}

static bool is_forgotten(struct lm_life *f, int k)
{
    struct errmsg msg;
    struct producer_states *all = lm_load(f, k, &msg) ? NULL : plog_producers(f->logs[k]);
    return all && producer_states_count(all) == 0;
}

// A log that has lost the last epoch of its checkpoint cannot tell its unsynced batches from truncated ones.
// It can lose that epoch with its unsynced writes, or by a cut below the checkpoint since that was written.
static log_offset provable_end(struct lm_life *f, int k, bool lost_writes)
{
    struct partition_log *log = f->logs[k];
    struct log_dir_saved saved;
    log_dir__saved(f->dir, plog_topic(log), plog_partition(log), &saved);
    log_offset end = plog_end_offset(log), last = (saved.watermark < end ? saved.watermark : end) - 1;
    bool is_lost = saved.watermark_epoch >= 0 && plog_epoch_of(log, last) != saved.watermark_epoch;
    bool may_be_lost = lost_writes || f->books[k].hw_saved < saved.watermark;
    return is_lost && may_be_lost && saved.recovery < end ? saved.recovery : end;
}

static void take_over(struct lm_life *f, int k, enum lm_stop how, const struct plog_recovery *report)
{
    struct lm_book *b = &f->books[k];
    struct partition_log *log = f->logs[k];
    bool machine = how == LM_STOP_CRASH || how == LM_STOP_CRASH_HARD;
    log_offset start = plog_start_offset(log), end = plog_end_offset(log);
    bool any = b->lost_all || (machine && b->old_world);
    bool lost = vfs_faulty_lost(f->disk) > f->lost_before; // the page cache is no longer what was written
    log_offset must_have = any ? 0 : machine || lost ? b->durable : b->end;
    // The checkpoint leaves out a start that the first segment's name tells, and that name may not be on the
    // disk.
    bool told = !machine || (b->start_named && b->start == b->start_saved);
    log_offset least = any || !told ? 0 : b->start_saved;
    LM_CHECK(
        f->run, "acked-is-durable", end >= must_have,
        "log %d ends at %lld, but all below %lld was acknowledged and on disk (cut in segment %lld at %llu, "
        "%u batches behind, %u segments dropped)",
        k, (long long)end, (long long)must_have, (long long)report->cut_segment,
        (unsigned long long)report->cut_pos, report->batches_after, report->segments_dropped);
    log_offset most = b->start > b->start_max ? b->start : b->start_max;
    LM_CHECK(f->run, "log-start-is-kept", start <= most && (start >= least || start >= b->start),
             "log %d starts at %lld, it should be in [%lld, %lld]", k, (long long)start, (long long)least,
             (long long)most);
    log_offset hw = plog_high_watermark(log), hw_least = provable_end(f, k, machine || lost);
    hw_least = b->hw_saved < hw_least ? b->hw_saved : hw_least;
    LM_CHECK(f->run, "high-watermark-monotonic", hw >= (any ? 0 : hw_least) && hw <= b->hw_tried,
             "log %d has high watermark %lld, it should be in [%lld, %lld]", k, (long long)hw,
             (long long)hw_least, (long long)b->hw_tried);
    struct found found = {mem_calloc(LM_BATCHES_MAX, sizeof(struct lm_batch *)), 0};
    unsigned at = lm_book_at(b, start);
    read_found(f, k, &found, at, must_have);
    if (b->lost_all && !machine) { // what was taken away may come back
        for (unsigned i = 0; i < b->in_count; i++)
            lm_book_maybe(f->run, b, b->in[i]);
        b->durable = 0;
    }
    unsigned below = read_below(f, k, start, found.list + found.count), gone = 0;
    log_offset first_base = start;
    (void)lm_bases(f, k, &first_base, 1);
    gone = lm_book_at(b, first_base < start ? first_base : start);
    memcpy(b->in + gone, found.list + found.count, below * sizeof(struct lm_batch *));
    memcpy(b->in + gone + below, found.list, found.count * sizeof(struct lm_batch *));
    b->in_count = gone + below + found.count;
    mem_free(found.list);
    at = gone + below;
    b->old_world = !machine && (b->old_world || b->lost_all);
    b->start_max = b->old_world && most > start ? most : start;
    b->start = start;
    b->start_saved = b->start_saved < start ? b->start_saved : start;
    b->end = end;
    b->hw = hw > start ? hw : start; // as its owner does
    plog_set_high_watermark(log, b->hw);
    b->hw_tried = b->hw > b->hw_tried ? b->hw : b->hw_tried;
    b->hw_saved = hw < b->hw_saved ? hw : b->hw_saved;
    b->floor = first_base;
    log_offset last = b->in_count > gone ? b->in[b->in_count - 1]->last + 1 : 0;
    b->durable = machine ? last : b->durable < end ? b->durable : end;
    for (unsigned i = at; i < b->in_count; i++)
        b->epoch = b->in[i]->epoch > b->epoch ? b->in[i]->epoch : b->epoch;
    b->epoch++;
    b->assigned = -1;
    b->history = b->history < end ? b->history : end;
    if (any && below + found.count == 0 && is_forgotten(f, k)) { // it was emptied
        b->in_count = 0;
        b->history = start;
    }
    b->lost_all = false;
    b->snapshots_lost = true;
    b->appended = true; // what is there was not flushed by this process
    if (machine)
        b->maybe_count = 0; // what came back is on disk now, the rest is gone
    lm_adopt_producers(f, k, true);
}

// After a clean stop all is as it was.
static void check_clean(struct lm_life *f, int k, const struct plog_recovery *report)
{
    struct lm_book *b = &f->books[k];
    LM_CHECK(f->run, "clean-stop-is-clean", !report->scanned && !report->cut, "log %d was scanned", k);
    b->durable = b->end;
    b->maybe_count = 0;
    b->start_max = b->start;
    b->appended = false;
    b->assigned = -1; // an epoch without a batch is forgotten
    lm_check_offsets(f, k);
    LM_CHECK(f->run, "clean-stop-is-clean", plog_recovery_point(f->logs[k]) == b->end,
             "log %d: the recovery point is %lld of %lld", k, (long long)plog_recovery_point(f->logs[k]),
             (long long)b->end);
    if (lm_one_in(f->run, 3))
        return; // not loaded: at the first use
    struct errmsg msg = {""};
    int rc = lm_load(f, k, &msg);
    LM_CHECK(f->run, "clean-stop-is-clean", rc == 0, "log %d cannot be loaded: %s", k, msg.text);
}

// ---- start ------------------------------------------------------------------------------------------------
struct listed {
    struct log_dir_entry entries[LM_LOGS];
    bool there[LM_LOGS];
    bool lacks_id[LM_LOGS]; // neither the manifest nor a partition.metadata has it
    struct vfs *fs;
    uint64_t failed; // calls that had failed before this start
};

static int note_entry(void *data, const struct log_dir_entry *e)
{
    struct listed *l = data;
    if (e->kind != LOG_DIR_PARTITION || e->partition >= LM_LOGS)
        return 0;
    char path[LAYOUT_PATH_BYTES];
    struct uuid id;
    (void)snprintf(path, sizeof(path), "/data/%s", e->name);
    int rc = e->from_manifest ? 0 : partition_metadata_read(l->fs, path, &id, NULL);
    l->entries[e->partition] = *e;
    l->there[e->partition] = true;
    l->lacks_id[e->partition] = rc != 0;
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT ? 0 : rc;
}

static struct uuid topic_of(const struct lm_life *f, int k, int later)
{
    struct uuid id;
    memset(&id, 0x41 + k, sizeof(id));
    id.b[15] = (uint8_t)(f->topic[k] + later);
    return id;
}

void lm_book_anew(struct lm_life *f, int k)
{
    lm_book_fini(&f->books[k]);
    lm_book_init(&f->books[k]);
    f->topic[k]++;
}

static int open_as(struct lm_life *f, int k, const struct log_dir_entry *e, struct uuid id,
                   struct plog_recovery *report, struct errmsg *msg)
{
    struct log_config *c = log_config_new(&f->config);
    struct plog_open_args args = {.topic = "model",
                                  .partition = k,
                                  .topic_id = id,
                                  .config = c,
                                  .existing = e != NULL,
                                  .clean = e && e->clean,
                                  .intact_below = f->intact[k],
                                  .report = report};
    int rc = plog_open(f->dir, &args, &f->logs[k], msg);
    log_config_unref(c);
    return rc;
}

int lm_create_log(struct lm_life *f, int k, struct errmsg *msg)
{
    return open_as(f, k, NULL, topic_of(f, k, 0), NULL, msg);
}

static int open_log(struct lm_life *f, int k, const struct listed *l, struct plog_recovery *report,
                    struct errmsg *msg)
{
    const struct log_dir_entry *e = l->there[k] ? &l->entries[k] : NULL;
    uint64_t before = vfs_faulty_failed(f->disk);
    if (f->deleting[k] && !e)
        lm_book_anew(f, k);
    f->deleting[k] = f->deleting[k] && e && f->clean == -1;
    if (e && f->books[k].flushed && vfs_faulty_lost(f->disk) == 0)
        LM_CHECK(f->run, "topic-id-is-kept", !l->lacks_id[k], "log %d was flushed and has no topic id", k);
    bool told = e && !l->lacks_id[k] && !e->from_manifest;
    if (told && lm_one_in(f->run, 4)) {
        int rc = open_as(f, k, e, topic_of(f, k, 1), report, msg);
        // A sync that failed while an earlier log was opened has taken the directory offline.
        bool offline = rc == ERR_OFFLINE && before > l->failed;
        LM_CHECK(f->run, "topic-id-is-kept",
                 rc == ERR_INVALID || offline || vfs_faulty_failed(f->disk) > before,
                 "log %d of another topic is opened: %s", k, err_text(rc));
        if (rc != ERR_INVALID)
            return rc ? rc : ERR_IO;
    }
    int rc = open_as(f, k, e, topic_of(f, k, 0), report, msg);
    LM_CHECK(f->run, "deleted-stays-deleted", rc != ERR_INVALID, "log %d: %s", k, msg->text);
    return rc;
}

static int replay(struct lm_life *f, struct errmsg *msg)
{
    struct journal_replayed r;
    int rc = journal_replay(f->dir, &r, msg);
    if (r.logs > 0 || r.aside_logs > 0)
        lm_note(f->run, "replayed %u logs, set aside %u", r.logs, r.aside_logs);
    if (vfs_faulty_failed(f->disk) == 0)
        LM_CHECK(f->run, "no-error-without-a-cause", !r.damage.text[0] && r.aside_logs == 0,
                 "the replay sets %u logs aside, and finds the damage \"%s\"", r.aside_logs, r.damage.text);
    return rc;
}

static int try_start(struct lm_life *f, struct listed *l, struct plog_recovery report[LM_LOGS],
                     struct errmsg *msg)
{
    f->files = file_cache_new(LM_FILES_MAX);
    struct log_dir_options opts = {.fs = vfs_faulty_fs(f->disk), .path = "/data", .files = f->files};
    *l = (struct listed){.fs = opts.fs, .failed = vfs_faulty_failed(f->disk)};
    int rc = log_dir_open(&opts, &f->dir, msg);
    if (rc)
        return rc;
    if (f->clean >= 0)
        LM_CHECK(f->run, "clean-stop-is-clean", log_dir_was_clean(f->dir) == (f->clean == 1),
                 "the directory was stopped cleanly: %d, it says %d", f->clean, log_dir_was_clean(f->dir));
    if (f->clean == 1)
        LM_CHECK(f->run, "clean-stop-is-clean", log_dir_previous_epoch(f->dir) == f->broker_epoch,
                 "the broker epoch of the clean stop was %lld, it says %lld", (long long)f->broker_epoch,
                 (long long)log_dir_previous_epoch(f->dir));
    f->clean = log_dir_was_clean(f->dir) ? 2 : 0; // 2: clean, and taken: the mark is gone
    rc = log_dir_list(f->dir, note_entry, l, msg);
    for (int k = 0; k < LM_LOGS && rc == 0; k++)
        rc = open_log(f, k, l, &report[k], msg);
    return rc ? rc : replay(f, msg);
}

void lm_life_drop(struct lm_life *f)
{
    for (int k = 0; k < LM_LOGS; k++)
        if (f->logs[k])
            plog_drop(f->logs[k]);
    memset(f->logs, 0, sizeof(f->logs));
    if (f->dir)
        log_dir_drop(f->dir);
    f->dir = NULL;
    if (f->files)
        file_cache_free(f->files);
    f->files = NULL;
}

static int note_file(void *data, const char *name, bool is_dir)
{
    struct lm_life *f = data;
    char path[LAYOUT_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "/data/model-%d/%s", f->listing, name);
    lm_note(f->run, "   %s %zu, durable %zu", path, vfs_faulty_peek(f->disk, path, false).len,
            vfs_faulty_peek(f->disk, path, true).len);
    return 0;
}

// With --trace: what the stop has left.
static void note_files(struct lm_life *f)
{
    for (int k = 0; k < LM_LOGS && f->run->verbose; k++) {
        char path[64];
        (void)snprintf(path, sizeof(path), "/data/model-%d", k);
        f->listing = k;
        (void)vfs_faulty_fs(f->disk)->ops->list(vfs_faulty_fs(f->disk), path, note_file, f);
    }
}

static void power(struct lm_life *f, enum lm_stop how)
{
    note_files(f);
    uint64_t seed = lm_random(f->run, UINT64_MAX);
    if (how == LM_STOP_CRASH || how == LM_STOP_CLEAN_THEN_CRASH)
        vfs_faulty_crash(f->disk, seed);
    else if (how == LM_STOP_CRASH_HARD)
        vfs_faulty_crash_hard(f->disk);
    else
        vfs_faulty_kill(f->disk);
    note_files(f);
}

// Opens directory and logs; a start may fail or be stopped itself, and is then done again.
static void start(struct lm_life *f, enum lm_stop *how, struct listed *l, struct plog_recovery *report)
{
    struct lm_run *r = f->run;
    for (int tries = 0;; tries++) {
        bool arm = f->started && f->habits.faults && !f->turn && tries < 3 && lm_one_in(r, 3);
        if (arm) {
            static const int errs[] = {ERR_IO, ERR_IO, ERR_NOSPACE};
            static const enum vfs_call kinds[] = {VFS_CALL_ANY,  VFS_CALL_ANY,  VFS_CALL_ANY, VFS_CALL_READ,
                                                  VFS_CALL_OPEN, VFS_CALL_STAT, VFS_CALL_LIST};
            enum vfs_call kind = kinds[lm_random(r, 7)];
            uint64_t n = 1 + lm_random(r, 12);
            int err = kind == VFS_CALL_ANY ? errs[lm_random(r, 3)] : ERR_IO;
            bool partial = lm_one_in(r, 2);
            // With an error that stays, the process could not leave word that a sync has failed.
            vfs_faulty_fail(f->disk, kind, n, err, err == ERR_NOSPACE, partial);
        }
        uint64_t before = vfs_faulty_failed(f->disk);
        struct errmsg msg = {""};
        int rc = try_start(f, l, report, &msg);
        bool failed = vfs_faulty_failed(f->disk) > before;
        lm_note(r, "start: %s%s", rc ? err_text(rc) : "up", failed ? ", with a fault" : "");
        LM_CHECK(r, "no-error-without-a-cause", rc == 0 || failed, "the start fails: %s", msg.text);
        f->started = true;
        if (!failed && arm)
            vfs_faulty_heal(f->disk);
        if (!failed)
            return;
        lm_life_drop(f);
        f->start_failed = true;
        vfs_faulty_heal(f->disk);
        f->fatal = false;
        f->turn = 0;
        r->told->stops++;
        enum lm_stop again = f->habits.crashes && lm_one_in(r, 2) ? LM_STOP_CRASH : LM_STOP_KILL;
        *how = *how == LM_STOP_KILL || *how == LM_STOP_CLEAN ? again : LM_STOP_CRASH;
        power(f, again);
        f->clean = f->clean == 0 || f->clean == 2 ? 0 : -1; // was the mark taken for good?
    }
}

static int stop_clean(struct lm_life *f, struct errmsg *msg)
{
    int rc = 0;
    for (int k = 0; k < LM_LOGS; k++) {
        int one = plog_close(f->logs[k], msg);
        rc = rc ? rc : one;
        f->logs[k] = NULL;
    }
    f->broker_epoch = (broker_epoch)lm_random(f->run, 100);
    int one = log_dir_close(f->dir, f->broker_epoch, msg);
    f->dir = NULL;
    file_cache_free(f->files);
    f->files = NULL;
    return rc ? rc : one;
}

void lm_life_stop(struct lm_life *f, enum lm_stop how)
{
    struct lm_run *r = f->run;
    lm_note(r, "%s", stop_names[how]);
    r->told->stops++;
    bool sound = f->logs[0] && f->logs[1] && !log_dir_is_offline(f->dir) &&
                 vfs_faulty_lost(f->disk) == f->lost_before && !lm_ends(f);
    for (int k = 0; k < LM_LOGS; k++)
        f->bases_count[k] = sound ? lm_bases(f, k, f->bases[k], 256) : 0;
    bool clean = how <= LM_STOP_CLEAN_THEN_CRASH, worked = false;
    if (clean) {
        struct errmsg msg = {""};
        int rc = stop_clean(f, &msg);
        worked = rc == 0 && !lm_ends(f);
        lm_outcome(r, " %s", rc ? err_text(rc) : "ok");
        LM_CHECK(r, "no-error-without-a-cause", rc == 0 || lm_excused(f), "the clean stop fails: %s",
                 msg.text);
        f->clean = worked ? 1 : -1;
        for (int k = 0; k < LM_LOGS; k++) {
            struct lm_book *b = &f->books[k];
            b->hw_saved = b->hw_saved < b->hw ? b->hw_saved : b->hw; // some may be written
            if (!worked)
                continue;
            b->durable = b->end;
            b->hw_saved = b->hw;
            b->start_saved = b->start;
            b->start_named = false;
            b->maybe_count = 0;
            if (vfs_faulty_lost(f->disk) == 0)
                lm_check_closed(f, k);
        }
        if (!worked)
            how = how == LM_STOP_CLEAN ? LM_STOP_KILL : LM_STOP_CRASH;
    } else {
        f->clean = f->clean == -1 ? -1 : 0;
        lm_life_drop(f);
    }
    if (!f->turn || vfs_faulty_failed(f->disk) > 0) {
        vfs_faulty_heal(f->disk);
        f->fatal = false;
        f->turn = 0;
    }
    vfs_faulty_set_capacity(f->disk, 0);
    f->limited = false;
    power(f, how);
    struct listed l;
    struct plog_recovery report[LM_LOGS];
    bool was_clean = f->clean == 1;
    f->injury.log = -1;
    if (how == LM_STOP_KILL && f->clean == 0 && !f->turn && lm_one_in(r, 3))
        lm_injure(f);
    f->start_failed = false;
    start(f, &how, &l, report);
    if (f->injury.log >= 0 && !f->start_failed)
        lm_check_injury(f, &report[f->injury.log]);
    for (int k = 0; k < LM_LOGS; k++) {
        bool exact = was_clean && f->clean == 2;
        if (exact)
            check_clean(f, k, &report[k]);
        else
            take_over(f, k, how, &report[k]);
        f->recovered_count[k] = report[k].scanned ? lm_bases(f, k, f->recovered[k], 256) : 0;
        if (exact)
            lm_adopt_producers(f, k, false);
    }
    f->clean = 0;
    f->lost_before = vfs_faulty_lost(f->disk);
    log_dir_loaded(f->dir);
    for (int k = 0; k < LM_LOGS; k++)
        lm_check_log(f, k);
}

void lm_life_leave(struct lm_life *f, bool crash)
{
    struct errmsg msg = {""};
    vfs_faulty_heal(f->disk);
    vfs_faulty_set_capacity(f->disk, 0);
    int rc = stop_clean(f, &msg);
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0, "the clean stop fails: %s", msg.text);
    power(f, crash ? LM_STOP_CRASH_HARD : LM_STOP_KILL);
}

int lm_life_enter(struct lm_life *f, struct plog_recovery report[LM_LOGS], struct errmsg *msg)
{
    struct listed l;
    f->clean = -1;
    memset(report, 0, LM_LOGS * sizeof(*report));
    return try_start(f, &l, report, msg);
}

void lm_life_start(struct lm_life *f)
{
    struct listed l;
    struct plog_recovery report[LM_LOGS];
    enum lm_stop how = LM_STOP_KILL;
    f->clean = 0;
    start(f, &how, &l, report);
    f->clean = 0;
    log_dir_loaded(f->dir);
}
