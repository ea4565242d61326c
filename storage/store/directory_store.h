// SPDX-License-Identifier: Apache-2.0
// An object store in a plain directory that all brokers share: one file per object.
#ifndef KRAFT_STORAGE_DIRECTORY_STORE_H
#define KRAFT_STORAGE_DIRECTORY_STORE_H

#include "storage/store/store.h"

struct vfs;

// Touches no file; the first put creates `root`. A put writes below ROOT/.staging and renames the file.
// `owner` (a node id) and `nonce` (random, new at each start) name the staged files, so that a node can
// remove those that its last run left behind. A negative owner is a tool. Several tools may run at once, so
// their staged files are removed only when they are a day old.
struct object_store *directory_store_open(struct vfs *fs, const char *root, int32_t owner, uint64_t nonce);

#endif
