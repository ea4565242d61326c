// SPDX-License-Identifier: Apache-2.0
// Finds the leftovers of a snapshot: offsets that were copied here, and that the source no longer has.
//
// They are listed and not deleted. A source that has lost its offsets answers like one that has deleted them,
// and the copies are then the only good ones.
//
// 1. Starts from the offsets of the groups here, which the round has read.
// 2. Picks the untouched copies that the snapshot lacks.
// 3. Asks the source for the first few by name, since its list leaves out the groups of a broker that is down
//    and those that the login may not see. Only their coordinator answers without an error.
//
// A call that fails shortens the list, and never fails the round.
#include "core/server/mirror/mirror_sync_groups.h"

#include "core/base/shell_word.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"

#define ASKED_MAX 6          // leaves room among a stage's lines
#define ADVICE_BYTES_MAX 470 // a longer line is cut, and its command with it

// Of one group in one topic.
struct leftover {
    struct slice group;
    const struct snapshot_topic *topic;
    partition_id *partitions;
    int32_t count;
    bool whole;     // the group has no other offsets in the topic
    bool confirmed; // by its coordinator at the source
};

// In the round's arena.
struct leftover_search {
    struct leftover asked[ASKED_MAX];
    int32_t asked_count;
    struct sync_names others; // groups
};

// ---- the lines

// False: the line is too long.
static bool add_advice(struct sync_task *t, const struct leftover *l)
{
    struct strbuf text = {0};
    strbuf_printf(&text,
                  "group " SLICE_FMT
                  ": the removal of its offsets at the source; if that was meant, run here: "
                  "kraft-admin groups delete-offsets %s --topic=" SLICE_FMT,
                  SLICE_ARG(l->group), shell_operand("group", l->group).text, SLICE_ARG(l->topic->name));
    for (int32_t i = 0; !l->whole && i < l->count; i++)
        strbuf_printf(&text, "%c%d", i == 0 ? ':' : ',', l->partitions[i]);
    bool fits = text.len <= ADVICE_BYTES_MAX;
    if (fits)
        sync_texts_add(&t->offsets->leftovers, strbuf_slice(&text));
    strbuf_fini(&text);
    return fits;
}

static void finish(struct sync_task *t)
{
    struct offset_snapshot *s = t->offsets;
    struct leftover_search *search = s->search;
    struct slice named = SLICE_NULL;
    for (const struct leftover *l = search->asked; l < search->asked + search->asked_count; l++) {
        bool is_advised = l->confirmed && add_advice(t, l);
        if (!is_advised && !slice_equal(named, l->group))
            sync_names_add(&search->others, named = l->group);
    }
    if (search->others.count > 0 && !t->round.failed)
        sync_texts_add(
            &s->leftovers,
            slice_str(arena_printf(&t->batch, "groups with copied offsets that the source does not list: %s",
                                   sync_names_text(&search->others, &t->batch))));
    s->search = NULL;
    s->then(t);
}

// ---- the source

static void take_answer(struct sync_task *t, void *data, const void *response, int16_t version)
{
    struct leftover *l = data;
    const struct kp_offset_fetch_response *in = response;
    bool gone =
        in->error_code == KE_NONE && in->topics_count == 1 && in->topics->partitions_count == l->count;
    for (int32_t i = 0; gone && i < l->count; i++)
        gone =
            in->topics->partitions[i].error_code == KE_NONE && in->topics->partitions[i].committed_offset < 0;
    l->confirmed |= gone;
}

// FindCoordinator would make a source without an offsets topic create one, so every broker is asked.
static void ask_source(struct sync_task *t)
{
    static const struct sync_api api = {
        .key = KP_API_OFFSET_FETCH, .version_min = 2, .version_max = 7, .take = take_answer};
    struct leftover_search *search = t->offsets->search;
    for (struct leftover *l = search->asked; l < search->asked + search->asked_count; l++) {
        struct kp_offset_fetch_request_offset_fetch_request_topic topic = {
            .name = l->topic->name, .partition_indexes = l->partitions, .partition_indexes_count = l->count};
        struct kp_offset_fetch_request q = {.group_id = l->group,
                                            .topics = arena_dup(&t->round.arena, &topic, sizeof topic),
                                            .topics_count = 1};
        for (size_t i = 0; i < t->round.brokers_count; i++)
            sync__send(t, t->source, t->round.brokers[i], &api, &q, l);
    }
    t->next = finish;
}

// ---- the groups here

// `theirs` is the source's group of that name, or NULL. *at moves past the group's offsets in one topic.
static struct leftover leftover_in(struct sync_task *t, const struct synced_group *g,
                                   const struct synced_group *theirs, int32_t *at)
{
    const struct snapshot_topic *own = g->offsets[*at].topic;
    struct snapshot_topic *topic = hmap_get(&t->offsets->topics, own->name);
    struct leftover l = {.group = g->id, .topic = topic, .whole = !t->own->failed};
    for (; *at < g->count && g->offsets[*at].topic == own; ++*at) {
        const struct group_offset *o = &g->offsets[*at];
        bool is_untouched = !o->read.origin.on_copy && o->read.origin.copied == o->read.offset;
        if (!is_untouched || (theirs && groups__find(theirs, topic, o->partition))) {
            l.whole = false;
            continue;
        }
        if (l.count == 0)
            l.partitions = SYNC_ARRAY(&t->batch, l.partitions, own->partitions);
        l.partitions[l.count++] = o->partition;
    }
    return l;
}

static void pick(struct sync_task *t, const struct synced_group *g, const struct synced_group *theirs)
{
    struct leftover_search *search = t->offsets->search;
    for (int32_t at = 0; at < g->count;) {
        arena_reset(&t->batch);
        struct leftover l = leftover_in(t, g, theirs, &at);
        if (l.count == 0)
            continue;
        if (search->asked_count == ASKED_MAX) {
            sync_names_add(&search->others, l.group);
            return;
        }
        l.group = arena_dup_slice(&t->round.arena, l.group);
        l.partitions = arena_dup(&t->round.arena, l.partitions, (size_t)l.count * sizeof *l.partitions);
        search->asked[search->asked_count++] = l;
    }
}

void leftovers__find(struct sync_task *t, sync_step *then)
{
    struct offset_snapshot *s = t->offsets;
    s->search = arena_zalloc(&t->round.arena, sizeof *s->search);
    s->then = then;
    struct hmap theirs;
    hmap_init_for_peers(&theirs, HMAP_SLICE);
    for (struct synced_group *g = s->groups; g; g = g->next)
        if (g->count > 0 && !g->share)
            (void)hmap_put(&theirs, g->id, g);
    for (const struct synced_group *g = t->own->groups; g; g = g->next)
        pick(t, g, hmap_get(&theirs, g->id));
    hmap_fini(&theirs);
    t->next = ask_source;
}
