// SPDX-License-Identifier: Apache-2.0
// The options of consume that decode and filter records.
#ifndef KRAFT_TOOLS_ADMIN_RECORD_DECODING_H
#define KRAFT_TOOLS_ADMIN_RECORD_DECODING_H

#include "core/decode/filter.h"
#include "tools/kraft-admin/session/admin.h"

struct record_decoding {
    struct admin *a;
    struct decoder decoder;
    bool shows;                  // records are printed decoded
    bool prints[DECODER_PARTS];  // the format has that part; set by the owner
    struct field_filter *filter; // NULL: none
    struct arena arena;          // holds it
    json_t *warnings;            // that were printed, as keys
    int64_t undecoded;           // records that the filter could not judge
};

int record_decoding_open(struct record_decoding *d,
                         struct admin *a);             // ADMIN_OK, or an exit code after a message
void record_decoding_close(struct record_decoding *d); // also after a failure

// Makes this the decoder's record. ERR_NOTFOUND: the filter leaves it out.
// ERR_STATE, with a->err: the filter or the output needs the registry, which has failed.
int record_decoding_select(struct record_decoding *d, const char *topic, int32_t partition,
                           const struct record *r);
void record_decoding_warn(struct record_decoding *d,
                          int32_t partition); // of the parts that were printed as hex or guessed

#endif
