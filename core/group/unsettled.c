// SPDX-License-Identifier: Apache-2.0
// The reason for a refusal of protocols, and the log lines of a rebalance that waits.
#include "core/group/unsettled.h"

#include "core/security/audit.h"

#define PROTOCOLS_NAMED_MAX 8 // in one list
#define NAME_BYTES_MAX 64     // of each
#define FIRST_NOTICE_MS 10000 // twice the default heartbeat interval of the consumer protocol
#define NEXT_NOTICE_MS 30000
#define MEMBERS_NAMED_MAX 5 // at each notice

// ---- refusals

static struct slice cut(struct slice name)
{
    return name.len > NAME_BYTES_MAX ? slice_of(name.data, NAME_BYTES_MAX) : name;
}

// The names of the protocols; with a roster, only of those that all its members support.
static const char *list_protocols(struct arena *arena, const member_protocol *protocols, int32_t count,
                                  const struct roster *r)
{
    const char *text = "";
    int named = 0;
    for (int32_t i = 0; i < count && named < PROTOCOLS_NAMED_MAX; i++)
        if (!r || roster_accepts(r, &protocols[i], 1))
            text = arena_printf(arena, "%s%s%s", text, named++ > 0 ? "," : "",
                                AUDIT_TEXT(cut(protocols[i].name)));
    return named > 0 ? text : "none";
}

static const char *explain_protocols(const struct roster *r, struct slice type, struct arena *arena,
                                     const struct kp_join_group_request *in)
{
    if (roster_count(r) > 0 && !slice_equal(in->protocol_type, type))
        return arena_printf(arena,
                            "Its protocol type is %s, but that of the group is %s; choose another group.id.",
                            AUDIT_TEXT(cut(in->protocol_type)), AUDIT_TEXT(cut(type)));
    if (in->protocol_type.len == 0 || in->protocols_count <= 0 || in->protocols_count > PROTOCOLS_MAX)
        return arena_printf(arena, "It must state a protocol type, and 1 to %d assignors.", PROTOCOLS_MAX);
    LIST_FOR_EACH(it, &r->members)
    {
        const struct member *m = LIST_ENTRY(it, struct member, link);
        if (m->protocols_count > 0)
            return arena_printf(arena,
                                "It offers the assignors %s, but the members have only %s in common; add one "
                                "of those to its partition.assignment.strategy.",
                                list_protocols(arena, in->protocols, in->protocols_count, NULL),
                                list_protocols(arena, m->protocols, m->protocols_count, r));
    }
    return NULL;
}

int16_t unsettled_refuse_protocols(const struct roster *r, struct slice type, struct shard_call *call,
                                   const struct kp_join_group_request *in)
{
    return shard_refuse(call, KE_INCONSISTENT_GROUP_PROTOCOL, explain_protocols(r, type, call->arena, in));
}

// ---- waiting

// `named` counts the lines of this notice.
static void name_member(const struct group *g, const struct member *m, const char *reason, int *named)
{
    if ((*named)++ < MEMBERS_NAMED_MAX)
        log_info(g->shard->log, "group", "rebalance waits for a member",
                 "group=%s member=%s client=%s host=" SLICE_FMT " reason=%s", AUDIT_TEXT(g->id),
                 AUDIT_TEXT(m->id), AUDIT_TEXT(m->client_id), SLICE_ARG(m->client_host), reason);
}

static void classic_notice_due(struct shard *s, struct shard_timer *t)
{
    struct classic_group *c = LIST_ENTRY(t, struct classic_group, notice);
    int named = 0;
    if (c->state == CLASSIC_COMPLETING && c->leader)
        name_member(c->group, &c->leader->base, "it leads the group and has not sent the assignment", &named);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct classic_member *m = classic_member_at(it);
        if (c->state == CLASSIC_PREPARING && !m->join)
            name_member(c->group, &m->base, "it has not rejoined; it may hang or be gone", &named);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; c->state == CLASSIC_PREPARING && (slot = hmap_next(&c->pending, &at));)
        name_member(
            c->group,
            &(struct member){.id = slot->key.slice, .client_id = SLICE_LIT(""), .client_host = SLICE_LIT("")},
            "it was given its id and has not joined with it", &named);
    shard_timer_start(s, t, NEXT_NOTICE_MS, classic_notice_due);
}

void unsettled_watch_classic(struct classic_group *c)
{
    if (c->state == CLASSIC_PREPARING || c->state == CLASSIC_COMPLETING)
        shard_timer_start(c->group->shard, &c->notice, FIRST_NOTICE_MS, classic_notice_due);
    else
        shard_timer_stop(c->group->shard, &c->notice);
}

// Whether it has partitions that the target gives to others.
static bool holds_too_much(const struct consumer_member *m)
{
    return partition_set_count_common(&m->current.assigned, &m->target) < m->current.assigned.count;
}

static void consumer_notice_due(struct shard *s, struct shard_timer *t)
{
    struct consumer_group *c = LIST_ENTRY(t, struct consumer_group, notice);
    int named = 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct consumer_member *m = consumer_member_at(it);
        if (m->current.epoch == EPOCH_STATIC_LEAVE && holds_too_much(m))
            name_member(c->group, &m->base, "it has left, and keeps its partitions as a static member",
                        &named);
        else if (m->current.state == MEMBER_UNREVOKED && m->current.revoking.count > 0)
            name_member(c->group, &m->base, "it has not given up the partitions that it was told to", &named);
        else if (m->current.epoch < c->target_epoch && holds_too_much(m))
            name_member(c->group, &m->base, "it has not asked for its new assignment; it may hang or be gone",
                        &named);
    }
    if (named > 0)
        shard_timer_start(s, t, NEXT_NOTICE_MS, consumer_notice_due);
}

void unsettled_watch_consumer(struct consumer_group *c)
{
    shard_timer_start(c->group->shard, &c->notice, FIRST_NOTICE_MS, consumer_notice_due);
}
