// SPDX-License-Identifier: Apache-2.0
// Marks of lost logs: section "lost-log/TOPIC-ID/PARTITION", key = broker id, value = leader epoch.
#include "core/controller/lost_logs.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/controller/private_state.h"

#define PREFIX "lost-log/"
#define TOPIC_AT (sizeof PREFIX - 1)
#define PARTITION_AT (TOPIC_AT + UUID_TEXT_BYTES) // the slash takes the place of the NUL
#define NUMBER_BYTES 12
#define SECTION_BYTES (PARTITION_AT + NUMBER_BYTES)

static const char *section_of(const struct image_topic *t, partition_id index, char out[SECTION_BYTES])
{
    char id[UUID_TEXT_BYTES];
    uuid_format(topic_id(t), id);
    (void)snprintf(out, SECTION_BYTES, PREFIX "%s/%d", id, index);
    return out;
}

static struct slice decimal(int32_t number, char out[NUMBER_BYTES])
{
    (void)snprintf(out, NUMBER_BYTES, "%d", number);
    return slice_str(out);
}

static bool mark_holds(struct slice value, const struct image_partition *p)
{
    char epoch[NUMBER_BYTES];
    return p && slice_equal(value, decimal(p->epoch, epoch));
}

bool lost_log(const struct image *img, const struct image_topic *t, partition_id index, broker_id id)
{
    char section[SECTION_BYTES], key[NUMBER_BYTES];
    const struct image_partition *p = topic_partition(t, index);
    return p->leader == LEADER_NONE &&
           mark_holds(private_state_get(img, section_of(t, index, section), decimal(id, key)), p);
}

int32_t lost_logs_count(const struct image *img, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    int32_t count = 0;
    for (int32_t i = 0; i < p->replicas_count; i++)
        count += lost_log(img, t, index, partition_replicas(p)[i]);
    return count;
}

void lost_log_mark(struct record_list *records, const struct image_topic *t, partition_id index, broker_id id)
{
    char section[SECTION_BYTES], key[NUMBER_BYTES], epoch[NUMBER_BYTES];
    private_state_set(records, section_of(t, index, section), decimal(id, key),
                      decimal(topic_partition(t, index)->epoch, epoch));
}

struct sweep {
    const struct image *image;   // where the marks are
    struct record_list *records; // takes the deletions
    uint32_t records_max;        // the sweep ends here
};

static int sweep_section(const struct image_config *config, void *data)
{
    struct sweep *s = data;
    struct slice name = config->name;
    struct uuid topic;
    if (config->type != PRIVATE_STATE_RESOURCE || name.len <= PARTITION_AT || name.len >= SECTION_BYTES ||
        memcmp(name.data, PREFIX, TOPIC_AT) != 0 ||
        !uuid_parse(slice_of(name.data + TOPIC_AT, UUID_TEXT_BYTES - 1), &topic))
        return 0;
    char section[SECTION_BYTES] = "";
    memcpy(section, name.data, name.len);
    const struct image_partition *p =
        image_partition(s->image, topic, (partition_id)strtol(section + PARTITION_AT, NULL, 10));
    for (int32_t i = 0; i < config->entries_count && s->records->count < s->records_max; i++)
        if (!mark_holds(config->entries[i].value, p))
            private_state_set(s->records, section, config->entries[i].key, SLICE_NULL);
    return s->records->count >= s->records_max;
}

void lost_logs_sweep(const struct image *img, struct record_list *records, uint32_t records_max)
{
    struct sweep s = {img, records, records_max};
    (void)image_config_each(img, sweep_section, &s);
}
