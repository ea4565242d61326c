// SPDX-License-Identifier: Apache-2.0
// Lists the files of a location while a restore reads its manifests, and tells whether those of a series
// are all there and can be read.
#ifndef KRAFT_TOOLS_ADMIN_RESTORE_FILES_H
#define KRAFT_TOOLS_ADMIN_RESTORE_FILES_H

#include "tools/kraft-admin/backup/series.h"

struct restore_files;

// For these topics, or for all if the array is empty. The manifests must have been stored before the call.
struct restore_files *restore_files_list(struct object_store *store, bool is_bucket, const json_t *topics);
// The series that will be checked, so that their reads need not wait for each other. An entry may be NULL.
void restore_files_expect(struct restore_files *f, struct series *const *series, size_t count);
// LOCATION_ARCHIVED, or else as series_find_files, or an error of the store.
int restore_files_check(struct restore_files *f, const struct series *s, struct errmsg *why);
void restore_files_free(struct restore_files *f); // NULL is allowed

#endif
