// SPDX-License-Identifier: Apache-2.0
// Reads what is set aside (log_aside.h), for a client. These calls block.
#ifndef KRAFT_STORAGE_LOG_ASIDE_FETCH_H
#define KRAFT_STORAGE_LOG_ASIDE_FETCH_H

#include "storage/aside/log_aside.h"

// The files of an item are a cutoff file itself, or the segments of a stray in their order.
struct aside_read {
    int32_t file;      // index
    uint64_t position; // in that file
    void *buffer;
    size_t size;   // in: of the buffer. out: the bytes read, which are fewer only at the end of the file
    int32_t files; // out: their number. Nothing is read of one beyond them
};

int log_aside_fetch(struct log_dir *d, const struct aside_item *item, struct aside_read *r,
                    struct errmsg *msg);
struct uuid log_aside_topic_id(struct log_dir *d, const struct aside_item *stray); // zero if it is not known

#endif
