// SPDX-License-Identifier: Apache-2.0
// A streams group and its members, and how their tasks differ from a consumer's partitions.
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/group/footprint.h"
#include "core/group/streams/streams.h"

#define PROCESS_CLAIM (1ULL << 63) // keeps claims within a process apart from those in the group

// ---- tasks

static int claims(const struct consumer_member *m, const struct assigned_partition *p,
                  uint64_t keys[CLAIMS_MAX])
{
    uint64_t task = (uint64_t)task_subtopology(p->topic) << 32 | (uint32_t)p->index;
    keys[0] = hash_u64(((const struct streams_member *)m)->process_hash + task) | PROCESS_CLAIM;
    keys[1] = task;
    return task_role_of(p->topic) == TASK_ACTIVE ? 2 : 1;
}

static struct assigned_partition in_other_role(struct assigned_partition p)
{
    enum task_role other = task_role_of(p.topic) == TASK_ACTIVE ? TASK_STANDBY : TASK_ACTIVE;
    return (struct assigned_partition){.topic = task_key(task_subtopology(p.topic), other), .index = p.index};
}

static bool has_other_role(const struct partition_set *set, struct assigned_partition p)
{
    struct assigned_partition other = in_other_role(p);
    return partition_set_find(set, other.topic, other.index) != NULL;
}

// A client keeps a task's state only if one answer takes away the old role and gives the new one. So a
// demoted task is a standby at once, and a promoted one stays a standby until the previous owner has released
// it.
static void change_roles(const struct consumer_member *m, struct member_assignment *next)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < next->revoking.count; i++) {
        struct assigned_partition p = next->revoking.items[i];
        bool active = task_role_of(p.topic) == TASK_ACTIVE;
        bool changes = has_other_role(&m->target, p);
        if (changes)
            partition_set_add(&next->assigned, active ? in_other_role(p) : p);
        if (active || !changes)
            next->revoking.items[kept++] = p;
    }
    next->revoking.count = kept;
    partition_set_sort(&next->assigned);

    struct partition_set assigned = {0};
    for (int32_t i = 0; i < next->assigned.count; i++) {
        struct assigned_partition p = next->assigned.items[i];
        if (task_role_of(p.topic) == TASK_ACTIVE || !has_other_role(&next->assigned, p))
            partition_set_add(&assigned, p);
    }
    partition_set_free(&next->assigned);
    next->assigned = assigned;
}

struct task_run *streams_task_runs(const struct topology *t, const struct partition_set *set,
                                   enum task_role role, struct arena *arena, int32_t *count)
{
    int32_t all;
    const struct topic_run *from = partition_set_runs(set, arena, &all);
    struct task_run *runs = ARENA_ARRAY(arena, runs, all);
    *count = 0;
    for (int32_t i = 0; i < all; i++) {
        struct slice id = t->value.subtopologies[task_subtopology(from[i].topic)].subtopology_id;
        if (task_role_of(from[i].topic) == role)
            runs[(*count)++] =
                (struct task_run){arena_dup_slice(arena, id), from[i].indexes, from[i].epochs, from[i].count};
    }
    return runs;
}

struct partition_set streams_partitions(const struct streams_member *m, enum task_role role)
{
    const struct streams_group *c = streams_group_of(&m->base);
    const struct partition_set *tasks = &m->base.current.assigned;
    struct partition_set set = {0};
    struct hmap seen; // a topology may name an input thousands of times
    hmap_init_for_peers(&seen, HMAP_SLICE);
    for (int32_t first = 0, end = 0; first < tasks->count; first = end) {
        struct uuid key = tasks->items[first].topic;
        while (end < tasks->count && uuid_equal(tasks->items[end].topic, key))
            end++;
        const subtopology *s = &c->topology->value.subtopologies[task_subtopology(key)];
        for (int32_t i = 0; task_role_of(key) == role && i < subtopology_inputs(s); i++) {
            struct slice name = subtopology_input(s, i);
            const struct image_topic *t = image_topic_named(c->base.group->shard->image, name);
            if (!t || topology_reader_of(c->topology, name) != task_subtopology(key) ||
                hmap_put(&seen, name, &set))
                continue;
            for (int32_t k = first; k < end && tasks->items[k].index < topic_partition_count(t); k++)
                partition_set_add(
                    &set, (struct assigned_partition){.topic = topic_id(t), .index = tasks->items[k].index});
        }
    }
    hmap_fini(&seen);
    partition_set_sort(&set);
    return set;
}

// ---- members

bool streams_set_process(struct streams_member *m, struct slice process)
{
    m->process_hash = hash_bytes(process.data, process.len);
    return text_set(&m->process, process);
}

bool streams_set_tags(struct streams_member *m, const client_tag *tags, int32_t count)
{
    bool changed = count != m->tags_count;
    if (changed) {
        for (int32_t i = 0; i < m->tags_count; i++) {
            text_free(&m->tags[i].key);
            text_free(&m->tags[i].value);
        }
        mem_free(m->tags);
        m->tags = count > 0 ? mem_calloc((size_t)count, sizeof *m->tags) : NULL;
        m->tags_count = count;
    }
    for (int32_t i = 0; i < count; i++) {
        changed |= text_set(&m->tags[i].key, tags[i].key);
        changed |= text_set(&m->tags[i].value, tags[i].value);
    }
    return changed;
}

void streams_endpoints_changed(struct streams_group *c)
{
    c->endpoints_epoch = c->endpoints_epoch < INT32_MAX ? c->endpoints_epoch + 1 : 1;
}

static void free_details(struct consumer_member *base)
{
    struct streams_member *m = streams_member_of(base);
    struct streams_group *c = streams_group_of(base);
    if (!slice_is_null(m->host))
        streams_endpoints_changed(c);
    if (roster_count(&c->base.roster) == 0)
        text_free(&c->shutdown_by);
    text_free(&m->process);
    text_free(&m->host);
    streams_set_tags(m, NULL, 0);
    mem_free(m->offsets.items);
    mem_free(m->end_offsets.items);
}

// ---- the group

const struct streams_settings *streams_settings(struct streams_group *c)
{
    const struct group *g = c->base.group;
    if (c->settings.size_max == 0 || c->settings_version != image_offset(g->shard->image))
        streams_settings_read(g->shard, g->id, &c->settings);
    c->settings_version = image_offset(g->shard->image);
    return &c->settings;
}

static int32_t size_max(const struct consumer_group *c)
{
    return streams_settings(c->group->streams)->size_max;
}

static int32_t session_timeout_ms(const struct consumer_member *m)
{
    return streams_settings(streams_group_of(m))->session_timeout_ms;
}

static const struct group_kind streams_kind = {
    .name = "streams",
    .member_bytes = sizeof(struct streams_member),
    .member_record = RECORD_STREAMS_MEMBER,
    .target_record = RECORD_STREAMS_TARGET,
    .assignment_record = RECORD_STREAMS_ASSIGNMENT,
    .write_member = streams_write_member,
    .write_target = streams_write_target,
    .write_assignment = streams_write_assignment,
    .write_target_epoch = streams_write_target_epoch,
    .update_epoch = streams_update_epoch,
    .account = streams_member_account,
    .free_details = free_details,
    .size_max = size_max,
    .session_timeout_ms = session_timeout_ms,
    .claims = claims,
    .amend = change_roles,
};

struct streams_group *streams_create(struct group *g)
{
    struct streams_group *c = mem_alloc(sizeof *c);
    *c = (struct streams_group){
        .validated_epoch = -1, .stored_description_epoch = -1, .failed_description_epoch = -1};
    consumer_init(&c->base, g, &streams_kind);
    g->streams = c;
    return c;
}

// Tasks refer to subtopologies by their place, so they cannot outlive the topology.
void streams_set_topology(struct streams_group *c, struct topology *t)
{
    bool same = t && c->topology && slice_equal(t->encoded, c->topology->encoded);
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        struct consumer_member *m = consumer_member_at(it);
        if (!same)
            m->target.count = m->current.assigned.count = m->current.revoking.count = 0;
    }
    group_charge(c->base.group, topology_bytes(t) - topology_bytes(c->topology));
    topology_free(c->topology);
    c->topology = t;
    c->base.topics_version = -1;
}

void streams_free(struct streams_group *c)
{
    if (!c)
        return;
    consumer_fini(&c->base);
    streams_set_topology(c, NULL);
    text_free(&c->shutdown_by);
    text_free(&c->settings.required_tags);
    c->base.group->streams = NULL;
    mem_free(c);
}

// The endpoints' epoch is not stored. A random one differs from what the members had from the last
// coordinator.
void streams_activate(struct streams_group *c)
{
    consumer_activate(&c->base);
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        if (!slice_is_null(streams_member_at(it)->host)) {
            c->endpoints_epoch = (int32_t)(uuid_hash(shard_random_id(c->base.group->shard)) >> 34) + 1;
            break;
        }
    }
}
