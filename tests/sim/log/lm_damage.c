// SPDX-License-Identifier: Apache-2.0
// Damage: what a stop may leave at the end of a log or in it, which recovery must cut, keep aside and report;
// and one byte that rots after a clean stop, which must be found or do no harm.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/layout.h"
#include "storage/dir/log_synced.h"
#include "tests/sim/log/lm_life.h"

enum { GARBAGE, PART_OF_A_BATCH, OLD_EPOCH, ZEROS, BAD_BATCH, INJURIES };
static const char *const injury_names[INJURIES] = {
    "garbage behind the end", "a part of a batch behind the end", "a batch of an older epoch behind the end",
    "zeros behind the end", "a batch that was not synced is damaged"};

static bool path_of(int k, log_offset base, char path[LAYOUT_PATH_BYTES])
{
    char dir[64];
    (void)snprintf(dir, sizeof(dir), "/data/model-%d", k);
    return layout_path(path, dir, base, LAYOUT_LOG, LAYOUT_PLAIN);
}

static void put_behind(struct lm_life *f, struct lm_injury *j)
{
    struct vfs *fs = vfs_faulty_fs(f->disk);
    struct vfs_file *file;
    struct iovec iov = {j->bytes, j->len};
    int rc = fs->ops->open(fs, j->path, VFS_WRITE, &file, NULL);
    if (rc == 0) {
        rc = fs->ops->pwritev(file, &iov, 1, j->pos);
        vfs_file_unref(file);
    }
    LM_CHECK(f->run, "model", rc == 0, "%s cannot be damaged", j->path);
}

// Bytes of the segment as the book has them; -1: the file has others, from a call that failed.
static int64_t bytes_of(struct lm_life *f, int k, log_offset base, log_offset end)
{
    const struct lm_book *b = &f->books[k];
    char path[LAYOUT_PATH_BYTES];
    int64_t size = 0;
    for (unsigned i = lm_book_at(b, base); i < b->in_count && b->in[i]->base < end; i++)
        size += b->in[i]->base >= base ? (int64_t)b->in[i]->size : 0;
    return path_of(k, base, path) && (int64_t)vfs_faulty_peek(f->disk, path, false).len == size ? size : -1;
}

// No write can have begun there: the first append after a cut stores the lower recovery point before it.
static bool ends_at_unsynced_cut(struct lm_life *f, int k, log_offset base)
{
    char path[LAYOUT_PATH_BYTES];
    (void)path_of(k, base, path);
    struct slice seen = vfs_faulty_peek(f->disk, path, false), stored = vfs_faulty_peek(f->disk, path, true);
    return seen.len < stored.len && slice_equal(seen, slice_of(stored.data, seen.len));
}

static bool behind_the_end(struct lm_life *f, int k, struct lm_injury *j)
{
    struct lm_run *r = f->run;
    struct lm_book *b = &f->books[k];
    log_offset base = f->bases[k][f->bases_count[k] - 1];
    int64_t size = bytes_of(f, k, base, INT64_MAX);
    const struct lm_batch *last = b->in_count ? b->in[b->in_count - 1] : NULL;
    if (size < 0 || !last || last->base < f->bases[k][0] || last->last + 1 != b->end ||
        ends_at_unsynced_cut(f, k, base))
        return false;
    struct lm_batch like = {.base = b->end,
                            .epoch = last->epoch - (j->kind == OLD_EPOCH),
                            .who = -1,
                            .producer_epoch = -1,
                            .first_sequence = -1,
                            .count = 2};
    const struct lm_batch *x = lm_batch_make(f, &like, false);
    j->pos = (uint64_t)size;
    j->len = x->size < sizeof(j->bytes) ? x->size : sizeof(j->bytes);
    memcpy(j->bytes, x->bytes, j->len);
    if (like.epoch < 0 || (j->kind == OLD_EPOCH && (j->len < x->size || last->base < base)))
        return false;
    const struct lm_batch *before = b->in_count > 1 ? b->in[b->in_count - 2] : NULL;
    if (j->kind == OLD_EPOCH && (!before || before->base < base || before->epoch != last->epoch))
        return false; // either of the two batches could be the bad one
    if (j->kind == PART_OF_A_BATCH)
        j->len = 12 + (size_t)lm_random(r, j->len - 12); // its length is not zero
    for (size_t i = 0; i < j->len && (j->kind == GARBAGE || j->kind == ZEROS); i++)
        j->bytes[i] = j->kind == ZEROS ? 0 : (uint8_t)lm_random(r, 256);
    j->end = b->end;
    j->segment = base;
    (void)path_of(k, base, j->path);
    put_behind(f, j);
    return true;
}

// Makes the batch's checksum wrong. False: its place is not known.
static bool spoil(struct lm_life *f, int k, const struct lm_batch *x, struct lm_injury *j)
{
    struct lm_run *r = f->run;
    struct lm_book *b = &f->books[k];
    unsigned i = f->bases_count[k];
    while (i > 0 && f->bases[k][i - 1] > x->base)
        i--;
    if (i == 0 || x->base <= b->start)
        return false;
    j->segment = f->bases[k][i - 1];
    if (bytes_of(f, k, j->segment, i < f->bases_count[k] ? f->bases[k][i] : INT64_MAX) < 0)
        return false;
    j->pos = 0;
    for (unsigned n = lm_book_at(b, j->segment); b->in[n] != x; n++)
        j->pos += b->in[n]->base >= j->segment ? b->in[n]->size : 0;
    // Damage to the end of the first block takes the block's other batches with it; test_blocks.c has that.
    if (f->habits.journal && j->pos < 4096 && j->pos + x->size >= 4096)
        return false;
    (void)path_of(k, j->segment, j->path);
    uint64_t at = j->pos + 21 + lm_random(r, x->size - 21);
    int rc = vfs_faulty_corrupt(f->disk, j->path, at, (uint8_t)(3u << lm_random(r, 7))); // one bit: damage
    LM_CHECK(r, "model", rc == 0, "%s cannot be damaged at %llu", j->path, (unsigned long long)at);
    j->end = x->base;
    return true;
}

// Whether the spoiled batch reaches the end of a block that begins with an earlier batch.
static bool ends_untied_block(const struct lm_book *b, const struct lm_batch *x, const struct lm_injury *j)
{
    uint64_t block = j->pos - j->pos % 4096, pos = 0;
    for (unsigned n = lm_book_at(b, j->segment); pos < block; n++)
        pos += b->in[n]->base >= j->segment ? b->in[n]->size : 0;
    return pos == block && j->pos > block && j->pos + x->size >= block + 4096;
}

static bool in_a_batch(struct lm_life *f, int k, struct lm_injury *j)
{
    const struct lm_book *b = &f->books[k];
    unsigned first = lm_book_at(b, b->durable > b->start + 1 ? b->durable : b->start + 1);
    if (first >= b->in_count)
        return false;
    const struct lm_batch *x = b->in[first + lm_random(f->run, b->in_count - first)];
    if (x->base < b->durable || !spoil(f, k, x, j))
        return false;
    // No checksum ties such a block to its file. Its other batches are promised to stay only if the damage
    // looks like an unfinished write, which leaves zeros up to the end of a sector. Else they may be foreign.
    if (ends_untied_block(b, x, j)) {
        static const uint8_t zeros[512];
        struct slice unwritten = slice_of(zeros, sizeof zeros - j->pos % sizeof zeros);
        LM_CHECK(f->run, "model", vfs_faulty_overwrite(f->disk, j->path, j->pos, unwritten) == 0,
                 "%s cannot be damaged", j->path);
    }
    return true;
}

// After a kill: the process is down, all that it wrote is there.
void lm_injure(struct lm_life *f)
{
    struct lm_run *r = f->run;
    struct lm_injury *j = &f->injury;
    int k = (int)lm_random(r, LM_LOGS);
    *j = (struct lm_injury){.kind = (int)lm_random(r, INJURIES), .log = -1};
    if (f->bases_count[k] == 0 || f->books[k].lost_all || f->books[k].old_world)
        return;
    if (j->kind == BAD_BATCH ? !in_a_batch(f, k, j) : !behind_the_end(f, k, j))
        return;
    j->log = k;
    lm_note(r, "%d %s: at %llu of segment %lld", k, injury_names[j->kind], (unsigned long long)j->pos,
            (long long)j->segment);
    if (j->kind == BAD_BATCH) { // the log ends there
        struct lm_book *b = &f->books[k];
        lm_book_cut(r, b, j->end, INT64_MIN);
        b->end = j->end;
        b->hw_saved = b->hw_saved < j->end ? b->hw_saved : j->end;
        b->hw = b->hw < j->end ? b->hw : j->end;
    }
}

static void is_later_segment(void *data, const char *name)
{
    struct lm_injury *j = data;
    struct layout_name what = layout_parse(name);
    if (what.kind == LAYOUT_LOG && what.state == LAYOUT_PLAIN && what.offset > j->segment)
        j->later++;
}

// Recovery was not disturbed: what was wrong is cut, reported, and kept aside where a crash does not reach
// it.
void lm_check_injury(struct lm_life *f, const struct plog_recovery *report)
{
    struct lm_injury *j = &f->injury;
    struct lm_run *r = f->run;
    char dir[64], path[LAYOUT_PATH_BYTES];
    (void)snprintf(dir, sizeof(dir), "/data/model-%d", j->log);
    LM_CHECK(r, "damage-is-reported",
             report->cut && report->cut_segment == j->segment && report->cut_pos == j->pos,
             "log %d: segment %lld is bad from byte %llu on; recovery says cut %d, segment %lld, byte %llu",
             j->log, (long long)j->segment, (unsigned long long)j->pos, report->cut,
             (long long)report->cut_segment, (unsigned long long)report->cut_pos);
    LM_CHECK(r, "damage-is-reported", vfs_faulty_peek(f->disk, j->path, true).len == j->pos,
             "%s: the cut is not on the disk", j->path);
    vfs_faulty_peek_names(f->disk, dir, true, is_later_segment, j);
    LM_CHECK(r, "damage-is-reported", j->later == 0, "log %d: segments behind the cut are still on the disk",
             j->log);
    if (j->kind == ZEROS)
        return;
    struct slice kept = SLICE_NULL;
    if (layout_join(path, dir, report->kept_as))
        kept = vfs_faulty_peek(f->disk, path, true);
    LM_CHECK(r, "damage-is-reported",
             j->kind == BAD_BATCH ? kept.len > 0
                                  : kept.len == j->len && memcmp(kept.data, j->bytes, j->len) == 0,
             "log %d: what was cut off should be kept as \"%s\", which has %zu bytes on the disk", j->log,
             report->kept_as, kept.len);
}

// ---- rot --------------------------------------------------------------------------------------------------
struct rot {
    struct lm_life *f;
    char paths[64][96]; // every file of the directory and its partitions
    unsigned count;
    const char *dir;
};

static void note_path(void *data, const char *name)
{
    struct rot *t = data;
    if (t->count < 64)
        (void)snprintf(t->paths[t->count], sizeof(t->paths[0]), "%s/%s", t->dir, name);
    if (t->count < 64 && vfs_faulty_peek(t->f->disk, t->paths[t->count], false).len > 0)
        t->count++;
}

// Does the byte lie outside of what a batch's checksum covers, or does a look-up go by it before any checksum
// is seen (the last offset delta)?
static bool is_unchecked(struct slice bytes, uint64_t at)
{
    struct batch_iter it = batch_iter_of(bytes);
    while (batch_iter_next(&it)) {
        uint64_t pos = (uint64_t)(it.batch - bytes.data);
        if (at >= pos && (at < pos + 17 || (at >= pos + 23 && at < pos + 27)))
            return true;
    }
    return false;
}

// Reads it all: each batch is what was written, or its checksum is wrong, or the log says that it cannot be
// read.
static void read_rotten(struct lm_life *f, int k, const struct plog_recovery *report)
{
    const struct lm_book *b = &f->books[k];
    struct partition_log *log = f->logs[k];
    struct errmsg msg = {""};
    int rc = plog_load(log, &msg);
    if (rc)
        return;
    bool told = report->cut || log_dir_warning(f->dir)[0];
    log_offset end = plog_end_offset(log), at = plog_start_offset(log);
    LM_CHECK(f->run, "damage-is-reported", told || (end == b->end && at == b->start),
             "log %d was [%lld, %lld), it is [%lld, %lld), and nothing is said", k, (long long)b->start,
             (long long)b->end, (long long)at, (long long)end);
    for (int tries = 0; tries < 40 && end > at; tries++) {
        log_offset offset = at + (log_offset)lm_random(f->run, (uint64_t)(end - at));
        struct plog_read_args args = {.offset = offset,
                                      .bound = end,
                                      .max_bytes = 1 + (size_t)lm_random(f->run, 2000),
                                      .min_one = true};
        struct plog_range got;
        rc = plog_read(log, &args, &got, &msg);
        if (rc || !got.file)
            continue;
        uint8_t *bytes = mem_alloc(got.len);
        rc = plog_range_copy(&got, bytes);
        struct batch_iter it = batch_iter_of(slice_of(bytes, rc ? 0 : got.len));
        unsigned i = lm_book_at(b, offset);
        for (; batch_iter_next(&it) && batch_check_crc(it.batch, NULL) == 0; i++)
            LM_CHECK(f->run, "damage-is-reported",
                     i < b->in_count && lm_batch_same(b->in[i], it.batch, batch_size(it.batch)),
                     "log %d: asked for %lld the log gives batch %lld with a good checksum, not %lld", k,
                     (long long)offset, (long long)batch_base_offset(it.batch),
                     i < b->in_count ? (long long)b->in[i]->base : -1);
        plog_range_release(&got);
        mem_free(bytes);
    }
}

static void run_rot(struct lm_run *r)
{
    struct lm_life f;
    struct rot t = {.f = &f};
    lm_life_init(&f, r);
    lm_life_draw(&f);
    f.habits.faults = f.habits.full = f.habits.large = false;
    lm_life_start(&f);
    unsigned steps = 20 + (unsigned)lm_random(r, 60);
    for (unsigned i = 0; i < steps; i++)
        lm_life_step(&f);
    lm_life_leave(&f, false);
    t.dir = "/data";
    vfs_faulty_peek_names(f.disk, t.dir, false, note_path, &t);
    t.dir = "/data/model-0";
    vfs_faulty_peek_names(f.disk, t.dir, false, note_path, &t);
    t.dir = "/data/model-1";
    vfs_faulty_peek_names(f.disk, t.dir, false, note_path, &t);
    LM_CHECK(r, "model", t.count > 0, "there are no files");
    const char *path = t.paths[lm_random(r, t.count)];
    struct slice bytes = vfs_faulty_peek(f.disk, path, false);
    uint64_t at = lm_random(r, bytes.len);
    uint8_t mask = (uint8_t)(1u << lm_random(r, 8));
    size_t n = strlen(path);
    bool skip = n > 4 && strcmp(path + n - 4, ".log") == 0 && is_unchecked(bytes, at);
    lm_note(r, "%s rots at %llu, mask %u", path, (unsigned long long)at, mask);
    if (!skip) {
        (void)vfs_faulty_corrupt(f.disk, path, at, mask);
        struct plog_recovery report[LM_LOGS];
        struct errmsg msg = {""};
        if (lm_life_enter(&f, report, &msg) == 0)
            for (int k = 0; k < LM_LOGS; k++)
                read_rotten(&f, k, &report[k]);
        else
            lm_outcome(r, " refused: %s", msg.text);
    }
    lm_life_fini(&f);
}
const struct lm_model lm_log_rot = {"log-rot", run_rot};

// ---- damage in synced batches -----------------------------------------------------------------------------
// A crash comes right after a flush, and a synced batch goes bad. The batches behind it must stay.
static void run_synced(struct lm_run *r)
{
    struct lm_life f;
    struct errmsg msg = {""};
    lm_life_init(&f, r);
    lm_life_draw(&f);
    f.habits.faults = f.habits.full = false;
    lm_life_start(&f);
    for (uint64_t steps = 10 + lm_random(r, 60); steps > 0; steps--)
        lm_life_step(&f);
    bool power_cut = lm_one_in(r, 2);
    int rc = plog_flush_all(f.logs[0], &msg);
    if (rc == 0 && power_cut) // as it is every LOG_SYNCED_EVERY_MS
        rc = log_synced_sync(f.dir, &msg);
    LM_CHECK(r, "no-error-without-a-cause", rc == 0, "the flush fails: %s", msg.text);
    f.bases_count[0] = lm_bases(&f, 0, f.bases[0], 256);
    lm_life_drop(&f);
    if (power_cut)
        vfs_faulty_crash(f.disk, lm_random(r, UINT64_MAX));
    else
        vfs_faulty_kill(f.disk);
    const struct lm_book *b = &f.books[0];
    unsigned first = lm_book_at(b, b->start + 1);
    struct lm_injury j;
    if (first + 1 < b->in_count && spoil(&f, 0, b->in[first + lm_random(r, b->in_count - first - 1)], &j)) {
        struct plog_recovery report[LM_LOGS];
        lm_note(r, "%s, and batch %lld goes bad", power_cut ? "power cut" : "kill", (long long)j.end);
        rc = lm_life_enter(&f, report, &msg);
        LM_CHECK(r, "no-error-without-a-cause", rc == 0, "the start fails: %s", msg.text);
        LM_CHECK(r, "synced-is-not-cut", plog_end_offset(f.logs[0]) == b->end,
                 "the log ends at %lld, but was synced up to %lld", (long long)plog_end_offset(f.logs[0]),
                 (long long)b->end);
    }
    lm_life_fini(&f);
}
const struct lm_model lm_log_synced = {"log-synced", run_synced};
