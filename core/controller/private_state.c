// SPDX-License-Identifier: Apache-2.0
// Replicated controller state that Kafka has no record for.
#include "core/controller/private_state.h"

const struct image_config *private_state_section(const struct image *img, const char *section)
{
    static const struct image_config empty;
    const struct image_config *found = image_config(img, PRIVATE_STATE_RESOURCE, slice_str(section));
    return found ? found : &empty;
}

struct slice private_state_get(const struct image *img, const char *section, struct slice key)
{
    return image_config_value(img, PRIVATE_STATE_RESOURCE, slice_str(section), key);
}

void private_state_set(struct record_list *records, const char *section, struct slice key, struct slice value)
{
    config_record_add(records, PRIVATE_STATE_RESOURCE, slice_str(section), key, value);
}

void private_state_clear(struct record_list *records, const struct image *img, const char *section)
{
    const struct image_config *found = private_state_section(img, section);
    for (int32_t i = 0; i < found->entries_count; i++)
        private_state_set(records, section, found->entries[i].key, SLICE_NULL);
}

void config_record_add(struct record_list *records, int8_t type, struct slice name, struct slice key,
                       struct slice value)
{
    struct kp_config_record *r = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
    r->resource_type = type;
    r->resource_name = arena_dup_slice(records->arena, name);
    r->name = arena_dup_slice(records->arena, key);
    r->value = arena_dup_slice(records->arena, value);
}
