// SPDX-License-Identifier: Apache-2.0
// Stores a streams topology, and derives its tasks and the partition counts of its internal topics.
#include "core/group/streams/topology.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/metadata/topic_name.h"

#define PASSES_MAX 64   // over the subtopologies; each reaches at least one more level of repartitioning
#define ID_BYTES_MAX 64 // of a subtopology, which every assignment repeats; clients use numbers
#define NAMES_SHOWN 3   // in a status
#define SLOT_BYTES 128  // of a name in `by_name`, whose table is partly empty

typedef struct kp_streams_group_heartbeat_request_topology request_topology;
typedef struct kp_streams_group_heartbeat_request_subtopology request_subtopology;
typedef struct kp_streams_group_topology_value_copartition_group copartition_group;

// The request and the record have the same fields, so the codec can encode one as the other.
_Static_assert(sizeof(request_topology) == sizeof(struct kp_streams_group_topology_value) &&
                   sizeof(request_subtopology) == sizeof(subtopology) &&
                   sizeof(struct kp_streams_group_heartbeat_request_topic_info) == sizeof(internal_topic) &&
                   sizeof(struct kp_streams_group_heartbeat_request_copartition_group) ==
                       sizeof(copartition_group),
               "a request's topology has the layout of the record");

// ---- what a client may submit

static const char *check_name(struct slice name, struct arena *arena)
{
    const char *problem =
        topic_name_is_internal(name) ? "is one of the cluster's own" : topic_name_check(name);
    if (!problem)
        return NULL;
    return arena_printf(arena, "The topology cannot use the topic '%.*s': %s.",
                        (int)(name.len < TOPIC_NAME_BYTES_MAX ? name.len : TOPIC_NAME_BYTES_MAX),
                        (const char *)name.data, problem);
}

static const char *check_subtopology(const request_subtopology *s, struct arena *arena)
{
    const char *problem =
        s->subtopology_id.len > ID_BYTES_MAX ? "A subtopology id is longer than 64 bytes." : NULL;
    for (int32_t i = 0; !problem && i < s->source_topics_count; i++)
        problem = check_name(s->source_topics[i], arena);
    for (int32_t i = 0; !problem && i < s->repartition_sink_topics_count; i++)
        problem = check_name(s->repartition_sink_topics[i], arena);
    for (int32_t i = 0; !problem && i < s->repartition_source_topics_count; i++)
        problem = s->repartition_source_topics[i].partitions < 0
                      ? "A repartition topic has a negative number of partitions."
                      : check_name(s->repartition_source_topics[i].name, arena);
    for (int32_t i = 0; !problem && i < s->state_changelog_topics_count; i++)
        problem = s->state_changelog_topics[i].partitions != 0
                      ? "A changelog topic must leave its number of partitions to the coordinator."
                      : check_name(s->state_changelog_topics[i].name, arena);
    return problem;
}

const char *topology_check(const request_topology *in, struct arena *arena)
{
    int64_t items = in->subtopologies_count;
    for (int32_t i = 0; i < in->subtopologies_count; i++) {
        const request_subtopology *s = &in->subtopologies[i];
        items += (int64_t)s->source_topics_count + s->repartition_sink_topics_count +
                 s->repartition_source_topics_count + s->state_changelog_topics_count +
                 s->copartition_groups_count;
        for (int32_t k = 0; k < s->copartition_groups_count; k++)
            items += s->copartition_groups[k].source_topics_count +
                     s->copartition_groups[k].repartition_source_topics_count;
    }
    if (items > TOPOLOGY_ITEMS_MAX ||
        kp_message_size(&kp_streams_group_topology_value_type, in, 0) > TOPOLOGY_BYTES_MAX)
        return arena_printf(
            arena,
            "The topology is too large; split the application. The limits are %d bytes, and %d "
            "subtopologies and topics together.",
            TOPOLOGY_BYTES_MAX, TOPOLOGY_ITEMS_MAX);
    const char *problem = in->epoch < 0 ? "The topology epoch must not be negative." : NULL;
    for (int32_t i = 0; !problem && i < in->subtopologies_count; i++)
        problem = check_subtopology(&in->subtopologies[i], arena);
    return problem;
}

// ---- storing

static int compare_ids(const void *a, const void *b)
{
    return slice_compare(((const subtopology *)a)->subtopology_id, ((const subtopology *)b)->subtopology_id);
}

static struct topology_topic *add_topic(struct topology *t, struct slice name)
{
    struct topology_topic *topic = hmap_get(&t->by_name, name);
    if (!topic) {
        topic = &t->topics[t->topics_count++];
        *topic = (struct topology_topic){.name = name, .reader = -1};
        hmap_put(&t->by_name, name, topic);
    }
    return topic;
}

static void index_subtopology(struct topology *t, int32_t place)
{
    const subtopology *s = &t->value.subtopologies[place];
    for (int32_t i = 0; i < subtopology_inputs(s); i++) {
        struct topology_topic *topic = add_topic(t, subtopology_input(s, i));
        topic->reader = place;
        topic->is_source |= i < s->source_topics_count;
        if (i >= s->source_topics_count) {
            topic->is_repartition = true;
            topic->internal = &s->repartition_source_topics[i - s->source_topics_count];
        }
    }
    for (int32_t i = 0; i < s->repartition_sink_topics_count; i++)
        add_topic(t, s->repartition_sink_topics[i]);
    for (int32_t i = 0; i < s->state_changelog_topics_count; i++) {
        struct topology_topic *topic = add_topic(t, s->state_changelog_topics[i].name);
        if (!topic->internal)
            topic->internal = &s->state_changelog_topics[i];
    }
}

// Encoding and decoding again makes a deep copy, and equal topologies get equal bytes.
static struct topology *create(int32_t epoch, const void *subtopologies, int32_t count)
{
    const struct kp_message_type *type = &kp_streams_group_topology_value_type;
    struct kp_streams_group_topology_value sorted = {.epoch = epoch,
                                                     .subtopologies =
                                                         mem_calloc((size_t)count + 1, sizeof(subtopology)),
                                                     .subtopologies_count = count};
    if (count > 0)
        memcpy(sorted.subtopologies, subtopologies, (size_t)count * sizeof(subtopology));
    qsort(sorted.subtopologies, (size_t)count, sizeof(subtopology), compare_ids);

    struct topology *t = mem_zalloc(sizeof *t);
    arena_init(&t->arena);
    size_t size = kp_message_size(type, &sorted, 0);
    uint8_t *bytes = arena_alloc(&t->arena, size);
    int rc = kp_message_encode_into(type, &sorted, bytes, 0);
    mem_free(sorted.subtopologies);
    t->encoded = slice_of(bytes, size);
    struct kp_reader reader;
    kp_reader_init(&reader, t->encoded, &t->arena, NULL);
    rc = rc ? rc : kp_message_decode(type, &t->value, &reader, 0);
    if (rc != 0)
        t->value = (struct kp_streams_group_topology_value){.epoch = epoch};

    size_t names = 0;
    for (const subtopology *s = t->value.subtopologies; s && s < t->value.subtopologies + count; s++)
        names += (size_t)(subtopology_inputs(s) + s->repartition_sink_topics_count +
                          s->state_changelog_topics_count);
    t->topics = arena_alloc(&t->arena, names * sizeof *t->topics);
    t->tasks = arena_zalloc(&t->arena, (size_t)count * sizeof *t->tasks);
    hmap_init_for_peers(&t->by_name, HMAP_SLICE);
    for (int32_t i = 0; i < t->value.subtopologies_count; i++)
        index_subtopology(t, i);
    return t;
}

struct topology *topology_from_request(const request_topology *in)
{
    return create(in->epoch, in->subtopologies, in->subtopologies_count);
}

struct topology *topology_from_record(const struct kp_streams_group_topology_value *in)
{
    return create(in->epoch, in->subtopologies, in->subtopologies_count);
}

void topology_free(struct topology *t)
{
    if (!t)
        return;
    hmap_fini(&t->by_name);
    arena_fini(&t->arena);
    mem_free(t);
}

// An arena's blocks double in size, so half of them may be unused.
int64_t topology_bytes(const struct topology *t)
{
    return t ? (int64_t)(sizeof *t + ARENA_BLOCK_BYTES_FIRST + 2 * t->arena.used) +
                   (int64_t)t->topics_count * SLOT_BYTES
             : 0;
}

int32_t topology_find(const struct topology *t, struct slice subtopology_id)
{
    if (!t || t->value.subtopologies_count == 0)
        return -1;
    subtopology key = {.subtopology_id = subtopology_id};
    const subtopology *s =
        bsearch(&key, t->value.subtopologies, (size_t)t->value.subtopologies_count, sizeof key, compare_ids);
    return s ? (int32_t)(s - t->value.subtopologies) : -1;
}

int32_t topology_reader_of(const struct topology *t, struct slice topic)
{
    const struct topology_topic *found = hmap_get(&t->by_name, topic);
    return found ? found->reader : -1;
}

void topology_read_topics(const struct topology *t, struct hmap *names)
{
    for (int32_t i = 0; i < t->topics_count; i++)
        if (t->topics[i].reader >= 0)
            hmap_put(names, t->topics[i].name, &t->topics[i]);
}

// ---- resolving. Each step returns false if it has set a status that ends it.

static bool invalid(struct topology *t, const char *problem, struct slice name)
{
    t->is_invalid = true;
    t->status = STATUS_INCORRECTLY_PARTITIONED;
    (void)err_set(&t->detail, ERR_INVALID, "%s: " SLICE_FMT, problem, SLICE_ARG(name));
    return false;
}

static bool check_structure(struct topology *t)
{
    for (int32_t i = 0; i < t->value.subtopologies_count; i++) {
        const subtopology *s = &t->value.subtopologies[i];
        if (i > 0 && compare_ids(s - 1, s) == 0)
            return invalid(t, "Two subtopologies have the same id", s->subtopology_id);
        if (subtopology_inputs(s) == 0)
            return invalid(t, "A subtopology reads no topic", s->subtopology_id);
        bool listed = true;
        for (int32_t k = 0; k < s->copartition_groups_count; k++) {
            const copartition_group *g = &s->copartition_groups[k];
            for (int32_t n = 0; n < g->source_topics_count; n++)
                listed &= g->source_topics[n] >= 0 && g->source_topics[n] < s->source_topics_count;
            for (int32_t n = 0; n < g->repartition_source_topics_count; n++)
                listed &= g->repartition_source_topics[n] >= 0 &&
                          g->repartition_source_topics[n] < s->repartition_source_topics_count;
        }
        if (!listed)
            return invalid(t, "A subtopology co-partitions a topic that it does not read", s->subtopology_id);
    }
    return true;
}

// A missing source counts as one partition, so that faults of the structure show without it.
static void look_up_topics(struct topology *t, const struct image *image)
{
    uint64_t hash = 0;
    for (struct topology_topic *topic = t->topics; topic < t->topics + t->topics_count; topic++) {
        const struct image_topic *found = image_topic_named(image, topic->name);
        topic->existing = found ? topic_partition_count(found) : 0;
        topic->partitions = topic->is_repartition ? topic->internal->partitions : 0;
        if (topic->is_source && !topic->is_repartition)
            topic->partitions = found ? topic->existing : 1;
        topic->is_settled = topic->partitions > 0;
        if (found) {
            struct uuid id = topic_id(found);
            hash = hash_bytes_seeded(id.b, sizeof id.b, hash + (uint64_t)topic->existing);
        }
    }
    t->hash = (int64_t)hash;
}

static int32_t largest_input(const struct topology *t, const subtopology *s)
{
    int32_t largest = 0;
    for (int32_t i = 0; i < subtopology_inputs(s); i++) {
        const struct topology_topic *input = hmap_get(&t->by_name, subtopology_input(s, i));
        largest = input->partitions > largest ? input->partitions : largest;
    }
    return largest;
}

// Kafka lets any one writer decide, so an existing topic that fits one of them is right.
static bool size_sinks(struct topology *t, const subtopology *s)
{
    bool changed = false;
    int32_t partitions = largest_input(t, s);
    for (int32_t i = 0; partitions > 0 && i < s->repartition_sink_topics_count; i++) {
        struct topology_topic *sink = hmap_get(&t->by_name, s->repartition_sink_topics[i]);
        if (sink->is_settled || !sink->is_repartition ||
            (partitions <= sink->partitions && partitions != sink->existing))
            continue;
        sink->partitions = partitions;
        sink->is_settled = partitions == sink->existing;
        changed = true;
    }
    return changed;
}

static bool size_repartition_topics(struct topology *t)
{
    bool changed = true;
    for (int pass = 0; changed && pass < PASSES_MAX; pass++) {
        changed = false;
        for (int32_t i = 0; i < t->value.subtopologies_count; i++)
            changed |= size_sinks(t, &t->value.subtopologies[i]);
    }
    for (int32_t i = 0; i < t->topics_count; i++)
        if (t->topics[i].is_repartition && t->topics[i].partitions <= 0)
            return invalid(t,
                           "A repartition topic has no writer, or is part of a loop or of too long a chain",
                           t->topics[i].name);
    return true;
}

// Sets the status if any of the source topics, or else of the internal ones, is missing.
static bool check_missing(struct topology *t, bool sources)
{
    struct slice shown[NAMES_SHOWN] = {0};
    int32_t count = 0;
    for (const struct topology_topic *topic = t->topics; topic < t->topics + t->topics_count; topic++)
        if (topic->existing == 0 && (sources ? topic->is_source : topic->internal != NULL) &&
            count++ < NAMES_SHOWN)
            shown[count - 1] = topic->name;
    if (count == 0)
        return true;
    t->status = sources ? STATUS_MISSING_SOURCE_TOPICS : STATUS_MISSING_INTERNAL_TOPICS;
    (void)err_set(
        &t->detail, ERR_NOTFOUND, "Missing %s topics: " SLICE_FMT "%s" SLICE_FMT "%s" SLICE_FMT "%s.",
        sources ? "source" : "internal", SLICE_ARG(shown[0]), count > 1 ? ", " : "", SLICE_ARG(shown[1]),
        count > 2 ? ", " : "", SLICE_ARG(shown[2]), count > NAMES_SHOWN ? " and more" : "");
    return false;
}

static struct topology_topic *copartitioned(struct topology *t, const subtopology *s,
                                            const copartition_group *g, int32_t i)
{
    return hmap_get(
        &t->by_name,
        i < g->source_topics_count
            ? s->source_topics[g->source_topics[i]]
            : s->repartition_source_topics[g->repartition_source_topics[i - g->source_topics_count]].name);
}

static bool copartition(struct topology *t, const subtopology *s, const copartition_group *g)
{
    const struct topology_topic *fixed = NULL;
    int32_t count = g->source_topics_count + g->repartition_source_topics_count;
    int32_t largest = 0;
    for (int32_t i = 0; i < count; i++) {
        const struct topology_topic *topic = copartitioned(t, s, g, i);
        int32_t partitions = topic->existing > 0 ? topic->existing : topic->partitions;
        largest = partitions > largest ? partitions : largest;
        if (topic->is_repartition && topic->internal->partitions == 0)
            continue;
        if (fixed && fixed->partitions != topic->partitions) {
            t->status = STATUS_INCORRECTLY_PARTITIONED;
            (void)err_set(&t->detail, ERR_INVALID,
                          "Joined topics need equal partition counts, but " SLICE_FMT " has %d and " SLICE_FMT
                          " has %d.",
                          SLICE_ARG(fixed->name), fixed->partitions, SLICE_ARG(topic->name),
                          topic->partitions);
            return false;
        }
        fixed = topic;
    }
    for (int32_t i = 0; i < count; i++)
        copartitioned(t, s, g, i)->partitions = fixed ? fixed->partitions : largest;
    return true;
}

static bool copartition_all(struct topology *t)
{
    for (int32_t i = 0; i < t->value.subtopologies_count; i++) {
        const subtopology *s = &t->value.subtopologies[i];
        for (int32_t k = 0; k < s->copartition_groups_count; k++)
            if (!copartition(t, s, &s->copartition_groups[k]))
                return false;
    }
    return true;
}

static bool count_tasks(struct topology *t)
{
    for (int32_t i = 0; i < t->value.subtopologies_count; i++) {
        const subtopology *s = &t->value.subtopologies[i];
        t->tasks[i] = largest_input(t, s);
        t->tasks_count += t->tasks[i];
        for (int32_t k = 0; k < s->state_changelog_topics_count; k++) {
            struct topology_topic *changelog = hmap_get(&t->by_name, s->state_changelog_topics[k].name);
            if (changelog->reader < 0 && changelog->partitions < t->tasks[i])
                changelog->partitions = t->tasks[i];
        }
    }
    if (t->tasks_count <= TOPOLOGY_TASKS_MAX)
        return true;
    t->is_invalid = true;
    t->status = STATUS_INCORRECTLY_PARTITIONED;
    (void)err_set(&t->detail, ERR_TOO_LARGE,
                  "The topology has %lld tasks, and the limit is %d; use fewer partitions.",
                  (long long)t->tasks_count, TOPOLOGY_TASKS_MAX);
    return false;
}

static bool check_existing(struct topology *t)
{
    for (const struct topology_topic *topic = t->topics; topic < t->topics + t->topics_count; topic++) {
        if (!topic->internal || topic->existing == 0 || topic->existing == topic->partitions)
            continue;
        t->status = STATUS_INCORRECTLY_PARTITIONED;
        (void)err_set(&t->detail, ERR_INVALID,
                      "The internal topic " SLICE_FMT
                      " has %d partitions but needs %d; reset the application.",
                      SLICE_ARG(topic->name), topic->existing, topic->partitions);
        return false;
    }
    return true;
}

void topology_resolve(struct topology *t, const struct image *image)
{
    t->status = STATUS_READY;
    t->is_invalid = false;
    t->tasks_count = 0;
    look_up_topics(t, image);
    (void)(check_structure(t) && size_repartition_topics(t) && check_missing(t, true) && copartition_all(t) &&
           count_tasks(t) && check_existing(t) && check_missing(t, false));
}
