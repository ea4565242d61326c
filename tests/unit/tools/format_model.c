// SPDX-License-Identifier: Apache-2.0
// The directories of one node from their formatting on, by seeds: kraft-format's own code on the faulty disk,
// then starts as the server makes them.
//
// Format and starts are cut off at any call, by the end of the process or of the machine. What was formatted
// can start and keeps its ids, and what is synced in a directory stays: its name and those of its parents are
// on the disk, whoever made them. Directories are named anew in log.dirs as time goes on.
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "storage/format/meta_properties.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/sim/log/lm_run.h"
#include "tools/kraft-format/format.h"

#define DIRS_MAX 5
#define PATH_BYTES 64
#define CLUSTER_ID "4L6g3nShT-eMCtK--X86sw"

struct life {
    struct lm_run *run;
    struct vfs_faulty *disk;
    struct vfs *fs;
    char dirs[DIRS_MAX][PATH_BYTES]; // log.dirs
    unsigned count;                  // of them
    struct uuid ids[DIRS_MAX];       // of those that are known to be formatted
    unsigned records[DIRS_MAX];      // newest one that is on the disk in each; 0: none
    bool formatted;                  // the tool has said so
    bool cut;                        // a format was cut off
    uint64_t failed_before;          // calls that had failed when the last fault was armed
};
static struct life *life; // of this process

// ---- what kraft-format asks of its machine (tools/kraft-format/files.c)
// ----------------------------------------------------------------------------------
void format_random(void *out, size_t len)
{
    for (uint8_t *p = out; len > 0; len--)
        *p++ = (uint8_t)lm_random(life->run, 256);
}

struct uuid format_random_uuid(void *data)
{
    struct uuid id;
    format_random(id.b, sizeof id.b);
    return id;
}

int format_make_directory(const char *path, struct errmsg *msg)
{
    char part[PATH_BYTES];
    int rc = 0;
    for (size_t i = 1; i <= strlen(path) && (rc == 0 || rc == ERR_EXISTS); i++) {
        (void)snprintf(part, sizeof part, "%.*s", (int)i, path);
        if (path[i] == '/' || path[i] == '\0')
            rc = life->fs->ops->mkdir(life->fs, part);
    }
    return rc == 0 || rc == ERR_EXISTS ? 0 : err_set(msg, rc, "%s: %s", part, err_text(rc));
}

enum format_exit format_load_config(const struct format_options *o, struct server_config **out)
{
    *out = NULL; // the model makes its own
    return FORMAT_REFUSED;
}

// ---- the node
// -------------------------------------------------------------------------------------------------------
static void add_dir(struct life *f)
{
    struct lm_run *r = f->run;
    char *path = f->dirs[f->count];
    size_t at = 0;
    for (uint64_t depth = lm_random(r, 4); depth > 0; depth--) // parents that others may have, too
        at += (size_t)snprintf(path + at, PATH_BYTES - at, "/%c", (int)('a' + lm_random(r, 3)));
    (void)snprintf(path + at, PATH_BYTES - at, "/log%u", f->count++);
    if (lm_one_in(r, 4)) // somebody has made it by hand
        (void)format_make_directory(path, NULL);
}

static struct server_config *make_config(struct life *f)
{
    struct strbuf text;
    struct config_values values;
    struct server_config *c = NULL;
    struct errmsg msg = {""};
    strbuf_init(&text);
    strbuf_printf(
        &text,
        "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://h:9092,CONTROLLER://h:9093\n"
        "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=h:9093\nlog.dirs=");
    for (unsigned i = 0; i < f->count; i++)
        strbuf_printf(&text, "%s%s", i ? "," : "", f->dirs[i]);
    config_values_init(&values);
    int rc = config_values_add_file(&values, strbuf_slice(&text), &msg);
    rc = rc ? rc : server_config_make(&values, NULL, &c, &msg);
    config_values_fini(&values);
    strbuf_fini(&text);
    LM_CHECK(f->run, "model", rc == 0, "%s", msg.text);
    return c;
}

// ---- ends
// ------------------------------------------------------------------------------------------------------------
static void arm(struct life *f)
{
    bool partial = lm_one_in(f->run, 2);
    uint64_t n = 1 + lm_random(f->run, 40);
    f->failed_before = vfs_faulty_failed(f->disk);
    if (!lm_one_in(f->run, 3)) // from this call on nothing reaches the disk
        vfs_faulty_fail(f->disk, VFS_CALL_ANY, n, ERR_NOSPACE, true, partial);
}

static bool ended(const struct life *f)
{
    return vfs_faulty_failed(f->disk) > f->failed_before;
}

static int read_dirs(struct life *f, const struct server_config *c, struct meta_dirs *dirs,
                     struct errmsg *msg)
{
    int rc = meta_dirs_read(f->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, dirs, msg);
    return rc ? rc : meta_dirs_check(dirs, c->metadata_log_dir, c->id, CLUSTER_ID, msg);
}

// What was promised is there.
static void check(struct life *f)
{
    struct server_config *c = make_config(f);
    struct meta_dirs *dirs = mem_zalloc(sizeof *dirs);
    struct errmsg msg = {""};
    int rc = read_dirs(f, c, dirs, &msg);
    LM_CHECK(f->run, "formatted-is-durable", rc == 0 || !f->formatted, "a formatted node does not start: %s",
             msg.text);
    for (unsigned i = 0; i < f->count; i++) {
        char path[2 * PATH_BYTES];
        struct vfs_stat st;
        (void)snprintf(path, sizeof path, "%s/record%u", f->dirs[i], f->records[i]);
        LM_CHECK(f->run, "formatted-is-durable",
                 uuid_is_zero(f->ids[i]) || (dirs->dirs[i].state == META_DIR_FORMATTED &&
                                             uuid_equal(dirs->dirs[i].props.directory_id, f->ids[i])),
                 "%s was formatted, and has lost its id", f->dirs[i]);
        LM_CHECK(f->run, "acked-is-durable", f->records[i] == 0 || f->fs->ops->stat(f->fs, path, &st) == 0,
                 "%s was synced, and is gone", path);
    }
    mem_free(dirs);
    server_config_free(c);
}

static void stop(struct life *f)
{
    static const char *const names[] = {"the process ends", "the machine stops",
                                        "the machine stops, nothing unsynced is left"};
    uint64_t how = lm_random(f->run, 3), seed = lm_random(f->run, UINT64_MAX);
    lm_note(f->run, "%s", names[how]);
    f->run->told->stops++;
    vfs_faulty_heal(f->disk);
    if (how == 0)
        vfs_faulty_kill(f->disk);
    else if (how == 1)
        vfs_faulty_crash(f->disk, seed);
    else
        vfs_faulty_crash_hard(f->disk);
    check(f);
}

// ---- steps
// --------------------------------------------------------------------------------------------------------------
static void keep_ids(struct life *f, const struct meta_dirs *dirs)
{
    for (unsigned i = 0; i < f->count; i++)
        f->ids[i] = dirs->dirs[i].props.directory_id;
}

static void format(struct life *f)
{
    struct server_config *c = make_config(f);
    struct format_options o = {.cluster_id = CLUSTER_ID, .standalone = true};
    struct meta_dirs *dirs = mem_zalloc(sizeof *dirs);
    struct errmsg msg = {""};
    int rc = format_node(&o, c, f->fs, &msg);
    if (rc == ERR_EXISTS && f->cut) { // it had come to its end
        o.ignore_formatted = true;
        rc = format_node(&o, c, f->fs, &msg);
    }
    lm_note(f->run, "format %u directories: %s%s", f->count, err_text(rc), ended(f) ? ", cut off" : "");
    f->cut = ended(f);
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0 || f->cut, "%s", msg.text);
    if (!f->cut) {
        rc = read_dirs(f, c, dirs, &msg);
        LM_CHECK(f->run, "formatted-is-durable", rc == 0, "%s", msg.text);
        keep_ids(f, dirs);
        f->formatted = true;
    }
    mem_free(dirs);
    server_config_free(c);
}

static int store(struct life *f, unsigned i)
{
    struct vfs_file *file;
    char path[2 * PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/record%u", f->dirs[i], f->records[i] + 1);
    int rc = f->fs->ops->open(f->fs, path, VFS_WRITE | VFS_CREATE, &file, NULL);
    if (rc)
        return rc;
    rc = f->fs->ops->sync(file);
    vfs_file_unref(file);
    return rc ? rc : f->fs->ops->sync_dir(f->fs, f->dirs[i]);
}

// Directories that are new in log.dirs are taken into use; then each gets something to keep.
static void start(struct life *f)
{
    struct server_config *c = make_config(f);
    struct meta_dirs *dirs = mem_zalloc(sizeof *dirs);
    struct errmsg msg = {""};
    int rc = read_dirs(f, c, dirs, &msg);
    for (unsigned i = 0; i < f->count && rc == 0; i++) { // parents are the operator's
        if (strrchr(f->dirs[i], '/') != f->dirs[i] && dirs->dirs[i].state == META_DIR_EMPTY)
            rc = format_make_directory(f->dirs[i], &msg);
    }
    rc = rc ? rc : meta_dirs_complete(f->fs, dirs, c->id, format_random_uuid, NULL, &msg);
    for (unsigned i = 0; i < f->count && rc == 0; i++) // as each is opened, before anybody hears its id
        rc = f->fs->ops->sync_dir(f->fs, f->dirs[i]);
    if (rc == 0 && !ended(f))
        keep_ids(f, dirs);
    for (unsigned i = 0; i < f->count && rc == 0; i++) {
        rc = store(f, i);
        f->records[i] += rc == 0 && !ended(f);
    }
    lm_note(f->run, "start with %u directories: %s%s", f->count, err_text(rc), ended(f) ? ", cut off" : "");
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0 || ended(f), "%s %s", err_text(rc), msg.text);
    mem_free(dirs);
    server_config_free(c);
}

static void run_format(struct lm_run *r)
{
    struct life f = {.run = r, .disk = vfs_faulty_new(lm_random(r, UINT64_MAX))};
    f.fs = vfs_faulty_fs(f.disk);
    life = &f;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC); // what the tool tells its user
    if (!r->verbose && null >= 0)
        (void)dup2(null, STDOUT_FILENO);
    for (uint64_t n = 1 + lm_random(r, 3); n > 0; n--)
        add_dir(&f);
    for (uint64_t steps = 3 + lm_random(r, 12); steps > 0; steps--) {
        r->told->step++;
        if (f.formatted && f.count < DIRS_MAX && lm_one_in(r, 4))
            add_dir(&f);
        arm(&f);
        if (f.formatted)
            start(&f);
        else
            format(&f);
        if (ended(&f) || lm_one_in(r, 2))
            stop(&f);
        vfs_faulty_heal(f.disk);
    }
    r->told->faults += vfs_faulty_failed(f.disk);
    LM_CHECK(r, "descriptors-and-memory-bounded", vfs_faulty_open_files(f.disk) == 0, "files are left open");
    vfs_faulty_free(f.disk);
    LM_CHECK(r, "descriptors-and-memory-bounded", lm_blocks() == 0, "%ld blocks of memory are lost",
             lm_blocks());
}

static const struct lm_model model_format = {"format", run_format};
const struct lm_model *const lm_models[] = {&model_format, NULL};
