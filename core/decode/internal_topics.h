// SPDX-License-Identifier: Apache-2.0
// The records of the coordinators' topics as JSON: {"type": NAME, "version": V, "data": {...}}.
#ifndef KRAFT_DECODE_INTERNAL_TOPICS_H
#define KRAFT_DECODE_INTERNAL_TOPICS_H

#include "core/protocol/json.h"

bool internal_topic_kind(struct slice topic, enum kp_message_kind *out); // false: it is no such topic

// Both return NULL, with `err` set, if the bytes are not such a message.
json_t *internal_message_json(const struct kp_message_type *t, int version, struct slice bytes,
                              struct arena *arena, struct errmsg *err);
// `bytes` is the record's key or value; the key names the type of both.
json_t *internal_record_json(enum kp_message_kind kind, struct slice key, bool is_value, struct slice bytes,
                             struct arena *arena, struct errmsg *err);

#endif
