// SPDX-License-Identifier: Apache-2.0
// Topics that are restored from a backup: read-only copies (mirrors.h) that belong to no mirror.
//
// Nothing fetches for such a copy; kraft-admin sends its batches. It is promoted like any other.
#ifndef KRAFT_METADATA_BACKUP_RESTORES_H
#define KRAFT_METADATA_BACKUP_RESTORES_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

// RestoreBackup carries these numbers.
enum backup_restore_phase {
    BACKUP_RESTORE_NONE,      // the topic is not from a backup
    BACKUP_RESTORE_FILLING,   // it takes the backup's batches
    BACKUP_RESTORE_PROMOTING, // it has them all, and more partitions than one batch of records can promote
    BACKUP_RESTORE_FINISHED,
};

struct backup_restore {
    enum backup_restore_phase phase;
    struct uuid series; // of the backup
};

struct backup_restore backup_restore_of(const struct image *image, struct uuid topic);
static inline bool backup_restore_is_unfinished(struct backup_restore r)
{
    return r.phase == BACKUP_RESTORE_FILLING || r.phase == BACKUP_RESTORE_PROMOTING;
}
// Makes a new topic such a copy.
void backup_restore_write(struct record_list *records, struct uuid topic, struct uuid series, time_ms now);

#endif
