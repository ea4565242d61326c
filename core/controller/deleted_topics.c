// SPDX-License-Identifier: Apache-2.0
// Notes the ids of deleted topics, and forgets the oldest.
#include "core/controller/deleted_topics.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/metadata/private_state.h"

static struct private_section section_of(struct uuid topic)
{
    return (struct private_section){.kind = PRIVATE_DELETED_TOPICS,
                                    .index = topic.b[sizeof topic.b - 1] % DELETED_TOPICS_SECTIONS};
}

bool deleted_topics_have(const struct image *img, struct uuid topic)
{
    char key[UUID_TEXT_BYTES];
    uuid_format(topic, key);
    return !slice_is_null(private_section_get(img, section_of(topic), slice_str(key)));
}

static int by_age(const void *left, const void *right)
{
    const struct image_config_entry *a = left;
    const struct image_config_entry *b = right;
    struct slice texts[] = {a->value, b->value};
    int64_t first = private_state_take_number(&texts[0]);
    int64_t second = private_state_take_number(&texts[1]);
    return first != second ? (first > second) - (first < second) : slice_compare(a->key, b->key);
}

// Makes room for one more in a section to which this operation has added `added`.
static void make_room(const struct controller *c, struct private_section s, int32_t added,
                      struct record_list *records)
{
    const struct image_config *section = private_section_entries(c->image, s);
    int32_t dropped = section->entries_count + added - DELETED_TOPICS_OF_SECTION;
    if (dropped < 0)
        return;
    struct image_config_entry *entries =
        mem_dup(section->entries, (size_t)section->entries_count * sizeof *entries);
    qsort(entries, (size_t)section->entries_count, sizeof *entries, by_age);
    private_section_set(records, s, entries[dropped].key, SLICE_NULL);
    mem_free(entries);
}

void deleted_topics_note(const struct controller *c, struct record_list *records)
{
    int32_t added[DELETED_TOPICS_SECTIONS] = {0};
    struct slice offset = slice_str(arena_printf(c->arena, "%lld", (long long)c->next_offset));
    for (uint32_t i = 0, count = records->count; i < count && records->count + 2 <= CONTROLLER_RECORDS_MAX;
         i++) {
        if (records->items[i].type != METADATA_REMOVE_TOPIC)
            continue;
        struct uuid topic = records->items[i].body.remove_topic.topic_id;
        struct private_section section = section_of(topic);
        if (added[section.index] == DELETED_TOPICS_OF_SECTION)
            continue;
        char key[UUID_TEXT_BYTES];
        uuid_format(topic, key);
        make_room(c, section, added[section.index]++, records);
        private_section_set(records, section, slice_str(key), offset);
    }
}
