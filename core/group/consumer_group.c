// SPDX-License-Identifier: Apache-2.0
// The members of a consumer group: adding, replacing, removing and timing them out.
#include "core/base/mem.h"
#include "core/group/footprint.h"
#include "core/group/unsettled.h"

#define FIRST_EPOCH 1 // of a new group and its empty target; 0 means "joining" to a member

void consumer_init(struct consumer_group *c, struct group *g, const struct group_kind *kind)
{
    *c = (struct consumer_group){.kind = kind,
                                 .group = g,
                                 .epoch = FIRST_EPOCH,
                                 .target_epoch = FIRST_EPOCH,
                                 .topics_version = -1,
                                 .counted_version = -1};
    roster_init(&c->roster);
    hmap_init_for_peers(&c->owners, HMAP_U64);
    hmap_init_for_peers(&c->regexes, HMAP_SLICE);
    hmap_init(&c->subscribers, HMAP_UUID);
}

void consumer_fini(struct consumer_group *c)
{
    shard_timer_stop(c->group->shard, &c->notice);
    consumer_forget_topics(c);
    LIST_FOR_EACH_SAFE(it, &c->roster.members)
    {
        consumer_free_member(consumer_member_at(it));
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));)
        consumer_free_regex(c, slot->value);
    roster_fini(&c->roster);
    hmap_fini(&c->owners);
    hmap_fini(&c->regexes);
}

struct consumer_group *consumer_create(struct group *g)
{
    g->consumer = mem_alloc(sizeof *g->consumer);
    consumer_init(g->consumer, g, &consumer_kind);
    return g->consumer;
}

void consumer_free(struct consumer_group *c)
{
    if (!c)
        return;
    consumer_fini(c);
    c->group->consumer = NULL;
    mem_free(c);
}

void consumer_activate(struct consumer_group *c)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));)
        consumer_regex_account(c, slot->value);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        struct consumer_member *m = consumer_member_at(it);
        c->kind->account(m);
        consumer_claim_partitions(m);
        consumer_renew_session(m);
        if (m->current.state == MEMBER_UNREVOKED && m->current.epoch != EPOCH_STATIC_LEAVE)
            consumer_start_rebalance_timer(m);
        if (m->current.state != MEMBER_STABLE)
            unsettled_watch_consumer(c);
    }
}

struct consumer_member *consumer_new_member(struct consumer_group *c)
{
    struct consumer_member *m = mem_zalloc(c->kind->member_bytes);
    m->group = c;
    m->regex = SLICE_LIT("");
    m->base.rebalance_timeout_ms = -1;
    m->current.previous_epoch = -1;
    return m;
}

struct consumer_member *consumer_find_or_add(struct consumer_group *c, struct slice id)
{
    struct consumer_member *m = consumer_member_of(roster_find(&c->roster, id));
    if (!m) {
        m = consumer_new_member(c);
        roster_add(&c->roster, &m->base, id);
    }
    return m;
}

struct slice consumer_make_member_id(struct consumer_group *c, struct arena *arena)
{
    char *text = arena_alloc(arena, UUID_TEXT_BYTES);
    uuid_format(shard_random_id(c->group->shard), text);
    return slice_str(text);
}

void consumer_free_member(struct consumer_member *m)
{
    struct shard *s = m->group->group->shard;
    consumer_release_partitions(m);
    shard_timer_stop(s, &m->rebalance);
    roster_remove(&m->group->roster, &m->base, s);
    text_free(&m->rack);
    text_free(&m->regex);
    m->group->kind->free_details(m);
    group_charge(m->group->group, -m->base.bytes);
    partition_set_free(&m->current.assigned);
    partition_set_free(&m->current.revoking);
    partition_set_free(&m->target);
    mem_free(m);
}

bool consumer_has_room(const struct consumer_group *c, struct slice id, struct slice instance_id)
{
    return roster_count(&c->roster) < c->kind->size_max(c) || roster_find(&c->roster, id) ||
           roster_find_static(&c->roster, instance_id);
}

void consumer_replace_static(struct consumer_member *m, struct slice new_id)
{
    consumer_write_member_tombstones(m);
    shard_timer_stop(m->group->group->shard, &m->rebalance);
    roster_rename(&m->group->roster, &m->base, new_id);
    m->current.epoch = m->current.previous_epoch = EPOCH_JOIN;
    m->group->kind->write_member(m);
    m->group->kind->write_target(m);
    m->group->kind->write_assignment(m);
}

void consumer_remove_member(struct consumer_member *m, const char *reason)
{
    struct group *g = m->group->group;
    log_info(g->shard->log, "group", "member removed", "group=" SLICE_FMT " member=" SLICE_FMT " reason=%s",
             SLICE_ARG(g->id), SLICE_ARG(m->base.id), reason);
    rebalances_note(g, &m->base, reason);
    consumer_write_member_tombstones(m);
    consumer_free_member(m);
}

void consumer_members_removed(struct consumer_group *c)
{
    consumer_drop_unused_regexes(c);
    if (migration_can_downgrade(c)) {
        migration_downgrade(c, true);
        return;
    }
    c->kind->update_epoch(c, true);
    if (roster_count(&c->roster) ==
        0) { // nothing to assign, and the next member need not wait for the interval
        c->target_epoch = c->epoch;
        c->target_time = 0;
        c->kind->write_target_epoch(c);
    }
}

static void evict(struct consumer_member *m, const char *reason)
{
    struct consumer_group *c = m->group;
    consumer_remove_member(m, reason);
    consumer_members_removed(c);
}

static void session_expired(struct shard *s, struct shard_timer *t)
{
    evict(LIST_ENTRY(t, struct consumer_member, base.session), "session timeout");
}

static void rebalance_expired(struct shard *s, struct shard_timer *t)
{
    evict(LIST_ENTRY(t, struct consumer_member, rebalance), "rebalance timeout");
}

void consumer_renew_session(struct consumer_member *m)
{
    shard_timer_start(m->group->group->shard, &m->base.session, m->group->kind->session_timeout_ms(m),
                      session_expired);
}

void consumer_start_rebalance_timer(struct consumer_member *m)
{
    shard_timer_start(m->group->group->shard, &m->rebalance, m->base.rebalance_timeout_ms, rebalance_expired);
}

bool consumer_is_stable(struct consumer_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct member_assignment *a = &consumer_member_at(it)->current;
        if (a->state != MEMBER_STABLE || a->epoch != c->target_epoch)
            return false;
    }
    return c->epoch == c->target_epoch;
}

// ---- what is particular to consumers

static void free_details(struct consumer_member *m)
{
    text_free(&m->assignor);
    consumer_set_topics(m->group, &m->topics, NULL, 0);
}

static int32_t size_max(const struct consumer_group *c)
{
    return group_settings_of(c->group)->consumer_size_max;
}

static int32_t session_timeout_ms(const struct consumer_member *m)
{
    return consumer_is_classic(m) ? m->base.session_timeout_ms
                                  : group_consumer_settings(m->group->group).session_timeout_ms;
}

// Topic ids are random, so keys of different topics do not meet.
static int claims(const struct consumer_member *m, const struct assigned_partition *p,
                  uint64_t keys[CLAIMS_MAX])
{
    keys[0] = uuid_hash(p->topic) + (uint32_t)p->index;
    return 1;
}

static bool subscribes(const struct consumer_member *m, struct uuid topic)
{
    const struct image_topic *t = image_topic(m->group->group->shard->image, topic);
    if (!t)
        return false;
    const struct resolved_regex *r = consumer_find_regex(m->group, m->regex);
    return name_set_has(&m->topics, topic_name(t)) || (r && name_set_has(&r->topics, topic_name(t)));
}

const struct group_kind consumer_kind = {
    .name = "consumer",
    .member_bytes = sizeof(struct consumer_member),
    .member_record = RECORD_MEMBER,
    .target_record = RECORD_TARGET,
    .assignment_record = RECORD_ASSIGNMENT,
    .write_member = consumer_write_member,
    .write_target = consumer_write_target,
    .write_assignment = consumer_write_assignment,
    .write_target_epoch = consumer_write_target_epoch,
    .update_epoch = consumer_update_epoch,
    .account = consumer_member_account,
    .free_details = free_details,
    .size_max = size_max,
    .session_timeout_ms = session_timeout_ms,
    .claims = claims,
    .subscribes = subscribes,
};
