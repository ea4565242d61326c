// SPDX-License-Identifier: Apache-2.0
// The states of a replica's report, its rounds, and its stored removals.
#include "core/server/partition/partition_report.h"

#include <stdio.h>
#include "core/base/assert.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_priv.h"
#include "storage/dir/log_dir_losses.h"

#define KEY_BYTES 64

static const struct {
    enum report_array array;
    const char *removal; // its name in the file of losses; NULL: it has no stored range
} causes[REPORT_CAUSES] = {
    [REPORT_MISSING] = {IN_REMOVALS, "missing"},
    [REPORT_POSSIBLE_LOSS] = {IN_REMOVALS, "doubt"},
    [REPORT_TRUNCATED] = {IN_REMOVALS, "truncated"},
    [REPORT_UNKNOWN_OUTCOME] = {IN_REMOVALS, "unknown-outcome"},
    [REPORT_EMPTIED] = {IN_ADOPTIONS, "emptied"},
    [REPORT_COPY] = {IN_ADOPTIONS, NULL},
    [REPORT_EPOCHS] = {IN_ADOPTIONS, NULL},
    [REPORT_LAST_EPOCH] = {IN_ADOPTIONS, NULL},
    [REPORT_LOSS] = {IN_LOSSES, NULL},
};

enum report_array report_array_of(enum report_cause cause)
{
    return causes[cause].array;
}

void partition_report_move_locked(struct partition *p, enum report_cause cause, enum report_state to)
{
    MUST_HOLD(&p->lock);
    MUST(to == REPORT_NONE || to == REPORT_DUE || partition_must_report(p, cause));
    MUST(to != REPORT_UNHEARD || causes[cause].array == IN_ADOPTIONS);
    p->report.states[cause] = (uint8_t)to;
}

// REPORT_CAUSES if there is none.
static enum report_cause first_cause(const struct partition *p, enum report_state state)
{
    enum report_cause cause = REPORT_MISSING;
    while (cause < REPORT_CAUSES && p->report.states[cause] != state)
        cause++;
    return cause;
}

// ---- stored removals --------------------------------------------------------------------------------------
// A removal is two entries of the file of losses, with "#CAUSE-from:TOPIC_ID" and "#CAUSE-to:TOPIC_ID" as
// their topics. No topic has such a name, so earlier releases drop them like the loss of a deleted one.
static const char *key_of(const struct partition *p, enum report_cause cause, const char *bound,
                          char out[KEY_BYTES])
{
    char id[UUID_TEXT_BYTES];
    uuid_format(p->topic_id, id);
    (void)snprintf(out, KEY_BYTES, "#%s-%s:%s", causes[cause].removal, bound, id);
    return out;
}

// 0 if nothing is stored. The log may have moved to another directory since.
static log_offset stored(const struct partition *p, enum report_cause cause, const char *bound)
{
    char key[KEY_BYTES];
    if (causes[cause].removal == NULL)
        return 0;
    (void)key_of(p, cause, bound, key);
    log_offset offset = 0;
    for (unsigned i = 0; offset == 0 && i < p->env->settings->log_dirs_count; i++)
        if (p->env->dirs[i].dir != NULL)
            offset = log_dir_loss_entry(p->env->dirs[i].dir, key, p->index);
    return offset;
}

// Deletes the entry from every directory but `kept`.
static void unstore(const struct partition *p, const char *key, const struct log_dir *kept)
{
    for (unsigned i = 0; p->env != NULL && i < p->env->settings->log_dirs_count; i++)
        if (p->env->dirs[i].dir != NULL && p->env->dirs[i].dir != kept)
            log_dir_clear_loss(p->env->dirs[i].dir, key, p->index);
}

// A file of losses that is written between two steps here has a wider range, never a narrower one.
void partition_store_removal_locked(struct partition *p, enum report_cause cause, log_offset from,
                                    log_offset to)
{
    MUST_HOLD(&p->lock);
    if (!partition_can_report(p))
        return;
    char key[KEY_BYTES];
    struct log_dir *dir = plog_dir(p->log);
    log_offset old_from = stored(p, cause, "from"), old_to = stored(p, cause, "to");
    from = old_to > 0 && old_from < from ? old_from : from;
    unstore(p, key_of(p, cause, "from", key), from == old_from ? dir : NULL); // an entry only rises
    log_dir_raise_loss_entry(dir, key, p->index, from);
    log_dir_raise_loss_entry(dir, key_of(p, cause, "to", key), p->index, old_to > to ? old_to : to);
    unstore(p, key, dir);
}

void partition_drop_removal_locked(struct partition *p, enum report_cause cause)
{
    MUST_HOLD(&p->lock);
    char key[KEY_BYTES];
    if (!partition_must_report(p, cause)) {
        unstore(p, key_of(p, cause, "to", key), NULL);
        unstore(p, key_of(p, cause, "from", key), NULL);
    }
}

void partition_report_removal_locked(struct partition *p, enum report_cause cause, log_offset from,
                                     log_offset to)
{
    MUST_HOLD(&p->lock);
    partition_store_removal_locked(p, cause, from, to);
    partition_report_move_locked(p, cause, REPORT_DUE);
    partition_report_queue_locked(p);
}

// A follower that is still diverged sets its log aside again, and reports the stored offsets then.
void partition_resume_removals_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    for (enum report_cause cause = REPORT_MISSING; cause < REPORT_CAUSES; cause++) {
        log_offset to = stored(p, cause, "to");
        if (to > 0 && cause != REPORT_EMPTIED)
            partition_report_removal_locked(p, cause, stored(p, cause, "from"), to);
        else if (to > 0 && p->adoption.diverged_id != 0)
            partition_store_removal_locked(p, cause, stored(p, cause, "from"), to);
    }
}

// ---- rounds -----------------------------------------------------------------------------------------------
// Ends the causes that no longer hold, and returns the next one to send.
static enum report_cause review(struct partition *p)
{
    bool is_gone = p->deleted || p->log == NULL;
    for (enum report_cause cause = REPORT_MISSING; cause < REPORT_CAUSES; cause++) {
        bool is_of_epochs = cause == REPORT_EPOCHS || cause == REPORT_LAST_EPOCH;
        if ((is_gone && causes[cause].array != IN_REMOVALS) || (is_of_epochs && !partition_epoch_is_low(p)))
            partition_report_move_locked(p, cause, REPORT_NONE);
    }
    (void)partition_loss_is_due_locked(p);
    enum report_cause due = first_cause(p, REPORT_DUE);
    return due < REPORT_CAUSES ? due : first_cause(p, REPORT_UNHEARD);
}

void partition_report_queue_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->state.epoch < 0 || !partition_can_report(p))
        return;
    if ((review(p) < REPORT_CAUSES || partition_restored_txn_locked(p)) && !p->report.queued) {
        p->report.queued = true;
        p->env->ops->report_log(p->env->broker, p);
    }
}

void partition_report_deleted_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    (void)review(p);
    partition_drop_removal_locked(p, REPORT_EMPTIED);
    if (p->log != NULL)
        unstore(p, plog_topic(p->log), NULL);
}

static struct log_report describe(const struct partition *p, enum report_cause cause)
{
    const struct partition_state *s = &p->state;
    struct log_report r = {.cause = cause,
                           .state = p->report.states[cause],
                           .facts = {.topic_id = p->topic_id,
                                     .partition_index = p->index,
                                     .partition_epoch = s->partition_epoch,
                                     .start_offset = stored(p, cause, "from"),
                                     .end_offset = stored(p, cause, "to")},
                           .loss_count = p->loss.count,
                           .was_last = s->isr_count == 1 && partition_state_in_isr(s, s->self)};
    if (causes[cause].array == IN_ADOPTIONS)
        partition_describe_adoption_locked(p, &r);
    else if (cause == REPORT_LOSS)
        r.facts.former_end = log_loss_encode(p->loss.last);
    return r;
}

// Whether no event of the same cause has happened since `sent` was made.
static bool is_current(const struct partition *p, const struct log_report *sent)
{
    const struct kp_report_logs_request_adoption now = describe(p, sent->cause).facts, *then = &sent->facts;
    return now.start_offset == then->start_offset && now.end_offset == then->end_offset &&
           now.highest_epoch == then->highest_epoch && now.apart_id == then->apart_id;
}

// Applies the controller's answer. A controller without ReportLogs lists no removals, so their reports end.
static void take_answer(struct partition *p, const struct log_report *sent)
{
    enum report_cause cause = sent->cause;
    if (cause == REPORT_COPY) {
        partition_copy_answered_locked(p, sent);
    } else if (causes[cause].array == IN_ADOPTIONS && sent->state == REPORT_UNHEARD) {
        partition_report_move_locked(p, cause, REPORT_UNHEARD);
    } else if (causes[cause].removal != NULL && is_current(p, sent)) {
        partition_report_move_locked(p, cause, REPORT_NONE);
        partition_drop_removal_locked(p, cause);
    } else if (is_current(p, sent)) {
        partition_report_move_locked(p, cause, REPORT_TAKEN);
    }
}

bool partition_report_advance(struct partition *p, struct log_report *report, int version, bool assigning)
{
    mutex_lock(&p->lock);
    (void)review(p);
    bool is_answered = (report->state == REPORT_TAKEN || report->state == REPORT_UNHEARD) &&
                       partition_must_report(p, report->cause);
    if (is_answered && report->cause != REPORT_LOSS)
        take_answer(p, report);
    else if (is_answered && report->state == REPORT_TAKEN)
        partition_loss_taken_locked(p, report);
    else if (is_answered)
        assigning |= partition_loss_assign_locked(p, version);
    enum report_cause next = review(p);
    // An unheard cause waits for the assignments, since the broker must stay fenced for those.
    bool sends = next < REPORT_CAUSES && !(assigning && p->report.states[next] == REPORT_UNHEARD);
    *report = sends ? describe(p, next) : (struct log_report){.state = REPORT_NONE};
    // The stored loss of an only replica is reported as missing records.
    bool keeps_loss =
        assigning || partition_must_report(p, REPORT_LOSS) || partition_must_report(p, REPORT_MISSING);
    if (p->log != NULL && !keeps_loss)
        unstore(p, plog_topic(p->log), NULL);
    p->report.queued = sends || assigning;
    bool aborts = partition_restored_txn_locked(p) != NULL;
    mutex_unlock(&p->lock);
    if (aborts)
        partition_abort_restored_txns(p, node_wall(p->env->node));
    return sends || assigning;
}
