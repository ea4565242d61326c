// SPDX-License-Identifier: Apache-2.0
// Replicated controller state that Kafka has no record for.
#include "core/controller/private_state.h"

#include <stdio.h>

#include "core/config/check.h"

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

struct slice private_state_take_word(struct slice *text)
{
    struct slice word = slice_of(text->data, 0);
    while (word.len < text->len && text->data[word.len] != ' ')
        word.len++;
    size_t taken = word.len < text->len ? word.len + 1 : word.len;
    if (taken > 0)
        *text = slice_of(text->data + taken, text->len - taken);
    return word;
}

int64_t private_state_take_number(struct slice *text)
{
    struct slice word = private_state_take_word(text);
    int64_t number = -1;
    return word.len > 0 && config_read_long(word, &number) ? number : -1;
}

const char *partition_section(const char *prefix, struct uuid topic, partition_id index,
                              char out[PARTITION_SECTION_BYTES])
{
    char id[UUID_TEXT_BYTES];
    uuid_format(topic, id);
    (void)snprintf(out, PARTITION_SECTION_BYTES, "%s%s/%d", prefix, id, index);
    return out;
}

bool partition_section_parse(const char *prefix, int8_t type, struct slice name, struct uuid *topic,
                             partition_id *index)
{
    size_t topic_at = strlen(prefix);
    size_t index_at = topic_at + UUID_TEXT_BYTES; // the slash takes the place of the NUL
    int64_t number = 0;
    if (type != PRIVATE_STATE_RESOURCE || name.len <= index_at || memcmp(name.data, prefix, topic_at) != 0 ||
        !uuid_parse(slice_of(name.data + topic_at, UUID_TEXT_BYTES - 1), topic) ||
        !config_read_long(slice_of(name.data + index_at, name.len - index_at), &number))
        return false;
    *index = (partition_id)number;
    return number >= 0 && number <= INT32_MAX;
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
