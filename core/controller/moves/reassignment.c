// SPDX-License-Identifier: Apache-2.0
// Starting, replacing and reverting the reassignment of one partition.
#include "core/controller/moves/reassignment.h"

#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/moves/move_room.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"

struct slice reassignment__key(struct arena *arena, struct uuid topic, partition_id index)
{
    struct {
        struct uuid topic;
        partition_id index;
    } key = {topic, index};
    return arena_dup_slice(arena, slice_of(&key, sizeof key));
}

struct broker_list reassignment__original(struct arena *arena, const struct image_partition *p)
{
    return broker_list_minus(arena, PARTITION_LIST(p, replicas), PARTITION_LIST(p, adding));
}

struct broker_list reassignment__target(struct arena *arena, const struct image_partition *p)
{
    return broker_list_minus(arena, PARTITION_LIST(p, replicas), PARTITION_LIST(p, removing));
}

bool reassignment__copies_to(const struct image_partition *p, broker_id id)
{
    return broker_list_has(PARTITION_LIST(p, adding), id) &&
           !broker_list_has(PARTITION_LIST(p, removing), id) && !partition_in_isr(p, id);
}

// Kafka lists adding and removing replicas in ascending order.
static struct broker_list sorted(struct broker_list list)
{
    for (int32_t i = 1; i < list.count; i++) {
        broker_id id = list.ids[i];
        int32_t k = i;
        for (; k > 0 && list.ids[k - 1] > id; k--)
            list.ids[k] = list.ids[k - 1];
        list.ids[k] = id;
    }
    return list;
}

static bool verifies_logs(const struct controller *c)
{
    return !cluster_runs_kafka(c->image);
}

// The abandoned replicas that go at once in a cluster that cannot verify the others. One that the partition
// has come to depend on stays until the new reassignment completes. Without a leader, any of them may have
// the best log.
static struct broker_list dropped_at_once(struct controller *c, const struct image_topic *t,
                                          const struct image_partition *p, struct broker_list target)
{
    if (p->leader == LEADER_NONE || verifies_logs(c))
        return broker_list_create(c->arena, 0);
    struct broker_list unwanted = broker_list_minus(c->arena, PARTITION_LIST(p, adding), target);
    int32_t in_sync = broker_list_missing(PARTITION_LIST(p, isr), unwanted);
    if (in_sync >= min_isr_asked(controller__min_isr(c, t), p->replicas_count) ||
        in_sync == p->replicas_count - unwanted.count)
        return unwanted;
    unwanted = broker_list_minus(c->arena, unwanted, PARTITION_LIST(p, isr));
    unwanted = broker_list_minus(c->arena, unwanted, PARTITION_LIST(p, elr));
    return broker_list_minus(c->arena, unwanted, PARTITION_LIST(p, last_elr));
}

static void place_copy(struct controller *c, struct partition_change *b, broker_id id, int64_t size)
{
    struct uuid dir = move_room_directory(c, id, size);
    if (!uuid_is_zero(dir))
        b->copies = arena_dup(c->arena, &(struct placed_copy){id, dir, b->copies}, sizeof *b->copies);
    (void)move_room_charge(c, id, size);
}

void reassignment__start(struct controller *c, const struct image_topic *t, partition_id index,
                         struct broker_list target, struct record_list *records)
{
    reassignment__start_sized(c, t, index, target, move_room_size(c, topic_id(t), index), records);
}

void reassignment__start_sized(struct controller *c, const struct image_topic *t, partition_id index,
                               struct broker_list target, int64_t size, struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    struct broker_list dropped = dropped_at_once(c, t, p, target);
    struct broker_list kept = broker_list_minus(c->arena, PARTITION_LIST(p, replicas), dropped);
    struct broker_list removing = sorted(broker_list_minus(c->arena, kept, target));
    struct broker_list replicas = broker_list_union(c->arena, target, removing);
    struct broker_list adding = sorted(broker_list_minus(c->arena, verifies_logs(c) ? replicas : target,
                                                         reassignment__original(c->arena, p)));
    struct partition_change b;
    partition_change__init(&b, c, t, index, p);
    b.election = ELECTION_ONLINE;
    b.successor = LEADER_NONE; // it was chosen for another assignment
    BROKER_LIST_STORE(&b, replicas, replicas);
    BROKER_LIST_STORE(&b, isr, broker_list_minus(c->arena, PARTITION_LIST(p, isr), dropped));
    BROKER_LIST_STORE(&b, adding, adding);
    BROKER_LIST_STORE(&b, removing, removing);
    for (int32_t i = 0; i < target.count; i++)
        if (!partition_has_replica(p, target.ids[i]))
            place_copy(c, &b, target.ids[i], size);
    (void)partition_change__finish(&b, records);
}

struct refusal reassignment__cancel(struct controller *c, const struct image_topic *t, partition_id index,
                                    struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    if (!partition_reassigning(p))
        return (struct refusal){KE_NO_REASSIGNMENT_IN_PROGRESS, SLICE_NULL};
    struct broker_list replicas = reassignment__original(c->arena, p);
    struct broker_list isr = broker_list_minus(c->arena, PARTITION_LIST(p, isr), PARTITION_LIST(p, adding));
    bool in_sync = isr.count > 0 && log_mark_of(c->image, t, index, isr.ids[0]) == LOG_MARK_NONE;
    if (replicas.count == 0 || (!in_sync && !controller__unclean_allowed(c, t)))
        return controller__refuse(
            c, KE_INVALID_REPLICA_ASSIGNMENT,
            "None of the original replicas is in sync, so cancelling could lose records. "
            "Wait until one is, or reassign the partition to them.");
    if (in_sync && verifies_logs(c)) {
        reassignment__start(c, t, index, replicas, records);
        return NO_REFUSAL;
    }
    if (isr.count == 0)
        isr.ids[isr.count++] = replicas.ids[0];
    if (!in_sync && !broker_list_has(PARTITION_LIST(p, elr), isr.ids[0]))
        controller__note_loss(c, controller__loss(t, index, LOSS_UNCLEAN_ELECTION, isr.ids[0]), records);
    struct partition_change b;
    partition_change__init(&b, c, t, index, p);
    BROKER_LIST_STORE(&b, replicas, replicas);
    BROKER_LIST_STORE(&b, isr, isr);
    b.adding_count = b.removing_count = 0;
    (void)partition_change__finish(&b, records);
    return NO_REFUSAL;
}
