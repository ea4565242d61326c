// SPDX-License-Identifier: Apache-2.0
// Topics that are restored from a backup: read-only copies (mirrors.h) that belong to no mirror.
//
// Nothing fetches for such a copy; kraft-admin sends its batches. It is promoted like any other, or, if it
// needs no fork, ceases to be a copy. Then only the section from-backup/TOPIC-ID tells where it is from.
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

struct mirrored_topic;
bool backup_restore_is_source(const struct mirrored_topic *copy); // and not another cluster
struct backup_restore backup_restore_of(const struct image *image, struct uuid topic);
static inline bool backup_restore_is_unfinished(struct backup_restore r)
{
    return r.phase == BACKUP_RESTORE_FILLING || r.phase == BACKUP_RESTORE_PROMOTING;
}
// Whether a topic is a mirror's copy in neither image, of which `before` may be NULL. Then a change of its
// sections (mirrors.h) comes from a restore, and means nothing to any mirror, group or transaction.
bool backup_restore_explains_change(const struct image *before, const struct image *after, struct uuid topic);
// Makes a new topic such a copy.
void backup_restore_write(struct record_list *records, struct uuid topic, struct uuid series, time_ms now);
// Makes it an ordinary topic.
void backup_restore_write_end(struct record_list *records, const struct image *image, struct uuid topic,
                              struct uuid series);
// Whether the restore has skipped a damaged file.
bool backup_restore_lacks_records(const struct image *image, struct uuid topic);
void backup_restore_write_lack(struct record_list *records, struct uuid topic);

#endif
