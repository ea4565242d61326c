// SPDX-License-Identifier: Apache-2.0
// Watches the configuration, the files that it names and meta.properties, and repeats the checks of a start.
//
// A check waits until two looks in a row find the same files, so one that is being written raises no alarm.
//
// The clock fails a start too, while the connections that are open hide it. So a check is repeated when the
// clock passes a date of a certificate, in either direction, and regularly where the node logs in with a
// token from a file.
#include "tools/kraft-server/next_start.h"

#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "core/base/hash.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/config/pools.h"
#include "core/metadata/node_features.h"
#include "core/security/scan.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-server/permissions.h"
#include "tools/kraft-server/start_checks.h"

#define LOOK_EVERY_MS 1000
#define RETRY_LOOKS 10

// ---- what has changed -----------------------------------------------------------------------------------

// A directory counts only with its owner and mode, since the node writes into it.
static uint64_t add_path(uint64_t print, const char *path)
{
    struct stat st;
    uint64_t facts[7] = {print};
    if (stat(path, &st) == 0) {
        facts[1] = st.st_mode;
        facts[2] = st.st_uid;
        facts[3] = st.st_ino;
    }
    if (S_ISREG(facts[1])) {
        facts[4] = (uint64_t)st.st_size;
        facts[5] = (uint64_t)st.st_ctim.tv_sec;
        facts[6] = (uint64_t)st.st_ctim.tv_nsec;
    }
    return hash_bytes(facts, sizeof facts);
}

static uint64_t add_directory(uint64_t print, const char *dir)
{
    char *path = path_join(dir, META_PROPERTIES_NAME);
    print = add_path(add_path(print, dir), path);
    mem_free(path);
    return print;
}

static bool key_ends_with(const struct config_entry *e, const char *suffix)
{
    size_t len = strlen(suffix);
    return e->key.len > len && memcmp(e->key.data + e->key.len - len, suffix, len) == 0;
}

// NULL if the value is no URL of a file.
static const char *file_of_url(const struct config_entry *e)
{
    struct slice rest = e->value;
    return scan_prefix(&rest, "file://") || scan_prefix(&rest, "file:") ? (const char *)rest.data : NULL;
}

// NULL if the value names none.
static const char *file_of(const struct config_entry *e)
{
    bool is_path = e->value.len > 0 && (e->value.data[0] == '/' || key_ends_with(e, ".location"));
    return is_path ? (const char *)e->value.data : file_of_url(e);
}

static bool has_token_file(const struct server_config *c)
{
    for (size_t i = 0; i < c->values.count; i++)
        if (key_ends_with(c->values.items[i], ".token.endpoint.url") && file_of_url(c->values.items[i]))
            return true;
    return false;
}

static bool has_passed(struct chain_period period)
{
    time_ms now = (time_ms)time(NULL) * 1000;
    return now < period.from || now >= period.until;
}

static uint64_t fingerprint(const struct next_start *n)
{
    const struct server_config *c = n->saved ? n->saved : n->running;
    uint64_t print = n->rereads ? add_path(0, n->options->properties) : 0;
    for (uint32_t i = 0; i < n->dirs_count; i++)
        print = add_directory(print, n->dirs[i].path);
    for (size_t i = 0; i < c->values.count; i++)
        if (file_of(c->values.items[i]))
            print = add_path(print, file_of(c->values.items[i]));
    return print;
}

// ---- the check ------------------------------------------------------------------------------------------

static const struct meta_dir *find_directory(const struct meta_dirs *dirs, const char *path)
{
    for (uint32_t i = 0; i < dirs->count; i++)
        if (strcmp(dirs->dirs[i].path, path) == 0)
            return &dirs->dirs[i];
    return NULL;
}

// A directory without its lock file is on a disk that has failed or been replaced, which is another problem.
static bool has_lost_identity(const struct meta_dir *was, const struct meta_dir *is)
{
    struct stat st;
    char *lock = path_join(was->path, ".lock");
    bool is_in_use = stat(lock, &st) == 0;
    mem_free(lock);
    if (!is_in_use || was->state != META_DIR_FORMATTED || (is->state == META_DIR_FAILED && is->err == ERR_IO))
        return false;
    return is->state != META_DIR_FORMATTED || is->props.id != was->props.id ||
           strcmp(is->props.cluster_id, was->props.cluster_id) != 0 ||
           !uuid_equal(is->props.directory_id, was->props.directory_id);
}

// The cluster knows the directories by their ids, which a start cannot check by itself.
static int check_identities(const struct next_start *n, const struct meta_dirs *dirs, struct errmsg *msg)
{
    for (const struct meta_dir *was = n->dirs; was < n->dirs + n->dirs_count; was++) {
        const struct meta_dir *is = find_directory(dirs, was->path);
        char id[UUID_TEXT_BYTES];
        if (!is || !has_lost_identity(was, is))
            continue;
        uuid_format(was->props.directory_id, id);
        return err_set(msg, ERR_INVALID,
                       "%s/" META_PROPERTIES_NAME
                       " %s; its lines were version=1 cluster.id=%s node.id=%d directory.id=%s",
                       was->path, is->state == META_DIR_EMPTY ? "is gone" : "was changed",
                       was->props.cluster_id, was->props.id, id);
    }
    return 0;
}

static int check_directories(const struct next_start *n, const struct server_config *c, struct errmsg *msg)
{
    struct meta_dirs *dirs = mem_zalloc(sizeof *dirs);
    int err = permissions_check(c, NULL, msg);
    if (err == 0)
        err = meta_dirs_read(vfs_posix(), c->log_dirs, c->log_dirs_count, c->metadata_log_dir, dirs, msg);
    if (err == 0)
        err = check_identities(n, dirs, msg);
    if (err == 0)
        err = start_check_directories(c, dirs, msg);
    if (err == ERR_NOTFOUND) // a start would advise to format it
        (void)err_set(msg, err, "%s is not formatted: mount its disk, or correct log.dirs",
                      c->metadata_log_dir);
    mem_free(dirs);
    return err;
}

static void ignore_warning(void *data, const char *text) {}

static int check_start(struct next_start *n, struct errmsg *msg)
{
    const struct options *o = n->options;
    if (n->saved)
        server_config_free(n->saved);
    n->saved = NULL;
    n->period = CHAIN_PERIOD_ALWAYS;
    int err = n->rereads ? load_config(o->properties, o->overrides, o->overrides_count,
                                       &(struct config_warn){ignore_warning, NULL}, &n->saved, msg)
                         : 0;
    const struct server_config *c = n->saved ? n->saved : n->running;
    if (err == 0 && n->running->authorizer && node_authorizer_of_file(&c->values) == AUTHORIZER_UNSET)
        err = err_set(msg, ERR_INVALID,
                      "authorizer.class.name is gone: write it again, or with no value to turn ACLs off");
    if (err == 0)
        err = start_check_secrets_now(c, &n->period, msg);
    if (err != 0 && strncmp(msg->text, o->properties, strlen(o->properties)) != 0)
        err_prefix(msg, "%s", o->properties);
    return err ? err : check_directories(n, c, msg);
}

static void look(struct node_job *job)
{
    struct next_start *n = LIST_ENTRY(job, struct next_start, job);
    uint64_t before = n->seen;
    n->seen = fingerprint(n);
    n->looks_to_retry -= n->looks_to_retry > 0;
    bool was_failing = n->failure.text[0] != 0; // only this thread writes it
    bool retries =
        n->looks_to_retry == 0 && (was_failing || has_token_file(n->saved ? n->saved : n->running));
    bool is_due = n->seen != n->checked || retries || has_passed(n->period);
    if (!is_due || (n->seen != before && !was_failing))
        return;
    struct errmsg failure = {""};
    if (check_start(n, &failure) == 0)
        failure.text[0] = 0;
    n->checked = n->seen;
    n->looks_to_retry = RETRY_LOOKS;
    mutex_lock(&n->lock);
    n->failure = failure;
    mutex_unlock(&n->lock);
}

// ---- life -----------------------------------------------------------------------------------------------

static bool fails(struct start_check *c, struct errmsg *why)
{
    struct next_start *n = LIST_ENTRY(c, struct next_start, check);
    mutex_lock(&n->lock);
    *why = n->failure;
    mutex_unlock(&n->lock);
    return why->text[0] != 0;
}

static void looked_cb(struct node_job *job)
{
    struct next_start *n = LIST_ENTRY(job, struct next_start, job);
    node_timer_start(n->loop, &n->timer, LOOK_EVERY_MS);
}

static void timer_cb(struct node_timer *timer)
{
    struct next_start *n = LIST_ENTRY(timer, struct next_start, timer);
    n->job = (struct node_job){.work = look, .done = looked_cb, .loop = n->loop};
    node_pool_run(n->pool, &n->job);
}

static void start_cb(struct node_task *task)
{
    looked_cb(&LIST_ENTRY(task, struct next_start, start)->job);
}

void next_start_init(struct next_start *n, const struct options *options, const struct server_config *running,
                     const struct meta_dirs *dirs, struct chain_period period)
{
    struct stat st;
    *n = (struct next_start){.check.fails = fails,
                             .options = options,
                             .running = running,
                             .dirs = mem_dup(dirs->dirs, dirs->count * sizeof *dirs->dirs),
                             .dirs_count = dirs->count,
                             .period = period,
                             .start.run = start_cb,
                             .timer.fire = timer_cb,
                             .rereads = strcmp(options->properties, "-") != 0 &&
                                        stat(options->properties, &st) == 0 && S_ISREG(st.st_mode)};
    n->seen = n->checked = fingerprint(n);
    mutex_init(&n->lock, LOCK_LEAF);
}

void next_start_watch(struct next_start *n, struct node_loop *loop)
{
    n->loop = loop;
    n->pool = pool_create(node_loop_node(loop), POOL_NEXT_START);
    node_loop_post(loop, &n->start);
}

void next_start_fini(struct next_start *n)
{
    if (n->saved)
        server_config_free(n->saved);
    mem_free(n->dirs);
    mutex_fini(&n->lock);
}
