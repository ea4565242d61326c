// SPDX-License-Identifier: Apache-2.0
// Adopts a partition's directory that was copied in (log_verdict.h): what its files hold replaces what the
// log directory expected, and an ordinary recovery follows.
#ifndef KRAFT_STORAGE_LOG_ADOPTION_H
#define KRAFT_STORAGE_LOG_ADOPTION_H

#include "storage/log/log.h"

// Takes the offsets of an adopted log into its plog_adoption.
void plog__describe_adoption(struct partition_log *log);
// Sets the log's offsets and prepares the directory. The caller then loads it again, as after a crash. A
// directory of another topic is set aside instead, which leaves an empty log without files. Slow.
int plog__adopt(struct partition_log *log, unsigned found, struct errmsg *msg);

#endif
