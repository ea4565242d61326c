// SPDX-License-Identifier: Apache-2.0
// The rules of a partition's state and of its changes. Replay itself refuses a list that names a broker
// twice.
#include "core/controller/partition_invariant.h"

#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"

static bool are_replicas(const struct image_partition *p, struct broker_list ids)
{
    return broker_list_missing(ids, PARTITION_LIST(p, replicas)) == 0;
}

// While the feature is off, an ELR is only a leftover.
static const char *broken_state(const struct image_partition *p, bool elr)
{
    if (p->leader != LEADER_NONE && !partition_in_isr(p, p->leader))
        return "the leader is not in the ISR";
    if (!are_replicas(p, PARTITION_LIST(p, isr)))
        return "a member of the ISR is not a replica";
    if (elr && !are_replicas(p, PARTITION_LIST(p, elr)))
        return "a member of the ELR is not a replica";
    if (elr && broker_list_missing(PARTITION_LIST(p, elr), PARTITION_LIST(p, isr)) < p->elr_count)
        return "a replica is in both the ISR and the ELR";
    if (!are_replicas(p, PARTITION_LIST(p, adding)) || !are_replicas(p, PARTITION_LIST(p, removing)))
        return "a broker that is being added or removed is not a replica";
    if (p->adding_count == p->replicas_count)
        return "a reassignment has no original replica";
    if (p->recovery == RECOVERY_RECOVERING && p->isr_count > 1)
        return "a recovering leader has followers in the ISR";
    return NULL;
}

static const char *broken_epochs(const struct image_partition *before, const struct image_partition *after)
{
    if (after->epoch < before->epoch)
        return "the leader epoch falls";
    if (after->partition_epoch <= before->partition_epoch)
        return "the partition epoch does not rise";
    if (after->leader != before->leader && after->epoch == before->epoch)
        return "a new leader has no new epoch";
    return NULL;
}

// Two decisions may elect a replica that joins the ISR with the same record. One is the end of a
// reassignment. The other is the proposal of a leader that is shutting down, which adds a replica that has
// caught up with it. That leader stays in the ISR, whereas an unclean election leaves no other member.
static bool elects_uncleanly(const struct image_partition *before, const struct image_partition *after)
{
    bool was_proposed = before->leader != LEADER_NONE && partition_in_isr(after, before->leader);
    return after->leader != LEADER_NONE && !partition_reassigning(before) && !was_proposed &&
           !partition_in_isr(before, after->leader) &&
           !broker_list_has(PARTITION_LIST(before, elr), after->leader);
}

const char *partition_invariant_broken(const struct image_partition *before,
                                       const struct image_partition *after, bool elr)
{
    if (!before)
        return broken_state(after, elr);
    const char *rule = broken_epochs(before, after);
    if (rule)
        return rule;
    if (broken_state(before, elr)) // one broken rule can lead to any other
        return NULL;
    if (!elr && after->isr_count == 0 && before->isr_count > 0)
        return "the last member leaves the ISR without an ELR";
    if (elects_uncleanly(before, after) && after->recovery != RECOVERY_RECOVERING)
        return "a leader from outside the ISR and the ELR is not recovering";
    return broken_state(after, elr);
}

static void check_partition(const struct image *before, const struct image *after, struct uuid topic,
                            partition_id index, bool elr)
{
    const struct image_partition *decided = image_partition(after, topic, index);
    if (!decided) // the same operation deletes the topic
        return;
    const char *rule = partition_invariant_broken(image_partition(before, topic, index), decided, elr);
    if (!rule)
        return;
    struct errmsg what;
    (void)err_set(&what, ERR_INVALID, "%s, in the decision for " SLICE_FMT "-%d", rule,
                  SLICE_ARG(topic_name(image_topic(after, topic))), index);
    UNREACHABLE(what.text);
}

void partition_invariant_check(const struct image *before, const struct image *after,
                               const struct record_list *records)
{
    if (image_metadata_version(image_visible(before)) ==
        0) // the records are those of the formatted checkpoint
        return;
    bool elr = controller__elr_enabled(after);
    for (uint32_t i = 0; i < records->count; i++) {
        const struct metadata_record *r = &records->items[i];
        if (r->type == METADATA_PARTITION)
            check_partition(before, after, r->body.partition.topic_id, r->body.partition.partition_id, elr);
        if (r->type == METADATA_PARTITION_CHANGE)
            check_partition(before, after, r->body.partition_change.topic_id,
                            r->body.partition_change.partition_id, elr);
    }
}
