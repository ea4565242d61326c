// SPDX-License-Identifier: Apache-2.0
// Remembers that a log was copied in, until the cluster knows.
//
// An adoption replaces the checkpoints that gave the copy away. So it first writes LOG_UNREPORTED_NAME, a
// line with the start and the end of the former log, and whether the copy is another topic's. While that file
// exists, each load counts as the adoption again.
#ifndef KRAFT_STORAGE_LOG_UNREPORTED_H
#define KRAFT_STORAGE_LOG_UNREPORTED_H

#include "storage/log/log.h"

// Removes the file and the operator's LOG_RESTORED_NAME, if this process has adopted the log. Slow.
void plog_copy_reported(struct partition_log *log);

// For the adoption. A full disk does not stop it.
int plog__unreported_note(struct partition_log *log, log_offset replaced_start, log_offset replaced_end,
                          struct errmsg *msg);
// For a load that has found the file.
int plog__unreported_load(struct partition_log *log, struct errmsg *msg);

#endif
