// SPDX-License-Identifier: Apache-2.0
// What an implementation of the object store provides. store.c checks keys and keeps the statistics.
#ifndef KRAFT_STORAGE_STORE_IMPL_H
#define KRAFT_STORAGE_STORE_IMPL_H

#include "core/base/mutex.h"
#include "storage/store/store.h"
#include "storage/store/store_stats.h"

// As the functions of store.h, but keys are valid and `call` and `msg` are never NULL.
struct store_ops {
    const char *name; // "s3", "directory"
    int (*put)(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg);
    int (*get_range)(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg);
    int (*get)(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg);
    int (*remove)(struct object_store *s, const char *key, const struct store_call *call, struct errmsg *msg);
    int (*list)(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg);
    void (*close)(struct object_store *s); // frees the implementation's struct
};

// The first member of an implementation's struct.
struct object_store {
    const struct store_ops *ops;
    struct object_store *inner;          // of a guarded store; else NULL
    char *location;                      // see store_location
    mono_us (*clock)(void);              // times the calls; NULL: they are not timed
    atomic_bool canceled;                // by store_cancel
    struct mutex lock;                   // guards the rest; taken last
    struct store_stats stats;            // without the ages
    mono_us last_error_at;               // of stats.last_error
    mono_us failed_at[STORE_OPERATIONS]; // 0 if the latest call of that kind succeeded
};

void object_store_init(struct object_store *s, const struct store_ops *ops,
                       const char *location); // copies `location`

static inline bool store_is_canceled(const struct object_store *s, const struct store_call *call)
{
    return s->canceled || (call->canceled && *call->canceled);
}

void store_count_retry(struct object_store *s, enum store_operation operation);
bool store_key_is_valid(struct slice key);

// Copies `len` bytes from position `pos` of `body`, which must hold them. 0 or the error of a file.
int store_read_body(const struct rope *body, uint64_t pos, void *buf, size_t len);

#endif
