// SPDX-License-Identifier: Apache-2.0
// Creates the topic of an undo, and follows the reports of its keepers.
#include "core/controller/undo/topic_undo.h"

#include "core/controller/default_factor.h"
#include "core/controller/moves/drain.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/removal.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/losses.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/security/authorize.h"
#include "core/security/topic_readers.h"
#include "core/metadata/cleanup_hold.h"

#define MISSING_NAMED_MAX 10 // partitions in one text
#define DELETION_BY_NAME 5   // a version of DeleteTopics

// ---- the beginning ----------------------------------------------------------------------------------------
// Without the right to read the old topic, an undo would be a way to read it under another name.
static struct refusal check_rights(struct controller *c, const struct event *e, struct slice name)
{
    if (c->caller && !authorize(c->caller, ACL_READ, ACL_TOPIC, e->subject))
        return controller__refuse(c, KE_TOPIC_AUTHORIZATION_FAILED, "This undo needs READ on topic '%.*s'.",
                                  SLICE_ARG(e->subject));
    if (c->caller && !authorize_topic_creation(c->caller, name))
        return controller__refuse(c, KE_TOPIC_AUTHORIZATION_FAILED,
                                  "This undo needs CREATE on the new topic or on the cluster.");
    return NO_REFUSAL;
}

static struct refusal check_name(struct controller *c, struct slice name)
{
    if (image_topic_named(c->image, name))
        return controller__refuse(c, KE_TOPIC_ALREADY_EXISTS,
                                  "Another topic has the name '%.*s' now. Choose a free one with --as NAME.",
                                  SLICE_ARG(name));
    if (topic_name_is_internal(name))
        return controller__refuse(c, KE_INVALID_TOPIC_EXCEPTION, "'%.*s' is the name of an internal topic.",
                                  SLICE_ARG(name));
    return controller__check_topic_name(c, name);
}

static const char *readers_beyond(struct controller *c, struct slice open, struct slice closed)
{
    if (!c->caller || !c->caller->authorizer || slice_equal(open, closed))
        return NULL;
    return topic_readers_beyond(c->caller->authorizer, c->image, open, closed, c->arena);
}

struct refusal topic_undo_check(struct controller *c, const struct event *e, struct slice name)
{
    struct refusal no = check_rights(c, e, name);
    no = no.code == KE_NONE ? check_name(c, name) : no;
    const char *who = no.code == KE_NONE ? readers_beyond(c, name, e->subject) : NULL;
    if (!who)
        return no;
    return controller__refuse(
        c, KE_POLICY_VIOLATION,
        "The ACLs would let %s read '%.*s', but not '%.*s'. Give that name the ACLs of the "
        "old one with 'kraft-admin acls add', or choose another with --as NAME.",
        who, SLICE_ARG(name), SLICE_ARG(e->subject));
}

const char *topic_undo_lost_readers(struct controller *c, const struct event *e, struct slice name)
{
    const char *who = readers_beyond(c, e->subject, name);
    if (who && !authorize_quiet(c->caller, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        who = "some of its readers";
    return who ? arena_printf(c->arena, " The ACLs do not let %s read the new topic yet.", who) : "";
}

const char *topic_undo_lost_share_groups(const struct controller *c, const struct event *e)
{
    return positions_lack_share_groups(c->image, e->id) ? " The entry has no positions of share groups. Set "
                                                          "those with 'kraft-admin groups reset-offsets', or "
                                                          "they may skip the waiting records."
                                                        : "";
}

// The namesake is deleted like any topic, so a record that has reached it at the last moment is kept.
static struct refusal replace_namesake(struct controller *c, const struct event *e,
                                       struct record_list *records)
{
    struct slice name = e->subject;
    struct refusal no = check_rights(c, e, name);
    if (no.code != KE_NONE)
        return no;
    if (c->caller && !authorize(c->caller, ACL_DELETE, ACL_TOPIC, name))
        return controller__refuse(
            c, KE_TOPIC_AUTHORIZATION_FAILED,
            "Replacing the empty topic '%.*s' needs DELETE on it. Or choose a free name with --as NAME.",
            SLICE_ARG(name));
    struct kp_delete_topics_request in = {.topic_names = &name, .topic_names_count = 1};
    struct kp_delete_topics_response out;
    controller_delete_topics(c, &in, DELETION_BY_NAME, &out, records);
    if (out.responses->error_code == KE_NONE)
        return NO_REFUSAL;
    return controller__refuse(c, (enum kafka_error)out.responses->error_code,
                              "The empty topic '%.*s' cannot be replaced. %.*s", SLICE_ARG(name),
                              SLICE_ARG(out.responses->error_message));
}

bool topic_undo_replaces(const struct controller *c, const struct event *e, const struct undo *undo)
{
    const struct image_topic *t = image_topic_named(c->image, e->subject);
    return t && uuid_equal(topic_id(t), undo->replaces) && slice_equal(undo->name, e->subject) &&
           !undo_obstacle(undo_facts_of(c->image, t));
}

// An open broker outside `taken`, if possible a running one of the rack of the one that leaves;
// LEADER_NONE none. Partitions take turns among equal ones.
static broker_id find_substitute(struct controller *c, broker_id leaving, struct broker_list taken,
                                 partition_id index)
{
    const struct image_broker *old = image_broker(c->image, leaving);
    struct broker_list best = broker_list_create(c->arena, image_broker_count(c->image));
    int best_rank = -1;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        enum openness openness = drain__openness(c->image, b->id);
        int rank = (4 * (openness < OPENNESS_DOWN)) + (2 * (old && slice_equal(b->rack, old->rack))) +
                   (openness == OPENNESS_OPEN);
        if (rank < best_rank || broker_list_has(taken, b->id) || openness == OPENNESS_CLOSED)
            continue;
        best.count = rank > best_rank ? 0 : best.count;
        best.ids[best.count++] = b->id;
        best_rank = rank;
    }
    return best.count > 0 ? best.ids[index % best.count] : LEADER_NONE;
}

// A broker that was drained meanwhile gives its kept log to the partition, which then moves away from it.
// It also moves away from one that was unregistered.
static struct broker_list plan_drains(struct controller *c, struct broker_list replicas, partition_id index,
                                      struct broker_list *adding, struct broker_list *removing)
{
    struct broker_list target = broker_list_copy(c->arena, replicas);
    *adding = broker_list_create(c->arena, replicas.count);
    *removing = broker_list_create(c->arena, replicas.count);
    for (int32_t i = 0; i < target.count; i++) {
        broker_id id = target.ids[i];
        bool leaves = drain__marked(c->image, id) || !image_broker(c->image, id);
        broker_id other = leaves ? find_substitute(c, id, target, index) : LEADER_NONE;
        if (other == LEADER_NONE)
            continue;
        removing->ids[removing->count++] = id;
        target.ids[i] = adding->ids[adding->count++] = other;
    }
    return broker_list_union(c->arena, target, *removing);
}

const char *topic_undo_drained_broker(struct controller *c, const struct kept_topic *topic)
{
    for (partition_id i = 0; i < topic->partitions_count; i++) {
        struct broker_list adding, removing,
            all = plan_drains(c, topic->partitions[i].replicas, i, &adding, &removing);
        for (int32_t k = 0; k < all.count; k++)
            if (drain__marked(c->image, all.ids[k]) && !broker_list_has(removing, all.ids[k]))
                return arena_printf(
                    c->arena, " The drained broker %d gets replicas of it, since no other can take them.",
                    all.ids[k]);
    }
    return "";
}

static bool has_registered_holder(const struct controller *c, const struct kept_partition *p)
{
    for (int32_t i = 0; i < p->holders.count; i++)
        if (image_broker(c->image, p->holders.ids[i]))
            return true;
    return false;
}

// A partition that starts empty has nothing to move, so it begins on the brokers that it would move to.
static struct kept_partition start_empty(struct controller *c, struct broker_list replicas,
                                         partition_id index)
{
    struct broker_list adding, removing, all = plan_drains(c, replicas, index, &adding, &removing);
    return (struct kept_partition){.replicas = broker_list_minus(c->arena, all, removing)};
}

static void note_missing(struct controller *c, struct uuid topic, partition_id index, broker_id broker,
                         struct record_list *records)
{
    struct record_loss loss = {.topic_id = topic,
                               .partition = index,
                               .cause = SLICE_LIT(LOSS_LOG_LOST),
                               .broker = broker,
                               .from = -1,
                               .to = -1};
    controller__note_loss(c, loss, records);
}

// A topic that follows the cluster would have given up its replicas on the brokers that have left since. With
// them it could not reach its minimum ISR. It gains others as brokers join.
static struct kept_partition without_unregistered(struct controller *c, const struct kept_partition *p)
{
    struct broker_list gone = broker_list_create(c->arena, p->replicas.count);
    for (int32_t i = 0; i < p->replicas.count; i++)
        if (!image_broker(c->image, p->replicas.ids[i]))
            gone.ids[gone.count++] = p->replicas.ids[i];
    if (gone.count == p->replicas.count)
        return *p;
    return (struct kept_partition){broker_list_minus(c->arena, p->replicas, gone),
                                   broker_list_minus(c->arena, p->holders, gone)};
}

static struct refusal add_partition(struct controller *c, struct uuid topic, partition_id index,
                                    const struct kept_partition *p, leader_epoch epoch,
                                    struct record_list *records)
{
    struct broker_list whole = p->holders.count > 0 ? p->holders : p->replicas;
    struct broker_list isr = broker_list_create(c->arena, whole.count);
    for (int32_t i = 0; i < whole.count; i++)
        if (image_broker_active(image_broker(c->image, whole.ids[i])))
            isr.ids[isr.count++] = whole.ids[i];
    struct broker_list adding, removing, replicas = plan_drains(c, p->replicas, index, &adding, &removing);
    if (isr.count == 0 || !controller__add_partition(c, records, topic, index, replicas.ids, replicas.count))
        return controller__refuse(c, KE_BROKER_NOT_AVAILABLE,
                                  "No running broker has the records of partition %d. Start broker %d, and "
                                  "try again.",
                                  index, whole.count > 0 ? whole.ids[0] : LEADER_NONE);
    struct kp_partition_record *r = &records->items[records->count - 1].body.partition;
    BROKER_LIST_STORE(r, isr, isr);
    BROKER_LIST_STORE(r, adding_replicas, adding);
    BROKER_LIST_STORE(r, removing_replicas, removing);
    r->leader = isr.ids[0];
    r->leader_epoch = epoch;
    return NO_REFUSAL;
}

static struct refusal too_large(struct controller *c)
{
    return controller__refuse(c, KE_POLICY_VIOLATION, "An undo can create at most %d partitions and configs.",
                              CONTROLLER_RECORDS_MAX);
}

struct refusal topic_undo_begin(struct controller *c, const struct event *e, const struct kept_topic *topic,
                                struct undo *undo, struct record_list *records)
{
    struct slice name = undo->name = slice_is_null(undo->name) ? topic->name : undo->name;
    struct refusal no =
        topic_undo_replaces(c, e, undo) ? replace_namesake(c, e, records) : topic_undo_check(c, e, name);
    if (no.code == KE_NONE)
        no = controller__check_configs(c, CONFIG_RESOURCE_TOPIC, name, topic->configs, topic->configs_count);
    if (no.code != KE_NONE)
        return no;
    struct uuid id = controller__new_topic_id(c);
    struct kp_topic_record *created = &record_list_add(records, METADATA_TOPIC, 0)->body.topic;
    created->name = arena_dup_slice(c->arena, name);
    created->topic_id = id;
    bool follows = topic_follows_cluster(c->image, e->topic_id) ||
                   !slice_is_null(event_detail(c->image, e->id, KEPT_FOLLOWS_KEY));
    if (follows)
        default_factor_follow(c->image, records);
    for (int32_t i = 0; i < topic->configs_count; i++)
        config_record_add(records, CONFIG_RESOURCE_TOPIC, name, topic->configs[i].key,
                          topic->configs[i].value);
    struct topic_origin origin = {e->id, topic->epoch + 1};
    struct kept_partition *partitions =
        arena_alloc(c->arena, ((size_t)topic->partitions_count + 1) * sizeof *partitions);
    for (partition_id i = 0; i < topic->partitions_count && no.code == KE_NONE; i++) {
        const struct kept_partition *p = &topic->partitions[i];
        bool is_missing = topic->needs_holders && !has_registered_holder(c, p);
        partitions[i] = is_missing ? start_empty(c, p->replicas, i) : *p;
        if (follows)
            partitions[i] = without_unregistered(c, &partitions[i]);
        no = add_partition(c, id, i, &partitions[i], origin.epoch, records);
        if (is_missing && no.code == KE_NONE)
            note_missing(c, id, i, p->replicas.ids[0], records);
    }
    if (no.code != KE_NONE)
        return no;
    char text[UUID_TEXT_BYTES];
    uuid_format(id, text);
    topic_origin_store(records, id, origin);
    if (cleanup_hold_covers(c->image, e->topic_id) ||
        !slice_is_null(event_detail(c->image, e->id, KEPT_CLEANUP_KEY)))
        cleanup_hold_add(records, c->image, id);
    event_set_detail(records, e->id, KEPT_NEW_KEY,
                     slice_str(arena_printf(c->arena, "%s %.*s", text, SLICE_ARG(name))));
    event_set_state(records, *e, EVENT_UNDOING);
    bool fits = kept_partitions_store(records, c->image, e->id, partitions, topic->partitions_count);
    return fits && records->count <= CONTROLLER_RECORDS_MAX ? NO_REFUSAL : too_large(c);
}

// ---- the end ----------------------------------------------------------------------------------------------
bool topic_undo_is_through(struct controller *c, const struct event *e)
{
    const struct image_topic *t = image_topic(c->image, event_new_topic(c->image, e->id));
    int32_t count = 0;
    const struct kept_partition *kept = kept_partitions_read(c->image, e->id, c->arena, &count);
    for (partition_id i = 0; t && i < count && i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        for (int32_t k = 0; k < kept[i].holders.count; k++) {
            broker_id id = kept[i].holders.ids[k];
            if (partition_in_isr(p, id) || broker_list_has(PARTITION_LIST(p, elr), id))
                return false;
        }
        if (p->leader == LEADER_NONE)
            return false;
    }
    return true;
}

void topic_undo_rule_out(struct record_list *records, const struct event *e, const char *reason)
{
    event_set_detail(records, e->id, KEPT_GONE_KEY, slice_str(reason));
    event_set_state(records, *e, EVENT_GONE);
}

bool topic_undo_is_stalled(struct controller *c, const struct event *e)
{
    return e->state == EVENT_UNDOING && positions_leaderless_partition(c->image, e, c->arena) &&
           topic_undo_is_through(c, e);
}

// The new topic can be deleted while a keeper is away that has not taken its logs. Those still belong to this
// event, and the keeper passes them on when it returns. Without this event it would erase them instead, and
// with them perhaps the only records that the later deletion can bring back.
bool topic_undo_owes_logs(struct controller *c, const struct event *e, struct later_deletion *out)
{
    struct slice name = event_detail(c->image, e->id, KEPT_NEW_KEY);
    struct uuid topic = event_new_topic(c->image, e->id);
    if (slice_is_null(name) || image_topic(c->image, topic))
        return false;
    (void)private_state_take_word(&name);
    const struct event *events = NULL;
    int32_t count = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct keeper keeper;
        if (!keeper_find(c->image, e->id, b->id, &keeper))
            continue;
        events = events ? events : events_about(c->image, name, c->arena, &count);
        for (const struct event *later = events; later < events + count; later++) {
            *out = (struct later_deletion){later->id, b->id};
            if (later->type == EVENT_TOPIC_DELETED && uuid_equal(later->topic_id, topic) &&
                keeper_find(c->image, later->id, b->id, &keeper))
                return true;
        }
    }
    return false;
}

// Notes in the event that its new topic lacks records. False: the loss does not concern it.
static bool note_loss(struct controller *c, const struct event *e, const struct record_loss *loss,
                      struct record_list *records)
{
    if (!uuid_equal(loss->topic_id, event_new_topic(c->image, e->id)) ||
        loss_is_only_possible(loss->cause, loss->to))
        return false;
    if (slice_is_null(event_detail(c->image, e->id, KEPT_GONE_KEY)))
        event_set_detail(records, e->id, KEPT_GONE_KEY,
                         slice_str(arena_printf(c->arena, "partition %d lacks records", loss->partition)));
    return true;
}

void topic_undo_remember_loss(struct controller *c, const struct record_loss *loss,
                              struct record_list *records)
{
    struct topic_origin origin;
    struct event e;
    if (topic_origin_find(c->image, loss->topic_id, &origin) && event_find(c->image, origin.event, &e) &&
        e.state == EVENT_UNDOING)
        (void)note_loss(c, &e, loss, records);
}

// A restore of the metadata learns of a trim only from the whole segments that it has removed. A partition
// without any may have lost records too, so the undo must not pass for complete. NULL: there is no such one.
static const char *name_unknown_partitions(struct controller *c, const struct event *e)
{
    if (slice_is_null(event_detail(c->image, e->id, REMOVAL_RESTORED_KEY)))
        return NULL;
    int32_t unknown = 0;
    const char *named = "";
    for (partition_id i = 0, count = removal_partition_count(c->image, e); i < count; i++)
        if (removal_of_partition(c->image, e->id, i).trims == 0 && unknown++ < MISSING_NAMED_MAX)
            named = arena_printf(c->arena, "%s%s%d", named, unknown > 1 ? ", " : "", i);
    if (unknown > MISSING_NAMED_MAX)
        named = arena_printf(c->arena, "%s and %d more", named, unknown - MISSING_NAMED_MAX);
    return unknown > 0 ? arena_printf(c->arena, "partition%s %s", unknown > 1 ? "s" : "", named) : NULL;
}

void topic_undo_end(struct controller *c, const struct event *e, struct record_list *records)
{
    bool is_short = positions_are_lost(c->image, e->id) || name_unknown_partitions(c, e) ||
                    !slice_is_null(event_detail(c->image, e->id, KEPT_GONE_KEY));
    int32_t count = 0;
    const struct record_loss *losses = losses_list(c->image, c->arena, &count);
    for (int32_t i = 0; i < count; i++) {
        if (note_loss(c, e, &losses[i], records)) {
            is_short = true;
            break;
        }
    }
    event_set_state(records, *e, is_short ? EVENT_GONE : EVENT_UNDONE);
}

const char *topic_undo_missing(struct controller *c, const struct event *e)
{
    int32_t count = 0, missing = 0;
    const struct kept_partition *kept = kept_partitions_read(c->image, e->id, c->arena, &count);
    const char *named = "";
    for (partition_id i = 0; i < count; i++)
        if (!has_registered_holder(c, &kept[i]) && missing++ < MISSING_NAMED_MAX)
            named = arena_printf(c->arena, "%s%s%d", named, missing > 1 ? ", " : "", i);
    if (missing == 0)
        return NULL;
    if (missing > MISSING_NAMED_MAX)
        named = arena_printf(c->arena, "%s and %d more", named, missing - MISSING_NAMED_MAX);
    return arena_printf(c->arena, "the records of partition%s %s are no longer kept", missing > 1 ? "s" : "",
                        named);
}

struct slice topic_undo_describe(struct controller *c, const struct event *e, const char *what)
{
    struct slice name = event_detail(c->image, e->id, KEPT_NEW_KEY);
    struct slice reason = event_detail(c->image, e->id, KEPT_GONE_KEY);
    const char *missing = e->state == EVENT_KEPT ? topic_undo_missing(c, e) : NULL;
    if (!slice_is_null(name)) {
        (void)private_state_take_word(&name);
        what = arena_printf(c->arena, "%s; %s back as %.*s", what,
                            e->state == EVENT_UNDOING ? "coming" : "came", SLICE_ARG(name));
    }
    if (!slice_is_null(reason))
        what = arena_printf(c->arena, "%s%s %.*s", what,
                            slice_is_null(name) ? "; it cannot be undone:" : ", but", SLICE_ARG(reason));
    else if (missing)
        what = arena_printf(c->arena, "%s; %s", what, missing);
    const char *unknown = name_unknown_partitions(c, e);
    if (unknown)
        what = arena_printf(c->arena,
                            "%s; %s may have lost records too, which the restored metadata does not show",
                            what, unknown);
    if (positions_are_lost(c->image, e->id))
        what = arena_printf(c->arena, "%s; the positions of some groups were not kept", what);
    if (topic_undo_is_stalled(c, e))
        what = arena_printf(c->arena, "%s; groups' positions wait until %s has a leader", what,
                            positions_leaderless_partition(c->image, e, c->arena));
    return slice_str(what);
}

// Takes a broker off the holders of the partitions that `marks` names as missing.
static void drop_holder(struct controller *c, const struct event *e, broker_id id, struct slice marks,
                        struct record_list *records)
{
    int32_t count = 0;
    struct kept_partition *kept = kept_partitions_read(c->image, e->id, c->arena, &count);
    bool has_changed = false, is_keeper = false, has_holder = false;
    for (partition_id i = 0; i < count; i++) {
        if ((size_t)i < marks.len && marks.data[i] == KEPT_MISSING && broker_list_has(kept[i].holders, id)) {
            kept[i].holders = broker_list_minus(c->arena, kept[i].holders, broker_list_of(&id, 1));
            has_changed = true;
        }
        is_keeper |= broker_list_has(kept[i].holders, id);
        has_holder |= kept[i].holders.count > 0;
    }
    if (!is_keeper)
        keeper_delete(records, e->id, id);
    else if (has_changed)
        (void)kept_partitions_store(records, c->image, e->id, kept, count); // no detail grows
    if (!has_holder)
        topic_undo_rule_out(records, e, "its records are no longer kept");
}

// A keeper that has not seen the undo yet is in its ISRs, and must first report what it lacks as lost.
bool topic_undo_take_report(struct controller *c, const struct kp_report_history_request *in,
                            struct record_list *records)
{
    if (in->details_count != 1 || !slice_equal(in->details[0].key, KEPT_REPORT_KEY))
        return false;
    struct event e;
    struct keeper keeper;
    struct slice text = in->details[0].value;
    bool saw_kept =
        !slice_is_null(text) && slice_equal_str(private_state_take_word(&text), event_state_name(EVENT_KEPT));
    if (!event_find(c->image, in->id, &e) || !uuid_equal(e.topic_id, in->topic_id))
        return true;
    if (e.type == EVENT_RECORDS_REMOVED && e.state == EVENT_KEPT &&
        saw_kept) // it has no keepers before its undo
        removal_mark_evicted(records, e.id, in->broker_id);
    if (!keeper_find(c->image, e.id, in->broker_id, &keeper) || saw_kept != (e.state == EVENT_KEPT))
        return true;
    if (saw_kept)
        drop_holder(c, &e, in->broker_id, text, records);
    else
        keeper_delete(records, e.id, in->broker_id);
    return true;
}
