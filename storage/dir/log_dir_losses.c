// SPDX-License-Identifier: Apache-2.0
// The file of lost logs: an offset checkpoint of former log ends, which exists only while it has entries.
#include "storage/dir/log_dir_losses.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "storage/format/checkpoint.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

#define BLANK_TOPIC "*" // no topic has this name; its entry stands for a directory that was found empty

struct loss {
    log_offset offset;      // for a log, its encoded loss
    bool confirmed;         // the metadata has this replica here
    partition_id partition; // of the topic
    size_t topic_len;       // bytes of TOPIC in `name`
    char name[];            // "TOPIC-N"; key of the map
};

static struct slice name_of(struct slice topic, partition_id partition, char out[LOG_DIR_NAME_BYTES])
{
    (void)snprintf(out, LOG_DIR_NAME_BYTES, SLICE_FMT "-%d", SLICE_ARG(topic), (int)partition);
    return slice_str(out);
}

// Under the directory's mutex, or before other threads use it.
static struct loss *add(struct log_dir *d, struct slice topic, partition_id partition, log_offset offset)
{
    char text[LOG_DIR_NAME_BYTES];
    struct slice name = name_of(topic, partition, text);
    struct loss *l = hmap_get(&d->losses, name);
    if (!l) {
        l = mem_zalloc(sizeof *l + name.len + 1);
        memcpy(l->name, name.data, name.len);
        l->partition = partition;
        l->topic_len = topic.len < name.len ? topic.len : name.len;
        (void)hmap_put(&d->losses, slice_str(l->name), l);
    }
    if (offset > l->offset) {
        l->offset = offset;
        d->losses_changed = true;
    }
    return l;
}

static void drop(struct log_dir *d, struct loss *l)
{
    (void)hmap_remove(&d->losses, slice_str(l->name));
    mem_free(l);
    d->losses_changed = true;
}

static int read_entry(void *data, const struct checkpoint_entry *e)
{
    if (e->offset > 0)
        (void)add(data, e->topic, e->partition, e->offset);
    return 0;
}

int log_dir__read_losses(struct log_dir *d, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *text;
    size_t len;
    struct errmsg why = {""};
    log_dir__path(d, LOG_DIR_LOSSES_NAME, path);
    int rc = small_file_read(d->fs, path, &text, &len, &why);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : err_set(msg, rc, "%s", why.text);
    rc = checkpoint_parse(slice_of(text, len), read_entry, d, &why);
    mem_free(text);
    if (rc) {
        (void)err_set(&d->warning, rc, "%s cannot be read (%s): every missing log counts as lost", path,
                      why.text);
        (void)add(d, SLICE_LIT(BLANK_TOPIC), 0, log_loss_encode(log_loss_whole()));
    }
    d->losses_changed = rc != 0;
    return 0;
}

int log_dir__write_losses(struct log_dir *d, struct errmsg *msg)
{
    mutex_lock(&d->mutex);
    bool changed = d->losses_changed;
    d->losses_changed = false;
    struct checkpoint_writer w;
    checkpoint_begin(&w);
    size_t at = 0, count = hmap_count(&d->losses);
    for (const struct hmap_slot *slot; changed && (slot = hmap_next(&d->losses, &at)) != NULL;) {
        const struct loss *l = slot->value;
        char topic[LOG_DIR_NAME_BYTES];
        (void)snprintf(topic, sizeof topic, "%.*s", (int)l->topic_len, l->name);
        checkpoint_add(&w, topic, l->partition, l->offset);
    }
    mutex_unlock(&d->mutex);
    struct strbuf text;
    checkpoint_end(&w, &text);
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_DIR_LOSSES_NAME, path);
    int rc = 0;
    if (changed && count > 0)
        rc = small_file_replace(d->fs, path, strbuf_slice(&text), true, msg);
    else if (changed) // the checkpoint that follows syncs the directory
        rc = small_file_remove(d->fs, path, msg);
    strbuf_fini(&text);
    if (rc) {
        mutex_lock(&d->mutex);
        d->losses_changed = true;
        mutex_unlock(&d->mutex);
    }
    return rc;
}

void log_dir__free_losses(struct log_dir *d)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->losses, &at)) != NULL;)
        mem_free(slot->value);
    hmap_fini(&d->losses);
}

// What the checkpoints show of a log that ends at `end`. For an empty log only the high watermark counts,
// since a recovery point can outlive a deleted log.
static struct log_loss loss_by_checkpoints(const struct log_dir_saved *s, log_offset end)
{
    if (end == 0)
        return s->watermark > 0 && s->watermark > s->start ? log_loss_whole() : log_loss_none();
    log_offset had = s->watermark > s->recovery ? s->watermark : s->recovery;
    return had > end ? log_loss_shortened(had) : log_loss_none();
}

void log_dir_find_losses(struct log_dir *d)
{
    struct hmap open;
    hmap_init(&open, HMAP_SLICE);
    bool urgent = d->origin == ORIGIN_NONE; // the evidence is gone, or goes with the next checkpoint
    mutex_lock(&d->mutex);
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        char name[LOG_DIR_NAME_BYTES];
        const struct log_dir_saved *s =
            hmap_get(&d->saved, name_of(slice_str(log->topic), log->partition, name));
        if (s)
            (void)hmap_put(&open, slice_str(s->name), log);
        if (log_synced__found(log) > plog_end_offset(log)) {
            (void)add(d, slice_str(log->topic), log->partition, log_synced__found(log));
            urgent = true;
        }
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->saved, &at)) != NULL;) {
        const struct log_dir_saved *s = slot->value;
        struct partition_log *log = hmap_get(&open, slice_str(s->name));
        struct slice topic = slice_of(s->name, s->topic_len);
        struct log_loss loss = loss_by_checkpoints(s, log ? plog_end_offset(log) : 0);
        // A checkpoint may lie above a log that was truncated. The table of log ends follows each truncation.
        bool is_whole = log && plog__verdict(log, &log->expected, 0) != LOG_SHORT;
        if (loss.kind != LOG_LOSS_NONE && !is_whole && !slice_equal_str(topic, "__cluster_metadata")) {
            (void)add(d, topic, s->partition, log_loss_encode(loss));
            urgent = true;
        }
    }
    if (d->origin == ORIGIN_NONE)
        (void)add(d, SLICE_LIT(BLANK_TOPIC), 0, log_loss_encode(log_loss_whole()));
    mutex_unlock(&d->mutex);
    hmap_fini(&open);
    if (urgent)
        log_dir_write_losses(d);
}

bool log_dir__has_losses(struct log_dir *d)
{
    mutex_lock(&d->mutex);
    bool has_losses = hmap_count(&d->losses) > 0;
    mutex_unlock(&d->mutex);
    return has_losses;
}

void log_dir_write_losses(struct log_dir *d)
{
    mutex_lock(&d->writer);
    (void)log_dir__write_losses(d, NULL);
    mutex_unlock(&d->writer);
}

log_offset log_dir_loss_entry(struct log_dir *d, const char *key, partition_id partition)
{
    char name[LOG_DIR_NAME_BYTES];
    mutex_lock(&d->mutex);
    const struct loss *l = hmap_get(&d->losses, name_of(slice_str(key), partition, name));
    log_offset offset = l ? l->offset : 0;
    mutex_unlock(&d->mutex);
    return offset;
}

struct log_loss log_dir_loss(struct log_dir *d, const char *topic, partition_id partition)
{
    return log_loss_decode(log_dir_loss_entry(d, topic, partition));
}

// The entry's topic is "#BOUND:TOPIC", which no topic can be called.
static const char *cut_key(const struct partition_log *log, const char *bound, char out[LOG_DIR_NAME_BYTES])
{
    (void)snprintf(out, LOG_DIR_NAME_BYTES, "#%s:%s", bound, log->topic);
    return out;
}

void log_dir_store_cut(const struct partition_log *log, const char *bound, log_offset offset)
{
    char key[LOG_DIR_NAME_BYTES];
    if (strcmp(log->topic, "__cluster_metadata") == 0)
        return;
    mutex_lock(&log->dir->mutex);
    (void)add(log->dir, slice_str(cut_key(log, bound, key)), log->partition, offset);
    mutex_unlock(&log->dir->mutex);
    log_dir_write_losses(log->dir);
}

log_offset log_dir_cut(const struct partition_log *log, const char *bound)
{
    char key[LOG_DIR_NAME_BYTES];
    return log_dir_loss_entry(log->dir, cut_key(log, bound, key), log->partition);
}

bool log_dir_is_blank(struct log_dir *d)
{
    return log_dir_loss_entry(d, BLANK_TOPIC, 0) > 0;
}

void log_dir_raise_loss_entry(struct log_dir *d, const char *key, partition_id partition, log_offset offset)
{
    mutex_lock(&d->mutex);
    add(d, slice_str(key), partition, offset)->confirmed = true;
    mutex_unlock(&d->mutex);
    log_dir__touch(d, false);
}

void log_dir_note_loss(struct log_dir *d, const char *topic, partition_id partition, struct log_loss loss)
{
    log_dir_raise_loss_entry(d, topic, partition, log_loss_encode(loss));
}

void log_dir_lower_loss(struct log_dir *d, const char *topic, partition_id partition, log_offset former_end)
{
    char name[LOG_DIR_NAME_BYTES];
    mutex_lock(&d->mutex);
    struct loss *l = hmap_get(&d->losses, name_of(slice_str(topic), partition, name));
    if (l && l->offset > former_end) {
        l->offset = former_end;
        d->losses_changed = true;
        log_dir__touch(d, false);
    }
    mutex_unlock(&d->mutex);
}

void log_dir_clear_loss(struct log_dir *d, const char *topic, partition_id partition)
{
    char name[LOG_DIR_NAME_BYTES];
    mutex_lock(&d->mutex);
    struct loss *l = hmap_get(&d->losses, name_of(slice_str(topic), partition, name));
    if (l) {
        drop(d, l);
        log_dir__touch(d, false);
    }
    mutex_unlock(&d->mutex);
}

void log_dir_settle_losses(struct log_dir *d)
{
    mutex_lock(&d->mutex);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->losses, &at)) != NULL;) {
        struct loss *l = slot->value;
        if (!l->confirmed) {
            drop(d, l);
            log_dir__touch(d, false);
        }
    }
    mutex_unlock(&d->mutex);
}

int log_dir_save_losses(struct log_dir *d, struct errmsg *msg)
{
    struct manifest_sums sums;
    mutex_lock(&d->writer); // waits for a write under way, which may cover the change
    mutex_lock(&d->mutex);
    bool changed = d->losses_changed;
    mutex_unlock(&d->mutex);
    mutex_unlock(&d->writer);
    return changed ? log_dir__write_all(d, &sums, msg) : 0;
}
