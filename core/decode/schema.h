// SPDX-License-Identifier: Apache-2.0
// Loads one schema and its references through the API of Confluent's schema registry.
#ifndef KRAFT_DECODE_SCHEMA_H
#define KRAFT_DECODE_SCHEMA_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "core/base/uuid.h"
#include "core/decode/avro.h"
#include "core/decode/protobuf.h"

#define SCHEMA_RESPONSE_BYTES_MAX (2u << 20)
#define SCHEMA_ID_TEXT_BYTES 37
#define SCHEMA_SUBJECT_BYTES 256 // the longest name of a topic, "-value" and a NUL

// A GUID, or a number in the last four bytes.
static inline struct uuid schema_id_of(const uint8_t *bytes, size_t len)
{
    struct uuid id = {{0}};
    memcpy(id.b + sizeof id.b - len, bytes, len);
    return id;
}
bool schema_id_format(struct uuid id, char out[SCHEMA_ID_TEXT_BYTES]); // true: it is a GUID

// What a schema is asked for by. Each context of a registry counts its ids separately, and the registry finds
// the context by the subject. A GUID is the same in all of them.
struct schema_key {
    struct uuid id;
    bool is_latest;                     // the id is zero, and the subject's latest version is meant
    char subject[SCHEMA_SUBJECT_BYTES]; // empty for a GUID
};
void schema_key_init(struct schema_key *key, struct uuid id, struct slice topic, bool of_key);

enum schema_type { SCHEMA_AVRO, SCHEMA_PROTOBUF, SCHEMA_JSON };

struct schema {
    struct uuid id;
    enum schema_type type;
    const struct avro_type *avro;
    const struct proto_type *file;
    struct slice write_rule; // the name of a rule that serializers run before they write; null: none
    struct arena arena;      // holds them
};

// Appends the response to a GET of `path`. ERR_NOTFOUND for status 404.
typedef int schema_getter(void *data, const char *path, struct strbuf *out, struct errmsg *msg);

// Blocks. ERR_NOTFOUND, ERR_INVALID: the schema is missing or unusable. Other errors are those of `get`.
// The caller frees out->arena after success.
int schema_load(const struct schema_key *key, schema_getter *get, void *data, struct schema *out,
                struct errmsg *msg);

#endif
