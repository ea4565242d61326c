// SPDX-License-Identifier: Apache-2.0
// The states of an adopted log, from its load until the metadata has the controller's decision.
#include "core/server/partition/partition_adoption.h"

#include "core/base/mem.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
#include "storage/log/log_unreported.h"
#include "storage/repair/log_verify.h"

#define APART_UNLISTED (-1) // as an id: no controller has stored it

static bool is_due(const struct partition *p)
{
    const struct partition_adoption *a = &p->adoption;
    return p->log != NULL && !p->deleted &&
           (a->copy == COPY_DUE || a->copy == COPY_UNHEARD || a->emptied_due ||
            (a->epochs_due && partition_epoch_is_low(p)));
}

static void report(struct partition *p)
{
    const struct broker_env *env = p->env;
    if (p->adoption.queued || p->state.epoch < 0 || (!is_due(p) && !partition_void_transaction_locked(p)))
        return;
    p->adoption.queued = true;
    env->ops->report_adoption(env->broker, &p->topic_id, p->index);
}

// The checksum of a batch covers its records and their times. 0 if it cannot be read.
static uint32_t checksum_at(struct partition_log *log, log_offset offset)
{
    struct plog_read_args args = {
        .offset = offset, .bound = plog_end_offset(log), .max_bytes = 1, .min_one = true};
    struct slice batch = SLICE_NULL;
    bool found = plog_read_verified(log, &args, NULL, &batch, NULL) == 0 && batch.len >= BATCH_HEADER_BYTES;
    uint32_t checksum = found ? batch_crc(batch.data) : 0;
    mem_free((void *)(uintptr_t)batch.data);
    return checksum;
}

static uint32_t digest_at(struct partition_log *log, log_offset offset, leader_epoch highest_epoch)
{
    uint32_t checksum = checksum_at(log, offset);
    return checksum == 0 ? 0 : (checksum ^ ((uint32_t)highest_epoch * 0x9e3779b1U)) | 1;
}

static int64_t fingerprint_of(struct partition_log *log, const struct plog_adoption *found)
{
    return restore_fingerprint(digest_at(log, found->start, found->highest_epoch),
                               digest_at(log, found->end - 1, found->highest_epoch));
}

static void require_epoch(struct partition *p, leader_epoch highest, bool above)
{
    if (highest > ADOPTED_EPOCH_MAX) {
        log_warn(p->env->log, "log", "the log has a leader epoch that no leader can have had; it is ignored",
                 "log=%s-%d epoch=%d", plog_topic(p->log), p->index, highest);
    } else if (highest + above > p->adoption.least_epoch) {
        p->adoption.least_epoch = highest + above;
        p->adoption.epochs_due = true;
        p->adoption.only_as_leader = false;
    }
}

static bool can_report(const struct partition *p)
{
    return p->log != NULL && p->env != NULL && p->env->ops != NULL && p->env->ops->report_adoption != NULL;
}

// A recovery may have taken a flipped bit for the last epoch, which other replicas can repair.
void partition_note_epochs_locked(struct partition *p, bool older_metadata, bool alone)
{
    MUST_HOLD(&p->lock);
    if (can_report(p))
        require_epoch(p, older_metadata || alone ? plog_last_epoch(p->log) : plog_confirmed_epoch(p->log),
                      older_metadata);
}

void partition_note_adoption_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!can_report(p))
        return;
    struct partition_adoption *a = &p->adoption;
    struct plog_adoption found = plog_adoption(p->log);
    if (found.kind == PLOG_NOT_ADOPTED || a->noted) {
        report(p);
        return;
    }
    a->noted = true;
    bool is_copy = found.kind == PLOG_COPIED_IN && found.start < found.end;
    require_epoch(p, found.highest_epoch, is_copy);
    if (is_copy) {
        a->copy = COPY_DUE;
        a->copy_end = found.end;
        a->fingerprint = fingerprint_of(p->log, &found);
    } else if (found.kind == PLOG_COPIED_IN) {
        plog_copy_reported(p->log);
    }
    report(p);
}

// No follower could copy a batch of a later epoch than its leader's, whatever has put it there. Once this
// replica follows, that batch is truncated or repaired.
static void review_last_epoch(struct partition *p)
{
    struct partition_adoption *a = &p->adoption;
    bool leads = p->state.role == REPLICA_LEADER;
    if (a->only_as_leader && !leads) {
        a->least_epoch = 0;
        a->epochs_due = a->only_as_leader = false;
    }
    if (leads && can_report(p) && !partition_epoch_is_low(p) && plog_last_epoch(p->log) > p->state.epoch) {
        require_epoch(p, plog_last_epoch(p->log), false);
        a->only_as_leader = true;
    }
}

void partition_review_adoption_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct partition_adoption *a = &p->adoption;
    if (a->copy == COPY_TAKEN && p->state.partition_epoch > a->taken_epoch)
        a->copy = COPY_NONE;
    if (a->apart_id == APART_UNLISTED && p->state.role == REPLICA_LEADER && !p->resigned)
        a->apart_id = 0;
    review_last_epoch(p);
    report(p);
}

void partition_set_apart(struct partition *p, log_offset id, bool may_repair)
{
    mutex_lock(&p->lock);
    p->adoption.may_repair = may_repair;
    if (id != 0 || p->adoption.apart_id != APART_UNLISTED)
        p->adoption.apart_id = id;
    mutex_unlock(&p->lock);
}

// A copy that ends where the log before it did lacks no marker, so the coordinator still ends its
// transactions. The coordinators also have those of their own topics in memory.
void partition_note_restore(struct partition *p, const struct restored_log *copy)
{
    mutex_lock(&p->lock);
    bool aborts = !restored_log_is_current(copy) && can_report(p) &&
                  !topic_name_is_internal(slice_str(plog_topic(p->log)));
    p->adoption.copy_end = copy->end;
    p->adoption.abort_below = aborts ? copy->next_epoch : 0;
    report(p);
    mutex_unlock(&p->lock);
}

// The offset alone would also fit a later transaction, once the log has been lost or cut.
const struct producer_entry *partition_void_transaction_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct partition_adoption *a = &p->adoption;
    if (a->abort_below <= 0 || !partition_may_locked(p, WORK_PRODUCE) || !plog_is_loaded(p->log) ||
        partition_is_outdated_locked(p))
        return NULL;
    const struct producer_states *states = plog_producers(p->log);
    const struct producer_entry *oldest = states != NULL ? producer_states_oldest_open(states) : NULL;
    if (oldest == NULL || oldest->txn_first_offset >= a->copy_end)
        return NULL;
    log_offset later = plog_start_after_epoch(p->log, a->abort_below - 1);
    return later < 0 || oldest->txn_first_offset < later ? oldest : NULL;
}

bool partition_has_diverged_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return p->adoption.apart_id != 0 && p->state.role != REPLICA_LEADER;
}

void partition_emptied_locked(struct partition *p, log_offset start, log_offset end)
{
    MUST_HOLD(&p->lock);
    struct partition_adoption *a = &p->adoption;
    a->copy = COPY_NONE;
    a->epochs_due = false;
    plog_copy_reported(p->log);
    a->least_epoch = 0;
    if (a->apart_id == APART_UNLISTED) {
        a->apart_id = 0;
        return;
    }
    a->emptied_id = a->apart_id;
    a->emptied_start = start;
    a->emptied_end = end;
    a->emptied_due = true;
    report(p);
}

// ---- the report -----------------------------------------------------------------------------------------
static void note_taken(struct partition *p, const struct kp_report_logs_request_adoption *sent)
{
    struct partition_adoption *a = &p->adoption;
    if (sent->kind == ADOPTION_EMPTIED) {
        a->emptied_due = a->emptied_due && sent->apart_id != a->emptied_id;
        return;
    }
    a->epochs_due = a->epochs_due && sent->highest_epoch < a->least_epoch - 1;
    if (sent->kind != ADOPTION_EPOCHS && a->copy != COPY_NONE && p->log != NULL) {
        plog_copy_reported(p->log);
        a->copy = COPY_TAKEN;
        a->taken_epoch = sent->partition_epoch;
        a->apart_id = a->apart_id == APART_UNLISTED ? 0 : a->apart_id;
        partition_review_adoption_locked(p); // the metadata may have overtaken the response
    }
}

static void note_unheard(struct partition *p)
{
    if (p->adoption.copy != COPY_DUE || p->log == NULL)
        return;
    p->adoption.copy = COPY_UNHEARD;
    log_warn(p->env->log, "log",
             "the controller cannot store a restore; nothing expires from this log until it runs Kraft 0.4",
             "log=%s-%d", plog_topic(p->log), p->index);
    if (p->state.replicas_count > 1) {
        p->adoption.apart_id = APART_UNLISTED;
        partition_report_loss_locked(p, p->state.log_end);
    }
}

static int64_t next_producer_id(struct partition_log *log)
{
    const struct producer_states *states = plog_producers(log);
    int64_t next = 0;
    for (unsigned i = 0; states != NULL && i < producer_states_count(states); i++) {
        int64_t id = producer_states_at(states, i)->producer_id;
        if (id >= next && id < ADOPTED_PRODUCER_ID_MAX)
            next = id + 1;
    }
    return next;
}

static struct kp_report_logs_request_adoption describe(const struct partition *p)
{
    const struct partition_adoption *a = &p->adoption;
    struct kp_report_logs_request_adoption out = {.topic_id = p->topic_id,
                                                  .partition_index = p->index,
                                                  .partition_epoch = p->state.partition_epoch,
                                                  .kind = ADOPTION_EPOCHS,
                                                  .highest_epoch = a->least_epoch - 1};
    if (a->copy == COPY_DUE || a->copy == COPY_UNHEARD) {
        struct plog_adoption found = plog_adoption(p->log);
        out.kind = a->copy == COPY_UNHEARD && a->apart_id == 0 ? ADOPTION_SERVED : ADOPTION_COPY;
        out.start_offset = found.start;
        out.end_offset = found.end;
        out.former_start = found.former_start;
        out.former_end = found.former_end;
        out.fingerprint = a->fingerprint;
        out.other_topic = found.other_topic;
        out.next_producer_id = next_producer_id(p->log);
    } else if (a->emptied_due) {
        out.kind = ADOPTION_EMPTIED;
        out.apart_id = a->emptied_id;
        out.start_offset = a->emptied_start;
        out.end_offset = a->emptied_end;
    }
    return out;
}

enum loss_state partition_adoption_advance(struct partition *p, enum loss_state state,
                                           struct kp_report_logs_request_adoption *report)
{
    mutex_lock(&p->lock);
    if (state == LOSS_TAKEN)
        note_taken(p, report);
    else if (state == LOSS_REFUSED)
        note_unheard(p);
    bool due = p->adoption.queued = is_due(p);
    if (due)
        *report = describe(p);
    bool aborts = partition_void_transaction_locked(p) != NULL;
    mutex_unlock(&p->lock);
    if (aborts)
        partition_abort_void_transactions(p, node_wall(p->env->node));
    return due ? LOSS_DUE : LOSS_ENDED;
}
