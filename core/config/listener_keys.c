// SPDX-License-Identifier: Apache-2.0
// Finds the listener and the mechanism that a key with a listener's prefix refers to.
#include "core/config/listener_keys.h"

#include <ctype.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/config/key.h"

#define PREFIX "listener.name."
#define MECHANISMS "plain,scram-sha-256,scram-sha-512,oauthbearer,gssapi"
#define OTHER_KEYS_OF_LISTENERS                                                                              \
    "connections.max.reauth.ms,max.connection.creation.rate,max.connections,principal.builder.class"

static struct slice after(struct slice text, size_t len)
{
    return slice_of(text.data + len, text.len - len);
}

static struct slice before(struct slice text, char end)
{
    const uint8_t *at = text.len > 0 ? memchr(text.data, end, text.len) : NULL;
    return at ? slice_of(text.data, (size_t)(at - text.data)) : text;
}

bool listener_key_has_prefix(struct slice key)
{
    return key.len > strlen(PREFIX) && memcmp(key.data, PREFIX, strlen(PREFIX)) == 0;
}

static void add_names(const struct config_values *v, const char *key, struct strbuf *names)
{
    struct slice list = config_values_get(v, key);
    if (slice_is_null(list))
        list = slice_str(config_find(CONFIG_KIND_BROKER, slice_str(key))->value);
    for (struct slice one; config_list_next(&list, &one);) {
        one = config_trim(before(one, ':'));
        for (size_t i = 0; i < one.len; i++)
            strbuf_add_char(names, (char)tolower(one.data[i]));
        strbuf_add_char(names, ',');
    }
}

// In lower case, separated by commas. A controller often shares its settings with brokers, whose listeners it
// knows only from the map.
static void list_listeners(const struct config_values *v, struct strbuf *names)
{
    add_names(v, "listeners", names);
    add_names(v, "controller.listener.names", names);
    if (!config_list_has(config_values_get(v, "process.roles"), "broker"))
        add_names(v, "listener.security.protocol.map", names);
}

static bool is_listed(struct slice list, struct slice name)
{
    for (struct slice one; config_list_next(&list, &one);)
        if (slice_equal(one, name))
            return true;
    return false;
}

static bool starts_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool can_be_overridden(const char *name)
{
    return starts_with(name, "ssl.") ||
           (starts_with(name, "sasl.") && !starts_with(name, "sasl.mechanism.")) ||
           is_listed(SLICE_LIT(OTHER_KEYS_OF_LISTENERS), slice_str(name));
}

const char *listener_key_why_unused(const struct config_values *v, struct slice key)
{
    const struct config_key *known = config_find(CONFIG_KIND_BROKER, key);
    if (!known || !listener_key_has_prefix(key))
        return NULL;
    struct slice rest = after(key, strlen(PREFIX)), listener = before(rest, '.');
    struct strbuf names = {0};
    list_listeners(v, &names);
    bool has_listener = is_listed(strbuf_slice(&names), listener);
    strbuf_fini(&names);
    if (!has_listener)
        return "this node has no such listener";
    if (!can_be_overridden(known->name))
        return "this key is set for the whole node; remove the listener's prefix";
    rest = after(rest, listener.len + 1);
    if (slice_equal_str(rest, known->name))
        return strcmp(known->name, "sasl.jaas.config") == 0
                   ? "a SASL mechanism must follow the listener's name"
                   : NULL;
    if (!is_listed(SLICE_LIT(MECHANISMS), before(rest, '.')))
        return "there is no such listener or SASL mechanism";
    return strcmp(known->name, "sasl.enabled.mechanisms") == 0 ? "this key is not set for one mechanism"
                                                               : NULL;
}

static bool is_separator(struct slice text, size_t at)
{
    return at < text.len && (text.data[at] == '.' || text.data[at] == '_' || text.data[at] == '-');
}

static size_t skip_separators(struct slice text, size_t at)
{
    while (is_separator(text, at))
        at++;
    return at;
}

// What follows `name` and its dot at the start of `text`, where any separators stand for any others. Null if
// the text starts otherwise.
static struct slice after_name(struct slice text, struct slice name)
{
    size_t at = 0;
    for (size_t i = 0; i < name.len;) {
        if (is_separator(name, i) && is_separator(text, at)) {
            i = skip_separators(name, i);
            at = skip_separators(text, at);
        } else if (at < text.len && tolower(text.data[at]) == name.data[i]) {
            i++;
            at++;
        } else {
            return SLICE_NULL;
        }
    }
    return is_separator(text, at) ? after(text, skip_separators(text, at)) : SLICE_NULL;
}

static bool is_in_use(const struct config_values *v, struct slice key)
{
    return config_find(CONFIG_KIND_BROKER, key) && !listener_key_why_unused(v, key);
}

// `rest` is what follows the listener's name.
static const char *key_of_listener(struct slice listener, struct slice rest, struct arena *arena)
{
    for (struct slice list = SLICE_LIT(MECHANISMS), mechanism; config_list_next(&list, &mechanism);) {
        struct slice key = after_name(rest, mechanism);
        if (!slice_is_null(key))
            return arena_printf(arena, PREFIX SLICE_FMT "." SLICE_FMT "." SLICE_FMT, SLICE_ARG(listener),
                                SLICE_ARG(mechanism), SLICE_ARG(key));
    }
    return arena_printf(arena, PREFIX SLICE_FMT "." SLICE_FMT, SLICE_ARG(listener), SLICE_ARG(rest));
}

const char *listener_key_meant(const struct config_values *v, struct slice key, struct arena *arena)
{
    if (!listener_key_has_prefix(key))
        return NULL;
    if (is_in_use(v, key))
        return arena_printf(arena, SLICE_FMT, SLICE_ARG(key));
    const char *meant = NULL;
    struct strbuf names = {0};
    list_listeners(v, &names);
    for (struct slice list = strbuf_slice(&names), listener; !meant && config_list_next(&list, &listener);) {
        struct slice rest = after_name(after(key, strlen(PREFIX)), listener);
        const char *candidate = slice_is_null(rest) ? NULL : key_of_listener(listener, rest, arena);
        if (candidate && is_in_use(v, slice_str(candidate)))
            meant = candidate;
    }
    strbuf_fini(&names);
    return meant;
}
