// SPDX-License-Identifier: Apache-2.0
// Brings the bytes of a batch's records to hand.
#include "core/record/source.h"

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/record_parse.h"

int source_open(struct source *s, const uint8_t *batch, struct codec_cache *cache, uint64_t unpacked_max)
{
    const uint8_t *records = batch + BATCH_HEADER_BYTES;
    size_t len = batch_size(batch) - BATCH_HEADER_BYTES;
    enum codec codec = batch_codec(batch);
    *s = (struct source){.cache = cache, .unpacked_left = unpacked_max};
    if (codec == CODEC_NONE) {
        s->p = records;
        s->end = records + len;
        return 0;
    }
    s->reader = codec_reader_open(codec, slice_of(records, len), cache);
    if (!s->reader) {
        return ERR_UNSUPPORTED;
    }
    s->window = codec__window_take(cache);
    s->window_bytes = CODEC_WINDOW_BYTES;
    s->window_lent = true;
    s->p = s->end = s->window;
    return 0;
}

void source_close(struct source *s)
{
    codec_reader_close(s->reader);
    s->reader = NULL;
    if (s->window && s->window_lent) {
        codec__window_give(s->cache, s->window);
    } else {
        mem_free(s->window);
    }
    s->window = NULL;
}

// Doubles the window, keeping what is at hand.
static void window_grow(struct source *s)
{
    size_t have = source_have(s), bigger = s->window_bytes * 2;
    uint8_t *window = mem_alloc(bigger);
    memcpy(window, s->p, have);
    if (s->window_lent) {
        codec__window_give(s->cache, s->window);
        s->window_lent = false;
    } else {
        mem_free(s->window);
    }
    s->window = window;
    s->window_bytes = bigger;
    s->p = window;
    s->end = window + have;
}

int source_fill(struct source *s, size_t want, bool grow)
{
    while (s->reader && !s->ended && source_have(s) < want) {
        size_t have = source_have(s);
        if (s->p != s->window) {
            memmove(s->window, s->p, have);
            s->p = s->window;
            s->end = s->window + have;
        }
        if (have == s->window_bytes) {
            if (!grow) {
                return 0;
            }
            window_grow(s); // by what really came, never by what a length field claims
        }
        size_t got;
        int rc = codec_reader_read(s->reader, s->window + have, s->window_bytes - have, &got);
        if (rc) {
            return rc;
        }
        if (got > s->unpacked_left) {
            return ERR_TOO_LARGE;
        }
        s->unpacked_left -= got;
        s->end += got;
        s->ended = got == 0;
    }
    return 0;
}

int source_skip(struct source *s, uint64_t len)
{
    for (;;) {
        size_t have = source_have(s);
        size_t step = have < len ? have : (size_t)len;
        s->p += step;
        len -= step;
        if (len == 0) {
            return 0;
        }
        int rc = source_fill(s, 1, false);
        if (rc) {
            return rc;
        }
        if (source_have(s) == 0) {
            return ERR_CORRUPT;
        }
    }
}

int source_copy(struct source *s, uint64_t len, struct codec_writer *w)
{
    int rc = 0;
    while (!rc && len > 0) {
        rc = source_need(s, 1);
        size_t have = source_have(s);
        if (rc || have == 0) {
            return rc ? rc : ERR_CORRUPT;
        }
        size_t step = have < len ? have : (size_t)len;
        rc = codec_writer_write(w, s->p, step);
        s->p += step;
        len -= step;
    }
    return rc;
}

int source_expect_end(struct source *s)
{
    int rc = source_need(s, 1);
    return rc ? rc : source_have(s) > 0 ? ERR_CORRUPT : 0;
}

bool record_header_next(struct slice *headers, struct record_header *out)
{
    if (headers->len == 0) {
        return false;
    }
    const uint8_t *p = headers->data, *end = p + headers->len;
    if (!record__take_bytes(&p, end, false, &out->key) || !record__take_bytes(&p, end, true, &out->value)) {
        return false;
    }
    *headers = slice_of(p, (size_t)(end - p));
    return true;
}
