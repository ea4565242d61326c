// SPDX-License-Identifier: Apache-2.0
// The layout of KP_TAG_COPIED_CHANGE, big-endian:
//
//   0   int64   mirror_version
//   8   int64   version
//   16  int8    kind
//   17  int8    1 if there is a value, else 0
//   18  uint16  bytes of mirror
//   20  uint32  bytes of name
//   24          mirror, name and value
#include "core/protocol/copied_change.h"

#include "core/base/bytes.h"
#include "core/base/strbuf.h"

#define HEAD_BYTES 24

void kp_tag_add_copied_change(struct kp_unknown_tags *tags, const struct copied_change *change,
                              struct arena *arena)
{
    uint8_t head[HEAD_BYTES];
    bytes_store_be64(head, (uint64_t)change->mirror_version);
    bytes_store_be64(head + 8, (uint64_t)change->version);
    head[16] = (uint8_t)change->kind;
    head[17] = !slice_is_null(change->value);
    bytes_store_be16(head + 18, (uint16_t)change->mirror.len);
    bytes_store_be32(head + 20, (uint32_t)change->name.len);
    struct strbuf all = {0};
    strbuf_add_slice(&all, slice_of(head, sizeof head));
    strbuf_add_slice(&all, change->mirror);
    strbuf_add_slice(&all, change->name);
    strbuf_add_slice(&all, change->value);
    kp_tag_add(tags, KP_TAG_COPIED_CHANGE, strbuf_slice(&all), arena);
    strbuf_fini(&all);
}

bool kp_tag_get_copied_change(const struct kp_unknown_tags *tags, struct copied_change *out)
{
    struct slice all = kp_tag_get(tags, KP_TAG_COPIED_CHANGE);
    *out = (struct copied_change){0};
    if (all.len < HEAD_BYTES)
        return !slice_is_null(all);
    size_t mirror = bytes_load_be16(all.data + 18), name = bytes_load_be32(all.data + 20);
    size_t rest = all.len - HEAD_BYTES;
    if (mirror > rest || name > rest - mirror)
        return true;
    const uint8_t *texts = all.data + HEAD_BYTES;
    out->mirror_version = (int64_t)bytes_load_be64(all.data);
    out->version = (int64_t)bytes_load_be64(all.data + 8);
    out->kind = (int8_t)all.data[16];
    out->mirror = slice_of(texts, mirror);
    out->name = slice_of(texts + mirror, name);
    out->value = all.data[17] ? slice_of(texts + mirror + name, rest - mirror - name) : SLICE_NULL;
    return true;
}
