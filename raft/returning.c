// SPDX-License-Identifier: Apache-2.0
// Keeps a voter that has just started from breaking promises that its disk no longer shows.
//
// Raft needs a voter to remember its vote and every entry that it has acknowledged. A damaged or replaced
// disk knows that it does not (quorum_state.lost). A disk that was put back to an older copy cannot know, so
// every start is treated with some suspicion. The evidence comes from the other voters:
//  - On each new link both ends introduce themselves with their term and the end of their log. That is a
//    pre-vote request with a special version.
//  - A leader's first AppendEntries starts at or after everything that this voter has acknowledged to it.
//    That gives the floor. A log with an entry of the leader's term also has all that earlier terms
//    committed.
//
//   state       votes and stands only for a log that reaches
//   vote lost   none, and it ignores leaders too. Once every majority that it was part of has a member who
//               has named its term, it takes the highest one and counts its vote there as given.
//   log lost    the floor, or else the logs of all other voters
//   neither     the committed part of the floor and, for a few election timeouts, the connected voters' logs
//
// All this ends when the voter's own disk reaches the floor. libraft never sends a peer what that peer has
// acknowledged before, so a leader that sees a voter fall back has itself elected again.
#include "raft/returning.h"

#include "raft/advice.h"
#include "raft/quorum_impl.h"

// ---- comparing logs ----
static struct log_tip tip_at(const struct quorum *q, raft_index index, bool by_position)
{
    leader_epoch epoch = mlog_epoch_of_index(q->log_store, index);
    if (epoch < 0)
        return (struct log_tip){.by_position = by_position};
    uint64_t at = by_position ? checkpoint_index_for(mlog_end_of_index(q->log_store, index)) : index;
    return (struct log_tip){(raft_term)epoch, at, by_position};
}

// Whether `log` reaches `other`; NULL stands for this member's disk. An index and a position cannot be
// compared, and then only a member that has lost nothing gives the benefit of the doubt.
static bool reaches(const struct quorum *q, const struct log_tip *log, struct log_tip other)
{
    struct log_tip tip = log ? *log : tip_at(q, q->log_store->synced_index, other.by_position);
    if (tip.term != other.term)
        return tip.term > other.term;
    return tip.by_position == other.by_position ? tip.index >= other.index : q->state.lost == LOST_NOTHING;
}

// ---- what the other voters have said ----
struct survey {
    unsigned others;     // voters besides this member
    unsigned answered;   // of them, have named their term
    unsigned witnesses;  // of those, have lost nothing
    unsigned reached;    // have named a log that the one in question reaches
    unsigned objections; // are connected, and have recently introduced themselves with a longer log
    raft_term term;      // the highest that was named
};

static const struct peer *peer_of(const struct quorum *q, const struct quorum_voter *v)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->report.term != 0 && p->node_id == v->id &&
            (uuid_is_zero(v->directory_id) || uuid_equal(p->directory, v->directory_id)))
            return p;
    }
    return NULL;
}

static struct survey survey(const struct quorum *q, const struct log_tip *log)
{
    // A shortened log may name the voters of long ago.
    const struct voter_set *set = q->state.lost && q->known.voters ? q->known.voters : quorum__voters(q);
    mono_us now = node_clock(q->opts.node),
            recent = RAFT_OBJECTION_ELECTIONS * 1000ULL * q->raft.election_timeout;
    struct survey s = {0};
    for (uint32_t i = 0; set && i < set->count; i++) {
        if (set->servers[i].role != RAFT_VOTER || set->servers[i].voter.id == q->opts.id)
            continue;
        const struct peer *p = peer_of(q, &set->servers[i].voter);
        s.others++;
        if (!p)
            continue;
        const struct peer_report *r = &p->report;
        bool reached = r->has_tip && reaches(q, log, r->tip);
        s.answered++;
        s.witnesses += !r->lost;
        s.reached += reached;
        s.objections +=
            r->has_tip && !reached && transport_connected(p) && r->at != 0 && now - r->at < recent;
        s.term = r->term > s.term ? r->term : s.term;
    }
    return s;
}

// An operator who confirms several new disks accepts the best log that is left.
static bool has_heard_all(const struct quorum *q, const struct survey *s)
{
    bool confirmed = q->opts.disk_replaced && q->log_store->end == 0;
    return s->others > 0 && (confirmed ? s->answered : s->witnesses) == s->others;
}

// Whether `log` has everything that this member can have helped to commit, as far as that is known.
static bool is_complete(const struct quorum *q, const struct log_tip *log)
{
    const struct returning *r = &q->returning;
    if (r->over || q->state.lost == LOST_VOTE)
        return r->over;
    struct survey s = survey(q, log);
    bool above_floor = reaches(q, log, r->floor);
    if (q->state.lost == LOST_LOG)
        return r->floor_term != 0 ? above_floor : has_heard_all(q, &s) && s.reached == s.others;
    // A voter had stored its own addition. So this disk has gone back, and does not know whom to ask how far.
    if (!voter_set_find(quorum__voters(q), q->self))
        return false;
    bool waited = node_clock(q->opts.node) - r->started_at >= RAFT_INTRODUCTION_TICKS * 1000ULL * q->tick_ms;
    return (r->floor_term == 0 || above_floor) && s.objections == 0 && (waited || s.answered == s.others);
}

bool returning_may_stand(const struct quorum *q)
{
    return q->state.lost == LOST_NOTHING && is_complete(q, NULL);
}

// ---- messages ----
void returning_introduce(struct link *l)
{
    const struct quorum *q = l->q;
    struct log_tip tip = q->state.lost ? (struct log_tip){(raft_term)q->generation, 0, l->by_position}
                                       : tip_at(q, mlog_last_index(q->log_store), l->by_position);
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    m.request_vote =
        (struct raft_request_vote){.version = q->state.lost ? WIRE_INTRODUCTION_LOST : WIRE_INTRODUCTION,
                                   .term = q->raft.current_term ? q->raft.current_term : 1,
                                   .candidate_id = q->self,
                                   .last_log_index = tip.index,
                                   .last_log_term = tip.term,
                                   .pre_vote = true};
    struct rope frame;
    rope_init(&frame);
    wire_put_small(&frame, &m);
    transport_send_link(l, &frame);
}

// A majority with this member in it has (others + 1) / 2 further members.
static void recover_term(struct quorum *q)
{
    struct survey s = survey(q, NULL);
    if (s.witnesses + (s.others + 1) / 2 <= s.others && !has_heard_all(q, &s))
        return;
    quorum__enter(q);
    if (s.term > q->raft.current_term)
        q->raft.current_term = s.term;
    q->raft.voted_for = q->self;
    quorum__store_state(
        q, &(struct quorum_state){.term = (leader_epoch)q->raft.current_term,
                                  .voted = q->opts.id,
                                  .voted_directory = q->dynamic ? q->opts.directory_id : UUID_ZERO,
                                  .imported = q->state.imported,
                                  .lost = LOST_LOG});
    q->voters_changed = true; // the links to former voters are no longer needed
    quorum__leave(q);
}

static bool admits_request(struct quorum *q, struct link *l, const struct raft_request_vote *v)
{
    struct peer_report *r = &l->peer->report;
    bool introduction = v->version == WIRE_INTRODUCTION || v->version == WIRE_INTRODUCTION_LOST;
    *r = (struct peer_report){.term = v->pre_vote && !introduction && v->term > 1 ? v->term - 1 : v->term,
                              .has_tip = true,
                              .lost = v->version == WIRE_INTRODUCTION_LOST,
                              .tip = {v->last_log_term, v->last_log_index, l->by_position},
                              .at = introduction ? node_clock(q->opts.node) : r->at};
    // That term has its leader, and this member may have been one of those who elected it.
    bool decided = !v->pre_vote && v->term == q->heard_term && v->term == q->raft.current_term;
    return !introduction && !decided && is_complete(q, &r->tip);
}

bool returning_admits(struct quorum *q, struct link *l, const struct raft_message *m)
{
    bool admitted = q->state.lost != LOST_VOTE;
    if (m->type == RAFT_REQUEST_VOTE) {
        admitted = admits_request(q, l, &m->request_vote);
    } else if (m->type == RAFT_REQUEST_VOTE_RESULT) {
        if (l->peer->report.term == 0)
            l->peer->report.term = m->request_vote_result.term;
        admitted = returning_may_stand(q);
    }
    if (q->state.lost == LOST_VOTE)
        recover_term(q);
    return admitted;
}

void returning_heard_leader(struct quorum *q, const struct link *l, const struct wire_append *w)
{
    struct returning *r = &q->returning;
    if (r->over || w->term <= r->floor_term || w->term < q->raft.current_term)
        return;
    bool committed = w->prev_index <= w->leader_commit;
    struct log_tip floor = {w->term, committed ? w->leader_commit : w->prev_index, l->by_position};
    if (q->state.lost == LOST_NOTHING) { // it may just lag, and must not insist on what could be dropped
        floor.term = committed ? w->prev_term : (raft_term)mlog_last_epoch(q->log_store);
        floor.index = w->leader_commit;
    }
    if (r->floor_term == 0 || reaches(q, &floor, r->floor))
        r->floor = floor;
    r->floor_term = w->term;
}

void returning_settle(struct quorum *q)
{
    struct returning *r = &q->returning;
    if (r->over || q->close_begun || q->raft.snapshot.installing)
        return;
    if (q->state.lost == LOST_NOTHING) {
        r->over = q->raft.state == RAFT_LEADER || (r->floor_term != 0 && reaches(q, NULL, r->floor));
        return;
    }
    if (!is_complete(q, NULL))
        return;
    struct quorum_state s = q->state;
    s.lost = LOST_NOTHING;
    quorum__store_state(q, &s);
    r->over = true;
    log_info(q->log, "raft", "this controller has the metadata log again, and votes",
             "log_end=%lld term=%llu", (long long)q->log_store->end, q->raft.current_term);
    LIST_FOR_EACH(it, &q->transport.links)
    {
        struct link *l = LIST_ENTRY(it, struct link, node);
        if (l->ready)
            returning_introduce(l);
    }
}

void returning_report(struct quorum *q)
{
    struct returning *r = &q->returning;
    mono_us now = node_clock(q->opts.node);
    bool has_leader = now - q->heard_leader_at <= 1000ULL * q->raft.election_timeout;
    bool behind = !has_leader && r->floor_term != 0 && !reaches(q, NULL, r->floor);
    if (r->over || now < r->warn_at || (q->state.lost == LOST_NOTHING && !behind))
        return;
    r->warn_at = now + RAFT_NO_QUORUM_AGAIN_MS * 1000ULL;
    const char *advice = "start the other voters; if no majority of them is intact, " ADVICE_RECOVER;
    struct strbuf refusals = {0};
    if (has_leader)
        advice = "if log_end does not grow, run kraft-admin quorum transfer";
    else if (quorum_list_refusals(q, &refusals) > 0)
        advice = "other voters run, but refuse this one; kraft-admin quorum describe shows why";
    else if (q->dynamic && q->state.lost == LOST_VOTE)
        advice = "start the other voters, also removed ones. If this goes on although kraft-admin quorum "
                 "describe shows a leader, " ADVICE_NEW_IDENTITY
                 ". Only if no majority of the voters is intact, " ADVICE_RECOVER;
    else if (q->dynamic)
        advice = "start the other voters. If kraft-admin quorum describe shows a leader, but not this voter, "
                 "run kraft-admin quorum add. Only if no majority of the voters is intact, " ADVICE_RECOVER;
    log_warn(q->log, "raft", "this controller lacks metadata and waits for a leader to send it",
             "log_end=%lld advice=\"%s\"", (long long)q->log_store->end, advice);
    strbuf_fini(&refusals);
}

// ---- the leader ----
// One such answer may be an old one that came over the peer's other link.
void returning_check_answer(struct quorum *q, struct peer *p, const struct raft_append_entries_result *r)
{
    raft_index match = 0;
    mono_us now = node_clock(q->opts.node);
    if (!quorum__leads_in(q, r->term) || raft_match_index(&q->raft, p->id, &match) != 0 ||
        r->last_log_index >= match) {
        p->fell_back_at = 0;
        return;
    }
    if (p->fell_back_at == 0 && r->rejected != 0)
        p->fell_back_at = now;
    if (p->fell_back_at == 0 || now - p->fell_back_at < RAFT_FALL_BACK_TICKS * 1000ULL * q->tick_ms ||
        !quorum__can_stand_again(q))
        return;
    log_warn(q->log, "raft",
             "a controller has lost metadata that it had acknowledged: sending it in a new term",
             "node=%d term=%llu", (int)p->node_id, r->term);
    quorum__stand_again(q, p, r->term + 1);
    p->fell_back_at = 0;
}
