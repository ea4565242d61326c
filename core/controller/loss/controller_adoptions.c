// SPDX-License-Identifier: Apache-2.0
// Takes the reports of adopted logs.
//
// A replica with a copy counts as one that has lost its log. So a copy never replaces a log that is known to
// be whole, and leads only after a comparison of logs (best_log.h) or as the only replica.
#include "core/controller/loss/controller_adoptions.h"

#include "core/controller/controller_logs.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/metadata/snapshot.h"
#include "core/metadata/tier_heads.h"
#include "core/protocol/gen/report_logs_request.h"

#define EPOCH_JUMP 1000       // an absent replica may have somewhat higher epochs of the same origin
#define RECORDS_PER_REPLICA 5 // the most that one report needs for each

typedef struct kp_report_logs_request_adoption adoption;

// Only a whole PartitionRecord can raise the epoch by more than one. Kafka and every release replay it.
static void raise_epoch(struct controller *c, const struct image_topic *t, partition_id index,
                        leader_epoch epoch, struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    for (int32_t i = 0; i < p->replicas_count; i++) {
        enum log_mark mark = log_mark_of(c->image, t, index, partition_replicas(p)[i]);
        if (mark != LOG_MARK_NONE)
            log_mark_set(records, t, index, partition_replicas(p)[i], mark, epoch);
        struct log_loss loss = lost_log_reported(c->image, t, index, partition_replicas(p)[i]);
        if (loss.kind != LOG_LOSS_NONE)
            lost_log_set_reported(records, t, index, partition_replicas(p)[i], loss, epoch);
    }
    if (logs_are_restored(c->image, t, index))
        log_mark_restored(records, t, index, epoch);
    if (logs_are_uncompared(c->image, t, index))
        log_mark_uncompared(records, t, index, epoch);
    struct metadata_record *m = record_list_add(records, METADATA_PARTITION, controller__mv(c)->partition);
    image_partition_record(t, index, m->version, records->arena, &m->body.partition);
    m->body.partition.leader_epoch = epoch;
    m->body.partition.partition_epoch++;
    c->sessions->repair = true; // a comparison of logs begins anew
}

static void store(struct controller *c, struct restore r, enum restore_state state,
                  struct record_list *records)
{
    r.state = state;
    r.id = c->next_offset + records->count;
    r.time = c->wall;
    restore_store(records, &r);
}

// Whether the partition goes on from the same copy, which is then the beginning of its leader's log.
static bool is_held_copy(const struct controller *c, const struct restore *r)
{
    struct restore held;
    return restore_find_held(c->image, r->topic_id, r->partition, &held) &&
           restored_logs_agree(&held.log, &r->log);
}

// A copy that ends elsewhere than the log before it cannot be told from one that lacks that log's records.
// Another topic's copy has none of them, wherever it ends. A copy that only begins later lacks the oldest,
// unless the object store has them.
static void hold(struct controller *c, const struct restore *r, struct record_list *records)
{
    store(c, *r, RESTORE_HELD, records);
    // The given-up ranges were those of the log before the copy.
    private_section_clear(records, c->image, partition_section(PRIVATE_GIVEN_UP, r->topic_id, r->partition));
    bool is_unrelated = r->log.other_topic && !is_held_copy(c, r);
    struct record_loss loss =
        controller__loss(image_topic(c->image, r->topic_id), r->partition, LOSS_LOG_LOST, r->broker);
    if (is_unrelated || r->log.end != r->log.replaced_end) {
        bool is_older =
            !is_unrelated && r->log.start <= r->log.replaced_start && r->log.end < r->log.replaced_end;
        loss.from = is_older && r->log.end > r->log.replaced_start ? r->log.end : r->log.replaced_start;
        loss.to = r->log.replaced_end;
    } else {
        struct remote_head head; // zero without one
        (void)tier_head_of(c->image, r->topic_id, r->partition, &head);
        loss.from = head.branch != 0 && head.end > r->log.replaced_start ? head.end : r->log.replaced_start;
        loss.to = r->log.start;
    }
    if (r->log.replaced_start >= r->log.replaced_end || loss.from >= loss.to)
        return;
    controller__note_loss(c, loss, records);
}

// After a restore is repeated, the first replica to report keeps its copy, and may lead those that wait.
static void keep_held_copies(const struct partition_change *b, struct record_list *records)
{
    for (int32_t i = 0; i < b->replicas_count; i++) {
        struct restore r;
        if (restore_find_diverged(b->c->image, topic_id(b->topic), b->index, b->replicas[i], &r) &&
            r.state == RESTORE_WAITING && is_held_copy(b->c, &r))
            restore_delete(records, &r);
    }
}

void controller__elect_adopted(const struct partition_change *b, broker_id leader,
                               struct record_list *records)
{
    struct controller *c = b->c;
    struct restore own;
    if (!restore_find_diverged(c->image, topic_id(b->topic), b->index, leader, &own)) {
        keep_held_copies(b, records);
        return;
    }
    restore_delete(records, &own);
    if (own.state == RESTORE_WAITING)
        hold(c, &own, records);
    for (int32_t i = 0; i < b->replicas_count; i++) {
        const struct image_broker *broker = image_broker(c->image, b->replicas[i]);
        if (b->replicas[i] == leader || (broker && broker_runs_kafka(broker)))
            continue;
        struct restore other;
        if (!restore_find_diverged(c->image, own.topic_id, b->index, b->replicas[i], &other)) {
            other.log = own.log;
            store(c, other, RESTORE_REPLACED, records);
        } else if (other.state == RESTORE_REPLACED) { // what replaced it says nothing of this log
            other.log.other_topic |= !restored_logs_agree(&other.log, &own.log);
            restore_store(records, &other);
        } else if (own.state == RESTORE_WAITING && restored_logs_agree(&other.log, &own.log)) {
            restore_delete(records, &other);
        }
    }
}

// A replica that comes late with the copy that the partition goes on from keeps it.
static void take_copy(struct controller *c, const struct restore *r, struct record_list *records)
{
    const struct image_topic *t = image_topic(c->image, r->topic_id);
    broker_id leader = controller__retire_log(c, t, r->partition, r->broker, log_loss_none(), records);
    // A new leader epoch ends what an idle follower's fetch session says of it. That would bring it back into
    // the ISR with the copy.
    if (leader != LEADER_NONE)
        records->items[records->count - 1].body.partition_change.leader = leader;
    struct restore diverged;
    if (leader == LEADER_NONE || !is_held_copy(c, r))
        store(c, *r, RESTORE_WAITING, records);
    else if (restore_find_diverged(c->image, r->topic_id, r->partition, r->broker, &diverged))
        restore_delete(records, &diverged);
}

static void take_emptied(struct controller *c, broker_id id, const adoption *in, struct record_list *records)
{
    struct restore r;
    if (!restore_find_diverged(c->image, in->topic_id, in->partition_index, id, &r) || r.id != in->apart_id)
        return;
    if (r.state == RESTORE_WAITING) {
        store(c, r, RESTORE_SET_ASIDE, records);
        return;
    }
    restore_delete(records, &r);
    if (in->start_offset < 0 || in->start_offset >= in->end_offset)
        return;
    struct record_loss loss =
        controller__loss(image_topic(c->image, r.topic_id), r.partition, LOSS_TRUNCATED, id);
    loss.from = in->start_offset;
    loss.to = in->end_offset;
    controller__note_loss(c, loss, records);
}

static bool is_valid(const adoption *in)
{
    if (in->kind == ADOPTION_EPOCHS || in->kind == ADOPTION_EMPTIED)
        return in->highest_epoch <= ADOPTED_EPOCH_MAX;
    return (in->kind == ADOPTION_COPY || in->kind == ADOPTION_SERVED) &&
           in->highest_epoch <= ADOPTED_EPOCH_MAX && in->fingerprint > 0 && in->start_offset >= 0 &&
           in->start_offset <= in->end_offset && in->former_start >= 0 && in->former_end >= 0;
}

enum kafka_error controller__take_adoption(struct controller *c, broker_id id, const adoption *in,
                                           struct record_list *records)
{
    const struct image_partition *p = image_partition(c->image, in->topic_id, in->partition_index);
    if (!p || !partition_has_replica(p, id))
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (!is_valid(in))
        return KE_INVALID_REQUEST;
    if (records->count + (RECORDS_PER_REPLICA * (p->replicas_count + 1U)) > CONTROLLER_RECORDS_MAX / 2)
        return KE_INVALID_UPDATE_VERSION;
    if (in->kind == ADOPTION_EMPTIED) {
        take_emptied(c, id, in, records);
        return KE_NONE;
    }
    const struct image_topic *t = image_topic(c->image, in->topic_id);
    if (in->highest_epoch >= p->epoch) {
        raise_epoch(c, t, in->partition_index, in->highest_epoch + EPOCH_JUMP, records);
        return in->kind == ADOPTION_EPOCHS ? KE_NONE : KE_INVALID_UPDATE_VERSION;
    }
    if (in->kind == ADOPTION_EPOCHS)
        return KE_NONE;
    // The report ends its partition epoch. That keeps a late one out, and shows the broker when it has
    // applied.
    if (in->partition_epoch != p->partition_epoch)
        return KE_INVALID_UPDATE_VERSION;
    struct restore r = {.topic_id = in->topic_id,
                        .partition = in->partition_index,
                        .broker = id,
                        .log = {in->start_offset, in->end_offset, in->former_start, in->former_end,
                                in->fingerprint, in->other_topic, p->epoch}};
    if (p->replicas_count > 1 && in->kind == ADOPTION_COPY) {
        take_copy(c, &r, records);
        return KE_NONE;
    }
    hold(c, &r, records);
    (void)partition_change__add_record(c, t, r.partition, records);
    return KE_NONE;
}
