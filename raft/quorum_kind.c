// SPDX-License-Identifier: Apache-2.0
// Static and dynamic quorums: how the first becomes the second, and which members may talk meanwhile.
//
// The upgrade is one ordinary entry, with KRAFT_VERSION and KRAFT_VOTERS as in Kafka. It gives every voter a
// directory id and changes no Raft id, so libraft sees no new configuration and majorities stay the same.
//  - A member is dynamic while that entry is in its log, and static again if a new leader truncates it.
//  - Voters change only after it is committed. Those added later get the usual ids of a dynamic quorum.
//  - Each member writes a snapshot once it is applied. From then on it needs no controller.quorum.voters.
//  - A kept id says nothing about the directory, so the handshake compares that with the configuration.
//
// Kafka drops the kept ids from what it writes, and a voter that is added again gets the usual one. So
// members may know a voter by either id, and its node id and directory id decide: each member puts its own id
// into every configuration that it reads, and calls a peer what its newest configuration calls it.
#include "raft/quorum_impl.h"

raft_id quorum__id_of(const struct quorum *q, node_id node, struct uuid directory_id)
{
    if (uuid_is_zero(directory_id))
        return quorum_raft_id(node, directory_id, false);
    for (uint32_t i = q->sets_count; i > 0; i--) { // older ones too: a removal may yet be truncated
        const struct quorum_server *s = voter_set_find_voter(q->sets[i - 1].set, node, directory_id);
        if (s)
            return s->id;
    }
    return quorum_raft_id(node, directory_id, true);
}

raft_id quorum__peer_id(const struct quorum *q, const struct wire_hello *h)
{
    const struct quorum_server *s = voter_set_find_voter(quorum__voters(q), h->node, h->directory);
    return s && q->dynamic && h->dynamic ? s->id : h->id;
}

bool quorum__is_meant(const struct quorum *q, raft_id expected)
{
    const struct quorum_opts *o = &q->opts;
    if (expected == 0 || expected == q->self)
        return true;
    if (expected == quorum_raft_id(o->id, UUID_ZERO, false)) // otherwise that is this node's predecessor
        return q->dynamic && voter_set_find_voter(q->state.lost ? q->known.voters : quorum__voters(q), o->id,
                                                  o->directory_id);
    return q->dynamic && expected == quorum_raft_id(o->id, o->directory_id, true);
}

void quorum__name_self(const struct quorum *q, struct voter_set *set)
{
    const struct quorum_server *own = voter_set_find_voter(set, q->opts.id, q->opts.directory_id);
    if (own && !voter_set_find(set, q->self))
        set->servers[own - set->servers].id = q->self;
}

int16_t quorum_kraft_version(const struct quorum *q)
{
    const struct set_at *applied = quorum__set_at(q, q->raft.last_applied);
    return (applied ? voter_set_is_dynamic(applied->set) : q->dynamic) ? 1 : 0;
}

bool quorum__snapshot_lacks_upgrade(const struct quorum *q)
{
    return q->current_set && !voter_set_is_dynamic(q->current_set) && quorum_kraft_version(q) > 0;
}

struct voter_set *quorum__upgraded_voters(struct quorum *q)
{
    const struct voter_set *now = quorum__voters(q);
    struct voter_set *next = voter_set_new(now->count);
    for (uint32_t i = 0; i < now->count; i++) {
        struct quorum_server *s = &next->servers[i];
        *s = now->servers[i];
        s->voter.directory_id = s->id == q->self ? q->opts.directory_id : transport_peer(q, s->id)->directory;
        s->voter.kraft_version_min = 0;
        s->voter.kraft_version_max = 1;
    }
    return next;
}

static enum refuse_reason refusal(struct errmsg *why, enum refuse_reason reason, const char *words)
{
    (void)err_set(why, ERR_INVALID, "%s", words);
    return reason;
}

enum refuse_reason quorum__check_kind(struct quorum *q, const struct wire_hello *h, struct errmsg *why)
{
    const struct quorum_server *member = voter_set_find(quorum__voters(q), h->id);
    bool static_id = h->id == quorum_raft_id(h->node, h->directory, false);
    // Only a quorum that was upgraded knows a member by its static id: one of the two has yet to learn of it.
    bool lags = h->dynamic ? h->expected == q->self : static_id && member;
    if (h->dynamic != q->dynamic && !lags)
        return refusal(
            why, REFUSE_KIND,
            "one of the two has a static quorum (controller.quorum.voters), the other a dynamic one");
    if (h->id == q->self || quorum__peer_id(q, h) == q->self ||
        (!static_id && h->id != quorum_raft_id(h->node, h->directory, h->dynamic)))
        return refusal(why, REFUSE_IDENTITY, "the same node id twice, or ids that do not match");
    if (!q->dynamic && !h->dynamic && !member) // its term and log are of another quorum
        return refusal(why, REFUSE_IDENTITY,
                       "the connecting node is not in this node's controller.quorum.voters");
    if (!q->dynamic || !member || uuid_equal(member->voter.directory_id, h->directory))
        return 0;
    (void)err_set(
        why, ERR_FENCED,
        "the quorum is dynamic now, and voter %d had another directory. If the other voters are a "
        "majority, replace controller.quorum.voters by controller.quorum.bootstrap.servers on that "
        "node, format a fresh directory with --no-initial-controllers, start it and run kraft-admin "
        "quorum replace --node %d",
        (int)h->node, (int)h->node);
    return REFUSE_DIRECTORY;
}
