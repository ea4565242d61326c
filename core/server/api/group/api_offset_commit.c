// SPDX-License-Identifier: Apache-2.0
// OffsetCommit: stores a group's positions.
#include "core/base/log_throttle.h"
#include "core/group/outside_commit.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/security/audit.h"
#include "core/server/api/group/group_api.h"
#include "core/server/request/request_conn.h"

#define AUDITED_OFFSETS_MAX 10 // listed in one line

// rq->state of a commit from outside the group.
struct outside_exchange {
    struct exchange exchange; // first member
    struct outside_commit report;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_commit_offsets(s, call, x->in, x->out);
}

// The response has no error of its own, so the group's goes to every partition that has none.
static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_offset_commit_response *out = x->out;
    for (int32_t i = 0; items->error != KE_NONE && i < out->topics_count; i++)
        for (int32_t j = 0; j < out->topics[i].partitions_count; j++)
            if (out->topics[i].partitions[j].error_code == KE_NONE)
                out->topics[i].partitions[j].error_code = items->error;
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

static int16_t run_outside(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct outside_exchange *x = state;
    return group_commit_from_outside(s, call, x->exchange.in, x->exchange.out, &x->report);
}

// Logs the moves of one topic and returns where they end.
static const struct offset_move *audit_topic(struct request *rq, const struct offset_move *first,
                                             const struct offset_move *end, bool stored)
{
    const struct kp_offset_commit_request *in = ((struct exchange *)rq->state)->in;
    const struct offset_move *m = first;
    struct strbuf list = {0};
    for (; m < end && slice_equal(m->topic, first->topic); m++)
        if (m - first < AUDITED_OFFSETS_MAX)
            strbuf_printf(&list, "%s%d:%lld>%lld", m > first ? "," : "", m->partition, (long long)m->from,
                          (long long)m->to);
    audit_change(rq->loop->log, rq->ctx, LOG_OFFSETS_RESET, "group=%s topic=%s partitions=%td%s offsets=%s%s",
                 AUDIT_TEXT(in->group_id), AUDIT_TEXT(first->topic), m - first,
                 stored ? "" : " outcome=unknown", strbuf_text(&list),
                 m - first > AUDITED_OFFSETS_MAX ? ",..." : "");
    strbuf_fini(&list);
    return m;
}

// A consumer that assigns partitions itself commits like a tool that resets offsets. After the first commit
// of a connection, only those that go back are logged, until the connection turns to another group or members
// have used this one.
static void reply_outside(struct request *rq, const struct coordinator_item *items)
{
    const struct outside_commit *c = &((struct outside_exchange *)rq->state)->report;
    if (c->count > 0 && (c->rewinds || !rq->conn || rq->conn->audited_group != c->era)) {
        for (const struct offset_move *m = c->moves; m < c->moves + c->count;)
            m = audit_topic(rq, m, c->moves + c->count, items->error == KE_NONE);
        if (rq->conn)
            rq->conn->audited_group = c->era;
    }
    reply(rq, items);
}

static const struct coordinator_op outside_op = {.writes = true, .run = run_outside, .reply = reply_outside};

void api_offset_commit(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_offset_commit_request *in = x->in;
    struct kp_offset_commit_response *out = x->out;
    out->topics_count = in->topics_count;
    out->topics = arena_zalloc(&rq->arena, (size_t)in->topics_count * sizeof *out->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_offset_commit_response_offset_commit_response_topic *t = &out->topics[i];
        t->name = in->topics[i].name;
        t->topic_id = in->topics[i].topic_id;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_zalloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t j = 0; j < t->partitions_count; j++)
            t->partitions[j].partition_index = in->topics[i].partitions[j].partition_index;
    }
    bool outside = in->generation_id_or_member_epoch < 0;
    if (outside) {
        rq->state = arena_dup(&rq->arena, &(struct outside_exchange){.exchange = *x},
                              sizeof(struct outside_exchange));
        (void)request_keep_context(rq); // for the audit line
    }
    group_api_submit(rq, outside ? &outside_op : &op, in->group_id, ACL_READ, KE_NONE);
}
