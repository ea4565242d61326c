// SPDX-License-Identifier: Apache-2.0
// The operator follows what health says about a mirror, once the copies have been checked.
//
// A mirror gives its advice in the text of each problem. The operator takes it only while the metadata of
// both sites bears that text out, so a false or outdated problem stays listed, and fails health-clears.
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/runner/runner.h"

#define AGAIN_MS 500 // between two commands
#define NEW_TOPIC 7  // t7 matches the mirrors' pattern, and no client of a mirror plan uses it

static const struct image_topic *topic_at(const struct sim *s, const char *name)
{
    return image_topic_named(sim_committed(s), slice_str(name));
}

static bool has_stopped_or_lost_its_source(struct sim *s, const char *topic)
{
    struct mirror_pair p;
    for (partition_id i = 0; mirror_pair_named(s, topic, i, &p); i++)
        if (!p.origin.promoted && (p.state.stop.len > 0 || (i == 0 && !p.source)))
            return true;
    return false;
}

static bool delete_copy(struct sim *s, struct slice mirror, const char *topic)
{
    if (!has_stopped_or_lost_its_source(s, topic))
        return false;
    sim_load_delete_topic(s->load, topic);
    return true;
}

static bool promote_by_force(struct sim *s, struct slice mirror, const char *topic)
{
    struct mirror_pair p, back;
    if (!mirror_pair_named(s, topic, 0, &p) || p.origin.promoted)
        return false;
    if (p.source && mirror_pair_named(s->peer, topic, 0, &back) &&
        mirror_find(sim_committed(s->peer), back.origin.mirror, &(struct mirror){0}))
        return false;

    s->mirror->planned = -1;
    s->mirror->copying = false;
    sim_load_alter_mirror(s->load, MIRROR_FORCE, false);
    return true;
}

static bool exclude(struct sim *s, struct slice mirror, const char *topic)
{
    struct mirror m;
    struct mirror_pair p;
    if (!mirror_find(sim_committed(s), mirror, &m) || !topic_at(s->peer, topic) ||
        (!topic_at(s, topic) && m.state != MIRROR_PROMOTED) ||
        (mirror_pair_named(s, topic, 0, &p) && slice_equal(p.origin.mirror, mirror) && !p.origin.promoted))
        return false;
    char pattern[64];
    (void)snprintf(pattern, sizeof pattern, SLICE_FMT "%s%s", SLICE_ARG(m.exclude), m.exclude.len ? "|" : "",
                   topic);
    if (m.exclude.len > 0 && memmem(m.exclude.data, m.exclude.len, topic, strlen(topic)))
        return false;
    sim_load_exclude_from_mirror(s->load, mirror, pattern);
    return true;
}

static bool add_partitions(struct sim *s, struct slice mirror, const char *topic)
{
    const struct image_topic *here = topic_at(s, topic), *there = topic_at(s->peer, topic);
    if (!here || !there || topic_partition_count(there) >= topic_partition_count(here))
        return false;
    sim_load_operate(s->peer->load, &(struct plan_event){.kind = PLAN_PARTITIONS_ADD,
                                                         .a = topic[1] - '0',
                                                         .b = topic_partition_count(here)});
    return true;
}

static bool create_source_topic(struct sim *s, struct slice mirror, const char *topic)
{
    struct mirror m;
    if (!mirror_find(sim_committed(s), slice_str(s->mirror->name[s->site]), &m))
        return false;
    for (char name[] = "t0"; name[1] <= '9'; name[1]++)
        if (topic_at(s->peer, name) && !(m.exclude.len > 0 && memmem(m.exclude.data, m.exclude.len, name, 2)))
            return false;
    sim_load_operate(s->peer->load, &(struct plan_event){.kind = PLAN_TOPIC_CREATE, .a = NEW_TOPIC, .b = 1});
    return true;
}

static const struct {
    const char *words;
    bool (*follow)(struct sim *s, struct slice mirror,
                   const char *topic); // false: the problem is not true now
} actions[] = {
    {"delete the topic here", delete_copy},
    {"by force", promote_by_force},
    {"exclude it", exclude},
    {"add partitions at the source", add_partitions},
    {"no topic of the source matches", create_source_topic},
};

void run_follow_mirror_advice(struct run *r, const struct finding *f)
{
    char topic[32] = "";
    if (f->subject.topic.len > 0)
        (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(f->subject.topic));
    else
        (void)sscanf(f->detail, "topic %31[^:]", topic);
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
        bool advised = strstr(f->detail, actions[i].words) || strstr(f->type->next_step, actions[i].words);
        if (!advised || run_now_ms(r) < r->advised_ms + AGAIN_MS ||
            !actions[i].follow(&r->sim, f->subject.mirror, topic))
            continue;
        sim_trace(&r->sim, "advice", "%s: %s", topic, actions[i].words);
        r->advised_ms = run_now_ms(r);
    }
}
