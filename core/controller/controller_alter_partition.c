// SPDX-License-Identifier: Apache-2.0
// AlterPartition: a leader proposes a new ISR, as compare-and-swap on leader epoch and partition epoch.
#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"
#include "core/controller/election_penalty.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_partition_request.h"
#include "core/protocol/gen/alter_partition_response.h"
#include "core/protocol/kraft_tags.h"

typedef struct kp_alter_partition_request_partition_data proposal;
typedef struct kp_alter_partition_response_partition_data verdict;

// The proposed ISR as ids with the broker epoch that the leader saw (-1: not known).
struct proposed {
    broker_id *ids;       // in the arena
    broker_epoch *epochs; // one for each
    int32_t count;        // of them
};

static struct proposed proposed_of(struct controller *c, const proposal *in, int16_t version)
{
    int32_t count = version >= 3 ? in->new_isr_with_epochs_count : in->new_isr_count;
    struct proposed p = {.count = count > 0 ? count : 0};
    p.ids = arena_alloc(c->arena, (size_t)p.count * sizeof *p.ids + 1);
    p.epochs = arena_alloc(c->arena, (size_t)p.count * sizeof *p.epochs + 1);
    for (int32_t i = 0; i < p.count; i++) {
        p.ids[i] = version >= 3 ? in->new_isr_with_epochs[i].broker_id : in->new_isr[i];
        p.epochs[i] = version >= 3 ? in->new_isr_with_epochs[i].broker_epoch : -1;
    }
    return p;
}

// All are replicas, none twice, the leader among them.
static bool valid_isr(const struct image_partition *p, const struct proposed *isr)
{
    bool leader = false;
    for (int32_t i = 0; i < isr->count; i++) {
        if (!partition_has_replica(p, isr->ids[i]))
            return false;
        for (int32_t k = 0; k < i; k++)
            if (isr->ids[k] == isr->ids[i])
                return false;
        leader = leader || isr->ids[i] == p->leader;
    }
    return leader;
}

// A leader that gives way names another in-sync replica to lead.
static bool is_hand_over(const struct image_partition *p, const proposal *in, const struct proposed *isr)
{
    return kp_tag_get_proposal_flags(&in->unknown_tags).hand_over && isr->count == 1 &&
           isr->ids[0] != p->leader && partition_in_isr(p, isr->ids[0]);
}

// A stopping broker may stay in an ISR while a demoted replica joins it, but it neither joins nor takes over.
static bool eligible(const struct controller *c, const struct image_partition *p, broker_id id,
                     broker_epoch epoch, bool stays)
{
    const struct image_broker *b = image_broker(c->image, id);
    struct uuid dir = partition_directory_of(p, id);
    return b && (epoch == -1 || epoch == b->epoch) &&
           (stays ? !b->fenced && image_broker_dir_online(b, dir) : image_broker_serves(b, dir));
}

// A successor with a greater penalty would only hand the partition back, unless we have named it.
static bool may_take_over(struct controller *c, const struct image_topic *t, const proposal *in, broker_id id)
{
    struct partition_change b;
    partition_change__init(&b, c, t, in->partition_index, topic_partition(t, in->partition_index));
    return id == b.successor || election_penalty_of(&b, id) <= election_penalty_of(&b, b.p->leader);
}

static enum kafka_error judge(const struct controller *c, broker_id leader, const struct image_partition *p,
                              const proposal *in, const struct proposed *isr)
{
    if (!p)
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (in->leader_recovery_state != RECOVERY_RECOVERED && in->leader_recovery_state != RECOVERY_RECOVERING)
        return KE_INVALID_REQUEST;
    if (in->leader_epoch > p->epoch || in->partition_epoch > p->partition_epoch)
        return KE_NOT_CONTROLLER; // a newer controller than this one must have told
    if (in->leader_epoch < p->epoch)
        return KE_FENCED_LEADER_EPOCH;
    if (leader != p->leader)
        return KE_INVALID_REQUEST;
    if (in->partition_epoch < p->partition_epoch)
        return KE_INVALID_UPDATE_VERSION;
    if (!valid_isr(p, isr) && !is_hand_over(p, in, isr))
        return KE_INVALID_REQUEST;
    if (in->leader_recovery_state == RECOVERY_RECOVERING &&
        (isr->count > 1 || p->recovery == RECOVERY_RECOVERED))
        return KE_INVALID_REQUEST;
    for (int32_t i = 0; i < isr->count; i++)
        if (!eligible(c, p, isr->ids[i], isr->epochs[i],
                      !is_hand_over(p, in, isr) && partition_in_isr(p, isr->ids[i])))
            return KE_INELIGIBLE_REPLICA;
    return KE_NONE;
}

static void answer(struct controller *c, const struct image_partition *p,
                   const struct kp_partition_change_record *r, verdict *out)
{
    out->leader_id = p->leader;
    out->leader_epoch = p->epoch;
    out->partition_epoch = p->partition_epoch;
    out->leader_recovery_state = p->recovery;
    out->isr_count = p->isr_count;
    out->isr = arena_dup(c->arena, partition_isr(p), p->isr_count * sizeof *out->isr);
    if (!r)
        return;
    out->partition_epoch++;
    if (r->leader != LEADER_NO_CHANGE) {
        out->leader_id = r->leader;
        out->leader_epoch++;
    }
    if (r->leader_recovery_state != -1)
        out->leader_recovery_state = r->leader_recovery_state;
    if (r->isr) {
        out->isr = r->isr;
        out->isr_count = r->isr_count;
    }
}

// The sender need not lead. It repeats an outdated report with its new epochs.
static void take_intact_report(struct controller *c, broker_id sender, const struct image_topic *t,
                               const proposal *in, struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, in->partition_index);
    if (!p || p->partition_epoch != in->partition_epoch || !partition_reassigning(p) ||
        p->leader == LEADER_NONE || !partition_in_isr(p, sender) ||
        !broker_list_has(reassignment__target(c->arena, p), sender) ||
        records->count >= CONTROLLER_RECORDS_MAX)
        return;
    struct partition_change b;
    partition_change__init(&b, c, t, in->partition_index, p);
    b.intact = true;
    (void)partition_change__finish(&b, records);
}

// Keeps the replicas outside the new ISR out of the ELR.
static void disqualify_others(struct partition_change *b)
{
    struct broker_list others = broker_list_minus(b->c->arena, BROKER_LIST(b, replicas), BROKER_LIST(b, isr));
    BROKER_LIST_STORE(b, unclean, others);
}

// A move that only drops replicas may keep none but a demoted or full one. As the leader, that one would give
// the partition back before it has repeated its report of an intact log, and the move would never end. Only a
// move names a successor that is less fit than the leader, and only after that report, so it counts again.
static bool repeats_intact_report(const struct partition_change *b)
{
    return b->takes_over != LEADER_NONE && b->takes_over == b->successor &&
           election_penalty_of(b, b->takes_over) > election_penalty_of(b, b->p->leader);
}

static void note_take_over(struct controller *c, broker_id id, const struct record_list *records)
{
    struct controller_session *session =
        controller_session_of(c->sessions, id, image_broker(c->image, id)->epoch);
    session->took_over_offset = c->next_offset + records->count - 1;
    session->took_over = c->now;
}

static void alter(struct controller *c, broker_id leader, const struct image_topic *t, const proposal *in,
                  int16_t version, verdict *out, struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, in->partition_index);
    struct proposed isr = proposed_of(c, in, version);
    enum kafka_error err = judge(c, leader, p, in, &isr);
    if (err == KE_NONE && is_hand_over(p, in, &isr) && !may_take_over(c, t, in, isr.ids[0]))
        err = KE_INELIGIBLE_REPLICA;
    // After a refusal the leader stops waiting for the proposed member. A delayed copy of the proposal must
    // not admit that member once it is eligible again, so an empty change raises the partition epoch.
    bool refuses_retry =
        err == KE_INELIGIBLE_REPLICA && kp_tag_get_proposal_flags(&in->unknown_tags).repeated;
    if ((err == KE_NONE || refuses_retry) && records->count >= CONTROLLER_RECORDS_MAX)
        err = KE_INVALID_UPDATE_VERSION; // asked again with the next request
    else if (refuses_retry)
        (void)partition_change__add_record(c, t, in->partition_index, records);
    out->error_code = (int16_t)err;
    if (err != KE_NONE)
        return;
    struct partition_change b;
    partition_change__init(&b, c, t, in->partition_index, p);
    if (is_hand_over(p, in, &isr))
        b.takes_over = isr.ids[0];
    else
        partition_change__set_isr(&b, isr.ids, isr.count);
    if (kp_tag_get_proposal_flags(&in->unknown_tags).disqualifies)
        disqualify_others(&b);
    b.intact = repeats_intact_report(&b);
    b.recovery = in->leader_recovery_state;
    bool changed = partition_change__finish(&b, records);
    if (b.takes_over != LEADER_NONE)
        note_take_over(c, b.takes_over, records);
    answer(c, p, changed ? &records->items[records->count - 1].body.partition_change : NULL, out);
    // The change is made, but the asker does not lead any more and must not act on it.
    if (out->leader_id != leader)
        *out = (verdict){.partition_index = in->partition_index, .error_code = KE_NEW_LEADER_ELECTED};
}

void controller_alter_partition(struct controller *c, const struct kp_alter_partition_request *in,
                                int16_t version, struct kp_alter_partition_response *out,
                                struct record_list *records)
{
    kp_alter_partition_response_init(out);
    enum kafka_error err = controller__check_epoch(c, in->broker_id, in->broker_epoch);
    out->error_code = (int16_t)err;
    if (err != KE_NONE)
        return;
    int32_t count = in->topics_count > 0 ? in->topics_count : 0;
    out->topics = arena_zalloc(c->arena, (size_t)count * sizeof *out->topics + 1);
    out->topics_count = count;
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    for (int32_t i = 0; i < count; i++) {
        const struct kp_alter_partition_request_topic_data *asked = &in->topics[i];
        const struct image_topic *t = image_topic(c->image, asked->topic_id);
        int32_t partitions = asked->partitions_count > 0 ? asked->partitions_count : 0;
        out->topics[i].topic_id = asked->topic_id;
        out->topics[i].partitions = arena_zalloc(c->arena, (size_t)partitions * sizeof(verdict) + 1);
        out->topics[i].partitions_count = partitions;
        for (int32_t k = 0; k < partitions; k++) {
            verdict *v = &out->topics[i].partitions[k];
            v->partition_index = asked->partitions[k].partition_index;
            if (!t)
                v->error_code = KE_UNKNOWN_TOPIC_ID;
            else if (controller__seen(&seen,
                                      reassignment__key(c->arena, asked->topic_id, v->partition_index)))
                v->error_code = KE_INVALID_REQUEST;
            else if (kp_tag_get_proposal_flags(&asked->partitions[k].unknown_tags).intact)
                take_intact_report(c, in->broker_id, t, &asked->partitions[k], records);
            else
                alter(c, in->broker_id, t, &asked->partitions[k], version, v, records);
        }
    }
    hmap_fini(&seen);
}
