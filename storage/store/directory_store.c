// SPDX-License-Identifier: Apache-2.0
// The directory store. A put writes and syncs a staged file, renames it to its key and syncs every directory
// above it. A delete also removes directories that it leaves empty, so a put may have to create its own
// twice. Any number of nodes and tools may use the directory at once.
#include "storage/store/directory_store.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "storage/store/store_impl.h"
#include "storage/vfs.h"

#define COPY_BYTES ((size_t)1 << 20)
#define PUBLISH_ATTEMPTS 8                       // each is lost only to another delete in the same directory
#define STAGE_ATTEMPTS 3                         // each is lost only to the first put of another process
#define ABANDONED_MS ((time_ms)24 * 3600 * 1000) // age of a staged file whose node never came back
#define STAGED_NAME_BYTES 64

struct directory_store {
    struct object_store store;
    struct vfs *fs;
    char *root, *staging;
    char owner[16];              // "OWNER.": how the names of this owner's staged files begin
    char run[40];                // "OWNER.NONCE.": how those of this run begin
    atomic_uint_fast64_t staged; // files so far
    bool is_node;                // so that its earlier runs have ended
    atomic_bool swept;           // the staged files of earlier runs are gone
};

static struct directory_store *from_store(struct object_store *s)
{
    return (struct directory_store *)s;
}

// Passes on only the codes that store.h defines.
static int fail(struct errmsg *msg, int err, const char *action)
{
    return err_set(msg, err == ERR_NOSPACE ? err : ERR_IO, "cannot %s: %s", action, err_text(err));
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

// Collects NUL-terminated names, so that the directory is closed before anything acts on them.
static int add_name_cb(void *data, const char *name, bool is_dir)
{
    strbuf_add(data, name, strlen(name) + 1);
    return 0;
}

// Creates the directories of `path` that end after position `from`.
static int make_parents(struct vfs *fs, const char *path, size_t from)
{
    char *copy = mem_strdup(path);
    int err = 0;
    for (char *end = strchr(copy + from + 1, '/'); err == 0 && end; end = strchr(end + 1, '/')) {
        *end = '\0';
        err = fs->ops->mkdir(fs, copy);
        err = err == ERR_EXISTS ? 0 : err;
        *end = '/';
    }
    mem_free(copy);
    return err;
}

// Another node may have created a directory without syncing it yet, so each from the root down is synced.
static int sync_parents(struct directory_store *d, const char *path)
{
    char *copy = mem_strdup(path);
    int err = 0;
    for (char *end = copy + strlen(d->root); err == 0 && (end = strchr(end, '/')) != NULL; end++) {
        *end = '\0';
        err = d->fs->ops->sync_dir(d->fs, copy);
        *end = '/';
    }
    mem_free(copy);
    return err;
}

// Creates the staging directory and all above it, and makes them durable.
static int make_staging(struct vfs *fs, const char *path)
{
    char *copy = mem_strdup(path);
    int err = 0;
    for (char *end = strchr(copy + 1, '/'); err == 0 && end; end = strchr(end + 1, '/')) {
        *end = '\0';
        err = fs->ops->mkdir(fs, copy);
        char *above = strrchr(copy, '/');
        if (err == 0 || err == ERR_EXISTS) {
            char *parent = slice_dup_str(!above          ? SLICE_LIT(".")
                                         : above == copy ? SLICE_LIT("/")
                                                         : slice_of(copy, (size_t)(above - copy)));
            int synced = fs->ops->sync_dir(fs, parent);
            err = err == ERR_EXISTS ? 0 : synced; // above the root, we may lack the right
            mem_free(parent);
        }
        *end = '/';
    }
    mem_free(copy);
    return err;
}

// The file `newest` was just created, and tells the time of the file system.
static void sweep_staging(struct directory_store *d, const char *newest)
{
    struct vfs *fs = d->fs;
    struct vfs_stat now, st;
    struct strbuf names = {0};
    bool swept =
        fs->ops->stat(fs, newest, &now) == 0 && fs->ops->list(fs, d->staging, add_name_cb, &names) == 0;
    for (size_t at = 0; swept && at < names.len; at += strlen(names.data + at) + 1) {
        const char *name = names.data + at;
        char *path = path_join(d->staging, name);
        if (!starts_with(name, d->run) &&
            ((d->is_node && starts_with(name, d->owner)) ||
             (fs->ops->stat(fs, path, &st) == 0 && now.mtime - st.mtime > ABANDONED_MS)))
            (void)fs->ops->unlink(fs, path);
        mem_free(path);
    }
    strbuf_fini(&names);
    atomic_store(&d->swept, swept);
}

static int create_staged(struct directory_store *d, const char *path, struct vfs_file **out,
                         struct errmsg *msg)
{
    struct vfs *fs = d->fs;
    int err = d->swept ? 0 : make_staging(fs, path);
    if (err != 0)
        return err_set(msg, err == ERR_NOSPACE ? err : ERR_IO,
                       "cannot create the directory %s: check that this user may write there", d->staging);
    err = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_EXCL, out, msg);
    if (err == 0 && !d->swept)
        sweep_staging(d, path);
    // Creating the root again could put objects under a mount point whose file system has gone.
    if (err == ERR_NOTFOUND)
        return err_set(msg, ERR_STATE, "%s has disappeared: is its file system still mounted?", d->staging);
    return err == 0 || err == ERR_NOSPACE ? err : ERR_IO;
}

// A body that is one piece of memory is written from there. It is small enough to wait for the disk only
// once.
static int write_staged(struct directory_store *d, struct vfs_file *file, const struct rope *body,
                        const struct store_call *call, struct errmsg *msg)
{
    bool is_flat = body->count == 1 && !body->pieces[0].file;
    size_t buf_bytes = body->len < COPY_BYTES ? body->len : COPY_BYTES;
    uint8_t *buf = is_flat ? NULL : mem_alloc(buf_bytes);
    int err = 0;
    for (uint64_t pos = 0; err == 0 && pos < body->len; pos += COPY_BYTES) {
        struct iovec piece = {buf, body->len - pos < COPY_BYTES ? body->len - pos : COPY_BYTES};
        if (store_is_canceled(&d->store, call)) {
            err = ERR_CANCELED;
            break;
        }
        if (is_flat)
            piece.iov_base = (void *)(uintptr_t)(body->pieces[0].bytes.data + pos);
        else
            err = store_read_body(body, pos, buf, piece.iov_len);
        if (err != 0) {
            err = fail(msg, err, "read the local file");
            break;
        }
        err = d->fs->ops->pwritev(file, &piece, 1, pos);
        if (err == 0 && piece.iov_len == COPY_BYTES)
            err = is_flat ? d->fs->ops->write_back(file, pos, COPY_BYTES, VFS_WRITE_BACK_START)
                          : vfs_pace_writes(file, pos, COPY_BYTES);
        if (err != 0)
            err = fail(msg, err, "write the file");
    }
    mem_free(buf);
    if (err != 0)
        return err;
    err = d->fs->ops->sync(file);
    return err == 0 ? 0 : fail(msg, err, "sync the file");
}

// A delete may remove a directory for as long as it is empty, and another put may then create it again. So
// nothing slow comes before the rename, and the directories are synced once the file holds them in place.
// ERR_NOTFOUND: the staged file is gone, or deletes have won every attempt.
static int publish(struct directory_store *d, const char *staged, const char *key, struct errmsg *msg)
{
    struct vfs *fs = d->fs;
    char *path = path_join(d->root, key);
    int err = ERR_NOTFOUND;
    for (int attempt = 0; err == ERR_NOTFOUND && attempt < PUBLISH_ATTEMPTS; attempt++) {
        err = make_parents(fs, path, strlen(d->root));
        if (err == 0)
            err = fs->ops->rename(fs, staged, path);
    }
    bool is_lost = err == ERR_NOTFOUND;
    if (err == 0)
        err = sync_parents(d, path);
    mem_free(path);
    if (err != 0)
        err = fail(msg, err, "move the file into place");
    return is_lost ? ERR_NOTFOUND : err;
}

static int put_once(struct directory_store *d, const char *key, const struct rope *body,
                    const struct store_call *call, struct errmsg *msg)
{
    char name[STAGED_NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s%" PRIuFAST64, d->run, atomic_fetch_add(&d->staged, 1));
    char *staged = path_join(d->staging, name);
    struct vfs_file *file = NULL;
    int err = create_staged(d, staged, &file, msg);
    if (err == 0) {
        err = write_staged(d, file, body, call, msg);
        vfs_file_unref(file);
        if (err == 0)
            err = publish(d, staged, key, msg);
        if (err != 0)
            (void)d->fs->ops->unlink(d->fs, staged);
    }
    mem_free(staged);
    return err;
}

// Two clusters that share a directory can each have a node with this id. When the other one starts, it takes
// our staged files for those of its last run and removes them, so the file is then written again.
static int put(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg)
{
    int err = ERR_NOTFOUND;
    for (int attempt = 0; err == ERR_NOTFOUND && attempt < STAGE_ATTEMPTS; attempt++)
        err = put_once(from_store(s), key, body, call, msg);
    return err == ERR_NOTFOUND ? ERR_IO : err;
}

static int open_object(struct directory_store *d, const char *key, struct vfs_file **out, struct errmsg *msg)
{
    char *path = path_join(d->root, key);
    int err = d->fs->ops->open(d->fs, path, VFS_READ, out, msg);
    mem_free(path);
    if (err == ERR_NOTFOUND)
        return err_set(msg, err, "no such object");
    return err == 0 ? 0 : ERR_IO;
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    struct directory_store *d = from_store(s);
    struct vfs_file *file;
    int err = open_object(d, key, &file, msg);
    if (err != 0)
        return err;
    size_t got = 0;
    err = d->fs->ops->pread(file, buf, len, pos, &got);
    vfs_file_unref(file);
    if (err != 0)
        return fail(msg, err, "read the file");
    return got == len ? 0 : err_set(msg, ERR_RANGE, "the object is shorter than expected");
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    struct directory_store *d = from_store(s);
    struct vfs_file *file;
    int err = open_object(d, key, &file, msg);
    if (err != 0)
        return err;
    char piece[16384];
    size_t got = sizeof piece;
    while (err == 0 && got == sizeof piece && out->len <= bytes_max) {
        err = d->fs->ops->pread(file, piece, sizeof piece, out->len, &got);
        if (err == 0)
            strbuf_add(out, piece, got);
    }
    vfs_file_unref(file);
    if (err != 0)
        return fail(msg, err, "read the file");
    return out->len <= bytes_max ? 0 : err_set(msg, ERR_TOO_LARGE, "the object exceeds %zu bytes", bytes_max);
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    struct directory_store *d = from_store(s);
    struct vfs *fs = d->fs;
    char *path = path_join(d->root, key);
    int err = fs->ops->unlink(fs, path);
    *strrchr(path, '/') = '\0';
    if (err == 0 || err == ERR_NOTFOUND)
        err = fs->ops->sync_dir(fs, path);
    while (err == 0 && strlen(path) > strlen(d->root) && fs->ops->rmdir(fs, path) == 0)
        *strrchr(path, '/') = '\0';
    mem_free(path);
    return err == 0 || err == ERR_NOTFOUND ? 0 : fail(msg, err, "remove the file");
}

struct walk {
    enum store_depth depth;
    store_entry_cb *each;
    void *data;
    struct strbuf pending; // directories to visit, NUL-terminated one after the other
};

static int visit_entry(struct directory_store *d, struct walk *w, struct strbuf *key, struct errmsg *msg)
{
    struct vfs_stat st;
    char *path = path_join(d->root, key->data);
    int err = d->fs->ops->stat(d->fs, path, &st);
    mem_free(path);
    if (err != 0)
        return err == ERR_NOTFOUND ? 0 : fail(msg, err, "examine a file");
    if (!st.is_dir)
        return w->each(w->data,
                       &(struct store_entry){.key = key->data, .bytes = st.size, .modified = st.mtime});
    strbuf_add_char(key, '/');
    if (w->depth == STORE_CHILDREN)
        return w->each(w->data, &(struct store_entry){.key = key->data, .is_directory = true});
    strbuf_add(&w->pending, key->data, key->len + 1);
    return 0;
}

static int visit_directory(struct directory_store *d, struct walk *w, const char *directory,
                           struct errmsg *msg)
{
    struct strbuf names = {0}, key = {0};
    char *path = path_join(d->root, directory);
    path[strlen(path) - 1] = '\0'; // the trailing slash
    int err = d->fs->ops->list(d->fs, path, add_name_cb, &names);
    mem_free(path);
    if (err != 0)
        err = err == ERR_NOTFOUND ? 0 : fail(msg, err, "read a directory");
    for (size_t at = 0; err == 0 && at < names.len; at += strlen(names.data + at) + 1) {
        strbuf_clear(&key);
        strbuf_printf(&key, "%s%s", directory, names.data + at);
        if (store_key_is_valid(strbuf_slice(&key)))
            err = visit_entry(d, w, &key, msg);
    }
    strbuf_fini(&key);
    strbuf_fini(&names);
    return err;
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    struct walk w = {.depth = depth, .each = each, .data = data};
    strbuf_add(&w.pending, directory, strlen(directory) + 1);
    int err = 0;
    for (size_t at = 0; err == 0 && at < w.pending.len; at += strlen(w.pending.data + at) + 1) {
        char *next = mem_strdup(w.pending.data + at); // the visit may move the buffer
        err = visit_directory(from_store(s), &w, next, msg);
        mem_free(next);
    }
    strbuf_fini(&w.pending);
    return err;
}

static void close_store(struct object_store *s)
{
    struct directory_store *d = from_store(s);
    mem_free(d->staging);
    mem_free(d->root);
    mem_free(d);
}

static const struct store_ops directory_ops = {.name = "directory",
                                               .put = put,
                                               .get_range = get_range,
                                               .get = get,
                                               .remove = remove_object,
                                               .list = list,
                                               .close = close_store};

struct object_store *directory_store_open(struct vfs *fs, const char *root, int32_t owner, uint64_t nonce)
{
    struct directory_store *d = mem_zalloc(sizeof *d);
    d->fs = fs;
    d->root = mem_strdup(root);
    for (size_t len = strlen(root); len > 1 && root[len - 1] == '/'; len--)
        d->root[len - 1] = '\0';
    d->staging = path_join(d->root, ".staging");
    d->is_node = owner >= 0;
    if (d->is_node)
        (void)snprintf(d->owner, sizeof d->owner, "%" PRId32 ".", owner);
    else
        (void)snprintf(d->owner, sizeof d->owner, "tool.");
    (void)snprintf(d->run, sizeof d->run, "%s%016" PRIx64 ".", d->owner, nonce);
    object_store_init(&d->store, &directory_ops, d->root);
    return &d->store;
}
