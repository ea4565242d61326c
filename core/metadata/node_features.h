// SPDX-License-Identifier: Apache-2.0
// The features that a broker or controller registers.
#ifndef KRAFT_METADATA_NODE_FEATURES_H
#define KRAFT_METADATA_NODE_FEATURES_H

#include "core/base/arena.h"
#include "core/config/check.h"
#include "core/config/values.h"
#include "core/metadata/metadata_version.h"
#include "core/metadata/release.h"

// What a node's file says of ACLs. The positive numbers are stored.
enum node_authorizer {
    AUTHORIZER_UNKNOWN = -1, // the node is not registered, or runs Kafka or 0.7.0
    AUTHORIZER_UNSET,        // the file lacks authorizer.class.name
    AUTHORIZER_OFF,          // the key is empty
    AUTHORIZER_ALLOWS,       // ACLs are enforced, with allow.everyone.if.no.acl.found
    AUTHORIZER_DENIES,       // ACLs are enforced, and what none allows is denied
};

static inline enum node_authorizer node_authorizer_of_file(const struct config_values *file)
{
    bool allows = false;
    if (!config_values_find(file, SLICE_LIT("authorizer.class.name")))
        return AUTHORIZER_UNSET;
    if (config_trim(config_values_get(file, "authorizer.class.name")).len == 0)
        return AUTHORIZER_OFF;
    (void)config_read_bool(config_trim(config_values_get(file, "allow.everyone.if.no.acl.found")), &allows);
    return allows ? AUTHORIZER_ALLOWS : AUTHORIZER_DENIES;
}

static inline bool node_has_anonymous_super_user(const struct config_values *file)
{
    struct slice list = config_values_get(file, "super.users");
    for (size_t start = 0, end = 0; start < list.len; start = ++end) {
        while (end < list.len && list.data[end] != ';')
            end++;
        if (slice_equal_str(config_trim(slice_of(list.data + start, end - start)), "User:ANONYMOUS"))
            return node_authorizer_of_file(file) >= AUTHORIZER_ALLOWS;
    }
    return false;
}

// Kafka's features, then the pseudo-features of release.h. `file` is the node's; `mark` is one more
// pseudo-feature, without levels. Both may be NULL. `boot_id` is 0 if it is not known.
static inline const struct feature_range *node_features(struct arena *arena, const struct config_values *file,
                                                        uint64_t boot_id, const char *mark, int32_t *count)
{
    static const char *const stated[] = {FEATURE_MIN_ISR, FEATURE_FACTOR, FEATURE_TRANSACTIONS_MIN_ISR,
                                         FEATURE_SHARES_MIN_ISR};
    const size_t stated_count = sizeof stated / sizeof *stated;
    const struct feature_range *kafka = feature_ranges(count);
    struct feature_range *all = arena_alloc(arena, ((size_t)*count + stated_count + 5) * sizeof *all);
    memcpy(all, kafka, (size_t)*count * sizeof *all);
    all[(*count)++] = (struct feature_range){FEATURE_RELEASE, 0, RELEASE_CURRENT};
    for (size_t i = 0; file && i < stated_count; i++) {
        struct slice text = config_values_get(file, stated[i] + strlen("kraft."));
        int64_t value;
        if (text.len > 0 && config_read_long(text, &value) && value > 0)
            all[(*count)++] =
                (struct feature_range){stated[i], 0, (int16_t)(value < INT16_MAX ? value : INT16_MAX)};
    }
    if (file && node_authorizer_of_file(file) != AUTHORIZER_UNSET)
        all[(*count)++] =
            (struct feature_range){FEATURE_AUTHORIZER, 0, (int16_t)node_authorizer_of_file(file)};
    if (file && node_has_anonymous_super_user(file))
        all[(*count)++] = (struct feature_range){FEATURE_ANONYMOUS_SUPER, 0, 1};
    if (boot_id != 0)
        all[(*count)++] = (struct feature_range){
            arena_printf(arena, FEATURE_KERNEL "%llx", (unsigned long long)boot_id), 0, 0};
    if (mark)
        all[(*count)++] = (struct feature_range){mark, 0, 0};
    return all;
}

#endif
