// SPDX-License-Identifier: Apache-2.0
// Lists the files of a location while a restore reads its manifests, and tells whether a series has all of
// them.
#ifndef KRAFT_TOOLS_ADMIN_RESTORE_FILES_H
#define KRAFT_TOOLS_ADMIN_RESTORE_FILES_H

#include "tools/kraft-admin/backup/series.h"

struct restore_files;

// For these topics, or for all if the array is empty. The manifests must have been stored before the call.
struct restore_files *restore_files_list(struct object_store *store, const json_t *topics);
int restore_files_check(struct restore_files *f, const struct series *s,
                        struct errmsg *why);      // as series_check_files
void restore_files_free(struct restore_files *f); // NULL is allowed

#endif
