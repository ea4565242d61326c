// SPDX-License-Identifier: Apache-2.0
// Unpacks a compressed stream piece by piece: memory is bounded by the codec's window, whatever the stream
// claims.
#include "core/record/codec_internal.h"

#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/deflate_block.h"

enum gzip_step { GZIP_HEADER, GZIP_ZLIB, GZIP_ISAL };

struct codec_reader {
    enum codec codec;                       // which of the members below are in use
    struct codec_cache *cache;              // where it goes at close; may be NULL
    struct slice in;                        // the packed bytes
    size_t pos;                             // consumed of `in`
    bool done;                              // the stream has ended
    int err;                                // sticky
    bool live;                              // z holds state of zlib
    z_stream z;                             // gzip
    struct inflate_state *isal;             // gzip; owned. NULL before its first use
    enum gzip_step gzip;                    // gzip: who reads the member
    LZ4F_dctx *lz4;                         // lz4
    ZSTD_DCtx *zstd;                        // zstd
    bool xerial;                            // snappy: Java's framing, else one raw block
    uint8_t *block;                         // snappy: the unpacked block; owned
    size_t block_len, block_pos, block_cap; // snappy: its bytes, those given out, room
};

static void reader_start(struct codec_reader *r)
{
    switch (r->codec) {
    case CODEC_GZIP:
        r->gzip = GZIP_HEADER;
        if (r->live) {
            MUST(inflateReset(&r->z) == Z_OK);
        } else {
            r->z = (z_stream){.zalloc = codec__zalloc, .zfree = codec__zfree};
            MUST(inflateInit2(&r->z, 15 + 16) == Z_OK);
            r->live = true;
        }
        break;
    case CODEC_SNAPPY:
        r->xerial = r->in.len >= XERIAL_HEADER_BYTES &&
                    memcmp(r->in.data, codec__xerial_magic, sizeof codec__xerial_magic) == 0;
        r->pos = r->xerial ? XERIAL_HEADER_BYTES : 0;
        r->block_len = r->block_pos = 0;
        break;
    case CODEC_LZ4:
        if (r->lz4) {
            LZ4F_resetDecompressionContext(r->lz4);
        } else {
            MUST(!LZ4F_isError(LZ4F_createDecompressionContext(&r->lz4, LZ4F_VERSION)));
        }
        break;
    case CODEC_ZSTD:
        if (!r->zstd) {
            r->zstd = ZSTD_createDCtx();
            MUST(r->zstd != NULL);
        }
        (void)ZSTD_DCtx_reset(r->zstd, ZSTD_reset_session_only);
        break;
    default:
        break;
    }
}

struct codec_reader *codec_reader_open(enum codec c, struct slice packed, struct codec_cache *cache)
{
    if ((unsigned)c >= CODEC_COUNT) {
        return NULL;
    }
    struct codec_reader *r;
    if (cache && cache->readers[c]) {
        r = cache->readers[c];
        cache->readers[c] = NULL;
    } else {
        r = mem_zalloc(sizeof *r);
        r->codec = c;
    }
    r->cache = cache;
    r->in = packed;
    r->pos = 0;
    r->done = false;
    r->err = 0;
    reader_start(r);
    return r;
}

// ISA-L is several times as fast as zlib, but takes incomplete Huffman codes, which a Java consumer cannot
// read, and does not stop between blocks. So it gets only a member of one plain block, as is usual up to
// roughly 100 KiB of text. zlib reads every member's header, and all other blocks.

#define GZIP_TRAILER_BYTES 8
#define ZLIB_BEFORE_BLOCK 128 // a bit of z_stream.data_type

static int run_zlib(struct codec_reader *r, int flush, uint8_t *buf, size_t cap, size_t *got)
{
    size_t left = r->in.len - r->pos;
    r->z.next_in = (Bytef *)(uintptr_t)(r->in.data + r->pos);
    r->z.avail_in = (uInt)(left < UINT32_MAX ? left : UINT32_MAX);
    r->z.next_out = buf + *got;
    r->z.avail_out = (uInt)(cap - *got);
    int rc = inflate(&r->z, flush);
    r->pos = (size_t)(r->z.next_in - r->in.data);
    *got = cap - r->z.avail_out;
    return rc;
}

// Another member may follow; what is no member is ignored, as Java does.
static void end_gzip_member(struct codec_reader *r)
{
    r->done = r->in.len - r->pos <= 2 || r->in.data[r->pos] != 0x1f || r->in.data[r->pos + 1] != 0x8b;
    r->gzip = GZIP_HEADER;
    MUST(inflateReset(&r->z) == Z_OK);
}

static int read_gzip_header(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    if (run_zlib(r, Z_BLOCK, buf, cap, got) != Z_OK || !(r->z.data_type & ZLIB_BEFORE_BLOCK)) {
        return ERR_CORRUPT;
    }
    struct slice rest = slice_of(r->in.data + r->pos, r->in.len - r->pos);
    r->gzip = rest.len <= UINT32_MAX && deflate_is_one_plain_block(rest) ? GZIP_ISAL : GZIP_ZLIB;
    if (r->gzip == GZIP_ISAL) {
        r->isal = r->isal ? r->isal : mem_alloc(sizeof *r->isal);
        isal_inflate_init(r->isal);
        r->isal->crc_flag = ISAL_GZIP_NO_HDR;
        r->isal->next_in = (uint8_t *)(uintptr_t)rest.data;
        r->isal->avail_in = (uint32_t)rest.len;
    }
    return 0;
}

static int read_gzip_by_isal(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    struct inflate_state *s = r->isal;
    s->next_out = buf + *got;
    s->avail_out = (uint32_t)(cap - *got);
    if (isal_inflate(s) != ISAL_DECOMP_OK) {
        return ERR_CORRUPT;
    }
    *got = cap - s->avail_out;
    if (s->block_state != ISAL_BLOCK_FINISH) {
        return *got == cap ? 0 : ERR_CORRUPT; // cut off
    }
    size_t left = s->avail_in + (size_t)s->read_in_length / 8; // it reads ahead
    const uint8_t *trailer = r->in.data + r->in.len - left;
    if (left < GZIP_TRAILER_BYTES || bytes_load_le32(trailer) != s->crc ||
        bytes_load_le32(trailer + 4) != s->total_out) {
        return ERR_CORRUPT;
    }
    r->pos = r->in.len - left + GZIP_TRAILER_BYTES;
    end_gzip_member(r);
    return 0;
}

static int read_gzip_by_zlib(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    int rc = run_zlib(r, Z_NO_FLUSH, buf, cap, got);
    if (rc == Z_STREAM_END) {
        end_gzip_member(r);
    }
    return rc == Z_OK || rc == Z_STREAM_END ? 0 : ERR_CORRUPT; // damage, or cut off
}

static int read_gzip(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    int rc = 0;
    while (rc == 0 && *got < cap && !r->done) {
        if (r->gzip == GZIP_HEADER) {
            rc = read_gzip_header(r, buf, cap, got);
        } else if (r->gzip == GZIP_ISAL) {
            rc = read_gzip_by_isal(r, buf, cap, got);
        } else {
            rc = read_gzip_by_zlib(r, buf, cap, got);
        }
    }
    return rc;
}

static int read_lz4(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    while (*got < cap && !r->done) {
        size_t out = cap - *got, in = r->in.len - r->pos;
        size_t rc = LZ4F_decompress(r->lz4, buf + *got, &out, r->in.data + r->pos, &in, NULL);
        if (LZ4F_isError(rc)) {
            return ERR_CORRUPT;
        }
        r->pos += in;
        *got += out;
        if (rc == 0) {
            r->done = true; // end mark of the frame
        } else if (in == 0 && out == 0) {
            return ERR_CORRUPT; // cut off
        }
    }
    return 0;
}

static int read_zstd(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    ZSTD_outBuffer out = {buf, cap, 0};
    while (out.pos < cap && !r->done) {
        ZSTD_inBuffer in = {r->in.data, r->in.len, r->pos};
        size_t before = out.pos;
        size_t rc = ZSTD_decompressStream(r->zstd, &out, &in);
        if (ZSTD_isError(rc)) {
            return ERR_CORRUPT;
        }
        bool moved = in.pos != r->pos || out.pos != before;
        r->pos = in.pos;
        if (rc == 0 && r->pos == r->in.len) {
            r->done = true; // end of the last frame
        } else if (!moved) {
            return ERR_CORRUPT; // cut off
        }
    }
    *got = out.pos;
    return 0;
}

// Unpacks the next snappy block into r->block.
static int snappy_next_block(struct codec_reader *r)
{
    struct slice packed;
    if (r->xerial) {
        // Streams that were joined repeat the header.
        while (r->in.len - r->pos >= XERIAL_HEADER_BYTES &&
               memcmp(r->in.data + r->pos, codec__xerial_magic, sizeof codec__xerial_magic) == 0) {
            r->pos += XERIAL_HEADER_BYTES;
        }
        size_t left = r->in.len - r->pos;
        if (left == 0) {
            r->done = true;
            return 0;
        }
        if (left < 4) {
            return ERR_CORRUPT;
        }
        uint32_t len = bytes_load_be32(r->in.data + r->pos);
        if (len > left - 4) {
            return ERR_CORRUPT;
        }
        packed = slice_of(r->in.data + r->pos + 4, len);
        r->pos += 4 + len;
    } else {
        if (r->pos == r->in.len) {
            r->done = true;
            return 0;
        }
        packed = slice_of(r->in.data + r->pos, r->in.len - r->pos);
        r->pos = r->in.len;
    }
    size_t len;
    if (snappy_uncompressed_length((const char *)packed.data, packed.len, &len) != SNAPPY_OK) {
        return ERR_CORRUPT;
    }
    if (len > packed.len * SNAPPY_RATIO_MAX) {
        return ERR_CORRUPT; // no stream of this length gives so much: do not reserve memory for it
    }
    if (len > SNAPPY_BLOCK_BYTES_MAX) {
        return ERR_TOO_LARGE;
    }
    if (len > r->block_cap) {
        mem_free(r->block);
        r->block_cap = len > SNAPPY_BLOCK_BYTES ? len : SNAPPY_BLOCK_BYTES;
        r->block = mem_alloc(r->block_cap);
    }
    r->block_pos = 0;
    r->block_len = len;
    if (snappy_uncompress((const char *)packed.data, packed.len, (char *)r->block, &r->block_len) !=
        SNAPPY_OK) {
        r->block_len = 0;
        return ERR_CORRUPT;
    }
    return 0;
}

static int read_snappy(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    while (*got < cap && !r->done) {
        if (r->block_pos == r->block_len) {
            int rc = snappy_next_block(r);
            if (rc) {
                return rc;
            }
            continue;
        }
        size_t n = r->block_len - r->block_pos;
        n = n < cap - *got ? n : cap - *got;
        memcpy(buf + *got, r->block + r->block_pos, n);
        r->block_pos += n;
        *got += n;
    }
    return 0;
}

int codec_reader_read(struct codec_reader *r, uint8_t *buf, size_t cap, size_t *got)
{
    *got = 0;
    if (r->err || r->done || cap == 0) {
        return r->err;
    }
    if (cap > (1U << 30)) {
        cap = 1U << 30; // zlib counts in 32 bits
    }
    switch (r->codec) {
    case CODEC_GZIP:
        r->err = read_gzip(r, buf, cap, got);
        break;
    case CODEC_SNAPPY:
        r->err = read_snappy(r, buf, cap, got);
        break;
    case CODEC_LZ4:
        r->err = read_lz4(r, buf, cap, got);
        break;
    case CODEC_ZSTD:
        r->err = read_zstd(r, buf, cap, got);
        break;
    default: {
        size_t left = r->in.len - r->pos;
        *got = left < cap ? left : cap;
        if (*got > 0) {
            memcpy(buf, r->in.data + r->pos, *got);
        }
        r->pos += *got;
        r->done = r->pos == r->in.len;
        break;
    }
    }
    return r->err;
}

void codec__reader_free(struct codec_reader *r)
{
    if (!r) {
        return;
    }
    if (r->live) {
        (void)inflateEnd(&r->z);
    }
    if (r->lz4) {
        (void)LZ4F_freeDecompressionContext(r->lz4);
    }
    if (r->zstd) {
        (void)ZSTD_freeDCtx(r->zstd);
    }
    mem_free(r->isal);
    mem_free(r->block);
    mem_free(r);
}

// Frees what has grown past what is worth keeping.
static void reader_shrink(struct codec_reader *r)
{
    if (r->zstd && ZSTD_sizeof_DCtx(r->zstd) > CODEC_KEPT_BYTES_MAX) {
        (void)ZSTD_freeDCtx(r->zstd);
        r->zstd = NULL;
    }
    if (r->lz4 && r->in.len > 5 && ((r->in.data[5] >> 4) & 7) > 5) { // blocks of 1 MiB and more
        (void)LZ4F_freeDecompressionContext(r->lz4);
        r->lz4 = NULL;
    }
    if (r->block_cap > CODEC_WINDOW_BYTES) {
        mem_free(r->block);
        r->block = NULL;
        r->block_cap = r->block_len = r->block_pos = 0;
    }
}

void codec_reader_close(struct codec_reader *r)
{
    if (!r) {
        return;
    }
    if (r->cache && !r->cache->readers[r->codec]) {
        reader_shrink(r);
        r->in = SLICE_NULL;
        r->cache->readers[r->codec] = r;
    } else {
        codec__reader_free(r);
    }
}
