// SPDX-License-Identifier: Apache-2.0
// Reads and writes the private section "recovery", whose keys are generations in ten digits.
#include "core/recovery/generation.h"

#include "core/metadata/private_state.h"
#include "core/metadata/snapshot.h"
#include "storage/format/text_scan.h"

static leader_epoch generation_in(const struct image_config_entry *entry)
{
    int64_t number = 0;
    return text_number(entry->key, &number) && number > 0 && number <= INT32_MAX ? (leader_epoch)number : 0;
}

static int64_t content_hash(const struct image *image)
{
    return (int64_t)(image_hash_of(image).low >> 2);
}

leader_epoch generation_of(const struct image *image)
{
    const struct image_config *section = private_state_section(image, PRIVATE_RECOVERY);
    return section->entries_count > 0 ? generation_in(&section->entries[section->entries_count - 1]) : 0;
}

void generation_add(struct record_list *records, leader_epoch generation, const struct image *source,
                    struct history_position compared)
{
    const char *key = arena_printf(records->arena, "%010d", generation);
    const char *value = arena_printf(records->arena, "%d %lld %lld", compared.epoch, (long long)compared.end,
                                     (long long)content_hash(source));
    private_state_set(records, PRIVATE_RECOVERY, slice_str(key), slice_str(value));
}

bool generation_covers(const struct image *image, struct history_position at, const struct image *own)
{
    const struct image_config *section = private_state_section(image, PRIVATE_RECOVERY);
    for (int32_t i = 0; i < section->entries_count; i++) {
        if (generation_in(&section->entries[i]) <= at.epoch)
            continue;
        struct slice text = section->entries[i].value;
        int64_t epoch = 0, end = 0, hash = 0;
        if (!text_word_number(&text, &epoch) || !text_word_number(&text, &end) ||
            !text_word_number(&text, &hash))
            return false;
        return !history_is_ahead(at, (struct history_position){(leader_epoch)epoch, end}) ||
               (own && content_hash(own) == hash);
    }
    return true;
}
