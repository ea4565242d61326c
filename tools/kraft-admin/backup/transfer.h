// SPDX-License-Identifier: Apache-2.0
// The put or get of one file of a backup, on a thread of its own, so that the store and the cluster work at
// the same time.
#ifndef KRAFT_TOOLS_ADMIN_TRANSFER_H
#define KRAFT_TOOLS_ADMIN_TRANSFER_H

#include <pthread.h>

#include "tools/kraft-admin/backup/series.h"

#define TRANSFER_BYTES ((size_t)16 << 20) // of a file, unless one batch is larger
#define TRANSFERS 3                       // at a time

// It starts zeroed. Between a start and transfer_wait, it belongs to its thread.
struct transfer {
    uint8_t *data; // to put, or that were got
    size_t len, room;
    struct object_store *store;
    struct location_key key;
    struct series_file file; // to get
    struct strbuf partial;   // a manifest to put after the file; may be empty
    struct location_key partial_key;
    pthread_t thread;
    bool has_thread;
    int err;
    struct errmsg why;
};

void transfer_reserve(struct transfer *t, size_t bytes); // makes `room` at least that
void transfer_start_put(struct transfer *t, struct object_store *store, struct location_key key);
// It fails with ERR_CORRUPT unless the bytes have the file's checksum.
void transfer_start_get(struct transfer *t, struct object_store *store, struct location_key key,
                        struct series_file file);
int transfer_wait(struct transfer *t, struct errmsg *why); // its outcome, once; 0 if none was started
void transfer_fini(struct transfer *t);                    // waits too

#endif
