// SPDX-License-Identifier: Apache-2.0
// Prints docs/configuration.md from the table of keys, so that manual and server never disagree.
#include <stdio.h>
#include <string.h>

#include "core/config/key.h"

static const char *const types[] = {"",     "boolean", "string", "int",   "short",
                                    "long", "double",  "list",   "class", "password"};
static const char *const dynamics[] = {"file only", "one broker", "cluster or one broker"};

static const char intro[] =
    "# Configuration\n"
    "\n"
    "<!-- Generated from core/config: build/tools/config-manual > docs/configuration.md -->\n"
    "\n"
    "Kraft reads Kafka's `server.properties` with Kafka's keys. Environment variables override the file,\n"
    "and `--override key=value` overrides both. `kraft-server --check-config FILE` validates the result.\n"
    "\n"
    "Listeners are open to everyone until you [secure them](security.md).\n"
    "\n"
    "## The file and the environment\n"
    "\n"
    "The file uses Java's properties format: ISO-8859-1, with `\\uXXXX` for other characters. A UTF-8\n"
    "byte order mark and CRLF line endings are accepted. UTF-16 is refused.\n"
    "\n"
    "A variable's name is `KAFKA_` or `KRAFT_` followed by the key in upper case, with `_` for a dot,\n"
    "`__` for an underscore and `___` for a dash: `KAFKA_LOG_RETENTION_MS` sets `log.retention.ms`.\n"
    "`KRAFT_` wins if both are set. Variables of Kafka's scripts, such as `KAFKA_HEAP_OPTS`, are ignored.\n"
    "\n"
    "An invalid value or a conflict between keys prevents startup. An unknown key, a key that Kafka 4.0\n"
    "removed, a repeated key and a repeated list element cause a warning.\n"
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
    "resolved prevents startup.\n"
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
    "and DescribeConfigs hides the value. [Log levels](tools.md#log-levels) also change at run time.\n";

static void print_value(const char *value)
{
    if (!value) {
        fputs("-", stdout);
    } else if (!*value) {
        fputs("empty", stdout);
    } else if (strcmp(value, "9223372036854775807") == 0) {
        fputs("no limit", stdout);
    } else {
        printf("`%s`", value);
    }
}

// Kafka marks its dynamic-only keys, such as the throttle rates, as internal too. Users need those.
static bool is_listed(const struct config_key *k)
{
    bool settable = k->kind == CONFIG_KIND_BROKER && k->dynamic != CONFIG_READ_ONLY;
    return (k->flags & CONFIG_OBEYED) && (settable || !(k->flags & CONFIG_INTERNAL));
}

static void print_obeyed(enum config_kind kind, const char *title)
{
    bool broker = kind == CONFIG_KIND_BROKER;
    printf("\n## %s\n\n| key | type | default | allowed | %s | meaning |\n|---|---|---|---|---|---|\n", title,
           broker ? "update mode" : "default from");
    for (const struct config_key *k = NULL; (k = config_key_next(kind, k));) {
        if (!is_listed(k)) {
            continue;
        }
        printf("| `%s` | %s | ", k->name, types[k->type]);
        if (k->flags & CONFIG_REQUIRED) {
            fputs("required", stdout);
        } else {
            print_value(k->value);
        }
        printf(" | %s | ", k->valid ? k->valid : "");
        if (broker) {
            fputs(dynamics[k->flags & (CONFIG_AT_START | CONFIG_FILE_WINS) ? CONFIG_READ_ONLY : k->dynamic],
                  stdout);
        }
        for (int b = 0; b < CONFIG_BROKER_KEYS_MAX && k->broker_keys[b]; b++) {
            printf("%s`%s`", b ? ", " : "", k->broker_keys[b]);
        }
        printf(" | %s%s |\n", k->doc, k->flags & CONFIG_OURS ? " Kafka 4 has no such key." : "");
    }
}

static void print_idle(enum config_kind kind, const char *title)
{
    const char *separator = "";
    printf("\n### %s\n\n", title);
    for (const struct config_key *k = NULL; (k = config_key_next(kind, k));) {
        if (!(k->flags & (CONFIG_OBEYED | CONFIG_INTERNAL))) {
            printf("%s`%s`", separator, k->name);
            separator = ",\n";
        }
    }
    puts("");
}

int main(void)
{
    fputs(intro, stdout);
    print_obeyed(CONFIG_KIND_BROKER, "Node keys");
    print_obeyed(CONFIG_KIND_TOPIC, "Topic keys");
    print_obeyed(CONFIG_KIND_GROUP, "Group keys");
    fputs("\n## Accepted keys without effect\n\nKraft validates, stores and describes these keys but does "
          "not act on them. At startup a node logs which of them it was given.\n",
          stdout);
    print_idle(CONFIG_KIND_BROKER, "Node");
    print_idle(CONFIG_KIND_TOPIC, "Topic");
    print_idle(CONFIG_KIND_GROUP, "Group");
    print_idle(CONFIG_KIND_CLIENT_METRICS, "Client metrics");
    return 0;
}
