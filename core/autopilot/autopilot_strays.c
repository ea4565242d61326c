// SPDX-License-Identifier: Apache-2.0
// Judges each stray of a load report by leader epochs.
#include "core/autopilot/autopilot_strays.h"

#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/broker_load.h"
#include "core/controller/deleted_topics.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"
#include "core/protocol/gen/report_load_response.h"

#define EPOCH_OF_EMPTY_LOG INT32_MAX

typedef struct kp_report_load_request_stray stray_report;

enum verdict { STRAY_STAYS, STRAY_GOES, STRAY_GOES_IF_HELD };

static bool is_whole(const struct controller *c, int64_t stale_ms, const stray_report *s,
                     const struct image_partition *p)
{
    if (p->leader == LEADER_NONE || p->replicas_count < 2 || p->isr_count < p->replicas_count ||
        p->recovery != RECOVERY_RECOVERED || partition_reassigning(p))
        return false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct broker_load *load =
            broker_load_of(c->sessions, image_broker(c->image, partition_replicas(p)[i]));
        const replica_load *r = broker_load_replica(load, s->topic_id, s->partition_index);
        if (!r || r->damaged || c->now - load->received > (mono_us)(1000 * stale_ms))
            return false;
    }
    return true;
}

static bool has_loss(const struct image *img, const stray_report *s, const char *cause)
{
    struct record_loss loss;
    return loss_find(img, s->topic_id, s->partition_index, slice_str(cause), &loss);
}

// Leader epochs do not show a gap in a log, that a copy has taken its place, or that a leader which counted
// as whole has lacked committed records.
static bool may_fill_a_gap(const struct image *img, const stray_report *s)
{
    return has_loss(img, s, LOSS_GIVEN_UP) || has_loss(img, s, LOSS_LOG_LOST) ||
           has_loss(img, s, LOSS_TRUNCATED) || restores_hold_topic(img, s->topic_id);
}

// A leader takes all below its log start for held, so retention would soon give up what an operator is to
// replay.
static bool awaits_replay(const struct image *img, const stray_report *s)
{
    return has_loss(img, s, LOSS_UNCLEAN_ELECTION) || has_loss(img, s, LOSS_UNCLEAN_SHUTDOWN);
}

static enum verdict judge(const struct controller *c, int64_t stale_ms, const stray_report *s)
{
    const struct image *img = c->image;
    if (deleted_topics_have(img, s->topic_id)) // it may have been restored from the object store since
        return image_topic(img, s->topic_id) ? STRAY_STAYS : STRAY_GOES;
    const struct image_partition *p = image_partition(img, s->topic_id, s->partition_index);
    if (!p || autopilot_pinned(img, s->topic_id) || !is_whole(c, stale_ms, s, p))
        return STRAY_STAYS;
    if (s->leader_epoch == EPOCH_OF_EMPTY_LOG)
        return STRAY_GOES;
    // An epoch that the partition has not reached means that the metadata was put back.
    if (s->leader_epoch > p->epoch || may_fill_a_gap(img, s))
        return STRAY_STAYS;
    if (s->leader_epoch >= p->unclean_epoch && s->leader_epoch >= p->clean_after)
        return STRAY_GOES;
    return awaits_replay(img, s) ? STRAY_STAYS : STRAY_GOES_IF_HELD;
}

void autopilot_judge_strays(struct controller *c, int64_t stale_ms, const struct kp_report_load_request *in,
                            struct kp_report_load_response *out)
{
    if (in->strays_count <= 0 || !autopilot_engaged(c->image) || !autopilot_knows_elections(c->image))
        return;
    out->deletions = arena_alloc(c->arena, (size_t)in->strays_count * sizeof *out->deletions);
    out->comparisons = arena_alloc(c->arena, (size_t)in->strays_count * sizeof *out->comparisons);
    for (int32_t i = 0; i < in->strays_count; i++) {
        const stray_report *s = &in->strays[i];
        enum verdict verdict = judge(c, stale_ms, s);
        if (verdict == STRAY_GOES) {
            out->deletions[out->deletions_count++] = i;
        } else if (verdict == STRAY_GOES_IF_HELD) {
            const struct image_partition *p = image_partition(c->image, s->topic_id, s->partition_index);
            out->comparisons[out->comparisons_count++] = (struct kp_report_load_response_comparison){
                .stray = i, .leader = p->leader, .leader_epoch = p->epoch};
        }
    }
}
