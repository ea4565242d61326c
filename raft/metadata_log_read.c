// SPDX-License-Identifier: Apache-2.0
// What the metadata log gives to observers: whole batches, each looked at when it comes from the disk.
//
// What is checked is what is sent: one read fills a chunk, and the answer points into it. Besides the
// checksum each batch must have the base offset and the epoch that are known in memory, which no checksum
// covers. Good batches before a damaged one are given; the one who asks on from there gets ERR_CORRUPT.
#include "core/record/batch.h"
#include "raft/limits.h"
#include "raft/metadata_log.h"

// A place where a batch begins.
struct place {
    struct mlog_segment *segment; // where
    uint64_t pos;                 // in its file
    log_offset base;              // of the batch
};

static struct mlog_segment *segment_of(const struct mlog *m, log_offset offset)
{
    uint32_t i = m->segments_count;
    while (i > 0 && m->segments[i - 1]->base > offset)
        i--;
    return i ? m->segments[i - 1] : NULL;
}

// Entry of the table that holds `offset`; NULL: the table begins later.
static const struct mlog_entry *entry_holding(const struct mlog *m, log_offset offset)
{
    if (!m->count || offset < m->entries[m->head].offset)
        return NULL;
    size_t lo = 0, hi = m->count;
    while (hi - lo > 1) {
        size_t mid = (lo + hi) / 2;
        if (m->entries[m->head + mid].offset <= offset)
            lo = mid;
        else
            hi = mid;
    }
    return &m->entries[m->head + lo];
}

// The batch that holds `offset`, or one not far before it.
static struct place place_before(const struct mlog *m, struct mlog_segment *s, log_offset offset)
{
    const struct mlog_entry *e = entry_holding(m, offset);
    if (e)
        return (struct place){s, e->pos, e->offset};
    for (uint32_t i = s->points_count; i > 0; i--) {
        if (s->base + s->points[i - 1].offset <= offset)
            return (struct place){s, s->points[i - 1].pos, s->base + s->points[i - 1].offset};
    }
    return (struct place){s, 0, s->base};
}

static leader_epoch epoch_of(const struct mlog *m, log_offset offset)
{
    uint32_t i = m->epochs_count;
    while (i > 0 && m->epochs[i - 1].start > offset)
        i--;
    return i ? m->epochs[i - 1].epoch : -1;
}

// The batch at the start of `bytes`. ERR_AGAIN: it goes on behind them, and takes *size in all.
static int check_batch(const struct mlog *m, const struct place *at, struct slice bytes, size_t *size,
                       struct errmsg *why)
{
    int err = batch_parse(bytes, size, why);
    if (err == ERR_AGAIN) {
        *size = *size ? *size : BATCH_HEADER_BYTES;
        if (*size <= at->segment->size - at->pos && *size <= QUORUM_BATCH_BYTES_MAX && *size > bytes.len)
            return ERR_AGAIN;
        return err_set(why, ERR_CORRUPT, "its length is invalid");
    }
    if (err)
        return err;
    err = batch_check_crc(bytes.data, why);
    if (!err && (batch_base_offset(bytes.data) != at->base ||
                 batch_leader_epoch(bytes.data) != epoch_of(m, at->base)))
        err = err_set(why, ERR_CORRUPT, "its offset or epoch differs from what was written");
    return err;
}

// Whole good batches of `bytes`, from the one that holds `from` on: [*begin, *end). On an error `at` is where
// it is.
static int choose(const struct mlog *m, struct place *at, struct slice bytes, log_offset from,
                  log_offset limit, uint32_t bytes_max, size_t *begin, size_t *end, size_t *size,
                  struct errmsg *why)
{
    size_t done = 0;
    *begin = *end = 0;
    while (at->base < limit) {
        int err = check_batch(m, at, slice_of(bytes.data + done, bytes.len - done), size, why);
        if (err)
            return *end ? 0 : err;
        const uint8_t *b = bytes.data + done;
        log_offset next = batch_next_offset(b);
        if (next > limit || (*end && done + *size - *begin > bytes_max))
            return 0;
        if (next > from && *end == 0)
            *begin = done;
        done += *size;
        if (next > from)
            *end = done;
        at->base = next;
        at->pos += *size;
    }
    return 0;
}

static int damaged(const struct mlog *m, const struct place *at, const struct errmsg *why, struct errmsg *msg)
{
    char path[MLOG_PATH_BYTES];
    mlog__path(m, at->segment->base, ".log", path);
    return err_set(msg, ERR_CORRUPT, "%s is damaged at position %llu (offset %lld): %s", path,
                   (unsigned long long)at->pos, (long long)at->base, why->text);
}

int mlog_read(struct mlog *m, log_offset from, log_offset limit, uint32_t bytes_max, struct rope *out,
              struct errmsg *msg)
{
    if (from < mlog_start(m) || from > limit)
        return ERR_RANGE;
    if (from == limit)
        return 0;
    struct mlog_segment *s = segment_of(m, from);
    if (!s || !s->file)
        return ERR_IO;
    struct place at = place_before(m, s, from);
    size_t want = bytes_max < RAFT_READ_BYTES_MIN ? RAFT_READ_BYTES_MIN : bytes_max;
    want = want > RAFT_READ_BYTES_MAX ? RAFT_READ_BYTES_MAX : want;
    for (;;) {
        struct errmsg why = {{0}};
        size_t begin, end, size = 0, got = 0;
        if (want > s->size - at.pos)
            want = (size_t)(s->size - at.pos);
        struct chunk *c = chunk_alloc(want);
        int err = s->file->fs->ops->pread(s->file, c->data, want, at.pos, &got);
        if (!err)
            err = choose(m, &at, slice_of(c->data, got), from, limit, bytes_max, &begin, &end, &size, &why);
        if (err == ERR_AGAIN && got < want) // nothing more will come
            err = err_set(&why, ERR_CORRUPT, "the file ends inside the batch");
        if (!err && end > begin)
            rope_add_chunk(out, c, begin, end - begin);
        chunk_unref(c);
        if (err == ERR_CORRUPT || err == ERR_UNSUPPORTED)
            return damaged(m, &at, &why, msg);
        if (err != ERR_AGAIN)
            return err;
        want = size; // the batch at `at` goes on behind what was read
    }
}
