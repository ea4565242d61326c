// SPDX-License-Identifier: Apache-2.0
// The command reclaim: lets a replaced disk or machine take its node id back at the next start.
#include <stdio.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/base/shell_word.h"
#include "storage/format/identity_marks.h"
#include "storage/small_file.h"
#include "tools/kraft-format/local_node.h"

// The server looks in a broker's log directories, or in the metadata directory of a node that is only a
// controller.
static bool is_looked_at(const struct local_node *n, const struct meta_dir *m)
{
    if (!n->config->is_broker)
        return m == n->metadata;
    for (uint32_t i = 0; i < n->config->log_dirs_count; i++)
        if (strcmp(m->path, n->config->log_dirs[i]) == 0)
            return true;
    return false;
}

static int reclaim(const struct local_node *n, struct errmsg *msg)
{
    const struct meta_dir *m = n->dirs.dirs;
    const struct meta_dir *end = m + n->dirs.count;
    while (m < end && (m->state != META_DIR_FORMATTED || !is_looked_at(n, m)))
        m++;
    if (m == end)
        return err_set(msg, ERR_NOTFOUND, "no directory of node %d is formatted: is its disk mounted?",
                       n->config->id);
    char *path = path_join(m->path, RECLAIM_NAME);
    int err = small_file_replace(n->fs, path, SLICE_LIT(""), true, msg);
    mem_free(path);
    if (err == 0)
        printf("At its next start, node %d takes its id back for %s.\n"
               "Stop the machine that has replaced it, and keep that disk too. Then run: kraft-server %s\n",
               n->config->id, m->path, SHELL_WORD(n->options.config_path));
    return err;
}

static int run(struct args *args)
{
    struct local_node *local = NULL;
    struct errmsg msg = {""};
    int status = local_node_open(args, false, &local);
    if (status == FORMAT_OK)
        status = local_node_exit(reclaim(local, &msg), &msg);
    local_node_close(local);
    return status;
}

static const struct args_option options[] = {
    {"config,c", "FILE", "the node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {0},
};

const struct format_command format_reclaim_command = {
    .args = {.name = "reclaim",
             .purpose = "let a node start on its old disk again after the disk was replaced",
             .options = options,
             .example = "kraft-format reclaim -c server.properties",
             .details =
                 "Run it on the stopped node. It counts for one start, after which the other disk is the "
                 "replaced one."},
    .run = run};
