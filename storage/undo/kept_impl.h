// SPDX-License-Identifier: Apache-2.0
// What the files of storage/undo ask of each other.
#ifndef KRAFT_STORAGE_UNDO_KEPT_IMPL_H
#define KRAFT_STORAGE_UNDO_KEPT_IMPL_H

#include "storage/undo/kept_list.h"

bool kept_log__parse_name(const char *directory, struct kept_log *out); // leaves out->name NULL
bool kept_log__is_discarded(const char *directory);
int kept_log__discard(struct log_dir *d, const char *folder); // makes it an ordinary deleted directory
// `is_on_disk`: its whole file system has just been synced.
int kept_log__sync(struct log_dir *d, const struct kept_log *log, uint64_t process, bool is_on_disk);

// Call it after a kept log has appeared, changed or gone. `folder` is its path or its name.
void kept_log__changed(struct log_dir *d, const char *folder);

#endif
