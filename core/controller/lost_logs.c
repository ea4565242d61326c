// SPDX-License-Identifier: Apache-2.0
// Marks of lost logs: section "lost-log/TOPIC-ID/PARTITION", key = broker id, value = leader epoch,
// followed by " unclean" for that kind. Older controllers take the latter for void and delete it.
#include "core/controller/lost_logs.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/controller/private_state.h"

#define PREFIX "lost-log/"
#define TOPIC_AT (sizeof PREFIX - 1)
#define PARTITION_AT (TOPIC_AT + UUID_TEXT_BYTES) // the slash takes the place of the NUL
#define NUMBER_BYTES 12
#define VALUE_BYTES (NUMBER_BYTES + sizeof " unclean")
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

static struct slice value_of(enum log_mark mark, leader_epoch epoch, char out[VALUE_BYTES])
{
    (void)snprintf(out, VALUE_BYTES, "%d%s", epoch, mark == LOG_MARK_UNCLEAN ? " unclean" : "");
    return slice_str(out);
}

static enum log_mark mark_in(struct slice value, const struct image_partition *p)
{
    char text[VALUE_BYTES];
    if (!p || slice_is_null(value))
        return LOG_MARK_NONE;
    if (slice_equal(value, value_of(LOG_MARK_LOST, p->epoch, text)))
        return LOG_MARK_LOST;
    return slice_equal(value, value_of(LOG_MARK_UNCLEAN, p->epoch, text)) ? LOG_MARK_UNCLEAN : LOG_MARK_NONE;
}

enum log_mark log_mark_of(const struct image *img, const struct image_topic *t, partition_id index,
                          broker_id id)
{
    char section[SECTION_BYTES], key[NUMBER_BYTES];
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader != LEADER_NONE)
        return LOG_MARK_NONE;
    return mark_in(private_state_get(img, section_of(t, index, section), decimal(id, key)), p);
}

bool lost_log(const struct image *img, const struct image_topic *t, partition_id index, broker_id id)
{
    return log_mark_of(img, t, index, id) == LOG_MARK_LOST;
}

int32_t lost_logs_count(const struct image *img, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    int32_t count = 0;
    for (int32_t i = 0; i < p->replicas_count; i++)
        count += lost_log(img, t, index, partition_replicas(p)[i]);
    return count;
}

bool log_marks_exist(const struct image *img, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (log_mark_of(img, t, index, partition_replicas(p)[i]) != LOG_MARK_NONE)
            return true;
    return false;
}

void log_mark_set(struct record_list *records, const struct image_topic *t, partition_id index, broker_id id,
                  enum log_mark mark, leader_epoch epoch)
{
    char section[SECTION_BYTES], key[NUMBER_BYTES], value[VALUE_BYTES];
    private_state_set(records, section_of(t, index, section), decimal(id, key), value_of(mark, epoch, value));
}

static bool parse_section(struct slice name, char text[SECTION_BYTES], struct uuid *topic,
                          partition_id *index)
{
    if (name.len <= PARTITION_AT || name.len >= SECTION_BYTES || memcmp(name.data, PREFIX, TOPIC_AT) != 0 ||
        !uuid_parse(slice_of(name.data + TOPIC_AT, UUID_TEXT_BYTES - 1), topic))
        return false;
    memcpy(text, name.data, name.len);
    text[name.len] = 0;
    *index = (partition_id)strtol(text + PARTITION_AT, NULL, 10);
    return true;
}

bool lost_log_is_marked_by(const struct image *img, const struct kp_config_record *r, struct uuid *topic,
                           partition_id *index)
{
    char section[SECTION_BYTES];
    return r->resource_type == PRIVATE_STATE_RESOURCE &&
           parse_section(r->resource_name, section, topic, index) &&
           mark_in(r->value, image_partition(img, *topic, *index)) == LOG_MARK_LOST;
}

struct sweep {
    const struct image *image;   // where the marks are
    struct record_list *records; // takes the deletions
    uint32_t records_max;        // the sweep ends here
};

static int sweep_section(const struct image_config *config, void *data)
{
    struct sweep *s = data;
    struct uuid topic;
    partition_id index;
    char section[SECTION_BYTES];
    if (config->type != PRIVATE_STATE_RESOURCE || !parse_section(config->name, section, &topic, &index))
        return 0;
    const struct image_partition *p = image_partition(s->image, topic, index);
    for (int32_t i = 0; i < config->entries_count && s->records->count < s->records_max; i++)
        if (mark_in(config->entries[i].value, p) == LOG_MARK_NONE)
            private_state_set(s->records, section, config->entries[i].key, SLICE_NULL);
    return s->records->count >= s->records_max;
}

void lost_logs_sweep(const struct image *img, struct record_list *records, uint32_t records_max)
{
    struct sweep s = {img, records, records_max};
    (void)image_config_each(img, sweep_section, &s);
}
