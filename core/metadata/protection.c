// SPDX-License-Identifier: Apache-2.0
// Reads a topic's protection, and explains its refusals.
#include "core/metadata/protection.h"

#include "core/config/check.h"

bool protection_is_on(struct slice value)
{
    bool on = false;
    return !slice_is_null(value) && config_read_bool(value, &on) && on;
}

bool topic_is_protected(const struct image *image, struct slice name)
{
    return protection_is_on(image_config_value(image, CONFIG_RESOURCE_TOPIC, name, SLICE_LIT(PROTECTED_KEY)));
}

const char *protection_refusal(struct arena *arena, struct slice topic, enum protected_from change)
{
    static const char *const reasons[] = {
        [PROTECTED_FROM_DELETION] = "so it cannot be deleted. Lift",
        [PROTECTED_FROM_TRIM] = "so its records cannot be deleted. Lift",
        [PROTECTED_FROM_CONFIGS] = "and would keep less. Lift",
        [PROTECTED_FROM_DEFAULTS] =
            "and would keep less by this default. Give it a value of its own, or lift",
        [PROTECTED_FROM_REPLACEMENT] =
            "and AlterConfigs drops the keys that it leaves out. Add " PROTECTED_KEY "=true, or lift",
    };
    return arena_printf(arena,
                        "Topic '" SLICE_FMT "' is protected, %s the protection in a request of its own: "
                        "kraft-admin topics alter %s" SLICE_FMT " -c " PROTECTED_KEY "=false",
                        SLICE_ARG(topic), reasons[change],
                        topic.len > 0 && topic.data[0] == '-' ? "--topic=" : "", SLICE_ARG(topic));
}
