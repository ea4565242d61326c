// SPDX-License-Identifier: Apache-2.0
// Refuses to start a second, empty cluster under the id of one that exists.
#include <stdio.h>

#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "raft/advice.h"
#include "storage/format/meta_properties.h"
#include "tools/client/kclient.h"
#include "tools/kraft-format/format.h"

#define ASK_TIMEOUT_MS 2000    // for each controller
#define ENDPOINT_CONTROLLERS 2 // DescribeCluster's endpoint type
#define ADVICE                                                                                               \
    "To replace this controller, format with --no-initial-controllers, start it and run kraft-admin quorum " \
    "replace. If no majority of the voters is left, " ADVICE_RECOVER ". --force formats all the same"

// A partition's directory is named TOPIC-NUMBER.
static int find_partition(void *data, const char *name, bool is_dir)
{
    const char *dash = strrchr(name, '-');
    bool numbered = dash && dash > name && dash[1] && dash[1 + strspn(dash + 1, "0123456789")] == 0;
    return is_dir && numbered && strcmp(name, "__cluster_metadata-0") != 0 ? ERR_EXISTS : 0;
}

static bool is_own_address(const struct server_config *c, const struct config_voter *at)
{
    return at->port == c->controller_advertised->port &&
           (slice_equal(at->host, c->controller_advertised->host) || slice_equal_str(at->host, "localhost") ||
            slice_equal_str(at->host, "127.0.0.1"));
}

static bool serves_cluster(const struct config_voter *at, const struct kclient_options *options,
                           const char *cluster_id)
{
    const struct kp_describe_cluster_request request = {.endpoint_type = ENDPOINT_CONTROLLERS};
    struct kp_describe_cluster_response answer;
    struct kclient_conn *conn = NULL;
    struct errmsg ignored;
    struct arena arena;
    arena_init(&arena);
    int err = kclient_dial(&conn, (const char *)at->host.data, at->port, options, &ignored);
    if (err == 0) // version 1 needs no more rights than a node has
        err = kclient_call(conn, KP_API_DESCRIBE_CLUSTER, 1, &request, &answer, &arena, &ignored);
    // A controller that waits for the first voter of a new cluster lists nobody.
    bool serves = err == 0 && slice_equal_str(answer.cluster_id, cluster_id) && answer.brokers_count > 0;
    arena_fini(&arena);
    kclient_hangup(conn);
    return serves;
}

static int ask_controllers(const struct format_options *o, const struct server_config *c, struct errmsg *msg)
{
    unsigned others = 0;
    for (uint32_t i = 0; i < c->bootstrap_count; i++)
        others += !is_own_address(c, &c->bootstrap[i]);
    if (others == 0)
        return 0;
    struct kclient_security security;
    const struct kclient_options options = {
        .client_id = "kraft-format", .timeout_ms = ASK_TIMEOUT_MS, .security = &security};
    struct errmsg ignored; // the stores may be installed after the format
    const struct config_voter *found = NULL;
    bool can_ask = kclient_security_of_node(&security, c, NULL, &ignored) == 0;
    for (const struct config_voter *at = c->bootstrap;
         can_ask && !found && at < c->bootstrap + c->bootstrap_count; at++)
        if (!is_own_address(c, at) && serves_cluster(at, &options, o->cluster_id))
            found = at;
    kclient_security_fini(&security);
    if (found)
        return err_set(msg, ERR_EXISTS,
                       "the controller at " SLICE_FMT
                       ":%u already serves cluster %s, and this node would lead a second, empty one. " ADVICE,
                       SLICE_ARG(found->host), (unsigned)found->port, o->cluster_id);
    fputs("kraft-format: warning: this starts a new cluster with one voter. If the other controllers of "
          "controller.quorum.bootstrap.servers already have one, use --no-initial-controllers instead\n",
          stderr);
    return 0;
}

int format_check_new_quorum(const struct format_options *o, const struct server_config *c,
                            const struct meta_dirs *dirs, bool alone, struct errmsg *msg)
{
    struct vfs *fs = vfs_posix();
    for (const struct meta_dir *d = dirs->dirs; d < dirs->dirs + dirs->count; d++)
        if (d->state == META_DIR_FORMATTED && fs->ops->list(fs, d->path, find_partition, NULL) == ERR_EXISTS)
            return err_set(
                msg, ERR_EXISTS,
                "%s holds partitions of cluster %s, which a new metadata log would not know. " ADVICE,
                d->path, o->cluster_id);
    return alone && c->voters_count == 0 ? ask_controllers(o, c, msg) : 0;
}
