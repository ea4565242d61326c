// SPDX-License-Identifier: Apache-2.0
// Finds the value that holds, its source, and all synonyms, strongest first.
#include "core/config/resolve.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/config/check.h"

#define NAMES_MAX CONFIG_BROKER_KEYS_MAX

// Broker keys that speak of one thing in several units, strongest first
// (DynamicBrokerConfig.brokerConfigSynonyms).
static const char *const families[][NAMES_MAX] = {
    {"log.roll.ms", "log.roll.hours"},
    {"log.roll.jitter.ms", "log.roll.jitter.hours"},
    {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
};

bool config_is_in_other_unit(const struct config_key *key)
{
    for (size_t i = 0; key->kind == CONFIG_KIND_BROKER && i < sizeof families / sizeof *families; i++)
        for (int k = 1; k < NAMES_MAX && families[i][k]; k++)
            if (strcmp(families[i][k], key->name) == 0)
                return true;
    return false;
}

// Broker keys whose values stand behind `key`, by name; the key itself is among them where it is a broker
// key.
static int names_of(const struct config_key *key, struct slice name, struct slice out[NAMES_MAX])
{
    int n = 0;
    if (key->kind != CONFIG_KIND_BROKER) {
        for (; n < CONFIG_BROKER_KEYS_MAX && key->broker_keys[n]; n++) {
            out[n] = slice_str(key->broker_keys[n]);
        }
        return n;
    }
    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        for (int k = 0; k < NAMES_MAX && families[i][k]; k++) {
            if (strcmp(families[i][k], key->name) == 0) {
                for (; n < NAMES_MAX && families[i][n]; n++) {
                    out[n] = slice_str(families[i][n]);
                }
                return n;
            }
        }
    }
    out[n++] = name;
    if (!slice_equal_str(name, key->name)) {
        out[n++] = slice_str(key->name); // without the listener's prefix
    } else if (strcmp(key->name, "log.flush.interval.ms") == 0) {
        out[n++] = SLICE_LIT("log.flush.scheduler.interval.ms");
    }
    return n;
}

static struct slice layer_get(const struct config_layer *layer, struct slice key)
{
    return layer->get ? layer->get(layer->data, key) : SLICE_NULL;
}

static const struct config_synonym *best(const struct config_chain *chain, enum config_kind kind,
                                         const char *name, struct config_answer *answer,
                                         const struct config_key **key);

// Whether the topic, or for a broker's key the broker, has been given a flush.ms.
static bool has_flush_time(struct config_chain chain, enum config_kind kind)
{
    struct config_answer answer;
    const struct config_key *key;
    if (kind != CONFIG_KIND_TOPIC)
        chain.resource = (struct config_layer){0};
    const struct config_synonym *s = best(&chain, CONFIG_KIND_TOPIC, "flush.ms", &answer, &key);
    return s && s->source != CONFIG_SOURCE_DEFAULT;
}

// Somebody who sets only flush.ms asks for syncs by time. A count of 1 would sync every record at once, and
// leave that key without effect. So the count is 1 only while no flush key is set, and otherwise Kafka's.
static struct slice built_in(const struct config_chain *chain, enum config_kind kind, struct slice name)
{
    if (slice_equal_str(name, "log.flush.interval.messages") && has_flush_time(*chain, kind))
        return SLICE_LIT(FLUSH_NEVER);
    const struct config_key *k = config_find(CONFIG_KIND_BROKER, name);
    return k && slice_equal_str(name, k->name) ? slice_str(k->value) : SLICE_NULL;
}

static struct slice source_get(const struct config_chain *chain, enum config_kind kind,
                               enum config_source source, struct slice name)
{
    bool is_static = source == CONFIG_SOURCE_FILE || source == CONFIG_SOURCE_DEFAULT;
    if (is_static && chain->min_isr_by_factor && slice_equal_str(name, "min.insync.replicas"))
        return source == CONFIG_SOURCE_DEFAULT ? slice_str(chain->min_isr_by_factor) : SLICE_NULL;
    switch (source) {
    case CONFIG_SOURCE_DYNAMIC_BROKER:
        return layer_get(&chain->broker, name);
    case CONFIG_SOURCE_DYNAMIC_CLUSTER:
        return layer_get(&chain->cluster, name);
    case CONFIG_SOURCE_FILE: {
        const struct config_entry *e = chain->file ? config_values_find(chain->file, name) : NULL;
        return e ? e->value : SLICE_NULL;
    }
    case CONFIG_SOURCE_DEFAULT:
        return built_in(chain, kind, name);
    default:
        return SLICE_NULL;
    }
}

static enum config_source own_source(const struct config_key *key)
{
    return key->kind == CONFIG_KIND_TOPIC   ? CONFIG_SOURCE_TOPIC
           : key->kind == CONFIG_KIND_GROUP ? CONFIG_SOURCE_GROUP
                                            : CONFIG_SOURCE_CLIENT_METRICS;
}

static void add(struct config_answer *out, struct slice name, struct slice value, enum config_source source)
{
    MUST(out->synonyms_count < CONFIG_SYNONYMS_MAX);
    out->synonyms[out->synonyms_count++] = (struct config_synonym){name, value, source};
}

static bool ends_with(struct slice s, const char *tail)
{
    size_t n = strlen(tail);
    return s.len >= n && memcmp(s.data + s.len - n, tail, n) == 0;
}

// Milliseconds in the unit of a broker key, where the key asked for counts in milliseconds.
static int64_t unit_of(const struct config_key *key, struct slice name)
{
    if (key->kind == CONFIG_KIND_BROKER || !ends_with(slice_str(key->name), ".ms")) {
        return 1;
    }
    return ends_with(name, ".hours") ? 3600000 : ends_with(name, ".minutes") ? 60000 : 1;
}

// A synonym's number in the unit of `key`; all below zero mean "no limit" where units differ.
static bool number_of(const struct config_key *key, const struct config_synonym *s, int64_t *out)
{
    int64_t unit = unit_of(key, s->name), n;
    if (!config_read_long(s->value, &n)) {
        return false;
    }
    if (unit != 1 && n < 0) {
        n = -1;
    } else if (__builtin_mul_overflow(n, unit, &n)) {
        n = INT64_MAX;
    }
    *out = n;
    return true;
}

// The default of this name and its stored line, if the file means something else.
static const struct topic_default *find_overruled(const struct config_chain *chain, struct slice name,
                                                  struct default_line *line)
{
    const struct topic_default *d = chain->stored.get ? topic_default_named(name) : NULL;
    if (!d)
        return NULL;
    struct slice retained = layer_get(&chain->retained, name);
    *line = default_line_parse(slice_is_null(retained) ? layer_get(&chain->stored, name) : retained);
    struct default_line file = default_line_of_file(d, chain->file);
    if (chain->stored_before_0_8 && default_lines_agreed_before_0_8(d, *line, file))
        return NULL;
    return default_lines_agree(d, *line, file) ? NULL : d;
}

void config_resolve(const struct config_chain *chain, const struct config_key *key, struct slice name,
                    struct config_answer *out)
{
    static const enum config_source order[] = {CONFIG_SOURCE_DYNAMIC_BROKER, CONFIG_SOURCE_DYNAMIC_CLUSTER,
                                               CONFIG_SOURCE_FILE, CONFIG_SOURCE_DEFAULT};
    struct slice names[NAMES_MAX];
    int names_count = names_of(key, name, names);
    struct default_line stored = {0};
    out->overruled = names_count > 0 ? find_overruled(chain, names[0], &stored) : NULL;
    out->synonyms_count = 0;
    out->value = SLICE_NULL;
    bool own = key->kind != CONFIG_KIND_BROKER;
    if (own) {
        struct slice value = layer_get(&chain->resource, name);
        if (!slice_is_null(value)) {
            add(out, name, value, own_source(key));
        }
    }
    for (size_t s = 0; s < sizeof order / sizeof *order; s++) {
        for (int i = 0; i < names_count; i++) {
            struct slice value = source_get(chain, key->kind, order[s], names[i]);
            if (order[s] == CONFIG_SOURCE_FILE && out->overruled) {
                value = slice_equal(stored.key, names[i]) ? stored.value : SLICE_NULL;
            }
            if (!slice_is_null(value)) {
                add(out, names[i], value, order[s]);
            }
        }
    }
    if (own && names_count == 0 && key->value) {
        add(out, name, slice_str(key->value), CONFIG_SOURCE_DEFAULT);
    }
    out->source = out->synonyms_count > 0 ? out->synonyms[0].source : CONFIG_SOURCE_DEFAULT;
    bool plain = !own && slice_equal_str(name, key->name);
    for (int32_t i = 0; i < out->synonyms_count && slice_is_null(out->value); i++) {
        const struct config_synonym *s = &out->synonyms[i];
        int64_t n;
        if (plain && !slice_equal(s->name, name)) {
            continue; // a broker key shows its own value, even where one in another unit holds
        }
        out->value = s->value;
        if (unit_of(key, s->name) != 1 && number_of(key, s, &n)) {
            int len = snprintf(out->text, sizeof out->text, "%lld", (long long)n);
            out->value = slice_of(out->text, (size_t)len);
        }
    }
}

// The strongest synonym that is a good value for the key.
static const struct config_synonym *best(const struct config_chain *chain, enum config_kind kind,
                                         const char *name, struct config_answer *answer,
                                         const struct config_key **key)
{
    *key = config_find(kind, slice_str(name));
    MUST(*key != NULL);
    config_resolve(chain, *key, slice_str((*key)->name), answer);
    for (int32_t i = 0; i < answer->synonyms_count; i++) {
        const struct config_synonym *s = &answer->synonyms[i];
        const struct config_key *own = s->source == CONFIG_SOURCE_TOPIC || s->source == CONFIG_SOURCE_GROUP ||
                                               s->source == CONFIG_SOURCE_CLIENT_METRICS
                                           ? *key
                                           : config_find(CONFIG_KIND_BROKER, s->name);
        if (own == NULL || config_check(own, s->value, NULL) == 0) {
            return s;
        }
    }
    return NULL;
}

int64_t config_resolve_long(const struct config_chain *chain, enum config_kind kind, const char *name)
{
    struct config_answer answer;
    const struct config_key *key;
    const struct config_synonym *s = best(chain, kind, name, &answer, &key);
    int64_t n = 0;
    return s && number_of(key, s, &n) ? n : -1;
}

bool config_is_set(const struct config_chain *chain, enum config_kind kind, const char *name)
{
    struct config_answer answer;
    const struct config_key *key;
    return best(chain, kind, name, &answer, &key) && answer.source != CONFIG_SOURCE_DEFAULT;
}

bool config_resolve_bool(const struct config_chain *chain, enum config_kind kind, const char *name)
{
    struct config_answer answer;
    const struct config_key *key;
    const struct config_synonym *s = best(chain, kind, name, &answer, &key);
    bool b = false;
    return s && config_read_bool(s->value, &b) && b;
}

double config_resolve_double(const struct config_chain *chain, enum config_kind kind, const char *name)
{
    struct config_answer answer;
    const struct config_key *key;
    const struct config_synonym *s = best(chain, kind, name, &answer, &key);
    double d = 0;
    return s && config_read_double(s->value, &d) ? d : 0;
}

struct slice config_resolve_text(const struct config_chain *chain, enum config_kind kind, const char *name)
{
    struct config_answer answer;
    const struct config_key *key;
    const struct config_synonym *s = best(chain, kind, name, &answer, &key);
    return s ? config_trim(s->value) : SLICE_NULL;
}
