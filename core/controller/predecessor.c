// SPDX-License-Identifier: Apache-2.0
// Takes a broker's earlier process out of leaderships, ISRs and ELRs, and notes what it may have lost.
#include "core/controller/predecessor.h"

#include "core/base/broker_list.h"
#include "core/base/log_digest.h"
#include "core/controller/best_log.h"
#include "core/controller/former_dirs.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/metadata/fence_reason.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/kraft_tags.h"

// ---- what the registration proves -----------------------------------------------------------------------
// A registration's KP_TAG_CLEAN_MARKS, and the metadata from before it.
struct clean_marks {
    struct slice tag;
    const struct image *image;
    broker_id broker;
};

static struct clean_marks marks_of(const struct image *img, const struct kp_broker_registration_request *in)
{
    return (struct clean_marks){kp_tag_get(&in->unknown_tags, KP_TAG_CLEAN_MARKS), img, in->broker_id};
}

// A disk that could not be opened for a whole run of its broker keeps the clean mark of the run before. It
// has lost nothing, so its mark is compared with the last registration that had it.
static bool is_outdated(const struct clean_marks *m, struct uuid dir, broker_epoch epoch,
                        broker_epoch previous)
{
    return epoch < previous && epoch < former_dirs_last_epoch(m->image, m->broker, dir, previous);
}

// Whether the directory's clean mark is from before the broker's previous registration. A replica whose
// directory is not known may be in any of them.
static bool is_old_copy(const struct clean_marks *m, struct uuid dir, broker_epoch previous)
{
    struct uuid marked;
    broker_epoch epoch;
    for (struct slice rest = m->tag; kp_tag_next_clean_mark(&rest, &marked, &epoch);) {
        if (epoch >= 0 && (uuid_is_reserved(dir) || uuid_equal(marked, dir)) &&
            is_outdated(m, marked, epoch, previous))
            return true;
    }
    return false;
}

// Whether the directory is online, but not known to hold all that registration `previous` wrote. A replica
// whose directory is not known may lack records if all directories do. One that was absent does not count
// then, since the replica may have been created meanwhile.
static bool may_lack_records(const struct clean_marks *m, struct uuid dir, broker_epoch previous)
{
    struct uuid marked;
    broker_epoch epoch;
    bool online = false;
    for (struct slice rest = m->tag; kp_tag_next_clean_mark(&rest, &marked, &epoch);) {
        if (!uuid_is_reserved(dir) && !uuid_equal(marked, dir))
            continue;
        bool is_current = uuid_is_reserved(dir) ? epoch >= previous : !is_outdated(m, dir, epoch, previous);
        if (epoch >= 0 && is_current)
            return false;
        online = true;
    }
    return online;
}

bool broker_was_never_unfenced(const struct image_broker *b)
{
    return b->fenced && (b->fence_reason == FENCE_NONE || b->fence_reason == FENCE_RESTARTED);
}

// The oldest registration whose clean mark proves a directory complete. One that was never unfenced has
// acknowledged nothing, but what the one before it had not flushed may have gone with it.
static broker_epoch last_writer_of(const struct image_broker *old)
{
    return old && !broker_was_never_unfenced(old) ? old->epoch : 0;
}

bool predecessor_shares_dirs(const struct kp_broker_registration_request *in, const struct image_broker *old)
{
    for (int32_t i = 0; i < in->log_dirs_count; i++)
        for (int32_t k = 0; k < old->log_dirs_count; k++)
            if (uuid_equal(in->log_dirs[i], old->log_dirs[k]))
                return true;
    return false;
}

// A process that was stopped while it registered may not have learned its epoch, and hands on the one before.
bool predecessor_left_all_records(const struct image *img, const struct kp_broker_registration_request *in,
                                  const struct image_broker *old)
{
    if (in->previous_broker_epoch == old->epoch)
        return true;
    const struct clean_marks marks = marks_of(img, in);
    return in->previous_broker_epoch >= 0 && in->previous_broker_epoch < old->epoch &&
           broker_was_never_unfenced(old) && !slice_is_null(marks.tag) &&
           !is_old_copy(&marks, UUID_ZERO, old->epoch);
}

static bool has_other_dirs(const struct kp_broker_registration_request *in, const struct image_broker *old)
{
    return old && old->log_dirs_count > 0 && !predecessor_shares_dirs(in, old);
}

// A broker that returns without proof for all of its logs.
struct crash {
    struct controller *c;
    broker_id broker;
    const struct image_broker *old; // NULL none
    broker_epoch previous;          // its epoch; 0 none
    struct clean_marks marks;
    struct hmap flagged; // the keys of the logs with a valid durability flag
};

struct log_key {
    struct uuid topic;
    partition_id index;
};

// A durability flag of an earlier registration is that of an older copy of the disk.
static void take_flags(struct crash *x, const struct kp_broker_registration_request *in)
{
    struct slice rest = kp_tag_get(&in->unknown_tags, KP_TAG_SYNCED_LOGS);
    if (!x->old || has_other_dirs(in, x->old))
        return;
    for (struct kp_synced_log log; kp_tag_next_synced_log(&rest, &log);) {
        struct log_key key = {log.topic_id, log.partition};
        if (log.flag_epoch >= last_writer_of(x->old))
            (void)controller__seen(&x->flagged, arena_dup_slice(x->c->arena, slice_of(&key, sizeof key)));
    }
}

static bool has_old_copy(const struct crash *x, const struct image_walk *w)
{
    return is_old_copy(&x->marks, partition_directory_of(w->partition, x->broker), x->previous);
}

static bool has_valid_flag(const struct crash *x, const struct image_walk *w)
{
    struct log_key with_files = {topic_id(w->topic), w->index};
    struct log_key without = {log_digest(topic_id(w->topic), w->index, topic_name(w->topic)),
                              LOG_DIGEST_PARTITION};
    return !has_old_copy(x, w) && (hmap_get(&x->flagged, slice_of(&with_files, sizeof with_files)) ||
                                   hmap_get(&x->flagged, slice_of(&without, sizeof without)));
}

// ---- the partitions -------------------------------------------------------------------------------------
static bool walk_next(struct controller *c, enum image_set set, broker_id id, struct image_walk *w,
                      const struct record_list *records)
{
    return records->count + 1 < CONTROLLER_RECORDS_MAX && image_walk_next(c->image, set, id, w);
}

static bool is_heard(struct controller *c, broker_id id)
{
    const struct image_broker *b = image_broker(c->image, id);
    return b && controller_session_of(c->sessions, b->id, b->epoch)->contacted;
}

static void give_up_leaders(struct controller *c, broker_id id, struct record_list *records)
{
    for (struct image_walk w = {0}; walk_next(c, IMAGE_SET_LEADER, id, &w, records);) {
        struct partition_change b;
        partition_change__init(&b, c, w.topic, w.index, w.partition);
        b.removed = id;
        b.election = ELECTION_ONLINE;
        (void)partition_change__finish(&b, records);
    }
}

// Unless another leader is known to run, all replicas may have lost power at once. One that has kept its
// durability flag then stays where it is, so that the partition depends on no broker that has yet to return.
static void retire_replica(const struct crash *x, const struct image_walk *w, struct record_list *records)
{
    broker_id leader = w->partition->leader;
    struct partition_change b;
    partition_change__init(&b, x->c, w->topic, w->index, w->partition);
    if (!has_valid_flag(x, w)) {
        partition_change__retire(&b, x->broker, true);
    } else if (leader != x->broker && is_heard(x->c, leader)) {
        partition_change__retire(&b, x->broker, false);
    } else {
        b.removed = x->broker;
        b.election = ELECTION_ONLINE;
        b.deposes = best_log_check_flags(&b, records);
    }
    (void)partition_change__finish(&b, records);
    if (!b.deposes && broker_list_has(BROKER_LIST(&b, elr), x->broker) &&
        !log_is_unconfirmed(x->c->image, w->topic, w->index, x->broker))
        log_mark_unconfirmed(records, w->topic, w->index, x->broker, true);
}

static void retire_replicas(const struct crash *x, struct record_list *records)
{
    for (struct image_walk w = {0}; walk_next(x->c, IMAGE_SET_ISR, x->broker, &w, records);)
        retire_replica(x, &w, records);
    if (!controller__elr_enabled(x->c->image))
        return;
    for (struct image_walk w = {0}; walk_next(x->c, IMAGE_SET_ELR, x->broker, &w, records);)
        if (!partition_in_isr(w.partition, x->broker))
            retire_replica(x, &w, records);
}

// Marks the logs that may not be whole, where the broker was the last to lead.
static void mark_logs(const struct crash *x, struct record_list *records)
{
    for (struct image_walk w = {0}; walk_next(x->c, IMAGE_SET_LEADER, LEADER_NONE, &w, records);) {
        const struct image_partition *p = w.partition;
        bool in_isr = partition_in_isr(p, x->broker);
        if (p->replicas_count == 1 || !(in_isr || broker_list_has(PARTITION_LIST(p, last_elr), x->broker)))
            continue;
        enum log_mark mark = in_isr && !has_valid_flag(x, &w) ? LOG_MARK_UNCLEAN : LOG_MARK_NONE;
        if (has_old_copy(x, &w))
            mark = LOG_MARK_LOST;
        if (mark > log_mark_of(x->c->image, w.topic, w.index, x->broker))
            log_mark_set(records, w.topic, w.index, x->broker, mark, p->epoch);
    }
}

// An only replica has no rival, so no election finds what it may have lost. If its broker was seen to stop in
// order, a durability flag on a disk that knows nothing of that stop may be that of a snapshot, and leaves a
// possible loss.
static void note_only_replicas(const struct crash *x, const struct kp_broker_registration_request *in,
                               struct record_list *records)
{
    bool may_be_snapshot = x->old && x->old->fence_reason == FENCE_SHUTDOWN &&
                           !kp_tag_has(&in->unknown_tags, KP_TAG_HAD_BEGUN_STOP);
    for (struct image_walk w = {0}; walk_next(x->c, IMAGE_SET_REPLICA, x->broker, &w, records);) {
        struct uuid dir = partition_directory_of(w.partition, x->broker);
        if (w.partition->replicas_count > 1 || !may_lack_records(&x->marks, dir, last_writer_of(x->old)) ||
            (has_valid_flag(x, &w) && !may_be_snapshot))
            continue;
        struct record_loss loss = controller__loss(
            w.topic, w.index, has_old_copy(x, &w) ? LOSS_LOG_LOST : LOSS_UNCLEAN_SHUTDOWN, x->broker);
        struct record_loss noted; // by an earlier attempt, whose batch was full
        if (!loss_find(x->c->image, loss.topic_id, loss.partition, loss.cause, &noted) ||
            noted.id < x->previous)
            controller__note_loss(x->c, loss, records);
    }
}

// If this controller never heard from a process that has kept all records, the whole cluster may have died at
// once. It then stays in its ISRs, as in retire_replica.
void predecessor_retire(struct controller *c, const struct kp_broker_registration_request *in,
                        const struct image_broker *old, struct record_list *records)
{
    bool clean = old && (predecessor_shares_dirs(in, old) ? predecessor_left_all_records(c->image, in, old)
                                                          : in->previous_broker_epoch == old->epoch);
    struct crash x = {.c = c,
                      .broker = in->broker_id,
                      .old = old,
                      .previous = old ? old->epoch : 0,
                      .marks = marks_of(c->image, in)};
    hmap_init_for_peers(&x.flagged, HMAP_SLICE);
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    if (!clean) {
        take_flags(&x, in);
        retire_replicas(&x, records);
    } else if (!old->fenced && !is_heard(c, old->id)) {
        give_up_leaders(c, old->id, records);
    } else {
        controller__remove_from_isrs(c, old->id, false, records);
    }
    if (has_other_dirs(in, old)) {
        controller__staged(c, &stage, records);
        controller__lose_unassigned(c, in->broker_id, records);
    }
    if (!clean &&
        !slice_is_null(x.marks.tag)) { // also after an unregistration, which leaves a last ISR member
        controller__staged(c, &stage, records);
        mark_logs(&x, records);
        if (in->previous_broker_epoch < x.previous)
            note_only_replicas(&x, in, records);
    }
    controller__stage_end(c, &stage);
    hmap_fini(&x.flagged);
}
