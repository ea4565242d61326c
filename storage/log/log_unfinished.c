// SPDX-License-Identifier: Apache-2.0
// Looks at the tail of a log that is being recovered, and removes an unfinished write.
#include "storage/log/log_unfinished.h"

#include "core/record/batch.h"
#include "storage/aside/log_salvage.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/log_impl.h"
#include "storage/log/segment_reader.h"

#define SECTOR_BYTES 512U
#define SEARCHED_BYTES_MAX (2U << 20) // for a lost sector: more than a batch of the default limit
#define FIRST_ZEROS_MIN 12            // a batch's offset and length
#define LAST_ZEROS_MIN 2              // a batch can end with a zero

// The whole batches of a tail.
struct survey {
    log_offset end;     // of the last one; 0 none
    leader_epoch epoch; // the highest, with that of the last good batch
    bool has_lost_sector;
};

// A power cut leaves zeros where a sector was not written. The first one may have begun with synced bytes.
static bool has_lost_sector(struct vfs_file *file, uint64_t from, uint64_t size)
{
    static const uint8_t zeros[SECTOR_BYTES];
    uint8_t bytes[SECTOR_BYTES];
    for (uint64_t pos = from; pos < size && pos - from < SEARCHED_BYTES_MAX;) {
        size_t got = 0;
        bool unreadable = false;
        int rc = log_salvage_read(file, bytes, SECTOR_BYTES - pos % SECTOR_BYTES, pos, &got, &unreadable);
        if (rc || unreadable || got == 0)
            return false;
        if (got >= (pos == from ? FIRST_ZEROS_MIN : LAST_ZEROS_MIN) && memcmp(bytes, zeros, got) == 0)
            return true;
        pos += got;
    }
    return false;
}

static void note_batches(const struct segment *s, struct vfs_file *file, uint64_t pos, log_offset next,
                         struct survey *out)
{
    struct segment_reader r;
    struct slice b;
    segment_reader_init(&r, &(struct segment){.base = s->base, .size = s->size}, file);
    segment_reader_resume(&r, pos, next);
    for (int rc; (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND;) {
        if (rc == 0 && batch_next_offset(b.data) > out->end)
            out->end = batch_next_offset(b.data);
        if (rc == 0 && batch_leader_epoch(b.data) > out->epoch)
            out->epoch = batch_leader_epoch(b.data);
    }
    segment_reader_fini(&r);
}

// False: a segment cannot be opened.
static bool survey_tail(struct partition_log *log, const struct log_tail_start *tail, struct survey *out)
{
    *out = (struct survey){.epoch = tail->epoch};
    for (unsigned i = tail->segment; i < log->loaded->count; i++) {
        struct segment *s = log->loaded->segments[i];
        struct vfs_file *file;
        if (plog__open(log, s, &file, NULL) != 0)
            return false;
        bool is_first = i == tail->segment;
        note_batches(s, file, is_first ? tail->pos : 0, is_first ? tail->next : s->base, out);
        out->has_lost_sector |= is_first && has_lost_sector(file, tail->pos, s->size);
        vfs_file_unref(file);
    }
    return true;
}

bool plog__is_unfinished(struct partition_log *log, const struct log_tail_start *tail)
{
    const struct log_dir *d = log->dir;
    if (d->phase != LOG_DIR_AWAITING_SYNC || d->had_failed_sync || !journal_replay__is_whole(d) ||
        log->no_producers || log->adoption.kind != PLOG_NOT_ADOPTED || tail->next < plog_recovery_point(log))
        return false;
    struct survey found;
    if (!survey_tail(log, tail, &found))
        return false;
    if (journal_replay__restores(log, tail->next, found.end, found.epoch))
        return true;
    return log_synced_has_valid_flag(log) && tail->next >= log->expected.end && found.end == 0 &&
           (tail->is_short || found.has_lost_sector);
}

int plog__remove_unfinished(struct partition_log *log, const struct log_tail_start *tail, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment_place at = plog__place(log);
    struct segment *s = l->segments[tail->segment];
    int rc = 0;
    l->names_changed++;
    while (rc == 0 && l->count > tail->segment + 1) {
        struct segment *later = l->segments[--l->count];
        log_offset base = later->base;
        segment_free(later, at.files);
        rc = segment_remove_files(base, &at, LAYOUT_PLAIN, false);
    }
    struct vfs_file *file;
    if (rc == 0 && tail->pos < s->size && (rc = plog__open(log, s, &file, NULL)) == 0) {
        rc = at.fs->ops->truncate(file, tail->pos);
        vfs_file_unref(file);
    }
    if (rc)
        return err_set(msg, rc, "cannot remove an unfinished write from %s: %s", at.dir, err_text(rc));
    s->size = tail->pos;
    return 0;
}
