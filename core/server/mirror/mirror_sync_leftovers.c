// SPDX-License-Identifier: Apache-2.0
// Finds the leftovers of a snapshot: offsets that were copied here, and that the source no longer has.
//
// They are listed and not deleted. A source that has lost its offsets answers like one that has deleted them,
// and the copies are then the only good ones.
//
// 1. Lists the groups here, and reads their offsets a batch at a time.
// 2. Picks the untouched copies that the snapshot lacks.
// 3. Asks the source for the first few by name, since its list leaves out the groups of a broker that is down
//    and those that the login may not see. Only their coordinator answers without an error.
//
// A call that fails shortens the list, and never fails the round.
#include "core/server/mirror/mirror_sync_groups.h"

#include "core/base/shell_word.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"

#define ASKED_MAX 6          // leaves room among a stage's lines
#define ADVICE_BYTES_MAX 470 // a longer line is cut, and its command with it

typedef struct kp_offset_fetch_response_offset_fetch_response_topics fetched_topic;

// Of one group in one topic.
struct leftover {
    struct slice group;
    const struct snapshot_topic *topic;
    partition_id *partitions;
    int32_t count;
    bool whole;     // the group has no other offsets in the topic
    bool confirmed; // by its coordinator at the source
};

struct local_group {
    struct local_group *next;
    struct slice id;
    broker_id coordinator;
};

// In the round's arena.
struct leftover_search {
    struct local_group *rest;
    struct slice batch[SYNC_BATCH_GROUPS];
    int32_t count;
    struct leftover asked[ASKED_MAX];
    int32_t asked_count;
    struct sync_names others; // groups
    sync_step *then;
};

// ---- the lines

static const char *advice(struct sync_task *t, const struct leftover *l)
{
    struct strbuf text = {0};
    strbuf_printf(&text,
                  "group " SLICE_FMT
                  ": the removal of its offsets at the source; if that was meant, run here: "
                  "kraft-admin groups delete-offsets %s --topic=" SLICE_FMT,
                  SLICE_ARG(l->group), shell_operand("group", l->group).text, SLICE_ARG(l->topic->name));
    for (int32_t i = 0; !l->whole && i < l->count; i++)
        strbuf_printf(&text, "%c%d", i == 0 ? ':' : ',', l->partitions[i]);
    struct slice all = strbuf_slice(&text);
    const char *line =
        all.len > ADVICE_BYTES_MAX ? NULL : arena_printf(&t->offsets->arena, SLICE_FMT, SLICE_ARG(all));
    strbuf_fini(&text);
    return line;
}

static void finish(struct sync_task *t)
{
    struct offset_snapshot *s = t->offsets;
    struct leftover_search *search = s->search;
    s->leftovers = SYNC_ARRAY(&s->arena, s->leftovers, ASKED_MAX + 1);
    struct slice named = SLICE_NULL;
    for (const struct leftover *l = search->asked; l < search->asked + search->asked_count; l++) {
        const char *line = l->confirmed ? advice(t, l) : NULL;
        if (line)
            s->leftovers[s->leftovers_count++] = line;
        else if (!slice_equal(named, l->group))
            sync_names_add(&search->others, named = l->group);
    }
    if (search->others.count > 0 && !t->round.failed)
        s->leftovers[s->leftovers_count++] =
            arena_printf(&s->arena, "groups with copied offsets that the source does not list: %s",
                         sync_names_text(&search->others, &t->round.arena));
    s->search = NULL;
    search->then(t);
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

static struct leftover leftover_in(struct sync_task *t, struct slice group, const fetched_topic *in)
{
    struct snapshot_topic *topic = hmap_get(&t->offsets->topics, in->name);
    const struct synced_group *theirs = hmap_get(&t->offsets->by_id, group);
    struct leftover l = {.group = group, .topic = topic};
    for (int32_t i = 0; topic && i < in->partitions_count; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_partitions *p = &in->partitions[i];
        struct offset_origin origin = kp_tag_get_offset_origin(&p->unknown_tags);
        if (origin.on_copy || origin.copied < 0 || origin.copied != p->committed_offset ||
            p->partition_index >= topic->partitions ||
            (theirs && groups__find(theirs, topic, p->partition_index)))
            continue;
        if (l.count == 0)
            l.partitions = SYNC_ARRAY(&t->batch, l.partitions, in->partitions_count);
        l.partitions[l.count++] = p->partition_index;
    }
    l.whole = l.count == in->partitions_count;
    return l;
}

static void take_offsets(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_offset_fetch_response *in = response;
    struct leftover_search *search = data;
    for (int32_t k = 0; k < in->groups_count; k++) {
        for (int32_t i = 0; i < in->groups[k].topics_count; i++) {
            struct leftover l = leftover_in(t, in->groups[k].group_id, &in->groups[k].topics[i]);
            if (l.count == 0)
                continue;
            if (search->asked_count == ASKED_MAX) {
                sync_names_add(&search->others, l.group);
                break;
            }
            l.group = arena_dup_slice(&t->round.arena, l.group);
            l.partitions = arena_dup(&t->round.arena, l.partitions, (size_t)l.count * sizeof *l.partitions);
            search->asked[search->asked_count++] = l;
        }
    }
}

static void read_batch(struct sync_task *t)
{
    static const struct sync_api api = {
        .key = KP_API_OFFSET_FETCH, .version_min = 8, .version_max = 9, .take = take_offsets};
    struct leftover_search *search = t->offsets->search;
    const struct local_group *first = search->rest;
    arena_reset(&t->batch);
    for (search->count = 0;
         search->rest && search->count < SYNC_BATCH_GROUPS && search->rest->coordinator == first->coordinator;
         search->rest = search->rest->next)
        search->batch[search->count++] = search->rest->id;
    struct kp_offset_fetch_request q = {.groups = SYNC_ARRAY(&t->batch, q.groups, search->count),
                                        .groups_count = search->count};
    for (int32_t i = 0; i < search->count; i++) {
        q.groups[i].group_id = search->batch[i];
        q.groups[i].member_epoch = -1;
        q.groups[i].topics_count = -1; // all
        kp_tag_add_flag(&q.groups[i].unknown_tags, KP_TAG_MIRROR, &t->batch);
    }
    if (first)
        sync__send(t, t->local, first->coordinator, &api, &q, search);
    t->next = first ? read_batch : ask_source;
}

static void take_list(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_list_groups_response *in = response;
    struct leftover_search *search = t->offsets->search;
    for (int32_t i = 0; i < in->groups_count; i++) {
        struct slice id = in->groups[i].group_id;
        if (slice_equal_str(in->groups[i].protocol_type, "share") || !sync__matches(t->groups, id))
            continue;
        struct local_group g = {search->rest, arena_dup_slice(&t->round.arena, id), *(const broker_id *)data};
        search->rest = arena_dup(&t->round.arena, &g, sizeof g);
    }
}

void leftovers__find(struct sync_task *t, sync_step *then)
{
    static const struct sync_api list = {.key = KP_API_LIST_GROUPS, .version_max = 4, .take = take_list};
    struct sync_round *r = &t->round;
    struct offset_snapshot *s = t->offsets;
    s->search = arena_zalloc(&r->arena, sizeof *s->search);
    s->search->then = then;
    for (struct synced_group *g = s->groups; g; g = g->next)
        if (g->count > 0 && !g->share)
            (void)hmap_put(&s->by_id, g->id, g);
    for (const struct image_broker *b = NULL; (b = image_broker_next(r->image, b));)
        if (!b->fenced)
            sync__send(t, t->local, b->id, &list, NULL, arena_dup(&r->arena, &b->id, sizeof b->id));
    t->next = read_batch;
}
