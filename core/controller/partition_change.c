// SPDX-License-Identifier: Apache-2.0
// From what a partition is to what it shall be: its ISR and ELR around an election, a completed reassignment,
// and the record that says so. election.c decides who leads.
//
// Without the ELR, the last member never leaves the ISR, and no whole replica leaves it while the partition
// has no leader. A preferred election, and the end of a move that removes the leader, only name a successor
// (successor.h). The leader's proposal then brings the change.
#include "core/base/broker_list.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/best_log.h"
#include "core/controller/loss/controller_adoptions.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/controller_priv.h"
#include "core/controller/departures.h"
#include "core/controller/election.h"
#include "core/controller/elr.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/predecessor.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"
#include "core/metadata/successor.h"
#include "core/metadata/unclean_epoch.h"

static bool contains(const broker_id *ids, int32_t count, broker_id id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static bool same_list(const broker_id *a, int32_t a_count, const broker_id *b, int32_t b_count)
{
    return a_count == b_count && (a_count == 0 || memcmp(a, b, (size_t)a_count * sizeof *a) == 0);
}

// A list in the arena with room for one more; never NULL, so that an empty list is not null in a record.
static broker_id *list_copy(struct partition_change *b, const broker_id *ids, int32_t count)
{
    broker_id *copy = arena_alloc(b->c->arena, ((size_t)count + 1) * sizeof *copy);
    if (ids && count > 0)
        memcpy(copy, ids, (size_t)count * sizeof *copy);
    return copy;
}

void partition_change__init(struct partition_change *b, struct controller *c, const struct image_topic *t,
                            partition_id index, const struct image_partition *p)
{
    *b = (struct partition_change){.c = c, .topic = t, .p = p, .index = index, .recovery = p->recovery};
    b->removed = b->added = b->candidate = b->takes_over = LEADER_NONE;
    b->successor = partition_successor(p);
    b->zk_epoch_bump = controller__mv(c)->level < METADATA_VERSION_NO_EPOCH_BUMP_ON_SHRINK;
    b->election = controller__unclean_allowed(c, t) ? ELECTION_UNCLEAN : ELECTION_ONLINE;
    b->replicas = list_copy(b, partition_replicas(p), b->replicas_count = p->replicas_count);
    b->isr = list_copy(b, partition_isr(p), b->isr_count = p->isr_count);
    b->elr = list_copy(b, partition_elr(p), b->elr_count = p->elr_count);
    b->last_elr = list_copy(b, partition_last_elr(p), b->last_elr_count = p->last_elr_count);
    b->removing = list_copy(b, partition_removing(p), b->removing_count = p->removing_count);
    b->adding = list_copy(b, partition_adding(p), b->adding_count = p->adding_count);
}

struct partition_change partition_change__view(struct controller *c, const struct image_walk *w,
                                               broker_id removed)
{
    return (struct partition_change){.c = c,
                                     .topic = w->topic,
                                     .p = w->partition,
                                     .index = w->index,
                                     .removed = removed,
                                     .added = LEADER_NONE,
                                     .isr = (broker_id *)(uintptr_t)partition_isr(w->partition),
                                     .isr_count = w->partition->isr_count};
}

void partition_change__set_isr(struct partition_change *b, const broker_id *ids, int32_t count)
{
    b->isr = list_copy(b, ids, count);
    b->isr_count = count;
}

static int32_t list_without(broker_id *ids, int32_t count, broker_id id)
{
    int32_t out = 0;
    for (int32_t i = 0; i < count; i++)
        if (ids[i] != id)
            ids[out++] = ids[i];
    return out;
}

void partition_change__remove_from_isr(struct partition_change *b, broker_id id)
{
    b->isr_count = list_without(b->isr, b->isr_count, id);
}

void partition_change__retire(struct partition_change *b, broker_id id, bool unclean)
{
    b->removed = id;
    b->unclean = &b->removed;
    b->unclean_count = unclean ? 1 : 0;
    partition_change__remove_from_isr(b, id);
}

void partition_change__set_directory(struct partition_change *b, broker_id id, struct uuid dir)
{
    const broker_id *replicas = partition_replicas(b->p);
    if (!b->directories) {
        b->directories = arena_alloc(b->c->arena, b->p->replicas_count * sizeof *b->directories);
        for (int32_t i = 0; i < b->p->replicas_count; i++)
            b->directories[i] = partition_directory_of(b->p, replicas[i]);
    }
    for (int32_t i = 0; i < b->p->replicas_count; i++)
        if (replicas[i] == id)
            b->directories[i] = dir;
}

static struct uuid target_directory(const struct partition_change *b, broker_id id)
{
    for (int32_t i = 0; b->directories && i < b->p->replicas_count; i++)
        if (partition_replicas(b->p)[i] == id)
            return b->directories[i];
    return partition_directory_of(b->p, id);
}

static struct uuid new_directory(const struct partition_change *b, broker_id id)
{
    for (const struct placed_copy *copy = b->copies; copy; copy = copy->next)
        if (copy->broker == id)
            return copy->directory;
    return controller__default_dir(b->c->image, id);
}

bool partition_change__acceptable(const struct partition_change *b, broker_id id)
{
    const struct image_broker *broker = image_broker(b->c->image, id);
    if (!broker || id == b->removed)
        return false;
    struct uuid dir = target_directory(b, id);
    return id == b->added ? image_broker_dir_online(broker, dir) : image_broker_serves(broker, dir);
}

// ---- ELR ----
// What the leader asks for if no replica is eligible. `leader` is the one that leads after this change.
//
// A minimum by factor falls when a change removes replicas, and the leader then commits without the eligible
// ones. It would also rise if a move's new replicas counted, as they do without a leader, and so stop writes
// that succeed without the move. So it goes by the partition as it will be.
//
// For a configured minimum, new replicas count from the change that ends their move. Those that this change
// removes still count, as in Kafka; if all others are in sync, none can be eligible.
static int32_t effective_min_isr(const struct partition_change *b, broker_id leader)
{
    const struct image *img = b->c->image;
    int32_t configured = controller__min_isr(b->c, b->topic);
    if (configured == MIN_ISR_BY_FACTOR)
        return min_isr_effective(configured, b->replicas_count,
                                 min_isr_uncounted(img, leader, b->adding_count, 0));
    int32_t adding = b->adding_count > 0 ? b->p->adding_count : 0;
    return min_isr_effective(configured, b->p->replicas_count,
                             min_isr_uncounted(img, b->p->leader, adding, 0));
}

static void add_once(broker_id *ids, int32_t *count, broker_id id)
{
    if (!contains(ids, *count, id))
        ids[(*count)++] = id;
}

// Those that leave the ISR become eligible, until end_elr finds that the partition goes on without them.
static void populate_elr(struct partition_change *b)
{
    if (!controller__elr_enabled(b->c->image))
        return;
    const broker_id *old_isr = partition_isr(b->p);
    int32_t all = b->elr_count + b->p->isr_count, count = 0;
    broker_id *elr = list_copy(b, NULL, all);
    for (int32_t i = 0; i < all; i++) {
        broker_id id = i < b->elr_count ? b->elr[i] : old_isr[i - b->elr_count];
        if (!contains(b->isr, b->isr_count, id) && !contains(b->unclean, b->unclean_count, id) &&
            contains(b->replicas, b->replicas_count, id))
            add_once(elr, &count, id);
    }
    b->elr = elr;
    b->elr_count = count;
}

// A leader commits with an ISR that reaches the minimum, so all other replicas fall behind.
static void end_elr(struct partition_change *b, broker_id leader)
{
    if (b->elr_count > 0 && b->isr_count >= effective_min_isr(b, leader))
        b->elr_count = 0;
}

// Kafka ends the ELR by the size of the ISR alone. Here a partition can keep an ISR and wait without a
// leader, for a broker to start (predecessor.h) or for a comparison of the logs. Nothing is committed
// meanwhile, and the members may all go again, so the other whole replicas must not be forgotten.
static bool elr_outlasts_wait(const struct partition_change *b)
{
    for (int32_t i = 0; i < b->replicas_count; i++)
        if (contains(b->isr, b->isr_count, b->replicas[i]) && image_broker(b->c->image, b->replicas[i]))
            return elr_ends_at_election(b->c->image);
    return false;
}

// The list of last known eligible replicas holds the leader that a partition without one had last, and
// nothing else: it is the only one that may lead again where ISR and ELR are empty.
static void remember_leader(struct partition_change *b, broker_id leader)
{
    if (leader != LEADER_NONE)
        b->last_elr_count = 0;
    else if (b->last_elr_count == 0 && contains(b->replicas, b->replicas_count, b->p->leader))
        b->last_elr[b->last_elr_count++] = b->p->leader;
    else if (b->last_elr_count == 0 && b->p->leader != LEADER_NONE && b->isr_count > 0)
        b->last_elr[b->last_elr_count++] = b->isr[0]; // a move has just removed the leader
}

// ---- around an election ----
bool partition_change__asks_leader(const struct partition_change *b)
{
    return !cluster_runs_kafka(b->c->image);
}

// A snapshot of a disk may have passed for the whole log of a replica, and would win the next election. So
// only the logs that match the leader's stay in sync. Without the ELR, the partition would then depend on its
// leader alone, and a loss that is only possible does not justify that.
static void apply_comparison(struct partition_change *b, broker_id leader, struct record_list *records)
{
    const struct image *img = b->c->image;
    int32_t in_sync = b->isr_count;
    for (int32_t i = 0; i < b->replicas_count; i++) {
        enum log_standing standing = best_log_standing(b, leader, b->replicas[i]);
        if (standing == LOG_LACKING || (standing == LOG_UNCONFIRMED && controller__elr_enabled(img)))
            partition_change__remove_from_isr(b, b->replicas[i]);
    }
    if (b->isr_count < in_sync)
        populate_elr(b);
    end_elr(b, leader);
    for (int32_t i = b->elr_count - 1; i >= 0; i--) {
        broker_id id = b->elr[i];
        enum log_standing standing = best_log_standing(b, leader, id);
        if (standing == LOG_LACKING)
            b->elr_count = list_without(b->elr, b->elr_count, id);
        else if (standing == LOG_UNCONFIRMED && !log_is_unconfirmed(img, b->topic, b->index, id))
            log_mark_unconfirmed(records, b->topic, b->index, id, true);
    }
}

static void unmark_those_that_leave_elr(const struct partition_change *b, struct record_list *records)
{
    for (int32_t i = 0; i < b->p->elr_count; i++) {
        broker_id id = partition_elr(b->p)[i];
        if (!contains(b->elr, b->elr_count, id) && log_is_unconfirmed(b->c->image, b->topic, b->index, id))
            log_mark_unconfirmed(records, b->topic, b->index, id, false);
    }
}

// Nothing says that the other members of the ISR have the new leader's log, so they join it again by
// fetching.
static void make_only_isr_member(struct partition_change *b, broker_id leader)
{
    b->isr[0] = leader;
    b->isr_count = 1;
}

// The members that a whole leader displaces from the ISR have lost nothing, and stay eligible.
static void replace_isr_by_whole(struct partition_change *b, broker_id leader)
{
    bool displaces = b->isr_count > 0 && !contains(b->isr, b->isr_count, leader);
    make_only_isr_member(b, leader);
    b->elr_count = list_without(b->elr, b->elr_count, leader);
    if (displaces)
        populate_elr(b);
}

// Returns the leader for the record, and appends the loss that it may cause.
static broker_id hold_election(struct partition_change *b, struct record_list *records)
{
    const struct election_result elected = election_decide(b);
    if (elected.outcome == ELECTED_SAME)
        return LEADER_NO_CHANGE;
    if (elected.outcome == ELECTED_NOBODY)
        return LEADER_NONE;
    struct record_loss loss;
    if (election_may_lose(b, elected, &loss))
        controller__note_loss(b->c, loss, records);
    controller__elect_adopted(b, elected.leader, records);
    switch (elected.outcome) {
    case ELECTED_FROM_ELR:
        replace_isr_by_whole(b, elected.leader);
        break;
    case ELECTED_LONGER_LOG:
        b->recovery = RECOVERY_RECOVERING;
        replace_isr_by_whole(b, elected.leader);
        break;
    case ELECTED_LAST_RESORT: // what the others have may no longer be what the new leader has
        b->recovery = RECOVERY_RECOVERING;
        make_only_isr_member(b, elected.leader);
        b->elr_count = 0;
        break;
    default: // the leader is in the ISR
        break;
    }
    return elected.leader;
}

// ---- without the ELR ------------------------------------------------------------------------------------
// The ISR is then all that says which replicas are whole. If brokers restart while a partition has no leader,
// it would shrink to the one that stays away, and the partition would wait for that one. Nothing is committed
// without a leader, so a replica that has lost nothing keeps its place until the next election.
static void keep_in_isr(struct partition_change *b)
{
    if (b->unclean_count > 0 || !contains(b->replicas, b->replicas_count, b->removed))
        return;
    broker_id *isr = list_copy(b, NULL, b->p->isr_count);
    int32_t count = 0;
    for (int32_t i = 0; i < b->p->isr_count; i++) {
        broker_id id = partition_isr(b->p)[i];
        if (id == b->removed || contains(b->isr, b->isr_count, id))
            isr[count++] = id;
    }
    if (count == b->isr_count + 1)
        partition_change__set_isr(b, isr, count);
}

// The new leader's writes would wait for the members that are away. One that is just starting follows soon.
static void drop_absent_from_isr(struct partition_change *b)
{
    for (int32_t i = b->isr_count - 1; i >= 0; i--) {
        const struct image_broker *broker = image_broker(b->c->image, b->isr[i]);
        if (broker && !broker_was_never_unfenced(broker) && !partition_change__acceptable(b, b->isr[i]))
            partition_change__remove_from_isr(b, b->isr[i]);
    }
}

// ---- reassignment ---------------------------------------------------------------------------------------
// Whether the partition relies on a replica that is to go, because the `staying` in-sync ones are too few.
static bool needs_a_removed_replica(const struct partition_change *b, int32_t staying)
{
    bool has_records = staying < b->isr_count;
    for (int32_t i = 0; i < b->removing_count; i++)
        has_records |= contains(b->elr, b->elr_count, b->removing[i]);
    return has_records && staying < min_isr_asked(controller__min_isr(b->c, b->topic),
                                                  b->replicas_count - b->removing_count);
}

// Names a successor among the replicas that stay, if the reassignment removes a leader that can hand over.
static bool awaits_hand_over(struct partition_change *b, const struct partition_change *completed)
{
    broker_id leader = b->takes_over != LEADER_NONE ? b->takes_over : b->p->leader;
    if (b->deposes || !contains(b->removing, b->removing_count, leader) || !election_may_lead(b, leader) ||
        !partition_change__asks_leader(b))
        return false;
    if (!election_may_lead(completed, b->successor))
        b->successor = election_best_candidate(completed);
    return b->successor != LEADER_NONE;
}

// Done when every new target replica is in the ISR and at least one target replica is. All of them must be if
// the number of replicas shrinks, or if a cancellation would take away one that is needed. A new replica has
// just copied and checked every batch. Without one, a replica that stays must have verified its log, or the
// last good copy might go.
static void complete_reassignment(struct partition_change *b)
{
    if (b->removing_count == 0 && b->adding_count == 0)
        return;
    broker_id *isr = list_copy(b, b->isr, b->isr_count),
              *replicas = list_copy(b, b->replicas, b->replicas_count);
    int32_t isr_count = b->isr_count, replicas_count = b->replicas_count;
    for (int32_t i = 0; i < b->removing_count; i++) {
        isr_count = list_without(isr, isr_count, b->removing[i]);
        replicas_count = list_without(replicas, replicas_count, b->removing[i]);
    }
    if (isr_count == 0 || replicas_count == 0)
        return;
    // Without ELR the last member stays in the ISR even if it may have lost records.
    if (log_mark_of(b->c->image, b->topic, b->index, isr[0]) != LOG_MARK_NONE)
        return;
    bool copies = broker_list_missing(BROKER_LIST(b, adding), BROKER_LIST(b, removing)) > 0;
    bool needs_all =
        b->adding_count < b->removing_count || (!copies && needs_a_removed_replica(b, isr_count));
    for (int32_t i = 0; i < replicas_count; i++)
        if (!contains(isr, isr_count, replicas[i]) &&
            (needs_all || contains(b->adding, b->adding_count, replicas[i])))
            return;
    if (!copies && !b->intact && !cluster_runs_kafka(b->c->image))
        return;
    struct partition_change completed = *b;
    completed.isr = isr;
    completed.isr_count = isr_count;
    completed.replicas = replicas;
    completed.replicas_count = replicas_count;
    completed.removing_count = completed.adding_count = 0;
    if (!awaits_hand_over(b, &completed))
        *b = completed;
}

static bool lost_a_replica(const struct partition_change *b)
{
    const broker_id *old = partition_replicas(b->p);
    for (int32_t i = 0; i < b->p->replicas_count; i++)
        if (!contains(b->replicas, b->replicas_count, old[i]))
            return true;
    return false;
}

static bool lost_an_isr_member(const struct partition_change *b)
{
    const broker_id *old = partition_isr(b->p);
    for (int32_t i = 0; i < b->p->isr_count; i++)
        if (!contains(b->isr, b->isr_count, old[i]))
            return true;
    return false;
}

// ---- the record ----
// Directories go into the record where they were set or where the list of replicas changes.
static void write_directories(struct partition_change *b, struct kp_partition_change_record *r,
                              bool replicas_changed)
{
    if (controller__mv(b->c)->partition_change < 1 || (!b->directories && !replicas_changed))
        return;
    struct uuid *dirs = arena_alloc(b->c->arena, (size_t)b->replicas_count * sizeof *dirs);
    bool differ = replicas_changed;
    for (int32_t i = 0; i < b->replicas_count; i++) {
        broker_id id = b->replicas[i];
        bool old = partition_has_replica(b->p, id);
        dirs[i] = old ? target_directory(b, id) : new_directory(b, id);
        differ = differ || !uuid_equal(dirs[i], partition_directory_of(b->p, id));
    }
    if (!differ)
        return;
    r->directories = dirs;
    r->directories_count = b->replicas_count;
}

static void write_lists(struct partition_change *b, struct kp_partition_change_record *r)
{
    const struct image_partition *p = b->p;
    bool elr = controller__elr_enabled(b->c->image);
    if ((b->isr_count > 0 || elr) && !same_list(b->isr, b->isr_count, partition_isr(p), p->isr_count)) {
        r->isr = b->isr;
        r->isr_count = b->isr_count;
    }
    bool replicas = !same_list(b->replicas, b->replicas_count, partition_replicas(p), p->replicas_count);
    if (replicas) {
        r->replicas = b->replicas;
        r->replicas_count = b->replicas_count;
    }
    if (!same_list(b->removing, b->removing_count, partition_removing(p), p->removing_count)) {
        r->removing_replicas = b->removing;
        r->removing_replicas_count = b->removing_count;
    }
    if (!same_list(b->adding, b->adding_count, partition_adding(p), p->adding_count)) {
        r->adding_replicas = b->adding;
        r->adding_replicas_count = b->adding_count;
    }
    if (!elr && controller__mv(b->c)->level >= METADATA_VERSION_ELR)
        b->elr_count = 0; // left over from before the feature was turned off
    if (!same_list(b->elr, b->elr_count, partition_elr(p), p->elr_count)) {
        r->eligible_leader_replicas = b->elr;
        r->eligible_leader_replicas_count = b->elr_count;
    }
    if (elr && r->leader != LEADER_NO_CHANGE)
        remember_leader(b, r->leader);
    if (elr && !same_list(b->last_elr, b->last_elr_count, partition_last_elr(p), p->last_elr_count)) {
        r->last_known_elr = b->last_elr;
        r->last_known_elr_count = b->last_elr_count;
    }
    if (b->recovery != p->recovery)
        r->leader_recovery_state = b->recovery;
    write_directories(b, r, replicas);
}

// A request to hand over ends with the leader that it was made to, and when the successor may not lead. Only
// a leader that a reassignment is to remove gets one with its election. True: the record changes it.
static bool write_successor(struct partition_change *b, struct kp_partition_change_record *r,
                            broker_id elected)
{
    broker_id leader = elected == LEADER_NO_CHANGE ? b->p->leader : elected;
    bool stays = leader == b->p->leader;
    if (b->successor == leader || !election_may_lead(b, b->successor) ||
        !(stays || contains(b->removing, b->removing_count, leader)))
        b->successor = LEADER_NONE;
    if (b->successor == (stays ? partition_successor(b->p) : LEADER_NONE))
        return false;
    successor_add(&r->unknown_tags, b->successor, b->c->arena);
    return true;
}

// Nobody checks a single replica for losses, so it may lack records when it gets its first follower.
static bool may_lack_records(const struct partition_change *b, broker_id leader)
{
    if (b->p->replicas_count == 1)
        return b->replicas_count > 1;
    return leader >= 0 && leader != b->p->leader &&
           (b->recovery == RECOVERY_RECOVERING ||
            log_mark_of(b->c->image, b->topic, b->index, leader) != LOG_MARK_NONE);
}

// The cancellation of a move may put a replica there that was out of sync. Its election then looks clean.
static bool replaces_isr(const struct partition_change *b)
{
    return b->isr_count == 1 && !partition_in_isr(b->p, b->isr[0]) &&
           !broker_list_has(PARTITION_LIST(b->p, elr), b->isr[0]);
}

struct kp_partition_change_record *partition_change__add_record(struct controller *c,
                                                                const struct image_topic *t,
                                                                partition_id index,
                                                                struct record_list *records)
{
    struct metadata_record *m =
        record_list_add(records, METADATA_PARTITION_CHANGE, controller__mv(c)->partition_change);
    m->body.partition_change.topic_id = topic_id(t);
    m->body.partition_change.partition_id = index;
    return &m->body.partition_change;
}

// Apache Kafka does not tell of all that it has lost.
void partition_change__set_leader(struct controller *c, struct kp_partition_change_record *r,
                                  broker_id leader)
{
    r->leader = leader;
    if (leader == LEADER_NO_CHANGE || !autopilot_keeps_notes(c->image))
        return;
    const struct image_broker *b = image_broker(c->image, leader);
    if (!b || !broker_runs_kafka(b))
        kp_tag_add_flag(&r->unknown_tags, KP_TAG_CLEAN_ELECTION, c->arena);
}

// Brings the ISR and the ELR in line with the outcome of the election.
static void settle_lists(struct partition_change *b, broker_id leader, struct record_list *records)
{
    bool elr = controller__elr_enabled(b->c->image), was_led = b->p->leader != LEADER_NONE;
    if (leader >= 0) {
        if (!elr && !was_led)
            drop_absent_from_isr(b);
        apply_comparison(b, leader, records);
    } else if (leader == LEADER_NO_CHANGE && was_led) {
        end_elr(b, b->p->leader);
    } else if (!elr) {
        keep_in_isr(b);
    } else if (!elr_outlasts_wait(b)) {
        end_elr(b, b->p->leader);
    }
}

bool partition_change__finish(struct partition_change *b, struct record_list *records)
{
    uint32_t before = records->count;
    departures_leave_isr(b);
    complete_reassignment(b);
    populate_elr(b);
    broker_id leader = hold_election(b, records);
    settle_lists(b, leader, records);
    unmark_those_that_leave_elr(b, records);
    struct kp_partition_change_record *r = partition_change__add_record(b->c, b->topic, b->index, records);
    bool bump = lost_a_replica(b) || (b->zk_epoch_bump && lost_an_isr_member(b) && b->isr_count > 0);
    // A new leader epoch would void the marks of lost logs.
    if (leader == LEADER_NO_CHANGE && bump && !log_marks_exist(b->c->image, b->topic, b->index))
        leader = b->p->leader;
    bool asks = write_successor(b, r, leader);
    partition_change__set_leader(b->c, r, leader);
    write_lists(b, r);
    bool replaced = replaces_isr(b);
    // A comparison of logs needs the epoch of an unclean election. Only the autopilot needs the other cases.
    bool is_noted = autopilot_keeps_notes(b->c->image) || b->p->replicas_count > 1;
    if ((replaced || may_lack_records(b, r->leader)) && is_noted)
        unclean_epoch_add(&r->unknown_tags, b->p->epoch + (replaced || r->leader != LEADER_NO_CHANGE),
                          b->c->arena);
    bool changes = asks || r->leader != LEADER_NO_CHANGE || r->isr || r->replicas || r->removing_replicas ||
                   r->adding_replicas || r->eligible_leader_replicas || r->last_known_elr || r->directories ||
                   r->leader_recovery_state != -1;
    if (!changes)
        record_list_cut(records, before);
    return changes;
}
