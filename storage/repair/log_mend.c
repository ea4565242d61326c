// SPDX-License-Identifier: Apache-2.0
// Puts a damaged range together from the good batches that several damaged replicas have of it.
#include "storage/repair/log_patch_impl.h"

#include "core/base/mem.h"
#include "core/record/batch.h"

#define REMAINS_BYTES_MAX (4U << 20) // of a damaged range that a source sends

// Whether the `room` bytes at `b` begin with a batch that can come next.
static bool is_next(const struct plog_patch *p, const uint8_t *b, size_t room)
{
    size_t size;
    if (room < BATCH_HEADER_BYTES || batch_base_offset(b) < p->next ||
        batch_base_offset(b) >= p->damage->to || batch_parse(slice_of(b, room), &size, NULL) != 0 ||
        plog_patch__check(p, b, NULL) != 0)
        return false;
    return plog_patch__fits_history(p, b);
}

// What is left of the bad batch must identify its copy if the source may have batches that this log has
// compacted away. So it must if the copy lies `behind_damage`, where it may be of another file or in a
// record.
static bool is_copy_of(const struct plog_patch *p, const uint8_t *b, const uint8_t *bad, bool behind_damage)
{
    bool same_crc = batch_crc(b) == batch_crc(bad);
    bool same_rest = memcmp(b + BATCH_CRC_START, bad + BATCH_CRC_START, batch_size(b) - BATCH_CRC_START) == 0;
    bool same_batches = !behind_damage && (!p->sparse || (p->as_written && !batch_is_rewritten(b)));
    if (batch_base_offset(b) == p->next && (same_batches || (same_crc && same_rest)))
        return true;
    return batch_base_offset(b) == batch_base_offset(bad) && (same_crc || same_rest);
}

// Whether the source has another good batch at the offset of `own`. Then one of the two is of another file.
// Drops the batches in front of it from *batches.
static bool is_disputed(const struct plog_patch *p, const uint8_t *own, struct slice *batches)
{
    for (struct batch_iter it = batch_iter_of(*batches); !p->sparse && batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) >= batch_base_offset(own))
            return batch_crc(it.batch) != batch_crc(own) && is_next(p, it.batch, it.size);
        *batches = slice_of(it.batch, batches->len - (size_t)(it.batch - batches->data));
    }
    return false;
}

// Where no copy can be identified, guesses that compaction has not touched the range. The commit checks that.
static const uint8_t *find_copy(struct plog_patch *p, const uint8_t *bad, size_t room, struct slice batches,
                                log_offset committed)
{
    const uint8_t *guess = NULL;
    bool behind_damage = false;
    for (size_t at = 0, size = 0; at + BATCH_HEADER_BYTES <= batches.len; at += behind_damage ? 1 : size) {
        const uint8_t *b = batches.data + at;
        behind_damage = behind_damage || batch_parse(slice_of(b, batches.len - at), &size, NULL) != 0 ||
                        batch_check_crc(b, NULL) != 0;
        if (!is_next(p, b, batches.len - at < room ? batches.len - at : room) ||
            batch_base_offset(b) >= committed - batch_last_offset_delta(b))
            continue;
        if (is_copy_of(p, b, bad, behind_damage))
            return b;
        if (!behind_damage && batch_base_offset(b) == p->next && !batch_is_rewritten(b) && !p->lacks_records)
            guess = b;
    }
    p->guessed |= guess != NULL;
    return guess;
}

void plog_patch_limit_epochs(struct plog_patch *p, leader_epoch highest)
{
    if (p->damage->from >= p->epoch_limit && highest < p->epoch_to)
        p->epoch_to = highest;
}

void plog_patch_mend(struct plog_patch *p, struct slice batches, log_offset committed)
{
    if (!p->held && damaged_bytes(p) > 0) {
        p->held = plog_patch__read_damage(p, &p->image_bytes);
        p->next = p->damage->from;
    }
    while (p->held && p->written < p->image_bytes) {
        uint8_t *own = p->held + p->written;
        size_t room = p->image_bytes - (size_t)p->written;
        bool good = is_next(p, own, room);
        if (good && is_disputed(p, own, &batches))
            return;
        if (!good) {
            const uint8_t *copy = find_copy(p, own, room, batches, committed);
            if (!copy)
                return;
            memcpy(own, copy, batch_size(copy));
            batches = slice_of(copy, batches.len - (size_t)(copy - batches.data));
            p->mended = true;
        }
        p->lacks_records |= batch_base_offset(own) > p->next || batch_is_rewritten(own);
        plog_patch__accept(p, own);
    }
    if (p->sparse && p->written > 0 && p->written == damaged_bytes(p) && !p->guessed &&
        p->may_end_in_gap) // what is left of the range is a gap
        p->next = p->damage->to;
}

// Whether these are good batches from the patch's next offset to the end of the range.
static bool completes(const struct plog_patch *p, struct slice rest)
{
    log_offset next = p->next;
    struct batch_iter it = batch_iter_of(rest);
    if (batch_base_offset(rest.data) != next)
        return false;
    while (batch_iter_next(&it) && batch_base_offset(it.batch) >= next && is_next(p, it.batch, it.size)) {
        next = batch_next_offset(it.batch);
        if (it.rest.len == 0)
            return next == p->damage->to;
    }
    return false;
}

int plog_patch_keep_rest(struct plog_patch *p, struct errmsg *msg)
{
    if (!p->sparse || p->written == 0 || p->image_bytes > 0 || damaged_bytes(p) > HELD_BYTES_MAX)
        return 0;
    size_t len, at = 0;
    uint8_t *own = plog_patch__read_damage(p, &len);
    while (at + BATCH_HEADER_BYTES <= len && !completes(p, slice_of(own + at, len - at)))
        at++;
    int rc = at + BATCH_HEADER_BYTES <= len ? plog_patch_add(p, slice_of(own + at, len - at), msg) : 0;
    mem_free(own);
    return rc;
}

bool plog_remains_find(struct partition_log *log, log_offset offset, struct plog_range *out)
{
    if (!plog_is_damaged(log) || !log->loaded || log->loaded->count == 0)
        return false;
    struct segment *s = log->loaded->segments[plog__segment_index(log, offset)];
    const struct damaged_range *damage = plog__damaged_range_from(s, offset);
    struct vfs_file *file;
    if (!damage || damage->from > offset || damage->pos == damage->end ||
        plog__open(log, s, &file, NULL) != 0)
        return false;
    uint64_t len =
        damage->end - damage->pos < REMAINS_BYTES_MAX ? damage->end - damage->pos : REMAINS_BYTES_MAX;
    *out = (struct plog_range){
        .file = file, .pos = damage->pos, .len = (size_t)len, .next_offset = damage->to, .segment = s->base};
    return true;
}

void plog_remains_copy(const struct plog_range *remains, uint8_t *buf)
{
    file_trust_before_read(remains->file, remains->pos, remains->pos + remains->len);
    for (size_t done = 0; done < remains->len;) {
        uint64_t pos = remains->pos + done;
        size_t got = 0, len = SEGMENT_BLOCK_BYTES - pos % SEGMENT_BLOCK_BYTES;
        len = len < remains->len - done ? len : remains->len - done;
        if (remains->file->fs->ops->pread(remains->file, buf + done, len, pos, &got) != 0)
            got = 0;
        memset(buf + done + got, 0, len - got);
        done += len;
    }
}
