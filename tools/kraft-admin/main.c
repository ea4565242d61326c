// SPDX-License-Identifier: Apache-2.0
// kraft-admin: looks at a running cluster and changes it.
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/completion.h"
#include "tools/kraft-admin/session/admin.h"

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
static const struct args_command *const unlisted[] = {&losses_verbs[0].command,
                                                      &losses_verbs[1].command,
                                                      &restores_verbs[0].command,
                                                      &restores_verbs[1].command,
                                                      &log_dirs_remove_verbs[0].command,
                                                      &replay_verbs[0].command,
                                                      NULL};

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
        .unlisted = unlisted,
        .options = common_options,
        .letters = letters,
        .decisive = decisive,
        .sections = sections,
        .aliases = aliases,
        .complete = admin_complete,
        .footer =
            "Nouns may be singular, as in 'topic list'. SECONDS, MS and BYTES take units, such as 7d or "
            "50MB. A FILE of - is standard input or output.\n"
            "Exit status: 0 success, 1 refused by the cluster, 2 bad command line, 3 no server reachable.",
    };
    struct args args;
    terminal_guard();
    int status = args_parse(&args, &program, argc, argv);
    return status == ARGS_RUN ? admin_run(&args) : status;
}
