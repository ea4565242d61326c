// SPDX-License-Identifier: Apache-2.0
// Joins the members of the quorum with the nodes that fetch its log.
#include "core/server/active/quorum_replicas.h"

#include "core/protocol/kraft_tags.h"
#include "core/server/active/controller_node_priv.h"

#define NAMESAKE_FORGET_MS 10000 // for an observer that has a member's node id
#define FIRST_ANSWER_US 2000000  // a running voter answers a new leader sooner

typedef struct kp_describe_quorum_response_replica_state replica_state;

static void describe_member(const struct quorum_member *m, replica_state *out)
{
    kp_describe_quorum_response_replica_state_init(out);
    out->replica_id = m->voter.id;
    out->replica_directory_id = m->voter.directory_id;
    out->log_end_offset = m->log_end_offset;
    out->last_fetch_timestamp = m->last_fetch_ms;
    out->last_caught_up_timestamp = m->last_caught_up_ms;
}

// A last fetch of -1 does not tell a client whether the voter is gone or the leader is new.
static bool is_away(struct controller_node *cn, const struct quorum_member *m)
{
    if (quorum_link_to(controller_node_quorum(cn), m->voter.id) == QUORUM_LINK_DOWN)
        return true;
    return m->last_fetch_ms < 0 && node_clock(cn->opts.node) - cn->sessions.started > FIRST_ANSWER_US;
}

static void describe_voter(struct controller_node *cn, const struct quorum_member *m, struct arena *arena,
                           replica_state *out)
{
    describe_member(m, out);
    if (is_away(cn, m))
        kp_tag_add_flag(&out->unknown_tags, KP_TAG_VOTER_AWAY, arena);
}

static void describe_observer(const struct controller_observer *o, struct arena *arena, replica_state *out)
{
    kp_describe_quorum_response_replica_state_init(out);
    out->replica_id = o->id;
    out->replica_directory_id = o->directory_id;
    out->log_end_offset = o->log_end_offset;
    out->last_fetch_timestamp = o->last_fetch_ms;
    out->last_caught_up_timestamp = o->last_caught_up_ms;
    if (o->listener)
        kp_tag_add(&out->unknown_tags, KP_TAG_CONTROLLER_LISTENER, slice_str(o->listener), arena);
}

// A member fetches while no leader sends it the log. Another directory under a member's node id is listed
// only while it runs: it may be that member's replacement, or its predecessor.
static bool is_listed(const struct quorum_description *d, const struct controller_observer *o, time_ms now)
{
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++)
        if (m->voter.id == o->id)
            return d->kraft_version > 0 && !uuid_is_zero(o->directory_id) &&
                   !uuid_equal(m->voter.directory_id, o->directory_id) &&
                   now - o->last_fetch_ms <= NAMESAKE_FORGET_MS;
    return now - o->last_fetch_ms <= CONTROLLER_OBSERVER_FORGET_MS;
}

// An addition that was cut off leaves a member without a vote. No leader sends it the log, so it fetches like
// any other controller that waits to be added. NULL unless it has done so lately.
static const struct controller_observer *observer_behind(struct controller_node *cn,
                                                         const struct quorum_member *m, time_ms now)
{
    unsigned count;
    const struct controller_observer *all = controller_node_observers(cn, &count);
    for (const struct controller_observer *o = all; o < all + count; o++)
        if (o->id == m->voter.id && uuid_equal(o->directory_id, m->voter.directory_id))
            return now - o->last_fetch_ms <= NAMESAKE_FORGET_MS ? o : NULL;
    return NULL;
}

void quorum_list_replicas(struct controller_node *cn, const struct quorum_description *d, struct arena *arena,
                          struct kp_describe_quorum_response_partition_data *out)
{
    time_ms now = node_wall(cn->opts.node);
    unsigned count;
    const struct controller_observer *observers = controller_node_observers(cn, &count);
    out->current_voters = arena_alloc(arena, (d->members_count + 1) * sizeof(replica_state));
    out->observers = arena_alloc(arena, (count + d->members_count + 1) * sizeof(replica_state));
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++) {
        const struct controller_observer *o = observer_behind(cn, m, now);
        if (m->is_voter)
            describe_voter(cn, m, arena, &out->current_voters[out->current_voters_count++]);
        else if (o)
            describe_observer(o, arena, &out->observers[out->observers_count++]);
        else
            describe_member(m, &out->observers[out->observers_count++]);
    }
    for (const struct controller_observer *o = observers; o < observers + count; o++)
        if (is_listed(d, o, now))
            describe_observer(o, arena, &out->observers[out->observers_count++]);
}
