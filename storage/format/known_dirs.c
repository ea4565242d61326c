// SPDX-License-Identifier: Apache-2.0
// Compares a node's directories with those of its earlier starts.
#include "storage/format/known_dirs.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "storage/small_file.h"

#define FORMER_MAX 256 // remembered directories that are no longer there
#define ID_CHARS (UUID_TEXT_BYTES - 1)
#define MARK_TEXT "Another directory was at this path before. See 'kraft-admin history'.\n"

struct known_dir {
    struct uuid id;
    struct slice path;
};

// Takes lines off `text` until one can be read.
static bool take_line(struct slice *text, struct known_dir *out)
{
    for (const uint8_t *end; text->len > 0 && (end = memchr(text->data, '\n', text->len)) != NULL;) {
        struct slice line = slice_of(text->data, (size_t)(end - text->data));
        *text = slice_of(end + 1, text->len - line.len - 1);
        if (line.len > ID_CHARS + 1 && uuid_parse(slice_of(line.data, ID_CHARS), &out->id)) {
            out->path = slice_of(line.data + ID_CHARS + 1, line.len - ID_CHARS - 1);
            return true;
        }
    }
    return false;
}

static void add_line(struct strbuf *out, struct uuid id, struct slice path)
{
    char text[UUID_TEXT_BYTES];
    uuid_format(id, text);
    strbuf_printf(out, "%s " SLICE_FMT "\n", text, SLICE_ARG(path));
}

// Disks that have swapped their paths, and one that has returned, are not new.
static bool is_new_disk(struct slice before, const struct meta_dir *dir)
{
    bool had_path = false;
    for (struct known_dir known; take_line(&before, &known);) {
        if (uuid_equal(known.id, dir->props.directory_id))
            return false;
        had_path = had_path || slice_equal_str(known.path, dir->path);
    }
    return had_path;
}

static bool may_return(const struct meta_dirs *dirs, const struct known_dir *known)
{
    bool has_path = false;
    for (const struct meta_dir *dir = dirs->dirs; dir < dirs->dirs + dirs->count; dir++) {
        if (dir->state == META_DIR_FORMATTED && uuid_equal(known->id, dir->props.directory_id))
            return false;
        has_path = has_path || slice_equal_str(known->path, dir->path);
    }
    return has_path;
}

static void list_known(const struct meta_dirs *dirs, struct slice before, struct strbuf *out)
{
    for (const struct meta_dir *dir = dirs->dirs; dir < dirs->dirs + dirs->count; dir++)
        if (dir->state == META_DIR_FORMATTED)
            add_line(out, dir->props.directory_id, slice_str(dir->path));
    unsigned former = 0;
    for (struct known_dir known; former < FORMER_MAX && take_line(&before, &known);) {
        if (may_return(dirs, &known)) {
            add_line(out, known.id, known.path);
            former++;
        }
    }
}

// The directory that has the list is not new, even if a replaced controller has given it another id.
static int mark_new_disks(struct vfs *fs, const struct meta_dirs *dirs, const char *metadata_dir,
                          struct slice before, struct errmsg *msg)
{
    int err = 0;
    for (const struct meta_dir *dir = dirs->dirs; err == 0 && dir < dirs->dirs + dirs->count; dir++) {
        if (dir->state != META_DIR_FORMATTED || strcmp(dir->path, metadata_dir) == 0 ||
            !is_new_disk(before, dir))
            continue;
        char *mark = path_join(dir->path, KNOWN_DIRS_NEW_DISK);
        err = small_file_replace(fs, mark, SLICE_LIT(MARK_TEXT), true, msg);
        mem_free(mark);
    }
    return err;
}

// The marks come first, so that a start that is interrupted between the two forgets nothing.
int known_dirs_update(struct vfs *fs, const struct meta_dirs *dirs, const char *metadata_dir, bool remembers,
                      struct errmsg *msg)
{
    char *path = path_join(metadata_dir, KNOWN_DIRS_NAME), *text = NULL;
    size_t len = 0;
    int err = small_file_read(fs, path, &text, &len, msg);
    struct slice before = err == 0 ? slice_of(text, len) : SLICE_LIT("");
    struct strbuf after = {0};
    if (dirs->count > 1)
        list_known(dirs, before, &after);
    if (err == 0 || err == ERR_NOTFOUND)
        err = mark_new_disks(fs, dirs, metadata_dir, before, msg);
    if (err == 0 && remembers && !slice_equal_str(before, strbuf_text(&after)))
        err = small_file_replace(fs, path, slice_str(strbuf_text(&after)), true, msg);
    strbuf_fini(&after);
    mem_free(text);
    mem_free(path);
    return err;
}

int64_t known_dirs_new_disk_ms(struct vfs *fs, const char *dir)
{
    struct vfs_stat st;
    char *mark = path_join(dir, KNOWN_DIRS_NEW_DISK);
    bool found = fs->ops->stat(fs, mark, &st) == 0;
    mem_free(mark);
    if (!found)
        return -1;
    return st.mtime > 0 ? st.mtime : 0;
}

bool known_dirs_is_new_disk(struct vfs *fs, const char *dir)
{
    return known_dirs_new_disk_ms(fs, dir) >= 0;
}

int known_dirs_accept_disk(struct vfs *fs, const char *dir)
{
    char *mark = path_join(dir, KNOWN_DIRS_NEW_DISK);
    int err = fs->ops->unlink(fs, mark);
    mem_free(mark);
    return err ? err : fs->ops->sync_dir(fs, dir);
}
