// SPDX-License-Identifier: Apache-2.0
// Stores a restore as a mirrored topic without a mirror, with the backup's series as its source topic.
#include "core/metadata/backup_restores.h"

#include "core/metadata/mirror/mirrors.h"

#define SOURCE SLICE_LIT("(backup)") // in place of a cluster id
#define SERIES SLICE_LIT("series")
#define LACKS SLICE_LIT("lacks")

static struct private_section section_of(struct uuid topic)
{
    return partition_section(PRIVATE_FROM_BACKUP, topic, -1);
}

bool backup_restore_is_source(const struct mirrored_topic *copy)
{
    return copy->mirror.len == 0 && slice_equal(copy->source_cluster, SOURCE);
}

struct backup_restore backup_restore_of(const struct image *image, struct uuid topic)
{
    struct mirrored_topic copy;
    struct uuid series;
    if (uuid_parse(private_section_get(image, section_of(topic), SERIES), &series))
        return (struct backup_restore){BACKUP_RESTORE_FINISHED, series};
    if (!mirrored_topic_of(image, topic, &copy) || !backup_restore_is_source(&copy))
        return (struct backup_restore){.phase = BACKUP_RESTORE_NONE};
    if (copy.promoted)
        return (struct backup_restore){BACKUP_RESTORE_FINISHED, copy.source_id};
    bool fills = mirrored_partition_in(image, topic, 0).mode == MIRROR_MODE_COPY;
    return (struct backup_restore){fills ? BACKUP_RESTORE_FILLING : BACKUP_RESTORE_PROMOTING, copy.source_id};
}

static bool is_of_mirror(const struct image *image, struct uuid topic)
{
    struct mirrored_topic copy;
    return image && mirrored_topic_of(image, topic, &copy) && !backup_restore_is_source(&copy);
}

bool backup_restore_explains_change(const struct image *before, const struct image *after, struct uuid topic)
{
    return !is_of_mirror(before, topic) && !is_of_mirror(after, topic);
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

void backup_restore_write_end(struct record_list *records, const struct image *image, struct uuid topic,
                              struct uuid series)
{
    char text[UUID_TEXT_BYTES];
    uuid_format(series, text);
    private_section_clear(records, image, mirrored_section(topic, -1));
    private_section_set(records, section_of(topic), SERIES, slice_str(text));
}

bool backup_restore_lacks_records(const struct image *image, struct uuid topic)
{
    return !slice_is_null(private_section_get(image, section_of(topic), LACKS));
}

void backup_restore_write_lack(struct record_list *records, struct uuid topic)
{
    private_section_set(records, section_of(topic), LACKS, SLICE_LIT("records"));
}
