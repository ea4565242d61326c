// SPDX-License-Identifier: Apache-2.0
// ReportLoad on the controller, and the rule for deleting the copies that a returning broker has set aside.
//
// Such a copy may be the last one with records that an unclean election has dropped. It goes only if its
// partition is whole and undamaged without it, and it has followed a leader since every unclean election in
// its topic. Elections are not known from before the mode was first set.
#include "core/controller/autopilot.h"
#include "core/controller/controller_priv.h"
#include "core/controller/lost_logs.h"
#include "core/protocol/gen/report_load_response.h"

static bool is_whole(const struct controller *c, const struct autopilot_settings *settings, struct uuid topic,
                     partition_id index)
{
    const struct image_partition *p = image_partition(c->image, topic, index);
    if (!p || p->leader == LEADER_NONE || p->replicas_count < 2 || p->isr_count < p->replicas_count ||
        p->recovery != RECOVERY_RECOVERED || partition_reassigning(p))
        return false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct broker_load *load =
            broker_load_of(c->sessions, image_broker(c->image, partition_replicas(p)[i]));
        const replica_load *r = broker_load_replica(load, topic, index);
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
        if (s->written_ms >= since && s->leader_epoch >= autopilot_unclean_epoch(c->image, s->topic_id) &&
            !autopilot_pinned(c->image, s->topic_id) &&
            is_whole(c, settings, s->topic_id, s->partition_index))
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
    if (in->strays_count > 0 && autopilot_engaged(c->image))
        list_deletions(c, settings, in, out);
    if (last && last->acts && last->transfers_count > 0 && autopilot_settings_hold(last, c->image))
        list_transfers(c, last, in->broker_id, out);
    if (out->transfers_count > 0)
        load->offset = -1;
}

static bool may_have_lost_records(const struct image *before, const struct kp_partition_change_record *r)
{
    const struct image_partition *p = image_partition(before, r->topic_id, r->partition_id);
    return p && r->leader >= 0 &&
           (r->leader_recovery_state == RECOVERY_RECOVERING || p->recovery == RECOVERY_RECOVERING ||
            (p->leader == LEADER_NONE && log_mark_of(before, image_topic(before, r->topic_id),
                                                     r->partition_id, r->leader) != LOG_MARK_NONE));
}

uint32_t autopilot_find_unclean(const struct image *before, const struct image *after,
                                const struct record_list *records, struct unclean_election *out)
{
    struct unclean_election last = {.epoch = -1};
    uint32_t count = 0;
    for (uint32_t i = 0; i < records->count; i++) {
        const struct kp_partition_change_record *r = &records->items[i].body.partition_change;
        if (records->items[i].type != METADATA_PARTITION_CHANGE || !may_have_lost_records(before, r))
            continue;
        const struct image_partition *p = image_partition(after, r->topic_id, r->partition_id);
        if (!p || p->replicas_count == 1) // no copy is deleted in favor of a single replica
            continue;
        if (count == 0 || !uuid_equal(last.topic, r->topic_id)) {
            last = (struct unclean_election){r->topic_id, p->epoch};
            count++;
        }
        last.epoch = p->epoch > last.epoch ? p->epoch : last.epoch;
        if (out)
            out[count - 1] = last;
    }
    return count > 0 && autopilot_number(after, "since") >= 0 ? count : 0;
}

void autopilot_note_unclean(struct controller *c, const struct unclean_election *elections, uint32_t count,
                            struct record_list *records)
{
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    for (const struct unclean_election *e = elections; e < elections + count; e++) {
        controller__staged(c, &stage, records);
        if (e->epoch > autopilot_unclean_epoch(c->image, e->topic))
            autopilot_set_for_topic(c->image, AUTOPILOT_UNCLEAN, e->topic,
                                    slice_str(arena_printf(c->arena, "%d", e->epoch)), records);
    }
    controller__stage_end(c, &stage);
}
