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

// A GUID, or a number in the last four bytes.
static inline struct uuid schema_id_of(const uint8_t *bytes, size_t len)
{
    struct uuid id = {{0}};
    memcpy(id.b + sizeof id.b - len, bytes, len);
    return id;
}
bool schema_id_format(struct uuid id, char out[SCHEMA_ID_TEXT_BYTES]); // true: it is a GUID

enum schema_type { SCHEMA_AVRO, SCHEMA_PROTOBUF, SCHEMA_JSON };

struct schema {
    enum schema_type type;
    const struct avro_type *avro;
    const struct proto_type *file;
    struct arena arena; // holds them
};

// Appends the response to a GET of `path`. ERR_NOTFOUND for status 404.
typedef int schema_getter(void *data, const char *path, struct strbuf *out, struct errmsg *msg);

// Blocks. ERR_NOTFOUND, ERR_INVALID: the schema is missing or unusable. Other errors are those of `get`.
// The caller frees out->arena after success.
int schema_load(struct uuid id, schema_getter *get, void *data, struct schema *out, struct errmsg *msg);

#endif
