// SPDX-License-Identifier: Apache-2.0
// DescribeHistory, AlterHistory and ReportHistory, and the sweep of old events.
#include "core/controller/undo/controller_history.h"

#include "core/controller/backup/controller_schedules.h"
#include "core/controller/undo/event_kind.h"
#include "core/controller/undo/event_parts.h"
#include "core/controller/undo/history_limits.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/removal.h"
#include "core/controller/undo/topic_undo.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/undo/undo_rule.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/protocol/gen/report_history_response.h"
#include "core/security/authorize.h"

#define SWEEP_MS 1000
#define SWEEP_MS_PER_EVENT 3 // so that a long history costs the controller no more than a short one

static const struct event_kind *const kinds[EVENT_TYPES] = {&topic_deleted_kind, &records_removed_kind,
                                                            &offsets_changed_kind};

// The shortest time that a broker's file sets; null if none does.
static struct slice shortest_in_files(const struct image *image)
{
    struct slice shortest = SLICE_NULL, key, value;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        for (int32_t i = 0; i < b->features_count; i++) {
            if (!feature_is_default(b->features[i].name, &key, &value) ||
                !slice_equal_str(key, UNDO_TIME_KEY))
                continue;
            if (slice_is_null(shortest) || cluster_undo_ms(image, value) < cluster_undo_ms(image, shortest))
                shortest = value;
        }
    }
    return shortest;
}

static int64_t configured_undo_ms(const struct controller *c)
{
    struct slice value =
        image_config_value(c->image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(UNDO_TIME_KEY));
    return cluster_undo_ms(c->image, slice_is_null(value) ? shortest_in_files(c->image) : value);
}

int64_t controller__undo_ms(const struct controller *c)
{
    return !cluster_runs_kafka(c->image) ? configured_undo_ms(c) : 0;
}

struct event controller__event(struct controller *c, enum event_type type, struct uuid topic_id,
                               struct slice subject, const struct record_list *records)
{
    const struct request_context *by = c->caller;
    return (struct event){
        .id = c->next_offset + records->count,
        .type = type,
        .time = c->wall,
        .topic_id = topic_id,
        .subject = subject,
        .by = slice_str(by ? arena_printf(c->arena, "%.*s:%.*s", SLICE_ARG(by->principal_type),
                                          SLICE_ARG(by->principal_name))
                           : "")};
}

static enum acl_resource resource_of(const struct event *e)
{
    return e->type == EVENT_OFFSETS_CHANGED ? ACL_GROUP : ACL_TOPIC;
}

static bool may_see_all(const struct controller *c)
{
    return !c->caller || authorize_quiet(c->caller, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static bool may_see(const struct controller *c, const struct event *e)
{
    return may_see_all(c) || authorize_quiet(c->caller, ACL_DESCRIBE, resource_of(e), e->subject);
}

// The refusal does not tell a hidden entry from one that does not exist.
static struct refusal no_entry(struct controller *c, log_offset id)
{
    if (may_see_all(c))
        return controller__refuse(c, KE_RESOURCE_NOT_FOUND, "The history has no entry %lld.", (long long)id);
    return controller__refuse(c, KE_CLUSTER_AUTHORIZATION_FAILED,
                              "The history has no entry %lld that this user may see.", (long long)id);
}

// What decides whether a change of the topic would be kept (core/impact). An empty name stands for no topic.
static void describe_for_preview(struct controller *c, struct slice topic,
                                 struct kp_describe_history_response *out)
{
    const struct image_topic *t = image_topic_named(c->image, topic);
    if (topic.len == 0)
        return;
    if (c->caller && !authorize_quiet(c->caller, ACL_DESCRIBE, ACL_TOPIC, topic)) {
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
    } else if (!t) {
        out->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
    } else {
        struct undo_facts facts = undo_facts_of(c->image, t);
        out->is_tiered = facts.tiered;
        out->is_copy = facts.copy;
    }
}

struct slice controller_describe_event(struct controller *c, const struct event *e)
{
    const struct event_kind *kind = kinds[e->type];
    return kind->describe_alone ? kind->describe_alone(c, e) : kind->describe(c, e);
}

log_offset controller_undone_event(const struct image *image, struct uuid topic)
{
    struct topic_origin origin;
    return topic_origin_find(image, topic, &origin) ? origin.event : -1;
}

void controller_describe_history(struct controller *c, const struct kp_describe_history_request *in,
                                 struct kp_describe_history_response *out)
{
    kp_describe_history_response_init(out);
    out->undo_ms = controller__undo_ms(c);
    if (in->for_preview) {
        describe_for_preview(c, in->topic, out);
        return;
    }
    int32_t count = 0;
    struct event one;
    const struct event *events = in->id < 0 ? events_list(c->image, c->arena, &count) : &one;
    count += in->id >= 0 && event_find(c->image, in->id, &one);
    int64_t undo_ms = configured_undo_ms(c);
    out->entries = arena_alloc(c->arena, ((size_t)count + 1) * sizeof *out->entries);
    for (const struct event *e = events; e < events + count; e++) { // the response outlives the image
        if (!may_see(c, e))
            continue;
        struct slice new_topic = event_detail(c->image, e->id, KEPT_NEW_KEY);
        if (!slice_is_null(new_topic))
            (void)private_state_take_word(&new_topic);
        struct kp_describe_history_response_entry *entry = &out->entries[out->entries_count++];
        *entry = (struct kp_describe_history_response_entry){
            .id = e->id,
            .type = slice_str(event_type_name(e->type)),
            .state = slice_str(event_state_name(e->state)),
            .time_ms = e->time,
            .until_ms = undo_ms > INT64_MAX - e->time ? INT64_MAX : e->time + undo_ms,
            .subject = arena_dup_slice(c->arena, e->subject),
            .principal = arena_dup_slice(c->arena, e->by),
            .what = kinds[e->type]->describe(c, e),
            .new_topic = arena_dup_slice(c->arena, new_topic),
            .is_deleted = new_topic.len > 0 && !image_topic(c->image, event_new_topic(c->image, e->id))};
        entry->is_routine = removal_is_routine(c->image, e) || offsets_change_is_routine(c->image, e);
        entry->has_expired = !slice_is_null(event_detail(c->image, e->id, SLICE_LIT(REMOVAL_EXPIRED)));
        struct slice joined = event_detail(c->image, e->id, REMOVAL_JOINED_KEY);
        entry->joined_ms = private_state_take_number(&joined);
        if (in->with_kept_partitions)
            event_list_kept_partitions(c, e, entry);
        if (in->id >= 0)
            entry->parts = event_parts(c, e, &entry->parts_count);
    }
    if (may_see_all(c))
        controller_list_stopped_schedules(c, in->id, out);
    struct refusal no = in->id >= 0 && out->entries_count == 0 ? no_entry(c, in->id) : NO_REFUSAL;
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}

static bool is_under_way(struct controller *c, const struct event *e)
{
    return e->state == EVENT_UNDOING && !topic_undo_is_stalled(c, e);
}

// Erasing needs the right that the event itself needed.
static struct refusal accept_event(struct controller *c, const struct event *e, struct record_list *records)
{
    if (c->caller && !authorize_either(c->caller, ACL_ALTER, ACL_DELETE, resource_of(e), e->subject))
        return controller__refuse(
            c, resource_of(e) == ACL_GROUP ? KE_GROUP_AUTHORIZATION_FAILED : KE_TOPIC_AUTHORIZATION_FAILED,
            "Accepting this entry needs DELETE on '%.*s', or ALTER on the cluster.", SLICE_ARG(e->subject));
    if (is_under_way(c, e))
        return controller__refuse(c, KE_INVALID_REQUEST, "The entry is being undone.");
    struct later_deletion later;
    if (topic_undo_owes_logs(c, e, &later))
        return controller__refuse(
            c, KE_INVALID_REQUEST,
            "Broker %d still keeps the records of entry %lld under this entry. Try again "
            "when that broker has caught up, or accept entry %lld first.",
            later.keeper, (long long)later.event, (long long)later.event);
    event_delete(records, c->image, e->id);
    return NO_REFUSAL;
}

static struct refusal alter(struct controller *c, const struct kp_alter_history_request *in,
                            struct undo *undo, struct record_list *records)
{
    struct event e;
    if (!event_find(c->image, in->id, &e) || !may_see(c, &e))
        return no_entry(c, in->id);
    if (in->action == HISTORY_ACCEPT && !slice_is_null(in->shown) &&
        !slice_equal(in->shown, kinds[e.type]->describe(c, &e)))
        return controller__refuse(c, KE_INVALID_REQUEST, "The entry has changed since it was shown.");
    if (in->action == HISTORY_ACCEPT)
        return accept_event(c, &e, records);
    if (in->action != HISTORY_UNDO)
        return controller__refuse(c, KE_INVALID_REQUEST, "The action is not known.");
    if (e.state == EVENT_GONE)
        return controller__refuse(c, KE_INVALID_REQUEST, "%.*s.", SLICE_ARG(kinds[e.type]->describe(c, &e)));
    if (e.state != EVENT_KEPT)
        return controller__refuse(c, KE_DUPLICATE_RESOURCE, "The entry %s.",
                                  e.state == EVENT_UNDONE ? "has been undone" : "is being undone");
    if (positions_await_transaction(c->image, e.id))
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "A transaction that is still open decides a group's position in %.*s. Try again "
            "once it has ended or timed out; 'kraft-admin txn list' shows it.",
            SLICE_ARG(e.subject));
    struct refusal gate = controller__require_kraft(c, "keep a history for an undo", KE_UNSUPPORTED_VERSION);
    return gate.code != KE_NONE ? gate : kinds[e.type]->undo(c, &e, undo, records);
}

void controller_alter_history(struct controller *c, const struct kp_alter_history_request *in,
                              struct kp_alter_history_response *out, struct record_list *records)
{
    kp_alter_history_response_init(out);
    if (may_see_all(c) && controller_alter_stopped_schedule(c, in, out, records))
        return;
    uint32_t before = records->count;
    struct undo undo = {
        .name = in->name, .replaces = in->replaces, .outcome = SLICE_NULL, .advice = SLICE_NULL};
    struct refusal no = alter(c, in, &undo, records);
    if (no.code != KE_NONE || in->validate_only)
        records->count = before;
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    out->topic = arena_dup_slice(c->arena, undo.name);
    out->outcome = undo.outcome;
    out->advice = undo.advice;
    out->idle_groups = undo.idle_groups;
    out->idle_groups_count = undo.idle_groups_count;
}

void controller_report_history(struct controller *c, const struct kp_report_history_request *in,
                               struct kp_report_history_response *out, struct record_list *records)
{
    enum event_type type;
    kp_report_history_response_init(out);
    out->error_code = (int16_t)controller__check_epoch(c, in->broker_id, in->broker_epoch);
    if (out->error_code != KE_NONE || topic_undo_take_report(c, in, records))
        return;
    if (!event_type_parse(in->type, &type) || !kinds[type]->report)
        out->error_code = KE_INVALID_REQUEST;
    else
        out->error_code = (int16_t)kinds[type]->report(c, in, records).code;
}

int64_t controller_sweep_history(struct controller *c, struct record_list *records)
{
    int32_t count = 0;
    const struct event *events = events_list(c->image, c->arena, &count);
    const bool *is_surplus = history_surplus(c, events, count);
    int64_t undo_ms = count > 0 ? configured_undo_ms(c) : 0;
    bool is_undoing = false;
    for (int32_t i = count - 1; i >= 0; i--) {
        const struct event *e = &events[i];
        if (records->count >= CONTROLLER_ELECTIONS_MAX)
            return 0;
        bool goes_on = is_under_way(c, e);
        bool is_over = is_surplus[i] || undo_ms == 0 || c->wall - e->time >= undo_ms;
        is_undoing |= goes_on;
        if (goes_on && kinds[e->type]->go_on)
            kinds[e->type]->go_on(c, e, records);
        else if (is_over && !topic_undo_owes_logs(c, e, &(struct later_deletion){0}))
            event_delete(records, c->image, e->id);
    }
    if (records->count == 0)
        events_delete_remains(records, c->image);
    return is_undoing ? 0 : SWEEP_MS + ((int64_t)count * SWEEP_MS_PER_EVENT);
}
