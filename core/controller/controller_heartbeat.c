// SPDX-License-Identifier: Apache-2.0
// Heartbeats: how a broker goes from fenced to unfenced, into controlled shutdown and out; expiry of
// sessions.
//
//                    wants no fence, has its own registration
//        FENCED  ------------------------------------------------>  UNFENCED
//          |  ^                wants fence, or silent                   |
//          |  +---------------------------------------------------------+
//          | wants to stop                       wants to stop, leads partitions
//          |                                 or awaits a demoted replica|
//          v                                                            v
//     SHUTDOWN_NOW  <--------------------------------------  CONTROLLED_SHUTDOWN
//       (fenced)      leads and awaits nothing, and every active
//                     broker has replayed what moved its leaders
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/controller_priv.h"
#include "core/controller/demotion/demotions.h"
#include "core/controller/departures.h"
#include "core/controller/former_dirs.h"
#include "core/controller/election_penalty.h"
#include "core/controller/silent_brokers.h"
#include "core/controller/restart_risk.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"

#define EXPIRY_RECORDS 4000 // further brokers wait for the next tick, so that they do not pause the loop

#define TAKE_OVER_US 2000000 // for a stopping broker to learn of a hand-over to it
#define REJOIN_US 5000000 // for a demoted replica that lags; half of the time that Docker allows for a stop
#define SPARE_REJOIN_US                                                                                      \
    20000000 // for one that can-restart counts on; a broker gives up its stop after a minute

enum state { FENCED, UNFENCED, CONTROLLED_SHUTDOWN, SHUTDOWN_NOW };

static enum state state_of(const struct image_broker *b)
{
    if (b->fenced)
        return FENCED;
    return b->in_controlled_shutdown ? CONTROLLED_SHUTDOWN : UNFENCED;
}

// The least that an active broker is known to have replayed; none active: everything.
static log_offset lowest_active_offset(struct controller *c)
{
    log_offset lowest = INT64_MAX;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        if (!image_broker_active(b))
            continue;
        log_offset offset = controller_session_of(c->sessions, b->id, b->epoch)->metadata_offset;
        lowest = offset < lowest ? offset : lowest;
    }
    return lowest;
}

// When two brokers stop together, one may hand a partition to the other after that one has reviewed its
// leaders. Moving it on at once could elect a replica that lacks acknowledged records.
static bool has_missed_a_hand_over(const struct controller *c, const struct controller_session *session)
{
    return session->took_over != 0 && c->now < session->took_over + TAKE_OVER_US &&
           session->metadata_offset < session->took_over_offset;
}

static bool needs_demoted_replica(struct controller *c, const struct image_walk *w, broker_id leaving,
                                  bool only_spare)
{
    const struct image_partition *p = w->partition;
    int32_t staying = 0, outside = 0;
    for (const broker_id *id = partition_replicas(p); id < partition_replicas(p) + p->replicas_count; id++) {
        if (*id == leaving)
            continue;
        staying += partition_in_isr(p, *id) && image_broker_active(image_broker(c->image, *id));
        outside += only_spare ? restart_replica_is_spare(c->image, p, *id)
                              : restart_replica_may_rejoin(c->image, p, *id);
    }
    return outside > 0 &&
           restart_spares_taken(outside, staying,
                                min_isr_effective_of(c->image, p, controller__min_isr(c, w->topic))) > 0;
}

// An ISR that has let a demoted replica go has no member to spare. If a stopping broker left it at once,
// writes would be refused, or rest on one copy, until that replica was back. A leader takes it back as soon
// as it learns of the controlled shutdown (isr_spares_demoted), so the broker stays in its ISRs for that
// long.
static bool awaits_rejoin(struct controller *c, const struct controller_session *session)
{
    int32_t at = 0;
    broker_id marked;
    if (c->now >= session->stop_asked + SPARE_REJOIN_US || !demotion_next(c->image, &at, &marked))
        return false;
    bool only_spare = c->now >= session->stop_asked + REJOIN_US;
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_ISR, session->id, &w);)
        if (w.partition->isr_count < w.partition->replicas_count &&
            needs_demoted_replica(c, &w, session->id, only_spare))
            return true;
    return false;
}

static enum state next_state(struct controller *c, const struct image_broker *b,
                             const struct kp_broker_heartbeat_request *in,
                             const struct controller_session *session)
{
    bool leads = image_set_count(c->image, IMAGE_SET_LEADER, b->id) > 0;
    switch (state_of(b)) {
    case FENCED:
        if (in->want_shut_down)
            return SHUTDOWN_NOW;
        // A process that has begun to stop does not come back: only a new registration does.
        return !in->want_fence && !b->in_controlled_shutdown && in->current_metadata_offset >= b->epoch
                   ? UNFENCED
                   : FENCED;
    case UNFENCED:
        if (in->want_fence)
            return in->want_shut_down ? SHUTDOWN_NOW : FENCED;
        if (!in->want_shut_down || has_missed_a_hand_over(c, session))
            return UNFENCED;
        return leads || awaits_rejoin(c, session) ? CONTROLLED_SHUTDOWN : SHUTDOWN_NOW;
    case CONTROLLED_SHUTDOWN:
        return !leads && session->shutdown_offset <= lowest_active_offset(c) && !awaits_rejoin(c, session)
                   ? SHUTDOWN_NOW
                   : CONTROLLED_SHUTDOWN;
    case SHUTDOWN_NOW:
        break;
    }
    return SHUTDOWN_NOW;
}

static struct kp_broker_registration_change_record *
change_record(struct controller *c, const struct image_broker *b, struct record_list *records)
{
    struct kp_broker_registration_change_record *r =
        &record_list_add(records, METADATA_BROKER_REGISTRATION_CHANGE, controller__mv(c)->registration_change)
             ->body.broker_registration_change;
    r->broker_id = b->id;
    r->broker_epoch = b->epoch;
    return r;
}

void controller__write_fence(struct controller *c, const struct image_broker *b, enum fence_reason reason,
                             struct record_list *records)
{
    struct kp_broker_registration_change_record *r = change_record(c, b, records);
    r->fenced = 1;
    fence_reason_write(reason, &r->unknown_tags, c->arena);
    // An election may wait for this broker's answer, even if it is in none of the partition's lists.
    if (hmap_count(&c->sessions->surveys.by_partition) > 0)
        log_surveys_wake_at(&c->sessions->surveys, c->now);
}

// Moves leaders and ISRs away, then fences. False: one batch did not hold it all, the fence comes with a
// later one.
static bool fence(struct controller *c, const struct image_broker *b, enum fence_reason reason,
                  struct record_list *records)
{
    controller__remove_from_isrs(c, b->id, false, records);
    if (records->count + 1 >= CONTROLLER_RECORDS_MAX)
        return false;
    controller__write_fence(c, b, reason, records);
    return true;
}

static void fence_failed(struct controller *c, const struct image_broker *b, enum fence_reason reason,
                         bool exceeds_batch, struct record_list *records)
{
    if (exceeds_batch && departure_may_follow_fence(c->image, reason))
        controller__write_fence(c, b, reason, records);
    else
        (void)fence(c, b, reason, records);
}

// The broker's own min.insync.replicas takes effect before it leads anything. An older broker would commit
// without the eligible replicas that a minimum by factor keeps, so it waits if that could not be ended yet.
static bool unfence(struct controller *c, const struct image_broker *b, struct record_list *records)
{
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    controller_follow_min_isr(c, records);
    controller__staged(c, &stage, records);
    bool may_lead = release_is_current(release_of_broker(b)) || !min_isr_goes_by_factor(c->image);
    if (may_lead) {
        autopilot_note_return(c, b->id, records);
        change_record(c, b, records)->fenced = -1;
        controller__elect_leaderless(c, b->id, records);
    }
    controller__stage_end(c, &stage);
    return may_lead;
}

static enum state enter(struct controller *c, const struct image_broker *b, enum state next,
                        struct controller_session *session, struct record_list *records)
{
    switch (next) {
    case UNFENCED:
        demotions_note_unfencing(c, b);
        if (!unfence(c, b, records))
            return state_of(b);
        session->unfenced = c->now;
        break;
    case CONTROLLED_SHUTDOWN:
        if (!b->in_controlled_shutdown)
            change_record(c, b, records)->in_controlled_shutdown = 1;
        if (awaits_rejoin(c, session))
            break;
        controller__remove_from_isrs(c, b->id, false, records);
        if (records->count > 0)
            session->shutdown_offset = c->next_offset + records->count - 1;
        break;
    case FENCED:
    case SHUTDOWN_NOW:
        if (!b->fenced && !fence(c, b, next == FENCED ? FENCE_REQUESTED : FENCE_SHUTDOWN, records))
            return state_of(b);
        break;
    }
    return next;
}

static bool listed(const struct uuid *ids, int32_t count, struct uuid id)
{
    for (int32_t i = 0; i < count; i++)
        if (uuid_equal(ids[i], id))
            return true;
    return false;
}

// Directories that the broker reports as failed: they leave its registration, and it leaves the ISRs of what
// lies there.
static void offline_dirs(struct controller *c, const struct image_broker *b,
                         const struct kp_broker_heartbeat_request *in, struct record_list *records)
{
    struct uuid *left = arena_alloc(c->arena, (size_t)b->log_dirs_count * sizeof *left + 1);
    struct uuid *lost = arena_alloc(c->arena, (size_t)b->log_dirs_count * sizeof *lost + 1);
    int32_t left_count = 0, lost_count = 0;
    for (int32_t i = 0; i < b->log_dirs_count; i++) {
        if (listed(in->offline_log_dirs, in->offline_log_dirs_count, b->log_dirs[i]))
            lost[lost_count++] = b->log_dirs[i];
        else
            left[left_count++] = b->log_dirs[i];
    }
    if (lost_count == 0 || controller__mv(c)->registration_change < 2)
        return;
    controller__leave_directories(c, b->id, lost, lost_count, records);
    // The record cannot say "no directories"; such a broker stops by itself.
    if (left_count == 0 || records->count + FORMER_DIRS_RECORDS_MAX + 1 >= CONTROLLER_RECORDS_MAX)
        return;
    former_dirs_update(c->image, b->id, left, left_count, true, records);
    struct kp_broker_registration_change_record *r = change_record(c, b, records);
    r->log_dirs = left;
    r->log_dirs_count = left_count;
}

static void cordoned_dirs(struct controller *c, const struct image_broker *b,
                          const struct kp_broker_heartbeat_request *in, struct record_list *records)
{
    if (in->cordoned_log_dirs_count < 0 || controller__mv(c)->registration_change < 3)
        return;
    bool same = in->cordoned_log_dirs_count == b->cordoned_dirs_count;
    for (int32_t i = 0; same && i < b->cordoned_dirs_count; i++)
        same = listed(in->cordoned_log_dirs, in->cordoned_log_dirs_count, b->cordoned_dirs[i]);
    if (same)
        return;
    struct kp_broker_registration_change_record *r = change_record(c, b, records);
    r->cordoned_log_dirs = in->cordoned_log_dirs_count ? in->cordoned_log_dirs : arena_alloc(c->arena, 1);
    r->cordoned_log_dirs_count = in->cordoned_log_dirs_count;
}

void controller_broker_heartbeat(struct controller *c, const struct kp_broker_heartbeat_request *in,
                                 struct kp_broker_heartbeat_response *out, struct record_list *records)
{
    kp_broker_heartbeat_response_init(out);
    enum kafka_error err = controller__check_epoch(c, in->broker_id, in->broker_epoch);
    if (err != KE_NONE) {
        out->error_code = (int16_t)err;
        return;
    }
    const struct image_broker *b = image_broker(c->image, in->broker_id);
    if (release_is_unsupported(release_of_broker(b))) { // it registers anew, and is then told why not
        out->error_code = KE_STALE_BROKER_EPOCH;
        return;
    }
    struct controller_session *session = controller_session_of(c->sessions, b->id, b->epoch);
    session->heard = c->now;
    session->heartbeat = c->now - c->waited;
    session->gone = false;
    session->contacted = true;
    silent_brokers_note_heartbeat(session, &in->unknown_tags);
    election_penalty_note_heartbeat(session, &in->unknown_tags);
    kp_tag_add_demotion(&out->unknown_tags, demotions_note_heartbeat(c, session, &in->unknown_tags),
                        c->arena);
    session->metadata_offset = in->current_metadata_offset;
    if (in->want_shut_down && session->stop_asked == 0)
        session->stop_asked = c->now;
    enum state now = state_of(b), next = next_state(c, b, in, session);
    if (next != now || now == CONTROLLED_SHUTDOWN)
        next = enter(c, b, next, session, records);
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    stage.replayed = 0; // what follows must see what was just decided
    if (in->offline_log_dirs_count > 0) {
        controller__staged(c, &stage, records);
        offline_dirs(c, image_broker(c->image, in->broker_id), in, records);
    }
    if (records->count < CONTROLLER_RECORDS_MAX)
        cordoned_dirs(c, b, in, records);
    out->is_caught_up = in->current_metadata_offset >= in->broker_epoch;
    controller__stage_end(c, &stage);
    out->is_fenced = next == FENCED || next == SHUTDOWN_NOW;
    out->should_shut_down = next == SHUTDOWN_NOW;
}

void controller_expire_sessions(struct controller *c, struct record_list *records)
{
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    if (log_surveys_tick(&c->sessions->surveys, c->image, c->now) || c->sessions->repair) {
        c->sessions->repair = false;
        controller__elect_leaderless(c, LEADER_NONE, records);
        controller__staged(c, &stage, records);
    }
    struct image_broker before = {.id =
                                      -1}; // the last one looked at: where it was may be gone with its image
    const struct image_broker *b;
    bool exceeds_batch = departures_exceed_batch(c);
    while (records->count + 1 < CONTROLLER_RECORDS_MAX &&
           (b = image_broker_next(c->image, &before)) != NULL) {
        before.id = b->id;
        // A fenced broker may have stayed in its ISRs (predecessor.h), where it keeps the ELR from leading.
        bool blocks = controller__elr_enabled(c->image) &&
                      image_set_count(c->image, IMAGE_SET_ISR, b->id) > 0 &&
                      !broker_is_departing(c->image, b);
        if ((b->fenced && !blocks) ||
            controller_session_valid(c->sessions, b->id, b->epoch, c->now, c->opts->session_timeout_ms))
            continue;
        bool gone = controller_session_of(c->sessions, b->id, b->epoch)->gone;
        if (b->fenced)
            controller__remove_from_isrs(c, b->id, false, records);
        else
            fence_failed(c, b, gone ? FENCE_PROCESS_GONE : FENCE_SESSION_EXPIRED, exceeds_batch, records);
        if (records->count >= EXPIRY_RECORDS)
            break;
        controller__staged(c, &stage, records);
    }
    controller__stage_end(c, &stage);
}

void controller_fence_gone_broker(struct controller *c, broker_id id, broker_epoch epoch,
                                  struct record_list *records)
{
    const struct image_broker *b = image_broker(c->image, id);
    if (!b || b->epoch != epoch)
        return;
    controller_session_of(c->sessions, id, epoch)->gone = true;
    if (!b->fenced)
        fence_failed(c, b, FENCE_PROCESS_GONE, departures_exceed_batch(c), records);
}
