// SPDX-License-Identifier: Apache-2.0
// What lies in a log directory, and the retiring and removing of partition directories.
#include <stdio.h>
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "storage/undo/kept_log.h"
#include "storage/aside/log_aside.h"
#include "storage/log/log_tiered.h"
#include "storage/log/log_impl.h"
#include "storage/format/text_scan.h"

#define NAME_BYTES_MAX 255 // of a file name, on every file system that is in use

static const char *const kind_suffix[] = {
    [LOG_DIR_PARTITION] = "",
    [LOG_DIR_DELETED] = "-delete",
    [LOG_DIR_STRAY] = "-stray",
    [LOG_DIR_FUTURE] = "-future",
};

// "TOPIC-N" of `len` bytes.
static bool parse_plain(const char *name, size_t len, char topic[250], partition_id *partition)
{
    size_t dash = len;
    while (dash > 0 && name[dash - 1] != '-')
        dash--;
    if (dash < 2 || dash - 1 > 249 || dash == len) // no dash, no topic or no number
        return false;
    struct slice digits = slice_of(name + dash, len - dash);
    int64_t n;
    if ((digits.data[0] == '0' && digits.len > 1) || !text_number(digits, &n) || n < 0 || n > INT32_MAX)
        return false;
    memcpy(topic, name, dash - 1);
    topic[dash - 1] = 0;
    *partition = (partition_id)n;
    return true;
}

bool log_dir_parse_name(const char *name, char topic[250], partition_id *partition, enum log_dir_kind *kind)
{
    size_t len = strlen(name);
    for (int k = LOG_DIR_DELETED; k <= LOG_DIR_FUTURE; k++) {
        size_t n = strlen(kind_suffix[k]);
        if (len <= n || strcmp(name + len - n, kind_suffix[k]) != 0)
            continue;
        size_t dot = len - n;
        while (dot > 0 && name[dot - 1] != '.')
            dot--;
        *kind = (enum log_dir_kind)k;
        return dot > 1 && parse_plain(name, dot - 1, topic, partition);
    }
    *kind = LOG_DIR_PARTITION;
    return parse_plain(name, len, topic, partition);
}

// ---- listing ----------------------------------------------------------------------------------------------
struct listing {
    struct log_dir *d;
    int (*each)(void *data, const struct log_dir_entry *e);
    void *data;
};

// The names are read even beside a manifest: somebody may have moved or removed partitions since, and a
// controller's metadata log is never in it.
static int list_one(void *data, const char *name, bool is_dir)
{
    struct listing *l = data;
    struct log_dir *d = l->d;
    struct log_dir_entry e = {.partition = -1};
    if (!is_dir || strlen(name) >= sizeof(e.name))
        return 0;
    (void)snprintf(e.name, sizeof(e.name), "%s", name);
    if (!log_dir_parse_name(name, e.topic, &e.partition, &e.kind))
        e.kind = LOG_DIR_FOREIGN;
    else if (log_tiered_is_withheld(d, name))
        e.kind = LOG_DIR_HELD;
    if (e.kind == LOG_DIR_PARTITION) {
        struct log_dir_saved saved;
        log_dir__saved(d, e.topic, e.partition, &saved);
        e.topic_id = saved.topic_id;
        e.from_manifest = saved.manifest;
        // Kraft leaves no clean mark without a manifest, so such a mark may be that of an earlier stop.
        e.clean = d->origin == ORIGIN_KRAFT_STOPPED || d->origin == ORIGIN_OTHER_STOPPED;
    }
    return l->each(l->data, &e);
}

int log_dir_list(struct log_dir *d, int (*each)(void *, const struct log_dir_entry *), void *data,
                 struct errmsg *msg)
{
    int rc = d->fs->ops->list(d->fs, d->path, list_one, &(struct listing){d, each, data});
    return rc ? err_set(msg, rc, "cannot list %s: %s", d->path, err_text(rc)) : 0;
}

bool log_dir_take_expected(struct log_dir *d, const struct log_dir *from, const char *name,
                           struct uuid *topic_id)
{
    const struct log_dir_saved *noted = hmap_get(&from->saved, slice_str(name));
    if (!noted || !noted->manifest || !log_origin_lists_all(d->origin) ||
        hmap_get(&d->saved, slice_str(name)))
        return false;
    struct log_dir_saved *own =
        log_dir__obtain(&d->saved, slice_of(name, noted->topic_len), noted->partition);
    char *key = own->name;
    *own = *noted;
    own->name = key;
    *topic_id = own->topic_id;
    log_dir__touch(d, false);
    return true;
}

// ---- retiring ---------------------------------------------------------------------------------------------

// TOPIC-N.UUID-SUFFIX. False: the parts make no name.
static bool retired_name(char out[2 * LOG_DIR_NAME_BYTES], const char *topic, partition_id partition,
                         const char *uuid_text, enum log_dir_kind kind)
{
    char suffix[LOG_DIR_NAME_BYTES];
    int n = snprintf(suffix, sizeof(suffix), "-%d.%s%s", (int)partition, uuid_text, kind_suffix[kind]);
    if (n < 0 || n >= NAME_BYTES_MAX)
        return false;
    (void)snprintf(out, 2 * LOG_DIR_NAME_BYTES, "%.*s%s", NAME_BYTES_MAX - n, topic,
                   suffix); // a long topic name is cut
    return true;
}

int log_dir__retired_name(const char *name, const char *uuid_text, enum log_dir_kind kind,
                          char out[2 * LOG_DIR_NAME_BYTES], struct errmsg *msg)
{
    char topic[250];
    partition_id partition;
    enum log_dir_kind was;
    if (kind < LOG_DIR_DELETED || kind > LOG_DIR_FUTURE || !log_dir_parse_name(name, topic, &partition, &was))
        return err_set(msg, ERR_INVALID, "%s is not a partition directory", name);
    if (!retired_name(out, topic, partition, uuid_text, kind))
        return err_set(msg, ERR_INVALID, "%s is not a valid directory name suffix", uuid_text);
    return 0;
}

int log_dir__rename_retired(struct log_dir *d, const char *name, const char *uuid_text,
                            enum log_dir_kind kind, struct errmsg *msg)
{
    char to[2 * LOG_DIR_NAME_BYTES];
    if (log_dir__retired_name(name, uuid_text, kind, to, msg) != 0)
        return ERR_INVALID;
    char from_path[LAYOUT_PATH_BYTES], to_path[LAYOUT_PATH_BYTES];
    log_dir__path(d, name, from_path);
    log_dir__path(d, to, to_path);
    int rc = d->fs->ops->rename(d->fs, from_path, to_path);
    if (rc == 0) {
        atomic_fetch_add(&d->retired, 1);
        return 0;
    }
    (void)err_set(msg, rc, "cannot rename %s to %s: %s", from_path, to, err_text(rc));
    if (rc != ERR_NOTFOUND && rc != ERR_BUSY)
        log_dir_offline(d, "%s: cannot rename %s: %s", d->path, name, err_text(rc));
    return rc;
}

int log_dir_sync_retired(struct log_dir *d, struct errmsg *msg)
{
    unsigned retired = atomic_load(&d->retired);
    int rc = log_journal__sync_invalidations(d, msg);
    if (rc)
        return rc;
    rc = retired == atomic_load(&d->retired_synced) ? 0 : d->fs->ops->sync_dir(d->fs, d->path);
    if (rc == 0) {
        atomic_store(&d->retired_synced, retired); // a race can lower it, which costs one more sync
        return 0;
    }
    if (rc != ERR_BUSY)
        log_dir_offline(d, "cannot sync the directory %s: %s", d->path, err_text(rc));
    return err_set(msg, rc, "cannot sync the directory %s: %s", d->path, err_text(rc));
}

int log_dir_retire(struct log_dir *d, const char *name, const char *uuid_text, enum log_dir_kind kind,
                   struct errmsg *msg)
{
    int rc = log_dir__rename_retired(d, name, uuid_text, kind, msg);
    return rc ? rc : log_dir_sync_retired(d, msg);
}

int plog__set_directory_aside(const struct partition_log *log, const char *reason, struct errmsg *msg)
{
    struct log_dir *d = log->dir;
    char name[LOG_DIR_NAME_BYTES], stray[2 * LOG_DIR_NAME_BYTES], hex[33], path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    (void)snprintf(name, sizeof name, "%s-%d", log->topic, (int)log->partition);
    uint64_t number = bytes_load_be64(log->topic_id.b + 8); // storage draws no random numbers
    do {
        (void)snprintf(hex, sizeof hex, STRAY_KEPT_PREFIX "%08x%016llx",
                       (unsigned)bytes_load_be32(log->topic_id.b), (unsigned long long)number++);
        (void)retired_name(stray, log->topic, log->partition, hex, LOG_DIR_STRAY);
        log_dir__path(d, stray, path);
    } while (d->fs->ops->stat(d->fs, path, &st) == 0);
    int rc = log_dir_retire(d, name, hex, LOG_DIR_STRAY, msg);
    if (rc == 0 && d->set_aside)
        d->set_aside(d->data, d, stray, reason);
    return rc;
}

// ---- removing ---------------------------------------------------------------------------------------------
struct names {
    char **list; // mem_alloc each
    unsigned count, cap;
    bool (*chosen)(const char *name); // of the directories with the -delete suffix; NULL: every file
};

static int collect(void *data, const char *name, bool is_dir)
{
    struct names *n = data;
    char topic[250];
    partition_id partition;
    enum log_dir_kind kind;
    if (n->chosen && (!is_dir || !log_dir_parse_name(name, topic, &partition, &kind) ||
                      kind != LOG_DIR_DELETED || !n->chosen(name)))
        return 0;
    if (n->count == n->cap) {
        n->cap = n->cap ? n->cap * 2 : 16;
        n->list = mem_realloc(n->list, n->cap * sizeof(*n->list));
    }
    n->list[n->count++] = mem_strdup(name);
    return 0;
}

static void names_fini(struct names *n)
{
    for (unsigned i = 0; i < n->count; i++)
        mem_free(n->list[i]);
    mem_free(n->list);
}

int log_dir__remove(struct log_dir *d, const char *name, struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct names files = {NULL, 0, 0, NULL};
    log_dir__path(d, name, dir);
    int rc = d->fs->ops->list(d->fs, dir, collect, &files);
    for (unsigned i = 0; i < files.count && rc == 0; i++)
        if (layout_join(path, dir, files.list[i]))
            rc = d->fs->ops->unlink(d->fs, path);
    names_fini(&files);
    if (rc == 0)
        rc = d->fs->ops->rmdir(d->fs, dir);
    return rc ? err_set(msg, rc, "cannot remove %s: %s", dir, err_text(rc)) : 0;
}

int log_dir__remove_chosen(struct log_dir *d, bool (*chosen)(const char *name), unsigned *removed,
                           struct errmsg *msg)
{
    struct names dirs = {NULL, 0, 0, chosen};
    unsigned done = 0;
    int first = d->fs->ops->list(d->fs, d->path, collect, &dirs);
    if (first)
        (void)err_set(msg, first, "cannot list %s: %s", d->path, err_text(first));
    for (unsigned i = 0; i < dirs.count; i++) { // one that fails does not keep the others
        struct errmsg why;
        int rc = log_dir__remove(d, dirs.list[i], &why);
        done += rc == 0;
        if (rc && first == 0)
            first = err_set(msg, rc, "%s", why.text);
    }
    names_fini(&dirs);
    if (removed)
        *removed = done;
    return first;
}

static bool is_pending_deletion(const char *name)
{
    return !kept_log_has_name(name);
}

int log_dir_remove_pending(struct log_dir *d, unsigned *removed, struct errmsg *msg)
{
    return log_dir__remove_chosen(d, is_pending_deletion, removed, msg);
}

int log_dir_remove_deleted(struct log_dir *d, const char *topic, partition_id partition,
                           const char *uuid_text, struct errmsg *msg)
{
    char name[2 * LOG_DIR_NAME_BYTES];
    if (!retired_name(name, topic, partition, uuid_text, LOG_DIR_DELETED))
        return err_set(msg, ERR_INVALID, "%s is not a valid directory name suffix", uuid_text);
    int rc = log_dir_sync_retired(d, msg); // or a part of the log could return under its own name
    return rc ? rc : log_dir__remove(d, name, msg);
}
