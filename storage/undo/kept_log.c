// SPDX-License-Identifier: Apache-2.0
// The names and notes of kept logs, and keeping, syncing, taking and discarding one.
//
// The ID of a directory is 32 hex digits: KEPT_PREFIX, the first four bytes of the topic id, and the event's
// id. The note is one line of decimal numbers, in the order of enum note_field, and then the CRC-32C of the
// line so far. The file SYNCED_NAME is a copy of the note, written once all files are on the disk. Both end
// in .tmp, so a load removes what a crash has left of them.
#include "storage/undo/kept_log.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/record/crc32c.h"
#include "storage/format/partition_metadata.h"
#include "storage/format/text_scan.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"
#include "storage/undo/kept_impl.h"
#include "storage/undo/kept_segments.h"

#define KEPT_PREFIX "6b657074" // "kept"
#define DISCARDED_PREFIX "676f6e65"
#define PREFIX_DIGITS 8
#define ID_DIGITS 32
#define NOTE_NAME "kept.tmp"
#define SYNCED_NAME "kept-synced.tmp"

enum note_field {
    NOTE_EVENT,
    NOTE_PROCESS, // that has closed the log; 0: it was not closed
    NOTE_START,
    NOTE_END,
    NOTE_WATERMARK,
    NOTE_RECOVERY,
    NOTE_FORMER_END,
    NOTE_CLEAN_OFFSET,
    NOTE_DAMAGED,
    NOTE_LAST_EPOCH, // this and the rest as in struct log_expected
    NOTE_LIST_CRC,
    NOTE_FIRST,
    NOTE_SIZE,
    NOTE_FIELDS
};
struct note {
    int64_t of[NOTE_FIELDS];
};

// ---- names ------------------------------------------------------------------------------------------------
static void format_id(const struct kept_log_name *name, char out[ID_DIGITS + 1])
{
    (void)snprintf(out, ID_DIGITS + 1, KEPT_PREFIX "%08x%016llx", (unsigned)bytes_load_be32(name->topic_id.b),
                   (unsigned long long)name->event);
}

void kept_log_path(const struct log_dir *d, const struct kept_log_name *name, char out[LAYOUT_PATH_BYTES])
{
    char id[ID_DIGITS + 1], plain[LOG_DIR_NAME_BYTES], kept[2 * LOG_DIR_NAME_BYTES] = "-";
    format_id(name, id);
    (void)snprintf(plain, sizeof plain, "%s-%d", name->topic, name->partition);
    (void)log_dir__retired_name(plain, id, LOG_DIR_DELETED, kept, NULL);
    log_dir__path(d, kept, out);
}

bool kept_log_exists(struct log_dir *d, const struct kept_log_name *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    kept_log_path(d, name, path);
    return d->fs->ops->stat(d->fs, path, &st) != ERR_NOTFOUND;
}

// The ID in a directory's name; NULL unless it is that of a deleted directory and begins with `prefix`.
static const char *id_in(const char *directory, const char *prefix)
{
    const char *dot = strrchr(directory, '.');
    bool fits = dot && strspn(dot + 1, "0123456789abcdef") == ID_DIGITS &&
                strcmp(dot + 1 + ID_DIGITS, "-delete") == 0 && strncmp(dot + 1, prefix, PREFIX_DIGITS) == 0;
    return fits ? dot + 1 : NULL;
}

bool kept_log_has_name(const char *directory)
{
    return id_in(directory, KEPT_PREFIX) != NULL;
}

bool kept_log__is_discarded(const char *directory)
{
    return id_in(directory, DISCARDED_PREFIX) != NULL;
}

bool kept_log__parse_name(const char *directory, struct kept_log *out)
{
    char topic[250], tag[PREFIX_DIGITS + 1] = "";
    enum log_dir_kind kind;
    const char *id = id_in(directory, KEPT_PREFIX);
    *out = (struct kept_log){0};
    if (!id || !log_dir_parse_name(directory, topic, &out->partition, &kind))
        return false;
    memcpy(tag, id + PREFIX_DIGITS, PREFIX_DIGITS);
    out->topic_tag = (uint32_t)strtoull(tag, NULL, 16);
    out->event = (log_offset)(strtoull(id + ID_DIGITS / 2, NULL, 16) & INT64_MAX);
    return true;
}

// ---- notes ------------------------------------------------------------------------------------------------
static int write_note(struct vfs *fs, const char *folder, const char *file, const struct note *note,
                      struct errmsg *msg)
{
    struct strbuf text;
    strbuf_init(&text);
    for (int i = 0; i < NOTE_FIELDS; i++)
        strbuf_printf(&text, "%lld ", (long long)note->of[i]);
    strbuf_printf(&text, "%u\n", crc32c(text.data, text.len));
    char *path = path_join(folder, file);
    int rc = small_file_write(fs, path, strbuf_slice(&text), msg);
    mem_free(path);
    strbuf_fini(&text);
    return rc;
}

// ERR_CORRUPT: the file is damaged or of another event.
static int read_note(struct vfs *fs, const char *folder, const char *file, log_offset event, struct note *out)
{
    char *path = path_join(folder, file), *text = NULL;
    size_t len = 0;
    int rc = small_file_read(fs, path, &text, &len, NULL);
    mem_free(path);
    if (rc)
        return rc;
    struct slice rest = slice_of(text, len), line;
    bool valid = text_line(&rest, &line);
    for (int i = 0; valid && i < NOTE_FIELDS; i++)
        valid = text_word_number(&line, &out->of[i]);
    size_t covered = valid ? (size_t)(line.data - (const uint8_t *)text) + 1 : 0;
    int64_t crc = -1;
    valid = valid && text_word_number(&line, &crc) && crc == crc32c(text, covered);
    mem_free(text);
    return valid && out->of[NOTE_EVENT] == event ? 0 : ERR_CORRUPT;
}

static struct note note_of(log_offset event, const struct kept_log_offsets *o)
{
    return (struct note){{[NOTE_EVENT] = event,
                          [NOTE_START] = o->start,
                          [NOTE_END] = o->end,
                          [NOTE_WATERMARK] = o->watermark,
                          [NOTE_RECOVERY] = o->recovery,
                          [NOTE_FORMER_END] = log_loss_encode(o->loss)}};
}

// ---- keeping ----------------------------------------------------------------------------------------------
bool kept_log_dir_has_writes_of(const struct log_dir *d, broker_epoch epoch)
{
    return epoch >= 0 && (d->intact == epoch || d->last_epoch == epoch);
}

int kept_log_describe(struct log_dir *d, const struct kept_log_name *name,
                      const struct kept_log_offsets *offsets, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    kept_log_path(d, name, path);
    int rc = d->fs->ops->mkdir(d->fs, path);
    if (rc && rc != ERR_EXISTS)
        return err_set(msg, rc, "cannot create the directory %s: %s", path, err_text(rc));
    atomic_fetch_add(&d->retired, 1);
    struct note note = note_of(name->event, offsets);
    rc = write_note(d->fs, path, NOTE_NAME, &note, msg);
    kept_log__changed(d, path);
    return rc;
}

// Writes what a clean stop would, and notes what its manifest would. A log that cannot be closed is recovered
// when it is taken.
static void close_files(struct partition_log *log, uint64_t process, struct note *note)
{
    struct errmsg why = {""};
    note->of[NOTE_CLEAN_OFFSET] = plog__load(&log->clean_offset);
    if (plog__write_side_files(log, true, &why) != 0)
        return;
    struct log_expected e = plog__expected(log);
    if (e.certainty != EXPECTED_AFTER_STOP || e.first < 0)
        return;
    note->of[NOTE_PROCESS] = (int64_t)process;
    note->of[NOTE_DAMAGED] = atomic_load(&log->damaged);
    note->of[NOTE_LAST_EPOCH] = e.last_epoch;
    note->of[NOTE_LIST_CRC] = e.list_crc;
    note->of[NOTE_FIRST] = e.first;
    note->of[NOTE_SIZE] = (int64_t)e.size;
}

int kept_log_retire(struct partition_log *log, const struct kept_log_name *name, log_offset watermark,
                    struct log_loss loss, uint64_t process, struct errmsg *msg)
{
    struct log_dir *d = log->dir;
    char id[ID_DIGITS + 1], folder[LAYOUT_PATH_BYTES];
    format_id(name, id);
    (void)log_journal__flush(log, NULL, msg); // the retirement cancels its entries
    struct kept_log_offsets offsets = {plog_start_offset(log), plog_end_offset(log), watermark,
                                       plog_recovery_point(log), loss};
    bool has_files = log->on_disk;
    if (has_files) {
        struct note note = note_of(name->event, &offsets);
        close_files(log, process, &note);
        plog__dir(log, folder);
        (void)write_note(d->fs, folder, NOTE_NAME, &note, NULL); // without it the log has a possible loss
    }
    int rc = plog_delete_unsynced(log, id, msg);
    kept_log_path(d, name, folder);
    kept_log__changed(d, folder);
    return rc || has_files ? rc : kept_log_describe(d, name, &offsets, msg);
}

// ---- syncing ----------------------------------------------------------------------------------------------
int kept_log__discard(struct log_dir *d, const char *folder)
{
    char to[LAYOUT_PATH_BYTES];
    (void)snprintf(to, sizeof to, "%s", folder);
    memcpy(strrchr(to, '.') + 1, DISCARDED_PREFIX, PREFIX_DIGITS);
    int rc = d->fs->ops->rename(d->fs, folder, to);
    if (rc && rc != ERR_NOTFOUND)
        return rc;
    atomic_fetch_add(&d->retired, 1);
    kept_log__changed(d, folder);
    kept_log__changed(d, to);
    return 0;
}

// A failed sync has lost pages, and the next one would not say so. Only this log has lost them, so it goes.
static int sync_or_discard(struct log_dir *d, const char *folder)
{
    int rc = log_dir__sync_files(d, strrchr(folder, '/') + 1);
    if (rc && rc != ERR_BUSY && kept_log__discard(d, folder) != 0)
        log_dir_offline(d, "can neither sync nor remove %s: %s", folder, err_text(rc));
    return rc;
}

static bool is_synced(struct log_dir *d, const char *folder, const struct note *note)
{
    struct note copy;
    return read_note(d->fs, folder, SYNCED_NAME, note->of[NOTE_EVENT], &copy) == 0 &&
           memcmp(&copy, note, sizeof copy) == 0;
}

// Another process's files may have been lost and written anew, so a sync proves nothing about them.
int kept_log__sync(struct log_dir *d, const struct kept_log *log, uint64_t process, bool is_on_disk)
{
    char folder[LAYOUT_PATH_BYTES];
    struct note note;
    log_dir__path(d, log->name, folder);
    int rc = read_note(d->fs, folder, NOTE_NAME, log->event, &note);
    if (rc)
        return rc == ERR_BUSY ? rc : 0;
    bool is_closed = note.of[NOTE_PROCESS] != 0;
    if (is_closed && (note.of[NOTE_PROCESS] != (int64_t)process || is_synced(d, folder, &note)))
        return 0;
    rc = is_on_disk ? 0 : sync_or_discard(d, folder);
    if (rc == 0)
        (void)write_note(d->fs, folder, SYNCED_NAME, &note, NULL);
    return rc;
}

// A crash in between leaves the note of another event, and so a log with a possible loss.
int kept_log_pass_on(struct log_dir *d, const struct kept_log_name *from, const struct kept_log_name *to)
{
    char old[LAYOUT_PATH_BYTES], fresh[LAYOUT_PATH_BYTES];
    struct note note;
    kept_log_path(d, from, old);
    kept_log_path(d, to, fresh);
    bool has_note = read_note(d->fs, old, NOTE_NAME, from->event, &note) == 0;
    bool was_synced = has_note && is_synced(d, old, &note);
    int rc = d->fs->ops->rename(d->fs, old, fresh);
    if (rc)
        return rc;
    atomic_fetch_add(&d->retired, 1);
    note.of[NOTE_EVENT] = to->event;
    if (has_note && write_note(d->fs, fresh, NOTE_NAME, &note, NULL) == 0 && was_synced)
        (void)write_note(d->fs, fresh, SYNCED_NAME, &note, NULL);
    kept_log__changed(d, old);
    kept_log__changed(d, fresh);
    return 0;
}

// ---- filling ----------------------------------------------------------------------------------------------
static int add_name(void *names, const char *name, bool is_dir)
{
    strbuf_add(names, name, strlen(name) + 1);
    return 0;
}

// Moves the files of the log in a folder, and leaves its kept segments. With `to` NULL it removes them.
static int move_files(struct vfs *fs, const char *from, const char *to)
{
    struct strbuf names = {0};
    int rc = fs->ops->list(fs, from, add_name, &names);
    for (size_t at = 0; rc == 0 && at < names.len; at += strlen(names.data + at) + 1) {
        char old[LAYOUT_PATH_BYTES], fresh[LAYOUT_PATH_BYTES];
        const char *file = names.data + at;
        if (!layout_join(old, from, file) || (to && !layout_join(fresh, to, file)))
            rc = ERR_TOO_LARGE;
        else if (!kept_segment_has_name(file) && strcmp(file, NOTE_NAME) != 0)
            rc = to ? fs->ops->rename(fs, old, fresh) : fs->ops->unlink(fs, old);
    }
    strbuf_fini(&names);
    return rc;
}

int kept_log_strip(struct log_dir *d, const struct kept_log_name *name)
{
    char folder[LAYOUT_PATH_BYTES];
    kept_log_path(d, name, folder);
    int rc = kept_log_describe(d, name, &(struct kept_log_offsets){.loss = log_loss_whole()}, NULL);
    if (rc == 0)
        rc = move_files(d->fs, folder, NULL);
    kept_log__changed(d, folder);
    return rc;
}

int kept_log_fill(struct partition_log *future, const struct kept_log_name *name, uint64_t process,
                  struct errmsg *msg)
{
    struct log_dir *d = future->dir;
    char from[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    log_offset end = plog_end_offset(future);
    struct note note = note_of(
        name->event, &(struct kept_log_offsets){plog_start_offset(future), end, end, end, log_loss_none()});
    close_files(future, process, &note);
    plog__dir(future, from);
    kept_log_path(d, name, to);
    int rc = note.of[NOTE_PROCESS] != 0 ? 0 : ERR_IO;
    if (rc == 0)
        rc = kept_log_strip(d, name);
    if (rc == 0)
        rc = move_files(d->fs, from, to);
    if (rc == 0)
        rc = write_note(d->fs, to, NOTE_NAME, &note, NULL);
    if (rc == 0)
        rc = log_dir__sync_files(d, strrchr(to, '/') + 1);
    kept_log__changed(d, to);
    if (rc)
        return err_set(msg, rc, "cannot move a log into %s: %s", to, err_text(rc));
    (void)write_note(d->fs, to, SYNCED_NAME, &note, NULL);
    return log_dir_sync_retired(d, msg);
}

// ---- taking -----------------------------------------------------------------------------------------------
static void fill_saved(struct log_dir *d, struct hmap *map, const struct plog_open_args *args,
                       const struct note *note, bool is_closed)
{
    const int64_t *of = note->of;
    mutex_lock(&d->mutex);
    struct log_dir_saved *s = log_dir__obtain(map, slice_str(args->topic), args->partition);
    s->start = of[NOTE_START];
    s->watermark = of[NOTE_WATERMARK];
    s->watermark_epoch = -1;
    s->recovery = is_closed ? of[NOTE_END] - (of[NOTE_DAMAGED] != 0) : of[NOTE_RECOVERY];
    s->clean_offset = of[NOTE_CLEAN_OFFSET];
    s->topic_id = args->topic_id;
    s->manifest = is_closed && map == &d->saved;
    s->expected = (struct log_expected){.certainty = EXPECTED_AFTER_STOP,
                                        .last_epoch = (leader_epoch)of[NOTE_LAST_EPOCH],
                                        .list_crc = of[NOTE_LIST_CRC],
                                        .first = of[NOTE_FIRST],
                                        .end = of[NOTE_END],
                                        .size = (uint64_t)of[NOTE_SIZE]};
    mutex_unlock(&d->mutex);
}

static void forget_closed(struct log_dir *d, const char *plain)
{
    mutex_lock(&d->mutex);
    struct log_dir_saved *s = hmap_remove(&d->closed, slice_str(plain));
    mutex_unlock(&d->mutex);
    if (s)
        mem_free(s->name);
    mem_free(s);
}

// What a start must find if the process dies right after the rename: no entry of a former log of this name,
// and a log start that the first segment does not tell.
static int prepare_checkpoints(struct log_dir *d, const struct plog_open_args *args, const struct note *note,
                               bool is_closed, struct errmsg *msg)
{
    struct manifest_sums sums;
    if (note->of[NOTE_START] <= note->of[NOTE_FIRST])
        return log_dir__forget_gone(d, args->topic, args->partition, msg);
    fill_saved(d, &d->closed, args, note, is_closed);
    return log_dir__write_all(d, &sums, msg);
}

static int rename_durably(struct log_dir *d, const char *from, const char *to, struct errmsg *msg)
{
    int rc = d->fs->ops->rename(d->fs, from, to);
    if (rc == ERR_IO)
        log_dir_offline(d, "cannot rename %s: %s", from, err_text(rc));
    if (rc)
        return err_set(msg, rc, "cannot rename %s to %s: %s", from, to, err_text(rc));
    atomic_fetch_add(&d->retired, 1);
    return log_dir_sync_retired(d, msg);
}

static void remove_notes(struct vfs *fs, const char *folder)
{
    char path[LAYOUT_PATH_BYTES];
    if (layout_join(path, folder, SYNCED_NAME))
        (void)small_file_remove(fs, path, NULL);
    if (layout_join(path, folder, NOTE_NAME))
        (void)small_file_remove(fs, path, NULL);
}

static int move_and_open(struct log_dir *d, const char *kept, const char *plain, struct plog_open_args *args,
                         const struct note *note, struct partition_log **out, struct errmsg *msg)
{
    char place[LAYOUT_PATH_BYTES];
    log_dir__path(d, plain, place);
    int rc = partition_metadata_write(d->fs, kept, args->topic_id, true, msg);
    if (rc == 0)
        rc = prepare_checkpoints(d, args, note, args->clean, msg);
    if (rc == 0)
        rc = rename_durably(d, kept, place, msg);
    if (rc == 0) {
        fill_saved(d, &d->saved, args, note, args->clean);
        rc = plog_open(d, args, out, msg);
    }
    forget_closed(d, plain);
    if (rc == 0)
        remove_notes(d->fs, place);
    else if (!log_dir_is_offline(d) && d->fs->ops->stat(d->fs, kept, &(struct vfs_stat){0}) == ERR_NOTFOUND)
        (void)rename_durably(d, place, kept, NULL);
    return rc;
}

int kept_log_take(struct log_dir *d, const struct kept_log_name *name, const struct plog_open_args *args,
                  uint64_t process, struct partition_log **out, struct log_loss *loss, struct errmsg *msg)
{
    char kept[LAYOUT_PATH_BYTES], plain[LOG_DIR_NAME_BYTES];
    kept_log_path(d, name, kept);
    (void)snprintf(plain, sizeof plain, "%s-%d", args->topic, args->partition);
    struct note note;
    int rc = read_note(d->fs, kept, NOTE_NAME, name->event, &note);
    if (rc == ERR_BUSY && kept_log_exists(d, name))
        return err_set(msg, rc, "cannot read %s/" NOTE_NAME ": %s", kept, err_text(rc));
    bool has_note = rc == 0;
    if (!has_note)
        note = (struct note){{[NOTE_FORMER_END] = log_loss_encode(log_loss_possible(0))}};
    const int64_t *of = note.of;
    struct plog_open_args open = *args;
    open.existing = true;
    open.clean =
        of[NOTE_PROCESS] != 0 && (is_synced(d, kept, &note) ||
                                  (of[NOTE_PROCESS] == (int64_t)process && sync_or_discard(d, kept) == 0));
    if (!kept_log_exists(d, name))
        return err_set(msg, ERR_NOTFOUND, "%s is missing", kept);
    struct log_loss noted = log_loss_decode(of[NOTE_FORMER_END]);
    struct log_loss at_worst = log_loss_merge(noted, log_loss_shortened(of[NOTE_END]));
    bool had_lost = noted.kind != LOG_LOSS_NONE;
    log_dir_clear_loss(d, args->topic, args->partition);
    if (at_worst.kind != LOG_LOSS_NONE && (!open.clean || had_lost)) { // until the log is known to be whole
        log_dir_note_loss(d, args->topic, args->partition, at_worst);
        log_dir_write_losses(d);
    }
    rc = move_and_open(d, kept, plain, &open, &note, out, msg);
    kept_log__changed(d, kept);
    if (rc) {
        log_dir_clear_loss(d, args->topic, args->partition);
        return rc;
    }
    if ((*out)->adoption.kind == PLOG_TAKEN_OVER) // only the rest of the log directory was
        (*out)->adoption = (struct plog_adoption){.kind = PLOG_NOT_ADOPTED};
    log_dir__touch(d, false);
    log_offset end = plog_end_offset(*out);
    *loss = log_loss_none();
    if (!has_note)
        *loss = log_loss_possible(end);
    else if (had_lost || log_loss_reaches_beyond(at_worst, end))
        *loss = kept_log_classify_loss(at_worst, end);
    if (loss->kind == LOG_LOSS_NONE)
        log_dir_clear_loss(d, args->topic, args->partition);
    return 0;
}
