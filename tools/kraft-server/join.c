// SPDX-License-Identifier: Apache-2.0
// Asks the active controller for the cluster id, and whether this broker is new.
#include "tools/kraft-server/join.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/mem.h"
#include "core/base/shell_word.h"
#include "core/config/stated_directory.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"
#include "storage/file_modes.h"
#include "tools/client/kclient.h"

#define JOIN_TIMEOUT_MS 3000   // for each controller
#define ENDPOINT_CONTROLLERS 2 // DescribeCluster's endpoint type

static bool is_empty(const char *path)
{
    DIR *dir = opendir(path);
    if (!dir)
        return errno == ENOENT;
    bool empty = true;
    for (const struct dirent *entry; empty && (entry = readdir(dir)) != NULL;)
        empty = entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0;
    (void)closedir(dir);
    return empty;
}

bool join_applies(const struct server_config *config, const struct meta_dirs *dirs)
{
    for (uint32_t i = 0; i < dirs->count; i++)
        if (dirs->dirs[i].state != META_DIR_EMPTY || !is_empty(dirs->dirs[i].path))
            return false;
    return !config->is_controller;
}

// ERR_EXISTS if the id is in use.
static int ask(struct kclient_conn *conn, broker_id id, struct meta_dirs *dirs, struct arena *arena,
               struct errmsg *msg)
{
    struct kp_describe_cluster_response cluster;
    struct kp_describe_replicas_response replicas;
    int err = kclient_call(conn, KP_API_DESCRIBE_CLUSTER, -1,
                           &(struct kp_describe_cluster_request){.endpoint_type = ENDPOINT_CONTROLLERS},
                           &cluster, arena, msg);
    if (err == 0)
        err = kclient_call(conn, KP_API_DESCRIBE_REPLICAS, -1,
                           &(struct kp_describe_replicas_request){.broker_id = id}, &replicas, arena, msg);
    if (err != 0)
        return err;
    if (cluster.error_code || replicas.error_code || cluster.cluster_id.len == 0 ||
        cluster.cluster_id.len >= sizeof dirs->cluster_id)
        return ERR_STATE;
    bool known = replicas.topics_count > 0;
    for (int32_t i = 0; i < replicas.brokers_count; i++)
        known = known || replicas.brokers[i].broker_id == id;
    for (int32_t i = 0; i < cluster.brokers_count; i++)
        known = known || cluster.brokers[i].broker_id == id;
    (void)snprintf(dirs->cluster_id, sizeof dirs->cluster_id, SLICE_FMT, SLICE_ARG(cluster.cluster_id));
    return known ? ERR_EXISTS : 0;
}

// A failure is reported by meta_dirs_complete, which creates the directory itself.
static void make_parents(const char *directory)
{
    char *path = mem_strdup(directory);
    for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        bool is_last = slash[strspn(slash, "/")] == 0;
        *slash = 0;
        (void)mkdir(path, is_last ? MODE_OF_DIRECTORY : MODE_OF_PARENT);
        *slash = '/';
    }
    mem_free(path);
}

int join_cluster(const struct server_config *config, struct meta_dirs *dirs, struct errmsg *msg)
{
    struct kclient_security security;
    if (stated_directory_check(config, msg) != 0 ||
        kclient_security_of_node(&security, config, NULL, msg) != 0)
        return ERR_INVALID;
    const struct kclient_options options = {
        .client_id = "kraft-join", .timeout_ms = JOIN_TIMEOUT_MS, .security = &security};
    const struct config_voter *controllers = config->voters_count > 0 ? config->voters : config->bootstrap;
    uint32_t count = config->voters_count > 0 ? config->voters_count : config->bootstrap_count;
    struct arena arena;
    arena_init(&arena);
    int err = ERR_NOTFOUND;
    for (uint32_t i = 0; i < count && err != 0 && err != ERR_EXISTS; i++) {
        struct kclient_conn *conn = NULL;
        err = kclient_dial(&conn, (const char *)controllers[i].host.data, controllers[i].port, &options, msg);
        if (err == 0)
            err = ask(conn, config->id, dirs, &arena, msg);
        kclient_hangup(conn);
    }
    arena_fini(&arena);
    kclient_security_fini(&security);
    if (err == ERR_EXISTS)
        return err_set(msg, err,
                       "%s is not formatted, but the cluster knows node %d: mount its disk, choose another "
                       "node.id, or, if that disk is lost for good, run kraft-format format --config FILE "
                       "--cluster-id %s",
                       config->metadata_log_dir, config->id, SHELL_WORD(dirs->cluster_id));
    if (err != 0)
        return err_set(msg, err,
                       "%s is not formatted, and no active Kraft controller answers: start the controllers "
                       "first, or run kraft-format format --config FILE --cluster-id ID",
                       config->metadata_log_dir);
    for (uint32_t i = 0; i < dirs->count; i++)
        make_parents(dirs->dirs[i].path);
    return 0;
}
