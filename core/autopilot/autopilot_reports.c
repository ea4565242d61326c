// SPDX-License-Identifier: Apache-2.0
// ReportLoad on the controller.
#include "core/autopilot/autopilot.h"
#include "core/autopilot/autopilot_strays.h"
#include "core/controller/controller_priv.h"
#include "core/controller/moves/move_room.h"
#include "core/controller/moves/move_stalls.h"
#include "core/protocol/gen/report_load_response.h"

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
    move_stalls_review(c, in->broker_id, load,
                       broker_load_of(c->sessions, image_broker(c->image, in->broker_id)),
                       settings->interval_ms);
    broker_load_unref(hmap_put_u64(&c->sessions->loads, (uint32_t)in->broker_id, load));
    out->rooms = arena_alloc(c->arena, ((size_t)load->dirs_count + 1) * sizeof *out->rooms);
    for (; out->rooms_count < load->dirs_count; out->rooms_count++)
        out->rooms[out->rooms_count] = broker_load_room(load, out->rooms_count, limit);
    autopilot_judge_strays(c, AUTOPILOT_STALE * settings->interval_ms, in, out);
    move_room_open(c, in->broker_id, load, settings->high_percent + AUTOPILOT_DISK_URGENT, out);
    if (out->transfers_count == 0 && last && last->acts && last->transfers_count > 0 &&
        autopilot_settings_hold(last, c->image))
        list_transfers(c, last, in->broker_id, out);
    if (out->transfers_count > 0)
        load->offset = -1;
}
