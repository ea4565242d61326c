// SPDX-License-Identifier: Apache-2.0
// Lists the files of a location, and tells whether a bucket has archived those of a series.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_ARCHIVED_H
#define KRAFT_TOOLS_ADMIN_BACKUP_ARCHIVED_H

#include "tools/kraft-admin/backup/series.h"

// Each object is by key. All but `sizes` stay empty unless the store is a bucket.
struct file_listing {
    struct object_store *store;
    bool is_bucket;
    json_t *sizes, *times;
    json_t *classes;  // enum store_class, unless that is zero
    json_t *readable; // a byte of these has been read
};

struct file_listing file_listing_new(struct object_store *store, bool is_bucket);
int file_listing_add(struct file_listing *l, const char *folder, struct errmsg *why);
void file_listing_fini(struct file_listing *l);

// When the files must be readable.
enum archived_need {
    NEEDED_NOW,   // by a restore, for which a thawed copy will do
    NEEDED_LATER, // by a new snapshot, which outlasts such a copy
};

// Returns 0, LOCATION_ARCHIVED or an error of the store. It does not look for missing or short files.
int archived_check_series(struct file_listing *l, const struct series *s, enum archived_need need,
                          struct errmsg *why);
// Makes the reads of many such checks with NEEDED_NOW at once. An entry may be NULL.
void archived_read_ahead(struct file_listing *l, struct series *const *series, size_t count);

#endif
