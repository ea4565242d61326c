// SPDX-License-Identifier: Apache-2.0
// kraft-admin quorum replace: removes a voter and adds the observer that takes its place.
//
// Nothing is removed before the new controller is seen to run. Each step follows from the quorum's present
// state, so an interrupted command can be repeated.
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/text/units.h"

struct replacement {
    node_id old_id, new_id;        // may be the same
    const replica_state *old;      // the voter that goes; NULL if there is none
    const replica_state *observer; // the new controller, while it runs without a vote; else NULL
    bool old_runs;                 // the leader hears from `old`
    bool added;                    // the new controller has another node id, and is a voter already
    bool may_be_half_done;         // the number of voters is even, as an interrupted replacement leaves it
    bool is_static;                // the quorum is
};

static int look(struct admin *a, struct replacement *r)
{
    struct kp_describe_quorum_response response;
    const quorum_state *s;
    int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &response, &s));
    if (status != ADMIN_OK)
        return status;
    r->is_static = s->current_voters_count > 0 && uuid_is_zero(s->current_voters[0].replica_directory_id);
    r->may_be_half_done = s->current_voters_count % 2 == 0;
    r->old = quorum_find_voter(s, r->old_id);
    r->old_runs = r->old && quorum_is_online(s, r->old);
    r->added = r->new_id != r->old_id && quorum_find_voter(s, r->new_id);
    r->observer = quorum_find_observer(s, r->new_id);
    if (r->added || !quorum_listener_of(a, r->observer) || !quorum_is_online(s, r->observer))
        r->observer = NULL;
    return ADMIN_OK;
}

// With one node id for both, a voter that runs may be the replacement itself, and the observer the old one.
static bool is_clear(const struct replacement *r)
{
    return r->added || (r->observer && !(r->old_runs && r->new_id == r->old_id));
}

static int refuse(struct admin *a, const struct replacement *r)
{
    if (r->is_static)
        return admin_refused(a,
                             "the quorum is static: format the new disk and start the controller once with "
                             "--disk-replaced, as in 'Replace a controller' (controllers.md)");
    if (r->observer)
        return admin_refused(
            a,
            "voter %d still runs, beside another controller with that node id: stop the one that "
            "is to be replaced",
            r->old_id);
    return admin_refused(
        a,
        "no new controller %d follows the quorum: format it with --no-initial-controllers and "
        "start it, then run this command again",
        r->new_id);
}

// Half of the work seems to be done. Unless the number of voters bears that out, an id was mistyped.
static int check_ids(struct admin *a, const struct replacement *r)
{
    if (r->may_be_half_done || r->new_id == r->old_id)
        return ADMIN_OK;
    if (r->added)
        return admin_refused(
            a,
            "node %d is a voter already, and cannot take the place of another. For a smaller "
            "quorum, run kraft-admin quorum remove %d",
            r->new_id, r->old_id);
    if (!r->old)
        return admin_refused(a,
                             "node %d is not a voter; kraft-admin quorum describe lists the voters. For a "
                             "larger quorum, run kraft-admin quorum add %d",
                             r->old_id, r->new_id);
    return ADMIN_OK;
}

// A voter that runs goes last, so that the quorum is never smaller. One that is down goes first, because the
// larger quorum would need one more answer.
static int exchange(struct admin *a, const struct replacement *r)
{
    int status = check_ids(a, r);
    if (status == ADMIN_OK && r->old && !r->old_runs)
        status = quorum_remove_voter_at(a, r->old_id, r->old->replica_directory_id, !r->added);
    if (status == ADMIN_OK && r->observer)
        status = quorum_add_voter_at(a, r->new_id, r->observer->replica_directory_id,
                                     quorum_listener_of(a, r->observer));
    if (status == ADMIN_OK && r->old && r->old_runs)
        status = quorum_remove_voter_at(a, r->old_id, r->old->replica_directory_id, false);
    return status;
}

int quorum_replace(struct admin *a)
{
    static const struct view view = {.line = "node {voter} {changed?is now a voter, in place of the old:is a "
                                             "running voter, and nothing replaces} controller {node}"};
    struct replacement r = {0};
    if (!admin_need_id(a, "node", &r.old_id))
        return ADMIN_USAGE;
    r.new_id = r.old_id;
    if (args_value(&a->args, "with") && !admin_need_id(a, "with", &r.new_id))
        return ADMIN_USAGE;
    int64_t deadline = kclient_now_ms() + QUORUM_SETTLE_MS;
    int status = look(a, &r);
    while (status == ADMIN_OK && !r.is_static && !is_clear(&r) && kclient_now_ms() < deadline) {
        sleep_ms(QUORUM_SETTLE_POLL_MS);
        status = look(a, &r);
    }
    if (status != ADMIN_OK)
        return status;
    bool done = !r.is_static && (r.new_id == r.old_id ? r.old_runs && !r.observer : r.added && !r.old);
    if (!done)
        status = !r.is_static && is_clear(&r) ? exchange(a, &r) : refuse(a, &r);
    if (status != ADMIN_OK)
        return status;
    if (!done && admin_is_dry(a))
        return dry_run_would(a, "make node %d a voter, in place of the old controller %d", r.new_id,
                             r.old_id);
    return admin_print(a, json_pack("{s:i, s:i, s:b}", "node", r.old_id, "voter", r.new_id, "changed", !done),
                       &view);
}
