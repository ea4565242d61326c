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

// What the record of a generation says.
struct recorded {
    struct history_position compared;
    int64_t source_hash;
};

static void set_recorded(struct record_list *records, leader_epoch generation, struct recorded r)
{
    const char *key = arena_printf(records->arena, "%010d", generation);
    const char *value = arena_printf(records->arena, "%d %lld %lld", r.compared.epoch,
                                     (long long)r.compared.end, (long long)r.source_hash);
    private_state_set(records, PRIVATE_RECOVERY, slice_str(key), slice_str(value));
}

static bool parse_recorded(struct slice text, struct recorded *out)
{
    int64_t epoch = 0;
    bool intact = text_word_number(&text, &epoch) && text_word_number(&text, &out->compared.end) &&
                  text_word_number(&text, &out->source_hash);
    out->compared.epoch = (leader_epoch)epoch;
    return intact;
}

// The entry of the first generation that was founded after `at`; NULL none.
static const struct image_config_entry *entry_after(const struct image *image, struct history_position at)
{
    const struct image_config *section = private_state_section(image, PRIVATE_RECOVERY);
    for (int32_t i = 0; i < section->entries_count; i++)
        if (generation_in(&section->entries[i]) > at.epoch)
            return &section->entries[i];
    return NULL;
}

void generation_add(struct record_list *records, leader_epoch generation, const struct image *source,
                    struct history_position compared)
{
    set_recorded(records, generation, (struct recorded){compared, content_hash(source)});
}

void generation_extend(struct record_list *records, const struct image *image, struct history_position at)
{
    const struct image_config_entry *entry = entry_after(image, at);
    struct recorded r;
    if (entry && parse_recorded(entry->value, &r) && history_is_ahead(at, r.compared))
        set_recorded(records, generation_in(entry), (struct recorded){at, r.source_hash});
}

bool generation_covers(const struct image *image, struct history_position at, const struct image *own)
{
    const struct image_config_entry *entry = entry_after(image, at);
    struct recorded r;
    if (!entry)
        return true;
    return parse_recorded(entry->value, &r) &&
           (!history_is_ahead(at, r.compared) || (own && content_hash(own) == r.source_hash));
}
