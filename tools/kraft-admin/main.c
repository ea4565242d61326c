// SPDX-License-Identifier: Apache-2.0
// kraft-admin: looks at a running cluster and changes it.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/cli/load_config.h"
#include "tools/kraft-admin/admin.h"

static const struct admin_verb *const groups[] = {cluster_verbs,
                                                  brokers_verbs,
                                                  rebalance_verbs,
                                                  explain_verbs,
                                                  topics_verbs,
                                                  partitions_verbs,
                                                  verify_verbs,
                                                  log_dirs_retry_verbs,
                                                  log_dirs_remove_verbs,
                                                  groups_verbs,
                                                  txn_verbs,
                                                  configs_verbs,
                                                  users_verbs,
                                                  acls_verbs,
                                                  quotas_verbs,
                                                  features_verbs,
                                                  quorum_verbs,
                                                  produce_verbs,
                                                  consume_verbs,
                                                  replay_verbs,
                                                  bench_verbs};
#define GROUPS (sizeof(groups) / sizeof(groups[0]))

#define VERBS_MAX 128

static const struct args_option common_options[] = {
    {"bootstrap-server", "HOST:PORT",
     "brokers to contact, separated by commas (default: $KRAFT_BOOTSTRAP_SERVER)"},
    {"command-config", "FILE", "client properties for TLS and SASL (default: $KRAFT_COMMAND_CONFIG)"},
    {"output", "table|json", "output format (default: table)"},
    {"timeout", "SECONDS", "how long to wait for a response (default: 30)"},
    {"client-id", "NAME", "client id sent to the brokers (default: kraft-admin)"},
    {0},
};

static int read_command_config(struct admin *a, struct config_values *values,
                               struct kclient_security *security)
{
    const char *path = args_value(&a->args, "command-config");
    if (!path)
        path = getenv("KRAFT_COMMAND_CONFIG");
    if (path && path[0] &&
        (load_properties(path, values, &a->err) || config_providers_resolve(values, &a->err)))
        return ERR_INVALID;
    return kclient_security_of_client(security, values, &a->err);
}

static int run_verb(const struct args *args)
{
    const struct admin_verb *v = (const struct admin_verb *)args->command;
    struct admin a = {.args = *args, .verb = v->command.name, .json = args_is(args, "output", "json")};
    struct kclient_options opts = {.client_id = "kraft-admin"};
    int64_t seconds;
    const char *server = args_value(args, "bootstrap-server");
    if (!server)
        server = getenv("KRAFT_BOOTSTRAP_SERVER");
    if (!server)
        return admin_usage(&a, "--bootstrap-server is needed: HOST:PORT of a broker, or "
                               "KRAFT_BOOTSTRAP_SERVER in the environment");
    if (!args_number(&a.args, "timeout", 1, 86400, 30, &seconds))
        return admin_usage(&a, "%s", a.args.error);
    opts.timeout_ms = (int)seconds * 1000;
    struct config_values properties;
    struct kclient_security security = {0};
    config_values_init(&properties);
    int rc = read_command_config(&a, &properties, &security);
    opts.security = &security;
    if (args_value(&a.args, "client-id"))
        opts.client_id = args_value(&a.args, "client-id");
    else if (config_values_get(&properties, "client.id").len > 0)
        opts.client_id = (const char *)config_values_get(&properties, "client.id").data;
    arena_init(&a.arena);
    rc = rc ? rc : kclient_open(&a.client, server, &opts, &a.err);
    int status = rc == ERR_INVALID ? admin_usage(&a, "%s", a.err.text)
                 : rc              ? admin_failed(&a, rc)
                                   : v->run(&a);
    kclient_close(a.client);
    kclient_security_fini(&security);
    config_values_fini(&properties);
    arena_fini(&a.arena);
    return status == ADMIN_OK ? admin_flush(&a) : status;
}

int main(int argc, char **argv)
{
    const struct args_command *commands[VERBS_MAX + 1] = {0};
    for (size_t g = 0, count = 0; g < GROUPS; g++)
        for (const struct admin_verb *v = groups[g]; v->run && count < VERBS_MAX; v++)
            commands[count++] = &v->command;
    const struct args_program program = {
        .name = "kraft-admin",
        .purpose = "inspect and change a running cluster",
        .commands = commands,
        .options = common_options,
        .footer =
            "Exit status: 0 success, 1 refused by the cluster, 2 bad command line, 3 no server reachable.",
    };
    struct args args;
    int status = args_parse(&args, &program, argc, argv);
    return status == ARGS_RUN ? run_verb(&args) : status;
}
