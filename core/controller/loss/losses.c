// SPDX-License-Identifier: Apache-2.0
// Reads and writes the stored losses.
#include "core/controller/loss/losses.h"

#include <stdlib.h>

// A value that cannot be read is still a loss, of which nothing more is known.
static struct record_loss parse(struct private_section s, struct slice cause, struct slice value)
{
    struct record_loss loss = {.topic_id = s.topic, .partition = s.index, .cause = cause};
    loss.id = private_state_take_number(&value);
    loss.time = private_state_take_number(&value);
    loss.broker = (broker_id)private_state_take_number(&value);
    loss.from = private_state_take_number(&value);
    loss.to = private_state_take_number(&value);
    return loss;
}

bool loss_find(const struct image *image, struct uuid topic, partition_id index, struct slice cause,
               struct record_loss *out)
{
    struct private_section s = partition_section(PRIVATE_LOSS, topic, index);
    struct slice value = private_section_get(image, s, cause);
    *out = parse(s, cause, value);
    return !slice_is_null(value);
}

void loss_store(struct record_list *records, const struct image *image, struct record_loss loss)
{
    struct record_loss earlier;
    if (loss_find(image, loss.topic_id, loss.partition, loss.cause, &earlier)) {
        loss.from = earlier.from < loss.from ? earlier.from : loss.from;
        loss.to = earlier.to > loss.to ? earlier.to : loss.to;
    }
    const char *value =
        arena_printf(records->arena, "%lld %lld %d %lld %lld", (long long)loss.id, (long long)loss.time,
                     loss.broker, (long long)loss.from, (long long)loss.to);
    private_section_set(records, partition_section(PRIVATE_LOSS, loss.topic_id, loss.partition), loss.cause,
                        slice_str(value));
}

void loss_delete(struct record_list *records, const struct record_loss *loss)
{
    private_section_set(records, partition_section(PRIVATE_LOSS, loss->topic_id, loss->partition),
                        loss->cause, SLICE_NULL);
}

bool loss_of_record(const struct kp_config_record *r, struct record_loss *out)
{
    struct private_section s;
    if (!private_section_parse(PRIVATE_LOSS, r->resource_type, r->resource_name, &s))
        return false;
    *out = parse(s, r->name, r->value);
    return true;
}

static int by_id(const void *left, const void *right)
{
    const struct record_loss *a = left, *b = right;
    return a->id != b->id ? (a->id > b->id) - (a->id < b->id) : slice_compare(a->cause, b->cause);
}

struct record_loss *losses_list(const struct image *image, struct arena *arena, int32_t *count)
{
    struct private_list all = private_state_list(image, PRIVATE_LOSS, arena);
    struct record_loss *list = arena_alloc(arena, all.entries_count * sizeof *list);
    *count = 0;
    for (const struct stored_section *s = all.sections; s < all.sections + all.count; s++) {
        struct record_loss *first = list + *count;
        for (int32_t i = 0; i < s->config->entries_count; i++)
            list[(*count)++] = parse(s->section, s->config->entries[i].key, s->config->entries[i].value);
        qsort(first, (size_t)s->config->entries_count, sizeof *list, by_id);
    }
    return list;
}

// A possible loss with a time from a clock that was far ahead must end too.
bool loss_has_lapsed(struct private_section s, struct image_config_entry e, time_ms now)
{
    struct record_loss loss = parse(s, e.key, e.value);
    return loss_is_only_possible(loss.cause, loss.to) &&
           (loss.time <= now - POSSIBLE_LOSS_MS || loss.time > now + POSSIBLE_LOSS_MS);
}
