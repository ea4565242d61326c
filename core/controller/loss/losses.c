// SPDX-License-Identifier: Apache-2.0
// Stored losses: section "loss/TOPIC-ID/PARTITION", key = cause, value = "ID TIME BROKER FROM TO".
#include "core/controller/loss/losses.h"

#include <stdlib.h>

#include "core/controller/private_state.h"

#define PREFIX "loss/"

// A value that cannot be read is still a loss, of which nothing more is known.
static struct record_loss parse(struct uuid topic, partition_id index, struct slice cause, struct slice value)
{
    struct record_loss loss = {.topic_id = topic, .partition = index, .cause = cause};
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
    char section[PARTITION_SECTION_BYTES];
    struct slice value = private_state_get(image, partition_section(PREFIX, topic, index, section), cause);
    *out = parse(topic, index, cause, value);
    return !slice_is_null(value);
}

void loss_store(struct record_list *records, const struct image *image, struct record_loss loss)
{
    struct record_loss earlier;
    if (loss_find(image, loss.topic_id, loss.partition, loss.cause, &earlier)) {
        loss.from = earlier.from < loss.from ? earlier.from : loss.from;
        loss.to = earlier.to > loss.to ? earlier.to : loss.to;
    }
    char section[PARTITION_SECTION_BYTES];
    const char *value =
        arena_printf(records->arena, "%lld %lld %d %lld %lld", (long long)loss.id, (long long)loss.time,
                     loss.broker, (long long)loss.from, (long long)loss.to);
    private_state_set(records, partition_section(PREFIX, loss.topic_id, loss.partition, section), loss.cause,
                      slice_str(value));
}

void loss_delete(struct record_list *records, const struct record_loss *loss)
{
    char section[PARTITION_SECTION_BYTES];
    private_state_set(records, partition_section(PREFIX, loss->topic_id, loss->partition, section),
                      loss->cause, SLICE_NULL);
}

bool loss_of_record(const struct kp_config_record *r, struct record_loss *out)
{
    struct uuid topic;
    partition_id index = 0;
    if (!partition_section_parse(PREFIX, r->resource_type, r->resource_name, &topic, &index))
        return false;
    *out = parse(topic, index, r->name, r->value);
    return true;
}

// ---- all of them ----------------------------------------------------------------------------------------
struct named_loss {
    struct slice topic; // null: the partition is gone
    struct record_loss loss;
};

struct collection {
    const struct image *image;
    struct named_loss *items; // NULL: only count
    int32_t count;
};

static int collect_section(const struct image_config *section, void *data)
{
    struct collection *all = data;
    struct uuid topic;
    partition_id index = 0;
    if (!partition_section_parse(PREFIX, section->type, section->name, &topic, &index))
        return 0;
    bool exists = image_partition(all->image, topic, index) != NULL;
    struct slice name = exists ? topic_name(image_topic(all->image, topic)) : SLICE_NULL;
    for (int32_t i = 0; all->items && i < section->entries_count; i++) {
        const struct image_config_entry *entry = &section->entries[i];
        all->items[all->count + i] = (struct named_loss){name, parse(topic, index, entry->key, entry->value)};
    }
    all->count += section->entries_count;
    return 0;
}

static struct collection collect(const struct image *image, struct arena *arena)
{
    struct collection all = {.image = image};
    (void)image_config_each(image, collect_section, &all);
    all.items = arena_alloc(arena, ((size_t)all.count + 1) * sizeof *all.items);
    if (all.count > 0) {
        all.count = 0;
        (void)image_config_each(image, collect_section, &all);
    }
    return all;
}

static int by_place(const void *a, const void *b)
{
    const struct named_loss *x = a;
    const struct named_loss *y = b;
    int order = slice_compare(x->topic, y->topic);
    if (order != 0)
        return order;
    if (x->loss.partition != y->loss.partition)
        return x->loss.partition < y->loss.partition ? -1 : 1;
    if (x->loss.id != y->loss.id)
        return x->loss.id < y->loss.id ? -1 : 1;
    return slice_compare(x->loss.cause, y->loss.cause);
}

struct record_loss *losses_list(const struct image *image, struct arena *arena, int32_t *count)
{
    struct collection all = collect(image, arena);
    qsort(all.items, (size_t)all.count, sizeof *all.items, by_place);
    struct record_loss *list = arena_alloc(arena, ((size_t)all.count + 1) * sizeof *list);
    *count = 0;
    for (int32_t i = 0; i < all.count; i++)
        if (!slice_is_null(all.items[i].topic))
            list[(*count)++] = all.items[i].loss;
    return list;
}

// A doubt from a clock that was far ahead must end too.
static bool has_ended(const struct record_loss *loss, time_ms now)
{
    return loss_is_doubt(loss->cause, loss->to) &&
           (loss->time <= now - LOSS_DOUBT_MS || loss->time > now + LOSS_DOUBT_MS);
}

void losses_sweep(const struct image *image, time_ms now, struct record_list *records, uint32_t records_max)
{
    struct collection all = collect(image, records->arena);
    for (int32_t i = 0; i < all.count && records->count < records_max; i++)
        if (slice_is_null(all.items[i].topic) || has_ended(&all.items[i].loss, now))
            loss_delete(records, &all.items[i].loss);
}
