// SPDX-License-Identifier: Apache-2.0
// The options of produce that write keys and values by a registry's schemas.
#ifndef KRAFT_TOOLS_ADMIN_RECORD_ENCODING_H
#define KRAFT_TOOLS_ADMIN_RECORD_ENCODING_H

#include "core/decode/encoder.h"
#include "tools/kraft-admin/records/producer.h"

struct part_encoding {
    const char *choice;          // of its schema; NULL: it is sent as it is
    bool is_named;               // by an option, which overrides what a line of JSON says
    const char *message;         // of Protobuf; may be NULL
    const struct schema *schema; // of `choice`, from its first use to the end
};

struct record_encoding {
    struct admin *a;
    const char *topic;
    struct registry *registry; // NULL: nothing is encoded
    struct part_encoding parts[DECODER_PARTS];
    bool has_warned; // of JSON Schema
};

bool record_encoding_is_wanted(const struct admin *a);
// ADMIN_OK, or an exit code after a message. With `json`, lines may name their own schemas.
int record_encoding_open(struct record_encoding *e, struct admin *a, const char *topic, bool json);
void record_encoding_close(struct record_encoding *e); // also after a failure

// Both put what they make into `arena`, and fail with a message for the user.
int record_encode(struct record_encoding *e, struct arena *arena, struct producer_record *r,
                  struct errmsg *msg); // its key and value are JSON, or null
// As record_from_json, but keys and values are JSON itself, as consume prints them when it decodes.
int record_encode_line(struct record_encoding *e, struct slice line, struct arena *arena,
                       struct producer_record *r, struct errmsg *msg);

#endif
