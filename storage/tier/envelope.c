// SPDX-License-Identifier: Apache-2.0
// Seals and opens envelopes, and reads their fields within bounds.
#include "storage/tier/envelope.h"

#include "core/base/bytes.h"
#include "core/record/crc32c.h"

#define VERSION 1
#define MAGIC_BYTES 4
#define HEADER_BYTES 6
#define CRC_BYTES 4
_Static_assert(ENVELOPE_BYTES == HEADER_BYTES + CRC_BYTES, "an envelope without fields");

void envelope_begin(struct strbuf *out, const char magic[4])
{
    uint8_t header[HEADER_BYTES];
    memcpy(header, magic, MAGIC_BYTES);
    bytes_store_be16(header + MAGIC_BYTES, VERSION);
    strbuf_clear(out);
    strbuf_add(out, header, sizeof header);
}

void envelope_put32(struct strbuf *out, uint32_t value)
{
    uint8_t bytes[4];
    bytes_store_be32(bytes, value);
    strbuf_add(out, bytes, sizeof bytes);
}

void envelope_put64(struct strbuf *out, int64_t value)
{
    uint8_t bytes[8];
    bytes_store_be64(bytes, (uint64_t)value);
    strbuf_add(out, bytes, sizeof bytes);
}

void envelope_put_bytes(struct strbuf *out, struct slice bytes)
{
    envelope_put32(out, (uint32_t)bytes.len);
    if (bytes.len > 0)
        strbuf_add_slice(out, bytes);
}

void envelope_put_id(struct strbuf *out, struct remote_id id)
{
    envelope_put64(out, id.sequence);
    envelope_put64(out, (int64_t)id.nonce);
}

void envelope_end(struct strbuf *out)
{
    envelope_put32(out, crc32c(out->data, out->len));
}

void envelope_pad(struct strbuf *out, size_t len)
{
    out->len -= sizeof(uint32_t);
    while (out->len + sizeof(uint32_t) < len)
        strbuf_add_char(out, '\0');
    envelope_end(out);
}

int envelope_open(struct envelope *e, struct slice bytes, const char magic[4], struct errmsg *msg)
{
    *e = (struct envelope){.bad = true};
    if (bytes.len < ENVELOPE_BYTES || memcmp(bytes.data, magic, MAGIC_BYTES) != 0)
        return err_set(msg, ERR_CORRUPT, "the object is not of the expected kind");
    size_t covered = bytes.len - CRC_BYTES;
    if (crc32c(bytes.data, covered) != bytes_load_be32(bytes.data + covered))
        return err_set(msg, ERR_CORRUPT, "the object does not match its checksum");
    uint16_t version = bytes_load_be16(bytes.data + MAGIC_BYTES);
    if (version != VERSION)
        return err_set(msg, ERR_UNSUPPORTED, "the object has format version %u; upgrade this node", version);
    *e = (struct envelope){slice_of(bytes.data + HEADER_BYTES, covered - HEADER_BYTES), false};
    return 0;
}

const uint8_t *envelope_take(struct envelope *e, size_t len)
{
    envelope_require(e, len <= e->rest.len);
    if (e->bad)
        return NULL;
    const uint8_t *taken = e->rest.data;
    e->rest = slice_of(taken + len, e->rest.len - len);
    return taken;
}

uint32_t envelope_get32(struct envelope *e)
{
    const uint8_t *bytes = envelope_take(e, 4);
    return bytes ? bytes_load_be32(bytes) : 0;
}

uint64_t envelope_get_bits(struct envelope *e)
{
    const uint8_t *bytes = envelope_take(e, 8);
    return bytes ? bytes_load_be64(bytes) : 0;
}

int64_t envelope_get64(struct envelope *e, int64_t min, int64_t max)
{
    int64_t value = (int64_t)envelope_get_bits(e);
    envelope_require(e, value >= min && value <= max);
    return e->bad ? 0 : value;
}

struct slice envelope_get_bytes(struct envelope *e)
{
    uint32_t len = envelope_get32(e);
    const uint8_t *bytes = envelope_take(e, len);
    return bytes ? slice_of(bytes, len) : SLICE_LIT("");
}

struct remote_id envelope_get_id(struct envelope *e)
{
    int64_t sequence = envelope_get64(e, 1, REMOTE_NUMBER_MAX);
    return (struct remote_id){sequence, envelope_get_bits(e)};
}

uint32_t envelope_get_count(struct envelope *e, size_t element_bytes)
{
    uint32_t count = envelope_get32(e);
    envelope_require(e, count <= e->rest.len / element_bytes);
    return e->bad ? 0 : count;
}

int envelope_close(const struct envelope *e, struct errmsg *msg)
{
    return e->bad
               ? err_set(msg, ERR_CORRUPT, "the object's contents are inconsistent, or those of another key")
               : 0;
}
