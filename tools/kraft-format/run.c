// SPDX-License-Identifier: Apache-2.0
// The verb format: checks everything first, then writes the checkpoint, then meta.properties of each
// directory, that of the metadata directory last of all.
//
// A crash in between leaves a metadata directory without meta.properties: no server starts on it, and the
// next format begins anew. Directories that were finished before keep their ids.
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/base/shell_word.h"
#include "core/config/key.h"
#include "core/config/stated_directory.h"
#include "raft/advice.h"
#include "raft/format.h"
#include "storage/dir/old_errors.h"
#include "tools/kraft-format/format.h"

#define METADATA_DIR "__cluster_metadata-0"

struct work {
    const struct format_options *o; // command line
    const struct server_config *c;  // configuration
    struct vfs *fs;                 // disk
    struct arena arena;             // what follows from both
    struct meta_dirs *dirs;         // what is there
    struct meta_dir *metadata;      // the one of the metadata log
    bool dynamic;                   // kraft.version 1
    bool fixed_directory;           // --initial-controllers says this node's directory id
    struct uuid directory_id;       // of the metadata directory
    struct quorum_voter *voters;    // initial voters
    uint32_t voters_count;          // of them
    struct record_list records;     // initial metadata records
};

// ---- the command line against the configuration

static int check_cluster_id(const char *id, struct errmsg *msg)
{
    if (!id || !*id) {
        return err_set(msg, ERR_INVALID,
                       "--cluster-id is missing: generate one with kraft-format random-uuid and use it on "
                       "every node of the cluster");
    }
    if (strlen(id) >= META_CLUSTER_ID_BYTES || !slice_is_utf8(slice_str(id))) {
        return err_set(msg, ERR_INVALID, "--cluster-id must be UTF-8 text of at most %d bytes",
                       META_CLUSTER_ID_BYTES - 1);
    }
    return 0;
}

static int check_quorum_options(struct work *w, struct errmsg *msg)
{
    const struct format_options *o = w->o;
    const struct server_config *c = w->c;
    int given = o->standalone + (o->initial_controllers != NULL) + o->no_initial_controllers;
    int wanted = format_wanted_kraft_version(o);
    const char *option = o->standalone            ? "--standalone"
                         : o->initial_controllers ? "--initial-controllers"
                                                  : "--no-initial-controllers";
    if (given > 1) {
        return err_set(
            msg, ERR_INVALID,
            "--standalone, --initial-controllers and --no-initial-controllers are mutually exclusive");
    }
    if (c->voters_count > 0 && given > 0) {
        return err_set(
            msg, ERR_INVALID,
            "%s starts a quorum whose voters change at run time, but controller.quorum.voters "
            "names fixed ones: the node "
            "would end up in two quorums. For a static quorum leave the option out. For a dynamic one, "
            "also one that was upgraded, set controller.quorum.bootstrap.servers instead of that key",
            option);
    }
    if (c->voters_count > 0 && wanted > 0) {
        return err_set(msg, ERR_INVALID,
                       "kraft.version=1 needs a configuration without controller.quorum.voters");
    }
    if (c->voters_count == 0 && wanted == 0) {
        return err_set(msg, ERR_INVALID,
                       "kraft.version=0 needs controller.quorum.voters in the configuration");
    }
    if (wanted > 1) {
        return err_set(msg, ERR_INVALID, "kraft.version=%d is not supported: use 0 or 1", wanted);
    }
    if (!c->is_controller && (o->standalone || o->initial_controllers)) {
        return err_set(msg, ERR_INVALID,
                       "%s is for controllers, but this node's process.roles does not include controller",
                       option);
    }
    if (c->is_controller && c->voters_count == 0 && given == 0) {
        return err_set(msg, ERR_INVALID,
                       "choose how this controller gets its quorum. To join a cluster or replace a disk: "
                       "--no-initial-controllers. Only for a new cluster: --standalone (a first node) or "
                       "--initial-controllers LIST (several at once)");
    }
    if (!c->is_controller && o->scram_count > 0) {
        fputs("kraft-format: warning: --add-scram has no effect on a node that is only a broker; use it on "
              "the controllers\n",
              stderr);
    }
    w->dynamic = c->voters_count == 0;
    return 0;
}

// ---- voters

static int set_endpoint(const struct work *w, struct quorum_voter *v, struct slice host, uint16_t port,
                        struct errmsg *msg)
{
    if (host.len == 0) {
        return err_set(msg, ERR_INVALID, "this machine has no host name: name one in the listener %s",
                       w->c->controller_listener_names[0]);
    }
    const char *name = w->c->controller_listener_names[0];
    struct quorum_endpoint *e = &v->endpoints[0];
    if (host.len >= sizeof e->host || strlen(name) >= sizeof e->name) {
        return err_set(msg, ERR_INVALID, "the host or listener name of voter %d is too long", v->id);
    }
    memcpy(e->host, host.data, host.len);
    memcpy(e->name, name, strlen(name));
    e->port = port;
    v->endpoints_count = 1;
    v->kraft_version_min = 0;
    v->kraft_version_max = 1;
    return 0;
}

static int voters_from_list(struct work *w, struct errmsg *msg)
{
    struct config_voter *list;
    int32_t count;
    int rc = endpoint_parse_voters(slice_str(w->o->initial_controllers), true, &w->arena, &list, &count, msg);
    if (rc) {
        err_prefix(msg, "--initial-controllers");
        return rc;
    }
    if (count == 0 || count > QUORUM_SERVERS_MAX) {
        return err_set(msg, ERR_INVALID, "--initial-controllers names %d controllers, but must name 1 to %d",
                       count, QUORUM_SERVERS_MAX);
    }
    w->voters = arena_zalloc(&w->arena, (size_t)count * sizeof *w->voters);
    w->voters_count = (uint32_t)count;
    for (int32_t i = 0; i < count; i++) {
        w->voters[i].id = list[i].id;
        w->voters[i].directory_id = list[i].directory;
        rc = set_endpoint(w, &w->voters[i], list[i].host, list[i].port, msg);
        if (rc) {
            return rc;
        }
        if (list[i].id == w->c->id) {
            w->fixed_directory = true;
            w->directory_id = list[i].directory;
        }
    }
    if (!w->fixed_directory) {
        return err_set(msg, ERR_INVALID,
                       "--initial-controllers does not list this node, node.id %d: add it, or use "
                       "--no-initial-controllers",
                       w->c->id);
    }
    return 0;
}

static int make_voters(struct work *w, struct errmsg *msg)
{
    w->directory_id = format_random_uuid(NULL);
    if (w->o->initial_controllers) {
        return voters_from_list(w, msg);
    }
    if (!w->o->standalone) {
        return 0;
    }
    const struct config_endpoint *e = w->c->controller_advertised;
    if (e->port == 0) {
        return err_set(msg, ERR_INVALID, "--standalone needs a fixed port: listener %s has port 0",
                       (const char *)e->name.data);
    }
    w->voters = arena_zalloc(&w->arena, sizeof *w->voters);
    w->voters_count = 1;
    w->voters[0].id = w->c->id;
    w->voters[0].directory_id = w->directory_id;
    return set_endpoint(w, &w->voters[0], e->host, e->port, msg);
}

// ---- what is there

static int look(struct work *w, struct errmsg *msg)
{
    const struct server_config *c = w->c;
    int rc = meta_dirs_read(w->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, w->dirs, msg);
    if (rc) {
        return rc;
    }
    for (uint32_t i = 0; i < w->dirs->count; i++) {
        struct meta_dir *m = &w->dirs->dirs[i];
        if (strcmp(m->path, c->metadata_log_dir) == 0) {
            w->metadata = m;
        }
        if (m->state == META_DIR_FAILED) {
            return err_set(msg, m->err, "%s", m->why.text);
        }
        if (m->state != META_DIR_FORMATTED) {
            continue;
        }
        if (strcmp(m->props.cluster_id, w->o->cluster_id) != 0) {
            return err_set(msg, ERR_EXISTS,
                           "%s is formatted for cluster %s, not for %s: it may hold another cluster's data. "
                           "Name another directory in "
                           "log.dirs, or move this one away",
                           m->path, m->props.cluster_id, w->o->cluster_id);
        }
        if (m->props.id != c->id) {
            return err_set(
                msg, ERR_EXISTS,
                "%s is formatted for node %d, but node.id is %d: give each node directories of its own",
                m->path, m->props.id, c->id);
        }
    }
    for (uint32_t i = 0; i < w->dirs->count && !w->o->ignore_formatted; i++) {
        // Without a formatted metadata directory the others are left from a format that did not come to its
        // end.
        if (w->metadata->state == META_DIR_FORMATTED && w->dirs->dirs[i].state == META_DIR_FORMATTED) {
            return err_set(msg, ERR_EXISTS,
                           "%s is already formatted: add --ignore-formatted to format only the others",
                           w->dirs->dirs[i].path);
        }
    }
    if (w->metadata->state == META_DIR_EMPTY && raft_format_has_log(w->fs, c->metadata_log_dir))
        rc = err_set(msg, ERR_EXISTS, ADVICE_IDENTIFY, c->metadata_log_dir, SHELL_WORD(w->o->cluster_id));
    return rc || !c->is_controller
               ? rc
               : raft_format_check_place(w->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, msg);
}

// A start script may repeat the format of a node that runs in the default directory already.
static int check_directory_is_stated(const struct work *w, struct errmsg *msg)
{
    return w->metadata->state == META_DIR_FORMATTED ? 0 : stated_directory_check(w->c, msg);
}

// A static voter among others is checked by them when it starts.
static int check_new_quorum(struct work *w, struct errmsg *msg)
{
    bool alone = w->voters_count == 1 || (w->c->is_controller && w->c->voters_count == 1);
    if (!w->o->check_new_quorum || w->metadata->state == META_DIR_FORMATTED ||
        (!alone && w->voters_count == 0))
        return 0;
    return w->o->check_new_quorum(w->o, w->c, w->dirs, alone, msg);
}

// ---- writing

static int write_checkpoint(struct work *w, struct errmsg *msg)
{
    struct raft_format f = {.dynamic = w->dynamic, .voters = w->voters, .voters_count = w->voters_count};
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    f.now = (time_ms)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    int rc = format_encode_records(&w->records, &w->arena, &f.values, msg);
    if (rc) {
        return rc;
    }
    f.values_count = w->records.count;
    char *log = path_join(w->c->metadata_log_dir, METADATA_DIR);
    rc = raft_format_write(w->fs, log, &f, msg);
    mem_free(log);
    return rc;
}

static int write_properties(struct work *w, struct meta_dir *m, struct uuid directory_id, struct errmsg *msg)
{
    return meta_dir_format(w->fs, m, w->o->cluster_id, w->c->id, directory_id, msg);
}

static int write_all(struct work *w, struct errmsg *msg)
{
    bool fresh = w->metadata->state != META_DIR_FORMATTED;
    for (uint32_t i = 0; i < w->dirs->count; i++) {
        const struct meta_dir *m = &w->dirs->dirs[i];
        // A format that was killed may have left one whose file is not yet sure to stay.
        int rc = m->state != META_DIR_FORMATTED ? format_make_directory(m->path, msg)
                                                : w->fs->ops->sync_dir(w->fs, m->path);
        if (rc) {
            return m->state == META_DIR_FORMATTED ? err_set(msg, rc, "%s: %s", m->path, err_text(rc)) : rc;
        }
    }
    struct errmsg why;
    if (old_errors_clear(w->fs, w->dirs, w->c->is_broker ? w->c->log_dirs_count : 0, &why) != 0)
        (void)fprintf(stderr, "kraft-format: warning: an earlier write failed, so check the disk: %s\n",
                      why.text);
    // A node that is only a broker gets all metadata from the controllers: nothing is prepared for it, as in
    // Kafka.
    int rc = fresh && w->c->is_controller ? write_checkpoint(w, msg) : 0;
    for (uint32_t i = 0; rc == 0 && i < w->dirs->count; i++) {
        struct meta_dir *m = &w->dirs->dirs[i];
        if (m->state == META_DIR_EMPTY && m != w->metadata) {
            rc = write_properties(w, m, format_random_uuid(NULL), msg);
        }
    }
    return rc == 0 && fresh ? write_properties(w, w->metadata, w->directory_id, msg) : rc;
}

// Ends the line. A secret is left for the reader to fill in.
static void print_overrides(const struct format_options *o)
{
    for (unsigned i = 0; i < o->overrides_count; i++) {
        struct slice name = slice_of(o->overrides[i], strcspn(o->overrides[i], "="));
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, name);
        if (key && !config_is_sensitive(key))
            printf(" --override %s", SHELL_WORD(o->overrides[i]));
        else
            printf(" --override %s=VALUE", shell_word(name).text);
    }
    printf("\n");
}

static void report(const struct work *w, const enum meta_dir_state *before)
{
    char id[UUID_TEXT_BYTES];
    uint32_t made = 0;
    for (uint32_t i = 0; i < w->dirs->count; i++) {
        const struct meta_dir *m = &w->dirs->dirs[i];
        if (before[i] == META_DIR_FORMATTED) {
            printf("%s was already formatted\n", m->path);
            continue;
        }
        made++;
        if (w->o->dry_run) {
            printf("%s would be formatted%s\n", m->path,
                   m == w->metadata && w->c->is_controller ? ", with the metadata log" : "");
            continue;
        }
        uuid_format(m->props.directory_id, id);
        printf("%s formatted%s (directory id %s)\n", m->path,
               m == w->metadata && w->c->is_controller ? ", with the metadata log" : "", id);
    }
    if (made == 0) {
        printf("All directories are already formatted; nothing was changed.\n");
    } else if (!w->o->dry_run) {
        printf("Node %d of cluster %s is ready: start it with kraft-server %s", w->c->id, w->o->cluster_id,
               SHELL_WORD(w->o->config_path));
        print_overrides(w->o);
    }
}

// Only the first controllers of a new cluster have a say.
static void warn_of_unused_mode(const struct work *w)
{
    if (w->o->autopilot &&
        (!w->c->is_controller || w->o->no_initial_controllers || w->metadata->state == META_DIR_FORMATTED))
        fputs("kraft-format: warning: --autopilot has no effect, because this node starts no new cluster; "
              "use kraft-admin autopilot mode\n",
              stderr);
}

static int run(struct work *w, struct errmsg *msg)
{
    int rc = check_cluster_id(w->o->cluster_id, msg);
    rc = rc ? rc : check_quorum_options(w, msg);
    rc = rc ? rc : make_voters(w, msg);
    rc = rc ? rc : format_initial_records(w->o, w->c, &w->arena, &w->records, msg);
    rc = rc ? rc : look(w, msg);
    rc = rc ? rc : check_directory_is_stated(w, msg);
    rc = rc ? rc : check_new_quorum(w, msg);
    if (rc) {
        return rc;
    }
    warn_of_unused_mode(w);
    enum meta_dir_state before[META_DIRS_MAX];
    for (uint32_t i = 0; i < w->dirs->count; i++) {
        before[i] = w->dirs->dirs[i].state;
    }
    rc = w->o->dry_run ? 0 : write_all(w, msg);
    if (rc == 0 && !w->o->quiet) {
        report(w, before);
    }
    return rc;
}

int format_node(const struct format_options *o, const struct server_config *c, struct vfs *fs,
                struct errmsg *msg)
{
    struct work w = {.o = o, .c = c, .fs = fs, .dirs = mem_zalloc(sizeof *w.dirs)};
    arena_init(&w.arena);
    record_list_init(&w.records, &w.arena);
    int rc = run(&w, msg);
    arena_fini(&w.arena);
    mem_free(w.dirs);
    return rc;
}

enum format_exit format_run(const struct format_options *o)
{
    struct server_config *c;
    struct errmsg msg = {""};
    enum format_exit exit_code = format_load_config(o, &c);
    if (!c) {
        return exit_code;
    }
    int rc = format_node(o, c, vfs_posix(), &msg);
    if (rc) {
        fprintf(stderr, "kraft-format: %s\n", msg.text);
    }
    server_config_free(c);
    return rc == 0 ? FORMAT_OK : rc == ERR_IO || rc == ERR_NOSPACE ? FORMAT_FAILED : FORMAT_REFUSED;
}
