// SPDX-License-Identifier: Apache-2.0
// The producer behind kraft-admin produce: batches records, follows leaders, retries and splits batches.
#ifndef KRAFT_TOOLS_ADMIN_PRODUCER_H
#define KRAFT_TOOLS_ADMIN_PRODUCER_H

#include "core/record/builder.h"
#include "tools/kraft-admin/records/producer_transaction.h"
#include "tools/kraft-admin/session/admin.h"

struct producer_record {
    time_ms timestamp;                   // as it is stored
    struct slice key, value;             // may be null
    const struct record_header *headers; // may be NULL without any
    int32_t headers_count;               // of them
    int32_t partition;                   // -1 to choose by key or round robin
};

struct producer {
    // Set by the caller before producer_open.
    struct admin *a;             // the command
    const char *topic;           // its name
    struct builder_options opts; // of every batch; the codec may change between records
    int32_t only;                // the partition of all records; -1 to leave it to each
    int16_t acks;                // as on the wire
    bool idempotent;             // asks for a producer id
    bool auto_create;            // lets the broker create a missing topic
    size_t batch_bytes;          // before compression; shrinks when the broker refuses a batch
    const char *position_name;   // what error messages call the position of a record; NULL: "line"
    bool only_counts;            // a dry run: nothing is sent or created
    bool squeezes;               // compresses a record harder if it is refused for its size
    struct producer_transaction *transaction; // the caller's, or NULL; needs `idempotent`

    struct lane *lanes;     // one per partition
    int32_t lanes_count;    // partitions
    int32_t turn;           // the partition for records without a key
    size_t gathered_bytes;  // in all lanes, since the last flush
    int status;             // ADMIN_OK until a record fails for good
    int64_t records, bytes; // acknowledged so far
};

// These return ADMIN_OK, or an exit code after printing the error.
int producer_open(struct producer *p);
// Copies a record and may flush earlier ones. `position` identifies the record in error messages.
int producer_add(struct producer *p, const struct producer_record *r, int64_t position);
// The same for a record of a batch, with its timestamp and headers.
int producer_add_record(struct producer *p, const struct record *r, int64_t position);
int producer_flush(struct producer *p);  // returns once every record is acknowledged or has failed
void producer_close(struct producer *p); // also after a failed producer_open

#endif
