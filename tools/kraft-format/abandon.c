// SPDX-License-Identifier: Apache-2.0
// The command abandon: lets a broker follow the old controllers again, after a recovery that never began.
#include <stdio.h>

#include "core/base/shell_word.h"
#include "core/recovery/history_marks.h"
#include "tools/kraft-format/survey.h"

static int abandon(struct survey *s, struct errmsg *msg)
{
    const struct local_node *n = s->local;
    struct history_marks marks = HISTORY_MARKS_NONE;
    int err = survey_read_local(s, msg);
    if (err)
        return err;
    if (!s->cluster_id)
        return err_set(msg, ERR_NOTFOUND, "no directory of node %d is formatted: is its disk mounted?",
                       n->config->id);
    for (uint32_t i = 0; i < n->dirs.count; i++) {
        int failure = history_marks_read(n->fs, n->dirs.dirs[i].path, &marks, err ? NULL : msg);
        err = err ? err : failure;
    }
    if (err && marks.fence == 0)
        return err;
    err = 0;
    if (marks.fence == 0) {
        printf("Node %d is bound to no recovery; nothing was changed.\n", n->config->id);
        return 0;
    }
    if (s->nodes[0].copy->header.generation >= marks.fence || marks.applied.epoch >= marks.fence)
        return err_set(
            msg, ERR_STATE,
            "node %d already has metadata of the quorum that was recovered in term %d, which the old "
            "controllers lack. Keep that quorum, and run 'kraft-format rejoin' on them",
            n->config->id, marks.fence);
    for (uint32_t i = 0; err == 0 && i < n->dirs.count; i++)
        if (n->dirs.dirs[i].state == META_DIR_FORMATTED)
            err = history_marks_remove_fence(n->fs, n->dirs.dirs[i].path, msg);
    if (err == 0)
        printf("Node %d has abandoned the recovery of term %d, and follows the old controllers again.\n"
               "Keep the controller on which 'kraft-format recover' ran stopped. Then run: kraft-server %s\n",
               n->config->id, marks.fence, SHELL_WORD(n->options.config_path));
    return err;
}

static int run(struct args *args)
{
    struct local_node *local = NULL;
    struct survey survey;
    struct errmsg msg = {""};
    int status = local_node_open(args, false, &local);
    if (status != FORMAT_OK)
        return status;
    survey_init(&survey, local);
    status = local_node_exit(abandon(&survey, &msg), &msg);
    survey_close(&survey);
    local_node_close(local);
    return status;
}

static const struct args_option options[] = {
    {"config,c", "FILE", "the broker's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {0},
};

const struct format_command format_abandon_command = {
    .args = {.name = "abandon",
             .purpose = "undo 'recover' on a broker, so that it follows the old controllers",
             .options = options,
             .example = "kraft-format abandon -c broker.properties",
             .details =
                 "Run it on each stopped broker, and only if the recovered controller has never started."},
    .run = run};
