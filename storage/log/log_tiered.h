// SPDX-License-Identifier: Apache-2.0
// Holds the partitions whose oldest records are in Kafka's remote storage.
//
// A held partition is never opened, and its checkpoint entries stay as they are. Only a directory that other
// software used last is searched. LOG_TIERED_LIST_NAME remembers the held partitions, one name per line, and
// each start inspects those again.
#ifndef KRAFT_STORAGE_LOG_TIERED_H
#define KRAFT_STORAGE_LOG_TIERED_H

#include "storage/dir/log_dir.h"

#define LOG_TIERED_LIST_NAME ".kraft-held"

// Reads only. Calls `each` for the partitions that a start with `tiering` would hold.
int log_tiered_list(struct vfs *fs, const char *path, void (*each)(void *data, const char *name), void *data);
// Whether Kafka has run with tiered storage and this as its first log directory.
bool log_tiered_was_enabled(struct vfs *fs, const char *path);
// Whether the directory holds this partition ("TOPIC-N"). Any thread.
bool log_tiered_is_withheld(const struct log_dir *d, const char *name);

// For log_dir_open, after the checkpoints are read and before anything is changed: fills d->held. New
// partitions are held only with `tiering`; without it a log that starts late has simply lost segments.
int log_tiered__hold(struct log_dir *d, bool tiering, struct errmsg *msg);

#endif
