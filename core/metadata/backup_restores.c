// SPDX-License-Identifier: Apache-2.0
// Stores a restore as a mirrored topic without a mirror, with the backup's series as its source topic.
#include "core/metadata/backup_restores.h"

#include "core/metadata/mirror/mirrors.h"

#define SOURCE SLICE_LIT("(backup)") // in place of a cluster id

struct backup_restore backup_restore_of(const struct image *image, struct uuid topic)
{
    struct mirrored_topic copy;
    if (!mirrored_topic_of(image, topic, &copy) || copy.mirror.len > 0 ||
        !slice_equal(copy.source_cluster, SOURCE))
        return (struct backup_restore){.phase = BACKUP_RESTORE_NONE};
    if (copy.promoted)
        return (struct backup_restore){BACKUP_RESTORE_FINISHED, copy.source_id};
    bool fills = mirrored_partition_in(image, topic, 0).mode == MIRROR_MODE_COPY;
    return (struct backup_restore){fills ? BACKUP_RESTORE_FILLING : BACKUP_RESTORE_PROMOTING, copy.source_id};
}

void backup_restore_write(struct record_list *records, struct uuid topic, struct uuid series, time_ms now)
{
    mirrored_topic_write(records, topic,
                         &(struct mirrored_topic){.mirror = SLICE_LIT(""),
                                                  .mirror_id = -1,
                                                  .source_cluster = SOURCE,
                                                  .source_id = series,
                                                  .created = now});
}
