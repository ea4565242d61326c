// SPDX-License-Identifier: Apache-2.0
// Decides which configs of a copy change. Its row is "ERA " and the configs as last seen
// (mirror_sync_owners.h).
#include "core/base/mem.h"
#include "core/metadata/config_gate.h"
#include "core/server/mirror/mirror_sync_priv.h"
#include "core/server/partition/image_configs.h"

#define CONFIG_VALUE_BYTES_MAX 256 // those that follow are numbers and words

// What was last seen of a topic.
struct last_look {
    struct slice configs; // null: nothing
    bool swapped;
    bool void_locally; // the topic has been writable here since, and that was undone
};

static struct last_look last_look_at(struct sync_task *t, const struct sync_topic *topic)
{
    const struct sync_row *row = topic->local.ours ? sync__row(t, COPIED_TOPIC, topic->name, NO_PART) : NULL;
    if (!row)
        return (struct last_look){0};
    struct last_look last = {.configs = row->newest.value, .swapped = row->swapped};
    last.void_locally =
        private_state_take_number(&last.configs) != copied_era(t->round.image, topic->local.id) &&
        !row->swapped;
    return last;
}

static bool gives_way(const struct last_look *last, struct slice name, struct seen_config now)
{
    if (slice_is_null(last->configs)) // 0.3.0 has copied it, and left this one config to each cluster
        return now.local.kind != SEEN_OWN || !slice_equal_str(name, SYNC_MIN_ISR);
    struct seen_config before = sync_seen_find(last->configs, last->swapped, name);
    if (last->void_locally && !slice_equal(now.local.text, before.local.text))
        return true;
    return sync_config_gives_way(now, before, last->swapped);
}

static int32_t replicas_here(const struct sync_task *t, const struct sync_topic *topic)
{
    const struct image_partition *p = image_partition(t->round.image, topic->local.id, 0);
    if (p)
        return p->replicas_count - p->adding_count;
    if (t->round.mirror.replication_factor > 0)
        return t->round.mirror.replication_factor;
    int32_t brokers = image_broker_count(t->round.image);
    return brokers < topic->source.replicas ? brokers : topic->source.replicas;
}

static const char *text_of(struct seen_value v, struct arena *arena)
{
    return v.kind == SEEN_NONE ? "the default" : arena_printf(arena, SLICE_FMT, SLICE_ARG(v.text));
}

// Returns whether it must be written.
static bool judge(struct sync_task *t, const struct sync_topic *topic, const struct last_look *last,
                  const struct sync_config *c, const struct sync_config_plan *plan, struct arena *arena)
{
    if (plan->change == SYNC_RAISE || (plan->change == SYNC_SET && gives_way(last, c->name, plan->now)))
        return true;
    if (plan->change == SYNC_INVALID)
        sync__refuse(t,
                     "topic " SLICE_FMT ": " SLICE_FMT "=" SLICE_FMT
                     " is not valid here; give the mirror a setting " MIRROR_CONFIG_PREFIX SLICE_FMT,
                     SLICE_ARG(topic->name), SLICE_ARG(c->name), SLICE_ARG(c->value), SLICE_ARG(c->name));
    else if (plan->change == SYNC_UNFOLLOWED && c->on_topic)
        sync__omit(t, "topic " SLICE_FMT ": " SLICE_FMT "=" SLICE_FMT ", which each cluster sets for itself",
                   SLICE_ARG(topic->name), SLICE_ARG(c->name), SLICE_ARG(c->value));
    else if (plan->change == SYNC_SET && !slice_equal(plan->now.source.text, plan->now.local.text))
        sync__omit(t, "topic " SLICE_FMT ": " SLICE_FMT " is %s at the source, but was set to %s here",
                   SLICE_ARG(topic->name), SLICE_ARG(c->name), text_of(plan->now.source, arena),
                   text_of(plan->now.local, arena));
    return false;
}

static bool is_described_only_if_set(const struct config_key *key)
{
    return key && (key->flags & CONFIG_OURS) && (key->flags & CONFIG_INTERNAL);
}

struct source_configs {
    struct sync_config *items; // the caller frees them
    int32_t count;
};

// A source describes Kraft's own keys, such as kraft.protected, only where they are set. Their absence must
// remove them from the copy too, so each of them is listed in any case, after the other configs.
static struct source_configs configs_of_source(const described_configs *in)
{
    size_t room =
        (size_t)(in->configs_count > 0 ? in->configs_count : 0) + config_key_count(CONFIG_KIND_TOPIC);
    struct source_configs all = {.items = mem_alloc(room * sizeof *all.items)};
    for (int32_t i = 0; i < in->configs_count; i++)
        if (!is_described_only_if_set(config_find(CONFIG_KIND_TOPIC, in->configs[i].name)))
            all.items[all.count++] =
                (struct sync_config){in->configs[i].name, in->configs[i].value,
                                     in->configs[i].config_source == CONFIG_SOURCE_TOPIC};
    for (const struct config_key *k = NULL; (k = config_key_next(CONFIG_KIND_TOPIC, k)) != NULL;) {
        if (!is_described_only_if_set(k))
            continue;
        struct sync_config c = {slice_str(k->name), k->value ? slice_str(k->value) : SLICE_LIT(""), false};
        for (int32_t i = 0; i < in->configs_count; i++)
            if (slice_equal(in->configs[i].name, c.name))
                c = (struct sync_config){c.name, in->configs[i].value,
                                         in->configs[i].config_source == CONFIG_SOURCE_TOPIC};
        all.items[all.count++] = c;
    }
    return all;
}

// The controller would refuse such a value, and with it the other changes of the topic. A removal always
// passes.
static bool waits_for_upgrade(const struct sync_task *t, struct slice name, struct seen_value value)
{
    return value.kind == SEEN_OWN &&
           !cluster_obeys(t->round.image, config_find(CONFIG_KIND_TOPIC, name), NULL);
}

void sync__compare_configs(struct sync_task *t, struct sync_topic *topic, const described_configs *in,
                           struct kp_commit_mirror_request_topic *out)
{
    if (topic->local.ours && !t->round.knows_copied)
        return;
    const struct broker_settings *own = &t->home->broker->settings;
    struct config_chain local =
        image_configs(t->round.image, own->config, own->id, CONFIG_RESOURCE_TOPIC, out->name);
    struct last_look last = last_look_at(t, topic);
    int32_t room = (int32_t)config_key_count(CONFIG_KIND_TOPIC), replicas = replicas_here(t, topic);
    if (replicas < topic->source.replicas)
        sync__omit(t, "topic " SLICE_FMT ": its replication factor is %d at the source, and %d here",
                   SLICE_ARG(topic->name), topic->source.replicas, replicas);
    struct strbuf seen = {0};
    struct arena scratch;
    arena_init(&scratch);
    strbuf_printf(&seen, "%lld ", (long long)copied_era(t->round.image, topic->local.id));
    struct source_configs source = configs_of_source(in);
    for (int32_t i = 0; i < source.count && out->configs_count < room && seen.len < COPIED_TEXT_BYTES_MAX;
         i++) {
        struct sync_config c = source.items[i];
        if (c.value.len > CONFIG_VALUE_BYTES_MAX)
            continue;
        arena_reset(&scratch);
        struct sync_config_plan plan = sync_config_plan(&t->round.mirror, &local, &c, replicas, &scratch);
        bool is_due = judge(t, topic, &last, &c, &plan, &scratch);
        if (is_due && waits_for_upgrade(t, c.name, plan.after)) {
            sync__omit(t, "topic " SLICE_FMT ": " SLICE_FMT ", until every node here is upgraded",
                       SLICE_ARG(topic->name), SLICE_ARG(c.name));
            // Without the last look, a value that was copied earlier would pass for one that was set here,
            // and would never give way.
            plan.now = sync_seen_find(last.configs, last.swapped, c.name);
        } else if (is_due) {
            if (out->configs_count == 0)
                out->configs = SYNC_ARRAY(&t->batch, out->configs, room);
            out->configs[out->configs_count++] = (struct kp_commit_mirror_request_config){
                .name = arena_dup_slice(&t->batch, c.name),
                .value =
                    plan.after.kind == SEEN_OWN ? arena_dup_slice(&t->batch, plan.after.text) : SLICE_NULL};
            plan.now.local = plan.after;
        } else if (plan.change == SYNC_SET || plan.retains_more) {
            plan.now.local.unsent = sync_config_is_unsent(
                plan.now, sync_seen_find(last.configs, last.swapped, c.name), last.swapped);
        }
        sync_seen_add(&seen, c.name, plan.now);
    }
    const struct sync_row *row = sync__row(t, COPIED_TOPIC, topic->name, NO_PART);
    if (out->configs_count > 0 || !row || row->swapped || !slice_equal(row->own, strbuf_slice(&seen))) {
        topic->seen = arena_dup_slice(&t->round.arena, strbuf_slice(&seen));
        sync__tag_change(t, &out->unknown_tags, COPIED_TOPIC, topic->name, topic->seen);
    }
    mem_free(source.items);
    strbuf_fini(&seen);
    arena_fini(&scratch);
}
