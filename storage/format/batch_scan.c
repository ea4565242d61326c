// SPDX-License-Identifier: Apache-2.0
// The walk over the batches of a file.
#include "storage/format/batch_scan.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "core/record/legacy_message.h"

#define TRUSTED_SIZE_MAX (8U << 20) // a larger batch must pass its checksum before memory is allocated for it

void batch_scan_init(struct batch_scan *s, struct vfs_file *file, uint64_t pos, uint64_t end, uint8_t *buf,
                     size_t cap)
{
    *s = (struct batch_scan){.file = file,
                             .pos = pos,
                             .end = end,
                             .buf = buf,
                             .cap = cap,
                             .readahead = cap,
                             .readahead_max = cap,
                             .readahead_to = end};
    if (!buf)
        s->buf = s->owned = mem_alloc(cap);
}

void batch_scan_fini(struct batch_scan *s)
{
    mem_free(s->owned);
}

static bool is_buffered(const struct batch_scan *s, size_t len)
{
    return s->pos >= s->buf_pos && s->pos + len <= s->buf_pos + s->buf_len;
}

// Makes the buffer begin at `pos` and hold up to `len` bytes. What it has of them is not read again.
static int refill(struct batch_scan *s, size_t len)
{
    size_t kept = is_buffered(s, 1) ? (size_t)(s->buf_pos + s->buf_len - s->pos) : 0, got = 0;
    uint8_t *buf = len > s->cap ? mem_alloc(len) : s->buf;
    if (kept)
        memmove(buf, s->buf + (s->pos - s->buf_pos), kept);
    if (len > s->cap) {
        mem_free(s->owned);
        s->buf = s->owned = buf;
        s->cap = len;
    }
    s->buf_pos = s->pos;
    s->buf_len = kept;
    if (s->nowait && !s->file->fs->ops->cached(s->file, s->pos + kept, len - kept))
        return ERR_BUSY;
    if (!s->nowait)
        file_trust_before_read(s->file, s->pos + kept, s->pos + len);
    int rc = s->file->fs->ops->pread(s->file, buf + kept, len - kept, s->pos + kept, &got);
    s->buf_len += rc ? 0 : got;
    return rc;
}

// A bad sector among the bytes that are only read ahead is no error.
int batch_scan_fetch(struct batch_scan *s, size_t len)
{
    if (is_buffered(s, len))
        return 0;
    uint64_t left = s->readahead_to > s->pos ? s->readahead_to - s->pos : 0;
    size_t ahead = left < s->readahead ? (size_t)left : s->readahead;
    int rc = refill(s, ahead > len ? ahead : len);
    size_t doubled = 2 * (s->readahead > BATCH_SCAN_BYTES ? s->readahead : BATCH_SCAN_BYTES);
    s->readahead = rc == ERR_IO ? 0 : doubled < s->readahead_max ? doubled : s->readahead_max;
    if (rc == ERR_IO && ahead > len)
        rc = refill(s, len);
    return rc == 0 && s->buf_len < len ? ERR_AGAIN : rc; // the file is shorter than it was said to be
}

static bool is_header(const uint8_t *b)
{
    return batch_length(b) >= BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES &&
           batch_length(b) <= BATCH_BYTES_MAX && batch_magic(b) == BATCH_MAGIC &&
           batch_last_offset_delta(b) >= 0 && batch_base_offset(b) >= 0;
}

const uint8_t *batch_scan_bytes(struct batch_scan *s, size_t len)
{
    return batch_scan_fetch(s, len) == 0 ? s->buf + (s->pos - s->buf_pos) : NULL;
}

bool batch_scan_find_header(struct batch_scan *s, uint64_t stop)
{
    while (s->pos < stop && s->pos + BATCH_HEADER_BYTES <= s->end) {
        const uint8_t *b = batch_scan_bytes(s, BATCH_HEADER_BYTES);
        if (!b)
            s->pos += BATCH_SCAN_BYTES - s->pos % BATCH_SCAN_BYTES;
        for (; b && s->pos < stop && is_buffered(s, BATCH_HEADER_BYTES); b++, s->pos++)
            if (batch_magic(b) == BATCH_MAGIC && is_header(b))
                return true;
    }
    return false;
}

bool batch_scan_peek(const struct batch_scan *s, uint8_t *header)
{
    size_t got = BATCH_HEADER_BYTES;
    if (s->pos + BATCH_HEADER_BYTES > s->end)
        return false;
    if (is_buffered(s, BATCH_HEADER_BYTES)) {
        memcpy(header, s->buf + (s->pos - s->buf_pos), BATCH_HEADER_BYTES);
        return is_header(header);
    }
    file_trust_before_read(s->file, s->pos, s->pos + BATCH_HEADER_BYTES);
    return s->file->fs->ops->pread(s->file, header, BATCH_HEADER_BYTES, s->pos, &got) == 0 &&
           got == BATCH_HEADER_BYTES && is_header(header);
}

int batch_scan_header(struct batch_scan *s, const uint8_t **header, size_t *size)
{
    *size = 0;
    if (s->pos >= s->end)
        return ERR_NOTFOUND;
    if (s->end - s->pos < BATCH_HEADER_BYTES)
        return ERR_AGAIN;
    int rc = batch_scan_fetch(s, BATCH_HEADER_BYTES);
    if (rc)
        return rc;
    const uint8_t *b = s->buf + (s->pos - s->buf_pos);
    if (!is_header(b))
        return ERR_CORRUPT;
    *size = batch_size(b);
    if (*size > s->end - s->pos)
        return ERR_AGAIN;
    *header = b;
    return 0;
}

int batch_scan_whole(struct batch_scan *s, const uint8_t **batch, size_t *size)
{
    int rc = batch_scan_header(s, batch, size);
    if (rc == 0)
        rc = batch_scan_fetch(s, *size);
    if (rc == 0)
        *batch = s->buf + (s->pos - s->buf_pos);
    return rc;
}

static int check_in_pieces(const struct batch_scan *s, size_t size, uint32_t stored)
{
    struct batch_scan rest;
    batch_scan_init(&rest, s->file, s->pos + BATCH_CRC_START, s->pos + size, NULL, BATCH_SCAN_LONG_BYTES);
    uint32_t crc = 0;
    int rc = 0;
    while (rest.pos < rest.end && (rc = batch_scan_fetch(&rest, 1)) == 0) {
        crc = crc32c_extend(crc, rest.buf, rest.buf_len);
        batch_scan_skip(&rest, rest.buf_len);
    }
    batch_scan_fini(&rest);
    return rc == 0 && crc != stored ? ERR_CORRUPT : rc;
}

int batch_scan_checked(struct batch_scan *s, const uint8_t **batch, size_t *size)
{
    int rc = batch_scan_header(s, batch, size);
    if (rc == 0 && *size > TRUSTED_SIZE_MAX && !is_buffered(s, *size))
        rc = check_in_pieces(s, *size, batch_crc(*batch));
    if (rc == 0)
        rc = batch_scan_whole(s, batch, size);
    return rc == 0 && batch_check_crc(*batch, NULL) != 0 ? ERR_CORRUPT : rc;
}

int batch_scan_legacy(struct batch_scan *s, const uint8_t **message, size_t *size)
{
    *size = 0;
    if (s->pos >= s->end)
        return ERR_NOTFOUND;
    int rc = s->end - s->pos < LEGACY_HEAD_BYTES ? ERR_AGAIN : batch_scan_fetch(s, LEGACY_HEAD_BYTES);
    if (rc)
        return rc;
    *size = legacy_message_size(s->buf + (s->pos - s->buf_pos));
    rc = *size == 0 ? ERR_CORRUPT : *size > s->end - s->pos ? ERR_AGAIN : batch_scan_fetch(s, *size);
    if (rc == 0)
        *message = s->buf + (s->pos - s->buf_pos);
    return rc;
}
