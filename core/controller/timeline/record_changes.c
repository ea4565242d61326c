// SPDX-License-Identifier: Apache-2.0
// Puts metadata records into words. No secret reaches the draft.
#include "core/controller/timeline/record_changes.h"

#include "core/config/key.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/controller/undo/removal.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/demotion.h"
#include "core/metadata/fence_reason.h"
#include "core/metadata/release.h"
#include "core/security/acl.h"

#define SHOWN_BYTES_MAX 255 // of a name
#define ENTITY_PARTS_MAX 2  // a user and a client id
#define TEXT(step, ...) arena_printf((step)->draft->arena, __VA_ARGS__)

struct step {
    const struct image *before, *after;
    enum change_cause cause;
    struct timeline_draft *draft;
};

static const char *shown(const struct step *s, struct slice name)
{
    return timeline_text(name, SHOWN_BYTES_MAX, s->draft->arena);
}

// ---- topics

static void add_of_topic(struct step *s, const struct image_topic *t, const char *deed)
{
    timeline_add(s->draft, TIMELINE_TOPIC, topic_name(t),
                 TEXT(s, "topic %s %s", shown(s, topic_name(t)), deed))
        ->scope = SCOPE_TOPIC;
}

// Only the last new partition of a topic counts.
static void partition_added(struct step *s, const struct kp_partition_record *r)
{
    const struct image_topic *is = image_topic(s->after, r->topic_id);
    int32_t count = r->partition_id + 1;
    if (!is || count != topic_partition_count(is))
        return;
    const struct image_topic *was = image_topic(s->before, r->topic_id);
    log_offset undone = was ? -1 : controller_undone_event(s->after, r->topic_id);
    if (undone >= 0)
        add_of_topic(s, is, TEXT(s, "was restored by the undo of entry %lld", (long long)undone));
    else if (!was)
        add_of_topic(s, is,
                     TEXT(s, "was %s with %d partition%s",
                          s->cause == CAUSE_FIRST_USE ? "auto-created" : "created", count,
                          count == 1 ? "" : "s"));
    else if (topic_partition_count(was) < count)
        add_of_topic(s, is, TEXT(s, "went from %d to %d partitions", topic_partition_count(was), count));
}

static void topic_removed(struct step *s, struct uuid id)
{
    const struct image_topic *was = image_topic(s->before, id);
    if (was)
        add_of_topic(s, was, "was deleted");
}

static void link_retention(struct timeline_draft *d, const struct event *e)
{
    for (uint32_t i = 0; i < d->count; i++) {
        struct timeline_change *c = &d->changes[i];
        if (c->scope != SCOPE_TOPIC_CONFIGS || !slice_equal(c->subject, e->subject))
            continue;
        for (int k = 0; k < RETENTION_KEYS; k++)
            if (slice_equal_str(c->key, retention_keys[k]))
                c->event = e->id;
    }
}

// A deleted topic has its change already, since it needs one where undo is off too.
static void event_stored(struct step *s, struct controller *c, log_offset id)
{
    struct timeline_draft *d = s->draft;
    struct event e;
    if (event_find(s->before, id, &e) || !event_find(s->after, id, &e))
        return;
    if (e.type == EVENT_TOPIC_DELETED) {
        for (uint32_t i = 0; i < d->count; i++) {
            if (d->changes[i].kind == TIMELINE_TOPIC && slice_equal(d->changes[i].subject, e.subject)) {
                d->changes[i].event = id;
                break;
            }
        }
        return;
    }
    if (e.type == EVENT_RECORDS_REMOVED)
        link_retention(d, &e);
    bool of_group = e.type == EVENT_OFFSETS_CHANGED;
    struct timeline_change *change =
        timeline_add(d, of_group ? TIMELINE_OFFSETS : TIMELINE_RECORDS, e.subject, "");
    // The leaders of a topic report one trim separately, so the first report has only a part of its figures.
    if (!of_group && removal_is_trim(s->after, &e))
        change->what = slice_str(TEXT(s, "%.*s was trimmed", SLICE_ARG(e.subject)));
    else
        change->what = controller_describe_event(c, &e);
    change->scope = of_group ? SCOPE_GROUP : SCOPE_TOPIC;
    change->event = id;
    change->by.principal = e.by.len > 0 ? e.by : SLICE_NULL;
}

// ---- nodes

static void add_of_broker(struct step *s, broker_id id, const char *deed)
{
    (void)timeline_add_of_node(s->draft, TIMELINE_NODE, "broker", id, deed);
}

static const char *tell_restart(struct step *s, int16_t former_release, int16_t release)
{
    if (former_release == release)
        return "restarted";
    return TEXT(s, "restarted, and went from %s to %s", release_name(former_release), release_name(release));
}

static void broker_registered(struct step *s, broker_id id)
{
    const struct image_broker *was = image_broker(s->before, id), *is = image_broker(s->after, id);
    if (!was)
        add_of_broker(s, id, "joined the cluster");
    else if (is && !uuid_equal(was->incarnation, is->incarnation))
        add_of_broker(s, id,
                      tell_restart(s, release_of(was->features, was->features_count),
                                   release_of(is->features, is->features_count)));
}

static void broker_changed(struct step *s, const struct kp_broker_registration_change_record *r)
{
    static const char *const departures[FENCE_REASON_COUNT] = {
        [FENCE_NONE] = "left",
        [FENCE_SESSION_EXPIRED] = "left: its heartbeats stopped",
        [FENCE_PROCESS_GONE] = "left: its process is gone",
        [FENCE_SILENT] = "left: it fell silent",
        [FENCE_REQUESTED] = "left: it asked to be fenced",
        [FENCE_SHUTDOWN] = "left: it was stopped",
        [FENCE_RESTARTED] = "left: a new process took its place",
    };
    const struct image_broker *was = image_broker(s->before, r->broker_id),
                              *is = image_broker(s->after, r->broker_id);
    if (!was || !is)
        return;
    if (r->fenced != 0 && was->fenced != is->fenced)
        add_of_broker(s, is->id, is->fenced ? departures[is->fence_reason] : "is up");
    if (r->log_dirs_count > 0 && was->log_dirs_count != is->log_dirs_count)
        add_of_broker(
            s, is->id,
            TEXT(s, "went from %d to %d working log directories", was->log_dirs_count, is->log_dirs_count));
}

// A combined node's restart is its broker's.
static void controller_registered(struct step *s, node_id id)
{
    const struct image_controller *was = image_controller(s->before, id),
                                  *is = image_controller(s->after, id);
    if (was && is && !uuid_equal(was->incarnation, is->incarnation) && controller_is_separate(is))
        (void)timeline_add_of_node(s->draft, TIMELINE_NODE, "controller", id,
                                   tell_restart(s, release_of(was->features, was->features_count),
                                                release_of(is->features, is->features_count)));
}

static void demotion_changed(struct step *s, broker_id id)
{
    struct demotion was = demotion_of(s->before, id), is = demotion_of(s->after, id);
    const char *deed = NULL;
    if (is.state == was.state)
        return;
    if (is.state == DEMOTION_MAINTENANCE)
        deed = "was demoted for maintenance";
    else if (demotion_has_fault(is.state))
        deed = TEXT(s, "was demoted as %s (%s)", demotion_state_name(is.state),
                    slow_resource_name(is.cause.resource));
    else if (is.state == DEMOTION_REJOINED && !demotion_moves_leaders(was.state))
        deed =
            TEXT(s, "was demoted as slow (%s), and stays in the ISRs", slow_resource_name(is.cause.resource));
    else if (!demotion_moves_leaders(is.state) && demotion_moves_leaders(was.state))
        deed = "is no longer demoted";
    if (deed)
        (void)timeline_add_of_node(s->draft, TIMELINE_DEMOTION, "broker", id, deed);
}

// ---- settings

static void set_values(struct timeline_change *c, enum change_scope scope, struct slice key,
                       struct slice former, struct slice value)
{
    c->scope = scope;
    c->key = key;
    c->former = former;
    c->value = value;
}

static bool is_section(const struct kp_config_record *r, enum private_kind kind)
{
    struct private_section section;
    return private_section_parse(kind, r->resource_type, r->resource_name, &section);
}

static void private_changed(struct step *s, const struct kp_config_record *r, struct slice former)
{
    struct slice key = r->name, value = r->value;
    if (is_section(r, PRIVATE_DEMOTED)) {
        demotion_changed(s, (broker_id)private_state_take_number(&key));
    } else if (is_section(r, PRIVATE_DRAINED)) {
        add_of_broker(s, (broker_id)private_state_take_number(&key),
                      slice_is_null(value) ? "is no longer drained" : "began to drain");
    } else if (is_section(r, PRIVATE_HISTORY) && !slice_is_null(value)) {
        (void)private_state_take_word(&value);
        (void)timeline_add(s->draft, TIMELINE_AUTOPILOT, SLICE_LIT(""),
                           TEXT(s, "autopilot: %.*s", SLICE_ARG(value)));
    } else if (is_section(r, PRIVATE_TOPIC_DEFAULTS) && cluster_defaults_exist(s->before)) {
        set_values(timeline_add(s->draft, TIMELINE_CONFIG, SLICE_LIT(""), "the brokers' files"),
                   SCOPE_CLUSTER_CONFIGS, key, former, value);
    }
}

// An unknown key may be a password under a mistyped name.
static struct slice unless_secret(const struct kp_config_record *r, struct slice value)
{
    const struct config_key *key = config_find((enum config_kind)r->resource_type, r->name);
    return slice_is_null(value) || (key && !config_is_sensitive(key)) ? value : SLICE_LIT("[hidden]");
}

// A balancer sets and removes these around each batch of moves. Among the other configs, one rebalance would
// push all of those out of their ring.
static bool is_throttle(struct slice key)
{
    static const char throttled[] = ".replication.throttled.";
    return memmem(key.data, key.len, throttled, sizeof throttled - 1) != NULL ||
           slice_equal_str(key, "replica.alter.log.dirs.io.max.bytes.per.second");
}

static void add_config(struct step *s, const struct kp_config_record *r, struct slice former,
                       const char *noun, enum change_scope scope)
{
    enum change_kind kind = is_throttle(r->name) ? TIMELINE_THROTTLE : TIMELINE_CONFIG;
    if (kind == TIMELINE_THROTTLE && s->cause != CAUSE_CONFIG_REQUEST)
        return;
    const char *owner = r->resource_name.len > 0 ? TEXT(s, "%s %s", noun, shown(s, r->resource_name))
                                                 : TEXT(s, "all %ss", noun);
    set_values(timeline_add(s->draft, kind, r->resource_name, owner), scope, r->name,
               unless_secret(r, former), unless_secret(r, r->value));
}

// The configs that a topic is created with are no changes.
static bool topic_stays(const struct step *s, struct slice name)
{
    const struct image_topic *was = image_topic_named(s->before, name);
    return was && image_topic(s->after, topic_id(was));
}

static bool is_same(struct slice a, struct slice b)
{
    return slice_is_null(a) == slice_is_null(b) && slice_equal(a, b);
}

static void config_changed(struct step *s, const struct kp_config_record *r)
{
    struct slice former = image_config_value(s->before, r->resource_type, r->resource_name, r->name);
    if (is_same(former, r->value))
        return;
    if (r->resource_type == PRIVATE_STATE_RESOURCE)
        private_changed(s, r, former);
    else if (r->resource_type == CONFIG_RESOURCE_TOPIC && topic_stays(s, r->resource_name))
        add_config(s, r, former, "topic", SCOPE_TOPIC_CONFIGS);
    else if (r->resource_type == CONFIG_RESOURCE_GROUP)
        add_config(s, r, former, "group", SCOPE_GROUP_CONFIGS);
    else if (r->resource_type == CONFIG_RESOURCE_BROKER)
        add_config(s, r, former, "broker", SCOPE_CLUSTER_CONFIGS);
    else if (r->resource_type == CONFIG_RESOURCE_CLIENT_METRICS)
        add_config(s, r, former, "client-metrics", SCOPE_CLUSTER_CONFIGS);
}

static void feature_changed(struct step *s, const struct kp_feature_level_record *r)
{
    int16_t former = image_feature_level(s->before, r->name);
    if (former != r->feature_level)
        set_values(timeline_add(s->draft, TIMELINE_CONFIG, SLICE_LIT(""), "features"), SCOPE_CLUSTER, r->name,
                   slice_str(TEXT(s, "%d", former)), slice_str(TEXT(s, "%d", r->feature_level)));
}

static struct slice former_quota(const struct step *s, const struct kp_client_quota_record *r)
{
    struct image_quota_part parts[ENTITY_PARTS_MAX] = {0};
    if (r->entity_count > ENTITY_PARTS_MAX)
        return SLICE_NULL;
    bool is_reversed =
        r->entity_count == 2 && slice_compare(r->entity[0].entity_type, r->entity[1].entity_type) > 0;
    for (int32_t i = 0; i < r->entity_count; i++)
        parts[is_reversed ? 1 - i : i] =
            (struct image_quota_part){r->entity[i].entity_type, r->entity[i].entity_name};
    const struct image_quota *q = image_quota(s->before, parts, r->entity_count);
    for (int32_t i = 0; q && i < q->values_count; i++)
        if (slice_equal(q->values[i].key, r->key))
            return slice_str(TEXT(s, "%.15g", q->values[i].value));
    return SLICE_NULL;
}

static void quota_changed(struct step *s, const struct kp_client_quota_record *r)
{
    struct slice former = former_quota(s, r),
                 value = r->remove ? SLICE_NULL : slice_str(TEXT(s, "%.15g", r->value));
    if (is_same(former, value))
        return;
    const char *entity = "";
    for (int32_t i = 0; i < r->entity_count; i++) {
        struct slice name = r->entity[i].entity_name;
        entity = TEXT(s, "%s%s%s %s", entity, i > 0 ? ", " : "", shown(s, r->entity[i].entity_type),
                      slice_is_null(name) ? "<default>" : shown(s, name));
    }
    set_values(timeline_add(s->draft, TIMELINE_QUOTA, slice_str(entity), entity), SCOPE_CLUSTER_CONFIGS,
               r->key, former, value);
}

// ---- access

static void acl_changed(struct step *s, const struct image_acl *a, const char *deed)
{
    if (a)
        (void)timeline_add(s->draft, TIMELINE_ACL, a->principal,
                           TEXT(s, "ACL %s: %s %s to %s %s:%s:%s from %s", deed,
                                acl_code_name(ACL_FIELD_PERMISSION, a->permission), shown(s, a->principal),
                                acl_code_name(ACL_FIELD_OPERATION, a->operation),
                                acl_code_name(ACL_FIELD_RESOURCE, a->resource_type),
                                acl_code_name(ACL_FIELD_PATTERN, a->pattern_type), shown(s, a->resource),
                                shown(s, a->host)));
}

static void credential_changed(struct step *s, struct slice user, int8_t mechanism)
{
    const char *deed = image_scram(s->before, mechanism, user) ? "got a new password" : "was created";
    (void)timeline_add(s->draft, TIMELINE_USER, user,
                       TEXT(s, "user %s %s for SCRAM-SHA-%d", shown(s, user),
                            image_scram(s->after, mechanism, user) ? deed : "was deleted",
                            mechanism == 1 ? 256 : 512));
}

static void add_record(struct step *s, const struct metadata_record *record)
{
    const union metadata_record_body *b = &record->body;
    switch (record->type) {
    case METADATA_PARTITION:
        partition_added(s, &b->partition);
        break;
    case METADATA_REMOVE_TOPIC:
        topic_removed(s, b->remove_topic.topic_id);
        break;
    case METADATA_CONFIG:
        config_changed(s, &b->config);
        break;
    case METADATA_FEATURE_LEVEL:
        feature_changed(s, &b->feature_level);
        break;
    case METADATA_CLIENT_QUOTA:
        quota_changed(s, &b->client_quota);
        break;
    case METADATA_ACCESS_CONTROL_ENTRY:
        acl_changed(s, image_acl(s->after, b->access_control_entry.id), "added");
        break;
    case METADATA_REMOVE_ACCESS_CONTROL_ENTRY:
        acl_changed(s, image_acl(s->before, b->remove_access_control_entry.id), "removed");
        break;
    case METADATA_USER_SCRAM_CREDENTIAL:
        credential_changed(s, b->user_scram_credential.name, b->user_scram_credential.mechanism);
        break;
    case METADATA_REMOVE_USER_SCRAM_CREDENTIAL:
        credential_changed(s, b->remove_user_scram_credential.name,
                           b->remove_user_scram_credential.mechanism);
        break;
    case METADATA_REGISTER_BROKER:
        broker_registered(s, b->register_broker.broker_id);
        break;
    case METADATA_BROKER_REGISTRATION_CHANGE:
        broker_changed(s, &b->broker_registration_change);
        break;
    case METADATA_UNREGISTER_BROKER:
        add_of_broker(s, b->unregister_broker.broker_id, "was unregistered");
        break;
    case METADATA_REGISTER_CONTROLLER:
        controller_registered(s, b->register_controller.controller_id);
        break;
    default:
        break;
    }
}

void record_changes(struct controller *c, const struct image *before, const struct record_list *records,
                    enum change_cause cause, struct timeline_draft *draft)
{
    struct step s = {before, c->image, cause, draft};
    for (uint32_t i = 0; i < records->count; i++)
        add_record(&s, &records->items[i]);
    log_offset id, newest = -1; // an event's id is the offset of its first record
    for (uint32_t i = 0; i < records->count; i++) {
        const struct kp_config_record *r = &records->items[i].body.config;
        if (records->items[i].type == METADATA_CONFIG &&
            event_of_resource(r->resource_type, r->resource_name, &id) && id > newest) {
            event_stored(&s, c, id);
            newest = id;
        }
    }
}
