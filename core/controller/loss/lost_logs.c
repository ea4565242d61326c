// SPDX-License-Identifier: Apache-2.0
// Marks of lost logs: section "lost-log/TOPIC-ID/PARTITION", key = broker id, value = leader epoch,
// followed by " unclean" for that kind. Older controllers take the latter for void and delete it.
#include "core/controller/loss/lost_logs.h"

#include <stdio.h>

#include "core/controller/private_state.h"

#define PREFIX "lost-log/"
#define NUMBER_BYTES 12
#define VALUE_BYTES (NUMBER_BYTES + sizeof " unclean")
#define RESTORED (-1) // in the place of a broker id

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
    char section[PARTITION_SECTION_BYTES], key[NUMBER_BYTES];
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader != LEADER_NONE)
        return LOG_MARK_NONE;
    return mark_in(
        private_state_get(img, partition_section(PREFIX, topic_id(t), index, section), decimal(id, key)), p);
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
    char section[PARTITION_SECTION_BYTES], key[NUMBER_BYTES], value[VALUE_BYTES];
    private_state_set(records, partition_section(PREFIX, topic_id(t), index, section), decimal(id, key),
                      value_of(mark, epoch, value));
}

void log_mark_restored(struct record_list *records, const struct image_topic *t, partition_id index,
                       leader_epoch epoch)
{
    log_mark_set(records, t, index, RESTORED, LOG_MARK_LOST, epoch);
}

bool logs_are_restored(const struct image *img, const struct image_topic *t, partition_id index)
{
    return lost_log(img, t, index, RESTORED);
}

bool lost_log_is_marked_by(const struct image *img, const struct kp_config_record *r, struct uuid *topic,
                           partition_id *index)
{
    return partition_section_parse(PREFIX, r->resource_type, r->resource_name, topic, index) &&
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
    if (!partition_section_parse(PREFIX, config->type, config->name, &topic, &index))
        return 0;
    const struct image_partition *p = image_partition(s->image, topic, index);
    for (int32_t i = 0; i < config->entries_count && s->records->count < s->records_max; i++)
        if (mark_in(config->entries[i].value, p) == LOG_MARK_NONE)
            config_record_add(s->records, config->type, config->name, config->entries[i].key, SLICE_NULL);
    return s->records->count >= s->records_max;
}

void lost_logs_sweep(const struct image *img, struct record_list *records, uint32_t records_max)
{
    struct sweep s = {img, records, records_max};
    (void)image_config_each(img, sweep_section, &s);
}
