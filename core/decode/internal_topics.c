// SPDX-License-Identifier: Apache-2.0
// Finds the message type of a coordinator's record, and decodes it with the protocol's codec.
#include "core/decode/internal_topics.h"

#include "core/base/bytes.h"

bool internal_topic_kind(struct slice topic, enum kp_message_kind *out)
{
    bool groups = slice_equal_str(topic, "__consumer_offsets");
    bool transactions = slice_equal_str(topic, "__transaction_state");
    *out = groups ? KP_KIND_GROUP : transactions ? KP_KIND_TRANSACTION : KP_KIND_SHARE;
    return groups || transactions || slice_equal_str(topic, "__share_group_state");
}

json_t *internal_message_json(const struct kp_message_type *t, int version, struct slice bytes,
                              struct arena *arena, struct errmsg *err)
{
    struct kp_reader r;
    void *message = arena_alloc(arena, t->size);
    kp_reader_init(&r, bytes, arena, err);
    if (kp_message_decode(t, message, &r, version))
        return NULL;
    return json_pack("{s:s, s:i, s:o}", "type", t->name, "version", version, "data",
                     kp_message_to_json(t, message, version));
}

json_t *internal_record_json(enum kp_message_kind kind, struct slice key, bool is_value, struct slice bytes,
                             struct arena *arena, struct errmsg *err)
{
    if (slice_is_null(bytes))
        return json_null();
    int type = key.len >= 2 ? (int16_t)bytes_load_be16(key.data) : -1;
    const struct kp_message_type *t = kp_message_of_record(kind, type, is_value);
    if (bytes.len < 2 || !t) {
        err_set(err, ERR_UNSUPPORTED, "record type %d is not known", type);
        return NULL;
    }
    int version = is_value ? (int16_t)bytes_load_be16(bytes.data) : t->min_version;
    return internal_message_json(t, version, slice_of(bytes.data + 2, bytes.len - 2), arena, err);
}
