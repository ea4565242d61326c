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
    {"num.io.threads", "by cores"},
    {"num.network.threads", "by cores"},
    {"num.recovery.threads.per.data.dir", "by cores"},
    {"num.replica.fetchers", "by load"},
    {"max.incremental.fetch.session.cache.slots", "by memory"},
    {"socket.listen.backlog.size", "the kernel's largest"},
    {"kraft.network.loops", "by cores"},
    {"remote.log.reader.threads", "`16`"},
    {"socket.receive.buffer.bytes", "the kernel's"},
    {"socket.send.buffer.bytes", "the kernel's"},
    {"offsets.topic.replication.factor", "up to 3"},
    {"share.coordinator.state.topic.replication.factor", "up to 3"},
    {"transaction.state.log.replication.factor", "up to 3"},
};

static const char intro[] =
    "# Configuration\n"
    "\n"
    "<!-- Generated from core/config: build/tools/config-manual > docs/reference/configuration.md -->\n"
    "\n"
    "Kraft reads Kafka's `server.properties` with Kafka's keys. Environment variables override the file,\n"
    "and `--override key=value` overrides both. `kraft-server --check-config FILE` validates the result.\n"
    "\n"
    "A key marked † can also [change at run time](#dynamic-configs), for the cluster or one broker, and one\n"
    "marked ‡ for one broker. Kafka 4 lacks `kraft.*`, `rsm.config.*`, `http.listener` and\n"
    "`leader.imbalance.per.broker.percentage`. Broker keys that only give the default of a\n"
    "[topic key](#topic-keys) or [group key](#group-keys) are listed with that key.\n";

static const char rules[] =
    "\n"
    "## The file and the environment\n"
    "\n"
    "The file uses Java's properties format: ISO-8859-1, with `\\uXXXX` for other characters. A UTF-8\n"
    "byte order mark and CRLF line endings are accepted. UTF-16 is refused.\n"
    "\n"
    "A variable's name is `KAFKA_` or `KRAFT_` followed by the key in upper case, with `_` for a dot,\n"
    "`__` for an underscore and `___` for a dash: `KAFKA_LOG_RETENTION_MS` sets `log.retention.ms`.\n"
    "`KRAFT_` wins if both are set. Within the names of a listener and a SASL mechanism, one `_` will do:\n"
    "`KAFKA_LISTENER_NAME_SSL_HOST_SSL_CLIENT_AUTH` sets `listener.name.ssl_host.ssl.client.auth`.\n"
    "\n"
    "A warning names each variable with these prefixes that sets no key. Exempt are those for the JVM, such\n"
    "as `KAFKA_HEAP_OPTS`, those for `kraft-admin`, Kubernetes' links to a Service, and those in "
    "`${env:NAME}`.\n"
    "\n"
    "An invalid value or a conflict between keys prevents startup. An unknown key, a key that Kafka 4.0\n"
    "removed, a key of a listener that the node lacks, a repeated key and a repeated list element cause a "
    "warning.\n"
    "\n"
    "Only one role acts on a key marked *Brokers* or *Controllers*. The defaults of topic and group keys "
    "are\n"
    "for brokers, except `unclean.leader.election.enable` and `min.insync.replicas`. A node without the "
    "role\n"
    "names such keys at startup and in `--check-config`, and so do `configs describe` and `configs alter`\n"
    "with `--broker`. Nodes can share a file nonetheless, and a value for `--all-brokers` reaches both "
    "roles.\n"
    "\n"
    "The keys `kraft.mirror.NAME.KEY` are the [credentials of "
    "mirrors](../prepare/mirroring.md#keep-a-standby).\n"
    "\n"
    "## Config providers\n"
    "\n"
    "With `config.providers=env,file,dir`, a value may contain these references:\n"
    "\n"
    "| reference | replaced by | Kafka class |\n"
    "|---|---|---|\n"
    "| `${env:NAME}` | an environment variable | `EnvVarConfigProvider` |\n"
    "| `${file:PATH:KEY}` | a key of another properties file | `FileConfigProvider` |\n"
    "| `${dir:PATH:NAME}` | the content of the file PATH/NAME | `DirectoryConfigProvider` |\n"
    "\n"
    "Any other alias needs the full class name in `config.providers.ALIAS.class`. Kraft honors the\n"
    "parameters `allowed.paths` and `allowlist.pattern` (a POSIX extended regular expression).\n"
    "References are resolved once, at startup, and never in dynamic configs. A reference that cannot be\n"
    "resolved prevents startup. One without a listed provider stays plain text, with a warning.\n"
    "\n"
    "## Host names and addresses\n"
    "\n"
    "| host in `listeners` | Kraft listens on | advertised by default |\n"
    "|---|---|---|\n"
    "| empty | all IPv4 and IPv6 addresses | the machine's fully qualified name |\n"
    "| `0.0.0.0` or `[::]` | all IPv4 and IPv6 addresses | a broker must set `advertised.listeners` |\n"
    "| a name | every local address of that name | the name |\n"
    "| an address | that address | the address |\n"
    "\n"
    "Nodes reach the voters of a static quorum at the addresses in `controller.quorum.voters`. Kraft\n"
    "resolves a name for each new connection and tries its addresses in turn. If a name does not\n"
    "resolve, the node logs a warning about every 30 seconds and keeps trying. That includes the names\n"
    "in `listeners`. For a Kubernetes StatefulSet, set `publishNotReadyAddresses: true` on the headless\n"
    "service, because pods must find each other before they can become ready.\n"
    "\n"
    "## Dynamic configs\n"
    "\n"
    "For a broker key, the first of these that is set applies: the broker's dynamic config, the cluster's\n"
    "dynamic default, the static configuration, the built-in default. A topic config overrides its\n"
    "broker key. For retention and roll times, milliseconds win over minutes, and minutes over hours.\n"
    "\n"
    "An unknown dynamic broker key is stored but has no effect. The active controller logs a warning,\n"
    "and DescribeConfigs hides the value. [Log levels](logging.md#log-levels) also change at run time.\n";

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
           kind == CONFIG_KIND_BROKER ? "| key | default | meaning |\n|---|---|---|\n"
                                      : "| key | default | broker's key | meaning |\n|---|---|---|---|\n");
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
        fputs(" *Controllers.*", stdout);
    } else if (k->flags & CONFIG_BROKER_ONLY) {
        fputs(" *Brokers.*", stdout);
    }
    if (k->valid) {
        printf(" `%s`", k->valid);
    } else if (!k->value && k->type != CONFIG_STRING) { // elsewhere the default shows the type
        printf(" (%s)", types[k->type]);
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
    puts("\nListeners are open to everyone until you [secure them](../secure/security.md).");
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
        "\n## Accepted keys without effect\n\nKraft validates, stores and describes these keys but does "
        "not act on them. At startup a node logs\nwhich of them it was given, as `known keys without effect "
        "in this release`.\n",
        stdout);
    print_idle(CONFIG_KIND_BROKER, "Node");
    print_idle(CONFIG_KIND_TOPIC, "Topic");
    print_idle(CONFIG_KIND_GROUP, "Group");
    print_idle(CONFIG_KIND_CLIENT_METRICS, "Client metrics");
    return 0;
}
