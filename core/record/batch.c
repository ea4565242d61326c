// SPDX-License-Identifier: Apache-2.0
// Finds whole batches in a run of bytes and checks them.
#include "core/record/batch.h"

#include "core/record/crc32c.h"

int batch_parse(struct slice bytes, size_t *size, struct errmsg *msg)
{
    *size = 0;
    if (bytes.len < BATCH_OVERHEAD_BYTES) {
        return err_set(msg, ERR_AGAIN, "batch is truncated after %zu bytes", bytes.len);
    }
    int32_t length = batch_length(bytes.data);
    if (length < BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES || length > BATCH_BYTES_MAX) {
        // A batch of the old formats may be shorter than a header of ours: say so rather than "corrupt".
        if (length >= 14 && bytes.len > 16 && (bytes.data[16] == 0 || bytes.data[16] == 1)) {
            *size = (size_t)length + BATCH_OVERHEAD_BYTES;
            return err_set(msg, ERR_UNSUPPORTED, "batch has magic %d; only 2 is supported", bytes.data[16]);
        }
        return err_set(msg, ERR_CORRUPT, "batch length %d is invalid", length);
    }
    *size = (size_t)length + BATCH_OVERHEAD_BYTES;
    if (bytes.len > 16 && batch_magic(bytes.data) != BATCH_MAGIC) {
        return err_set(msg, ERR_UNSUPPORTED, "batch has magic %d; only 2 is supported",
                       batch_magic(bytes.data));
    }
    if (bytes.len < *size) {
        return err_set(msg, ERR_AGAIN, "batch of %zu bytes is truncated after %zu", *size, bytes.len);
    }
    if (batch_last_offset_delta(bytes.data) < 0 || batch_count(bytes.data) < 0) {
        return err_set(msg, ERR_CORRUPT, "batch has an invalid last offset delta (%d) or record count (%d)",
                       batch_last_offset_delta(bytes.data), batch_count(bytes.data));
    }
    return 0;
}

int batch_check_crc(const uint8_t *b, struct errmsg *msg)
{
    uint32_t crc = crc32c(b + BATCH_CRC_START, batch_size(b) - BATCH_CRC_START);
    if (crc != batch_crc(b)) {
        return err_set(msg, ERR_CORRUPT,
                       "checksum of the batch at offset %lld is 0x%08x, but its header has 0x%08x",
                       (long long)batch_base_offset(b), crc, batch_crc(b));
    }
    return 0;
}

void batch_seal(uint8_t *b)
{
    batch_set_crc(b, crc32c(b + BATCH_CRC_START, batch_size(b) - BATCH_CRC_START));
}

bool batch_iter_next(struct batch_iter *it)
{
    if (it->rest.len == 0) {
        return false;
    }
    it->err = batch_parse(it->rest, &it->size, NULL);
    if (it->err) {
        return false;
    }
    it->batch = it->rest.data;
    it->rest = slice_of(it->rest.data + it->size, it->rest.len - it->size);
    return true;
}
