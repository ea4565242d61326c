// SPDX-License-Identifier: Apache-2.0
// Works out which committed records a fault has taken, by looking at the disk that it has left.
//
// With one replica a loss is entered at the fault. With several the fault only damages a replica
// (replica_set.h), and the loss is entered when that one is elected.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/tier_heads.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger_priv.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"

static const struct image *committed_image(const struct sim_ledger *l)
{
    return sim_reference_image(sim_checks_reference(l->sim->checks));
}

// ---- entering a loss --------------------------------------------------------------------------------------
static log_offset agrees_until(struct sim_ledger *l, const struct ledger_partition *p,
                               const struct sim_node *n, bool skips_rot)
{
    struct remote_head head;
    (void)tier_head_of(committed_image(l), p->topic_id, p->partition, &head);

    return disk_log_agrees_until(n, p, head.end, sim_topic_is_compacted(l->sim, p->topic), skips_rot);
}

log_offset sim_ledger_first_lacking(struct sim_ledger *l, const struct ledger_partition *p,
                                    const struct sim_node *n)
{
    return agrees_until(l, p, n, false);
}

bool sim_ledger_has_kept_end(struct sim_ledger *l, const struct ledger_partition *p, const struct sim_node *n)
{
    return agrees_until(l, p, n, true) >= p->committed;
}

bool ledger__is_copy(const struct sim_ledger *l, const struct ledger_partition *p)
{
    struct mirror_pair pair;
    return l->sim->mirror && mirror_pair_named(l->sim, p->topic, p->partition, &pair) && pair.copy == p &&
           pair.state.mode == MIRROR_MODE_COPY;
}

// A tail that waits for its cut is none of the other site's records.
static log_offset committed_without_tail(struct sim *s, const struct ledger_partition *p)
{
    struct mirror_pair pair;
    bool awaits_cut = s->mirror && mirror_pair_named(s, p->topic, p->partition, &pair) && pair.copy == p &&
                      pair.state.cut_epoch >= 0 && !pair.state.cut_done;
    return awaits_cut && pair.state.cut_offset < p->committed ? pair.state.cut_offset : p->committed;
}

// That site keeps what it has now, and can no longer count on this one for what it has lost itself.
static void compare_with_other_site(struct sim_ledger *l, const struct ledger_partition *p,
                                    struct ledger_loss *loss)
{
    struct sim *peer = l->sim->peer;
    const struct image_topic *t = peer ? image_topic_named(sim_committed(peer), slice_str(p->topic)) : NULL;
    const struct ledger_partition *other =
        t ? sim_ledger_find(sim_checks_ledger(peer->checks), topic_id(t), p->partition) : NULL;
    if (!other)
        return;
    if (ledger__is_copy(l, p))
        loss->kept_to = INT64_MAX;
    else if (committed_without_tail(peer, other) > loss->from)
        loss->kept_to = committed_without_tail(peer, other);
    bool takes_records = loss->why == EXCUSE_NONE || loss->from < p->committed;
    for (struct ledger_loss *earlier = other->losses; earlier && takes_records; earlier = earlier->next)
        if (earlier->kept_to > loss->from)
            earlier->kept_to = loss->from > earlier->from ? loss->from : earlier->from;
}

static struct ledger_loss *add_loss(struct sim_ledger *l, struct ledger_partition *p, struct ledger_loss loss)
{
    loss.at_ms = loss.until_ms = loss.served_until_ms = ledger__now_ms(l);
    loss.missing_from = loss.kept_to = loss.from;
    compare_with_other_site(l, p, &loss);
    loss.to = p->committed > loss.from ? p->committed : loss.from;
    loss.since_ms = loss.from < p->committed ? p->commits[loss.from].at_ms : loss.at_ms;
    struct ledger_loss **at = &p->losses;
    while (*at)
        at = &(*at)->next;
    *at = malloc(sizeof **at);
    MUST(*at != NULL);
    **at = loss;
    l->has_losses |= loss.epoch > 0;
    if (loss.why != EXCUSE_NONE && loss.from < loss.to)
        sim_trace(l->sim, "loss", "%s-%d may have lost offsets %lld to %lld: %s", p->topic, p->partition,
                  (long long)loss.from, (long long)loss.to - 1, excuse_table[loss.why].name);
    return *at;
}

// An older disk brings back what was there before an earlier cut, in its epochs: they tell no order any more.
static void forget_epochs(struct ledger_partition *p, log_offset from)
{
    p->cuts_count = 0;
    for (size_t i = (size_t)from; i < p->count; i++)
        p->slots[i].epoch = -1;
}

// A power cut can tear a segment that is uploaded and spare a later one that is not. Recovery knows nothing
// of the tier and ends the log at the tear, so only what the store has is still promised.
static log_offset first_lacking_after_recovery(struct sim_ledger *l, const struct ledger_partition *p,
                                               const struct sim_node *n)
{
    struct remote_head head;
    (void)tier_head_of(committed_image(l), p->topic_id, p->partition, &head);
    bool is_torn_below_remote_end =
        head.end > 0 && disk_log_agrees_until(n, p, disk_log_start(n, p), false, false) < head.end;
    return is_torn_below_remote_end ? head.end : sim_ledger_first_lacking(l, p, n);
}

// `n` is NULL for a disk that was taken away.
static log_offset first_lost(struct sim_ledger *l, const struct ledger_partition *p, const struct sim_node *n,
                             enum excuse why)
{
    if (n && why == EXCUSE_ONLY_REPLICA_UNSYNCED)
        return first_lacking_after_recovery(l, p, n);
    return n ? sim_ledger_first_lacking(l, p, n) : 0;
}

static void lose_end(struct sim_ledger *l, struct ledger_partition *p, const struct sim_node *n,
                     struct ledger_loss loss)
{
    if (!sim_excuse_is_allowed(l->sim, loss.why))
        return;
    log_offset lacks = first_lost(l, p, n, loss.why);
    loss.from = lacks < p->committed ? lacks : p->committed;
    (void)add_loss(l, p, loss);
    p->committed = loss.from;
    p->promised = p->promised < loss.from ? p->promised : loss.from;
    if (loss.untraceable || loss.epoch > 0) // as in Kafka, a power loss may undo a truncation
        forget_epochs(p, loss.from);
}

void sim_ledger_elected(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                        enum replica_damage damage, bool untraceable)
{
    if (damage != DAMAGE_NONE)
        lose_end(l, p, sim_broker(l->sim, p->replicas.leader),
                 (struct ledger_loss){.why = damage >= DAMAGE_OLD_DISK ? EXCUSE_LEADER_LACKS
                                                                       : EXCUSE_REPLICAS_UNSYNCED,
                                      .epoch = epoch,
                                      .untraceable = untraceable});
}

const struct ledger_loss *sim_ledger_cut(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                                         log_offset from)
{
    const struct ledger_loss *cut = add_loss(l, p, (struct ledger_loss){.from = from, .epoch = epoch});
    p->committed = from < p->committed ? from : p->committed;
    return cut;
}

// ---- asking -----------------------------------------------------------------------------------------------
static bool covers(const struct ledger_loss *loss, log_offset offset, const struct ledger_slot *slot)
{
    bool synced = (slot->flags & (SLOT_ACKED | SLOT_FLUSHED)) == (SLOT_ACKED | SLOT_FLUSHED);
    return loss->why != EXCUSE_NONE && offset >= loss->from && loss->at_ms >= slot->since_ms &&
           (!synced || ledger_loss_takes_synced(loss));
}

enum excuse sim_ledger_excuse(const struct ledger_partition *p, log_offset offset,
                              const struct ledger_slot *slot)
{
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
        if (covers(loss, offset, slot))
            return loss->why;
    return EXCUSE_NONE;
}

const struct ledger_loss *sim_ledger_loss_since(const struct ledger_partition *p, log_offset offset,
                                                uint64_t ms)
{
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (loss->why != EXCUSE_NONE && loss->from <= offset && loss->until_ms >= ms)
            return loss;
    return NULL;
}

const struct ledger_loss *sim_ledger_loss_during(const struct ledger_partition *p, uint64_t from_ms,
                                                 uint64_t to_ms)
{
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (ledger_loss_took_records(loss) && loss->since_ms <= to_ms && loss->until_ms >= from_ms)
            return loss;
    return NULL;
}

const struct ledger_loss *sim_ledger_topic_loss_during(struct sim_ledger *l, const char *topic,
                                                       uint64_t from_ms, uint64_t to_ms)
{
    const struct ledger_loss *loss = NULL;
    for (size_t i = 0; l->has_losses && !loss && i < l->count; i++)
        if (l->list[i]->losses && strcmp(l->list[i]->topic, topic) == 0)
            loss = sim_ledger_loss_during(l->list[i], from_ms, to_ms);
    return loss;
}

log_offset sim_ledger_lost_from(const struct ledger_partition *p, uint64_t since_ms)
{
    log_offset from = INT64_MAX;
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (ledger_loss_took_records(loss) && loss->until_ms >= since_ms && loss->from < from)
            from = loss->from;
    return from;
}

log_offset sim_ledger_cut_from(const struct ledger_partition *p, uint64_t since_ms)
{
    log_offset from = INT64_MAX;
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (loss->why == EXCUSE_NONE && loss->at_ms >= since_ms && loss->from < from)
            from = loss->from;
    return from;
}

const struct ledger_loss *sim_ledger_outdated_by(const struct ledger_partition *p, const struct sim_note *n)
{
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next) {
        // A mirror's cut may give new epochs to all that is below it.
        bool reaches =
            n->offset + n->count > loss->from || (loss->why == EXCUSE_NONE && n->kind == NOTE_READ);
        if (loss->epoch > 0 && n->asked_epoch < loss->epoch && reaches)
            return loss;
    }
    return NULL;
}

void sim_ledger_must_list(struct ledger_partition *p, const struct ledger_loss *loss, uint64_t since_ms)
{
    uint64_t *newest = loss->untraceable ? &p->untraceable_ms : &p->lost_ms;
    if (since_ms > *newest)
        *newest = since_ms;
}

// Elections are listed, a power cut needs no report, and nothing on an older disk tells that it is one.
static bool needs_report(const struct ledger_partition *p, const struct ledger_loss *loss)
{
    return loss->epoch == 0 && ledger_loss_takes_synced(loss) && !loss->untraceable &&
           p->told_ms < loss->at_ms;
}

void sim_ledger_is_gone(struct sim_ledger *l, struct ledger_partition *p, log_offset offset)
{
    const struct ledger_slot *slot = &p->slots[offset];
    const struct ledger_loss *known = NULL;
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
        if (covers(loss, offset, slot) && !needs_report(p, loss) && !(known && known->untraceable))
            known = loss;
    if (!known)
        sim_fail(
            l->sim, "loss-is-reported",
            "%s-%d: client %d's number %llu, which was %s, is gone since its disk was changed, and no line "
            "of the broker's log said so",
            p->topic, p->partition, slot->client, (unsigned long long)slot->number,
            slot->flags & SLOT_ACKED ? "acknowledged" : "read");
    // A topic that flushes serves a record while its sync is under way, and has promised nothing yet.
    if ((slot->flags & SLOT_ACKED) || !plan_topic_is_flushed(l->sim->plan, p->topic))
        sim_ledger_must_list(p, known, slot->since_ms);
}

// ---- faults -----------------------------------------------------------------------------------------------
// Does this broker hold it, as far as is known? A log may be written before its topic is seen here.
static bool may_hold(const struct sim_ledger *l, const struct ledger_partition *p, const struct sim_node *n)
{
    const struct image_partition *ip = image_partition(committed_image(l), p->topic_id, p->partition);
    return n && (n->roles & SIM_BROKER) && (!ip || partition_has_replica(ip, n->id));
}

// The name of this partition, and not of one whose number goes on.
bool sim_ledger_is_named(const struct ledger_partition *p, const char *text)
{
    char name[64];
    int len = snprintf(name, sizeof name, "%s-%d", p->topic, p->partition);
    for (const char *at = text; (at = strstr(at, name)) != NULL; at++)
        if (at[len] < '0' || at[len] > '9')
            return true;
    return false;
}

// Where the controllers never came to know the log's directory, an empty disk does not tell that it had one.
static bool is_untraceable(const struct sim_ledger *l, const struct ledger_partition *p,
                           const struct sim_note *n)
{
    const struct image_partition *ip = image_partition(committed_image(l), p->topic_id, p->partition);
    return n->cause == CAUSE_RESTORED || !ip || uuid_is_reserved(partition_directory_of(ip, n->node->id));
}

static void lose_unsynced(struct sim_ledger *l, const struct sim_note *n)
{
    bool runs = n->kind == NOTE_FAULT && n->node->running && !n->node->stopping;
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        if (!may_hold(l, p, n->node))
            continue;
        bool is_unused = p->committed == 0 && p->sent.count == 0;       // so it has nothing to lose
        if (!plan_is_replicated(l->sim->plan) && n->kind != NOTE_FAULT) // the node's end follows that note
            lose_end(l, p, n->node, (struct ledger_loss){.why = EXCUSE_ONLY_REPLICA_UNSYNCED});
        else if (plan_is_replicated(l->sim->plan) && !is_unused &&
                 !(l->sim->plan->syncs && sim_topic_syncs(l->sim, p->topic)))
            replica_set_damage(&p->replicas, committed_image(l), n->node->id,
                               runs ? DAMAGE_UNFLUSHED : DAMAGE_POSSIBLE);
    }
}

static void lose_disk(struct sim_ledger *l, struct ledger_partition *p, const struct sim_note *n)
{
    bool untraceable = is_untraceable(l, p, n);
    if (!plan_is_replicated(l->sim->plan)) {
        // The last reader names a partition whose machine is gone for good. Its disk may be intact.
        lose_end(l, p, n->topic && n->cause == CAUSE_WIPED ? NULL : n->node,
                 (struct ledger_loss){.why = EXCUSE_ONLY_DISK_LOST, .untraceable = untraceable});
        p->rots_from = n->cause == CAUSE_WIPED ? INT64_MAX : p->rotted_from;
        return;
    }
    if (n->cause == CAUSE_RESTORED)
        replica_set_restore(&p->replicas, n->node->id);
    replica_set_damage(&p->replicas, committed_image(l), n->node->id,
                       untraceable ? DAMAGE_OLD_DISK : DAMAGE_WIPED);
}

// The log may be cut at wrong bytes long after they were read, or end there for a reader.
static void rot(struct sim_ledger *l, struct ledger_partition *p, log_offset from)
{
    const struct ledger_loss *last = p->losses;
    while (last && last->next)
        last = last->next;
    bool is_known = last && last->why == EXCUSE_ONLY_DISK_ROTS && last->from <= from &&
                    last->to >= p->committed && last->at_ms + LEDGER_DOUBT_MS / 100 > ledger__now_ms(l);
    if (!is_known && sim_excuse_is_allowed(l->sim, EXCUSE_ONLY_DISK_ROTS))
        (void)add_loss(l, p, (struct ledger_loss){.why = EXCUSE_ONLY_DISK_ROTS, .from = from});
}

// A file of one log concerns it from that segment on, and a file of the log directory all logs there.
static void read_wrong(struct sim_ledger *l, const struct sim_note *n)
{
    const char *name = strrchr(n->text, '/') + 1;
    bool of_one_log = strchr(n->text + 1, '/') + 1 != name;
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        if (!may_hold(l, p, n->node) || (of_one_log && !sim_ledger_is_named(p, n->text)))
            continue;
        log_offset from = strstr(name, ".snapshot") ? 0 : strtoll(name, NULL, 10);
        p->rots_from = from < p->rots_from ? from : p->rots_from;
        p->rotted_from = from < p->rotted_from ? from : p->rotted_from;
        rot(l, p, from);
    }
}

static void disk_changed(struct sim_ledger *l, const struct sim_note *n)
{
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        bool is_meant = !n->topic || (uuid_equal(n->topic_id, p->topic_id) && n->partition == p->partition);
        if (!is_meant || !may_hold(l, p, n->node))
            continue;
        if (n->cause != CAUSE_ROTTED)
            lose_disk(l, p, n);
        else if (n->topic && ledger_has_rotted(p)) // the last reader gets no further
            rot(l, p, n->offset);
    }
}

// The removal of an unfinished write is no report of a loss. Only wrong bytes can make it take a record.
static void removed_unfinished(struct sim_ledger *l, const struct sim_note *n)
{
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        if (ledger_has_rotted(p) && sim_ledger_is_named(p, n->text) && may_hold(l, p, n->node) &&
            sim_excused(l->sim, EXCUSE_LOOKS_UNFINISHED)) {
            rot(l, p, p->rots_from);
            p->told_ms = ledger__now_ms(l);
        }
    }
}

// A line that tells of loss: of a partition by its name, or of a whole directory of a broker that holds it.
static void told(struct sim_ledger *l, const struct sim_note *n)
{
    if (n->error > LOG_LEVEL_WARN || !n->node || !n->text)
        return;
    bool directory = strncmp(n->text, "log: log directory", 18) == 0;
    bool lacks_directory = strstr(n->text, "replica's log directory is missing") != NULL;
    // A start cuts a log at the first damage, and keeps a log aside whose topic id cannot be read.
    bool cuts = strstr(n->text, "truncated a corrupt log") || strstr(n->text, "torn tail") ||
                strstr(n->text, "was set aside");
    if (directory && strstr(n->text, "offline"))
        lose_unsynced(l, n);
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        bool named = sim_ledger_is_named(p, n->text);
        if (named && strstr(n->text, "log is missing"))
            replica_set_report_missing(&p->replicas, n->node->id);
        if (named && (strstr(n->text, "copying the log again") || strstr(n->text, "must be copied again")))
            p->starting_over |= 1U << n->node->id;
        if (!may_hold(l, p, n->node))
            continue;
        if (ledger_has_rotted(p) && ((named && cuts) || lacks_directory))
            rot(l, p, p->rots_from);
        if (directory || named)
            p->told_ms = ledger__now_ms(l);
        if (directory)
            p->damaged_ms = ledger__now_ms(l);
    }
}

void ledger__note_fault(struct sim_ledger *l, const struct sim_note *n)
{
    switch (n->kind) {
    case NOTE_NODE_DOWN:
        // What a failed write or sync did not bring to the disk is gone from the page cache as well.
        if (n->cause != CAUSE_ORDERLY && n->cause != CAUSE_PROCESS)
            lose_unsynced(l, n);
        break;
    case NOTE_FAULT:
        if (n->event && n->event->kind == PLAN_POWER) // also of a machine whose process is down
            lose_unsynced(l, n);
        break;
    case NOTE_DISK_CHANGED:
        disk_changed(l, n);
        break;
    case NOTE_WRONG_READ:
        read_wrong(l, n);
        break;
    case NOTE_LOG:
        if (n->node && n->text && strstr(n->text, "removed an unfinished write"))
            removed_unfinished(l, n);
        told(l, n);
        break;
    default:
        break;
    }
}
