// SPDX-License-Identifier: Apache-2.0
// Resolves the settings of share groups from the configuration file and the image.
#include "core/share/settings.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/config/duration.h"
#include "core/config/resolve.h"
#include "core/metadata/release.h"

#define KEY_BYTES_MAX 64
#define BY_DURATION "by_duration:"

// The group key "share.X" has the broker keys "group.share.X", "group.share.min.X" and "group.share.max.X".
static const struct {
    const char *name; // X
    size_t field;     // offset of an int32_t in struct share_settings
} numbers[] = {
    {"session.timeout.ms", offsetof(struct share_settings, session_timeout_ms)},
    {"heartbeat.interval.ms", offsetof(struct share_settings, heartbeat_interval_ms)},
    {"assignment.interval.ms", offsetof(struct share_settings, assignment_interval_ms)},
    {"record.lock.duration.ms", offsetof(struct share_settings, lock_duration_ms)},
    {"delivery.count.limit", offsetof(struct share_settings, delivery_count_limit)},
    {"partition.max.record.locks", offsetof(struct share_settings, record_locks_max)},
};
#define NUMBERS_COUNT (sizeof numbers / sizeof *numbers)

static int32_t get_number(const struct share_settings *s, size_t i)
{
    int32_t n;
    memcpy(&n, (const char *)s + numbers[i].field, sizeof n);
    return n;
}

static void set_number(struct share_settings *s, size_t i, int32_t n)
{
    memcpy((char *)s + numbers[i].field, &n, sizeof n);
}

bool share_groups_enabled(const struct image *image, struct errmsg *why)
{
    if (image_feature_level(image, SLICE_LIT(FEATURE_SHARE_VERSION)) >= SHARE_VERSION_GROUPS)
        return true;
    if (why)
        (void)err_set(why, ERR_UNSUPPORTED,
                      "Share groups are turned off in this cluster. Turn them on with: "
                      "kraft-admin features set --feature share.version=2");
    return false;
}

static struct slice entry_value(const void *data, struct slice key)
{
    const struct image_config *c = data;
    for (int32_t i = 0; c && i < c->entries_count; i++)
        if (slice_equal(c->entries[i].key, key))
            return c->entries[i].value;
    return SLICE_NULL;
}

static int32_t broker_number(const struct config_chain *chain, const char *bound, const char *name)
{
    char key[KEY_BYTES_MAX];
    (void)snprintf(key, sizeof key, "group.share.%s%s", bound, name);
    return (int32_t)config_resolve_long(chain, CONFIG_KIND_BROKER, key);
}

static bool is_set(const struct config_chain *chain, struct slice name)
{
    struct config_answer answer;
    config_resolve(chain, config_find(CONFIG_KIND_BROKER, name), name, &answer);
    return answer.source != CONFIG_SOURCE_DEFAULT;
}

void share_broker_settings_read(const struct image *image, const struct config_values *file, node_id broker,
                                struct share_broker_settings *out)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", broker);
    struct config_chain chain = {
        .broker = {entry_value, image_config(image, CONFIG_RESOURCE_BROKER, slice_str(id))},
        .cluster = {entry_value, image_config(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""))},
        .file = file};
    *out = (struct share_broker_settings){
        .defaults = {.read_committed = true, .renew_enabled = true, .dead_letter_topic = SLICE_LIT("")},
        .group_size_max = broker_number(&chain, "max.", "size"),
        .sessions_max = broker_number(&chain, "max.", "share.sessions"),
        .delivery_limit_is_set = is_set(&chain, SLICE_LIT("group.share.delivery.count.limit")),
        .dead_letter_auto_create = config_resolve_bool(&chain, CONFIG_KIND_BROKER,
                                                       "errors.deadletterqueue.auto.create.topics.enable"),
        .dead_letter_prefix =
            config_resolve_text(&chain, CONFIG_KIND_BROKER, "errors.deadletterqueue.topic.name.prefix"),
    };
    for (size_t i = 0; i < NUMBERS_COUNT; i++) {
        set_number(&out->defaults, i, broker_number(&chain, "", numbers[i].name));
        set_number(&out->min, i, broker_number(&chain, "min.", numbers[i].name));
        set_number(&out->max, i, broker_number(&chain, "max.", numbers[i].name));
    }
}

static bool strip_prefix(struct slice *text, const char *prefix)
{
    size_t len = strlen(prefix);
    if (text->len < len || memcmp(text->data, prefix, len) != 0)
        return false;
    *text = slice_of(text->data + len, text->len - len);
    return true;
}

// The broker's bounds may have changed since the value was set, so it is clamped.
static void override_number(struct share_settings *out, const struct share_broker_settings *broker,
                            struct slice name, struct slice value)
{
    int64_t n;
    for (size_t i = 0; i < NUMBERS_COUNT; i++) {
        if (!slice_equal_str(name, numbers[i].name) || !config_read_long(value, &n))
            continue;
        int32_t min = get_number(&broker->min, i);
        int32_t max = get_number(&broker->max, i);
        set_number(out, i, n < min ? min : n > max ? max : (int32_t)n);
    }
}

static void override_reset(struct share_settings *out, struct slice value)
{
    if (slice_equal_str(value, "latest"))
        out->offset_reset = SHARE_RESET_LATEST;
    else if (slice_equal_str(value, "earliest"))
        out->offset_reset = SHARE_RESET_EARLIEST;
    else if (strip_prefix(&value, BY_DURATION) && config_read_duration(value, &out->reset_duration_ms))
        out->offset_reset = SHARE_RESET_BY_DURATION;
}

// The built-in limit is used up within milliseconds while a worker's database is down, and the whole queue
// would be discarded. So it applies only where a dead-letter topic keeps the records.
struct share_settings share_settings_for(const struct share_broker_settings *broker,
                                         const struct image *image, struct slice group_id)
{
    struct share_settings out = broker->defaults;
    if (!broker->delivery_limit_is_set)
        out.delivery_count_limit = 0;
    const struct image_config *own = image_config(image, CONFIG_RESOURCE_GROUP, group_id);
    for (int32_t i = 0; own && i < own->entries_count; i++) {
        struct slice key = own->entries[i].key;
        struct slice value = config_trim(own->entries[i].value);
        if (slice_equal_str(key, "share.auto.offset.reset"))
            override_reset(&out, value);
        else if (slice_equal_str(key, "share.isolation.level"))
            out.read_committed = slice_equal_str(value, "read_committed");
        else if (slice_equal_str(key, "share.renew.acknowledge.enable"))
            (void)config_read_bool(value, &out.renew_enabled);
        else if (slice_equal_str(key, "errors.deadletterqueue.copy.record.enable"))
            (void)config_read_bool(value, &out.dead_letter_copies_record);
        else if (slice_equal_str(key, "errors.deadletterqueue.topic.name") &&
                 image_feature_level(image, SLICE_LIT(FEATURE_SHARE_VERSION)) >= SHARE_VERSION_DEAD_LETTERS)
            out.dead_letter_topic = value;
        else if (strip_prefix(&key, "share."))
            override_number(&out, broker, key, value);
    }
    if (out.delivery_count_limit == 0 && out.dead_letter_topic.len > 0)
        out.delivery_count_limit = broker->defaults.delivery_count_limit;
    return out;
}
