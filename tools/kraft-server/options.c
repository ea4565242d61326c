// SPDX-License-Identifier: Apache-2.0
// The command line of kraft-server: parsing, help, version.
#include "tools/kraft-server/options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEV_PORT 9092
#define DEV_CONSOLE_PORT 9404

static const struct args_option options[] = {
    {"override", "KEY=VALUE", "override a key of the config file; repeatable"},
    {"check-config", NULL, "validate the configuration, print any warnings and exit"},
    {"health", NULL,
     "ask the node that runs with this config file whether it is ready: exit 0 if it is, 1 if not. Without a "
     "file, use the file in $KRAFT_HEALTH_PROPERTIES, and also check that the container has created its "
     "initial topics"},
    {"log-file", "FILE", "log to FILE instead of standard error; SIGHUP reopens it"},
    {"debug", NULL, "log at DEBUG level"},
    {"disk-replaced", NULL, "confirm that this voter of a static quorum starts on a new, empty disk"},
    {"dev", NULL,
     "run a cluster for development on 127.0.0.1, without a config file and without formatting. Once the "
     "cluster is ready, print its addresses as a line of JSON"},
    {"port", "PORT", "with --dev: the port for clients (default: 9092); 0 picks a free port"},
    {"console-port", "PORT", "with --dev: the port of the web console (default: 9404, or 0 with --port 0)"},
    {"data", "DIR", "with --dev: keep the data in DIR (default: a temporary directory, deleted at the end)"},
    {"apply", "FILE",
     "with --dev: create the topics and other resources that this file or folder describes, as kraft-admin "
     "apply --fit dev does; repeatable"},
    {"nodes", "1|3", "with --dev: the number of nodes, which take consecutive ports (default: 1)"},
    {0},
};

static const struct args_command serve = {
    .name = "",
    .purpose = "run a broker, a controller or both, as set by process.roles",
    .options = options,
    .operands = "server.properties",
    .details =
        "Environment variables that start with KRAFT_ or KAFKA_ also set keys: KRAFT_NODE_ID=1 means "
        "node.id=1 (write _ for a dot, __ for _ and ___ for -). These variables override the config file, "
        "and --override overrides the variables.\n\nSIGTERM or SIGINT starts a controlled shutdown. A second "
        "signal stops the node immediately.",
    .example = "kraft-format --config server.properties --cluster-id $(kraft-format random-uuid) "
               "--standalone\nkraft-server server.properties\nkraft-server --dev"};
static const struct args_command *const no_commands[] = {NULL};
static const struct args_program program = {
    .name = "kraft-server",
    .commands = no_commands,
    .implied = &serve,
    .footer = "Exit status: 0 clean shutdown, 1 fatal error, 2 bad command line or configuration.",
};

// The image saves the node's environment beside its file, because a health check starts with the container's
// own variables, some of which the start script has replaced.
static void restore_environment(const char *properties)
{
    char path[PATH_MAX], *variable = NULL;
    size_t room = 0;
    (void)snprintf(path, sizeof path, "%s.environment", properties);
    FILE *saved = fopen(path, "re");
    if (!saved)
        return;
    (void)clearenv();
    while (getdelim(&variable, &room, 0, saved) > 0) {
        char *equals = strchr(variable, '=');
        if (!equals)
            continue;
        *equals = 0;
        (void)setenv(variable, equals + 1, 1);
    }
    free(variable);
    (void)fclose(saved);
}

static const char *first_given(const struct args *args, const char *const *names)
{
    while (*names && !args_flag(args, *names))
        names++;
    return *names;
}

// Returns ARGS_RUN, or an exit status after a message.
static int read_dev_options(struct args *args, struct dev_options *out)
{
    static const char *const of_dev[] = {"port", "console-port", "data", "apply", "nodes", NULL};
    static const char *const of_file[] = {"check-config", "health", "disk-replaced", NULL};
    out->enabled = args_flag(args, "dev");
    const char *misplaced = first_given(args, out->enabled ? of_file : of_dev);
    if (misplaced)
        return args_usage(args, "--%s %s --dev", misplaced, out->enabled ? "does not go with" : "needs");
    if (out->enabled && args->words_count > 0)
        return args_usage(args, "--dev takes no properties file: leave out %s, and set keys with --override",
                          args->words[0]);
    int64_t port, console_port, nodes;
    if (!args_number(args, "port", 0, UINT16_MAX, DEV_PORT, &port) ||
        !args_number(args, "console-port", 0, UINT16_MAX, port == 0 ? 0 : DEV_CONSOLE_PORT, &console_port))
        return args_usage(args, "%s", args->error);
    if (!args_number(args, "nodes", 1, 3, 0, &nodes) || nodes == 2)
        return args_usage(args, "--nodes is 1 or 3");
    if (args_is(args, "data", ""))
        return args_usage(args, "--data is empty: name a directory");
    out->port = (int)port;
    out->console_port = (int)console_port;
    out->nodes = (int)nodes;
    out->data = args_value(args, "data");
    int next = 0;
    for (const char *value; (value = args_each(args, "apply", &next));)
        out->apply[out->apply_count++] = value;
    return ARGS_RUN;
}

enum options_verdict options_parse(int argc, char **argv, struct options *out)
{
    struct args args;
    int status = args_parse(&args, &program, argc, argv), next = 0;
    const char *implied =
        status == ARGS_RUN && args_flag(&args, "health") ? getenv("KRAFT_HEALTH_PROPERTIES") : NULL;
    struct dev_options dev = {.program = argv[0]};
    if (status == ARGS_RUN)
        status = read_dev_options(&args, &dev);
    if (status == ARGS_RUN && args.words_count == 0 && !implied && !dev.enabled)
        status = args_usage(&args, "the path of server.properties is missing; deploy/config/ has examples, "
                                   "and --dev needs none");
    if (status == ARGS_RUN && args.words_count > 1)
        status = args_usage(&args, "unexpected argument %s: give only one properties file", args.words[1]);
    if (status != ARGS_RUN)
        return status == 0 ? OPTIONS_DONE : OPTIONS_BAD;
    *out = (struct options){
        .properties = args.words_count ? args.words[0] : implied,
        .health = args_flag(&args, "health"),
        .of_container = args.words_count == 0 && implied,
        .log_file = args_value(&args, "log-file"),
        .check_config = args_flag(&args, "check-config"),
        .disk_replaced = args_flag(&args, "disk-replaced"),
        .debug = args_flag(&args, "debug"),
        .dev = dev,
    };
    for (const char *value; (value = args_each(&args, "override", &next));)
        out->overrides[out->overrides_count++] = value;
    if (out->health)
        restore_environment(out->properties);
    return OPTIONS_RUN;
}
