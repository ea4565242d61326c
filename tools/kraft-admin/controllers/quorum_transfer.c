// SPDX-License-Identifier: Apache-2.0
// Which voters are caught up; kraft-admin quorum transfer.
#include "core/health/report_problems.h"
#include "core/protocol/gen/transfer_quorum_leader_request.h"
#include "core/protocol/gen/transfer_quorum_leader_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/text/units.h"

#define CATCH_UP_MS 2000 // the default of controller.quorum.fetch.timeout.ms
#define RETURN_MS 300    // for a voter that its leader does not expect; it may be connecting just now
#define POLL_MS 50

// `since` is a time on the leader's clock; -1 sets it to now. Only later contact counts, so a voter that died
// a moment ago is not taken for healthy.
static struct admin_result read_health(struct admin *a, time_ms *since, struct quorum_health *out)
{
    struct kp_describe_quorum_response r;
    const struct kp_describe_quorum_response_partition_data *s;
    struct admin_result result = quorum_ask(a, ADMIN_NEEDED, &r, &s);
    if (result.failed)
        return result;
    *out = (struct quorum_health){s->leader_id,
                                  s->leader_epoch,
                                  broker_list_create(&a->arena, s->current_voters_count),
                                  broker_list_create(&a->arena, s->current_voters_count),
                                  broker_list_create(&a->arena, s->observers_count),
                                  -1,
                                  0,
                                  0,
                                  broker_list_create(&a->arena, s->current_voters_count)};
    for (int32_t i = 0; *since < 0 && i < s->current_voters_count; i++)
        if (s->current_voters[i].replica_id == s->leader_id)
            *since = s->current_voters[i].last_caught_up_timestamp;
    for (int32_t i = 0; i < s->current_voters_count; i++) {
        const replica_state *voter = &s->current_voters[i];
        out->voters.ids[out->voters.count++] = voter->replica_id;
        if (*since >= 0 && voter->last_caught_up_timestamp >= *since)
            out->caught_up.ids[out->caught_up.count++] = voter->replica_id;
        else if (voter->last_fetch_timestamp >= 0 && voter->last_fetch_timestamp < *since - CATCH_UP_MS)
            out->silent++;
        else if (kp_tag_has(&voter->unknown_tags, KP_TAG_VOTER_AWAY))
            out->away++;
        else if (*since >= 0 && voter->last_fetch_timestamp >= *since &&
                 voter->last_caught_up_timestamp >= *since - VOTER_LAG_MS)
            out->lagging.ids[out->lagging.count++] = voter->replica_id;
    }
    for (const replica_state *o = s->observers; o < s->observers + s->observers_count; o++) {
        out->observers.ids[out->observers.count++] = o->replica_id;
        if (quorum_listener_of(a, o) && quorum_is_online(s, o) && !quorum_find_voter(s, o->replica_id))
            out->idle_controller = o->replica_id;
    }
    return ADMIN_SUCCESS;
}

static int64_t patience_ms(const struct quorum_health *q)
{
    int32_t awaited = q->voters.count - q->caught_up.count - q->silent;
    if (awaited > q->away)
        return CATCH_UP_MS;
    return awaited > 0 ? RETURN_MS : 0;
}

struct admin_result quorum_check_health(struct admin *a, node_id node, struct quorum_health *out)
{
    time_ms since = -1;
    struct admin_result result = read_health(a, &since, out);
    int64_t begun = kclient_now_ms();
    while (!result.failed && (node < 0 || broker_list_has(out->voters, node)) &&
           kclient_now_ms() - begun < patience_ms(out)) {
        sleep_ms(POLL_MS);
        result = read_health(a, &since, out);
    }
    return result;
}

static int hand_over(struct admin *a, node_id to, struct quorum_health *quorum)
{
    struct kp_transfer_quorum_leader_request q = {.leader_epoch = quorum->epoch, .voter_id = to};
    struct kp_transfer_quorum_leader_response r;
    int status =
        admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_TRANSFER_QUORUM_LEADER, &q, &r));
    if (status == ADMIN_OK && r.error_code && r.error_code != KE_FENCED_LEADER_EPOCH)
        return admin_refusal(a, SLICE_LIT("quorum"), r.error_code, r.error_message);
    int64_t deadline = kclient_now_ms() + a->client->opts.timeout_ms;
    for (time_ms since = -1;
         status == ADMIN_OK && quorum->epoch == q.leader_epoch && kclient_now_ms() < deadline;) {
        sleep_ms(POLL_MS);
        status = admin_report(a, read_health(a, &since, quorum));
    }
    if (status == ADMIN_OK && quorum->leader != to)
        return admin_refused(a, "voter %d did not take over; node %d is the active controller", to,
                             quorum->leader);
    return status;
}

int quorum_transfer(struct admin *a)
{
    static const struct view view = {.line = "node {leader} is the active controller (epoch {epoch})"};
    struct quorum_health quorum;
    node_id to = -1;
    if (args_value(&a->args, "to") && !admin_need_id(a, "to", &to))
        return ADMIN_USAGE;
    if (kclient_version(a->client->first, KP_API_METADATA, -1) < 0)
        return admin_usage(
            a, "name a broker in --bootstrap-server: a controller stops answering once it has handed over");
    int status = admin_report(a, quorum_check_health(a, to, &quorum));
    if (status != ADMIN_OK)
        return status;
    node_id previous = quorum.leader;
    for (int32_t i = 0; to < 0 && i < quorum.caught_up.count; i++)
        to = quorum.caught_up.ids[i] == previous ? -1 : quorum.caught_up.ids[i];
    if (to < 0)
        return admin_refused(a, "no other voter is caught up; see 'kraft-admin quorum describe'");
    if (!broker_list_has(quorum.caught_up, to))
        return admin_refused(a, "node %d is %s; see 'kraft-admin quorum describe'", to,
                             broker_list_has(quorum.voters, to) ? "down or behind" : "not a voter");
    if (admin_is_dry(a))
        return dry_run_would(a, "make node %d the active controller; now that is node %d", to, previous);
    status = to == previous ? ADMIN_OK : hand_over(a, to, &quorum);
    if (status != ADMIN_OK)
        return status;
    return admin_print(a,
                       json_pack("{s:i, s:i, s:i}", "leader", quorum.leader, "epoch", quorum.epoch,
                                 "previous_leader", previous),
                       &view);
}
