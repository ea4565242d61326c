// SPDX-License-Identifier: Apache-2.0
// Decodes the keys and values of records, for the console and for kraft-admin consume.
//
// Unless it is told the format, it tries these in order: the records of an internal topic, a schema id in a
// header or in the first bytes, text, and guesses at an integer, a UUID and Protobuf without a schema.
// Each part is decoded only when it is asked for. A decoder belongs to one thread.
#ifndef KRAFT_DECODE_DECODER_H
#define KRAFT_DECODE_DECODER_H

#include "core/decode/registry.h"
#include "core/record/batch.h"

enum decoder_part { DECODER_KEY, DECODER_VALUE, DECODER_PARTS };

enum data_format {
    FORMAT_AUTO,
    FORMAT_EDITABLE, // what the encoder turns into the same record: by a schema, text or hex
    FORMAT_TEXT,
    FORMAT_HEX,
    FORMAT_INTEGER,
    FORMAT_FLOAT,
    FORMAT_UUID,
    FORMAT_PROTOBUF, // uses no schema if it is asked for
    FORMAT_CONNECT,  // the payload of Connect's JSON envelope; the last that can be asked for
    FORMAT_AVRO,
    FORMAT_JSON,
    FORMAT_INTERNAL,
    FORMAT_NULL,
};
#define FORMAT_CHOICES "auto|editable|text|hex|integer|float|uuid|protobuf|connect"
const char *data_format_name(enum data_format format);
bool data_format_parse(const char *name, enum data_format *out); // one of FORMAT_CHOICES

// Valid until the next record begins.
struct decoded {
    enum data_format format; // never FORMAT_AUTO or FORMAT_EDITABLE
    struct slice bytes;
    const struct datum *tree;    // NULL for FORMAT_HEX, FORMAT_NULL and FORMAT_TEXT
    const struct datum *preview; // of FORMAT_CONNECT: what is shown in place of `tree`
    struct slice json;           // of `tree`, set by decoder_show
    const struct schema *schema; // that the bytes name; NULL if there is none
    struct uuid schema_id;
    struct slice type_name; // in the schema; may be null
    bool guessed;
    bool hides_branch;    // the JSON does not tell which branch an Avro union has
    bool registry_failed; // the part might be decoded at another time
    const char *note;     // why it is hex, or what is uncertain; may be NULL
};

struct decoder {
    // Set by the owner.
    struct registry *registry; // may be NULL
    const char *no_registry;   // says how to name one
    bool waits;                // blocks while a schema is loaded
    bool previews;             // FORMAT_AUTO tries FORMAT_CONNECT before it leaves text as it is
    enum data_format formats[DECODER_PARTS];
    size_t bytes_max; // of a tree, and of its text. The decoder holds DECODER_GROWTH times this
    bool (*grow)(struct decoder *d); // may raise bytes_max; may be NULL

    int64_t work; // bytes of trees and texts so far
    bool pending; // a part was left as hex because its schema was not loaded yet

    struct slice topic;
    const struct record *record;
    struct decoded parts[DECODER_PARTS]; // FORMAT_AUTO: not decoded yet
    struct arena arenas[DECODER_PARTS];
    struct strbuf texts[DECODER_PARTS];
};
#define DECODER_GROWTH 8

const char *decoder_id_header(enum decoder_part part); // the header that may name its schema
// Guesses that the value of a header is a big-endian integer, as for a key of that size that is not text.
bool decoder_guess_integer(struct slice bytes, int64_t *out);
void decoder_begin(struct decoder *d, struct slice topic, const struct record *r); // both are borrowed
void decoder_fini(struct decoder *d);
const struct decoded *decoder_show(struct decoder *d, enum decoder_part part);
// For a filter: text is parsed if it is JSON, and is a string otherwise. NULL: the part stays hex, and
// d->parts has the reason.
const struct datum *decoder_tree(struct decoder *d, enum decoder_part part);

#endif
