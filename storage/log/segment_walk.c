// SPDX-License-Identifier: Apache-2.0
// The verifying walk over a segment.
#include "storage/log/segment_walk.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/format/foreign.h"

#define WINDOW_BYTES (64U << 10)    // of one read in a search or a streamed checksum
#define TRUSTED_SIZE_MAX (8U << 20) // a larger batch must pass its checksum before memory is allocated for it
#define FLIP_SEARCH_MAX (16U << 20) // locating a flipped bit takes eight steps per byte

static bool read_exactly(const struct batch_scan *scan, uint8_t *buf, size_t len, uint64_t pos)
{
    if (pos >= scan->buf_pos && pos + len <= scan->buf_pos + scan->buf_len) {
        memcpy(buf, scan->buf + (pos - scan->buf_pos), len);
        return true;
    }
    size_t got = 0;
    return scan->file->fs->ops->pread(scan->file, buf, len, pos, &got) == 0 && got == len;
}

// Checksum of the batch that would occupy the bytes [pos, end).
static bool stream_crc(const struct batch_scan *scan, uint64_t pos, uint64_t end, uint32_t *crc)
{
    uint8_t *window = mem_alloc(WINDOW_BYTES);
    bool read = true;
    *crc = 0;
    for (pos += BATCH_CRC_START; pos < end && read; pos += WINDOW_BYTES) {
        size_t len = end - pos < WINDOW_BYTES ? (size_t)(end - pos) : WINDOW_BYTES;
        read = read_exactly(scan, window, len, pos);
        if (read)
            *crc = crc32c_extend(*crc, window, len);
    }
    mem_free(window);
    return read;
}

static bool is_header(const uint8_t *b)
{
    return batch_magic(b) == BATCH_MAGIC && batch_length(b) >= BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES &&
           batch_length(b) <= BATCH_BYTES_MAX && batch_last_offset_delta(b) >= 0 && batch_base_offset(b) >= 0;
}

static bool is_in_segment(const struct segment_walk *w, const uint8_t *b)
{
    log_offset base = batch_base_offset(b);
    return base >= w->next && base >= w->base && base - w->base <= INT32_MAX - batch_last_offset_delta(b) &&
           (w->end < 0 || batch_next_offset(b) <= w->end);
}

static bool is_flip(int64_t a, int64_t b)
{
    return __builtin_popcountll((uint64_t)(a ^ b)) == 1;
}

// A base offset that was raised leaves a gap in front of the batch and overlaps what follows it.
static bool offsets_fit(struct segment_walk *w, const uint8_t *b, const uint8_t *following, bool after_hole)
{
    if (batch_base_offset(b) == w->next)
        return true;
    if (!following)
        return w->end >= 0 || !w->dense || w->sparse || after_hole || !is_flip(batch_base_offset(b), w->next);
    if (batch_base_offset(following) >= batch_next_offset(b))
        return true;
    // Where gaps are possible, the following batch may as well have been lowered.
    if (!w->dense || w->sparse || batch_base_offset(following) != w->next + batch_last_offset_delta(b) + 1)
        w->doubtful_end = w->scan.pos + batch_size(b);
    return false;
}

// A raised epoch is above the next batch's. A lowered one is caught by the batch in front of it. A batch
// that Kafka has converted from v0 or v1 has the epoch -1, and fits anywhere.
static bool epoch_fits(const struct segment_walk *w, const uint8_t *b, const uint8_t *following)
{
    leader_epoch epoch = batch_leader_epoch(b);
    if (epoch <= w->epoch)
        return epoch == w->epoch || epoch == -1;
    bool is_last = w->scan.pos + batch_size(b) == w->scan.end;
    leader_epoch behind = following ? batch_leader_epoch(following) : is_last ? w->epoch_behind : -1;
    leader_epoch known = w->epochs ? epoch_cache_at(w->epochs, batch_last_offset(b)) : -1;
    if (epoch == known || epoch == behind)
        return true;
    if (known >= 0 && is_flip(epoch, known))
        return false;
    return behind < 0 || behind > epoch || behind < w->epoch;
}

static bool was_truncated(const struct segment_walk *w, const uint8_t *b)
{
    return w->history && batch_base_offset(b) < w->history_below && batch_leader_epoch(b) != -1 &&
           batch_leader_epoch(b) < epoch_cache_at(w->history, batch_base_offset(b));
}

static int read_batch(struct segment_walk *w, const uint8_t **batch, size_t *size, bool after_hole)
{
    struct batch_scan *scan = &w->scan;
    int rc = batch_scan_header(scan, batch, size);
    if (rc)
        return rc;
    if (scan->pos > INT32_MAX || !is_in_segment(w, *batch))
        return ERR_CORRUPT;
    uint32_t crc, stored = batch_crc(*batch);
    if (*size > TRUSTED_SIZE_MAX && stream_crc(scan, scan->pos, scan->pos + *size, &crc) && crc != stored)
        return ERR_CORRUPT;
    rc = batch_scan_whole(scan, batch, size);
    if (rc)
        return rc;
    if (batch_check_crc(*batch, NULL) != 0 || !is_in_segment(w, *batch) || was_truncated(w, *batch))
        return ERR_CORRUPT;
    if (batch_base_offset(*batch) == w->next && batch_leader_epoch(*batch) == w->epoch)
        return 0;
    uint8_t header[BATCH_HEADER_BYTES];
    uint64_t end = scan->pos + *size;
    bool followed = end + sizeof header <= scan->end && read_exactly(scan, header, sizeof header, end) &&
                    is_header(header);
    const uint8_t *following = followed ? header : NULL;
    return offsets_fit(w, *batch, following, after_hole) && epoch_fits(w, *batch, following) ? 0
                                                                                             : ERR_CORRUPT;
}

int segment_walk_batch(struct segment_walk *w, const uint8_t **batch, size_t *size)
{
    w->doubtful_end = 0;
    int rc = read_batch(w, batch, size, false);
    if (rc != ERR_CORRUPT && rc != ERR_AGAIN)
        return rc;
    w->doubtful_end = 0;
    w->scan.buf_len = 0;
    return read_batch(w, batch, size, false);
}

void segment_walk_accept(struct segment_walk *w, const uint8_t *batch)
{
    w->sparse = w->sparse || batch_base_offset(batch) > w->next ||
                batch_count(batch) <= batch_last_offset_delta(batch);
    w->next = batch_next_offset(batch);
    if (batch_leader_epoch(batch) != -1)
        w->epoch = batch_leader_epoch(batch);
    batch_scan_skip(&w->scan, batch_size(batch));
}

bool segment_walk_old_message(struct segment_walk *w)
{
    uint8_t head[BATCH_OVERHEAD_BYTES];
    size_t size =
        w->scan.pos < w->scan.end ? foreign_old_message_at(w->scan.file, w->scan.pos, w->scan.end) : 0;
    if (size == 0 || !read_exactly(&w->scan, head, sizeof head, w->scan.pos))
        return false;
    log_offset last = batch_base_offset(head);
    if (last >= w->next && last < (w->end < 0 ? INT64_MAX : w->end))
        w->next = last + 1;
    batch_scan_skip(&w->scan, size);
    return true;
}

// Whether one flipped bit can have raised a base offset out of its segment.
static bool may_be_raised(const struct segment_walk *w, log_offset base)
{
    for (int bit = 31; w->has_gaps && bit < 63; bit++) {
        log_offset original = base ^ ((log_offset)1 << bit);
        if (original >= w->next && original - w->base <= INT32_MAX)
            return true;
    }
    return is_flip(base, w->next);
}

// No checksum covers the base offset of `header`, so what follows the batch has to agree with it.
static bool is_offset_credible(const struct segment_walk *w, const uint8_t *header)
{
    log_offset base = batch_base_offset(header);
    if (base < w->next || base >= (w->end < 0 ? INT64_MAX : w->end) - batch_last_offset_delta(header))
        return false;
    uint8_t following[BATCH_HEADER_BYTES];
    uint64_t end = w->scan.pos + batch_size(header);
    if (end + sizeof following <= w->scan.end && read_exactly(&w->scan, following, sizeof following, end) &&
        is_header(following))
        return batch_base_offset(following) >= batch_next_offset(header);
    return w->end >= 0 || batch_next_offset(header) <= w->vouched || !may_be_raised(w, base);
}

bool segment_walk_wide_batch(struct segment_walk *w)
{
    const uint8_t *b;
    size_t size;
    uint32_t crc;
    if (batch_scan_header(&w->scan, &b, &size) != 0 ||
        (w->scan.pos <= INT32_MAX &&
         batch_base_offset(b) - w->base <= INT32_MAX - batch_last_offset_delta(b)))
        return false;
    if (!is_offset_credible(w, b) || !stream_crc(&w->scan, w->scan.pos, w->scan.pos + size, &crc) ||
        crc != batch_crc(b))
        return false;
    segment_walk_accept(w, b);
    return true;
}

// Whether good batches resume at `pos`. If so, the walk is there and *offset is where they begin.
static bool resumes_at(struct segment_walk *w, uint64_t pos, log_offset *offset)
{
    const uint8_t *b;
    size_t size;
    w->scan.pos = pos;
    if (read_batch(w, &b, &size, true) != 0 || batch_base_offset(b) == w->next)
        return false;
    *offset = batch_base_offset(b);
    return true;
}

static bool search_from(struct segment_walk *w, uint64_t pos, log_offset *offset)
{
    struct vfs_file *file = w->scan.file;
    uint8_t *window = mem_alloc(WINDOW_BYTES);
    bool found = false;
    for (; !found && pos + BATCH_HEADER_BYTES <= w->scan.end; pos += WINDOW_BYTES - BATCH_HEADER_BYTES + 1) {
        size_t got = 0, len = w->scan.end - pos < WINDOW_BYTES ? (size_t)(w->scan.end - pos) : WINDOW_BYTES;
        if (file->fs->ops->pread(file, window, len, pos, &got) != 0)
            continue;
        for (size_t i = 0; !found && i + BATCH_HEADER_BYTES <= got; i++)
            found = is_header(window + i) && is_in_segment(w, window + i) && resumes_at(w, pos + i, offset);
        if (got < len)
            break;
    }
    mem_free(window);
    return found;
}

// The bad batch's length is tried first, because a record's value may itself hold a batch.
struct batch_hole segment_walk_skip(struct segment_walk *w)
{
    struct batch_hole hole = {.pos = w->scan.pos, .from = w->next, .to = w->end, .undecided = -1};
    uint64_t last_bad = w->doubtful_end ? w->doubtful_end : hole.pos;
    uint8_t header[BATCH_HEADER_BYTES];
    bool has_length = last_bad + sizeof header <= w->scan.end &&
                      read_exactly(&w->scan, header, sizeof header, last_bad) &&
                      batch_length(header) >= BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES;
    uint64_t behind = has_length ? last_bad + BATCH_OVERHEAD_BYTES + (uint64_t)batch_length(header) : 0;
    bool resumed = has_length && resumes_at(w, behind, &hole.to);
    if (!resumed && (behind == w->scan.end || !search_from(w, last_bad + 1, &hole.to)))
        w->scan.pos = w->scan.end;
    hole.end = w->scan.pos;
    if (hole.to >= 0)
        w->next = hole.to;
    return hole;
}

bool segment_walk_is_flipped_bit(const struct segment_walk *w, const struct batch_hole *hole)
{
    uint8_t b[BATCH_HEADER_BYTES];
    uint64_t size = hole->end - hole->pos;
    uint32_t crc;
    if (size < sizeof b || size > FLIP_SEARCH_MAX || !read_exactly(&w->scan, b, sizeof b, hole->pos) ||
        !stream_crc(&w->scan, hole->pos, hole->end, &crc))
        return false;
    int flipped = __builtin_popcount((uint32_t)batch_length(b) ^ (uint32_t)(size - BATCH_OVERHEAD_BYTES)) +
                  __builtin_popcount((uint8_t)batch_magic(b) ^ BATCH_MAGIC);
    // In a compacted log, the batch may lie behind a gap; then the flipped bit is not in its base offset.
    log_offset base = batch_base_offset(b);
    bool follows_gap = (!w->dense || w->sparse) && base > hole->from && base < hole->to;
    if (!follows_gap || (flipped == 0 && crc == batch_crc(b)))
        flipped += __builtin_popcountll((uint64_t)(base ^ hole->from));
    if (crc == batch_crc(b))
        return flipped == 1;
    return flipped == 0 && crc32c_differs_by_one_bit(crc, batch_crc(b), size - BATCH_CRC_START);
}
