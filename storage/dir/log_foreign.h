// SPDX-License-Identifier: Apache-2.0
// Inspects a log directory that other software has used, before Kraft changes anything in it.
//
// A directory that Kraft used last is not inspected. In any other, data in a format that Kraft does not
// understand stops the start, and tiered partitions are held (log_tiered.h).
#ifndef KRAFT_STORAGE_LOG_FOREIGN_H
#define KRAFT_STORAGE_LOG_FOREIGN_H

#include "storage/dir/log_dir.h"

// Reads only. ERR_UNSUPPORTED, with a message from foreign_error. Files that are missing, damaged or
// unreadable pass: log_dir_open and recovery deal with them. Slow.
int log_foreign_check(struct vfs *fs, const char *path, struct errmsg *msg);
// The same, but passes what `kraft-format adopt` converts (log_convert.h).
int log_foreign_check_versions(struct vfs *fs, const char *path, struct errmsg *msg);
// Whether an entry of a log directory is a replica. The metadata log has its own check (raft/kafka_quorum.h).
bool log_foreign_is_replica(const char *name, bool is_dir, bool or_future);

#endif
