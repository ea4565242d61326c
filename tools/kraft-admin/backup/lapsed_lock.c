// SPDX-License-Identifier: Apache-2.0
// Warns if a bucket locks a new snapshot, but no longer the oldest file that it needs.
//
// A lock counts from an object's upload, and snapshots share old files. S3's Object Lock tells its end with
// each read. For buckets that refuse deletes instead, the expiry does this (expire_files.c).
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"

// -1: it cannot be read.
static time_ms locked_until(const struct backup *b, const char *key)
{
    struct store_reply reply = {0};
    uint8_t byte;
    int err = store_get_range(b->store, key, 0, 1, &byte, &(struct store_call){.reply = &reply}, NULL);
    return err == 0 ? reply.locked_until : -1;
}

void lapsed_lock_note_files(struct topic_backup *t, const json_t *times)
{
    for (partition_id i = 0; i < t->series->partitions_count; i++) {
        const struct series_partition *p = &t->series->partitions[i];
        if (p->files_count == 0 || p->files[0].end <= p->live_start)
            continue;
        struct location_key key = series_file_key(t->series, i, &p->files[0]);
        time_ms stored = json_integer_value(json_object_get(times, key.text));
        if (stored > 0 && (t->oldest_stored == 0 || stored < t->oldest_stored)) {
            t->oldest_stored = stored;
            t->oldest_file = key;
        }
    }
}

void lapsed_lock_warn(const struct backup *b, const struct snapshot_name *name)
{
    const struct topic_backup *oldest = NULL;
    for (const struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++)
        if (backup_includes(t) && t->oldest_stored > 0 &&
            (!oldest || t->oldest_stored < oldest->oldest_stored))
            oldest = t;
    if (!oldest || !backup_is_in_s3(b->a) || locked_until(b, snapshot_key(SNAPSHOT_FOLDER, name).text) <= 0)
        return;
    time_ms until = locked_until(b, oldest->oldest_file.text);
    if (until >= 0 && until < group_wall_ms())
        (void)admin_refused(b->a,
                            "warning: the snapshot is locked, but the lock has lapsed on older files that it "
                            "needs, such as %s. " LOCK_ADVICE,
                            oldest->oldest_file.text);
}
