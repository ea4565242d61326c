// SPDX-License-Identifier: Apache-2.0
// kraft-admin diagnostics: collects the answers of the commands that only read into one JSON document.
#include <stdlib.h>

#include "core/base/version.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/text/capture.h"

#define WORDS_MAX 8 // of a command line below

static const char *const commands[] = {"health",
                                       "cluster",
                                       "quorum describe",
                                       "features describe",
                                       "brokers list",
                                       "log-dirs",
                                       "topics describe",
                                       "topics list --internal --size",
                                       "groups list",
                                       "txn list",
                                       "rebalance --status",
                                       "tier status",
                                       "quotas list",
                                       "configs describe --all-brokers"};

// Runs a command line on the session of `a`.
static int run_command(struct admin *a, const char *line)
{
    char *argv[WORDS_MAX + 1] = {0};
    int argc = 0;
    for (char *rest = arena_printf(&a->arena, "kraft-admin %s", line); rest && argc < WORDS_MAX;)
        argv[argc++] = strsep(&rest, " ");
    struct admin part = {.json = true,
                         .client = a->client,
                         .session = a->session,
                         .timeout_ms = a->timeout_ms,
                         .patient = a->patient,
                         .impatient = !a->patient,
                         .majority_lost = a->majority_lost};
    if (args_parse(&part.args, a->args.program, argc, argv) != ARGS_RUN)
        return ADMIN_USAGE;
    part.verb = part.args.command->name;
    arena_init(&part.arena);
    int status = admin_report(&part, admin_connect(&part, ADMIN_NEEDED));
    if (status == ADMIN_OK)
        status = ((const struct admin_verb *)part.args.command)->run(&part);
    a->client = part.client;
    a->majority_lost = part.majority_lost;
    json_decref(part.names);
    arena_fini(&part.arena);
    return status;
}

static void collect(struct admin *a, const char *line, json_t *answers)
{
    struct capture output;
    struct capture messages;
    capture_begin(&output, &stdout);
    capture_begin(&messages, &stderr);
    int status = run_command(a, line);
    capture_end(&messages, &stderr);
    capture_end(&output, &stdout);
    json_object_set_new(answers, line,
                        json_pack("{s:i, s:o?, s:o}", "status", status, "answer",
                                  json_loads(output.text, JSON_ALLOW_NUL, NULL), "messages",
                                  admin_text(slice_str(messages.text))));
    free(output.text);
    free(messages.text);
}

static int diagnostics(struct admin *a)
{
    json_t *answers = json_object();
    if (!a->patient) // for all the commands
        a->client->opts.dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        collect(a, commands[i], answers);
    const json_t *brokers = json_object_get(json_object_get(answers, "brokers list"), "answer");
    for (size_t i = 0; i < json_array_size(brokers); i++)
        collect(a,
                arena_printf(&a->arena, "configs describe --broker %lld",
                             field_number(json_array_get(brokers, i), "broker")),
                answers);
    return admin_print_json(json_pack("{s:s, s:I, s:o}", "version", KRAFT_VERSION, "time_ms",
                                      (json_int_t)group_wall_ms(), "commands", answers));
}

const struct admin_verb diagnostics_verbs[] = {
    {{.name = "diagnostics",
      .purpose = "print the state of the cluster as JSON, for a bug report",
      .details = "It has the status, answer and messages of each command that only reads. It names hosts, "
                 "topics, groups and "
                 "users, but has no records, passwords or log files.",
      .example = "kraft-admin diagnostics > diagnostics.json"},
     diagnostics},
    {.run = NULL},
};
