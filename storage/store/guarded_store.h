// SPDX-License-Identifier: Apache-2.0
// An object store that first makes sure that the store behind it is the right one.
#ifndef KRAFT_STORAGE_GUARDED_STORE_H
#define KRAFT_STORAGE_GUARDED_STORE_H

#include "storage/store/store.h"

// Returns 0 if the store may be used, and never ERR_NOTFOUND. It runs before each put (`writes`), delete and
// listing, and before a get reports a missing object. Any thread; it may call the inner store.
typedef int store_guard_cb(void *data, bool writes, const struct store_call *call, struct errmsg *msg);

// `inner` stays the caller's, and must outlive the result. store_cancel reaches it too.
struct object_store *guarded_store_open(struct object_store *inner, store_guard_cb *guard, void *data);

#endif
