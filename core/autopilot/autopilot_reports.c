// SPDX-License-Identifier: Apache-2.0
// ReportLoad on the controller, and the rule for deleting the copies that a returning broker has set aside.
//
// Such a copy may be the last one with records that an unclean election has dropped. It goes only if its
// partition is whole and undamaged without it, and it has records from the partition's unclean epoch or a
// later one. That epoch says nothing about the time before `since` (autopilot_state.h).
#include "core/autopilot/autopilot.h"
#include "core/controller/controller_priv.h"
#include "core/protocol/gen/report_load_response.h"

static bool is_needless(const struct controller *c, const struct autopilot_settings *settings,
                        const struct kp_report_load_request_stray *s)
{
    const struct image_partition *p = image_partition(c->image, s->topic_id, s->partition_index);
    if (!p || p->leader == LEADER_NONE || p->replicas_count < 2 || p->isr_count < p->replicas_count ||
        p->recovery != RECOVERY_RECOVERED || partition_reassigning(p))
        return false;
    // An epoch that the partition has not reached means that the metadata was put back.
    if (s->leader_epoch < p->unclean_epoch || (s->leader_epoch > p->epoch && s->leader_epoch != INT32_MAX))
        return false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct broker_load *load =
            broker_load_of(c->sessions, image_broker(c->image, partition_replicas(p)[i]));
        const replica_load *r = broker_load_replica(load, s->topic_id, s->partition_index);
        if (!r || r->damaged ||
            c->now - load->received > (mono_us)(1000 * AUTOPILOT_STALE * settings->interval_ms))
            return false;
    }
    return true;
}

static void list_deletions(struct controller *c, const struct autopilot_settings *settings,
                           const struct kp_report_load_request *in, struct kp_report_load_response *out)
{
    int64_t since = autopilot_number(c->image, "since");
    out->deletions = arena_alloc(c->arena, (size_t)in->strays_count * sizeof *out->deletions);
    for (int32_t i = 0; since >= 0 && i < in->strays_count; i++) {
        const struct kp_report_load_request_stray *s = &in->strays[i];
        if (s->written_ms >= since && !autopilot_pinned(c->image, s->topic_id) && is_needless(c, settings, s))
            out->deletions[out->deletions_count++] = i;
    }
}

static void list_transfers(struct controller *c, const struct autopilot_decision *d, broker_id id,
                           struct kp_report_load_response *out)
{
    out->transfers = arena_alloc(c->arena, (size_t)d->transfers_count * sizeof *out->transfers);
    for (const struct autopilot_transfer *t = d->transfers; t < d->transfers + d->transfers_count; t++)
        if (t->broker == id)
            out->transfers[out->transfers_count++] = (struct kp_report_load_response_transfer){
                .topic_id = t->topic, .partition_index = t->index, .dir = t->dir};
}

void controller_report_load(struct controller *c, const struct autopilot_settings *settings,
                            const struct autopilot_decision *last, const struct kp_report_load_request *in,
                            struct kp_report_load_response *out)
{
    int32_t limit = settings->high_percent + AUTOPILOT_DISK_LIMIT;
    *out = (struct kp_report_load_response){
        .error_code = (int16_t)controller__check_epoch(c, in->broker_id, in->broker_epoch),
        .interval_ms = (int32_t)settings->interval_ms};
    struct broker_load *load = out->error_code == KE_NONE ? broker_load_create(in, c->now, limit) : NULL;
    if (!load) {
        out->error_code = out->error_code == KE_NONE ? KE_INVALID_REQUEST : out->error_code;
        return;
    }
    broker_load_unref(hmap_put_u64(&c->sessions->loads, (uint32_t)in->broker_id, load));
    out->rooms = arena_alloc(c->arena, ((size_t)load->dirs_count + 1) * sizeof *out->rooms);
    for (; out->rooms_count < load->dirs_count; out->rooms_count++)
        out->rooms[out->rooms_count] = broker_load_room(load, out->rooms_count, limit);
    if (in->strays_count > 0 && autopilot_engaged(c->image) && autopilot_knows_elections(c->image))
        list_deletions(c, settings, in, out);
    if (last && last->acts && last->transfers_count > 0 && autopilot_settings_hold(last, c->image))
        list_transfers(c, last, in->broker_id, out);
    if (out->transfers_count > 0)
        load->offset = -1;
}
