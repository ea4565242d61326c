// SPDX-License-Identifier: Apache-2.0
// Records as lines of text: what consume prints, and the JSON that produce reads back.
#ifndef KRAFT_TOOLS_ADMIN_RECORD_TEXT_H
#define KRAFT_TOOLS_ADMIN_RECORD_TEXT_H

#include <stdio.h>

#include "core/decode/decoder.h"
#include "tools/kraft-admin/records/producer.h"

enum record_format_kind { RECORD_VALUE, RECORD_KEY_VALUE, RECORD_JSON, RECORD_TEMPLATE };

struct record_format {
    enum record_format_kind kind; // how a record is printed
    const char *text;             // the key separator, or the template
    bool with_topic;              // JSON names it
    const char *null_text;        // stands for a null key, value or header value
    const char *header_separator;
    const char *record_separator; // follows each record
    struct decoder *decoder; // at the record that is printed; NULL: keys and values are printed as they are
};

struct record_origin {
    const char *topic;
    int32_t partition;
    bool append_time; // the broker set the record's timestamp
};

// Takes "value", "key-value", "json" or a template. False: it is none of them.
bool record_format_parse(const char *name, const char *key_separator, struct record_format *out);
bool record_format_prints(const struct record_format *f, enum decoder_part part);
void record_print(const struct record_format *f, struct record_origin from, const struct record *r,
                  FILE *out);

// Reads a record as RECORD_JSON, rpk or kcat prints it into `arena`. Fields that it lacks keep their values
// in `out`. ERR_INVALID.
int record_from_json(struct slice line, struct arena *arena, struct producer_record *out, struct errmsg *msg);

#endif
