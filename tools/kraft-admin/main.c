// SPDX-License-Identifier: Apache-2.0
// kraft-admin: looks at a running cluster and changes it.
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/completion.h"
#include "tools/kraft-admin/session/habits.h"

// The commands of each folder. A row without a name ends each table.
extern const struct admin_verb profiles_verbs[];
extern const struct admin_verb health_verbs[], cluster_verbs[], diagnostics_verbs[];
extern const struct admin_verb topics_verbs[], partitions_verbs[], configs_verbs[];
extern const struct admin_verb produce_verbs[], consume_verbs[];
extern const struct admin_verb apply_verbs[], backup_verbs[];
extern const struct admin_verb groups_verbs[], txn_verbs[], clients_verbs[];
extern const struct admin_verb users_verbs[], tokens_verbs[], acls_verbs[], quotas_verbs[];
extern const struct admin_verb brokers_verbs[], roll_verbs[], rebalance_verbs[], explain_verbs[],
    partitions_move_verbs[], verify_verbs[], give_up_verbs[], autopilot_verbs[];
extern const struct admin_verb log_dirs_drain_verbs[], log_dirs_retry_verbs[], log_dirs_remove_verbs[],
    tier_status_verbs[], tier_check_verbs[], tier_restore_verbs[], tier_adopt_verbs[], cleanup_verbs[],
    replay_verbs[], losses_verbs[], restores_verbs[];
extern const struct admin_verb mirror_status_verbs[], mirror_verbs[], mirror_promote_verbs[],
    mirror_reverse_verbs[];
extern const struct admin_verb mirror_recopy_verbs[], mirror_drill_verbs[];
extern const struct admin_verb features_verbs[], quorum_verbs[], quorum_backup_verbs[], migrate_verbs[];
extern const struct admin_verb bench_verbs[];
extern const struct admin_verb history_verbs[];

static const struct admin_verb *const groups[] = {health_verbs,
                                                  cluster_verbs,
                                                  brokers_verbs,
                                                  roll_verbs,
                                                  rebalance_verbs,
                                                  explain_verbs,
                                                  partitions_move_verbs,
                                                  topics_verbs,
                                                  partitions_verbs,
                                                  verify_verbs,
                                                  give_up_verbs,
                                                  log_dirs_drain_verbs,
                                                  log_dirs_retry_verbs,
                                                  tier_status_verbs,
                                                  tier_check_verbs,
                                                  tier_restore_verbs,
                                                  tier_adopt_verbs,
                                                  backup_verbs,
                                                  cleanup_verbs,
                                                  groups_verbs,
                                                  txn_verbs,
                                                  clients_verbs,
                                                  configs_verbs,
                                                  users_verbs,
                                                  tokens_verbs,
                                                  acls_verbs,
                                                  quotas_verbs,
                                                  apply_verbs,
                                                  features_verbs,
                                                  quorum_verbs,
                                                  quorum_backup_verbs,
                                                  migrate_verbs,
                                                  mirror_status_verbs,
                                                  mirror_verbs,
                                                  mirror_recopy_verbs,
                                                  mirror_promote_verbs,
                                                  mirror_reverse_verbs,
                                                  mirror_drill_verbs,
                                                  produce_verbs,
                                                  consume_verbs,
                                                  history_verbs,
                                                  bench_verbs,
                                                  diagnostics_verbs,
                                                  profiles_verbs,
                                                  autopilot_verbs};
#define GROUPS (sizeof(groups) / sizeof(groups[0]))

// What the history has replaced.
static const struct admin_verb *const replaced[] = {losses_verbs, restores_verbs, log_dirs_remove_verbs,
                                                    replay_verbs};

#define VERBS_MAX 128

static const struct args_option common_options[] = {
    {"bootstrap-server,b", "HOST[:PORT]",
     "brokers to contact, separated by commas (default: $KRAFT_BOOTSTRAP_SERVER, bootstrap.servers of the "
     "client properties, or localhost:9092)"},
    {"profile,P", "NAME", "use the cluster and login in ~/.config/kraft/NAME.conf (default: $KRAFT_PROFILE)"},
    {"command-config,F", "FILE", "Java or librdkafka client properties (default: $KRAFT_COMMAND_CONFIG)"},
    {"output,o", "table|json", "output format (default: table)"},
    {"timeout", "SECONDS", "how long to wait for a response (default: 30)"},
    {"retry-connect", "SECONDS", "how long to wait for a cluster that is still starting (default: 0)"},
    {"client-id", "NAME", "client id sent to the brokers (default: kraft-admin)"},
    {0},
};

// No command may have two options that share a letter.
static const char *const letters[] = {"compression,z",
                                      "config,c",
                                      "exit-eof,e",
                                      "format,f",
                                      "group,g",
                                      "header,H",
                                      "key,k",
                                      "max-messages,n",
                                      "partition,p",
                                      "partitions,p",
                                      "quiet,q",
                                      "regex,r",
                                      "replication-factor,r",
                                      "topic,t",
                                      "user,u",
                                      "wait,w",
                                      "yes,y",
                                      NULL};
// They say what is changed, who gets access or which records are skipped.
static const char *const decisive[] = {"broker",    "by-duration", "credentials", "owner",
                                       "partition", "pattern",     "permission",  "shift-by",
                                       "to",        "to-datetime", "to-offset",   NULL};

static const struct args_section sections[] = {
    {"Cluster", "health,cluster,diagnostics,profiles"},
    {"Topics and records", "topics list,topics describe,topics create,topics alter,topics "
                           "delete,topics,produce,consume,configs,apply,export,backup"},
    {"Groups and transactions", "groups,txn,clients"},
    {"Mistakes and losses", "history,undo,accept"},
    {"Access", "users,tokens,acls,quotas"},
    {"Brokers and replicas",
     "brokers list,brokers describe,brokers,brokers unregister,rebalance,autopilot,partitions"},
    {"Storage", "log-dirs,tier,cleanup"},
    {"Mirrors of other clusters", "mirror create,mirror status,mirror promote,mirror reverse,mirror"},
    {"Controllers and upgrades", "quorum describe,quorum,features,apis,migrate"},
    {"Benchmarks", "bench"},
    {0},
};

// Mostly the spellings of rpk.
static const struct args_alias aliases[] = {
    {"acls add", "acls create", NULL},
    {"acls add", "security acls create", NULL},
    {"acls list", "acls ls", NULL},
    {"acls list", "security acls list", NULL},
    {"acls remove", "acls delete", NULL},
    {"acls remove", "security acls delete", NULL},
    {"autopilot", "autopilot status", NULL},
    {"brokers list", "brokers ls", NULL},
    {"cluster", "cluster info", NULL},
    {"cluster", "cluster metadata", NULL},
    {"cluster", "cluster status", NULL},
    {"consume", "topics consume", NULL},
    {"diagnostics", "debug bundle", NULL},
    {"groups delete", "groups rm", NULL},
    {"groups delete-offsets", "groups offset-delete", NULL},
    {"groups list", "groups ls", NULL},
    {"groups reset-offsets", "groups seek", NULL},
    {"health", "cluster health", NULL},
    {"log-dirs", "cluster logdirs describe", NULL},
    {"mirror status", "mirror describe", NULL},
    {"mirror status", "mirror list", NULL},
    {"produce", "topics produce", NULL},
    {"profiles list", "profiles ls", NULL},
    {"topics alter", "topics alter-config", NULL},
    {"topics delete", "topics rm", NULL},
    {"topics list", "topics ls", NULL},
    {"users delete", "security users delete", NULL},
    {"users list", "security users list", NULL},
    {"users list", "users ls", NULL},
    // The verbs that other nouns have.
    {"autopilot", "autopilot describe", NULL},
    {"cluster", "cluster describe", NULL},
    {"log-dirs", "log-dirs list", NULL},
    {"log-dirs", "log-dirs ls", NULL},
    {"log-dirs", "log-dirs describe", NULL},
    {"log-dirs", "log-dirs status", NULL},
    {"history", "history list", NULL},
    {"quorum describe", "quorum status", NULL},
    {"quorum describe", "quorum list", NULL},
    {"features describe", "features list", NULL},
    {"features describe", "features status", NULL},
    {"configs describe", "configs list", NULL},
    {"tier status", "tier describe", NULL},
    {"brokers list", "brokers status", NULL},
    {"quotas list", "quotas ls", NULL},
    {"acls list", "acls describe", NULL},
    {"users list", "users describe", NULL},
    {"tokens list", "tokens describe", NULL},
    {"tokens list", "tokens ls", NULL},
    {"txn list", "txn ls", NULL},
    {"clients list", "clients ls", NULL},
    {"backup list", "backup ls", NULL},
    {"quotas remove", "quotas delete", NULL},
    {"quotas remove", "quotas rm", NULL},
    {"users delete", "users remove", NULL},
    {"users delete", "users rm", NULL},
    {"acls remove", "acls rm", NULL},
    {"topics delete", "topics remove", NULL},
    {"groups delete", "groups remove", NULL},
    {"mirror delete", "mirror remove", NULL},
    {"mirror delete", "mirror rm", NULL},
    {"quorum remove", "quorum delete", NULL},
    {"quotas set", "quotas alter", NULL},
    {"rebalance", "rebalance plan", "plan"},
    {"rebalance", "rebalance execute", "execute"},
    {"rebalance", "rebalance status", "status"},
    {"rebalance", "rebalance pause", "pause"},
    {"rebalance", "rebalance resume", "resume"},
    {"rebalance", "rebalance cancel", "cancel"},
    // Options.
    {NULL, "--brokers", "bootstrap-server"},
    {NULL, "--no-confirm", "yes"},
    {NULL, "--replicas", "replication-factor"},
    {"configs alter", "--config", "set"},
    {"configs alter", "--delete-config", "delete"},
    {"consume", "--num", "max-messages"},
    {"consume", "--read-committed", "committed"},
    {"groups alter", "--delete", "delete-config"},
    {"groups alter", "--set", "config"},
    {"groups reset-offsets", "--topics", "topic"},
    {"topics alter", "--delete", "delete-config"},
    {"topics alter", "--set", "config"},
    {"topics create", "--set", "config"},
    {"topics create", "--topic-config", "config"},
    {0},
};

static const struct args_command *const *commands_of(const struct admin_verb *const *tables, size_t count,
                                                     struct arena *arena)
{
    const struct args_command **commands =
        (const struct args_command **)arena_zalloc(arena, (VERBS_MAX + 1) * sizeof(struct args_command *));
    for (size_t g = 0, filled = 0; g < count; g++)
        for (const struct admin_verb *v = tables[g]; v->run && filled < VERBS_MAX; v++)
            commands[filled++] = habits_add(v, arena);
    return commands;
}

int main(int argc, char **argv)
{
    struct arena tables;
    arena_init(&tables);
    const struct args_program program = {
        .name = "kraft-admin",
        .purpose = "inspect and change a running cluster",
        .commands = commands_of(groups, GROUPS, &tables),
        .unlisted = commands_of(replaced, sizeof replaced / sizeof replaced[0], &tables),
        .options = common_options,
        .letters = letters,
        .decisive = decisive,
        .sections = sections,
        .aliases = aliases,
        .complete = admin_complete,
        .footer =
            "The first word of a command may be singular, as in 'topic list'. Values for SECONDS, MS and "
            "BYTES may have a unit, such as 7d or 50MB. In place of a FILE, - means standard input or "
            "output.\n"
            "Exit status: 0 success, 1 refused by the cluster, 2 bad command line, 3 no server reachable.",
    };
    struct args args;
    terminal_guard();
    int status = args_parse(&args, &program, argc, argv);
    if (status == ARGS_RUN)
        status = admin_run(&args);
    arena_fini(&tables);
    return status;
}
