// SPDX-License-Identifier: Apache-2.0
// Reads and writes a broker's history marks.
#include "core/recovery/history_marks.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/base/strbuf.h"
#include "core/record/crc32c.h"
#include "storage/format/meta_properties.h"
#include "storage/format/text_scan.h"
#include "storage/small_file.h"

static void format_line(struct history_position at, struct uuid dir_id, struct strbuf *out)
{
    strbuf_init(out);
    strbuf_printf(out, "%d %lld", at.epoch, (long long)at.end);
    strbuf_printf(out, " %u\n", crc32c(out->data, out->len) ^ crc32c(&dir_id, sizeof dir_id));
}

static bool parse_line(struct slice text, struct uuid dir_id, struct history_position *out)
{
    struct slice rest = text;
    int64_t epoch = 0, end = 0;
    if (!text_word_number(&rest, &epoch) || !text_word_number(&rest, &end))
        return false;
    *out = (struct history_position){(leader_epoch)epoch, end};
    struct strbuf expected;
    format_line(*out, dir_id, &expected);
    bool intact = slice_equal(text, strbuf_slice(&expected));
    strbuf_fini(&expected);
    return intact;
}

// A mark that is missing or damaged leaves `out` as it is.
static int read_mark(struct vfs *fs, const char *dir, const char *name, struct history_position *out,
                     struct errmsg *msg)
{
    char *path = path_join(dir, name), *text = NULL;
    size_t len = 0;
    struct meta_properties props;
    struct history_position at;
    struct errmsg why = {""};
    int err = small_file_read(fs, path, &text, &len, &why);
    if (err == 0) {
        err = meta_properties_read(fs, dir, &props, &why);
        if (err == 0 && parse_line(slice_of(text, len), props.directory_id, &at))
            *out = at;
        mem_free(text);
    }
    mem_free(path);
    return err == ERR_IO || err == ERR_BUSY ? err_set(msg, err, "%s", why.text) : 0;
}

static int write_mark(struct vfs *fs, const char *dir, const char *name, struct history_position at,
                      bool durable, struct errmsg *msg)
{
    struct meta_properties props;
    int err = meta_properties_read(fs, dir, &props, msg);
    if (err)
        return err;
    char *path = path_join(dir, name);
    struct strbuf line;
    format_line(at, props.directory_id, &line);
    err = small_file_replace(fs, path, strbuf_slice(&line), durable, msg);
    strbuf_fini(&line);
    mem_free(path);
    return err;
}

static int remove_mark(struct vfs *fs, const char *dir, const char *name, struct errmsg *msg)
{
    char *path = path_join(dir, name);
    int err = small_file_remove(fs, path, msg);
    mem_free(path);
    if (err == 0 && (err = fs->ops->sync_dir(fs, dir)) != 0)
        (void)err_set(msg, err, "%s cannot be synced: %s", dir, err_text(err));
    return err;
}

void history_marks_raise(struct history_marks *marks, const struct history_marks *by)
{
    if (by->fence > marks->fence)
        marks->fence = by->fence;
    if (history_is_ahead(by->applied, marks->applied))
        marks->applied = by->applied;
    if (by->doubt > marks->doubt)
        marks->doubt = by->doubt;
}

int history_marks_read(struct vfs *fs, const char *dir, struct history_marks *marks, struct errmsg *msg)
{
    struct history_marks found = HISTORY_MARKS_NONE;
    struct history_position fence = {0}, doubt = {0};
    int err = read_mark(fs, dir, HISTORY_FENCE_NAME, &fence, msg);
    int next = read_mark(fs, dir, HISTORY_APPLIED_NAME, &found.applied, err ? NULL : msg);
    err = err ? err : next;
    next = read_mark(fs, dir, HISTORY_DOUBT_NAME, &doubt, err ? NULL : msg);
    found.fence = fence.epoch;
    if (doubt.epoch > HISTORY_DOUBT_NONE)
        found.doubt = doubt.epoch == HISTORY_DOUBT_NO_COPY ? HISTORY_DOUBT_NO_COPY : HISTORY_DOUBT_REFUSED;
    history_marks_raise(marks, &found);
    return err ? err : next;
}

int history_marks_write_fence(struct vfs *fs, const char *dir, leader_epoch fence, struct errmsg *msg)
{
    return write_mark(fs, dir, HISTORY_FENCE_NAME, (struct history_position){fence, 0}, true, msg);
}

int history_marks_remove_fence(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    return remove_mark(fs, dir, HISTORY_FENCE_NAME, msg);
}

int history_marks_write_doubt(struct vfs *fs, const char *dir, enum history_doubt doubt, struct errmsg *msg)
{
    if (doubt != HISTORY_DOUBT_NONE)
        return write_mark(fs, dir, HISTORY_DOUBT_NAME, (struct history_position){(leader_epoch)doubt, 0},
                          true, msg);
    return remove_mark(fs, dir, HISTORY_DOUBT_NAME, msg);
}

int history_marks_write_applied(struct vfs *fs, const char *dir, struct history_position applied,
                                struct errmsg *msg)
{
    return write_mark(fs, dir, HISTORY_APPLIED_NAME, applied, false, msg);
}
