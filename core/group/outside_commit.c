// SPDX-License-Identifier: Apache-2.0
// Compares a commit with the offsets that it replaces.
#include "core/group/outside_commit.h"

#include "core/base/hash.h"
#include "core/group/offsets.h"

// One move for each partition of the request.
static struct offset_move *list_moves(struct shard *s, struct shard_call *call,
                                      const struct kp_offset_commit_request *in)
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
        const struct topic_offsets *stored = g && name.len > 0 ? hmap_get(&g->offsets, name) : NULL;
        for (int32_t j = 0; j < t->partitions_count; j++) {
            const struct committed_offset *old = offsets_find(stored, t->partitions[j].partition_index);
            *next++ = (struct offset_move){name, t->partitions[j].partition_index, old ? old->offset : -1,
                                           t->partitions[j].committed_offset};
        }
    }
    return moves;
}

int16_t group_commit_from_outside(struct shard *s, struct shard_call *call,
                                  const struct kp_offset_commit_request *in,
                                  struct kp_offset_commit_response *out, struct outside_commit *report)
{
    *report = (struct outside_commit){.moves = list_moves(s, call, in)};
    int16_t error = group_commit_offsets(s, call, in, out);
    const struct group *g = group_find(s, in->group_id);
    if (error != KE_NONE || !g)
        return error;
    report->era = hash_pair(g->id.data, g->id.len, (uint64_t)g->changed_at);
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
