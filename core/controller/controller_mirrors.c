// SPDX-License-Identifier: Apache-2.0
// AlterMirror: the life of a mirror, from its creation to its promotion and deletion.
#include "core/controller/controller_mirrors.h"

#include "core/controller/controller_priv.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"
#include "core/security/authorize.h"

#define SETTINGS_MAX 100 // of one request
#define RECORDS_MAX                                                                                          \
    (CONTROLLER_RECORDS_MAX - 10) // leaves room to finish a partition, its topic and the mirror

typedef struct kp_alter_mirror_request request;

// A walk over the partitions of a mirror's topics that are not promoted. Zero it first.
struct walk {
    const struct image_topic *topic;
    struct mirrored_topic origin;
    partition_id index;
    struct mirrored_partition state;
};

static bool walk_next(const struct image *image, const struct mirror *m, struct walk *w)
{
    w->index++;
    while (!w->topic || w->origin.promoted || w->index >= topic_partition_count(w->topic)) {
        w->topic = mirrored_topic_next(image, m->name, w->topic, &w->origin);
        w->index = 0;
        if (!w->topic)
            return false;
    }
    w->state = mirrored_partition_of(image, topic_id(w->topic), &w->origin, w->index);
    return true;
}

static void walk_write(const struct walk *w, struct record_list *records)
{
    mirrored_partition_write(records, topic_id(w->topic), &w->origin, w->index, &w->state);
}

// ---- promotion

leader_epoch mirrors__next_epoch(struct controller *c, const struct image_topic *t, partition_id index,
                                 struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader != LEADER_NONE)
        partition_change__set_leader(c, partition_change__add_record(c, t, index, records), p->leader);
    return p->epoch + 1;
}

struct refusal mirrors__check_promotion(struct controller *c, const struct mirror *m)
{
    for (struct walk w = {0}; walk_next(c->image, m, &w);)
        if (w.state.stop.len > 0 || w.state.mode == MIRROR_MODE_WAITING)
            return controller__refuse(
                c, KE_POLICY_VIOLATION,
                "Partition " SLICE_FMT "-%d cannot catch up: " SLICE_FMT
                ". Force the promotion to do without.",
                SLICE_ARG(topic_name(w.topic)), w.index,
                SLICE_ARG(w.state.stop.len > 0 ? w.state.stop : SLICE_LIT("the source is not promoted")));
    return NO_REFUSAL;
}

void mirrors__promote(struct controller *c, struct mirror m, struct record_list *records)
{
    m.state = MIRROR_PROMOTED;
    for (struct walk w = {0}; walk_next(c->image, &m, &w);) {
        if (records->count >= RECORDS_MAX) {
            m.state = MIRROR_PROMOTING;
            break;
        }
        if (w.state.fork_epoch < 0) { // one that still waits has nothing of the source, and needs no fork
            w.state.fork_epoch =
                w.state.mode == MIRROR_MODE_COPY ? mirrors__next_epoch(c, w.topic, w.index, records) : 0;
            w.state.stop.len = 0;
            walk_write(&w, records);
        }
        if (w.index + 1 == topic_partition_count(w.topic)) {
            w.origin.promoted = true;
            mirrored_topic_write(records, topic_id(w.topic), &w.origin);
        }
    }
    mirror_write(records, &m);
}

static bool find_promoting(const struct image *image, struct mirror *out)
{
    for (int32_t i = 0; i < mirror_count(image); i++) {
        *out = mirror_at(image, i);
        if (out->state == MIRROR_PROMOTING)
            return true;
    }
    return false;
}

bool controller_mirrors_promoting(const struct image *image)
{
    struct mirror m;
    return find_promoting(image, &m);
}

void controller_step_mirrors(struct controller *c, struct record_list *records)
{
    struct mirror m;
    if (find_promoting(c->image, &m))
        mirrors__promote(c, m, records);
}

// ---- settings

static struct refusal write_settings(struct controller *c, const request *in, struct record_list *records)
{
    if (in->settings_count > SETTINGS_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "Give at most %d settings.", SETTINGS_MAX);
    struct image_config_entry configs[SETTINGS_MAX];
    int32_t count = 0;
    for (int32_t i = 0; i < in->settings_count; i++) {
        struct slice key = in->settings[i].name, value = in->settings[i].value;
        struct errmsg why;
        if (mirror_check_setting(key, value, &why) != 0)
            return controller__refuse(c, KE_INVALID_CONFIG, "%s", why.text);
        if (in->action == MIRROR_CHANGE && slice_equal_str(key, MIRROR_FAILBACK))
            return controller__refuse(c, KE_INVALID_CONFIG, "Only a new mirror can be a failback.");
        if (mirror_config_key(key).len > 0 && !slice_is_null(value))
            configs[count++] = (struct image_config_entry){mirror_config_key(key), value};
        mirror_write_setting(records, in->name, key, value);
    }
    // As those of a new topic: the mirror may have the name of one that exists.
    return controller__check_configs(c, CONFIG_RESOURCE_TOPIC, SLICE_LIT(""), configs, count);
}

static bool names(const request *in, const char *key)
{
    for (int32_t i = 0; i < in->settings_count; i++)
        if (slice_equal_str(in->settings[i].name, key))
            return true;
    return false;
}

// ---- actions

static struct refusal create(struct controller *c, const request *in, struct record_list *records)
{
    struct mirror old;
    bool exists = mirror_find(c->image, in->name, &old);
    if (exists && old.state != MIRROR_PROMOTED)
        return controller__refuse(c, KE_DUPLICATE_RESOURCE, "Mirror '" SLICE_FMT "' already exists.",
                                  SLICE_ARG(in->name));
    if (!exists && mirror_count(c->image) >= MIRRORS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION, "A cluster can have at most %d mirrors.",
                                  MIRRORS_MAX);
    if (!names(in, MIRROR_SOURCE) || !names(in, MIRROR_TOPICS))
        return controller__refuse(c, KE_INVALID_CONFIG, "A mirror needs a source and a pattern of topics.");
    if (exists)
        mirror_write_removal(records, &old);
    mirror_write(records,
                 &(struct mirror){.name = in->name, .version = c->next_offset, .id = c->next_offset});
    struct refusal no = controller__require(c, CAPABILITY_MIRRORING, KE_UNSUPPORTED_VERSION);
    return no.code != KE_NONE ? no : write_settings(c, in, records);
}

// What does not fit the batch is left to the next request.
static void clear_stops(struct controller *c, const struct mirror *m, struct record_list *records)
{
    for (struct walk w = {0}; records->count < RECORDS_MAX && walk_next(c->image, m, &w);) {
        if (w.state.stop.len > 0) {
            w.state.stop.len = 0;
            walk_write(&w, records);
        }
    }
}

static struct refusal delete_mirror(struct controller *c, const struct mirror *m, struct record_list *records)
{
    struct walk w = {0};
    if (walk_next(c->image, m, &w))
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "Topic '" SLICE_FMT "' is still read-only. Promote the mirror to keep its "
                                  "topics, or pause it and delete them.",
                                  SLICE_ARG(topic_name(w.topic)));
    mirror_write_removal(records, m);
    return NO_REFUSAL;
}

// The settings decide what the brokers read with their stored login, and where they send it.
static bool directs_stored_login(const struct controller *c, const request *in)
{
    struct mirror m;
    if (in->action == MIRROR_CHANGE && mirror_find(c->image, in->name, &m) && m.credentials.len > 0)
        return true;
    for (int32_t i = 0; i < in->settings_count; i++)
        if (slice_equal_str(in->settings[i].name, MIRROR_CREDENTIALS) && in->settings[i].value.len > 0)
            return true;
    return false;
}

static struct refusal alter(struct controller *c, const request *in, struct record_list *records)
{
    struct mirror m;
    if (!mirror_name_is_valid(in->name))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A mirror's name has 1 to %d letters, digits, '.', '_' or '-'.",
                                  MIRROR_NAME_BYTES_MAX);
    if (in->action < MIRROR_CREATE || in->action > MIRROR_DELETE ||
        (in->action > MIRROR_CHANGE && in->settings_count > 0))
        return controller__refuse(c, KE_INVALID_REQUEST, "The action is unknown or takes no settings.");
    if (directs_stored_login(c, in) && !authorize_explicit(c->caller, ACL_ALTER))
        return (struct refusal){KE_CLUSTER_AUTHORIZATION_FAILED,
                                authorize_explicit_advice("A mirror with credentials", ACL_ALTER, c->arena)};
    if (in->action == MIRROR_CREATE)
        return create(c, in, records);
    if (!mirror_find(c->image, in->name, &m))
        return controller__refuse(c, KE_RESOURCE_NOT_FOUND, "There is no mirror '" SLICE_FMT "'.",
                                  SLICE_ARG(in->name));
    if (in->action == MIRROR_DELETE)
        return delete_mirror(c, &m, records);
    if (m.state >= MIRROR_PROMOTING && in->action >= MIRROR_PROMOTE)
        return NO_REFUSAL;
    if (m.state >= MIRROR_PROMOTING)
        return controller__refuse(c, KE_POLICY_VIOLATION, "Mirror '" SLICE_FMT "' has been promoted.",
                                  SLICE_ARG(in->name));
    m.version = c->next_offset;
    if (in->action == MIRROR_FORCE) {
        mirrors__promote(c, m, records);
        return NO_REFUSAL;
    }
    if (in->action == MIRROR_RESUME)
        clear_stops(c, &m, records);
    if (in->action != MIRROR_CHANGE)
        m.state = in->action == MIRROR_PAUSE    ? MIRROR_PAUSED
                  : in->action == MIRROR_RESUME ? MIRROR_MIRRORING
                                                : MIRROR_DRAINING;
    mirror_write(records, &m);
    return in->action == MIRROR_PROMOTE ? mirrors__check_promotion(c, &m) : write_settings(c, in, records);
}

void controller_alter_mirror(struct controller *c, const struct kp_alter_mirror_request *in,
                             struct kp_alter_mirror_response *out, struct record_list *records)
{
    uint32_t before = records->count;
    struct refusal no = alter(c, in, records);
    if (no.code != KE_NONE)
        record_list_cut(records, before);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}

// ---- for other decisions

// An older leader would accept writes to a copy, and ignore the fork of a promoted one.
struct refusal mirrors__check_broker(struct controller *c, broker_id id, int16_t release_level)
{
    if (release_can(release_level, CAPABILITY_MIRRORING) || !mirror_in_use(c->image))
        return NO_REFUSAL;
    return controller__refuse(
        c, KE_UNSUPPORTED_VERSION,
        "Broker %d cannot serve mirrored topics: run Kraft 0.3 or later on it, or delete "
        "the mirrors and their topics first.",
        id);
}

struct refusal mirrors__check_writable(struct controller *c, const struct image_topic *t)
{
    struct errmsg why;
    return mirror_explain_read_only(c->image, t, 0, &why)
               ? controller__refuse(c, KE_POLICY_VIOLATION, "%s", why.text)
               : NO_REFUSAL;
}
