// SPDX-License-Identifier: Apache-2.0
// Compares a commit with the offsets that it replaces.
#include "core/group/outside_commit.h"

#include "core/base/hash.h"
#include "core/group/offsets.h"

typedef struct kp_offset_commit_request_offset_commit_request_partition commit_partition;

bool group_client_is_tool(struct slice client_id)
{
    const struct slice java = SLICE_LIT("adminclient-");
    return slice_equal_str(client_id, "kraft-admin") || slice_equal_str(client_id, "kraft-console") ||
           (client_id.len > java.len && memcmp(client_id.data, java.data, java.len) == 0);
}

// A consumer that assigns partitions itself only goes forward from its own commits, and keeps telling their
// leader epochs if it ever did.
static bool is_reset(const struct group *g, const struct shard_call *call, const struct committed_offset *old,
                     const commit_partition *p)
{
    if (!old || old->offset == p->committed_offset || kp_tag_has(&p->unknown_tags, KP_TAG_REPLACED_OFFSET))
        return false;
    bool is_of_members = old->committed_at <= g->changed_at;
    return p->committed_offset < old->offset || is_of_members ||
           (old->epoch >= 0 && p->committed_leader_epoch < 0) || group_client_is_tool(call->client_id);
}

// One move for each partition of the request.
static struct offset_move *list_moves(struct shard *s, struct shard_call *call,
                                      const struct kp_offset_commit_request *in, bool *resets)
{
    const struct group *g = group_find(s, in->group_id);
    size_t count = 0;
    for (int32_t i = 0; i < in->topics_count; i++)
        count += (size_t)in->topics[i].partitions_count;
    struct offset_move *moves = ARENA_ARRAY(call->arena, moves, count), *next = moves;
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct kp_offset_commit_request_offset_commit_request_topic *t = &in->topics[i];
        const struct image_topic *by_id = t->name.len == 0 ? image_topic(s->image, t->topic_id) : NULL;
        struct slice name =
            by_id && t->partitions_count > 0 ? arena_dup_slice(call->arena, topic_name(by_id)) : t->name;
        const struct topic_offsets *stored = g && name.len > 0 ? offsets_of(g, name) : NULL;
        for (int32_t j = 0; j < t->partitions_count; j++) {
            const struct committed_offset *old = offsets_find(stored, t->partitions[j].partition_index);
            *next = (struct offset_move){name, t->partitions[j].partition_index, old ? old->offset : -1,
                                         t->partitions[j].committed_offset,
                                         is_reset(g, call, old, &t->partitions[j])};
            *resets |= next++->is_reset;
        }
    }
    return moves;
}

// One former offset for each move.
static struct former_offsets list_former(struct shard *s, const struct kp_offset_commit_request *in,
                                         const struct offset_move *move)
{
    const struct group *g = group_find(s, in->group_id);
    struct former_offsets former = former_offsets_begin(s, g, CHANGE_RESET);
    for (int32_t i = 0; former.wanted && i < in->topics_count; i++) {
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++, move++) {
            const struct image_topic *t =
                move->topic.len > 0 ? image_topic_named(s->image, move->topic) : NULL;
            former_offsets_add(&former, t ? topic_id(t) : UUID_ZERO, move->partition,
                               t ? offsets_find(offsets_of(g, move->topic), move->partition) : NULL);
        }
    }
    return former;
}

static void add_distance(int64_t *sum, log_offset from, log_offset to)
{
    if (from >= 0 && to > from && __builtin_add_overflow(*sum, to - from, sum))
        *sum = INT64_MAX;
}

// Reports the accepted partitions, if one of them is reset. What an application does again and again is one
// series, until members have had the group.
static void report_reset(struct shard *s, const struct shard_call *call, struct slice group,
                         const struct kp_offset_commit_response *out, const struct outside_commit *c,
                         struct former_offsets *former)
{
    int32_t listed = former->list.count, at = 0;
    bool resets = false;
    former->list.count = 0;
    for (int32_t i = 0; i < out->topics_count; i++) {
        for (int32_t j = 0; j < out->topics[i].partitions_count; j++, at++) {
            const struct offset_move *m = &c->moves[at];
            if (out->topics[i].partitions[j].error_code != KE_NONE)
                continue;
            resets |= m->is_reset;
            add_distance(&former->change.forward, m->from, m->to);
            add_distance(&former->change.back, m->to, m->from);
            if (at < listed)
                former->list.items[former->list.count++] = former->list.items[at];
        }
    }
    if (!group_client_is_tool(call->client_id))
        former->change.series = (int64_t)(hash_pair(call->client_id.data, call->client_id.len, c->era) >> 1);
    if (resets)
        former_offsets_report(s, call, group, former);
}

int16_t group_commit_from_outside(struct shard *s, struct shard_call *call,
                                  const struct kp_offset_commit_request *in,
                                  struct kp_offset_commit_response *out, struct outside_commit *report)
{
    bool resets = false;
    *report = (struct outside_commit){.moves = list_moves(s, call, in, &resets)};
    struct former_offsets former = resets ? list_former(s, in, report->moves) : (struct former_offsets){0};
    int16_t error = group_commit_offsets(s, call, in, out);
    const struct group *g = group_find(s, in->group_id);
    if (error != KE_NONE || call->awaits || !g)
        return error;
    report->era = hash_pair(g->id.data, g->id.len, (uint64_t)g->changed_at);
    if (former.wanted)
        report_reset(s, call, in->group_id, out, report, &former);
    const struct offset_move *move = report->moves;
    for (int32_t i = 0; i < out->topics_count; i++) {
        for (int32_t j = 0; j < out->topics[i].partitions_count; j++, move++) {
            if (out->topics[i].partitions[j].error_code != KE_NONE || move->from == move->to)
                continue;
            report->rewinds |= move->to < move->from;
            report->moves[report->count++] = *move;
        }
    }
    return KE_NONE;
}
