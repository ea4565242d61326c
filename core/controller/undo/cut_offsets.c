// SPDX-License-Identifier: Apache-2.0
// Finds the events with former offsets in a topic, and rewrites the texts that have one beyond a cut.
#include "core/controller/undo/cut_offsets.h"

#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/position_reports.h"

#define RECORDS_MAX (CONTROLLER_RECORDS_MAX / 2) // leaves room for the cuts

struct topic_cuts topic_cuts_none(const struct image_topic *t, struct arena *arena)
{
    struct topic_cuts cuts = {.topic = topic_id(t), .count = topic_partition_count(t)};
    cuts.offsets = arena_alloc(arena, ((size_t)cuts.count + 1) * sizeof *cuts.offsets);
    for (int32_t i = 0; i < cuts.count; i++)
        cuts.offsets[i] = -1;
    return cuts;
}

// The topic's own id, and those of the deleted topics that undos have brought back as this one.
static int32_t list_ids(const struct image *image, const struct event *events, int32_t count,
                        struct uuid topic, struct uuid *ids)
{
    int32_t found = 0;
    ids[found++] = topic;
    for (int32_t i = count; i-- > 0;)
        if (events[i].type == EVENT_TOPIC_DELETED && events[i].state != EVENT_KEPT &&
            uuid_equal(event_new_topic(image, events[i].id), ids[found - 1]))
            ids[found++] = events[i].topic_id;
    return found;
}

struct setback {
    const struct topic_cuts *cuts;
    const struct uuid *ids;
    int32_t ids_count;
};

static bool names_topic(const struct setback *s, struct slice text)
{
    for (int32_t i = 0; i < s->ids_count; i++) {
        char id[UUID_TEXT_BYTES];
        uuid_format(s->ids[i], id);
        if (memmem(text.data, text.len, id, strlen(id)))
            return true;
    }
    return false;
}

// The leader epoch goes too, since it is that of a record which was cut off.
static bool set_back(const struct setback *s, struct position *p)
{
    log_offset cut = p->exists && p->partition < s->cuts->count ? s->cuts->offsets[p->partition] : -1;
    for (int32_t i = 0; cut >= 0 && p->offset > cut && i < s->ids_count; i++) {
        if (uuid_equal(p->topic, s->ids[i])) {
            p->offset = cut;
            p->epoch = -1;
            return true;
        }
    }
    return false;
}

static bool rewrite_event(struct controller *c, const struct setback *s, log_offset id, struct arena *scratch,
                          size_t *bytes, struct record_list *records)
{
    int32_t stored = 0;
    while (!slice_is_null(positions_text(c->image, id, 0, stored)))
        stored++;
    for (int32_t number = 0, next = stored; number < stored; number++) {
        struct slice text = positions_text(c->image, id, 0, number), *texts = NULL;
        struct positions list = {.arena = scratch};
        int32_t changed = 0, count = 0;
        if (names_topic(s, text))
            (void)positions_decode(&list, text);
        for (int32_t i = 0; i < list.count; i++)
            changed += set_back(s, &list.items[i]);
        if (changed == 0)
            continue;
        if (*bytes >= CUT_OFFSETS_BYTES_MAX || records->count >= RECORDS_MAX)
            return false;
        list.arena = c->arena;
        (void)positions_encode(&list, POSITIONS_REPORT_BYTES_MAX, &texts, &count);
        for (int32_t i = 0; i < count; i++) { // a text that has grown may have become two
            positions_set_text(records, id, 0, i == 0 ? number : next++, texts[i]);
            *bytes += texts[i].len;
        }
    }
    return true;
}

bool cut_offsets_set_back(struct controller *c, const struct topic_cuts *cuts, size_t *bytes,
                          struct record_list *records)
{
    bool has_cut = false, is_done = true;
    for (int32_t i = 0; i < cuts->count; i++)
        has_cut |= cuts->offsets[i] >= 0;
    if (!has_cut)
        return true;
    struct arena scratch;
    int32_t count = 0;
    arena_init(&scratch);
    const struct event *events = events_list(c->image, &scratch, &count);
    struct uuid *ids = arena_alloc(&scratch, ((size_t)count + 1) * sizeof *ids);
    struct setback s = {cuts, ids, list_ids(c->image, events, count, cuts->topic, ids)};
    for (int32_t i = 0; is_done && i < count; i++)
        if (events[i].type == EVENT_OFFSETS_CHANGED && events[i].state != EVENT_UNDONE)
            is_done = rewrite_event(c, &s, events[i].id, &scratch, bytes, records);
    arena_fini(&scratch);
    return is_done;
}
