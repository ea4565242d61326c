// SPDX-License-Identifier: Apache-2.0
// Writes keys and values from JSON by a registry's schema, for the console and for kraft-admin produce.
//
// It takes the JSON that the decoder shows, and writes what Confluent's serializers would. It runs
// no rules of data contracts, and therefore refuses a schema that has one for writing.
#ifndef KRAFT_DECODE_ENCODER_H
#define KRAFT_DECODE_ENCODER_H

#include "core/decode/decoder.h"

#define ENCODER_UNCHECKED "the schema is a JSON Schema, against which Kraft does not check the JSON"

struct encoding {
    enum decoder_part part;
    const struct schema *schema;
    struct slice message; // of Protobuf, by the end of its name; empty: the first
    size_t bytes_max;     // of the memory for one key or value, which bounds the work too
};

struct encoded {
    struct slice bytes;
    size_t prefix_len; // of those that name the schema and the message
};

// `choice` is "latest" for the topic's own subject, an id, a GUID or a subject. ERR_INVALID.
int encoder_choose_schema(struct slice choice, struct slice topic, enum decoder_part part,
                          struct schema_key *out, struct errmsg *msg);
void encoder_prefix_schema(const struct schema_key *key, struct errmsg *msg); // to why it was not loaded
int encoder_check_message(const struct encoding *e, struct errmsg *msg);      // ERR_INVALID

// The result is in `arena`. ERR_INVALID: the message begins with the path of what does not fit.
int encoder_write(const struct encoding *e, struct slice json, struct arena *arena, struct encoded *out,
                  struct errmsg *msg);
// The key or value of a record with these headers. If one of them names the schema of that part, as some
// serializers have it, the prefix goes there.
struct slice encoder_place(struct encoded encoded, enum decoder_part part, struct record_header *headers,
                           size_t count);

#endif
