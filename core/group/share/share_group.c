// SPDX-License-Identifier: Apache-2.0
// A share group and its members: adding, removing and timing them out.
#include "core/group/share/share_group.h"

#include "core/base/mem.h"
#include "core/group/footprint.h"

#define FIRST_EPOCH 1 // of a new group and its empty target; 0 means "joining" to a member

struct share_group *share_group_create(struct group *g)
{
    struct share_group *c = mem_alloc(sizeof *c);
    *c = (struct share_group){
        .group = g, .epoch = FIRST_EPOCH, .target_epoch = FIRST_EPOCH, .topics_version = -1};
    roster_init(&c->roster);
    g->share = c;
    return c;
}

void share_group_free(struct share_group *c)
{
    if (!c)
        return;
    LIST_FOR_EACH_SAFE(it, &c->roster.members)
    {
        share_group_free_member(share_group_member_at(it));
    }
    roster_fini(&c->roster);
    shard_timer_stop(c->group->shard, &c->join_wait);
    shard_timer_stop(c->group->shard, &c->retry);
    partition_set_free(&c->initializing);
    partition_set_free(&c->initialized);
    partition_set_free(&c->deleting);
    partition_set_free(&c->appeared);
    group_charge(c->group, -c->state_bytes);
    c->group->share = NULL;
    mem_free(c);
}

void share_group_activate(struct share_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        share_member_account(share_group_member_at(it));
        share_group_renew_session(share_group_member_at(it));
    }
    share_state_account(c);
    share_group_forget_deleted_topics(c);
    share_group_resume_state(c);
}

// Kafka's tools print these messages.
int16_t share_group_lookup(struct shard *s, struct shard_call *call, struct slice id, bool must_exist,
                           struct share_group **out)
{
    struct group *g = group_find(s, id);
    *out = g ? g->share : NULL;
    if (*out || (!g && !must_exist))
        return KE_NONE;
    return shard_refuse(call, KE_GROUP_ID_NOT_FOUND,
                        arena_printf(call->arena, "Group " SLICE_FMT " %s.", SLICE_ARG(id),
                                     g ? "is not a share group" : "not found"));
}

struct share_group_member *share_group_find_or_add_member(struct share_group *c, struct slice id)
{
    struct share_group_member *m = share_group_find_member(c, id);
    if (!m) {
        m = mem_alloc(sizeof *m);
        *m = (struct share_group_member){.group = c, .previous_epoch = -1};
        roster_add(&c->roster, &m->base, id);
    }
    return m;
}

void share_group_free_member(struct share_group_member *m)
{
    struct group *g = m->group->group;
    roster_remove(&m->group->roster, &m->base, g->shard);
    text_free(&m->rack);
    name_set_free(&m->topics);
    partition_set_free(&m->assigned);
    partition_set_free(&m->target);
    group_charge(g, -m->base.bytes);
    mem_free(m);
}

void share_group_remove_member(struct share_group_member *m, const char *reason)
{
    struct share_group *c = m->group;
    log_info(c->group->shard->log, "group", "member removed",
             "group=" SLICE_FMT " member=" SLICE_FMT " reason=%s", SLICE_ARG(c->group->id),
             SLICE_ARG(m->base.id), reason);
    rebalances_note(c->group, &m->base, reason);
    share_group_note_new_topics(c);
    share_group_write_member_tombstones(m);
    share_group_free_member(m);
    share_group_update_epoch(c, true);
}

static void session_expired(struct shard *s, struct shard_timer *t)
{
    share_group_remove_member(LIST_ENTRY(t, struct share_group_member, base.session), "session timeout");
}

void share_group_renew_session(struct share_group_member *m)
{
    shard_timer_start(m->group->group->shard, &m->base.session,
                      share_group_settings(m->group).session_timeout_ms, session_expired);
}
