// SPDX-License-Identifier: Apache-2.0
// A follower's truncation: Kafka's rule for the offset, and Kraft's rules for the records that go.
#include "core/replica_rules/truncation.h"

// A deposed leader has records that its successor never got, and the successor has written others at the same
// offsets. If the old leader only went on fetching at its own end, the two logs would differ for ever. If it
// cut at its high watermark, which lags, it would drop committed records. So both sides compare leader epochs
// (KIP-101, KIP-279, KIP-595). Each digit here is the epoch of one record:
//
//     offset     0 1 2 3 4 5 6
//     leader     1 1 1 3 3 3 3
//     follower   1 1 2 2 2
//                    ^ the follower cuts here
//
// The follower fetches at offset 5 with its last epoch, 2. The leader answers with the newest epoch that it
// has up to that one, and its end: epoch 1 ends at 3. In the follower's log, epoch 1 ends at 2. Within one
// epoch both logs have the same records, so they agree up to the lower end. If the follower lacks that epoch,
// it cuts at the end of an earlier one, and its next fetch may bring a further truncation.
log_offset truncation_offset(const struct follower_position *at, const struct follower_action *a,
                             log_offset epoch_end)
{
    log_offset own_end = at->log_end;
    if (a->epoch >= 0) // without an epoch that old, the two logs have no record in common
        own_end = epoch_end < 0 ? at->log_start : epoch_end;
    return a->offset < own_end ? a->offset : own_end;
}

// Compaction can remove every record of an epoch. A replica that has copied such a log has never seen that
// epoch, and as the leader it takes a follower's records of that epoch for diverging:
//
//     offset     0 1 2 3 4 5
//     leader     1 1 . . 3 3     . removed by compaction; for this leader, epoch 1 ends at 4
//     follower   1 1 2 2         it cuts at 2
//
// Those records were committed, but later ones have replaced them, so a report of a loss would be false. That
// is certain if the leader's epoch reaches beyond them, and no leader since has lacked committed records.
static bool is_compacted_away(const struct truncation_facts *f, const struct follower_action *a,
                              log_offset committed_end)
{
    return a->step == FOLLOWER_TRUNCATE && f->is_compacted && a->epoch >= 0 && a->epoch >= f->whole_since &&
           a->offset >= committed_end;
}

static bool removes_committed(const struct truncation_facts *f, log_offset offset)
{
    return offset < f->high_watermark && f->log_start < f->high_watermark;
}

bool truncation_loses_committed(const struct truncation_facts *f, const struct follower_action *a,
                                log_offset new_end)
{
    return removes_committed(f, new_end) && !is_compacted_away(f, a, f->high_watermark);
}

// After an unclean election, a compacted follower may have removed a key's old value in favour of a newer one
// that the leader lacks. Each letter here is the key of one record:
//
//     offset     0 1 2 3
//     leader     a b c
//     follower   . b c a     a cut at 3 would leave no value for a
//
// The follower can get the old value only by copying the whole log again. So it does that whenever the cut
// lies below the reach of its compaction. A plain cut is still enough if it leaves no record that the leader
// has, if it removes only an epoch that was compacted away, or if it ends a drill, whose writes no compaction
// has used.
static bool would_lack_records(const struct truncation_facts *f, const struct follower_action *a,
                               log_offset offset)
{
    bool leaves_records =
        f->log_start < offset && a->epoch >= 0 && a->log_start >= 0 && a->log_start < offset;
    // The high watermark may come from an old checkpoint, and the records below the reach were committed too.
    log_offset used = f->reach < f->log_end ? f->reach : f->log_end;
    log_offset committed_end = used > f->high_watermark ? used : f->high_watermark;
    const struct mirror_cut *cut = &f->mirror_cut;
    bool ends_drill = cut->is_due && cut->ends_drill && a->offset >= cut->offset;
    return leaves_records && offset < used && !is_compacted_away(f, a, committed_end) && !ends_drill;
}

// A leader that stops under load has a tail that its successor lacks, and is outside the ISR when it returns.
// If it saved that tail, each rolling restart would leave files that look like a loss. But it knows what it
// has committed and acknowledged, and if only one leader has followed, nobody else can have done either.
static bool was_never_acknowledged(const struct truncation_facts *f, const struct follower_position *at,
                                   log_offset offset)
{
    struct unacknowledged_tail tail = f->unacknowledged;
    return tail.next_epoch > 0 && at->epoch == tail.next_epoch && at->last_epoch < tail.next_epoch &&
           f->whole_since < tail.next_epoch && offset >= tail.from;
}

// Kafka drops what it truncates. But after an unclean election, or under a leader that has lost records, this
// follower may hold the last copy of acknowledged records. Its high watermark does not tell, because it lags
// behind the leader's. Only membership of the ISR does: an election that may lose records leaves the leader
// alone in the ISR, so the leader of a follower that is still a member has every committed record.
//
// So the records are dropped only if they lie above its high watermark, and the follower is in the ISR or has
// written them itself as above. In every other case they are saved in cutoff files, from which an operator
// can replay them. A full disk can prevent that (partition_cut.c), and such files are evicted when they take
// too much room (replica_aside.c).
static struct truncation_plan plan_cut(const struct truncation_facts *f, const struct follower_position *at,
                                       const struct follower_action *a, log_offset offset)
{
    bool may_drop = f->in_isr || was_never_acknowledged(f, at, offset);
    struct truncation_plan plan = {TRUNCATION_CUT, offset, TRUNCATION_DROPS, -1};
    if (truncation_loses_committed(f, a, offset))
        plan.lost_from = offset;
    if (f->mirror_cut.is_due && offset <= f->mirror_cut.offset)
        plan.cutoff = TRUNCATION_SAVES_FOR_MIRROR;
    else if (offset < f->log_end && (removes_committed(f, offset) || !may_drop))
        plan.cutoff = plan.lost_from >= 0 ? TRUNCATION_SAVES_COMMITTED : TRUNCATION_SAVES_UNCONFIRMED;
    return plan;
}

// Each fetch shows that. Before the first one, a full resync has an epoch only if the leader was asked.
static bool leader_has_end(const struct truncation_facts *f, const struct follower_action *a)
{
    return !f->start_is_unchecked || a->epoch >= 0;
}

// An ordinary restart drops only records below the leader's log start, which no reader can ask for. A full
// resync gives up records that the leader should have, so it saves them in case the leader fails before they
// are copied again.
static struct truncation_plan plan_restart(const struct truncation_facts *f, const struct follower_action *a)
{
    struct truncation_plan plan = {TRUNCATION_RESTART, a->offset, TRUNCATION_DROPS, -1};
    if (f->postponed_cut > 0 && f->postponed_cut < f->high_watermark)
        plan.lost_from = f->postponed_cut;
    if (f->mirror_cut.is_due)
        plan.cutoff = TRUNCATION_SAVES_FOR_MIRROR;
    else if (plan.lost_from >= 0)
        plan.cutoff = TRUNCATION_SAVES_COMMITTED;
    else if (a->full_resync != NULL)
        plan.cutoff = leader_has_end(f, a) ? TRUNCATION_SAVES_REPLACED : TRUNCATION_SAVES_UNCONFIRMED;
    return plan;
}

// The leader's offsets hold other records, so the whole log is saved, and all that it had committed is lost.
static struct truncation_plan plan_set_aside(const struct truncation_facts *f,
                                             const struct follower_action *a)
{
    bool reports = f->divergence_is_listed && f->log_start < f->high_watermark;
    return (struct truncation_plan){TRUNCATION_SET_ASIDE, a->offset, TRUNCATION_SAVES_COMMITTED,
                                    reports ? f->log_start : -1};
}

struct truncation_plan truncation_plan(const struct truncation_facts *f, const struct follower_position *at,
                                       const struct follower_action *a)
{
    if (a->step == FOLLOWER_RESTART)
        return f->has_diverged ? plan_set_aside(f, a) : plan_restart(f, a);
    log_offset offset = truncation_offset(at, a, f->epoch_end);
    if (would_lack_records(f, a, offset))
        return (struct truncation_plan){TRUNCATION_REQUEST_RESYNC, offset, TRUNCATION_DROPS, -1};
    return plan_cut(f, at, a, offset);
}
