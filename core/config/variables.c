// SPDX-License-Identifier: Apache-2.0
// Turns KAFKA_ and KRAFT_ variables into entries. Only those listed as harmless make none, so that the check
// of the keys names every other variable without an effect.
#include "core/config/variables.h"

#include <ctype.h>

#include "core/base/strbuf.h"
#include "core/config/java_options.h"
#include "core/config/key.h"
#include "core/config/listener_keys.h"
#include "core/config/mirror_config.h"
#include "core/config/store_config.h"

#define PREFIX_BYTES 6 // of KAFKA_ and of KRAFT_

static const char *const harmless[] = {
    // for the JVM, Kafka's scripts and other images
    "KAFKA_CLUSTER_ID", "KAFKA_DEBUG", "KAFKA_ENABLE_KRAFT", "KAFKA_GC_LOG_OPTS", "KAFKA_HEAP_OPTS",
    "KAFKA_HOME", "KAFKA_JMX_*", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_LOG4J_*", "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_VERSION",
    // for Kraft's other programs, its deployment files and its tests
    "KRAFT_BOOTSTRAP_SERVER", "KRAFT_COMMAND_CONFIG", "KRAFT_HEALTH_PROPERTIES", "KRAFT_PROFILE",
    "KRAFT_HOST", "KRAFT_SECRETS", "KRAFT_BUILD", "KRAFT_KEEP", "KRAFT_SEED", "KRAFT_SHARED", "KRAFT_*TOOLS",
    // from Kubernetes and Docker's links, for a service whose name starts with kafka or kraft
    "*_SERVICE_HOST", "*_SERVICE_PORT", "*_SERVICE_PORT_*", "*_PORT_*_TCP*", "*_PORT_*_UDP*",
    "*_PORT_*_SCTP*"};

struct variable {
    const char *name, *value;
    struct slice key; // as the name spells it
};

// A '*' in the pattern stands for any text.
static bool matches(const char *pattern, const char *text)
{
    const char *after_star = NULL, *resume = NULL;
    while (*text) {
        if (*pattern == '*') {
            after_star = ++pattern;
            resume = text;
        } else if (*pattern == *text) {
            pattern++;
            text++;
        } else if (after_star) {
            pattern = after_star;
            text = ++resume;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

// A service's link also has NAME_PORT, which only its value tells from the old key `port`.
static bool is_harmless(const struct variable *var)
{
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        if (matches(harmless[i], var->name))
            return true;
    return matches("*_PORT", var->name) &&
           (matches("tcp://*", var->value) || matches("udp://*", var->value) ||
            matches("sctp://*", var->value));
}

// As in ${env:KAFKA_PASSWORD}, by which another setting takes the variable's value.
static bool is_referred_to(const struct config_values *v, char *const *environment, const char *name,
                           struct arena *arena)
{
    const char *reference = arena_printf(arena, ":%s}", name);
    for (size_t i = 0; i < v->count; i++)
        if (strstr((const char *)v->items[i]->value.data, reference))
            return true;
    for (size_t i = 0; environment[i]; i++)
        if (strstr(environment[i], reference))
            return true;
    return false;
}

// Keys of the store and of mirrors are checked by their own readers.
static bool is_read(struct slice key)
{
    return config_find(CONFIG_KIND_BROKER, key) || config_is_provider_setting(key) ||
           store_config_covers(key) || mirror_config_covers(key);
}

// LOG_RETENTION_MS is log.retention.ms; "__" is '_' and "___" is '-'. KRAFT_NETWORK_LOOPS is
// kraft.network.loops.
static struct slice key_of_variable(const char *name, struct arena *arena)
{
    char *key = arena_zalloc(arena, strlen(name));
    size_t len = 0;
    for (const char *at = name + PREFIX_BYTES; *at;) {
        size_t run = strspn(at, "_") < 3 ? strspn(at, "_") : 3;
        key[len++] = (char)(run == 0 ? tolower((unsigned char)*at) : "._-"[run - 1]);
        at += run == 0 ? 1 : run;
    }
    struct slice own = slice_str(arena_printf(arena, "kraft.%s", key));
    bool is_own =
        matches("KRAFT_*", name) && !config_find(CONFIG_KIND_BROKER, slice_str(key)) && is_read(own);
    return is_own ? own : slice_str(key);
}

// The value of an unknown variable may be a secret, so it is not kept.
static void set_from_variable(struct config_values *v, struct slice key, const struct variable *var)
{
    const struct config_entry *given = config_values_find(v, key);
    if (given && given->origin == CONFIG_FROM_OVERRIDE)
        return;
    config_values_set(v, key, slice_str(is_read(key) || config_removed(key) ? var->value : ""),
                      CONFIG_FROM_ENVIRONMENT, 0);
    struct config_entry *e = hmap_get(&v->by_key, key);
    e->variable = arena_printf(&v->arena, "%s", var->name);
}

// The order in which variables are read. Those of listeners come last because they need the listeners' names.
enum spelling_kind { GENERAL, LISTENER_EXACT, LISTENER_LOOSE };

static void add_listener_variable(struct config_values *v, const struct variable *var,
                                  enum spelling_kind kind, struct arena *arena)
{
    struct slice meant = slice_str(listener_key_meant(v, var->key, arena));
    bool loose = meant.len > 0 && !slice_equal(meant, var->key);
    if (loose != (kind == LISTENER_LOOSE))
        return;
    // If another spelling has given the key another value, this variable keeps its own key and is reported.
    const struct config_entry *given = loose ? config_values_find(v, meant) : NULL;
    bool overruled = given && given->variable && strncmp(given->variable, var->name, PREFIX_BYTES) == 0 &&
                     !slice_equal_str(given->value, var->value);
    set_from_variable(v, loose && !overruled ? meant : var->key, var);
}

static void add_variables(struct config_values *v, char *const *environment, const char *prefix,
                          enum spelling_kind kind)
{
    struct arena arena;
    arena_init(&arena);
    for (size_t i = 0; environment[i]; i++, arena_reset(&arena)) {
        const char *text = environment[i], *equals = strchr(text, '=');
        if (!equals || strncmp(text, prefix, PREFIX_BYTES) != 0 || equals == text + PREFIX_BYTES)
            continue;
        struct variable var = {.name = arena_printf(&arena, "%.*s", (int)(equals - text), text),
                               .value = equals + 1};
        var.key = key_of_variable(var.name, &arena);
        if (listener_key_has_prefix(var.key) == (kind == GENERAL) || is_harmless(&var))
            continue;
        if (kind != GENERAL)
            add_listener_variable(v, &var, kind, &arena);
        else if (is_read(var.key) || !is_referred_to(v, environment, var.name, &arena))
            set_from_variable(v, var.key, &var);
    }
    arena_fini(&arena);
}

// Kafka gets its JAAS file as an option of the JVM.
static void add_jaas_file(struct config_values *v, char *const *environment)
{
    struct slice key = SLICE_LIT("kraft.sasl.jaas.file");
    struct slice path = java_option(environment, SLICE_LIT("java.security.auth.login.config"));
    if (path.len > 0 && path.data[0] == '=') // tells Java to read no other file
        path = slice_of(path.data + 1, path.len - 1);
    if (!slice_is_null(path) && !config_values_find(v, key))
        config_values_set(v, key, path, CONFIG_FROM_ENVIRONMENT, 0);
}

void config_values_add_environment(struct config_values *v, char *const *environment)
{
    if (!environment)
        return;
    add_jaas_file(v, environment);
    // KRAFT_ wins over KAFKA_, whatever the order of the variables.
    add_variables(v, environment, "KAFKA_", GENERAL);
    add_variables(v, environment, "KRAFT_", GENERAL);
    add_variables(v, environment, "KAFKA_", LISTENER_EXACT);
    add_variables(v, environment, "KAFKA_", LISTENER_LOOSE);
    add_variables(v, environment, "KRAFT_", LISTENER_EXACT);
    add_variables(v, environment, "KRAFT_", LISTENER_LOOSE);
}

// People write a topic's key for the broker's, and leave out the last word of a switch.
static const char *nearest_key(struct slice key, struct arena *arena)
{
    const struct config_key *of_topic = config_find(CONFIG_KIND_TOPIC, key);
    if (of_topic && of_topic->broker_keys[0])
        return of_topic->broker_keys[0];
    const char *enable = arena_printf(arena, SLICE_FMT ".enable", SLICE_ARG(key));
    return config_find(CONFIG_KIND_BROKER, slice_str(enable)) ? enable
                                                              : config_nearest(CONFIG_KIND_BROKER, key);
}

const char *variable_nearest(const struct config_entry *e, struct arena *arena)
{
    const char *key = nearest_key(e->key, arena);
    if (!key && matches("KRAFT_*", e->variable))
        key = nearest_key(slice_str(arena_printf(arena, "kraft." SLICE_FMT, SLICE_ARG(e->key))), arena);
    if (!key)
        return NULL;
    char *name = arena_printf(arena, "%s%s", matches("kraft.*", key) ? "" : "kafka.", key);
    for (char *at = name; *at; at++)
        *at = (char)(*at == '.' ? '_' : toupper((unsigned char)*at));
    return name;
}
