// SPDX-License-Identifier: Apache-2.0
// Standing for election at once when the leader's process is gone, instead of waiting for the election
// timeout.
//
// The leader's connection broke and the dial that followed was refused: nobody listens there any more. Then
// the library is given a TIMEOUT_NOW message as if from that leader, which skips the pre-vote. Ranks among
// the living wait 50 ms each, once their logs are stored. A new term ends all
// of it, unless this member denied the candidate its vote for having a shorter log: then it stands next. Only
// the time of an election changes, never its outcome.
#include "raft/quorum_impl.h"

static bool may_stand(const struct quorum *q)
{
    return !q->closing && q->raft.state == RAFT_FOLLOWER;
}

// Whether `gone` leads this term, or led the one before and no successor is in sight. The library goes on
// naming the old leader until a new one is heard.
static bool is_vacant(const struct quorum *q, raft_id gone)
{
    return q->seen_leader == gone ||
           (q->seen_leader == 0 && q->raft.voted_for == 0 && q->heard_term + 1 == q->raft.current_term &&
            q->raft.follower_state.current_leader.id == gone);
}

// Members with a lower node id that are connected stand before us.
uint64_t quorum__own_rank(struct quorum *q, raft_id leader)
{
    uint64_t rank = 0;
    const struct voter_set *set = quorum__voters(q);
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct quorum_server *s = &set->servers[i];
        const struct peer *p = transport_peer(q, s->id);
        if (s->role == RAFT_VOTER && s->id != leader && s->voter.id < q->opts.id && p &&
            transport_connected(p))
            rank++;
    }
    return rank;
}

// The others' disks are taken to be like this one. A candidate is heard only once it has stored its own vote,
// which is two syncs, so each rank gets a head start of three. In a term without a leader, a voter may also
// be storing its vote, and then the winner its leadership.
unsigned quorum__vote_allowance_ms(struct quorum *q, raft_id leader)
{
    bool is_electing = q->raft.current_term > q->heard_term;
    mono_us ended = node_timer_running(&q->vote_timer) ? node_clock(q->opts.node) : q->vote_ended;
    uint64_t ms = (is_electing ? ended - q->vote_began : 3 * q->log_store->write_us) / 1000;
    uint64_t votes = quorum__own_rank(q, leader) + (is_electing ? 2 : 0);
    return (unsigned)(votes * (ms < RAFT_VOTE_MS_MAX ? ms : RAFT_VOTE_MS_MAX));
}

// A slow disk can outlast the head start, and the vote splits. The second round then comes soon, by rank.
static void shorten_candidacy(struct quorum *q)
{
    unsigned *timeout_ms = &q->raft.candidate_state.randomized_election_timeout;
    uint64_t soon_ms = RAFT_TAKE_OVER_AGAIN_MS * (1 + quorum__own_rank(q, q->takeover_leader));
    if (q->raft.state == RAFT_CANDIDATE && soon_ms < *timeout_ms)
        *timeout_ms = (unsigned)soon_ms;
}

static void take_over_fire(struct node_timer *t)
{
    struct quorum *q = LIST_ENTRY(t, struct quorum, takeover_timer);
    const struct peer *p = transport_peer(q, q->takeover_leader);
    if (!may_stand(q) || !is_vacant(q, q->takeover_leader) || q->takeover_tries++ >= RAFT_TAKE_OVER_TRIES)
        return;
    node_timer_start(q->opts.loop, &q->takeover_timer, RAFT_TAKE_OVER_RETRY_MS);
    if (p && transport_connected(p))
        return; // its own connection may close a moment later
    if (quorum__holds_back(q))
        return;
    struct raft_message m = {.type = RAFT_TIMEOUT_NOW};
    m.timeout_now.term = q->raft.current_term;
    m.timeout_now.last_log_index = raft_last_index(&q->raft);
    m.timeout_now.last_log_term = (raft_term)mlog_epoch_of_index(q->log_store, m.timeout_now.last_log_index);
    quorum__deliver(q, &m, q->takeover_leader);
    shorten_candidacy(q);
}

// The library does not stand while it stores entries, and the other voters are storing the same ones. On slow
// disks that would use up the first rank's head start, and the vote would split. So the ranks count from
// here.
static void await_stored_fire(struct node_timer *t)
{
    struct quorum *q = LIST_ENTRY(t, struct quorum, takeover_timer);
    raft_id gone = q->takeover_leader;
    if (!may_stand(q) || !is_vacant(q, gone))
        return;
    if (q->raft.last_stored < raft_last_index(&q->raft)) {
        t->fire = await_stored_fire;
        node_timer_start(q->opts.loop, t, RAFT_TAKE_OVER_RETRY_MS);
        return;
    }
    t->fire = take_over_fire;
    node_timer_start(q->opts.loop, t,
                     (quorum__own_rank(q, gone) * RAFT_TAKE_OVER_RANK_MS) +
                         quorum__vote_allowance_ms(q, gone));
}

void quorum__leader_process_gone(struct quorum *q, raft_id gone)
{
    if (!may_stand(q) || !is_vacant(q, gone))
        return;
    log_info(q->log, "raft", "the leader's process is gone", "leader=%d term=%llu",
             (int)transport_peer(q, gone)->node_id, q->raft.current_term);
    q->takeover_leader = gone;
    q->takeover_tries = 0;
    await_stored_fire(&q->takeover_timer);
}

void quorum__take_over_stop(struct quorum *q)
{
    node_timer_stop(q->opts.loop, &q->takeover_timer);
}

bool quorum__can_stand_again(struct quorum *q)
{
    return !q->closing && raft_transferee(&q->raft) == 0 &&
           q->raft.last_stored >= raft_last_index(&q->raft); // or libraft would not stand
}

// libraft is told of the higher term as if by that voter, which then hands leadership back.
void quorum__stand_again(struct quorum *q, const struct peer *p, raft_term term)
{
    struct raft_message higher = {.type = RAFT_APPEND_ENTRIES_RESULT};
    higher.append_entries_result = (struct raft_append_entries_result){.term = term, .rejected = 1};
    quorum__deliver(q, &higher, p->id);
    struct raft_message stand = {.type = RAFT_TIMEOUT_NOW};
    stand.timeout_now = (struct raft_timeout_now){.term = term,
                                                  .last_log_index = raft_last_index(&q->raft),
                                                  .last_log_term = (raft_term)mlog_last_epoch(q->log_store)};
    MUST(q->raft.state == RAFT_FOLLOWER);
    q->raft.follower_state.current_leader.id = p->id;
    quorum__deliver(q, &stand, p->id);
    if (q->raft.state == RAFT_FOLLOWER)
        q->raft.follower_state.current_leader.id = 0;
}
