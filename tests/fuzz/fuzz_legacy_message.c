// SPDX-License-Identifier: Apache-2.0
// Fuzz target: v0 and v1 messages from a disk. Whatever converts must give a valid batch.
//
// The first byte chooses a codec and a format in which the rest is wrapped; with no codec the rest is the
// message itself. Checksums are put right, so that the decoder behind them is reached.
#include "core/base/assert.h"
#include "core/record/legacy_convert.h"
#include "core/record/legacy_message.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/core/record/legacy_fixture.h"

#define UNPACKED_BYTES_MAX (1U << 20) // so that a bomb costs the target no time

// Returns the offset of the last message.
static log_offset seal_all(struct strbuf *set)
{
    log_offset last = 0;
    for (size_t at = 0, size; at + LEGACY_HEAD_BYTES <= set->len; at += size) {
        uint8_t *message = (uint8_t *)set->data + at;
        size = legacy_message_size(message);
        if (size == 0 || size > set->len - at)
            break;
        legacy_seal(message, size);
        last = batch_base_offset(message);
    }
    return last;
}

static void check(struct slice batch, log_offset last)
{
    size_t size;
    MUST(batch_parse(batch, &size, NULL) == 0);
    MUST(size == batch.len);
    MUST(batch_check_crc(batch.data, NULL) == 0);
    MUST(batch_last_offset(batch.data) == last);
    struct record_iter it;
    struct record r;
    log_offset next = batch_base_offset(batch.data);
    record_iter_init(&it, batch.data, NULL, NULL);
    for (int32_t i = 0; i < batch_count(batch.data); i++) {
        MUST(record_iter_next(&it, &r, NULL) == 0);
        MUST(r.offset >= next);
        next = r.offset + 1;
    }
    MUST(next == last + 1);
    record_iter_fini(&it);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    struct strbuf given = {0}, wrapped = {0};
    strbuf_add(&given, data + 1, size - 1);
    struct legacy_spec wrapper = {.magic = data[0] >> 7,
                                  .attributes = (data[0] & BATCH_CODEC_MASK) % CODEC_COUNT,
                                  .offset = seal_all(&given),
                                  .value = strbuf_slice(&given)};
    struct slice message = wrapper.value, batch;
    if (wrapper.attributes != CODEC_NONE) {
        wrapper.attributes |= data[0] & BATCH_APPEND_TIME;
        legacy_add_compressed(&wrapped, wrapper);
        message = strbuf_slice(&wrapped);
    }
    struct legacy_converter c;
    legacy_converter_init(&c);
    c.unpacked_bytes_max = UNPACKED_BYTES_MAX;
    if (legacy_convert(&c, message, 0, -1, &batch, NULL) == 0)
        check(batch, batch_base_offset(message.data));
    legacy_converter_fini(&c);
    strbuf_fini(&given);
    strbuf_fini(&wrapped);
    return 0;
}
