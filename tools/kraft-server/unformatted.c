// SPDX-License-Identifier: Apache-2.0
// Chooses the advice for an unformatted node. Only one that shows no trace of a cluster is told to start one.
#include "tools/kraft-server/unformatted.h"

#include "core/base/shell_word.h"
#include "core/config/stated_directory.h"
#include "raft/advice.h"
#include "raft/format.h"

#define FORMAT "kraft-format format --config FILE --cluster-id %s"

int unformatted_explain(const struct server_config *c, const struct meta_dirs *dirs, struct errmsg *msg)
{
    struct shell_word quoted = shell_word(slice_str(dirs->cluster_id[0] ? dirs->cluster_id : "ID"));
    const char *dir = c->metadata_log_dir, *id = quoted.text;
    bool used = dirs->cluster_id[0] != 0; // another directory of this node is formatted
    if (raft_format_has_log(vfs_posix(), dir))
        return err_set(msg, ERR_NOTFOUND, ADVICE_IDENTIFY "%s", dir, id,
                       used ? "" : ". This node's log and 'kraft-admin cluster' show the id");
    if (!used && stated_directory_check(c, msg) != 0)
        return ERR_NOTFOUND;
    if (!c->is_controller)
        return err_set(msg, ERR_NOTFOUND,
                       "%s is not formatted: mount its disk, or run " FORMAT " --ignore-formatted", dir, id);
    if (c->voters_count > 1)
        return err_set(
            msg, ERR_NOTFOUND,
            "%s is not formatted: mount its disk, or run " FORMAT ". On a replaced disk, do that only if the "
            "other voters are a majority ('Replace a controller' in controllers.md); if not, " ADVICE_RECOVER,
            dir, id);
    if (c->voters_count == 0 && (used || c->bootstrap_count > 1))
        return err_set(msg, ERR_NOTFOUND,
                       "%s is not formatted: mount its disk, or join the cluster with " FORMAT
                       " --no-initial-controllers "
                       "('Replace a controller' in controllers.md). If no majority of the voters is "
                       "left, " ADVICE_RECOVER "%s",
                       dir, id, used ? "" : ". For a new cluster, see setup.md");
    if (used)
        return err_set(
            msg, ERR_NOTFOUND,
            "%s is not formatted, but this node belongs to cluster %s and is its only voter: mount its disk, "
            "or " ADVICE_RECOVER,
            dir, id);
    return err_set(
        msg, ERR_NOTFOUND, "%s is not formatted: run " FORMAT "%s before the first start", dir, id,
        c->voters_count
            ? ""
            : " (with --no-initial-controllers to join a cluster, or --standalone if there is none yet)");
}
