// SPDX-License-Identifier: Apache-2.0
// The CSV file of `groups reset-offsets --from-file`.
#ifndef KRAFT_TOOLS_ADMIN_OFFSETS_FILE_H
#define KRAFT_TOOLS_ADMIN_OFFSETS_FILE_H

#include "tools/kraft-admin/session/group_client.h"

// Gives `plan` a group_row with "new_offset" and "line" for each of the file's partitions. Returns an exit
// status.
int offsets_file_read(struct admin *a, const char *path, json_t *plan);

#endif
