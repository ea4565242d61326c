// SPDX-License-Identifier: Apache-2.0
// Says what an event keeps of each partition.
#include "core/controller/undo/event_parts.h"

#include "core/base/strbuf.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/removal.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/security/authorize.h"

struct lines {
    struct controller *c;
    struct slice *items;
    int32_t count;      // also those that found no room
    struct strbuf text; // of the next one
};

static void end_line(struct lines *l)
{
    if (l->count < EVENT_PARTS_MAX)
        l->items[l->count] = arena_dup_slice(l->c->arena, strbuf_slice(&l->text));
    l->count++;
    strbuf_clear(&l->text);
}

static void list_holders(struct lines *l, const struct event *e)
{
    int32_t count = 0;
    const struct kept_partition *partitions = kept_partitions_read(l->c->image, e->id, l->c->arena, &count);
    for (partition_id i = 0; i < count; i++) {
        struct broker_list holders = partitions[i].holders;
        strbuf_printf(&l->text, SLICE_FMT "-%d is kept on %sbroker%s", SLICE_ARG(e->subject), i,
                      holders.count > 0 ? "" : "no ", holders.count > 1 ? "s" : "");
        for (int32_t k = 0; k < holders.count; k++)
            strbuf_printf(&l->text, "%s%d", k > 0 ? "," : " ", holders.ids[k]);
        end_line(l);
    }
}

static void list_ranges(struct lines *l, const struct event *e)
{
    for (partition_id i = 0, count = removal_partition_count(l->c->image, e); i < count; i++) {
        const struct removed_ranges ranges = removal_of_partition(l->c->image, e->id, i).ranges;
        if (ranges.count == 0)
            continue;
        strbuf_printf(&l->text, SLICE_FMT "-%d had the offsets", SLICE_ARG(e->subject), i);
        for (const struct removed_range *r = ranges.items; r < ranges.items + ranges.count; r++) {
            strbuf_printf(&l->text, "%s %lld to ", r > ranges.items ? "," : "", (long long)r->from);
            if (r->to == RANGE_OPEN)
                strbuf_add_str(&l->text, "its present start");
            else
                strbuf_printf(&l->text, "%lld", (long long)r->to - 1);
        }
        end_line(l);
    }
}

// Also of a deleted topic, while the history has it. Null if it is not known, or the caller may not see it.
static struct slice name_of(struct controller *c, struct uuid topic, const struct event *events,
                            int32_t count)
{
    const struct image_topic *t = image_topic(c->image, topic);
    struct slice name = t ? topic_name(t) : SLICE_NULL;
    for (int32_t i = 0; slice_is_null(name) && i < count; i++)
        if (uuid_equal(events[i].topic_id, topic))
            name = events[i].subject;
    bool is_hidden = name.len > 0 && c->caller && !authorize_quiet(c->caller, ACL_DESCRIBE, ACL_TOPIC, name);
    return is_hidden ? SLICE_NULL : name;
}

static void list_former_offsets(struct lines *l, const struct event *e)
{
    struct controller *c = l->c;
    struct positions former = {.arena = c->arena};
    int32_t count = 0;
    const struct event *events = events_list(c->image, c->arena, &count);
    struct slice name = SLICE_NULL;
    positions_read(&former, c->image, e->id, 0);
    for (int32_t i = 0; i < former.count; i++) {
        const struct position *p = &former.items[i];
        if (i == 0 || !uuid_equal(p->topic, former.items[i - 1].topic))
            name = name_of(c, p->topic, events, count);
        if (slice_is_null(name))
            continue;
        strbuf_printf(&l->text, SLICE_FMT "-%d ", SLICE_ARG(name), p->partition);
        if (p->exists)
            strbuf_printf(&l->text, "was at offset %lld", (long long)p->offset);
        else
            strbuf_add_str(&l->text, "had no offset");
        end_line(l);
    }
}

struct slice *event_parts(struct controller *c, const struct event *e, int32_t *count)
{
    struct lines l = {.c = c, .items = arena_alloc(c->arena, (EVENT_PARTS_MAX + 1) * sizeof *l.items)};
    if (e->type == EVENT_TOPIC_DELETED && e->state == EVENT_KEPT)
        list_holders(&l, e);
    else if (e->type == EVENT_RECORDS_REMOVED)
        list_ranges(&l, e);
    else if (e->type == EVENT_OFFSETS_CHANGED)
        list_former_offsets(&l, e);
    strbuf_fini(&l.text);
    if (l.count > EVENT_PARTS_MAX)
        l.items[EVENT_PARTS_MAX] =
            slice_str(arena_printf(c->arena, "and %d more", l.count - EVENT_PARTS_MAX));
    *count = l.count > EVENT_PARTS_MAX ? EVENT_PARTS_MAX + 1 : l.count;
    return l.items;
}

void event_list_kept_partitions(struct controller *c, const struct event *e,
                                struct kp_describe_history_response_entry *out)
{
    if (e->state != EVENT_KEPT || e->type == EVENT_OFFSETS_CHANGED)
        return;
    int32_t count = 0;
    const struct kept_partition *deleted = NULL;
    if (e->type == EVENT_TOPIC_DELETED)
        deleted = kept_partitions_read(c->image, e->id, c->arena, &count);
    else
        count = removal_partition_count(c->image, e);
    out->kept_partitions = arena_zalloc(c->arena, ((size_t)count + 1) * sizeof *out->kept_partitions);
    for (partition_id i = 0; i < count; i++) {
        if ((deleted ? deleted[i].holders.count : removal_of_partition(c->image, e->id, i).ranges.count) == 0)
            continue;
        struct kp_describe_history_response_kept_partition *p =
            &out->kept_partitions[out->kept_partitions_count++];
        p->partition_index = i;
        if (deleted)
            BROKER_LIST_STORE(p, holders, deleted[i].holders);
    }
}
