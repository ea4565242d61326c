// SPDX-License-Identifier: Apache-2.0
// Keeps a machine stopped whose node id belongs to another, until the operator reclaims the id for it.
//
// A supervisor would start a refused process again until it meets a restart of the holder, so its directories
// get the file REPLACED_NAME. The file RECLAIM_NAME, of `kraft-format reclaim`, removes those marks, and lets
// the broker register although it was superseded. It counts for one start, so it cannot be forgotten there.
#include "core/server/server_priv.h"

#include "storage/format/identity_marks.h"
#include "storage/layout.h"
#include "storage/small_file.h"

#define ADVICE                                                                                               \
    "Keep this machine's log directories, which may hold the only copy of some records. To make it that "    \
    "node again, stop the other, keep its directories too, and run 'kraft-format reclaim --config FILE' "    \
    "here"                                                                                                   \
    ". To make it another node, give it a new node.id and other directories"

// A broker's log directories, or the metadata directory of a node that is only a controller.
static uint32_t dirs_count(const struct server *s)
{
    return s->config->is_broker ? s->config->log_dirs_count : 1;
}

static bool has_file(const struct server *s, const char *dir, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    return dir && layout_join(path, dir, name) && s->opts.fs->ops->stat(s->opts.fs, path, &st) == 0;
}

// NULL: its disk has failed or is not mounted.
static const char *dir_at(const struct server *s, uint32_t index)
{
    const char *dir = s->config->is_broker ? s->config->log_dirs[index] : s->config->metadata_log_dir;
    return has_file(s, dir, "meta.properties") ? dir : NULL;
}

// The first directory that has the file; NULL none.
static const char *dir_with(const struct server *s, const char *name)
{
    for (uint32_t i = 0; i < dirs_count(s); i++)
        if (has_file(s, dir_at(s, i), name))
            return dir_at(s, i);
    return NULL;
}

static void remove_everywhere(const struct server *s, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    for (uint32_t i = 0; i < dirs_count(s); i++) {
        const char *dir = dir_at(s, i);
        if (!has_file(s, dir, name) || !layout_join(path, dir, name))
            continue;
        int err = small_file_remove(s->opts.fs, path, NULL);
        if (err == 0)
            err = s->opts.fs->ops->sync_dir(s->opts.fs, dir);
        if (err != 0)
            node_stop(s->node, "%s cannot be removed: %s", path, err_text(err));
    }
}

// The broker may be reclaiming the id meanwhile, so the files are read in the order opposite to their
// removal.
void server_identity_check(const struct server *s)
{
    const char *marked = dir_with(s, RECLAIM_NAME) ? NULL : dir_with(s, REPLACED_NAME);
    if (marked)
        node_stop(s->node, "another machine has taken over as %s %d, as %s/" REPLACED_NAME " says. " ADVICE,
                  s->config->is_broker ? "broker" : "controller", s->config->id, marked);
}

bool server_identity_reclaim(const struct server *s)
{
    if (!dir_with(s, RECLAIM_NAME))
        return false;
    log_warn(s->log, "server", "reclaiming the node id from the machine that replaced this one", "node=%d",
             s->config->id);
    remove_everywhere(s, REPLACED_NAME);
    remove_everywhere(s, RECLAIM_NAME);
    return true;
}

void server_identity_give_up(void *server, const char *reason)
{
    const struct server *s = server;
    char path[LAYOUT_PATH_BYTES];
    for (uint32_t i = 0; i < dirs_count(s); i++) {
        const char *dir = dir_at(s, i);
        if (dir && layout_join(path, dir, REPLACED_NAME))
            (void)small_file_replace(s->opts.fs, path, slice_str(reason), true, NULL);
    }
    node_stop(s->node, "%s " ADVICE, reason);
}
