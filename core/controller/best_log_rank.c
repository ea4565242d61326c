// SPDX-License-Identifier: Apache-2.0
// Ranks the logs of a partition's replicas by what they have answered. In the drawings, each digit is the
// leader epoch of one record.
#include "core/controller/best_log_priv.h"

#include "core/controller/loss/lost_logs.h"

// ---- one log ----
broker_id best_log__last_leader(const struct image_partition *p)
{
    if (p->isr_count == 1)
        return partition_isr(p)[0];
    return p->last_elr_count == 1 ? partition_last_elr(p)[0] : LEADER_NONE;
}

bool best_log__is_lost(const struct partition_change *b, broker_id id)
{
    return lost_log(b->c->image, b->topic, b->index, id);
}

bool best_log__find_diverged(const struct partition_change *b, broker_id id, struct restore *out)
{
    return restore_find_diverged(b->c->image, topic_id(b->topic), b->index, id, out);
}

// Whether the broker has a copy and no notes of a former log, as when the files were rescued to a new disk.
bool best_log__lacks_notes(const struct partition_change *b, broker_id id)
{
    struct restore r;
    return best_log__find_diverged(b, id, &r) && r.state == RESTORE_WAITING && r.log.replaced_end == 0;
}

// Whether the replica's offsets and epochs may be of another history, and so say nothing about this one. If
// the last leader has no notes, such copies may be all that is left of the newest records.
bool best_log__is_foreign(const struct partition_change *b, broker_id id)
{
    if (best_log__lacks_notes(b, id) && best_log__lacks_notes(b, best_log__last_leader(b->p)))
        return false;
    struct restore r;
    return best_log__find_diverged(b, id, &r) &&
           (r.state == RESTORE_REPLACED || r.log.end != r.log.replaced_end);
}

// ---- two logs ----
// The offset from which `newer`, whose last epoch is higher, differs from `older`. At or above the end of
// `older` if it continues that log, or if its answer does not reach back far enough to tell.
static log_offset divergence(const struct log_answer *newer, const struct log_answer *older)
{
    for (int32_t n = 1; n < newer->epochs_count; n++)
        for (int32_t o = 0; o < older->epochs_count; o++)
            if (newer->epochs[n].epoch == older->epochs[o].epoch) {
                log_offset left = newer->epochs[n - 1].start;
                log_offset right = o > 0 ? older->epochs[o - 1].start : older->end;
                return left < right ? left : right;
            }
    bool complete = older->epochs_count > 0 && older->epochs[older->epochs_count - 1].start == 0 &&
                    newer->epochs[newer->epochs_count - 1].start == 0;
    return complete ? 0 : older->end;
}

static bool led_last(const struct log_tally *t, const struct log_answer *a)
{
    return a->broker == t->last_leader && !best_log__is_lost(t->b, a->broker);
}

static bool has_epoch(const struct log_answer *a, leader_epoch epoch)
{
    for (int32_t i = 0; i < a->epochs_count; i++)
        if (a->epochs[i].epoch == epoch)
            return true;
    return false;
}

// An unclean election gives up records although they were committed, so the high watermark of a log that
// still has them proves nothing. To go back to that log would erase what has been acknowledged since.
//
// The unclean epoch alone does not say which branch was chosen: its leader may have had the log of `older`,
// and written nothing. Only records of that epoch in `a` do. And if `older` led last, another release has
// gone back to it in an election that it did not record.
static bool was_given_up(const struct log_tally *t, const struct log_answer *older,
                         const struct log_answer *a)
{
    leader_epoch unclean = t->b->p->unclean_epoch;
    return log_answer_last_epoch(older) < unclean && has_epoch(a, unclean) && !led_last(t, older);
}

// Whether the partition went on along the branch on which `a` leaves `older` at `fork`. Any log on that
// branch can show it.
static bool is_branch_taken(const struct log_tally *t, const struct log_answer *a,
                            const struct log_answer *older, log_offset fork)
{
    if (was_given_up(t, older, a))
        return true;
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *witness = &t->survey->answers[i];
        leader_epoch last = log_answer_last_epoch(witness);
        bool is_on_branch =
            witness == a || (!witness->unreadable && !best_log__is_foreign(t->b, witness->broker) &&
                             last > log_answer_last_epoch(older) && has_epoch(a, last));
        if (is_on_branch && (led_last(t, witness) || witness->high_watermark > fork))
            return true;
    }
    return false;
}

// A leader that writes nothing leaves no epoch in the logs, yet it commits the records that it has:
//
//     offset     0 1 2 3
//     broker 1   1 1 1 1     led in epoch 1, and again in epoch 3, which committed offsets 2 and 3
//     broker 2   1 1 2       led in epoch 2, and was deposed before anybody had copied its record
//
// Broker 2 has the highest epoch, but its election would erase two committed records. So a log loses against
// one with a lower epoch that has records beyond the offset at which they part, if that one led last or has
// committed beyond it, and nothing shows that the partition went on along the higher epoch.
static bool is_superseded(const struct log_tally *t, const struct log_answer *a)
{
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *other = &t->survey->answers[i];
        if (other->unreadable || log_answer_last_epoch(other) >= log_answer_last_epoch(a) ||
            best_log__is_foreign(t->b, other->broker))
            continue;
        log_offset fork = divergence(a, other);
        if (fork < other->end && !is_branch_taken(t, a, other, fork) &&
            (led_last(t, other) || other->high_watermark > fork))
            return true;
    }
    return false;
}

static int sign(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

// Above 0 if `a` reaches further than `b`. The longest log is not always the best, because a deposed leader
// can have many records that were never committed:
//
//     offset     0 1 2 3 4 5
//     broker 1   1 1 1 1 1 1     the longest, but offsets 2 to 5 were never copied
//     broker 2   1 1 2 2         the best: the highest last epoch, and then the longest
//     broker 3   1 1 2
//
// So the last epoch decides before the end, as in Raft. Before both, the partition's own records go before a
// restored copy, and a superseded log loses. A log that retention has emptied has only its end to show.
int best_log__compare(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b)
{
    int order = sign(a->end > 0 && !best_log__is_foreign(t->b, a->broker),
                     b->end > 0 && !best_log__is_foreign(t->b, b->broker));
    if (order == 0)
        order = sign(is_superseded(t, b), is_superseded(t, a));
    if (order == 0 && a->epochs_count > 0 && b->epochs_count > 0)
        order = sign(log_answer_last_epoch(a), log_answer_last_epoch(b));
    return order != 0 ? order : sign(a->end, b->end);
}

// Of two copies with the same end, the one that begins earlier has more records.
static int compare_starts_of_copies(const struct log_tally *t, broker_id a, broker_id b)
{
    struct restore x, y;
    bool are_copies = best_log__find_diverged(t->b, a, &x) && x.state == RESTORE_WAITING &&
                      best_log__find_diverged(t->b, b, &y) && y.state == RESTORE_WAITING;
    return are_copies ? sign(y.log.start, x.log.start) : 0;
}

static bool is_eligible(const struct log_tally *t, broker_id id)
{
    return partition_in_isr(t->b->p, id) || broker_list_has(PARTITION_LIST(t->b->p, elr), id);
}

// Damage counts only between equal ends, because a damaged range can be copied from a shorter log. Of two
// equal logs, only that of an eligible replica is known to be whole; the other would list a possible loss.
bool best_log__is_better(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b)
{
    int order = best_log__compare(t, a, b);
    if (order == 0)
        order = sign(b->damaged, a->damaged);
    if (order == 0)
        order = compare_starts_of_copies(t, a->broker, b->broker);
    if (order == 0)
        order = sign(best_log__is_lost(t->b, b->broker), best_log__is_lost(t->b, a->broker));
    if (order == 0)
        order = sign(a->broker == t->last_leader, b->broker == t->last_leader);
    return order != 0 ? order > 0 : is_eligible(t, a->broker) && !is_eligible(t, b->broker);
}

// Whether `a` should lead in place of the whole replica `b`, whose disk may be a snapshot. That must erase no
// committed record, so `a` has to show committed records that `b` lacks, or to contain all of `b`. In the
// second case it must also be undamaged, since no other replica might have the records of a damaged range.
bool best_log__continues(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b)
{
    if (best_log__is_lost(t->b, a->broker) || best_log__is_foreign(t->b, a->broker) ||
        best_log__compare(t, a, b) <= 0)
        return false;
    // A log that a trim has emptied has no epoch to show, but the ISR and the ELR are on one branch.
    if (a->epochs_count == 0 && a->high_watermark > b->end && is_eligible(t, a->broker))
        return true;
    leader_epoch last = log_answer_last_epoch(b);
    if (log_answer_last_epoch(a) < last)
        return false;
    log_offset fork = last >= 0 && log_answer_last_epoch(a) > last ? divergence(a, b) : b->end;
    return a->high_watermark > fork ||
           (a->damaged == 0 && fork >= b->end && (last < 0 || has_epoch(a, last)));
}
