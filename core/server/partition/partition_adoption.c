// SPDX-License-Identifier: Apache-2.0
// The states of an adopted log, from its load until the metadata has the controller's decision.
#include "core/server/partition/partition_adoption.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/topic_name.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_write.h"
#include "storage/log/log_unreported.h"
#include "storage/repair/log_verify.h"

// Changes the divergence. The report of an emptied log ends with the metadata's entry that asked for it.
static void set_divergence(struct partition *p, enum divergence to, log_offset diverged_id)
{
    struct partition_adoption *a = &p->adoption;
    MUST((diverged_id == 0) == (to == DIVERGED_NOT || to == DIVERGED_UNLISTED));
    MUST(to != DIVERGED_EMPTIED || diverged_id == a->diverged_id);
    if (a->diverged_id != 0 && a->diverged_id != diverged_id) {
        partition_report_move_locked(p, REPORT_EMPTIED, REPORT_NONE);
        partition_drop_removal_locked(p, REPORT_EMPTIED);
    }
    a->divergence = to;
    a->diverged_id = diverged_id;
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

static void require_epoch(struct partition *p, enum report_cause cause, leader_epoch highest, bool above)
{
    if (highest > ADOPTED_EPOCH_MAX) {
        log_warn(p->env->log, "log", "the log has a leader epoch that no leader can have had; it is ignored",
                 "log=%s-%d epoch=%d", plog_topic(p->log), p->index, highest);
    } else if (highest + above > p->adoption.least_epoch) {
        p->adoption.least_epoch = highest + above;
        partition_report_move_locked(p, REPORT_LAST_EPOCH, REPORT_NONE);
        partition_report_move_locked(p, cause, REPORT_DUE);
    }
}

// With other replicas only the confirmed epoch counts: the last one may be a flipped bit that they repair.
void partition_note_epochs_locked(struct partition *p, bool older_metadata, bool alone)
{
    MUST_HOLD(&p->lock);
    if (partition_can_report(p))
        require_epoch(p, REPORT_EPOCHS,
                      older_metadata || alone ? plog_last_epoch(p->log) : plog_confirmed_epoch(p->log),
                      older_metadata);
}

void partition_note_adoption_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!partition_can_report(p))
        return;
    struct partition_adoption *a = &p->adoption;
    struct plog_adoption found = plog_adoption(p->log);
    bool is_copy = found.kind == PLOG_COPIED_IN && found.start < found.end;
    if (found.kind != PLOG_NOT_ADOPTED && a->fingerprint == 0)
        require_epoch(p, REPORT_EPOCHS, found.highest_epoch, is_copy);
    if (is_copy && a->fingerprint == 0) {
        partition_report_move_locked(p, REPORT_COPY, REPORT_DUE);
        a->copy_end = found.end;
        a->fingerprint = fingerprint_of(p->log, &found);
    } else if (!is_copy) {
        plog_copy_reported(p->log);
    }
    partition_report_queue_locked(p);
}

// Reports a leader whose last batch has a later epoch than its own, as no follower could fetch that batch.
// Once this replica follows, the batch is truncated or repaired.
static void review_last_epoch(struct partition *p)
{
    bool leads = p->state.role == REPLICA_LEADER;
    if (p->report.states[REPORT_LAST_EPOCH] != REPORT_NONE && !leads)
        p->adoption.least_epoch = 0;
    if (leads && partition_can_report(p) && !partition_epoch_is_low(p) &&
        plog_last_epoch(p->log) > p->state.epoch)
        require_epoch(p, REPORT_LAST_EPOCH, plog_last_epoch(p->log), false);
}

void partition_review_adoption_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->report.states[REPORT_COPY] == REPORT_TAKEN && p->state.partition_epoch > p->report.taken_epoch)
        partition_report_move_locked(p, REPORT_COPY, REPORT_NONE);
    if (p->adoption.divergence == DIVERGED_UNLISTED && p->state.role == REPLICA_LEADER &&
        !p->loss.has_resigned)
        set_divergence(p, DIVERGED_NOT, 0);
    review_last_epoch(p);
    partition_report_queue_locked(p);
}

// Whether the log of a diverged replica passes for an earlier state of the leader's.
static bool passes_for_earlier(const struct restore *diverged, bool is_held)
{
    if (diverged->state == RESTORE_REPLACED)
        return restored_log_is_current(&diverged->log);
    return diverged->log.end <= diverged->log.replaced_end && !is_held;
}

// Two kinds of open transaction are left to their coordinator: those of a restored copy that ends where the
// former log did, which lacks no marker, and those of internal topics, which coordinators have in memory.
void partition_set_restores(struct partition *p, const struct image *image)
{
    struct partition_adoption *a = &p->adoption;
    struct restore own, held;
    bool is_diverged = restore_find_diverged(image, p->topic_id, p->index, p->env->settings->id, &own);
    bool is_held = restore_find_held(image, p->topic_id, p->index, &held);
    struct topic_origin origin = {0};
    (void)topic_origin_find(image, p->topic_id, &origin);
    mutex_lock(&p->lock);
    a->undo_epoch = origin.epoch;
    if (is_held) {
        bool aborts = !restored_log_is_current(&held.log) && partition_can_report(p) &&
                      !topic_name_is_internal(slice_str(plog_topic(p->log)));
        a->copy_end = held.log.end;
        a->abort_below = aborts ? held.log.next_epoch : 0;
    }
    log_offset id = is_diverged ? own.id : 0;
    if (id == 0 && a->divergence != DIVERGED_UNLISTED)
        set_divergence(p, DIVERGED_NOT, 0);
    else if (id != 0 && (id != a->diverged_id || a->divergence != DIVERGED_EMPTIED))
        set_divergence(p, passes_for_earlier(&own, is_held) ? DIVERGED_EARLIER : DIVERGED_FOREIGN, id);
    partition_report_queue_locked(p);
    mutex_unlock(&p->lock);
}

// Once the log has only later batches, its epochs no longer tell where the undo was.
bool partition_precedes_undo_locked(const struct partition *p, log_offset offset)
{
    MUST_HOLD(&p->lock);
    if (p->adoption.undo_epoch <= 0)
        return false;
    log_offset later = plog_start_after_epoch(p->log, p->adoption.undo_epoch - 1);
    return later < 0 ||
           (offset < later && (later > plog_start_offset(p->log) || later == plog_end_offset(p->log)));
}

// The epoch is checked too: the offset alone would fit a later transaction once the log has been lost or cut.
const struct producer_entry *partition_restored_txn_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct partition_adoption *a = &p->adoption;
    if ((a->abort_below <= 0 && a->undo_epoch <= 0) || !partition_may_locked(p, WORK_PRODUCE) ||
        !plog_is_loaded(p->log) || partition_is_outdated_locked(p))
        return NULL;
    const struct producer_states *states = plog_producers(p->log);
    const struct producer_entry *oldest = states != NULL ? producer_states_oldest_open(states) : NULL;
    if (oldest == NULL || partition_precedes_undo_locked(p, oldest->txn_first_offset))
        return oldest;
    if (a->abort_below <= 0 || oldest->txn_first_offset >= a->copy_end)
        return NULL;
    log_offset later = plog_start_after_epoch(p->log, a->abort_below - 1);
    return later < 0 || oldest->txn_first_offset < later ? oldest : NULL;
}

// The transaction of a restored log that is being aborted.
struct restored_txn {
    struct partition *p;
    int64_t producer_id;
};

static int check_still_oldest(void *data, struct errmsg *why)
{
    const struct restored_txn *v = data;
    const struct producer_entry *oldest = partition_restored_txn_locked(v->p);
    return oldest != NULL && oldest->producer_id == v->producer_id ? 0 : ERR_AGAIN;
}

// Aborts a restored transaction. The marker raises no epoch, or a fenced coordinator would retry for ever.
static int abort_locked(struct partition *p, struct producer_entry txn, time_ms now, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    struct txn_marker marker = {.producer_id = txn.producer_id,
                                .producer_epoch = txn.producer_epoch,
                                .coordinator_epoch = txn.coordinator_epoch > 0 ? txn.coordinator_epoch : 0};
    struct restored_txn v = {p, txn.producer_id};
    struct errmsg why = {""};
    int err = partition_append_marker_locked(p, &marker, now, check_still_oldest, &v, wl, &why);
    if (err == 0)
        log_warn(p->env->log, "log",
                 partition_precedes_undo_locked(p, txn.txn_first_offset)
                     ? "aborted a transaction that was open before an undo"
                     : "aborted a transaction that was open in a restored copy",
                 "log=%s-%d producer_id=%lld first_offset=%lld", plog_topic(p->log), p->index,
                 (long long)txn.producer_id, (long long)txn.txn_first_offset);
    return err == ERR_AGAIN ? 0 : err;
}

int partition_abort_restored_txns_locked(struct partition *p, time_ms now, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    int err = 0;
    for (const struct producer_entry *txn; err == 0 && (txn = partition_restored_txn_locked(p)) != NULL;) {
        err = abort_locked(p, *txn, now, wl);
    }
    return err;
}

void partition_abort_restored_txns(struct partition *p, time_ms now)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    (void)partition_abort_restored_txns_locked(p, now, &wl);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
}

bool partition_has_diverged_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return p->adoption.divergence != DIVERGED_NOT && p->state.role != REPLICA_LEADER;
}

void partition_emptied_locked(struct partition *p, log_offset start, log_offset end)
{
    MUST_HOLD(&p->lock);
    log_offset id = p->adoption.diverged_id;
    partition_report_move_locked(p, REPORT_COPY, REPORT_NONE);
    plog_copy_reported(p->log);
    p->adoption.least_epoch = 0;
    set_divergence(p, id != 0 ? DIVERGED_EMPTIED : DIVERGED_NOT, id);
    if (id != 0)
        partition_report_removal_locked(p, REPORT_EMPTIED, start, start < end ? end : 0);
}

// ---- the report -----------------------------------------------------------------------------------------
void partition_copy_answered_locked(struct partition *p, const struct log_report *sent)
{
    MUST_HOLD(&p->lock);
    if (sent->state == p->report.states[REPORT_COPY])
        return;
    partition_report_move_locked(p, REPORT_COPY, sent->state);
    if (sent->state == REPORT_TAKEN) {
        plog_copy_reported(p->log);
        p->report.taken_epoch = sent->facts.partition_epoch;
        if (p->adoption.divergence == DIVERGED_UNLISTED)
            set_divergence(p, DIVERGED_NOT, 0);
        partition_review_adoption_locked(p); // the metadata may have overtaken the response
        return;
    }
    log_warn(p->env->log, "log",
             "the controller cannot store a restore; nothing expires from this log until it runs Kraft",
             "log=%s-%d", plog_topic(p->log), p->index);
    if (p->state.replicas_count > 1) {
        set_divergence(p, DIVERGED_UNLISTED, 0);
        partition_report_loss_locked(p, log_loss_shortened(p->state.log_end));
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

void partition_describe_adoption_locked(const struct partition *p, struct log_report *report)
{
    MUST_HOLD(&p->lock);
    const struct partition_adoption *a = &p->adoption;
    struct kp_report_logs_request_adoption *out = &report->facts;
    out->kind = ADOPTION_EPOCHS;
    out->highest_epoch = a->least_epoch - 1;
    if (report->cause == REPORT_COPY) {
        struct plog_adoption found = plog_adoption(p->log);
        bool has_served = report->state == REPORT_UNHEARD && a->divergence == DIVERGED_NOT;
        out->kind = has_served ? ADOPTION_SERVED : ADOPTION_COPY;
        out->start_offset = found.start;
        out->end_offset = found.end;
        out->former_start = found.replaced_start;
        out->former_end = found.replaced_end;
        out->fingerprint = a->fingerprint;
        out->other_topic = found.other_topic;
        out->next_producer_id = next_producer_id(p->log);
    } else if (report->cause == REPORT_EMPTIED) {
        out->kind = ADOPTION_EMPTIED;
        out->apart_id = a->diverged_id;
    }
}
