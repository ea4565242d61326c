// SPDX-License-Identifier: Apache-2.0
// Registration of brokers and controllers, and their removal.
//
// One node id, one live process. A registration under an id whose process still has a session is refused,
// unless the newcomer has that process's log directories and there is evidence that it has ended. A copy of a
// disk has the directories but no such evidence. A process or machine that has been replaced gets the id
// back only if the operator reclaims it.
#include "core/controller/controller_defaults.h"
#include "core/controller/default_factor.h"
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/controller/departures.h"
#include "core/controller/moves/drain.h"
#include "core/controller/former_dirs.h"
#include "core/controller/moves/intent.h"
#include "core/controller/security/node_authorizers.h"
#include "core/controller/security/node_logins.h"
#include "core/controller/predecessor.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/node_features.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"
#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "core/protocol/gen/unregister_controller_request.h"
#include "core/protocol/gen/unregister_controller_response.h"
#include "core/protocol/kraft_tags.h"

#define SIGN_OF_LIFE_US 1000000 // for a running broker to find a new controller, or a dead one's last request

// Gives the features of a registration request the image's form, with room for one more. Macros, because the
// four generated structs are distinct types with the same fields.
#define READ_FEATURES(c, ranges, request)                                                                    \
    do {                                                                                                     \
        (ranges) = arena_alloc(                                                                              \
            (c)->arena, ((size_t)((request)->features_count > 0 ? (request)->features_count : 0) + 1) *      \
                            sizeof *(ranges));                                                               \
        for (int32_t f = 0; f < (request)->features_count; f++)                                              \
            (ranges)[f] = (struct image_feature_range){(request)->features[f].name,                          \
                                                       (request)->features[f].min_supported_version,         \
                                                       (request)->features[f].max_supported_version};        \
    } while (0)

// Copies them into the record and marks a stock node (release.h). The record gets room for one more.
#define COPY_FEATURES(c, record, request)                                                                    \
    do {                                                                                                     \
        int32_t count = (request)->features_count > 0 ? (request)->features_count : 0;                       \
        struct image_feature_range *ranges;                                                                  \
        READ_FEATURES(c, ranges, request);                                                                   \
        if (release_needs_stock_mark(ranges, count, (c)->client_id))                                         \
            ranges[count++] = (struct image_feature_range){SLICE_LIT(FEATURE_RELEASE), 0, RELEASE_STOCK};    \
        (record)->features = arena_zalloc((c)->arena, ((size_t)count + 1) * sizeof *(record)->features);     \
        (record)->features_count = count;                                                                    \
        for (int32_t f = 0; f < count; f++) {                                                                \
            (record)->features[f].name = ranges[f].name;                                                     \
            (record)->features[f].min_supported_version = ranges[f].min;                                     \
            (record)->features[f].max_supported_version = ranges[f].max;                                     \
        }                                                                                                    \
    } while (0)

static struct refusal check_features(struct controller *c, const struct kp_broker_registration_request *in)
{
    bool versioned = false;
    for (int32_t i = 0; i < in->features_count; i++)
        versioned = versioned || slice_equal_str(in->features[i].name, FEATURE_METADATA_VERSION);
    if (!versioned)
        return controller__refuse(c, KE_INVALID_REGISTRATION,
                                  "Broker %d did not report which metadata versions it supports.",
                                  in->broker_id);
    int32_t count;
    const struct image_feature *finalized = image_features(c->image, &count);
    for (int32_t i = 0; i <= count; i++) {
        bool kraft = i == count; // the quorum's own feature stands in no list
        struct slice name = kraft ? SLICE_LIT(FEATURE_KRAFT_VERSION) : finalized[i].name;
        int16_t level = kraft ? c->kraft_version : finalized[i].level, min = 0, max = 0;
        bool listed = false;
        for (int32_t k = 0; k < in->features_count; k++) {
            if (!slice_equal(in->features[k].name, name))
                continue;
            min = in->features[k].min_supported_version;
            max = in->features[k].max_supported_version;
            listed = true;
        }
        if (kraft && !listed)
            continue;
        if (level < min || level > max)
            return controller__refuse(
                c, KE_UNSUPPORTED_VERSION,
                "Broker %d supports levels %d to %d of " SLICE_FMT
                ", but the cluster is at level %d: use a compatible release, or change the level.",
                in->broker_id, min, max, SLICE_ARG(name), level);
    }
    return NO_REFUSAL;
}

static int16_t release_asking(struct controller *c, const struct image_feature_range *features, int32_t count)
{
    return release_needs_stock_mark(features, count, c->client_id) ? RELEASE_STOCK
                                                                   : release_of(features, count);
}

static int16_t release_of_request(struct controller *c, const struct kp_broker_registration_request *in)
{
    struct image_feature_range *features;
    READ_FEATURES(c, features, in);
    return release_asking(c, features, in->features_count);
}

// The gate overlooks such a release (release.h), so it must never run again. It gets no KP_TAG_ID_TAKEN, on
// which it would advise emptying its directories.
static struct refusal check_release(struct controller *c, node_id id, int16_t release)
{
    if (!release_is_unsupported(release))
        return NO_REFUSAL;
    return controller__refuse(c, KE_UNSUPPORTED_VERSION,
                              "Node %d runs Kraft %s, which cannot join a cluster of %s. Start it with the "
                              "cluster's programs, and keep its directories.",
                              id, release_name(release), release_name(RELEASE_CURRENT));
}

static bool has_dir(const struct image_broker *b, struct uuid dir)
{
    for (int32_t i = 0; i < b->log_dirs_count; i++)
        if (uuid_equal(b->log_dirs[i], dir))
            return true;
    return false;
}

static struct refusal check_dirs(struct controller *c, const struct kp_broker_registration_request *in)
{
    if (controller__mv(c)->level < METADATA_VERSION_DIRECTORIES)
        return NO_REFUSAL;
    if (in->log_dirs_count <= 0)
        return controller__refuse(c, KE_INVALID_REGISTRATION, "Broker %d did not report any log directories.",
                                  in->broker_id);
    for (int32_t i = 0; i < in->log_dirs_count; i++) {
        char text[UUID_TEXT_BYTES];
        uuid_format(in->log_dirs[i], text);
        if (uuid_is_reserved(in->log_dirs[i]))
            return controller__refuse(c, KE_INVALID_REGISTRATION,
                                      "%s is reserved and cannot be used as a directory id.", text);
        for (int32_t k = 0; k < i; k++)
            if (uuid_equal(in->log_dirs[i], in->log_dirs[k]))
                return controller__refuse(c, KE_INVALID_REGISTRATION, "Directory %s is listed twice.", text);
        for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
            if (b->id != in->broker_id && has_dir(b, in->log_dirs[i]))
                return controller__refuse(c, KE_INVALID_REGISTRATION,
                                          "Directory %s is already registered by broker %d: was the disk "
                                          "copied? A new broker needs empty directories.",
                                          text, b->id);
    }
    return NO_REFUSAL;
}

static bool same_endpoints(const struct image_broker *b, const struct kp_broker_registration_request *in)
{
    if (b->endpoints_count != in->listeners_count || b->endpoints_count == 0)
        return false;
    for (int32_t i = 0; i < b->endpoints_count; i++) {
        bool found = false;
        for (int32_t k = 0; k < in->listeners_count && !found; k++)
            found = slice_equal(b->endpoints[i].name, in->listeners[k].name) &&
                    slice_equal(b->endpoints[i].host, in->listeners[k].host) &&
                    b->endpoints[i].port == in->listeners[k].port;
        if (!found)
            return false;
    }
    return true;
}

// Whether the process that holds the registration has ended, or is given up.
static bool is_vacant(struct controller *c, const struct kp_broker_registration_request *in,
                      const struct image_broker *old, const struct controller_session *session)
{
    if (!uuid_is_zero(in->incarnation_id) && uuid_equal(in->incarnation_id, c->opts->local_broker))
        return true; // the newcomer leads the quorum under that id
    if (old->in_controlled_shutdown || (old->fenced && !session->contacted) ||
        !controller_session_valid(c->sessions, old->id, old->epoch, c->now, c->opts->session_timeout_ms))
        return true;
    if (!predecessor_shares_dirs(in, old))
        return false;
    if (in->previous_broker_epoch == old->epoch)
        return true; // only its end makes that epoch known to a successor
    return same_endpoints(old, in) && (session->contacted ? session->disconnected >= session->heartbeat
                                                          : c->now >= c->sessions->started + SIGN_OF_LIFE_US);
}

// Whether the holder has sent a heartbeat well after the newcomer first asked, and so is not its predecessor.
static bool outlives_contest(struct controller *c, struct uuid newcomer, struct controller_session *session)
{
    if (!uuid_equal(session->contender, newcomer)) {
        session->contender = newcomer;
        session->contested = c->now;
    }
    return session->contacted && session->heartbeat > session->contested + SIGN_OF_LIFE_US &&
           session->heartbeat > session->disconnected;
}

// Tells the newcomer to stop.
static struct refusal send_away(struct controller *c, const char *why,
                                struct kp_broker_registration_response *out)
{
    struct refusal no = controller__refuse(c, KE_DUPLICATE_BROKER_REGISTRATION, "%s", why);
    kp_tag_add(&out->unknown_tags, KP_TAG_ID_TAKEN, no.text, c->arena);
    return no;
}

static const char *address_of(struct controller *c, const struct image_broker *b)
{
    if (b->endpoints_count == 0)
        return "an unknown address";
    return arena_printf(c->arena, SLICE_FMT ":%d", SLICE_ARG(b->endpoints[0].host),
                        (int)b->endpoints[0].port);
}

// A disk that was copied to another machine has the registered directory ids, but is known to end earlier.
// Kafka's brokers cannot reclaim an id, and may send an old epoch after a start that was interrupted.
static bool was_left_behind(struct controller *c, const struct kp_broker_registration_request *in,
                            const struct image_broker *old)
{
    return release_of_request(c, in) != RELEASE_STOCK && predecessor_shares_dirs(in, old) &&
           !same_endpoints(old, in) && in->previous_broker_epoch >= 0 &&
           in->previous_broker_epoch < old->epoch && !predecessor_left_all_records(c->image, in, old);
}

static struct refusal check_superseded(struct controller *c, const struct kp_broker_registration_request *in,
                                       const struct image_broker *old,
                                       struct kp_broker_registration_response *out)
{
    if (kp_tag_has(&in->unknown_tags, KP_TAG_RECLAIM))
        return NO_REFUSAL;
    const char *why = NULL;
    if (former_dirs_are_superseded(c->image, in->broker_id, in->log_dirs, in->log_dirs_count))
        why = "other log directories";
    else if (old && was_left_behind(c, in, old))
        why = "a copy of these log directories, or on those of which they are a backup";
    else
        return NO_REFUSAL;
    kp_tag_add_flag(&out->unknown_tags, KP_TAG_SUPERSEDED, c->arena);
    return send_away(c,
                     arena_printf(c->arena,
                                  "This machine or disk was replaced: broker %d has since run on %s%s%s.",
                                  in->broker_id, why, old ? ", at " : "", old ? address_of(c, old) : ""),
                     out);
}

static struct refusal check_duplicate(struct controller *c, const struct kp_broker_registration_request *in,
                                      const struct image_broker *old,
                                      struct kp_broker_registration_response *out)
{
    if (old && uuid_equal(old->incarnation, in->incarnation_id))
        return NO_REFUSAL;
    // A registration with the same directories and endpoints may be a late request of a dead predecessor.
    bool replaced = old && kp_tag_has(&in->unknown_tags, KP_TAG_REGISTERS_AGAIN) &&
                    in->previous_broker_epoch < old->epoch &&
                    !(predecessor_shares_dirs(in, old) && same_endpoints(old, in));
    if (!replaced) {
        struct refusal no = check_superseded(c, in, old, out);
        if (no.code != KE_NONE || !old)
            return no;
        struct controller_session *session = controller_session_of(c->sessions, old->id, old->epoch);
        if (is_vacant(c, in, old, session))
            return NO_REFUSAL;
        if (!outlives_contest(c, in->incarnation_id, session))
            return controller__refuse(
                c, KE_DUPLICATE_BROKER_REGISTRATION,
                "Another running process is registered as broker %d: stop it, or give this "
                "one a different node.id.",
                in->broker_id);
    }
    return send_away(
        c,
        arena_printf(c->arena, "Another process is broker %d, at %s, and %s.", old->id, address_of(c, old),
                     predecessor_shares_dirs(in, old) ? "one of the two runs on a copy of the other's disk"
                                                      : "has replaced this one"),
        out);
}

static struct refusal check_authorizer(struct controller *c, node_id id,
                                       const struct image_feature_range *features, int32_t count)
{
    const char *why = node_authorizer_refusal(c, id, features, count);
    return why ? (struct refusal){KE_SECURITY_DISABLED, slice_str(why)} : NO_REFUSAL;
}

static struct refusal check_registration(struct controller *c,
                                         const struct kp_broker_registration_request *in,
                                         const struct image_broker *old,
                                         struct kp_broker_registration_response *out)
{
    if (in->broker_id < 0)
        return controller__refuse(c, KE_INVALID_REQUEST, "%d is not a broker id.", in->broker_id);
    if (!slice_equal(in->cluster_id, c->opts->cluster_id))
        return controller__refuse(c, KE_INCONSISTENT_CLUSTER_ID,
                                  "Broker %d belongs to cluster " SLICE_FMT ", but this is cluster " SLICE_FMT
                                  ".",
                                  in->broker_id, SLICE_ARG(in->cluster_id), SLICE_ARG(c->opts->cluster_id));
    if (in->is_migrating_zk_broker)
        return controller__refuse(c, KE_BROKER_ID_NOT_REGISTERED,
                                  "Brokers cannot be migrated from ZooKeeper.");
    struct image_feature_range *features;
    READ_FEATURES(c, features, in);
    int16_t release = release_of_request(c, in);
    struct refusal no = check_release(c, in->broker_id, release);
    if (no.code == KE_NONE)
        no = check_duplicate(c, in, old, out);
    if (no.code == KE_NONE && !(old && uuid_equal(old->incarnation, in->incarnation_id)))
        no = check_authorizer(c, in->broker_id, features, in->features_count);
    if (no.code == KE_NONE)
        no = check_features(c, in);
    if (no.code == KE_NONE)
        no = check_dirs(c, in);
    if (no.code == KE_NONE)
        no = tier_store__check_broker(c, in->broker_id, release);
    if (no.code == KE_NONE)
        no = mirrors__check_broker(c, in->broker_id, release);
    return no;
}

static bool registers_dirs(struct controller *c)
{
    return controller__mv(c)->register_broker >= 3;
}

static void registration_record(struct controller *c, const struct kp_broker_registration_request *in,
                                const struct image_broker *old, struct record_list *records)
{
    bool same_process = old && uuid_equal(old->incarnation, in->incarnation_id);
    int16_t version = controller__mv(c)->register_broker;
    struct kp_register_broker_record *r =
        &record_list_add(records, METADATA_REGISTER_BROKER, version)->body.register_broker;
    r->broker_id = in->broker_id;
    r->incarnation_id = in->incarnation_id;
    r->broker_epoch = same_process ? old->epoch : c->next_offset + records->count - 1;
    r->rack = in->rack;
    r->fenced = same_process ? old->fenced : true;
    if (same_process)
        fence_reason_write((enum fence_reason)old->fence_reason, &r->unknown_tags, c->arena);
    else if (old && !old->fenced)
        fence_reason_write(FENCE_RESTARTED, &r->unknown_tags, c->arena);
    r->in_controlled_shutdown = same_process && old->in_controlled_shutdown;
    int32_t endpoints = in->listeners_count > 0 ? in->listeners_count : 0;
    r->end_points = arena_zalloc(c->arena, (size_t)endpoints * sizeof *r->end_points + 1);
    r->end_points_count = endpoints;
    for (int32_t i = 0; i < endpoints; i++) {
        r->end_points[i].name = in->listeners[i].name;
        r->end_points[i].host = in->listeners[i].host;
        r->end_points[i].port = in->listeners[i].port;
        r->end_points[i].security_protocol = in->listeners[i].security_protocol;
    }
    COPY_FEATURES(c, r, in);
    if (release_of_request(c, in) != RELEASE_STOCK) {
        r->features[r->features_count].name = SLICE_LIT(FEATURE_STORED_DEFAULTS);
        r->features[r->features_count++].max_supported_version = RELEASE_CURRENT;
    }
    if (registers_dirs(c) && in->log_dirs_count > 0) {
        r->log_dirs = in->log_dirs;
        r->log_dirs_count = in->log_dirs_count;
    }
}

static void register_defaults(struct controller *c, const struct kp_broker_registration_request *in,
                              const struct image_broker *old, struct record_list *records)
{
    struct image_feature_range *features;
    READ_FEATURES(c, features, in);
    const struct image_broker arriving = {
        .id = in->broker_id, .features = features, .features_count = in->features_count};
    controller_defaults_register(
        c, &arriving,
        old && (old->log_dirs_count <= 0 ? in->previous_broker_epoch >= 0 : predecessor_shares_dirs(in, old)),
        records);
}

// The default factor once the registration counts, with which the broker compares its own.
static int32_t factor_with(struct controller *c, struct record_list *records)
{
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    stage.replayed = records->count - 1;
    controller__staged(c, &stage, records);
    int32_t named = default_factor_named(c, SLICE_LIT(""));
    controller__stage_end(c, &stage);
    return named > 0 ? named : FULL_FACTOR;
}

void controller_register_broker(struct controller *c, const struct kp_broker_registration_request *in,
                                int16_t version, struct kp_broker_registration_response *out,
                                struct record_list *records)
{
    kp_broker_registration_response_init(out);
    const struct image_broker *old = image_broker(c->image, in->broker_id);
    struct refusal no = check_registration(c, in, old, out);
    if (no.code != KE_NONE) {
        out->error_code = (int16_t)no.code;
        c->why = no.text;
        if (no.code != KE_DUPLICATE_BROKER_REGISTRATION)
            kp_tag_add(&out->unknown_tags, KP_TAG_NOT_REGISTERED, no.text, c->arena);
        return;
    }
    if (!old || !uuid_equal(old->incarnation, in->incarnation_id)) {
        predecessor_retire(c, in, old, records);
        if (records->count + FORMER_DIRS_RECORDS_MAX + DEFAULTS_RECORDS_MAX + 2 >= CONTROLLER_RECORDS_MAX) {
            out->error_code = KE_REQUEST_TIMED_OUT; // more may be left: asked again, the next ones follow
            return;
        }
        former_dirs_update(c->image, in->broker_id, in->log_dirs, in->log_dirs_count, registers_dirs(c),
                           records);
    }
    if (release_of_request(c, in) != RELEASE_STOCK) {
        node_login_note_caller(c, in->broker_id, records);
        register_defaults(c, in, old, records);
    }
    registration_record(c, in, old, records);
    out->broker_epoch = records->items[records->count - 1].body.register_broker.broker_epoch;
    struct controller_session *session = controller_session_of(c->sessions, in->broker_id, out->broker_epoch);
    session->heard = c->now;
    struct kp_topic_defaults defaults = {.num_partitions = c->opts->num_partitions,
                                         .replication_factor = factor_with(c, records)};
    kp_tag_add_topic_defaults(&out->unknown_tags, defaults, c->arena);
}

void controller_unregister_broker(struct controller *c, const struct kp_unregister_broker_request *in,
                                  struct kp_unregister_broker_response *out, struct record_list *records)
{
    kp_unregister_broker_response_init(out);
    const struct image_broker *b = image_broker(c->image, in->broker_id);
    struct refusal no = NO_REFUSAL;
    if (!b)
        no =
            controller__refuse(c, KE_BROKER_ID_NOT_REGISTERED, "Broker %d is not registered.", in->broker_id);
    else if (!b->fenced)
        no = controller__refuse(c, KE_INVALID_REQUEST,
                                "Broker %d is still running: stop it before you unregister it.",
                                in->broker_id);
    else if (departure_outlasts_batch(c->image, b)) // nothing would take it out of the rest
        no = controller__refuse(c, KE_REQUEST_TIMED_OUT,
                                "Broker %d is still leaving its partitions: ask again in a moment.",
                                in->broker_id);
    out->error_code = (int16_t)no.code;
    out->error_message = no.code == KE_NONE ? SLICE_LIT("") : no.text;
    if (no.code != KE_NONE)
        return;
    controller__remove_from_isrs(c, b->id, true, records);
    if (records->count + FORMER_DIRS_RECORDS_MAX + 1 < CONTROLLER_RECORDS_MAX)
        former_dirs_update(c->image, b->id, NULL, 0, false, records);
    if (records->count + 2 < CONTROLLER_RECORDS_MAX) {
        drain__set_mark(c->image, b->id, false, records);
        intent_release_broker(c->image, b->id, records);
    }
    if (records->count + NODE_LISTENER_KINDS < CONTROLLER_RECORDS_MAX && !controller_is_voter(c, b->id))
        node_logins_forget(c->image, b->id, records);
    struct kp_unregister_broker_record *r =
        &record_list_add(records, METADATA_UNREGISTER_BROKER, 0)->body.unregister_broker;
    r->broker_id = b->id;
    r->broker_epoch = b->epoch;
    controller_session_forget(c->sessions, b->id);
}

void controller_register_controller(struct controller *c, const struct kp_controller_registration_request *in,
                                    struct kp_controller_registration_response *out,
                                    struct record_list *records)
{
    kp_controller_registration_response_init(out);
    const struct image_controller *old = image_controller(c->image, in->controller_id);
    struct image_feature_range *features;
    READ_FEATURES(c, features, in);
    struct refusal no = NO_REFUSAL;
    if (in->controller_id < 0 || uuid_is_zero(in->incarnation_id))
        no = controller__refuse(c, KE_INVALID_REQUEST,
                                "A controller registration needs a node id and an incarnation id.");
    else if (controller__mv(c)->level < METADATA_VERSION_CONTROLLERS)
        no = controller__refuse(c, KE_UNSUPPORTED_VERSION,
                                "metadata.version %s does not support controller registration.",
                                controller__mv(c)->name);
    else if ((no = check_release(c, in->controller_id, release_asking(c, features, in->features_count)))
                 .code != KE_NONE)
        kp_tag_add(&out->unknown_tags, KP_TAG_NOT_REGISTERED, no.text, c->arena);
    else if (!old || !uuid_equal(old->incarnation, in->incarnation_id))
        no = check_authorizer(c, in->controller_id, features, in->features_count);
    out->error_code = (int16_t)no.code;
    out->error_message = no.code == KE_NONE ? SLICE_LIT("") : no.text;
    if (no.code != KE_NONE)
        return;
    struct kp_register_controller_record *r =
        &record_list_add(records, METADATA_REGISTER_CONTROLLER, 0)->body.register_controller;
    int32_t endpoints = in->listeners_count > 0 ? in->listeners_count : 0;
    r->controller_id = in->controller_id;
    r->incarnation_id = in->incarnation_id;
    r->zk_migration_ready = in->zk_migration_ready;
    r->end_points = arena_zalloc(c->arena, (size_t)endpoints * sizeof *r->end_points + 1);
    r->end_points_count = endpoints;
    for (int32_t i = 0; i < endpoints; i++) {
        r->end_points[i].name = in->listeners[i].name;
        r->end_points[i].host = in->listeners[i].host;
        r->end_points[i].port = in->listeners[i].port;
        r->end_points[i].security_protocol = in->listeners[i].security_protocol;
    }
    COPY_FEATURES(c, r, in);
    node_login_note_caller(c, in->controller_id, records);
}

// Before there is a record to unregister a controller, a registration with FEATURE_RETIRED stands for it.
static void write_retirement(struct controller *c, const struct image_controller *gone,
                             struct record_list *records)
{
    struct kp_register_controller_record *r =
        &record_list_add(records, METADATA_REGISTER_CONTROLLER, 0)->body.register_controller;
    r->controller_id = gone->id;
    r->end_points = arena_zalloc(c->arena, ((size_t)gone->endpoints_count + 1) * sizeof *r->end_points);
    r->end_points_count = gone->endpoints_count;
    for (int32_t i = 0; i < gone->endpoints_count; i++) {
        r->end_points[i].name = gone->endpoints[i].name;
        r->end_points[i].host = gone->endpoints[i].host;
        r->end_points[i].port = gone->endpoints[i].port;
        r->end_points[i].security_protocol = gone->endpoints[i].security_protocol;
    }
    const struct feature_range *own = node_features(c->arena, NULL, 0, FEATURE_RETIRED, &r->features_count);
    r->features = arena_zalloc(c->arena, (size_t)r->features_count * sizeof *r->features);
    for (int32_t i = 0; i < r->features_count; i++) {
        r->features[i].name = slice_str(own[i].name);
        r->features[i].min_supported_version = own[i].min;
        r->features[i].max_supported_version = own[i].max;
    }
}

void controller_forget_controller(struct controller *c, const struct image_controller *gone,
                                  struct record_list *records)
{
    if (controller__mv(c)->level < METADATA_VERSION_UNREGISTER_CONTROLLER)
        write_retirement(c, gone, records);
    else
        record_list_add(records, METADATA_UNREGISTER_CONTROLLER, 0)
            ->body.unregister_controller.controller_id = gone->id;
    if (!image_broker(c->image, gone->id))
        node_logins_forget(c->image, gone->id, records);
}

void controller_unregister_controller(struct controller *c, const struct kp_unregister_controller_request *in,
                                      bool is_voter, struct kp_unregister_controller_response *out,
                                      struct record_list *records)
{
    kp_unregister_controller_response_init(out);
    struct refusal no = NO_REFUSAL;
    if (!image_controller(c->image, in->controller_id))
        no = controller__refuse(c, KE_CONTROLLER_ID_NOT_REGISTERED, "Controller %d is not registered.",
                                in->controller_id);
    else if (is_voter)
        no = controller__refuse(
            c, KE_INVALID_REQUEST,
            "Controller %d is a voter: remove it from the quorum before you unregister it.",
            in->controller_id);
    out->error_code = (int16_t)no.code;
    out->error_message = no.code == KE_NONE ? SLICE_LIT("") : no.text;
    if (no.code == KE_NONE)
        controller_forget_controller(c, image_controller(c->image, in->controller_id), records);
}
