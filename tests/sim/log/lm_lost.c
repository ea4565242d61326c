// SPDX-License-Identifier: Apache-2.0
// A disk that has lost or changed a part of a log while nobody ran: a start refuses where that part was
// promised, else the log ends there and nothing is thrown away, wherever the start is stopped itself.
//
// The state of the disk after the loss is a value: it is put back again and again, and each time the machine
// stops one call later within the start.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "core/record/batch.h"
#include "storage/layout.h"
#include "storage/log/log_damage.h"
#include "tests/sim/log/lm_life.h"

#define SEGMENTS_MAX 256u
#define CALLS_MAX 3000u // of one start

enum { ONE_BIT, ZEROS, ZEROS_TO_THE_END, SHORT, GONE, LOSSES };
static const char *const loss_names[LOSSES] = {"one bit is another", "a part is zeros", "all behind is zeros",
                                               "the file is short", "the file is gone"};

struct wreck {
    struct lm_life *f;
    int k;        // log that is damaged
    bool clean;   // it was stopped cleanly: then all of it is promised
    char dir[64]; // of it
    struct {
        log_offset base;
        uint8_t *bytes; // as the disk has them after the loss; malloc
        size_t size;
    } segments[SEGMENTS_MAX];
    unsigned count;
    log_offset end;    // all below is whole
    struct slice rest; // looked for by is_kept
    bool kept;         // and found
};

static struct slice bytes_of(const struct wreck *w, unsigned i)
{
    char path[LAYOUT_PATH_BYTES];
    return layout_path(path, w->dir, w->segments[i].base, LAYOUT_LOG, LAYOUT_PLAIN)
               ? vfs_faulty_peek(w->f->disk, path, true)
               : SLICE_NULL;
}

// Offset up to which the segments hold good batches without a gap.
static log_offset whole_up_to(const struct wreck *w)
{
    log_offset next = w->segments[0].base;
    for (unsigned i = 0; i < w->count && w->segments[i].base == next; i++) {
        struct batch_iter it = batch_iter_of(bytes_of(w, i));
        while (batch_iter_next(&it)) {
            if (batch_base_offset(it.batch) != next || batch_check_crc(it.batch, NULL))
                return next;
            next = batch_next_offset(it.batch);
        }
        if (it.err || it.rest.len)
            return next;
    }
    return next;
}

// ---- the loss ---------------------------------------------------------------------------------------------
// All is on the disk, and nobody runs.
static void leave(struct wreck *w)
{
    struct lm_life *f = w->f;
    struct lm_run *r = f->run;
    log_offset bases[SEGMENTS_MAX];
    struct errmsg msg = {""};
    w->count = lm_bases(f, w->k, bases, SEGMENTS_MAX);
    for (unsigned i = 0; i < w->count; i++)
        w->segments[i].base = bases[i];
    if (w->clean) {
        lm_life_leave(f, lm_one_in(r, 2));
        return;
    }
    bool before = lm_one_in(r, 2); // else the recovery point on the disk may be an old one
    for (int k = 0; k < LM_LOGS; k++)
        LM_CHECK(r, "no-error-without-a-cause", plog_flush_all(f->logs[k], &msg) == 0, "the flush fails: %s",
                 msg.text);
    if (before)
        LM_CHECK(r, "no-error-without-a-cause", log_dir_checkpoint(f->dir, &msg) == 0,
                 "the checkpoint fails: %s", msg.text);
    lm_life_drop(f);
    vfs_faulty_crash(f->disk, lm_random(r, UINT64_MAX));
}

// First byte and size of a batch of the segment.
static struct slice draw_batch(struct wreck *w, struct slice segment, uint64_t *at)
{
    struct slice drawn = SLICE_NULL;
    unsigned n = 0;
    for (struct batch_iter it = batch_iter_of(segment); batch_iter_next(&it);)
        if (lm_one_in(w->f->run, ++n))
            drawn = slice_of(it.batch, it.size);
    *at = drawn.len ? (uint64_t)(drawn.data - segment.data) : 0;
    return drawn;
}

static void lose(struct wreck *w)
{
    struct lm_run *r = w->f->run;
    struct vfs *fs = vfs_faulty_fs(w->f->disk);
    char path[LAYOUT_PATH_BYTES];
    unsigned i = (unsigned)lm_random(r, w->count), kind = (unsigned)lm_random(r, LOSSES);
    uint64_t pos, at;
    size_t size = bytes_of(w, i).len, batch = draw_batch(w, bytes_of(w, i), &pos).len;
    struct vfs_file *file;
    if (batch == 0 || (kind == GONE && i == 0) ||
        !layout_path(path, w->dir, w->segments[i].base, LAYOUT_LOG, LAYOUT_PLAIN) ||
        fs->ops->open(fs, path, VFS_WRITE, &file, NULL))
        return;
    at = pos + BATCH_CRC_START + lm_random(r, batch - BATCH_CRC_START);
    lm_note(r, "%d segment %lld, byte %llu of %zu: %s", w->k, (long long)w->segments[i].base,
            (unsigned long long)at, size, loss_names[kind]);
    uint64_t to = kind == ZEROS ? pos + batch : size;
    uint8_t *zeros = calloc(1, size);
    struct iovec iov = {zeros, (size_t)(to - at)};
    if (kind == ZEROS || kind == ZEROS_TO_THE_END)
        (void)fs->ops->pwritev(file, &iov, 1, at);
    if (kind == SHORT)
        (void)fs->ops->truncate(file, lm_one_in(r, 3) ? pos : at);
    (void)fs->ops->sync(file);
    vfs_file_unref(file);
    free(zeros);
    if (kind == ONE_BIT)
        (void)vfs_faulty_corrupt(w->f->disk, path, at, (uint8_t)(1u << lm_random(r, 8)));
    if (kind == GONE) {
        (void)fs->ops->unlink(fs, path);
        (void)fs->ops->sync_dir(fs, w->dir);
    }
}

static void note_segments(struct wreck *w)
{
    for (unsigned i = 0; i < w->count; i++) {
        struct slice now = bytes_of(w, i);
        w->segments[i].size = now.len;
        w->segments[i].bytes = malloc(now.len + 1);
        memcpy(w->segments[i].bytes, now.len ? now.data : (const void *)"", now.len);
    }
}

// ---- what is left -----------------------------------------------------------------------------------------
static void is_kept(void *data, const char *name)
{
    struct wreck *w = data;
    char path[LAYOUT_PATH_BYTES];
    if (!strstr(name, ".cutoff") || !layout_join(path, w->dir, name))
        return;
    struct slice bytes = vfs_faulty_peek(w->f->disk, path, true);
    w->kept = w->kept || (bytes.len == w->rest.len && memcmp(bytes.data, w->rest.data, bytes.len) == 0);
}

static bool is_zeros(struct slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.data[i])
            return false;
    return true;
}

// Each byte that the disk had is in its segment or in a file beside it. `same`: in its segment.
static void check_bytes(struct wreck *w, bool same, const char *when)
{
    for (unsigned i = 0; i < w->count; i++) {
        struct slice was = slice_of(w->segments[i].bytes, w->segments[i].size), is = bytes_of(w, i);
        LM_CHECK(w->f->run, "nothing-is-thrown-away",
                 is.len <= was.len && (is.len == 0 || memcmp(is.data, was.data, is.len) == 0) &&
                     (!same || is.len == was.len),
                 "%s: segment %lld had %zu bytes, now it has others or %zu", when,
                 (long long)w->segments[i].base, was.len, is.len);
        w->rest = slice_of(was.data + is.len, was.len - is.len);
        w->kept = is_zeros(w->rest);
        vfs_faulty_peek_names(w->f->disk, w->dir, true, is_kept, w);
        LM_CHECK(w->f->run, "nothing-is-thrown-away", w->kept,
                 "%s: segment %lld had %zu bytes, now it has %zu, and the others are in no file", when,
                 (long long)w->segments[i].base, was.len, is.len);
    }
}

// ---- the start --------------------------------------------------------------------------------------------
// The loss spans the recovery point: what was synced stays as a damaged range to repair, and the rest is cut.
static bool ends_in_reported_damage(const struct wreck *w)
{
    struct partition_log *log = w->f->logs[w->k];
    struct plog_damage damage;
    return plog_damage_list(log, &damage, 1) == 1 && damage.from <= w->end && w->end < damage.to &&
           damage.to == plog_end_offset(log) && damage.to == plog_recovery_point(log);
}

// Opens the log as its owner does; what is refused is given up in a second try. ERR_IO: the machine stopped.
static int enter(struct wreck *w)
{
    struct lm_life *f = w->f;
    struct plog_recovery report[LM_LOGS];
    struct errmsg msg = {""};
    log_offset all = f->books[w->k].end, promised = f->intact[w->k];
    uint64_t failed = vfs_faulty_failed(f->disk);
    int rc = lm_life_enter(f, report, &msg);
    bool opened = rc == 0;
    if (opened && !plog_is_loaded(f->logs[w->k])) {
        promised = all;
        rc = plog_load(f->logs[w->k], &msg);
    }
    if (vfs_faulty_failed(f->disk) > failed)
        return ERR_IO;
    if (rc == ERR_CORRUPT && promised > w->end) {
        check_bytes(w, true, "refused");
        if (opened) {
            rc = plog_load_damaged(f->logs[w->k], &report[w->k], &msg);
        } else {
            lm_life_drop(f);
            f->intact[w->k] = 0;
            rc = lm_life_enter(f, report, &msg);
            f->intact[w->k] = promised;
        }
        promised = 0;
    }
    if (vfs_faulty_failed(f->disk) > failed)
        return ERR_IO;
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0,
             "log %d, whole up to %lld of %lld, promised up to %lld: %s", w->k, (long long)w->end,
             (long long)all, (long long)promised, msg.text);
    log_offset end = plog_end_offset(f->logs[w->k]);
    LM_CHECK(f->run, "loss-is-told", end >= promised,
             "log %d ends at %lld, all below %lld was promised, and it opens", w->k, (long long)end,
             (long long)promised);
    LM_CHECK(f->run, "recovery-is-a-prefix",
             end == w->end || end == all || // no start reads what lies below its point
                 ends_in_reported_damage(w),
             "log %d is whole up to %lld of %lld, it ends at %lld", w->k, (long long)w->end, (long long)all,
             (long long)end);
    return 0;
}

// Once more from the loss on; the machine stops at the n-th call. False: the start was over before.
static bool enter_and_die(struct wreck *w, const struct vfs_image *loss, uint64_t n)
{
    struct lm_life *f = w->f;
    vfs_faulty_restore(f->disk, loss);
    vfs_faulty_fail(f->disk, VFS_CALL_ANY, n, LM_ERR_END, true, lm_one_in(f->run, 2));
    f->run->told->step = n;
    bool died = enter(w) != 0;
    lm_life_drop(f);
    vfs_faulty_heal(f->disk);
    if (lm_one_in(f->run, 2))
        vfs_faulty_crash_hard(f->disk);
    else
        vfs_faulty_crash(f->disk, lm_random(f->run, UINT64_MAX));
    f->run->told->stops++;
    check_bytes(w, false, "after the stop");
    if (died && lm_one_in(f->run, 4)) {
        f->intact[w->k] = 0;
        (void)enter(w);
        lm_life_drop(f);
        check_bytes(w, false, "after another start");
    }
    return died;
}

static void run_lost(struct lm_run *r)
{
    struct lm_life f;
    lm_life_init(&f, r);
    lm_life_draw(&f);
    f.habits.faults = f.habits.full = false;
    lm_life_start(&f);
    unsigned steps = 10 + (unsigned)lm_random(r, 60);
    for (unsigned i = 0; i < steps; i++)
        lm_life_step(&f);
    struct wreck w = {.f = &f, .k = (int)lm_random(r, LM_LOGS), .clean = lm_one_in(r, 2)};
    (void)snprintf(w.dir, sizeof(w.dir), "/data/model-%d", w.k);
    leave(&w);
    const struct lm_book *b = &f.books[w.k];
    if (w.count) {
        LM_CHECK(r, "model", whole_up_to(&w) == b->end, "log %d ends at %lld", w.k,
                 (long long)whole_up_to(&w));
        lose(&w);
        w.end = whole_up_to(&w);
    }
    if (w.count && w.end < b->end && w.end >= b->start) { // else the log is emptied, and begins anew
        log_offset promised = w.clean || lm_one_in(r, 4)
                                  ? 0
                                  : b->start + (log_offset)lm_random(r, (uint64_t)(b->end - b->start) + 1);
        lm_note(r, "%d is whole up to %lld of %lld..%lld, %s %lld promised", w.k, (long long)w.end,
                (long long)b->start, (long long)b->end, w.clean ? "stopped cleanly," : "",
                (long long)promised);
        note_segments(&w);
        struct vfs_image *loss = vfs_faulty_save(f.disk);
        uint64_t n = 1;
        for (f.intact[w.k] = promised; n < CALLS_MAX && enter_and_die(&w, loss, n); n++)
            f.intact[w.k] = promised;
        LM_CHECK(r, "liveness", n < CALLS_MAX, "a start has no end");
        vfs_image_free(loss);
    }
    for (unsigned i = 0; i < w.count; i++)
        free(w.segments[i].bytes);
    lm_life_fini(&f);
}
const struct lm_model lm_log_lost = {"log-lost", run_lost};
