// SPDX-License-Identifier: Apache-2.0
// The table of the defaults that the cluster stores, and the comparison of their lines.
#include "core/config/topic_defaults.h"

#include "core/base/hash.h"
#include "core/config/check.h"
#include "core/config/resolve.h"

const struct topic_default topic_defaults[TOPIC_DEFAULTS] = {
    {"log.cleanup.policy", "cleanup.policy", ORDER_POLICY},
    {"log.retention.ms", "retention.ms", ORDER_HIGHER},
    {"log.retention.bytes", "retention.bytes", ORDER_HIGHER},
    {"log.local.retention.ms", "local.retention.ms", ORDER_HIGHER},
    {"log.local.retention.bytes", "local.retention.bytes", ORDER_HIGHER},
    {"log.roll.ms", "segment.ms", ORDER_HIGHER},
    {"log.segment.bytes", "segment.bytes", ORDER_HIGHER},
    {"log.cleaner.delete.retention.ms", "delete.retention.ms", ORDER_HIGHER},
    {"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", ORDER_HIGHER},
    {"log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms", ORDER_HIGHER},
    {"log.flush.interval.messages", "flush.messages", ORDER_FLUSH},
    {"log.flush.interval.ms", "flush.ms", ORDER_FLUSH},
    {"message.max.bytes", "max.message.bytes", ORDER_HIGHER},
    {"max.decompressed.message.bytes", "max.decompressed.message.bytes", ORDER_HIGHER},
    {"log.message.timestamp.before.max.ms", "message.timestamp.before.max.ms", ORDER_HIGHER},
    {"log.message.timestamp.after.max.ms", "message.timestamp.after.max.ms", ORDER_HIGHER},
    {"log.message.timestamp.type", "message.timestamp.type", ORDER_NONE},
    {"compression.type", "compression.type", ORDER_NONE},
};

const struct topic_default *topic_default_named(struct slice name)
{
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++)
        if (slice_equal_str(name, d->name))
            return d;
    return NULL;
}

static const struct config_key *key_of(const struct topic_default *d)
{
    return config_find(CONFIG_KIND_TOPIC, slice_str(d->topic_key));
}

int topic_default_place(const struct topic_default *d, struct slice broker_key)
{
    const char *const *names = key_of(d)->broker_keys;
    for (int i = 0; i < CONFIG_BROKER_KEYS_MAX && names[i]; i++)
        if (slice_equal_str(broker_key, names[i]))
            return i;
    return -1;
}

bool topic_defaults_depend_on(struct slice broker_key)
{
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++)
        if (topic_default_place(d, broker_key) >= 0)
            return true;
    return false;
}

struct default_line default_line_parse(struct slice text)
{
    const uint8_t *equals = text.len > 0 ? memchr(text.data, '=', text.len) : NULL;
    if (!equals)
        return (struct default_line){0};
    size_t len = (size_t)(equals - text.data);
    return (struct default_line){slice_of(text.data, len), slice_of(equals + 1, text.len - len - 1)};
}

struct default_line default_line_of_file(const struct topic_default *d, const struct config_values *file)
{
    const char *const *names = key_of(d)->broker_keys;
    for (int i = 0; file && i < CONFIG_BROKER_KEYS_MAX && names[i]; i++) {
        struct slice value = config_values_get(file, names[i]);
        if (!slice_is_null(value))
            return (struct default_line){slice_str(names[i]), value};
    }
    return (struct default_line){0};
}

static struct slice get_line(const void *data, struct slice key)
{
    const struct default_line *line = data;
    return slice_equal(line->key, key) ? line->value : SLICE_NULL;
}

// An unset key syncs each write. Only a count of 1 ranks above it, since that does not yield to a flush.ms.
// Under any flush.ms, even 0, writes no longer wait for their sync.
#define RANK_OF_NO_FLUSH_KEY (-2)
static int64_t flush_rank(const struct topic_default *d, int64_t n)
{
    if (n == 1 && strcmp(d->topic_key, "flush.messages") == 0)
        return RANK_OF_NO_FLUSH_KEY + 1;
    if (n > INT64_MAX - 3) // "never", whose rank would overflow
        return INT64_MIN;
    return RANK_OF_NO_FLUSH_KEY - 1 - (n > 0 ? n : 0);
}

int64_t default_line_rank(const struct topic_default *d, struct default_line line)
{
    const struct config_chain chain = {.cluster = {get_line, &line}};
    if (d->order == ORDER_POLICY || d->order == ORDER_NONE) {
        struct slice text = config_resolve_text(&chain, CONFIG_KIND_TOPIC, d->topic_key);
        if (d->order == ORDER_NONE)
            return (int64_t)(hash_bytes(text.data, text.len) >> 1);
        // Compaction would drop records at once, and refuse those without a key.
        return 2 * !config_list_has(text, "compact") + !config_list_has(text, "delete");
    }
    int64_t n = config_resolve_long(&chain, CONFIG_KIND_TOPIC, d->topic_key);
    if (d->order == ORDER_FLUSH)
        return slice_is_null(line.key) ? RANK_OF_NO_FLUSH_KEY : flush_rank(d, n);
    return n >= 0 ? n : INT64_MAX - (n == -2); // a local retention of -2 follows the total one
}

bool default_lines_agree(const struct topic_default *d, struct default_line a, struct default_line b)
{
    return default_line_equal(a, b) || default_line_rank(d, a) == default_line_rank(d, b);
}

static bool meant_never(const struct topic_default *d, struct default_line line)
{
    return slice_is_null(line.key) ||
           default_lines_agree(d, line, (struct default_line){line.key, SLICE_LIT(FLUSH_NEVER)});
}

bool default_lines_agreed_before_0_8(const struct topic_default *d, struct default_line a,
                                     struct default_line b)
{
    return d->order == ORDER_FLUSH && meant_never(d, a) && meant_never(d, b);
}

const char *default_line_text(const struct topic_default *d, struct default_line line, struct arena *arena)
{
    if (!slice_is_null(line.key))
        return arena_printf(arena, SLICE_FMT "=" SLICE_FMT, SLICE_ARG(line.key), SLICE_ARG(line.value));
    if (d->order == ORDER_FLUSH)
        return arena_printf(arena, "an unset %s", d->name);
    struct config_answer a;
    config_resolve(&(struct config_chain){0}, key_of(d), slice_str(d->topic_key), &a);
    return arena_printf(arena, "the built-in " SLICE_FMT "=" SLICE_FMT, SLICE_ARG(a.synonyms[0].name),
                        SLICE_ARG(a.synonyms[0].value));
}
