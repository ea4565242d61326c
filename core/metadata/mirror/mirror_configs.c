// SPDX-License-Identifier: Apache-2.0
// Sorts topic configs by the beginnings of their names.
#include "core/metadata/mirror/mirror_configs.h"

#include "core/config/check.h"
#include "core/config/normalize.h"

static bool starts_with_any(struct slice name, const char *const *prefixes)
{
    for (; *prefixes; prefixes++)
        if (private_state_take_prefix(&name, slice_str(*prefixes)))
            return true;
    return false;
}

bool mirror_config_is_transient(struct slice name)
{
    static const char *const transient[] = {"leader.", "follower.", "internal.", NULL};
    return starts_with_any(name, transient);
}

bool mirror_config_is_sites_own(struct slice name)
{
    static const char *const own[] = {"unclean.", "remote.", "local.", NULL};
    return starts_with_any(name, own) || mirror_config_is_transient(name);
}

// These decide which records exist.
bool mirror_config_is_always_copied(struct slice name)
{
    static const char *const effective[] = {"cleanup.policy",      "retention.",
                                            "delete.retention.ms", "min.compaction.",
                                            "max.compaction.",     "max.message.bytes",
                                            "compression.type",    "message.",
                                            "min.insync.replicas", NULL};
    return starts_with_any(name, effective);
}

bool mirror_config_is_retention(struct slice name)
{
    return private_state_take_prefix(&name, SLICE_LIT("retention."));
}

bool mirror_config_cleans_up(struct slice name)
{
    return slice_equal_str(name, "cleanup.policy") || mirror_config_is_retention(name);
}

int64_t mirror_config_limit(struct slice text)
{
    int64_t limit;
    return config_read_long(text, &limit) && limit >= 0 ? limit : INT64_MAX;
}

bool mirror_config_retains_as_much(struct slice name, struct slice own, struct slice source)
{
    return mirror_config_is_retention(name) && mirror_config_limit(own) >= mirror_config_limit(source);
}

bool mirror_ignores_config(const struct mirror *m, struct slice name, struct slice value)
{
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, name);
    struct arena arena;
    arena_init(&arena);
    bool ignored = false;
    for (int32_t i = 0; key && i < m->settings->entries_count; i++) {
        const struct image_config_entry *e = &m->settings->entries[i];
        ignored |= slice_equal(mirror_foreign_key(e->key), name) &&
                   slice_equal(config_normalize(key, e->value, &arena), config_normalize(key, value, &arena));
    }
    arena_fini(&arena);
    return ignored;
}
