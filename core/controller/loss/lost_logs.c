// SPDX-License-Identifier: Apache-2.0
// Reads and writes the marks of lost logs. Older controllers take an unclean mark for obsolete and delete it.
#include "core/controller/loss/lost_logs.h"

#include <stdio.h>

#define NUMBER_BYTES 12
#define VALUE_BYTES (NUMBER_BYTES + sizeof " unclean")
// In the place of a broker id.
#define RESTORED (-1)
#define UNCOMPARED (-2)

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
    char key[NUMBER_BYTES];
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader != LEADER_NONE)
        return LOG_MARK_NONE;
    return mark_in(
        private_section_get(img, partition_section(PRIVATE_LOST_LOG, topic_id(t), index), decimal(id, key)),
        p);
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
    return logs_are_uncompared(img, t, index);
}

void log_mark_set(struct record_list *records, const struct image_topic *t, partition_id index, broker_id id,
                  enum log_mark mark, leader_epoch epoch)
{
    char key[NUMBER_BYTES], value[VALUE_BYTES];
    private_section_set(records, partition_section(PRIVATE_LOST_LOG, topic_id(t), index), decimal(id, key),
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

void log_mark_uncompared(struct record_list *records, const struct image_topic *t, partition_id index,
                         leader_epoch epoch)
{
    log_mark_set(records, t, index, UNCOMPARED, LOG_MARK_UNCLEAN, epoch);
}

bool logs_are_uncompared(const struct image *img, const struct image_topic *t, partition_id index)
{
    return log_mark_of(img, t, index, UNCOMPARED) != LOG_MARK_NONE;
}

bool lost_log_is_marked_by(const struct image *img, const struct kp_config_record *r, struct uuid *topic,
                           partition_id *index)
{
    struct private_section s;
    if (!private_section_parse(PRIVATE_LOST_LOG, r->resource_type, r->resource_name, &s))
        return false;
    *topic = s.topic;
    *index = s.index;
    return mark_in(r->value, image_partition(img, s.topic, s.index)) == LOG_MARK_LOST;
}

bool log_mark_has_lapsed(const struct image *img, struct private_section s, struct image_config_entry e)
{
    return mark_in(e.value, image_partition(img, s.topic, s.index)) == LOG_MARK_NONE;
}
