// SPDX-License-Identifier: Apache-2.0
// Inspects a log directory that other software has used, before Kraft changes anything in it.
//
// A directory that Kraft used last is not inspected. In any other:
// - Data in a format that Kraft does not understand stops the start (log_foreign_check).
// - A partition whose oldest records are in Kafka's remote storage is held: it is never opened, and its
//   checkpoint entries stay as they are. LOG_FOREIGN_LIST_NAME remembers the held partitions, one name per
//   line, and each start inspects those again.
#ifndef KRAFT_STORAGE_LOG_FOREIGN_H
#define KRAFT_STORAGE_LOG_FOREIGN_H

#include "storage/log/log_dir.h"

#define LOG_FOREIGN_LIST_NAME ".kraft-held"

// Reads only. ERR_UNSUPPORTED, with a message from foreign_error. Files that are missing, damaged or
// unreadable pass: log_dir_open and recovery deal with them. Slow.
int log_foreign_check(struct vfs *fs, const char *path, struct errmsg *msg);
// The same, but passes what `kraft-format adopt` converts (log_convert.h).
int log_foreign_check_versions(struct vfs *fs, const char *path, struct errmsg *msg);
// Reads only. Calls `each` for the partitions that a start with `tiering` would hold.
int log_foreign_list_tiered(struct vfs *fs, const char *path, void (*each)(void *data, const char *name),
                            void *data);
// Whether Kafka has run with tiered storage and this as its first log directory.
bool log_foreign_had_tiering(struct vfs *fs, const char *path);
// Whether the directory holds this partition ("TOPIC-N"). Any thread.
bool log_foreign_is_held(const struct log_dir *d, const char *name);

// For log_dir_open, after the checkpoints are read and before anything is changed: fills d->held. New
// partitions are held only with `tiering`; without it a log that starts late has simply lost segments.
int log_foreign__hold(struct log_dir *d, bool tiering, struct errmsg *msg);

#endif
