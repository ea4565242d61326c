// SPDX-License-Identifier: Apache-2.0
// Reads and writes the marks of lost logs. Older controllers take an unclean or unconfirmed mark and a
// former end for obsolete and delete them.
#include "core/controller/loss/lost_logs.h"

#include <stdio.h>

#include "core/base/broker_list.h"

#define NUMBER_BYTES 12
#define VALUE_BYTES (NUMBER_BYTES + sizeof " unclean")
#define END_PREFIX "end-" // of the key of a former end
#define END_KEY_BYTES (sizeof END_PREFIX + NUMBER_BYTES)
#define UNCONFIRMED_PREFIX "unconfirmed-"
#define UNCONFIRMED_KEY_BYTES (sizeof UNCONFIRMED_PREFIX + NUMBER_BYTES)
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

static struct slice end_key(broker_id id, char out[END_KEY_BYTES])
{
    (void)snprintf(out, END_KEY_BYTES, END_PREFIX "%d", id);
    return slice_str(out);
}

static struct log_loss loss_in(struct slice value, const struct image_partition *p)
{
    if (!p || slice_is_null(value) || private_state_take_number(&value) != p->epoch)
        return log_loss_none();
    return log_loss_decode(private_state_take_number(&value));
}

struct log_loss lost_log_reported(const struct image *img, const struct image_topic *t, partition_id index,
                                  broker_id id)
{
    char key[END_KEY_BYTES];
    struct private_section s = partition_section(PRIVATE_LOST_LOG, topic_id(t), index);
    return loss_in(private_section_get(img, s, end_key(id, key)), topic_partition(t, index));
}

void lost_log_set_reported(struct record_list *records, const struct image_topic *t, partition_id index,
                           broker_id id, struct log_loss loss, leader_epoch epoch)
{
    char key[END_KEY_BYTES];
    private_section_set(
        records, partition_section(PRIVATE_LOST_LOG, topic_id(t), index), end_key(id, key),
        slice_str(arena_printf(records->arena, "%d %lld", epoch, (long long)log_loss_encode(loss))));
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

static struct slice unconfirmed_key(broker_id id, char out[UNCONFIRMED_KEY_BYTES])
{
    (void)snprintf(out, UNCONFIRMED_KEY_BYTES, UNCONFIRMED_PREFIX "%d", id);
    return slice_str(out);
}

void log_mark_unconfirmed(struct record_list *records, const struct image_topic *t, partition_id index,
                          broker_id id, bool unconfirmed)
{
    char key[UNCONFIRMED_KEY_BYTES];
    private_section_set(records, partition_section(PRIVATE_LOST_LOG, topic_id(t), index),
                        unconfirmed_key(id, key), unconfirmed ? SLICE_LIT("true") : SLICE_NULL);
}

bool log_is_unconfirmed(const struct image *img, const struct image_topic *t, partition_id index,
                        broker_id id)
{
    char key[UNCONFIRMED_KEY_BYTES];
    return broker_list_has(PARTITION_LIST(topic_partition(t, index), elr), id) &&
           !slice_is_null(private_section_get(img, partition_section(PRIVATE_LOST_LOG, topic_id(t), index),
                                              unconfirmed_key(id, key)));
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
    const struct image_partition *p = image_partition(img, s.topic, s.index);
    if (p && private_state_take_prefix(&e.key, SLICE_LIT(UNCONFIRMED_PREFIX)))
        return !broker_list_has(PARTITION_LIST(p, elr), (broker_id)private_state_take_number(&e.key));
    return mark_in(e.value, p) == LOG_MARK_NONE && loss_in(e.value, p).kind == LOG_LOSS_NONE;
}
