// SPDX-License-Identifier: Apache-2.0
// What streams groups add to the stored state and the invariants of consumer groups.
#include "core/base/hash.h"
#include "core/group/streams/streams.h"
#include "tests/sim/check/shard_model.h"

void shard_model_describe_streams(const struct streams_group *c, struct strbuf *out)
{
    struct slice topology = c->topology ? c->topology->encoded : SLICE_LIT("");
    shard_model_add_text(out, "group", c->base.group->id);
    strbuf_printf(out, " topology=%llx validated=%d standbys=%d\n",
                  (unsigned long long)hash_bytes(topology.data, topology.len), c->validated_epoch,
                  c->standby_replicas);
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        const struct streams_member *m = streams_member_at(it);
        shard_model_add_text(out, "group", c->base.group->id);
        shard_model_add_text(out, "thread", m->base.base.id);
        shard_model_add_text(out, "process", m->process);
        shard_model_add_text(out, "endpoint", m->host);
        for (int32_t i = 0; i < m->tags_count; i++) {
            shard_model_add_text(out, "tag", m->tags[i].key);
            shard_model_add_text(out, "value", m->tags[i].value);
        }
        strbuf_printf(out, " port=%d topology_epoch=%d\n", m->port, m->topology_epoch);
    }
}

// Compares the members' own lists, and does not rely on the coordinator's table of owners.
static const char *check_sets(const struct partition_set *a, const struct partition_set *b, bool same_process)
{
    for (int32_t i = 0; i < a->count; i++) {
        const struct assigned_partition *p = &a->items[i];
        bool is_active = partition_set_find(b, task_key(task_subtopology(p->topic), TASK_ACTIVE), p->index);
        bool is_standby = partition_set_find(b, task_key(task_subtopology(p->topic), TASK_STANDBY), p->index);
        if (is_active && task_role_of(p->topic) == TASK_ACTIVE)
            return "a task has two active owners";
        if (same_process && (is_active || is_standby))
            return "a process has two copies of a task";
    }
    return NULL;
}

const char *shard_model_check_threads(const struct consumer_member *a, const struct consumer_member *b)
{
    bool same_process =
        slice_equal(((const struct streams_member *)a)->process, ((const struct streams_member *)b)->process);
    const struct partition_set *of_a[] = {&a->current.assigned, &a->current.revoking};
    const struct partition_set *of_b[] = {&b->current.assigned, &b->current.revoking};
    // The targets may be older than a static member's move to another process.
    const char *broken =
        check_sets(&a->target, &b->target, same_process && a->group->target_epoch == a->group->epoch);
    for (int i = 0; !broken && i < 4; i++)
        broken = check_sets(of_a[i / 2], of_b[i % 2], same_process);
    return broken;
}
