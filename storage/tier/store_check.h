// SPDX-License-Identifier: Apache-2.0
// Tries everything that tiered storage needs of a store, on objects of its own.
#ifndef KRAFT_STORAGE_TIER_STORE_CHECK_H
#define KRAFT_STORAGE_TIER_STORE_CHECK_H

#include "storage/store/store.h"

// Called after each step; `problem` is NULL if it passed.
typedef void store_check_cb(void *data, const char *step, const char *problem);

// Writes two objects below "kraft-check/NONCE/" and deletes them. Nothing follows a failed write but that
// deletion. Returns whether every step passed.
bool store_check(struct object_store *s, uint64_t nonce, store_check_cb *report, void *data);

#endif
