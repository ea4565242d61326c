// SPDX-License-Identifier: Apache-2.0
// Finds where a log goes on behind damage that no index covers.
//
// A valid batch alone proves nothing: it may be part of another file's block, or of a record's value. So the
// search looks for runs of batches. A run counts only if something ties its block to this file: one of its
// checksums spans the end of the block, it ends where the segment does, or the block also holds a good batch
// in front of the damage. Of two runs whose offsets overlap, the longer one is the log's.
#include "storage/log/segment_search.h"

#include "core/record/batch.h"
#include "core/record/crc32c.h"

#define RUN_BYTES_MAX (2U << 20)   // a run this long is no misdirected write, and is not followed further
#define FLIP_BYTES_MAX (16U << 20) // of a batch; locating a flipped bit takes eight steps for each byte
#define SECTOR_BYTES 512U
#define MISSES_MAX 4 // bad checksums in a search, after which a long batch needs more evidence

static bool may_have_gaps(const struct segment_reader *r)
{
    return r->sparse || r->compacted;
}

static uint64_t block_start(uint64_t pos)
{
    return pos - pos % SEGMENT_BLOCK_BYTES;
}

// ---- one flipped bit --------------------------------------------------------------------------------------
static bool differ_by_one_bit(uint32_t computed, uint32_t stored, uint64_t len)
{
    return __builtin_popcount(computed ^ stored) == 1 || crc32c_find_flipped_bit(computed, stored, len) >= 0;
}

// Whether the bytes from `bad` to the run are the batch of offset `from`, except for one bit.
static bool is_one_bit(struct segment_reader *r, uint64_t bad, log_offset from, const struct batch_run *run)
{
    uint64_t size = run->pos - bad;
    if (size < BATCH_HEADER_BYTES || size > FLIP_BYTES_MAX)
        return false;
    r->scan.pos = bad;
    const uint8_t *b = batch_scan_bytes(&r->scan, BATCH_HEADER_BYTES);
    if (!b)
        return false;
    int flipped = __builtin_popcount((uint32_t)batch_length(b) ^ (uint32_t)(size - BATCH_OVERHEAD_BYTES)) +
                  __builtin_popcount((uint8_t)batch_magic(b) ^ (uint8_t)BATCH_MAGIC);
    log_offset base = batch_base_offset(b);
    bool after_gap = base > from && base < run->first;
    if (after_gap && !may_have_gaps(r))
        after_gap = run->first - base - 1 == batch_last_offset_delta(b);
    if (!after_gap)
        flipped += __builtin_popcountll((uint64_t)(base ^ from));
    if (flipped > 1 || (b = batch_scan_bytes(&r->scan, (size_t)size)) == NULL)
        return false;
    uint32_t crc = crc32c(b + BATCH_CRC_START, (size_t)size - BATCH_CRC_START);
    if (crc == batch_crc(b)) // if nothing else is wrong, its epoch is
        return true;
    return flipped == 0 && differ_by_one_bit(crc, batch_crc(b), size - BATCH_CRC_START);
}

// ---- runs -------------------------------------------------------------------------------------------------
// Stops once the run has more than `enough` bytes.
static struct batch_run follow_run(struct segment_reader *r, uint64_t pos, uint64_t limit, uint64_t enough,
                                   bool over_gaps)
{
    struct batch_run run = {.pos = pos, .end = pos, .first = r->next, .next = r->next};
    struct verdict v = {.first = -1, .next = r->next, .epoch = r->epoch};
    r->scan.pos = pos;
    while (run.end < limit && run.end - pos <= enough &&
           segment_reader__check_batch(r, limit, &v) == FLAW_NONE && !v.wide &&
           (run.end == pos || !v.after_gap || over_gaps))
        run = (struct batch_run){.pos = pos, .end = r->scan.pos, .first = v.first, .next = v.next};
    return run;
}

static bool leaves_its_block(const struct segment_reader *r, const struct batch_run *run, uint64_t limit)
{
    return run->end > block_start(run->pos) + SEGMENT_BLOCK_BYTES || run->end == limit ||
           (run->next == r->end && r->may_end_early);
}

bool segment_search__ends_too_early(const struct segment_reader *r, const struct batch_run *run,
                                    uint64_t limit)
{
    return run->next == r->end && !leaves_its_block(r, run, limit);
}

// The bad batch's values are not searched if its length leads to the end, or to the expected offset.
static uint64_t first_candidate(struct segment_reader *r, uint64_t bad, log_offset from, uint64_t limit)
{
    uint8_t b[BATCH_HEADER_BYTES], following[BATCH_HEADER_BYTES];
    r->scan.pos = bad;
    if (!batch_scan_peek(&r->scan, b))
        return bad + 1;
    r->scan.pos += batch_size(b);
    bool fits =
        r->scan.pos == limit || (batch_scan_peek(&r->scan, following) &&
                                 batch_base_offset(following) - from - 1 == batch_last_offset_delta(b));
    return fits ? r->scan.pos : bad + 1;
}

// Whether the header at the scan's position deserves a checksum. Records are full of bytes that pass for a
// header by chance, and each of those may claim the rest of the segment.
static bool is_worth_checking(struct segment_reader *r, uint64_t limit, unsigned misses)
{
    uint8_t b[BATCH_HEADER_BYTES], following[BATCH_HEADER_BYTES];
    if (!batch_scan_peek(&r->scan, b) || batch_base_offset(b) < r->next ||
        batch_base_offset(b) - r->base > INT32_MAX)
        return false;
    if (misses < MISSES_MAX || batch_size(b) <= RUN_BYTES_MAX)
        return true;
    r->scan.pos += batch_size(b);
    return r->scan.pos == limit ||
           (batch_scan_peek(&r->scan, following) && batch_base_offset(following) == batch_next_offset(b));
}

// Whether the file's last batch claims offsets that the log cannot have reached: it has not grown since its
// end was noted, or the damaged bytes are too few for the records in between.
static bool overshoots(const struct segment_reader *r, uint64_t bad, const struct batch_run *run)
{
    if (r->end >= 0 || run->next <= r->proven_end)
        return false;
    return r->all_synced || (!may_have_gaps(r) && run->first > r->proven_end &&
                             (uint64_t)(run->first - r->next) > run->pos - bad);
}

// No checksum covers the base offset of a run's only batch. The next header must not lie in front of it.
static bool is_out_of_order(struct segment_reader *r, uint64_t bad, const struct batch_run *run)
{
    uint8_t b[BATCH_HEADER_BYTES];
    r->scan.pos = run->pos;
    if (!batch_scan_peek(&r->scan, b) || batch_size(b) != run->end - run->pos)
        return false;
    if (run->end == r->scan.end)
        return overshoots(r, bad, run);
    r->scan.pos = run->end;
    return batch_scan_peek(&r->scan, b) && batch_base_offset(b) > r->next &&
           batch_base_offset(b) < run->first;
}

struct batch_run segment_search__resume(struct segment_reader *r, uint64_t bad, log_offset from,
                                        uint64_t limit)
{
    struct batch_run best = {0};
    uint64_t pos = bad < r->unindexed_from ? r->unindexed_from : first_candidate(r, bad, from, limit);
    pos = pos < r->foreign_to ? r->foreign_to : pos;
    pos = pos < r->searched_to ? r->searched_to : pos;
    unsigned misses = 0;
    for (uint64_t stop = limit; pos < stop;) {
        r->scan.pos = pos;
        if (!batch_scan_find_header(&r->scan, stop))
            break;
        uint64_t header = r->scan.pos;
        pos = header + 1;
        if (!is_worth_checking(r, limit, misses))
            continue;
        struct batch_run run = follow_run(r, header, limit, RUN_BYTES_MAX, may_have_gaps(r));
        misses += run.end == run.pos;
        pos = run.end + (run.end == run.pos);
        if (run.end == run.pos || run.first == r->next || is_out_of_order(r, bad, &run))
            continue;
        bool is_first = best.end == 0;
        run.after_one_bit = is_first && is_one_bit(r, bad, from, &run);
        if (run.after_one_bit)
            return run;
        if ((leaves_its_block(r, &run, limit) || bad > block_start(run.pos)) &&
            (is_first || (run.first < best.next && run.end - run.pos > best.end - best.pos))) {
            best = run;
            stop = limit - run.pos > RUN_BYTES_MAX ? run.pos + RUN_BYTES_MAX : limit;
        }
    }
    if (best.end == 0)
        best.after_one_bit = is_one_bit(
            r, bad, from, &(struct batch_run){.pos = limit, .first = r->end >= 0 ? r->end : r->proven_end});
    return best;
}

// What a power failure keeps from the disk reads as zeros, up to the end of a sector.
static bool may_be_unwritten(struct segment_reader *r, uint64_t from, uint64_t to)
{
    static const uint8_t zeros[SECTOR_BYTES];
    bool unwritten = false;
    for (size_t len; !unwritten && from + (len = SECTOR_BYTES - from % SECTOR_BYTES) <= to; from += len) {
        r->scan.pos = from;
        const uint8_t *bytes = batch_scan_bytes(&r->scan, len);
        unwritten = !bytes || memcmp(bytes, zeros, len) == 0;
    }
    return unwritten;
}

// Whether a run that begins a block after a gap in the offsets may be another file's. Where the segment's
// end offset is not known, ending with the file proves nothing.
static bool follows_doubtful_gap(const struct segment_reader *r, const struct batch_run *run, uint64_t limit)
{
    if (run->first <= r->next || run->end > run->pos + SEGMENT_BLOCK_BYTES)
        return false;
    if (run->pos == 0 || r->end >= 0)
        return !may_have_gaps(r) && !leaves_its_block(r, run, limit);
    return !may_have_gaps(r) || (r->closed && run->next > r->proven_end);
}

// No checksum ties a block that begins with a batch to the one before. If its batches also end in damage
// that takes the rest of the block, they go with the damage. They stay if that may be an unfinished write,
// because they may have been synced before it.
bool segment_search__is_suspect_block(struct segment_reader *r, uint64_t limit)
{
    uint64_t pos = r->scan.pos;
    r->foreign_to = 0;
    if (pos != block_start(pos) || pos < r->unindexed_from)
        return false;
    struct batch_run run = follow_run(r, pos, limit, SEGMENT_BLOCK_BYTES, true);
    bool is_loading = r->synced >= 0;
    bool suspect =
        is_loading ? follows_doubtful_gap(r, &run, limit) : segment_search__ends_too_early(r, &run, limit);
    while (is_loading && !suspect && !leaves_its_block(r, &run, limit)) {
        struct batch_run rest = segment_search__resume(r, run.end, run.next, limit);
        if (rest.end > 0 && block_start(rest.pos) == pos) { // damage inside the block decides nothing
            run = rest;
            continue;
        }
        bool was_damaged = run.first >= r->stored.from && run.first < r->stored.to; // and was synced then
        bool is_damage =
            rest.end > 0 ? run.next < r->synced || rest.first <= r->synced : r->all_synced || was_damaged;
        bool is_one_batch =
            rest.after_one_bit || (rest.end == 0 && first_candidate(r, run.end, run.next, limit) == limit);
        if (!is_damage && rest.end > 0)
            is_damage = !may_be_unwritten(r, run.end, rest.pos);
        suspect = run.end > pos && is_damage && !is_one_batch;
        break;
    }
    r->scan.pos = pos;
    r->foreign_to = suspect ? run.end : 0;
    return suspect;
}
