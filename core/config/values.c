// SPDX-License-Identifier: Apache-2.0
// Collects what the operator set, from file, environment and command line.
#include "core/config/values.h"

#include <ctype.h>

#include "core/base/mem.h"
#include "core/base/properties.h"
#include "core/base/strbuf.h"
#include "core/config/java_options.h"
#include "core/config/key.h"
#include "core/config/mirror_config.h"
#include "core/config/store_config.h"

void config_values_init(struct config_values *v)
{
    *v = (struct config_values){.count = 0};
    arena_init(&v->arena);
    hmap_init(&v->by_key, HMAP_SLICE);
}

void config_values_fini(struct config_values *v)
{
    hmap_fini(&v->by_key);
    mem_free(v->items);
    arena_fini(&v->arena);
    v->items = NULL;
    v->count = v->cap = 0;
}

static struct slice keep(struct config_values *v, struct slice s)
{
    char *copy = arena_alloc(&v->arena, s.len + 1);
    if (s.len > 0) {
        memcpy(copy, s.data, s.len);
    }
    copy[s.len] = '\0';
    return slice_of(copy, s.len);
}

void config_values_set(struct config_values *v, struct slice key, struct slice value,
                       enum config_origin origin, uint32_t line)
{
    struct config_entry *e = hmap_get(&v->by_key, key);
    if (!e) {
        e = arena_zalloc(&v->arena, sizeof *e);
        e->key = keep(v, key);
        (void)hmap_put(&v->by_key, e->key, e);
        if (v->count == v->cap) {
            v->cap = v->cap ? v->cap * 2 : 32;
            v->items = mem_realloc(v->items, v->cap * sizeof(struct config_entry *));
        }
        v->items[v->count++] = e;
    }
    e->value = keep(v, value);
    e->origin = origin;
    e->line = line;
}

// Adds a character for each line of the text: 'P' if it continues a PEM block, up to the END line.
static void mark_pem_lines(struct slice text, struct strbuf *marks)
{
    bool inside = false;
    strbuf_add_char(marks, ' ');
    for (size_t at = 0; at < text.len; at++) {
        const uint8_t *here = text.data + at;
        size_t left = text.len - at;
        if (left >= 10 && memcmp(here, "-----BEGIN", 10) == 0) {
            inside = true;
        } else if (left >= 8 && memcmp(here, "-----END", 8) == 0) {
            inside = false;
        } else if (*here == '\n' || (*here == '\r' && (left == 1 || here[1] != '\n'))) {
            strbuf_add_char(marks, inside ? 'P' : ' ');
        }
    }
}

// PEM text that lacks backslashes turns into keys, which warnings and DescribeConfigs would show. A block may
// lack its END line, so keys that look like Kafka's stay: they have a dot, or are a short word in lower case.
static bool is_pem_text(const struct property *item, const struct strbuf *marks)
{
    const char *key = (const char *)item->key.data;
    bool word = item->key.len <= 16 && key[strspn(key, "abcdefghijklmnopqrstuvwxyz")] == '\0';
    bool inside = item->line <= marks->len && marks->data[item->line - 1] == 'P';
    return strncmp(key, "-----", 5) == 0 || (inside && !word && !strchr(key, '.'));
}

int config_values_add_file(struct config_values *v, struct slice text, struct errmsg *msg)
{
    if (text.len > 0 && memchr(text.data, 0, text.len < 8 ? text.len : 8)) {
        return err_set(msg, ERR_INVALID, "the file is UTF-16 or binary: save it as UTF-8 or ASCII text");
    }
    struct properties p;
    properties_init(&p);
    int rc = properties_parse(&p, text, msg);
    struct strbuf marks = {0};
    mark_pem_lines(text, &marks);
    for (size_t i = 0; rc == 0 && i < p.count; i++) {
        if (is_pem_text(&p.items[i], &marks)) {
            struct slice stand_in = SLICE_LIT("(PEM text whose lines do not end with a backslash)");
            if (!config_values_find(v, stand_in)) {
                config_values_set(v, stand_in, SLICE_LIT(""), CONFIG_FROM_FILE, p.items[i].line);
            }
            continue;
        }
        config_values_set(v, p.items[i].key, p.items[i].value, CONFIG_FROM_FILE, p.items[i].line);
        struct config_entry *e = hmap_get(&v->by_key, p.items[i].key);
        e->replaced_line = p.items[i].replaced_line;
    }
    strbuf_fini(&marks);
    properties_fini(&p);
    return rc;
}

// Variables of Kafka's start scripts and images, and of Kubernetes: not configuration.
static bool is_script_variable(const char *name, size_t len)
{
    static const char *const names[] = {
        "KAFKA_VERSION",       "KAFKA_HEAP_OPTS",
        "KAFKA_LOG4J_OPTS",    "KAFKA_OPTS",
        "KAFKA_JMX_OPTS",      "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_GC_LOG_OPTS",   "KAFKA_LOG4J_ROOT_LOGLEVEL",
        "KAFKA_LOG4J_LOGGERS", "KAFKA_TOOLS_LOG4J_LOGLEVEL",
        "KAFKA_CLUSTER_ID",    "KAFKA_JMX_PORT",
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strlen(names[i]) == len && memcmp(names[i], name, len) == 0) {
            return true;
        }
    }
    return false;
}

// "LOG_RETENTION_MS" -> "log.retention.ms"; "__" is '_', "___" is '-'.
static void key_of_variable(const char *name, size_t len, struct strbuf *out)
{
    strbuf_clear(out);
    for (size_t i = 0; i < len;) {
        size_t run = 0;
        while (run < 3 && i + run < len && name[i + run] == '_') {
            run++;
        }
        if (run == 0) {
            strbuf_add_char(out, (char)tolower((unsigned char)name[i]));
            i++;
        } else {
            strbuf_add_char(out, run == 1 ? '.' : run == 2 ? '_' : '-');
            i += run;
        }
    }
}

bool config_is_provider_setting(struct slice key)
{
    struct slice prefix = SLICE_LIT("config.providers.");
    return key.len > prefix.len && memcmp(key.data, prefix.data, prefix.len) == 0;
}

static void set_from_variable(struct config_values *v, struct slice key, const char *name, const char *equals)
{
    config_values_set(v, key, slice_str(equals + 1), CONFIG_FROM_ENVIRONMENT, 0);
    struct config_entry *e = hmap_get(&v->by_key, key);
    e->variable = arena_printf(&v->arena, "%.*s", (int)(equals - name), name);
}

// Kafka gets its JAAS file as an option of the JVM.
static void add_jaas_file(struct config_values *v, char *const *environment)
{
    struct slice key = SLICE_LIT("kraft.sasl.jaas.file");
    struct slice path = java_option(environment, SLICE_LIT("java.security.auth.login.config"));
    if (path.len > 0 && path.data[0] == '=') { // tells Java to read no other file
        path = slice_of(path.data + 1, path.len - 1);
    }
    if (!slice_is_null(path) && !config_values_find(v, key)) {
        config_values_set(v, key, path, CONFIG_FROM_ENVIRONMENT, 0);
    }
}

void config_values_add_environment(struct config_values *v, char *const *environment)
{
    struct strbuf key;
    strbuf_init(&key);
    add_jaas_file(v, environment);
    // Two rounds, so that KRAFT_ wins over KAFKA_ whatever the order of the variables.
    for (int round = 0; round < 2; round++) {
        const char *prefix = round == 0 ? "KAFKA_" : "KRAFT_";
        for (size_t i = 0; environment && environment[i]; i++) {
            const char *name = environment[i], *equals = strchr(name, '=');
            if (!equals || strncmp(name, prefix, 6) != 0 || equals == name + 6 ||
                is_script_variable(name, (size_t)(equals - name))) {
                continue;
            }
            key_of_variable(name + 6, (size_t)(equals - name) - 6, &key);
            struct slice k = strbuf_slice(&key);
            if (round == 1 && !config_find(CONFIG_KIND_BROKER, k)) {
                // A key of our own: KRAFT_NETWORK_LOOPS is kraft.network.loops.
                struct strbuf own;
                strbuf_init(&own);
                strbuf_printf(&own, "kraft.%s", strbuf_text(&key));
                if (config_find(CONFIG_KIND_BROKER, strbuf_slice(&own)) ||
                    store_config_covers(strbuf_slice(&own)) || mirror_config_covers(strbuf_slice(&own))) {
                    set_from_variable(v, strbuf_slice(&own), name, equals);
                    strbuf_fini(&own);
                    continue;
                }
                strbuf_fini(&own);
            }
            if (config_find(CONFIG_KIND_BROKER, k) || config_removed(k) || config_is_provider_setting(k) ||
                store_config_covers(k) || mirror_config_covers(k) || config_nearest(CONFIG_KIND_BROKER, k)) {
                set_from_variable(v, k, name, equals);
            }
        }
    }
    strbuf_fini(&key);
}

int config_values_add_override(struct config_values *v, const char *text, struct errmsg *msg)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals == text) {
        return err_set(msg, ERR_INVALID, "--override needs key=value, not \"%s\"", text);
    }
    config_values_set(v, slice_of(text, (size_t)(equals - text)), slice_str(equals + 1), CONFIG_FROM_OVERRIDE,
                      0);
    return 0;
}

const struct config_entry *config_values_find(const struct config_values *v, struct slice key)
{
    return hmap_get(&v->by_key, key);
}

struct slice config_values_get(const struct config_values *v, const char *key)
{
    const struct config_entry *e = config_values_find(v, slice_str(key));
    return e ? e->value : SLICE_NULL;
}
