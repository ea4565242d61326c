// SPDX-License-Identifier: Apache-2.0
// Elects a partition's leader: Kafka's order of candidates, and the cases in which logs are compared.
#include "core/controller/election.h"

#include <limits.h>

#include "core/base/broker_list.h"
#include "core/controller/best_log.h"
#include "core/controller/election_penalty.h"
#include "core/controller/loss/lost_logs.h"

// ---- among the whole replicas ----
static bool is_unmarked(const struct partition_change *b, broker_id id)
{
    return log_mark_of(b->c->image, b->topic, b->index, id) == LOG_MARK_NONE;
}

bool election_may_lead(const struct partition_change *b, broker_id id)
{
    struct broker_list eligible = b->isr_count > 0 ? BROKER_LIST(b, isr) : BROKER_LIST(b, elr);
    return broker_list_has(eligible, id) && partition_change__acceptable(b, id) && is_unmarked(b, id);
}

broker_id election_best_candidate(const struct partition_change *b)
{
    broker_id best = LEADER_NONE;
    int least = INT_MAX;
    for (int32_t i = 0; i < b->replicas_count && least > PENALTY_NONE; i++) {
        int penalty =
            election_may_lead(b, b->replicas[i]) ? (int)election_penalty_of(b, b->replicas[i]) : least;
        if (penalty < least) {
            least = penalty;
            best = b->replicas[i];
        }
    }
    return best;
}

// The preferred replica may lack records that the leader has acknowledged with acks=1. So a leader that can
// take part stays for now, and is asked to hand over (core/replica_rules/hand_over.h).
static broker_id elect_preferred(struct partition_change *b)
{
    if (!election_may_lead(b, b->p->leader) || !partition_change__asks_leader(b))
        return b->replicas[0];
    b->successor = b->replicas[0];
    return b->p->leader;
}

// False: no whole replica can lead. Otherwise *out may still be LEADER_NONE, while a comparison waits.
static bool elect_whole(struct partition_change *b, broker_id *out)
{
    if (b->deposes)
        *out = LEADER_NONE;
    else if (broker_list_has(BROKER_LIST(b, isr), b->takes_over))
        *out = b->takes_over;
    else if (b->election == ELECTION_PREFERRED && b->p->leader != LEADER_NONE &&
             election_best_candidate(b) == b->replicas[0])
        *out = elect_preferred(b);
    else if (election_may_lead(b, b->p->leader))
        *out = b->p->leader;
    else if ((b->candidate = election_best_candidate(b)) != LEADER_NONE)
        *out = best_log_confirm(b);
    else
        return false;
    return true;
}

// ---- where no whole replica can lead ----
// A replica that has lost its log would make the others truncate theirs, unless all have lost them.
static bool may_be_last_resort(const struct partition_change *b, broker_id id)
{
    bool would_erase = lost_log(b->c->image, b->topic, b->index, id) &&
                       lost_logs_count(b->c->image, b->topic, b->index) < b->p->replicas_count;
    return partition_change__acceptable(b, id) && !would_erase;
}

// The last leader of a partition whose ISR and ELR are both empty, or the last ISR member despite its mark.
// Kafka's field for it is LastKnownElr, which holds nothing else.
static broker_id last_known_leader(const struct partition_change *b)
{
    if (b->isr_count == 1 && broker_list_has(BROKER_LIST(b, replicas), b->isr[0]))
        return may_be_last_resort(b, b->isr[0]) ? b->isr[0] : LEADER_NONE;
    if (!controller__elr_enabled(b->c->image) || b->isr_count > 0 || b->elr_count > 0 ||
        b->last_elr_count != 1 || !broker_list_has(BROKER_LIST(b, replicas), b->last_elr[0]))
        return LEADER_NONE;
    return may_be_last_resort(b, b->last_elr[0]) ? b->last_elr[0] : LEADER_NONE;
}

// Who would lead without a look at the logs. Beside a log that is not lost, a lost one comes last, and only
// in an unclean election.
static broker_id last_resort(const struct partition_change *b)
{
    broker_id leader = last_known_leader(b);
    if (leader != LEADER_NONE || b->election != ELECTION_UNCLEAN)
        return leader;
    for (int32_t i = 0; i < b->replicas_count; i++)
        if (may_be_last_resort(b, b->replicas[i]))
            return b->replicas[i];
    for (int32_t i = 0; i < b->replicas_count; i++)
        if (partition_change__acceptable(b, b->replicas[i]))
            return b->replicas[i];
    return LEADER_NONE;
}

// ---- the outcome ----
static enum election_outcome outcome_of(const struct partition_change *b, broker_id leader, bool is_whole)
{
    if (leader == b->p->leader)
        return ELECTED_SAME;
    if (leader == LEADER_NONE)
        return ELECTED_NOBODY;
    bool in_isr = broker_list_has(BROKER_LIST(b, isr), leader);
    bool in_elr = broker_list_has(BROKER_LIST(b, elr), leader);
    if (in_isr && !in_elr)
        return is_whole ? ELECTED_FROM_ISR : ELECTED_MARKED_IN_ISR;
    if (!is_whole)
        return ELECTED_LAST_RESORT;
    return in_elr ? ELECTED_FROM_ELR : ELECTED_LONGER_LOG;
}

// Followers truncate their logs to match their leader's. So a leader that lacks committed records erases them
// on every replica, and a partition rather waits than takes such a leader. Kafka's order is (KIP-966):
//
//  1. The present leader stays for as long as it may lead.
//  2. Otherwise a member of the ISR leads, or a member of the ELR if the ISR is empty.
//  3. If both sets are empty, the last known leader leads.
//  4. Only an unclean election takes any other replica.
//
// Kraft adds three things. Within step 2, a replica that is demoted or cannot commit comes last
// (election_penalty.h). The other two concern a power cut that hits all replicas, after which any of them may
// have lost writes that it had not synced:
//
//  - A broker that returns without proof of its writes is no longer whole (predecessor.h). Once none is left,
//    Kafka would take the last leader, although a follower may have kept more of the log. In place of steps 3
//    and 4, the controller therefore asks the replicas for their logs, waits for the absent ones, and elects
//    the best log (best_log.h). It lists the election as a possible loss.
//  - A log that had synced every write stays whole. But a snapshot of a disk looks the same, so the next
//    election compares logs too, and a log that continues the candidate's leads in its place.
struct election_result election_decide(struct partition_change *b)
{
    broker_id leader;
    bool is_whole = elect_whole(b, &leader);
    if (!is_whole)
        leader = best_log_elect(b, last_resort(b));
    return (struct election_result){outcome_of(b, leader, is_whole), leader};
}

bool election_may_lose(const struct partition_change *b, struct election_result elected,
                       struct record_loss *out)
{
    broker_id leader = elected.leader;
    if (elected.outcome != ELECTED_MARKED_IN_ISR && elected.outcome != ELECTED_LAST_RESORT)
        return best_log_leaves_possible_loss(b, leader, out);
    // An only replica has no rival, so its losses are noted when it registers or reports them.
    bool was_whole = (partition_in_isr(b->p, leader) || broker_list_has(PARTITION_LIST(b->p, elr), leader)) &&
                     is_unmarked(b, leader);
    return b->p->replicas_count > 1 && !was_whole && best_log_may_lose(b, leader, out);
}
