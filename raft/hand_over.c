// SPDX-License-Identifier: Apache-2.0
// A voter that cannot do the leader's job leaves it to one that can do it better.
//
// Every voter has an election penalty: what its owner says about its links and its disk, and a full disk on
// top. A leader hands over to a voter with a strictly lower one, so the role never moves between equally bad
// voters. A voter that knows of a better one holds back its candidacy. It does stand if its longer log is
// needed or nobody else wins, and then hands over once the other has caught up.
#include "core/base/backoff.h"
#include "raft/quorum_impl.h"

static uint32_t penalty_of(const struct quorum *q, node_id node, bool is_full)
{
    uint32_t told = q->opts.hooks.penalty ? q->opts.hooks.penalty(q->opts.hooks.data, node) : 0;
    return told | (is_full ? QUORUM_PENALTY_DISK : 0);
}

static uint32_t own_penalty(const struct quorum *q)
{
    return penalty_of(q, q->opts.id, quorum_disk_is_full(q));
}

// Only a leader is told how much space the others have.
uint32_t quorum__penalty(const struct quorum *q, const struct peer *p)
{
    return penalty_of(q, p->node_id, q->raft.state == RAFT_LEADER && quorum__peer_is_full(q, p));
}

static bool can_take_over(struct quorum *q, const struct peer *p)
{
    raft_index match = 0;
    return p->fell_back_at == 0 && !p->report.lost &&
           node_clock(q->opts.node) - p->heard_at < (mono_us)RAFT_SUCCESSOR_TICKS * q->tick_ms * 1000 &&
           raft_match_index(&q->raft, p->id, &match) == 0 && match > 0 && match >= q->raft.commit_index;
}

// The connected voter with the lowest penalty below `penalty`; NULL if there is none.
static const struct peer *better_voter(struct quorum *q, uint32_t penalty)
{
    const struct peer *best = NULL;
    const struct voter_set *set = quorum__voters(q);
    for (uint32_t i = 0; penalty > 0 && set && i < set->count; i++) {
        const struct peer *p = transport_peer(q, set->servers[i].id);
        if (set->servers[i].role != RAFT_VOTER || !p || !transport_connected(p) ||
            (q->raft.state == RAFT_LEADER && !can_take_over(q, p)))
            continue;
        uint32_t its = quorum__penalty(q, p);
        if (its < penalty) {
            best = p;
            penalty = its;
        }
    }
    return best;
}

void quorum__hand_over_tick(struct quorum *q)
{
    struct hand_over *h = &q->hand_over;
    mono_us now = node_clock(q->opts.node);
    uint32_t penalty = own_penalty(q);
    if (penalty == 0)
        h->tries = 0;
    if (q->raft.state != RAFT_LEADER) {
        h->followed_at = now;
        return;
    }
    h->led_at = now;
    // A broken link counts at both ends, which find it at different times.
    bool settled = now - h->followed_at > (mono_us)q->raft.election_timeout * 1000;
    uint64_t pause_ms = backoff_ms(RAFT_HAND_OVER_PAUSE_MS_MIN, RAFT_HAND_OVER_PAUSE_MS_MAX, h->tries);
    if (q->closing || (!settled && penalty < QUORUM_PENALTY_DISK) || now - h->tried_at < pause_ms * 1000)
        return;
    const struct peer *successor = better_voter(q, penalty);
    if (!successor || quorum_transfer_leadership(q, successor->node_id) != 0)
        return;
    const char *disk = quorum_disk_is_full(q) ? "disk_full" : "disk_hangs";
    const char *other = penalty == QUORUM_PENALTY_DEMOTED ? "demoted" : "broken_links";
    log_warn(q->log, "raft", "this controller cannot do its job, handing over to another voter",
             "successor=%d reason=%s", (int)successor->node_id, penalty & QUORUM_PENALTY_DISK ? disk : other);
    h->tried_at = now;
    h->tries++;
}

bool quorum__holds_back(struct quorum *q)
{
    const struct hand_over *h = &q->hand_over;
    mono_us vacant_since = q->heard_leader_at > h->led_at ? q->heard_leader_at : h->led_at;
    mono_us hold = (mono_us)RAFT_HOLD_BACK_ELECTIONS * q->raft.election_timeout * 1000;
    return h->needed_at <= vacant_since && node_clock(q->opts.node) - vacant_since < hold &&
           better_voter(q, own_penalty(q)) != NULL;
}
