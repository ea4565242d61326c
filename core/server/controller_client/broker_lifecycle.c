// SPDX-License-Identifier: Apache-2.0
// A broker's life: one request at a time to the active controller, a registration or a heartbeat.
#include "core/server/controller_client/broker_lifecycle.h"

#include "core/base/assert.h"
#include "core/base/logline.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/cleanup_change.h"
#include "core/config/topic_defaults.h"
#include "core/controller/sessions.h"
#include "core/metadata/formatted_defaults.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/metadata/node_features.h"
#include "core/server/request/limits.h"

#define OFFLINE_DIRS_MAX 64      // log.dirs has no more
#define DEFAULT_BYTES_MAX 256    // of a registered default, which is a number or a few words
#define CATCH_UP_MS 20           // between heartbeats while fenced
#define STOPPING_MS 5            // between heartbeats while stopping
#define RETRY_MS 100             // after a refused registration
#define SHUTDOWN_SILENCE_MS 3000 // a stopping broker that nobody answers goes by itself
#define SHUTDOWN_MS_MAX 60000    // longest controlled shutdown

#define LAST_STEP_MS 5000 // for one review of the leaders, and for their proposals at the time limit

enum lifecycle_state { LC_STARTING, LC_CATCHING_UP, LC_RUNNING, LC_HANDING_OVER, LC_STOPPING, LC_STOPPED };

// The reviews of a stopping broker's leaders.
struct leader_reviews {
    struct node_timer timer;     // starts the next one
    mono_us began;               // the one under way; 0 none
    log_offset offset;           // `replayed` when the last one began
    log_offset ready_offset;     // the leaders of this image are ready; INT64_MAX: no further review is made
    enum stop_progress progress; // by the last one
};

struct broker_lifecycle {
    struct broker_lifecycle_opts opts;     // as given
    enum lifecycle_state state;            // see the header
    broker_epoch epoch;                    // of the registration; -1 none
    log_offset replayed;                   // last offset published; -1 none
    struct channel_request request;        // the one request
    bool in_flight;                        // it is with the channel
    bool registering;                      // it is a registration
    bool again;                            // something changed while it was under way: another one at once
    bool wants_fence;                      // see broker_lifecycle_want_fence
    bool ever_registered;                  // the first registration has succeeded
    bool in_doubt;                         // a registration was sent and has not succeeded
    struct node_timer timer;               // next heartbeat or retry
    struct log_limit refused_limit;        // of the line that tells of a refused registration
    mono_us started;                       // for the registration timeout
    mono_us served_since;                  // see opts.served; 0: the last heartbeat has failed
    uint32_t served_over;                  // the channel's connection since then
    mono_us shutdown_started;              // for SHUTDOWN_MS_MAX
    mono_us heard;                         // last answer while stopping
    struct node_timer shutdown_timer;      // looks at the two
    struct leader_reviews reviews;         // while stopping
    struct uuid offline[OFFLINE_DIRS_MAX]; // log directories that failed
    uint32_t offline_count;                // of them
    struct uuid *cordoned;                 // log directories; NULL before the first image
    uint32_t cordoned_count;               // of them
};

#define FROM(ptr, field)                                                                                     \
    ((struct broker_lifecycle *)(void *)((char *)(ptr)-offsetof(struct broker_lifecycle, field)))

static void next_request(struct broker_lifecycle *lc);

static void later(struct broker_lifecycle *lc, uint32_t ms)
{
    node_timer_start(lc->opts.loop, &lc->timer, ms);
}

// ---- registration ---------------------------------------------------------------------------------------
// The controller needs these for the defaults of topics, and for how long the history is kept.
static void add_file_defaults(const struct config_values *file, struct kp_broker_registration_request *q,
                              struct arena *arena)
{
    for (size_t i = 0; file && i < file->count; i++) {
        const struct config_entry *e = file->items[i];
        bool is_needed = topic_defaults_depend_on(e->key) || cleanup_change_depends_on(e->key) ||
                         slice_equal_str(e->key, UNDO_TIME_KEY);
        if (!is_needed || slice_is_null(e->value) || config_trim(e->value).len > DEFAULT_BYTES_MAX)
            continue;
        struct kp_broker_registration_request_feature *f = &q->features[q->features_count++];
        kp_broker_registration_request_feature_init(f);
        f->name = slice_str(arena_printf(arena, FEATURE_DEFAULT SLICE_FMT "=" SLICE_FMT, SLICE_ARG(e->key),
                                         SLICE_ARG(config_trim(e->value))));
    }
}

static int encode_registration(struct channel_request *r, int16_t version, struct arena *arena,
                               struct rope *out)
{
    struct broker_lifecycle *lc = FROM(r, request);
    struct kp_broker_registration_request q;
    kp_broker_registration_request_init(&q);
    q.broker_id = lc->opts.id;
    q.cluster_id = slice_str(lc->opts.cluster_id);
    q.incarnation_id = lc->opts.incarnation;
    q.rack = slice_str(lc->opts.rack);
    q.previous_broker_epoch = lc->ever_registered ? lc->epoch : lc->opts.previous_epoch;
    q.listeners = arena_alloc(arena, (lc->opts.listeners_count + 1) * sizeof *q.listeners);
    for (uint32_t i = 0; i < lc->opts.listeners_count; i++) {
        struct kp_broker_registration_request_listener *l = &q.listeners[q.listeners_count++];
        kp_broker_registration_request_listener_init(l);
        l->name = lc->opts.listeners[i].name;
        l->host = lc->opts.listeners[i].host;
        l->port = lc->opts.listeners[i].port;
        l->security_protocol = (int16_t)lc->opts.listeners[i].security;
    }
    int32_t features_count = 0;
    const struct feature_range *ranges =
        node_features(arena, lc->opts.file, lc->opts.boot_id, NULL, &features_count);
    size_t room = (size_t)features_count + (lc->opts.file ? lc->opts.file->count : 0);
    q.features = arena_alloc(arena, room * sizeof *q.features);
    for (int32_t i = 0; i < features_count; i++) {
        struct kp_broker_registration_request_feature *f = &q.features[q.features_count++];
        kp_broker_registration_request_feature_init(f);
        f->name = slice_str(ranges[i].name);
        f->min_supported_version = ranges[i].min;
        f->max_supported_version = ranges[i].max;
    }
    add_file_defaults(lc->opts.file, &q, arena);
    q.log_dirs = arena_dup(arena, lc->opts.log_dirs, lc->opts.log_dirs_count * sizeof *q.log_dirs);
    q.log_dirs_count = (int32_t)lc->opts.log_dirs_count;
    if (!lc->ever_registered && lc->opts.reclaims)
        kp_tag_add_flag(&q.unknown_tags, KP_TAG_RECLAIM, arena);
    if (!lc->ever_registered && lc->opts.tag_synced_logs)
        lc->opts.tag_synced_logs(lc->opts.data, &q.unknown_tags, arena);
    if (lc->ever_registered)
        kp_tag_add_flag(&q.unknown_tags, KP_TAG_REGISTERS_AGAIN, arena);
    else
        kp_tag_add_clean_marks(&q.unknown_tags, lc->opts.log_dirs, lc->opts.dir_epochs,
                               lc->opts.log_dirs_count, arena);
    lc->in_doubt = true;
    return kp_broker_registration_request_encode(&q, out, version);
}

static void registration_refused(struct broker_lifecycle *lc, int16_t error, struct slice reason)
{
    struct errmsg why = {""};
    if (reason.len > 0)
        (void)err_set(&why, 0, SLICE_FMT, SLICE_ARG(reason));
    if (error == KE_SECURITY_DISABLED)
        node_stop(lc->opts.node, "%s", why.text);
    if (error == KE_INCONSISTENT_CLUSTER_ID)
        node_stop(
            lc->opts.node,
            "the controllers belong to another cluster than this broker's directories (cluster id %s): check "
            "controller.quorum.bootstrap.servers. If the controllers were formatted again, keep these "
            "directories "
            "and see recovery.md",
            lc->opts.cluster_id);
    mono_us waited = node_now(lc->opts.loop) - lc->started;
    if (!lc->ever_registered && waited >= (mono_us)lc->opts.registration_timeout_ms * 1000)
        node_stop(
            lc->opts.node, "broker %d could not register within %u ms (last answer: %s): %s", lc->opts.id,
            lc->opts.registration_timeout_ms, kafka_error_name(error),
            why.text[0] ? why.text
            : error == KE_REQUEST_TIMED_OUT
                ? "no active controller was found. Start a majority of the voters, and name one that "
                  "runs in controller.quorum.bootstrap.servers"
                : "is another process running with this node.id, and do the controllers have a leader?");
    bool waits = error == KE_DUPLICATE_BROKER_REGISTRATION && controller_channel_is_kafka(lc->opts.channel);
    if (log_limit_allow(&lc->refused_limit, node_now(lc->opts.loop), REFUSED_LOG_PERIOD_US, 1, NULL))
        log_warn(lc->opts.log, "lifecycle", "registration was refused, trying again",
                 "broker=%d error=%s%s%s%s", lc->opts.id, kafka_error_name(error),
                 why.text[0] ? " reason=" : "", why.text,
                 waits ? " hint=\"Kafka's controllers first let the last process's session expire\"" : "");
    later(lc, RETRY_MS);
}

static void warn_if_defaults_differ(const struct broker_lifecycle *lc, struct kp_topic_defaults theirs)
{
    int32_t partitions = lc->opts.num_partitions, factor = lc->opts.replication_factor;
    if (partitions > 0 && partitions != theirs.num_partitions)
        log_warn(
            lc->opts.log, "config",
            "the controller's value differs, and this broker's applies only to automatically created topics",
            "key=num.partitions broker=%d controller=%d", partitions, theirs.num_partitions);
    if (factor > 0 && factor != theirs.replication_factor)
        log_warn(lc->opts.log, "config",
                 "other nodes' files overrule this broker's value; give all files one value",
                 "key=default.replication.factor broker=%d controller=%d", factor, theirs.replication_factor);
}

static enum channel_verdict registration_answer(struct channel_request *r, int err, const void *response,
                                                struct slice body)
{
    struct broker_lifecycle *lc = FROM(r, request);
    const struct kp_broker_registration_response *a = response;
    int16_t error = (int16_t)(a ? a->error_code : channel_failure(err));
    if (err == ERR_UNSUPPORTED)
        error = KE_UNSUPPORTED_VERSION;
    struct errmsg taken = {""};
    if (error == KE_DUPLICATE_BROKER_REGISTRATION)
        (void)err_set(&taken, 0, SLICE_FMT, SLICE_ARG(kp_tag_get(&a->unknown_tags, KP_TAG_ID_TAKEN)));
    struct kp_topic_defaults defaults;
    if (a && error == KE_NONE && kp_tag_get_topic_defaults(&a->unknown_tags, &defaults))
        warn_if_defaults_differ(lc, defaults);
    if (error == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    lc->in_flight = false;
    if (lc->state == LC_STOPPED || err == ERR_CANCELED)
        return CHANNEL_DONE;
    if (taken.text[0])
        lc->opts.id_taken(lc->opts.data, taken.text, kp_tag_has(&a->unknown_tags, KP_TAG_SUPERSEDED));
    if (error != KE_NONE) {
        registration_refused(lc, error, a ? kp_tag_get(&a->unknown_tags, KP_TAG_NOT_REGISTERED) : SLICE_NULL);
        return CHANNEL_DONE;
    }
    lc->epoch = a->broker_epoch;
    lc->ever_registered = true;
    lc->in_doubt = false;
    if (lc->state == LC_STARTING)
        lc->state = LC_CATCHING_UP;
    log_info(lc->opts.log, "lifecycle", "registered", "broker=%d epoch=%lld", lc->opts.id,
             (long long)lc->epoch);
    lc->opts.registered(lc->opts.data, lc->epoch);
    next_request(lc);
    return CHANNEL_DONE;
}

// ---- heartbeats -----------------------------------------------------------------------------------------
static void name_silent_brokers(struct broker_lifecycle *lc, struct kp_unknown_tags *tags,
                                struct arena *arena)
{
    broker_id ids[SESSION_MISSED_MAX];
    uint32_t count = lc->opts.list_missed(lc->opts.data, ids, SESSION_MISSED_MAX);
    kp_tag_add_silent_brokers(tags, ids, count, arena);
}

static void name_full_dirs(struct broker_lifecycle *lc, struct kp_unknown_tags *tags, struct arena *arena)
{
    struct uuid ids[SESSION_FULL_DIRS_MAX];
    uint32_t count = lc->opts.list_full_dirs(lc->opts.data, ids, SESSION_FULL_DIRS_MAX);
    kp_tag_add_full_dirs(tags, ids, count, arena);
}

static int encode_heartbeat(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct broker_lifecycle *lc = FROM(r, request);
    struct kp_broker_heartbeat_request q;
    kp_broker_heartbeat_request_init(&q);
    q.broker_id = lc->opts.id;
    q.broker_epoch = lc->epoch;
    // The controller waits with the shutdown until this offset covers the hand-overs to this broker.
    bool is_unreviewed = lc->state == LC_STOPPING && lc->reviews.ready_offset < lc->replayed;
    q.current_metadata_offset = is_unreviewed ? lc->reviews.ready_offset : lc->replayed;
    q.want_fence = lc->wants_fence || lc->replayed < lc->epoch ||
                   (lc->state == LC_CATCHING_UP && !lc->opts.may_unfence(lc->opts.data));
    q.want_shut_down = lc->state == LC_STOPPING;
    q.offline_log_dirs = lc->offline;
    q.offline_log_dirs_count = (int32_t)lc->offline_count;
    if (lc->cordoned && version >= 2) {
        q.cordoned_log_dirs = lc->cordoned;
        q.cordoned_log_dirs_count = (int32_t)lc->cordoned_count;
    }
    lc->opts.tag_latency(lc->opts.data, &q.unknown_tags, arena);
    name_full_dirs(lc, &q.unknown_tags, arena);
    name_silent_brokers(lc, &q.unknown_tags, arena);
    return kp_broker_heartbeat_request_encode(&q, out, version);
}

static void finish_shutdown(struct broker_lifecycle *lc)
{
    if (lc->state == LC_STOPPED)
        return;
    lc->state = LC_STOPPED;
    node_timer_stop(lc->opts.loop, &lc->timer);
    node_timer_stop(lc->opts.loop, &lc->shutdown_timer);
    node_timer_stop(lc->opts.loop, &lc->reviews.timer);
    if (lc->in_flight)
        controller_channel_cancel(lc->opts.channel, &lc->request);
    lc->in_flight = false;
    lc->opts.stopped(lc->opts.data);
}

static void review_leaders(struct broker_lifecycle *lc)
{
    if (lc->reviews.began != 0)
        return;
    lc->reviews.began = node_now(lc->opts.loop);
    lc->reviews.offset = lc->replayed;
    lc->opts.review_leaders(lc->opts.data, (int64_t)(lc->reviews.began - lc->shutdown_started) / 1000);
}

static void ask_to_shut_down(struct broker_lifecycle *lc, log_offset ready_offset)
{
    lc->reviews.ready_offset = ready_offset;
    if (lc->state == LC_STOPPING)
        return;
    lc->state = LC_STOPPING;
    node_timer_stop(lc->opts.loop, &lc->reviews.timer);
    if (lc->in_flight)
        controller_channel_cancel(lc->opts.channel, &lc->request);
    lc->in_flight = false;
    next_request(lc);
}

static void note_served(struct broker_lifecycle *lc)
{
    uint32_t connection = controller_channel_connection(lc->opts.channel);
    if (lc->served_since == 0 || lc->served_over != connection)
        lc->served_since = node_now(lc->opts.loop);
    lc->served_over = connection;
    lc->opts.served(lc->opts.data, lc->served_since);
}

static void heartbeat_ok(struct broker_lifecycle *lc, const struct kp_broker_heartbeat_response *a)
{
    lc->heard = node_now(lc->opts.loop);
    lc->opts.answered(lc->opts.data, &a->unknown_tags);
    if (lc->state >= LC_HANDING_OVER && a->should_shut_down) {
        finish_shutdown(lc);
        return;
    }
    if (lc->state == LC_HANDING_OVER && a->is_fenced) {
        ask_to_shut_down(lc, INT64_MAX);
        return;
    }
    if (lc->state == LC_HANDING_OVER) {
        later(lc, lc->again ? 0 : RETRY_MS);
        return;
    }
    if (lc->state == LC_STOPPING) {
        if (lc->reviews.ready_offset < lc->replayed)
            review_leaders(lc);
        later(lc, STOPPING_MS);
        return;
    }
    if (a->is_fenced) {
        if (lc->state == LC_RUNNING)
            log_warn(lc->opts.log, "lifecycle", "the controller has fenced this broker",
                     "broker=%d epoch=%lld", lc->opts.id, (long long)lc->epoch);
        lc->state = LC_CATCHING_UP;
        if (lc->replayed >= lc->epoch && (!lc->wants_fence || lc->again)) // else a change of either goes on
            later(lc, CATCH_UP_MS);
        else
            later(lc, lc->opts.heartbeat_ms);
        return;
    }
    if (lc->state != LC_RUNNING) {
        lc->state = LC_RUNNING;
        log_info(lc->opts.log, "lifecycle", "unfenced", "broker=%d epoch=%lld", lc->opts.id,
                 (long long)lc->epoch);
    }
    note_served(lc);
    later(lc, lc->again ? 0 : lc->opts.heartbeat_ms);
}

static void heartbeat_refused(struct broker_lifecycle *lc, int16_t error)
{
    log_warn(lc->opts.log, "lifecycle", "heartbeat was refused", "broker=%d epoch=%lld error=%s", lc->opts.id,
             (long long)lc->epoch, kafka_error_name(error));
    if (lc->state >= LC_HANDING_OVER &&
        (error == KE_BROKER_ID_NOT_REGISTERED || error == KE_STALE_BROKER_EPOCH)) {
        finish_shutdown(lc);
        return;
    }
    if (error == KE_BROKER_ID_NOT_REGISTERED || error == KE_STALE_BROKER_EPOCH)
        lc->state = LC_STARTING; // unregistered, or somebody else took the id meanwhile: register anew
    later(lc, RETRY_MS);
}

static enum channel_verdict heartbeat_answer(struct channel_request *r, int err, const void *response,
                                             struct slice body)
{
    struct broker_lifecycle *lc = FROM(r, request);
    const struct kp_broker_heartbeat_response *a = response;
    int16_t error = (int16_t)(a ? a->error_code : channel_failure(err));
    if (error != KE_NONE)
        lc->served_since = 0;
    if (error == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    lc->in_flight = false;
    if (lc->state == LC_STOPPED || err == ERR_CANCELED)
        return CHANNEL_DONE;
    if (a && lc->opts.denied)
        atomic_store(lc->opts.denied, error == KE_CLUSTER_AUTHORIZATION_FAILED);
    if (error == KE_NONE)
        heartbeat_ok(lc, a);
    else
        heartbeat_refused(lc, error);
    lc->again = false;
    return CHANNEL_DONE;
}

// ---- what comes next ------------------------------------------------------------------------------------
static void next_request(struct broker_lifecycle *lc)
{
    if (lc->state == LC_STOPPED)
        return;
    if (lc->in_flight) {
        lc->again = true;
        return;
    }
    node_timer_stop(lc->opts.loop, &lc->timer);
    memset(&lc->request, 0, sizeof lc->request);
    bool heartbeat = lc->state != LC_STARTING;
    lc->request.api = heartbeat ? KP_API_BROKER_HEARTBEAT : KP_API_BROKER_REGISTRATION;
    lc->request.version_min = 0;
    lc->request.version_max = heartbeat ? 2 : 4;
    lc->request.timeout_ms = heartbeat ? lc->opts.heartbeat_ms * 4 : lc->opts.registration_timeout_ms;
    lc->request.encode = heartbeat ? encode_heartbeat : encode_registration;
    lc->request.answer = heartbeat ? heartbeat_answer : registration_answer;
    lc->in_flight = true;
    lc->again = false;
    controller_channel_send(lc->opts.channel, &lc->request);
}

static void timer_cb(struct node_timer *t)
{
    next_request(FROM(t, timer));
}

static void review_timer_cb(struct node_timer *t)
{
    review_leaders(FROM(t, reviews.timer));
}

static bool hand_over_is_overdue(const struct broker_lifecycle *lc, mono_us now)
{
    return now - lc->shutdown_started >= (mono_us)(HAND_OVER_STOP_MS + LAST_STEP_MS) * 1000 ||
           (lc->reviews.began != 0 && now - lc->reviews.began >= (mono_us)LAST_STEP_MS * 1000);
}

// A stopping broker does not wait for ever: nobody answers (the last controller may be stopping too), or it
// takes too long. Followers that are copying need no controller.
static void shutdown_timer_cb(struct node_timer *t)
{
    struct broker_lifecycle *lc = FROM(t, shutdown_timer);
    mono_us now = node_now(lc->opts.loop);
    bool hands_over = lc->state == LC_HANDING_OVER;
    bool gives_up = (now - lc->heard >= (mono_us)SHUTDOWN_SILENCE_MS * 1000 &&
                     !(hands_over && lc->reviews.progress == STOP_PROGRESS_COPYING)) ||
                    now - lc->shutdown_started >= (mono_us)SHUTDOWN_MS_MAX * 1000;
    if (hands_over && (gives_up || hand_over_is_overdue(lc, now))) {
        log_warn(lc->opts.log, "lifecycle",
                 "records that were written with acks=1 may be lost with this stop", "broker=%d",
                 lc->opts.id);
        if (!gives_up)
            ask_to_shut_down(lc, INT64_MAX);
    }
    if (gives_up) {
        log_warn(lc->opts.log, "lifecycle", "stopping without a completed controlled shutdown", "broker=%d",
                 lc->opts.id);
        finish_shutdown(lc);
        return;
    }
    node_timer_start(lc->opts.loop, &lc->shutdown_timer, RETRY_MS);
}

// ---- public ---------------------------------------------------------------------------------------------
struct broker_lifecycle *broker_lifecycle_start(const struct broker_lifecycle_opts *opts)
{
    MUST(node_loop_is_current(opts->loop));
    struct broker_lifecycle *lc = mem_zalloc(sizeof *lc);
    lc->opts = *opts;
    lc->epoch = lc->replayed = -1;
    lc->timer.fire = timer_cb;
    lc->shutdown_timer.fire = shutdown_timer_cb;
    lc->reviews.timer.fire = review_timer_cb;
    lc->started = node_now(opts->loop);
    next_request(lc);
    return lc;
}

void broker_lifecycle_replayed(struct broker_lifecycle *lc, log_offset offset)
{
    bool waited = lc->replayed < lc->epoch;
    lc->replayed = offset;
    if (lc->state == LC_CATCHING_UP && waited && offset >= lc->epoch)
        next_request(lc);
}

void broker_lifecycle_hurry(struct broker_lifecycle *lc)
{
    if (lc->state == LC_RUNNING || lc->state == LC_CATCHING_UP || lc->state == LC_HANDING_OVER)
        next_request(lc);
}

void broker_lifecycle_want_fence(struct broker_lifecycle *lc, bool wanted)
{
    if (lc->wants_fence == wanted)
        return;
    lc->wants_fence = wanted;
    broker_lifecycle_hurry(lc);
}

void broker_lifecycle_dir_offline(struct broker_lifecycle *lc, struct uuid dir)
{
    for (uint32_t i = 0; i < lc->offline_count; i++)
        if (uuid_equal(lc->offline[i], dir))
            return;
    if (lc->offline_count < OFFLINE_DIRS_MAX)
        lc->offline[lc->offline_count++] = dir;
    if (lc->state == LC_RUNNING || lc->state == LC_CATCHING_UP)
        next_request(lc);
}

void broker_lifecycle_cordon(struct broker_lifecycle *lc, struct uuid *dirs, uint32_t count)
{
    bool changed = lc->cordoned &&
                   (count != lc->cordoned_count || memcmp(dirs, lc->cordoned, count * sizeof *dirs) != 0);
    mem_free(lc->cordoned);
    lc->cordoned = dirs;
    lc->cordoned_count = count;
    if (changed)
        broker_lifecycle_hurry(lc);
}

struct uuid broker_lifecycle_incarnation(const struct broker_lifecycle *lc)
{
    return lc->opts.incarnation;
}

broker_epoch broker_lifecycle_epoch(const struct broker_lifecycle *lc)
{
    return lc->epoch;
}

bool broker_lifecycle_in_doubt(const struct broker_lifecycle *lc)
{
    return lc->in_doubt;
}

void broker_lifecycle_shut_down(struct broker_lifecycle *lc)
{
    MUST(lc->state < LC_HANDING_OVER);
    lc->heard = lc->shutdown_started = node_now(lc->opts.loop);
    if (lc->epoch < 0 || !lc->opts.controlled_shutdown) { // never registered: nothing to hand over
        finish_shutdown(lc);
        return;
    }
    if (lc->state == LC_RUNNING) {
        lc->state = LC_HANDING_OVER;
        review_leaders(lc);
        later(lc, RETRY_MS);
    } else {
        ask_to_shut_down(lc, INT64_MAX);
    }
    node_timer_start(lc->opts.loop, &lc->shutdown_timer, RETRY_MS);
}

// A review visits every partition, so the pauses between them grow with the wait.
void broker_lifecycle_leaders_reviewed(struct broker_lifecycle *lc, enum stop_progress progress)
{
    lc->reviews.began = 0;
    lc->reviews.progress = progress;
    if (lc->state == LC_STOPPED || lc->reviews.ready_offset == INT64_MAX)
        return;
    if (progress == STOP_PROGRESS_DONE) {
        ask_to_shut_down(lc, lc->reviews.offset);
        return;
    }
    lc->state = LC_HANDING_OVER;
    uint64_t pause_ms = 1 + (node_now(lc->opts.loop) - lc->shutdown_started) / 1000 / 8;
    node_timer_start(lc->opts.loop, &lc->reviews.timer, pause_ms < RETRY_MS ? pause_ms : RETRY_MS);
}

void broker_lifecycle_free(struct broker_lifecycle *lc)
{
    if (lc->in_flight)
        controller_channel_cancel(lc->opts.channel, &lc->request);
    node_timer_stop(lc->opts.loop, &lc->timer);
    node_timer_stop(lc->opts.loop, &lc->shutdown_timer);
    node_timer_stop(lc->opts.loop, &lc->reviews.timer);
    mem_free(lc->cordoned);
    mem_free(lc);
}
