// SPDX-License-Identifier: Apache-2.0
// kraft-format: prepares the directories of a node before its first start. Takes kafka-storage's options too.
#include <stdio.h>
#include <string.h>

#include "core/base/uuid.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "tools/cli/terminal.h"
#include "tools/kraft-format/command.h"

static const struct args_option format_options[] = {
    {"config,c", "FILE", "the node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {"cluster-id,t", "ID", "the cluster id, the same on every node (required)"},
    {"standalone,s", NULL, "start a new cluster with this controller as its only voter"},
    {"initial-controllers,I", "LIST",
     "the initial voters as ID@HOST:PORT:DIRECTORY-ID, separated by commas; use the same list on each"},
    {"no-initial-controllers,N", NULL, "join an existing quorum"},
    {"add-scram,S", "CREDENTIAL",
     "add a user, such as SCRAM-SHA-256=[name=alice,password=secret]; other fields are iterations, salt and "
     "saltedpassword; repeatable"},
    {"ignore-formatted,g", NULL, "skip directories that are already formatted"},
    {"release-version,r", "VERSION", "use the feature levels of a Kafka release, such as 4.3"},
    {"feature,f", "NAME=LEVEL", "set one feature level; repeatable"},
    {"autopilot", "MODE",
     "start a new cluster's autopilot as advise, heal (default) or balance; use the same on each controller"},
    {"force", NULL, "start a new, empty cluster although one with this id seems to exist"},
    {"dry-run", NULL, "check everything without writing"},
    {0},
};
static const struct args_option info_options[] = {
    {"config,c", "FILE", "the node's server.properties (required)"},
    {"override", "KEY=VALUE", "override a key of that file; repeatable"},
    {0},
};

// Copies the values of a repeatable option. Returns FORMAT_USAGE if there are too many.
static int collect(const struct args *args, const char *name, const char **list, unsigned *count)
{
    int next = 0;
    for (const char *value; (value = args_each(args, name, &next));) {
        if (*count == FORMAT_LIST_MAX)
            return args_usage(args, "an option can be repeated at most %d times", FORMAT_LIST_MAX);
        list[(*count)++] = value;
    }
    return FORMAT_OK;
}

int format_config_options(const struct args *args, struct format_options *o)
{
    o->config_path = args_value(args, "config");
    if (!o->config_path)
        return args_usage(args, "--config FILE is missing: name the node's server.properties");
    return collect(args, "override", o->overrides, &o->overrides_count);
}

static bool is_autopilot_mode(const char *text)
{
    for (int mode = 0; mode < AUTOPILOT_MODES; mode++)
        if (strcmp(text, autopilot_mode_name(mode)) == 0)
            return true;
    return false;
}

static int read_options(const struct args *args, struct format_options *o)
{
    *o = (struct format_options){
        .cluster_id = args_value(args, "cluster-id"),
        .initial_controllers = args_value(args, "initial-controllers"),
        .release_version = args_value(args, "release-version"),
        .autopilot = args_value(args, "autopilot"),
        .standalone = args_flag(args, "standalone"),
        .no_initial_controllers = args_flag(args, "no-initial-controllers"),
        .ignore_formatted = args_flag(args, "ignore-formatted"),
        .dry_run = args_flag(args, "dry-run"),
        .check_new_quorum = args_flag(args, "force") ? NULL : format_check_new_quorum,
    };
    if (o->autopilot && !is_autopilot_mode(o->autopilot))
        return args_usage(args, "--autopilot is one of advise, heal and balance");
    int status = collect(args, "add-scram", o->scram, &o->scram_count);
    status = status ? status : collect(args, "feature", o->features, &o->features_count);
    return status ? status : format_config_options(args, o);
}

static int run_format(struct args *args)
{
    struct format_options o;
    int status = read_options(args, &o);
    return status ? status : (int)format_run(&o);
}

static int run_info(struct args *args)
{
    struct format_options o;
    int status = read_options(args, &o);
    return status ? status : (int)format_info(&o);
}

static int run_random_uuid(struct args *args)
{
    char text[UUID_TEXT_BYTES];
    uuid_format(format_random_uuid(NULL), text);
    puts(text);
    return FORMAT_OK;
}

static const struct format_command format = {
    .args = {.name = "format",
             .purpose = "format the node's directories",
             .options = format_options,
             .example = "kraft-format --config server.properties --cluster-id $(kraft-format random-uuid) "
                        "--standalone"},
    .run = run_format};
static const struct format_command info = {
    .args = {.name = "info",
             .purpose = "show the ids stored in the node's directories",
             .options = info_options,
             .unlisted = format_options},
    .run = run_info};
static const struct format_command random_uuid = {
    .args = {.name = "random-uuid", .purpose = "print a new cluster or directory id"},
    .run = run_random_uuid};

// In the order of --help.
static const struct format_command *const commands[] = {
    &format,
    &info,
    &format_identify_command,
    &format_reclaim_command,
    &adopt_command,
    &format_recover_command,
    &format_rejoin_command,
    &format_abandon_command,
    &format_restore_command,
    &format_export_command,
    &random_uuid,
};
#define COMMANDS_COUNT (sizeof commands / sizeof commands[0])

int main(int argc, char **argv)
{
    const struct args_command *listed[COMMANDS_COUNT + 1] = {NULL};
    for (size_t i = 0; i < COMMANDS_COUNT; i++)
        listed[i] = &commands[i]->args;
    const struct args_program program = {
        .name = "kraft-format",
        .purpose = "prepare a node's directories before its first start",
        .commands = listed,
        .implied = &format.args,
        .footer = "Exit status: 0 success, 1 refused, 2 bad command line, 3 I/O error.",
    };
    struct args args;
    terminal_guard();
    int status = args_parse(&args, &program, argc, argv);
    for (size_t i = 0; status == ARGS_RUN && i < COMMANDS_COUNT; i++) {
        if (args.command == listed[i])
            return commands[i]->run(&args);
    }
    return status;
}
