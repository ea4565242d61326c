// SPDX-License-Identifier: Apache-2.0
// Lists the partitions in a broker's log directories, for a restore. Changes nothing on disk.
#ifndef KRAFT_RECOVERY_LOG_INVENTORY_H
#define KRAFT_RECOVERY_LOG_INVENTORY_H

#include "core/config/server_config.h"
#include "core/recovery/metadata_copy.h"

// Puts the logs of all log.dirs into the copy's header, with the sizes of the internal topics. Blocks. Fails
// with an error of the file system if any directory or log cannot be read.
int log_inventory_take(struct vfs *fs, const struct server_config *config, struct metadata_copy *copy,
                       struct errmsg *msg);

#endif
