// SPDX-License-Identifier: Apache-2.0
// Protected topics, and the words in which the controller, brokers, the console and kraft-admin refuse a
// change.
#ifndef KRAFT_METADATA_PROTECTION_H
#define KRAFT_METADATA_PROTECTION_H

#include "core/base/arena.h"
#include "core/metadata/image.h"

#define PROTECTED_KEY "kraft.protected"

enum protected_from {
    PROTECTED_FROM_DELETION,
    PROTECTED_FROM_TRIM,
    PROTECTED_FROM_CONFIGS,
    PROTECTED_FROM_DEFAULTS,    // of one broker or of all
    PROTECTED_FROM_REPLACEMENT, // AlterConfigs leaves the key out
};

// `value` is that of PROTECTED_KEY, and may be null.
bool protection_is_on(struct slice value);
bool topic_is_protected(const struct image *image, struct slice name);
// The message of POLICY_VIOLATION, which says how to lift the protection.
const char *protection_refusal(struct arena *arena, struct slice topic, enum protected_from change);

#endif
