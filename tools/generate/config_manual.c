// SPDX-License-Identifier: Apache-2.0
// Prints docs/reference/configuration.md from the table of keys, so that manual and server never disagree.
#include <stdio.h>
#include <string.h>

#include "core/config/key.h"
#include "core/config/table.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static const char *const types[] = {"",     "boolean", "string", "int",   "short",
                                    "long", "double",  "list",   "class", "password"};
static const char *const dynamics[] = {"", "‡", "†"};

static const char *const common[] = {
    "process.roles",
    "node.id",
    "listeners",
    "advertised.listeners",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "log.dirs",
    "broker.rack",
    "default.replication.factor",
    "min.insync.replicas",
    "num.partitions",
    "auto.create.topics.enable",
    "log.retention.hours",
    "http.listener",
    "kraft.memory.budget.bytes",
};

static const struct {
    const char *title;
    const struct config_table *table;
} subjects[] = {
    {"Node", &config__broker_node},
    {"Listeners and requests", &config__broker_listeners},
    {"Controller quorum", &config__broker_quorum},
    {"Logs", &config__broker_log},
    {"Replication and failover", &config__broker_replication},
    {"Consumer groups", &config__broker_groups},
    {"Share groups", &config__broker_share},
    {"Transactions", &config__broker_transactions},
    {"Security", &config__broker_security},
    {"Tiered storage", &config__broker_tiered},
    {"Object store", &config__broker_store},
    {"HTTP and metrics", &config__broker_http},
};

// Keys for which Kraft chooses a value when they are not set. Their table has Kafka's default, which
// DescribeConfigs reports.
static const struct {
    const char *name, *value;
} chosen[] = {
    {"num.io.threads", "depends on the cores"},
    {"num.network.threads", "depends on the cores"},
    {"num.recovery.threads.per.data.dir", "depends on the cores"},
    {"num.replica.fetchers", "depends on the load"},
    {"max.incremental.fetch.session.cache.slots", "depends on the memory"},
    {"socket.listen.backlog.size", "the kernel's limit"},
    {"kraft.network.loops", "depends on the cores"},
    {"remote.log.reader.threads", "`16`"},
    {"socket.receive.buffer.bytes", "chosen by the kernel"},
    {"socket.send.buffer.bytes", "chosen by the kernel"},
    {"group.share.delivery.count.limit", "none, or `5` with a dead-letter topic"},
    {"share.delivery.count.limit", "none, or `5` with a dead-letter topic"},
    {"default.replication.factor", "up to 3"},
    {"min.insync.replicas", "`2` from three replicas on, else `1`"},
    {"transaction.state.log.min.isr", "`2` from three replicas on"},
    {"share.coordinator.state.topic.min.isr", "`2` from three replicas on"},
    {"offsets.topic.replication.factor", "up to 3"},
    {"share.coordinator.state.topic.replication.factor", "up to 3"},
    {"transaction.state.log.replication.factor", "up to 3"},
};

static const char intro[] =
    "# Configuration\n"
    "\n"
    "<!-- Generated from core/config: build/tools/config-manual > docs/reference/configuration.md -->\n"
    "\n"
    "This page lists the config keys of nodes, topics and groups. A node reads its keys from a file in\n"
    "the format of Kafka's `server.properties`. Environment variables override the file, and the option\n"
    "`--override key=value` overrides both. To check a configuration without starting the node, run\n"
    "`kraft-server --check-config FILE`.\n"
    "\n"
    "Most keys are the same as in Kafka 4. Kraft adds `kraft.*`, `rsm.config.*`, `http.listener` and\n"
    "`leader.imbalance.per.broker.percentage`. The [glossary](glossary.md) defines Kraft's own terms,\n"
    "such as *autopilot*.\n"
    "\n"
    "The tables use these marks:\n"
    "\n"
    "- † means that you can [change the key at run time](#dynamic-configs), for the whole cluster or\n"
    "  for one broker.\n"
    "- ‡ means that you can change the key at run time, but only for one broker at a time.\n"
    "- *Brokers only* or *Controllers only* means that only nodes with that role use the key.\n"
    "\n"
    "Some broker keys only set the default of a topic key or a group key. You find those broker keys in\n"
    "the tables of [topic keys](#topic-keys) and [group keys](#group-keys).\n";

static const char sources[] =
    "\n"
    "## The file and the environment\n"
    "\n"
    "The config file has Java's properties format. Its encoding is ISO-8859-1, so write any other\n"
    "character as `\\uXXXX`. Kraft warns about a value that seems to be UTF-8. The file may have a byte\n"
    "order mark and CRLF line endings, and with such a mark it may also be in UTF-16.\n"
    "\n"
    "You can also set a key with an environment variable. For example, `KAFKA_LOG_RETENTION_MS` sets\n"
    "`log.retention.ms`. To get the name of the variable:\n"
    "\n"
    "1. Write the key in upper case.\n"
    "2. Replace each underscore with `__`, each dash with `___`, and each dot with `_`.\n"
    "3. Put `KAFKA_` or `KRAFT_` in front. If both variables are set, the `KRAFT_` variable applies.\n"
    "\n"
    "In the name of a listener or a SASL mechanism, you may also write a single `_` for an underscore\n"
    "or a dash. For example, `KAFKA_LISTENER_NAME_SSL_HOST_SSL_CLIENT_AUTH` sets\n"
    "`listener.name.ssl_host.ssl.client.auth`.\n"
    "\n"
    "To reveal typing mistakes, the node warns about each `KAFKA_` or `KRAFT_` variable that matches no\n"
    "key. Variables with another known purpose, such as `KAFKA_HEAP_OPTS`, cause no warning.\n"
    "\n"
    "A node does not start if a value is invalid, or if two keys contradict each other. In the\n"
    "following cases, the node starts but logs a warning:\n"
    "\n"
    "- A key is unknown, or was removed in Kafka 4.0.\n"
    "- A key configures a listener that the node does not have.\n"
    "- A key appears twice, or a list contains the same element twice.\n"
    "\n"
    "Brokers and controllers can share one config file, because each node ignores the keys that only\n"
    "the other role uses. The node lists those ignored keys at startup and in the output of\n"
    "`--check-config`. With `--broker`, `kraft-admin configs describe` and `kraft-admin configs alter`\n"
    "also point out keys that the node ignores. A value that you set with `--all-brokers` reaches both\n"
    "brokers and controllers.\n"
    "\n"
    "Only brokers use the keys that set defaults for topics and groups. The two exceptions are\n"
    "`unclean.leader.election.enable` and `min.insync.replicas`, which controllers use too.\n"
    "\n"
    "Keys of the form `kraft.mirror.NAME.KEY` hold the [credentials with which a mirror logs in to\n"
    "another cluster](../prepare/mirroring.md#keep-a-standby).\n";

static const char rules[] =
    "\n"
    "## Config providers\n"
    "\n"
    "A config provider lets you keep a value, such as a password, outside the config file. If you set\n"
    "`config.providers=env,file,dir`, a value may contain the following references:\n"
    "\n"
    "| Reference in a value | What replaces the reference | Kafka's class for this provider |\n"
    "|---|---|---|\n"
    "| `${env:NAME}` | The environment variable NAME | `EnvVarConfigProvider` |\n"
    "| `${file:PATH:KEY}` | The value of KEY in the properties file PATH | `FileConfigProvider` |\n"
    "| `${dir:PATH:NAME}` | The content of the file PATH/NAME | `DirectoryConfigProvider` |\n"
    "\n"
    "To use a provider under a name other than `env`, `file` or `dir`, put its full class name into\n"
    "`config.providers.ALIAS.class`. Kraft supports the provider parameters `allowed.paths` and\n"
    "`allowlist.pattern`. The value of `allowlist.pattern` is a POSIX extended regular expression.\n"
    "\n"
    "The node resolves references only once, at startup, and never resolves references in dynamic\n"
    "configs. If a reference cannot be resolved, the node does not start. If a reference names a\n"
    "provider that is not in `config.providers`, the node keeps the reference as plain text and logs a\n"
    "warning.\n"
    "\n"
    "## Host names and addresses\n"
    "\n"
    "The host that you give in `listeners` decides where the node listens. That host also decides which\n"
    "address the node advertises if `advertised.listeners` is not set.\n"
    "\n"
    "| Host in `listeners` | Where the node listens | What the node advertises by default |\n"
    "|---|---|---|\n"
    "| No host | On all IPv4 and IPv6 addresses | The fully qualified name of the machine |\n"
    "| `0.0.0.0` or `[::]` | On all IPv4 and IPv6 addresses | There is no default, so a broker must set "
    "`advertised.listeners`. |\n"
    "| A host name | On every local address that the host name resolves to | The same host name |\n"
    "| An IP address | On that IP address | The same IP address |\n"
    "\n"
    "In a static quorum, nodes connect to the controllers at the addresses in\n"
    "`controller.quorum.voters`.\n"
    "\n"
    "A node resolves a host name again for each new connection, and tries the resulting addresses one\n"
    "after the other. If a host name does not resolve, the node keeps trying, and logs a warning about\n"
    "every 30 seconds. The node also keeps trying to resolve the host names in its own `listeners`.\n"
    "\n"
    "In a Kubernetes StatefulSet, the pods must find each other before they can become ready. So set\n"
    "`publishNotReadyAddresses: true` on the headless service.\n"
    "\n"
    "## Dynamic configs\n"
    "\n"
    "A dynamic config is a value that you set while the cluster runs, for example with `kraft-admin\n"
    "configs alter`. A broker key can therefore have a value in several places. The broker uses the\n"
    "first value that it finds in this order:\n"
    "\n"
    "1. The dynamic config of this broker\n"
    "2. The dynamic default for all brokers in the cluster\n"
    "3. The config file, the environment variables and `--override`\n"
    "4. The built-in default\n"
    "\n"
    "If a topic has its own value for a key, that value overrides the broker's default. The retention\n"
    "time and the segment roll time have broker keys in several units. If you set more than one of\n"
    "these keys, the key with the smallest unit applies.\n"
    "\n"
    "If you set an unknown broker key dynamically, the cluster stores the key but does not use it. The\n"
    "active controller logs a warning about the unknown key, and DescribeConfigs hides its value.\n"
    "\n"
    "You can also [change log levels](logging.md#log-levels) at run time.\n";

static const struct config_key *broker_key(const char *name)
{
    return config_find(CONFIG_KIND_BROKER, slice_str(name));
}

static bool same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

// The broker key that differs from this topic or group key only by its name; NULL if there is none.
static const struct config_key *twin_of(const struct config_key *k)
{
    const struct config_key *b =
        k->broker_keys[0] && !k->broker_keys[1] ? broker_key(k->broker_keys[0]) : NULL;
    return b && same_text(b->value, k->value) && same_text(b->valid, k->valid) ? b : NULL;
}

static bool is_twin_in(const struct config_table *table, const struct config_key *broker)
{
    for (size_t i = 0; i < table->count; i++) {
        if ((table->keys[i].flags & CONFIG_OBEYED) && twin_of(&table->keys[i]) == broker) {
            return true;
        }
    }
    return false;
}

// Kafka marks its dynamic-only keys, such as the throttle rates, as internal too. Users need those.
static bool is_listed(const struct config_key *k)
{
    bool settable = k->kind == CONFIG_KIND_BROKER && k->dynamic != CONFIG_READ_ONLY;
    return (k->flags & CONFIG_OBEYED) &&
           (settable || (k->flags & CONFIG_OURS) || !(k->flags & CONFIG_INTERNAL)) &&
           !is_twin_in(&config__topic, k) && !is_twin_in(&config__group, k);
}

static void print_name(const struct config_key *k)
{
    bool dynamic = k->kind == CONFIG_KIND_BROKER && !(k->flags & (CONFIG_AT_START | CONFIG_FILE_WINS));
    printf("`%s`%s", k->name, dynamic ? dynamics[k->dynamic] : "");
}

static void print_default(const struct config_key *k)
{
    for (size_t i = 0; i < COUNT(chosen); i++) {
        if (strcmp(k->name, chosen[i].name) == 0) {
            fputs(chosen[i].value, stdout);
            return;
        }
    }
    if (k->flags & CONFIG_REQUIRED) {
        fputs("required", stdout);
    } else if (!k->value || !*k->value) {
        fputs(k->value ? "empty" : "unset", stdout);
    } else if (same_text(k->value, "9223372036854775807") || same_text(k->value, "2147483647") ||
               same_text(k->value, "1.7976931348623157E308")) {
        fputs("unlimited", stdout);
    } else {
        printf("`%s`", k->value);
    }
}

static void print_heading(const char *title, enum config_kind kind)
{
    printf("\n## %s\n\n%s", title,
           kind == CONFIG_KIND_BROKER
               ? "| Key | Default | Meaning |\n|---|---|---|\n"
               : "| Key | Default | Broker key that sets the default | Meaning |\n|---|---|---|---|\n");
}

// Kraft does not enforce the first two rules, and the descriptions put the third into words.
static bool is_needless(const char *valid)
{
    return same_text(valid, "non-empty list") || same_text(valid, "non-null string") ||
           same_text(valid, "[partitionId]:[brokerId],[partitionId]:[brokerId],...");
}

// Puts Kafka's notation for numbers, "[1,...]" or "[1,...,9]", into words.
static void print_valid(const char *valid)
{
    char low[32], high[32];
    int end = 0;
    if (sscanf(valid, "[%31[^,],...,%31[^]]]%n", low, high, &end) == 2 && end > 0) {
        printf(" Valid values: %s to %s%s.", low, high, valid + end);
    } else if (sscanf(valid, "[%31[^,],...]%n", low, &end) == 1 && end > 0) {
        printf(" Valid values: %s or more%s.", low, valid + end);
    } else {
        printf(" Valid values: `%s`.", valid);
    }
}

static void print_row(const struct config_key *k)
{
    const struct config_key *twin = k->kind == CONFIG_KIND_GROUP ? twin_of(k) : NULL;
    fputs("| ", stdout);
    print_name(k);
    fputs(" | ", stdout);
    print_default(k);
    if (k->kind != CONFIG_KIND_BROKER) {
        fputs(" |", stdout);
        for (int b = 0; b < CONFIG_BROKER_KEYS_MAX && k->broker_keys[b]; b++) {
            fputs(b ? ", " : " ", stdout);
            print_name(broker_key(k->broker_keys[b]));
        }
    }
    printf(" | %s", (twin ? twin : k)->doc);
    if (k->flags & CONFIG_CONTROLLER_ONLY) {
        fputs(" *Controllers only.*", stdout);
    } else if (k->flags & CONFIG_BROKER_ONLY) {
        fputs(" *Brokers only.*", stdout);
    }
    if (k->valid && !is_needless(k->valid)) {
        print_valid(k->valid);
    } else if (!k->value && k->type != CONFIG_STRING) { // elsewhere the default shows the type
        printf(" Type: %s.", types[k->type]);
    }
    puts(" |");
}

static void print_table(const char *title, const struct config_table *table)
{
    print_heading(title, table->keys[0].kind);
    for (size_t i = 0; i < table->count; i++) {
        if (is_listed(&table->keys[i])) {
            print_row(&table->keys[i]);
        }
    }
}

static void print_idle(enum config_kind kind, const char *title)
{
    bool any = false;
    for (const struct config_key *k = NULL; (k = config_key_next(kind, k));) {
        if (!(k->flags & (CONFIG_OBEYED | CONFIG_INTERNAL))) {
            if (!any) {
                printf("\n**%s:**", title);
            }
            printf("%s\n`%s`", any ? "," : "", k->name);
            any = true;
        }
    }
    fputs(any ? "\n" : "", stdout);
}

int main(void)
{
    fputs(intro, stdout);
    print_heading("Keys that most clusters set", CONFIG_KIND_BROKER);
    for (size_t i = 0; i < COUNT(common); i++) {
        print_row(broker_key(common[i]));
    }
    puts("\nAnybody who can reach a listener can use it until you [secure the "
         "cluster](../secure/security.md).");
    fputs(sources, stdout);
    fputs(rules, stdout);
    size_t covered = 0;
    for (size_t i = 0; i < COUNT(subjects); i++) {
        print_table(subjects[i].title, subjects[i].table);
        covered += subjects[i].table->count;
    }
    if (covered != config_key_count(CONFIG_KIND_BROKER)) {
        fputs("config-manual: a table of broker keys is missing from subjects[]\n", stderr);
        return 1;
    }
    print_table("Topic keys", &config__topic);
    print_table("Group keys", &config__group);
    fputs(
        "\n"
        "## Accepted keys without effect\n"
        "\n"
        "Kraft accepts the following keys of Kafka, so that existing config files and tools keep working.\n"
        "Kraft validates and stores their values, but the values have no effect. If a node's configuration\n"
        "sets any of these keys, the node lists them at startup in the log line `known keys without effect\n"
        "in this release`.\n",
        stdout);
    print_idle(CONFIG_KIND_BROKER, "Node");
    print_idle(CONFIG_KIND_TOPIC, "Topic");
    print_idle(CONFIG_KIND_GROUP, "Group");
    print_idle(CONFIG_KIND_CLIENT_METRICS, "Client metrics");
    return 0;
}
