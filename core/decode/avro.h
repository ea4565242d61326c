// SPDX-License-Identifier: Apache-2.0
// Avro schemas and the binary encoding, as in the Avro 1.12 specification.
//
// A union becomes the value of its branch, and bytes become base64. Decimals, UUIDs, dates and times become
// their usual text. The times of Kafka Connect and Debezium that have no logical type stay numbers.
#ifndef KRAFT_DECODE_AVRO_H
#define KRAFT_DECODE_AVRO_H

#include "core/decode/writer.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING, // the last primitive type
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_RECORD, // the first named type
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_UNION,
};

enum avro_logical { AVRO_PLAIN, AVRO_DECIMAL, AVRO_UUID, AVRO_DATE, AVRO_TIME, AVRO_LOCAL, AVRO_TIMESTAMP };

// A record's field, an enum's symbol or a union's branch.
struct avro_member {
    struct slice name;
    const struct avro_type *type;
    struct slice default_json; // of a field; null: it has none
};

struct avro_type {
    enum avro_kind kind;
    enum avro_logical logical;
    enum datum_meaning meaning; // of an int or a long
    int scale;                  // digits after the point, of a decimal or of seconds
    int precision;              // of a decimal; not positive if the schema has none
    struct slice name;          // with its namespace; null unless the type is a named one
    size_t count;               // of `members`, or the bytes of a fixed
    struct avro_member *members;
    const struct avro_type *items; // of an array or a map
};

// Returns the type of the last schema, which may use the names of those before it. The result is in b's
// arena and does not point into `schemas`. It is unusable after a problem.
const struct avro_type *avro_compile(struct tree_builder *b, const struct datum *const *schemas,
                                     size_t count);
const struct datum *avro_read(struct tree_builder *b, const struct avro_type *type, struct slice bytes);
void avro_write(struct writer *w, const struct avro_type *type, const struct datum *json);
const char *avro_kind_name(enum avro_kind kind);
struct slice avro_branch_name(const struct avro_type *branch);
// Whether avro_write might take the JSON of `value`, which was read as `branch`, for another branch of `t`.
bool avro_is_ambiguous(const struct avro_type *t, const struct avro_type *branch, const struct datum *value);

#endif
