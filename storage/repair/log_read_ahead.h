// SPDX-License-Identifier: Apache-2.0
// Reads and verifies what a client's read found missing or untrusted, so that the next one can send it.
#ifndef KRAFT_STORAGE_LOG_READ_AHEAD_H
#define KRAFT_STORAGE_LOG_READ_AHEAD_H

#include "storage/log/log_damage.h"

// Verifies the batches that a read with args->offset, bound and max_bytes would return, at least one, and
// stops at known damage. Replaces *out, which also after an error describes the good part. Slow.
//   ERR_CORRUPT  there is damage at or behind out->to that the log does not know of; nothing is recorded
//   ERR_AGAIN    the log has changed or is gone
//   other        the segment cannot be opened
int plog_read_ahead(const struct plog_owner *owner, const struct plog_read_args *args,
                    struct plog_verified *out);

#endif
