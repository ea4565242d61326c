// SPDX-License-Identifier: Apache-2.0
// The command export: stores a stopped node's metadata and its list of logs in a file, for recover or
// restore.
#include <stdio.h>

#include "tools/kraft-format/survey.h"

static int export(struct survey *s, const char *file, struct errmsg *msg)
{
    s->with_logs = true;
    int err = survey_read_local(s, msg);
    if (err == 0 && !s->cluster_id)
        err = err_set(msg, ERR_NOTFOUND, "no directory of node %d is formatted: is its disk mounted?",
                      s->local->config->id);
    err = err ? err : copy_file_write(file, s->nodes[0].copy, msg);
    if (err == 0) {
        survey_print(s, NULL);
        printf("Wrote %s. Leave this node stopped, and pass the file to recover or restore with --from.\n",
               file);
    }
    return err;
}

static int run(struct args *args)
{
    const char *file = args_value(args, "file");
    if (!file)
        return args_usage(args, "--file FILE is missing");
    struct local_node *local = NULL;
    struct survey survey;
    struct errmsg msg = {""};
    int status = local_node_open(args, false, &local);
    if (status != FORMAT_OK)
        return status;
    survey_init(&survey, local);
    status = local_node_exit(export(&survey, file, &msg), &msg);
    survey_close(&survey);
    local_node_close(local);
    return status;
}

static const struct args_option options[] = {
    {"config,c", "FILE", "the node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {"file", "FILE", "where to store the copy (required)"},
    {0},
};

const struct format_command format_export_command = {
    .args = {.name = "export",
             .purpose = "save a stopped node's metadata in a file for 'recover' or 'restore'",
             .options = options,
             .example = "kraft-format export -c broker.properties --file node4.copy",
             .details = "The file holds SCRAM keys and secret configs."},
    .run = run};
