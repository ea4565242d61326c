// SPDX-License-Identifier: Apache-2.0
// Refuses limits of connections after which no broker would let the caller in again.
//
// One broker or one listener may be closed, because the change can be undone through another. The controller
// does not know the brokers' files, so only dynamic values count.
#include "core/controller/security/lockout.h"

#include <ctype.h>

#include "core/base/address.h"
#include "core/config/check.h"
#include "core/config/connection_overrides.h"

#define LIMIT_KEY "max.connections"
#define PER_IP_KEY "max.connections.per.ip"

struct limits {
    struct controller *c;
    const struct image *image;
    int32_t brokers; // how many are registered
    struct slice id; // of the broker that is looked at
};

static struct slice value_of(const struct limits *l, const char *key)
{
    struct slice own = image_config_value(l->image, CONFIG_RESOURCE_BROKER, l->id, slice_str(key));
    return slice_is_null(own)
               ? image_config_value(l->image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(key))
               : own;
}

static bool is_below(const struct limits *l, const char *key, int64_t needed)
{
    struct slice value = value_of(l, key);
    int64_t limit = 0;
    return value.len > 0 && config_read_long(value, &limit) && limit < needed;
}

static const char *listener_key(struct arena *arena, struct slice listener)
{
    char *name = arena_zalloc(arena, listener.len + 1);
    for (size_t i = 0; i < listener.len; i++)
        name[i] = (char)tolower(listener.data[i]);
    return arena_printf(arena, "listener.name.%s." LIMIT_KEY, name);
}

// A host name among the overrides may be the caller's, and so may an override in the broker's file.
static bool bars_caller(const struct limits *l)
{
    uint8_t own[16];
    uint8_t other[16];
    size_t own_len = l->c->caller ? address_parse(l->c->caller->client_host, own) : 0;
    struct slice list = value_of(l, CONNECTION_OVERRIDES_KEY);
    if (own_len == 0 || list.len == 0)
        return false;
    bool barred = is_below(l, PER_IP_KEY, 1);
    for (struct slice element; config_list_next(&list, &element);) {
        struct slice host;
        int64_t count = 0;
        if (!connection_override_parse(element, &host, &count))
            continue;
        size_t len = address_parse(host, other);
        if (slice_equal(slice_of(other, len), slice_of(own, own_len)))
            return count == 0;
        if (len == 0 && count > 0)
            barred = false;
    }
    return barred;
}

// The key that closes the broker; NULL if it is open. Every other broker takes one of its connections.
static const char *closing_key(struct limits *l, const struct image_broker *b)
{
    l->id = slice_str(arena_printf(l->c->arena, "%d", b->id));
    if (is_below(l, LIMIT_KEY, l->brokers))
        return LIMIT_KEY;
    if (bars_caller(l))
        return PER_IP_KEY " and its overrides";
    const char *key = NULL;
    for (int32_t i = 0; i < b->endpoints_count; i++) {
        key = listener_key(l->c->arena, b->endpoints[i].name);
        if (!is_below(l, key, b->endpoints_count == 1 ? l->brokers : 1))
            return NULL;
    }
    return key;
}

// NULL if any broker is open.
static const char *key_that_closes_all(struct controller *c, const struct image *image)
{
    struct limits l = {.c = c, .image = image};
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        l.brokers++;
    const char *key = NULL;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        key = closing_key(&l, b);
        if (!key)
            return NULL;
    }
    return key;
}

static bool changes_brokers(const struct record_list *records)
{
    for (uint32_t i = 0; i < records->count; i++)
        if (records->items[i].type == METADATA_CONFIG &&
            records->items[i].body.config.resource_type == CONFIG_RESOURCE_BROKER)
            return true;
    return false;
}

struct refusal lockout__change_configs(struct controller *c, struct record_list *records)
{
    if (!changes_brokers(records) || key_that_closes_all(c, c->image))
        return NO_REFUSAL;
    struct stage stage = {.original = c->image};
    controller__staged(c, &stage, records);
    const char *key = key_that_closes_all(c, c->image);
    controller__stage_end(c, &stage);
    if (!key)
        return NO_REFUSAL;
    record_list_cut(records, 0);
    return controller__refuse(
        c, KE_POLICY_VIOLATION,
        "With this value of %s, no broker would accept your next connection, even after "
        "a restart. Allow more connections, " LOCKOUT_HOW_TO_FORCE,
        key);
}
