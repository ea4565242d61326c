// SPDX-License-Identifier: Apache-2.0
// The checkpoint files of a log directory: read at the start, written from the open logs.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/format/checkpoint.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

// ---- what is known of partitions --------------------------------------------------------------------------
struct log_dir_saved *log_dir__obtain(struct hmap *map, struct slice topic, partition_id partition)
{
    char name[LOG_DIR_NAME_BYTES];
    int n = snprintf(name, sizeof(name), SLICE_FMT "-%d", SLICE_ARG(topic), (int)partition);
    if (n <= 0 || n >= (int)sizeof(name))
        return NULL;
    struct log_dir_saved *s = hmap_get(map, slice_str(name));
    if (s)
        return s;
    s = mem_zalloc(sizeof(*s));
    s->name = mem_strdup(name);
    s->topic_len = topic.len;
    s->partition = partition;
    s->recovery = s->watermark = s->start = s->first_base = -1;
    s->watermark_epoch = -1;
    (void)hmap_put(map, slice_str(s->name), s);
    return s;
}

void log_dir__map_clear(struct hmap *map)
{
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(map, &at)) != NULL) {
        struct log_dir_saved *s = slot->value;
        mem_free(s->name);
        mem_free(s);
    }
    hmap_fini(map);
    hmap_init(map, HMAP_SLICE);
}

void log_dir__saved(struct log_dir *d, const char *topic, partition_id partition, struct log_dir_saved *out)
{
    char name[LOG_DIR_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "%s-%d", topic, (int)partition);
    mutex_lock(&d->mutex);
    const struct log_dir_saved *s = hmap_get(&d->saved, slice_str(name));
    if (s)
        *out = *s;
    else
        *out = (struct log_dir_saved){
            .recovery = -1, .watermark = -1, .start = -1, .first_base = -1, .watermark_epoch = -1};
    mutex_unlock(&d->mutex);
}

// ---- names of logs that are gone --------------------------------------------------------------------------
void log_dir__note_gone(struct log_dir *d, const char *name)
{
    mutex_lock(&d->mutex);
    struct log_dir_gone *g = hmap_get(&d->gone, slice_str(name));
    if (!g) {
        size_t size = strlen(name) + 1;
        g = mem_alloc(sizeof(*g) + size);
        memcpy(g->name, name, size);
        (void)hmap_put(&d->gone, slice_str(g->name), g);
    }
    g->left_out = false; // a checkpoint that is being written may have it
    mutex_unlock(&d->mutex);
}

// Under the directory's mutex. `written`: what was left out is no longer in the files; else it is left out
// now.
static void walk_gone(struct log_dir *d, bool written)
{
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&d->gone, &at)) != NULL) {
        struct log_dir_gone *g = slot->value;
        if (written && g->left_out) {
            (void)hmap_remove(&d->gone, slice_str(g->name));
            mem_free(g);
        } else if (!written) {
            g->left_out = true;
        }
    }
}

// ---- reading ----------------------------------------------------------------------------------------------
struct reading {
    struct log_dir *d;
    size_t field; // offset of the log_offset in struct log_dir_saved
};

static int note_entry(void *data, const struct checkpoint_entry *e)
{
    struct reading *r = data;
    struct slice topic = e->topic;
    leader_epoch epoch = checkpoint_take_epoch(&topic);
    struct log_dir_saved *s = log_dir__obtain(&r->d->saved, topic, e->partition);
    if (!s)
        return ERR_CORRUPT;
    if (epoch >= 0)
        s->watermark_epoch = epoch;
    else
        *(log_offset *)((char *)s + r->field) = e->offset;
    return 0;
}

static int read_one(struct log_dir *d, const char *file, size_t field, uint32_t *sum, bool *bad,
                    struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *text;
    size_t len;
    struct errmsg why = {""};
    log_dir__path(d, file, path);
    *sum = 0;
    int rc = small_file_read(d->fs, path, &text, &len, &why);
    if (rc == ERR_IO) // a bad sector fails again
        rc = small_file_read(d->fs, path, &text, &len, &why);
    if (rc == 0 && len == 0 && strcmp(file, CHECKPOINT_CLEANER) == 0) { // Kafka's, until its first compaction
        mem_free(text);
        return 0;
    }
    if (rc == 0) {
        struct reading r = {d, field};
        *sum = crc32c(text, len);
        rc = checkpoint_parse(slice_of(text, len), note_entry, &r, &why);
        if (rc == 0 && checkpoint_author_of(slice_of(text, len)) == CHECKPOINT_BY_OTHER)
            d->origin = ORIGIN_OTHER;
        mem_free(text);
    } else if (rc != ERR_IO) {
        return rc == ERR_NOTFOUND ? 0 : err_set(msg, rc, "%s", why.text);
    }
    if (rc)
        (void)err_set(&d->warning, rc, "%s cannot be read (%s): treating it as empty", path, why.text);
    *bad = rc != 0;
    return 0;
}

int log_dir__read_checkpoints(struct log_dir *d, struct manifest_sums *sums, bool *must_scan,
                              struct errmsg *msg)
{
    bool bad = false;
    int rc = read_one(d, CHECKPOINT_RECOVERY_POINT, offsetof(struct log_dir_saved, recovery), &sums->recovery,
                      must_scan, msg);
    if (*must_scan) { // no recovery point can be trusted: everything is read
        size_t at = 0;
        const struct hmap_slot *slot;
        while ((slot = hmap_next(&d->saved, &at)) != NULL)
            ((struct log_dir_saved *)slot->value)->recovery = -1;
    }
    if (rc == 0)
        rc = read_one(d, CHECKPOINT_HIGH_WATERMARK, offsetof(struct log_dir_saved, watermark),
                      &sums->watermark, &bad, msg);
    if (rc == 0)
        rc = read_one(d, CHECKPOINT_LOG_START, offsetof(struct log_dir_saved, start), &sums->start,
                      &d->lacks_starts, msg);
    d->lacks_starts |= rc == 0 && sums->start == 0;
    uint32_t cleaner_sum = 0;
    if (rc == 0)
        rc = read_one(d, CHECKPOINT_CLEANER, offsetof(struct log_dir_saved, clean_offset), &cleaner_sum, &bad,
                      msg);
    d->has_cleaner_file = cleaner_sum != 0;
    return rc;
}

// ---- writing ----------------------------------------------------------------------------------------------
struct texts {
    struct checkpoint_writer recovery, watermark, start, cleaner;
    bool only_watermarks;
};

static void add(struct texts *t, const char *topic, partition_id partition, const struct log_dir_saved *s)
{
    checkpoint_add(&t->watermark, topic, partition, s->watermark);
    if (s->watermark_epoch >= 0 && s->watermark > s->recovery)
        checkpoint_add_epoch(&t->watermark, topic, partition, s->watermark_epoch);
    if (t->only_watermarks)
        return;
    checkpoint_add(&t->recovery, topic, partition, s->recovery);
    if (s->start > 0 && s->start != s->first_base)
        checkpoint_add(&t->start, topic, partition, s->start);
    if (s->clean_offset > 0)
        checkpoint_add(&t->cleaner, topic, partition, s->clean_offset);
}

static void add_all(struct texts *t, const struct hmap *logs)
{
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(logs, &at)) != NULL) {
        const struct log_dir_saved *s = slot->value;
        char topic[LOG_DIR_NAME_BYTES];
        (void)snprintf(topic, sizeof(topic), "%.*s", (int)s->topic_len, s->name);
        add(t, topic, s->partition, s);
    }
}

// Under the directory's mutex.
static void collect(struct log_dir *d, struct texts *t)
{
    checkpoint_begin(&t->recovery);
    checkpoint_begin(&t->watermark);
    t->watermark.sum_if_empty = true; // it may be Kraft's only trace in the directory (log_origin.c)
    checkpoint_begin(&t->start);
    checkpoint_begin(&t->cleaner);
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        if (!atomic_load(&log->on_disk))
            continue;
        struct log_dir_saved now = {.recovery = plog__recovery_to_store(log),
                                    .watermark = plog__load(&log->watermark),
                                    .start = plog__load(&log->start),
                                    .clean_offset = plog__load(&log->clean_offset),
                                    .first_base = plog__load(&log->first_base)};
        log_offset ceiling = plog__load(&log->start_ceiling); // read last, because it is stored first
        now.start = log_journal__cap_start(log, now.start < ceiling ? now.start : ceiling);
        now.watermark_epoch = atomic_load(&log->watermark_epoch); // the same
        log->recovery_pending = now.recovery;
        add(t, log->topic, log->partition, &now);
    }
    add_all(t, &d->closed);
    add_all(t, &d->withheld);
}

static int write_one(struct log_dir *d, const char *file, struct checkpoint_writer *w, bool wanted,
                     uint32_t *sum, int rc, struct errmsg *msg)
{
    struct strbuf text;
    checkpoint_end(w, &text);
    *sum = crc32c(text.data, text.len);
    if (rc == 0 && wanted) {
        char path[LAYOUT_PATH_BYTES];
        log_dir__path(d, file, path);
        rc = small_file_replace(d->fs, path, strbuf_slice(&text), true, msg);
    }
    strbuf_fini(&text);
    return rc;
}

static int write_checkpoints(struct log_dir *d, bool hw, bool rest, struct manifest_sums *sums,
                             struct errmsg *msg)
{
    if (log_dir_is_offline(d))
        return err_set(msg, ERR_OFFLINE, "%s is offline: %s", d->path, d->reason.text);
    struct texts t = {.only_watermarks = !rest};
    mutex_lock(&d->writer);
    mutex_lock(&d->mutex);
    if (hw)
        atomic_store(&d->touched_hw, false);
    if (rest)
        atomic_store(&d->touched, false);
    collect(d, &t);
    walk_gone(d, false);
    mutex_unlock(&d->mutex);
    int rc = log_dir__write_losses(d, msg); // first, because the checkpoints may be their only evidence
    if (rc == 0) // the sync checkpoint's slots of truncated and deleted logs must not outlast their entries
        rc = log_synced_sync(d, msg);
    rc = write_one(d, CHECKPOINT_RECOVERY_POINT, &t.recovery, rest, &sums->recovery, rc, msg);
    bool has_recovery_points = rc == 0 && rest;
    rc = write_one(d, CHECKPOINT_HIGH_WATERMARK, &t.watermark, hw, &sums->watermark, rc, msg);
    rc = write_one(d, CHECKPOINT_LOG_START, &t.start, rest, &sums->start, rc, msg);
    uint32_t cleaner_sum;
    d->has_cleaner_file |= t.cleaner.count > 0;
    rc = write_one(d, CHECKPOINT_CLEANER, &t.cleaner, rest && d->has_cleaner_file, &cleaner_sum, rc, msg);
    mutex_lock(&d->mutex);
    if (has_recovery_points)
        LIST_FOR_EACH(it, &d->logs)
        {
            struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
            // A lower recovery point counts only with the other files, so that a failed write is made again.
            if (rc == 0 || log->recovery_pending > plog__load(&log->recovery_on_disk))
                plog__store(&log->recovery_on_disk, log->recovery_pending);
        }
    if (rc == 0 && rest && hw) {
        walk_gone(d, true);
        d->rewritten = true;
    }
    mutex_unlock(&d->mutex);
    if (rc)
        log_dir__touch(d, false);
    mutex_unlock(&d->writer);
    if (rc) {
        if (rc == ERR_NOSPACE)
            log_dir__note_full(d);
        else if (rc != ERR_BUSY) // no descriptor left: the next checkpoint writes them
            log_dir_offline(d, "cannot write the checkpoints of %s: %s", d->path,
                            msg ? msg->text : err_text(rc));
    }
    return rc;
}

int log_dir__write_all(struct log_dir *d, struct manifest_sums *sums, struct errmsg *msg)
{
    return write_checkpoints(d, true, true, sums, msg);
}

int log_dir_checkpoint(struct log_dir *d, struct errmsg *msg)
{
    struct manifest_sums sums;
    bool hw = atomic_load(&d->touched_hw), rest = atomic_load(&d->touched);
    return hw || rest || log_dir_is_offline(d) ? write_checkpoints(d, hw, rest, &sums, msg) : 0;
}

int log_dir_checkpoint_now(struct log_dir *d, struct errmsg *msg)
{
    struct manifest_sums sums;
    mutex_lock(&d->writer); // waits for a write under way, which may cover the caller's change
    bool due = atomic_load(&d->touched) || log_dir_is_offline(d);
    mutex_unlock(&d->writer);
    return due ? write_checkpoints(d, false, true, &sums, msg) : 0;
}

bool log_dir__stores_more(const struct partition_log *log, log_offset offset)
{
    mutex_lock(&log->dir->mutex);
    bool stores_more = plog__load(&log->recovery_on_disk) > offset || log->recovery_pending > offset;
    mutex_unlock(&log->dir->mutex);
    return stores_more;
}

int log_dir__store_less(const struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    struct manifest_sums sums;
    mutex_lock(&log->dir->writer);
    bool due = log_dir__stores_more(log, offset);
    mutex_unlock(&log->dir->writer);
    return due ? write_checkpoints(log->dir, false, true, &sums, msg) : 0;
}

int log_dir_checkpoint_hw(struct log_dir *d, struct errmsg *msg)
{
    struct manifest_sums sums;
    return atomic_load(&d->touched_hw) ? write_checkpoints(d, true, false, &sums, msg) : 0;
}

int log_dir_checkpoint_after_cut(struct log_dir *d, struct errmsg *msg)
{
    int rc = log_dir_checkpoint_hw(d, msg);
    return rc ? rc : log_dir_checkpoint_now(d, msg);
}

int log_dir__forget_gone(struct log_dir *d, const char *topic, partition_id partition, struct errmsg *msg)
{
    char name[LOG_DIR_NAME_BYTES];
    struct manifest_sums sums;
    (void)snprintf(name, sizeof(name), "%s-%d", topic, (int)partition);
    mutex_lock(&d->mutex);
    bool there =
        hmap_get(&d->gone, slice_str(name)) || (!d->rewritten && hmap_get(&d->saved, slice_str(name)));
    mutex_unlock(&d->mutex);
    return there ? log_dir__write_all(d, &sums, msg) : 0;
}
