// SPDX-License-Identifier: Apache-2.0
// Compares the leader and the voters of another controller with this one's.
//
// Two controllers of one quorum name different leaders only until the older leader notices that it has lost
// its majority, which takes an election timeout. So a controller is foreign once it has disagreed for several
// of those, or at once if the two have no voter in common.
#include "core/server/active/other_quorums.h"

#include <stdio.h>

#include "core/config/server_config.h"
#include "core/protocol/gen/quorum_standing.h"
#include "core/server/active/controller_node_priv.h"

#define SUSPICION_ELECTIONS 3 // timeouts for which a disagreement must last
#define FORGET_US 8000000     // after the last sighting; a suspect is asked every second

static struct kp_quorum_standing own_standing(struct controller_node *cn, struct arena *arena)
{
    struct quorum_description *d = arena_alloc(arena, sizeof *d);
    quorum_describe(cn->quorum, d);
    if (cn->other_quorums.process == 0)
        cn->other_quorums.process = (int64_t)(node_random_u64(cn->opts.node) | 1);
    struct kp_quorum_standing own = {.cluster_id = cn->opts.controller->cluster_id,
                                     .node_id = cn->opts.controller->id,
                                     .directory_id = cn->directory_id,
                                     .process = cn->other_quorums.process,
                                     .leader_id = -1,
                                     .leader_epoch = d->term,
                                     .has_log = quorum_log_end(cn->quorum) > 0,
                                     .voters = arena_alloc(arena, QUORUM_SERVERS_MAX * sizeof *own.voters)};
    bool is_voter = false;
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++) {
        if (m->is_voter && !uuid_is_zero(m->voter.directory_id))
            own.voters[own.voters_count++] = m->voter.directory_id;
        if (m->voter.id == d->leader)
            own.leader_directory_id = m->voter.directory_id;
        is_voter |= m->is_voter && m->voter.id == own.node_id;
    }
    if (quorum_is_active(cn->quorum)) {
        own.leader_id = own.node_id;
        own.leader_directory_id = own.directory_id;
    } else if (is_voter && quorum_link_to(cn->quorum, d->leader) == QUORUM_LINK_UP) {
        own.leader_id = d->leader;
    }
    return own;
}

struct slice other_quorums_own_standing(struct controller_node *cn, struct arena *arena)
{
    struct kp_quorum_standing own = own_standing(cn, arena);
    struct rope out;
    rope_init(&out);
    int err = kp_quorum_standing_encode(&own, &out, 0);
    uint8_t *bytes = arena_alloc(arena, out.len);
    struct slice standing =
        err == 0 && rope_flatten(&out, bytes) == 0 ? slice_of(bytes, out.len) : SLICE_NULL;
    rope_clear(&out);
    return standing;
}

static int32_t count_common_voters(const struct kp_quorum_standing *a, const struct kp_quorum_standing *b)
{
    int32_t count = 0;
    for (int32_t i = 0; i < a->voters_count; i++)
        for (int32_t k = 0; k < b->voters_count; k++)
            count += uuid_equal(a->voters[i], b->voters[k]);
    return count;
}

// Of two different processes. If both lead under one identity, one is a clone.
static bool have_same_leader(const struct kp_quorum_standing *a, const struct kp_quorum_standing *b)
{
    if (a->leader_id == a->node_id && b->leader_id == b->node_id)
        return false;
    return a->leader_id == b->leader_id &&
           (uuid_is_zero(a->leader_directory_id) || uuid_is_zero(b->leader_directory_id) ||
            uuid_equal(a->leader_directory_id, b->leader_directory_id));
}

static bool is_current(const struct dissenter *d, mono_us now)
{
    return d->seen != 0 && now - d->seen < FORGET_US;
}

// That controller's place, or else a free one; NULL if there is neither.
static struct dissenter *place_of(struct other_quorums *o, const struct kp_quorum_standing *peer, mono_us now)
{
    struct dissenter *spare = NULL;
    for (struct dissenter *d = o->dissenters; d < o->dissenters + OTHER_QUORUMS_MAX; d++) {
        if (!is_current(d, now)) {
            *d = (struct dissenter){0};
            spare = d;
        } else if (d->id == peer->node_id && uuid_equal(d->directory_id, peer->directory_id)) {
            return d;
        }
    }
    return spare;
}

static void compare_leaders(struct controller_node *cn, const struct kp_quorum_standing *own,
                            const struct kp_quorum_standing *peer, struct slice host)
{
    mono_us now = node_now(cn->opts.loop);
    struct dissenter *d = place_of(&cn->other_quorums, peer, now);
    if (!d)
        return;
    if (have_same_leader(own, peer)) {
        d->seen = 0;
        return;
    }
    if (d->seen == 0 || d->epoch != peer->leader_epoch || d->own_epoch != own->leader_epoch)
        d->since = now;
    d->id = peer->node_id;
    d->directory_id = peer->directory_id;
    (void)snprintf(d->host, sizeof d->host, SLICE_FMT, SLICE_ARG(host));
    d->epoch = peer->leader_epoch;
    d->own_epoch = own->leader_epoch;
    d->seen = now;
    bool disjoint = own->voters_count > 0 && peer->voters_count > 0 && count_common_voters(own, peer) == 0;
    mono_us suspicion_us = SUSPICION_ELECTIONS * 1000ULL * cn->opts.config->election_timeout_ms;
    d->is_foreign |= disjoint || now - d->since >= suspicion_us;
}

static void compare_lists(struct other_quorums *o, const struct kp_quorum_standing *own,
                          const struct kp_quorum_standing *peer)
{
    o->has_met = true;
    o->has_met_log |= peer->has_log;
    o->has_met_voters |= own->voters_count + peer->voters_count > 0;
    if (own->voters_count > 0 && peer->voters_count > 0 &&
        (own->voters_count != peer->voters_count || count_common_voters(own, peer) != own->voters_count)) {
        o->has_met_other_list = true;
        o->other_list_of = peer->node_id;
    }
}

void other_quorums_note(struct controller_node *cn, struct slice standing, struct slice host)
{
    struct arena arena;
    struct kp_reader in;
    struct kp_quorum_standing peer;
    arena_init(&arena);
    kp_reader_init(&in, standing, &arena, NULL);
    struct kp_quorum_standing own = own_standing(cn, &arena);
    if (kp_quorum_standing_decode(&peer, &in, 0) == 0 && peer.node_id >= 0 &&
        peer.voters_count <= QUORUM_SERVERS_MAX && slice_equal(peer.cluster_id, own.cluster_id) &&
        peer.process != own.process) {
        if (own.leader_id >= 0 && peer.leader_id >= 0)
            compare_leaders(cn, &own, &peer, host);
        if (!own.has_log)
            compare_lists(&cn->other_quorums, &own, &peer);
    }
    arena_fini(&arena);
}

bool other_quorums_are_suspected(struct controller_node *cn)
{
    for (unsigned i = 0; i < OTHER_QUORUMS_MAX; i++)
        if (is_current(&cn->other_quorums.dissenters[i], node_now(cn->opts.loop)))
            return true;
    return false;
}

void other_quorums_list(struct controller_node *cn, struct problems *list)
{
    for (unsigned i = 0; i < OTHER_QUORUMS_MAX; i++) {
        const struct dissenter *d = &cn->other_quorums.dissenters[i];
        if (d->is_foreign && is_current(d, node_now(cn->opts.loop)))
            problems_add(list, PROBLEM_FOREIGN_QUORUM, OF_NODE(d->id), "it runs on %s", d->host);
    }
}

void other_quorums_explain(struct controller_node *cn)
{
    struct other_quorums *o = &cn->other_quorums;
    bool is_new = o->has_met && !o->has_met_log && quorum_kraft_version(cn->quorum) > 0;
    if (is_new && o->has_met_other_list)
        log_error(cn->opts.log, "controller",
                  "no quorum has formed, because the controllers were formatted with different voters",
                  "other=%d advice=\"if this is a new cluster, stop the controllers, move their directories "
                  "away and format all of them again with one --initial-controllers list, in which each "
                  "directory id is made only once\"",
                  o->other_list_of);
    else if (is_new && !o->has_met_voters)
        log_warn(cn->opts.log, "controller",
                 "no quorum has formed, because no controller that answers is a voter", "advice=\"%s\"",
                 "start a voter; if this is a new cluster without one, stop the controllers, move their "
                 "directories away and format all of them again with one --initial-controllers list (in a "
                 "container: KAFKA_INITIAL_CONTROLLERS)");
    o->has_met = o->has_met_voters = o->has_met_other_list = false;
}
