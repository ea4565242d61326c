// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about brokers against a table that says who is registered, fenced and stopping.
//
// A seed draws what happens to five broker ids: processes register, beat, stop, fall silent and die, machines
// are replaced under an old id, requests and records come late with an epoch that is over, the controller
// changes. After every step the image must be what the table says. A second cluster has an older
// metadata.version, whose registrations name no log directories.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/core/model/model.h"

#define BROKERS 5
#define STEPS 250
#define STEPS_NAMELESS 100
#define EPOCHS_MAX 64 // of one id that are remembered
#define SESSION_US ((mono_us)9000 * 1000)

// What is known of one broker id.
struct known {
    bool registered;                 // there is a registration
    bool fenced, stopping;           // as it was decided; stopping: in controlled shutdown
    uint64_t incarnation, dir, host; // of the process that registered last
    broker_epoch epoch;              // of the registration
    mono_us heard;                   // when it was heard of last
    bool contacted;                  // the active controller has heard from it
    bool gone;                       // its process is known to be dead
    log_offset replayed;             // what it has, by its own word; -1 not said yet
    log_offset moved;                // end of what took its leaderships away while it stops; -1 nothing did
    broker_epoch epochs[EPOCHS_MAX]; // all that it was given, in a ring
    uint64_t epochs_count;           // of them
    uint64_t superseded[STEPS];      // directories that it had before
    unsigned superseded_count;       // of them
};

struct trial {
    struct cluster k;             // image, sessions, decider
    struct known b[BROKERS];      // id 1 first
    uint64_t incarnations, hosts; // numbers given out so far
    bool nameless;                // registrations name no directories
};

static struct lm_run *run; // the seed of this process

// ---- what the table says --------------------------------------------------------------------------------
static bool is_alive(const struct trial *t, const struct known *b)
{
    return !b->gone && t->k.c.now - b->heard < SESSION_US;
}

static bool leads(const struct trial *t, broker_id id)
{
    return image_set_count(t->k.img, IMAGE_SET_LEADER, id) > 0;
}

// Whether all who serve have replayed up to `offset`.
static bool all_have(const struct trial *t, log_offset offset)
{
    for (unsigned i = 0; i < BROKERS; i++)
        if (t->b[i].registered && !t->b[i].fenced && !t->b[i].stopping && t->b[i].replayed < offset)
            return false;
    return true;
}

static void check(struct trial *t, const char *checker)
{
    for (unsigned i = 0; i < BROKERS; i++) {
        const struct known *b = &t->b[i];
        const struct image_broker *is = image_broker(t->k.img, (broker_id)i + 1);
        LM_CHECK(run, checker, b->registered == (is != NULL), "broker %u is %sregistered", i + 1,
                 is ? "" : "not ");
        if (!is)
            continue;
        LM_CHECK(run, checker, is->epoch == b->epoch && is->fenced == b->fenced,
                 "broker %u has epoch %lld and is %s; it should have %lld and be %s", i + 1,
                 (long long)is->epoch, is->fenced ? "fenced" : "unfenced", (long long)b->epoch,
                 b->fenced ? "fenced" : "unfenced");
        LM_CHECK(run, checker, is->in_controlled_shutdown == b->stopping, "broker %u is %sstopping", i + 1,
                 is->in_controlled_shutdown ? "" : "not ");
        LM_CHECK(run, "the-fenced-lead-nothing", image_broker_active(is) || !leads(t, is->id),
                 "broker %u leads, but it is fenced or stops", i + 1);
    }
}

// ---- what happens ---------------------------------------------------------------------------------------
static uint64_t pick(uint64_t below)
{
    return lm_random(run, below);
}

// The epoch that a message names: most often the one that holds, else one that is over or never was.
static broker_epoch some_epoch(const struct trial *t, const struct known *b)
{
    if (b->registered && pick(4))
        return b->epoch;
    if (b->epochs_count == 0 || pick(5) == 0)
        return (broker_epoch)pick((uint64_t)image_offset(t->k.img) + 3);
    uint64_t kept = b->epochs_count < EPOCHS_MAX ? b->epochs_count : EPOCHS_MAX;
    return b->epochs[(b->epochs_count - 1 - pick(kept)) % EPOCHS_MAX];
}

// One id, one live process: another one is let in when the old one is gone, or when it shows the directory
// and the address of one that is not connected. A directory that another has replaced never is.
static enum kafka_error expected_of(const struct trial *t, const struct known *b, uint64_t incarnation,
                                    uint64_t dir, uint64_t host, bool hung_up)
{
    for (unsigned i = 0; i < b->superseded_count; i++)
        if (b->superseded[i] == dir)
            return KE_DUPLICATE_BROKER_REGISTRATION;
    bool connected = b->contacted ? !hung_up : t->k.c.now < t->k.sessions.started + 1000000;
    if (b->registered && b->incarnation != incarnation && !b->stopping && is_alive(t, b) &&
        (b->contacted || !b->fenced) && (t->nameless || b->dir != dir || b->host != host || connected))
        return KE_DUPLICATE_BROKER_REGISTRATION;
    for (unsigned i = 0; i < BROKERS && !t->nameless; i++)
        if (&t->b[i] != b && t->b[i].registered && t->b[i].dir == dir)
            return KE_INVALID_REGISTRATION;
    return KE_NONE;
}

static void registers(struct trial *t, broker_id id)
{
    struct known *b = &t->b[id - 1];
    uint64_t incarnation = b->incarnation, dir = b->dir, host = b->host;
    uint64_t how = pick(6); // 0: the same process asks again; 1, 2: it has started again
    if (how > 0 || incarnation == 0)
        incarnation = ++t->incarnations;
    if (how > 2 || host == 0) { // another machine, or a disk that was moved to one
        host = how == 3 && host ? host : ++t->hosts;
        dir = how == 4 && dir ? dir : pick(8) ? 1000 + ++t->hosts : t->b[pick(BROKERS)].dir;
        dir = dir ? dir : 1000 + ++t->hosts;
        if (b->superseded_count > 0 && pick(4) == 0)
            dir = b->superseded[pick(b->superseded_count)];
    }
    struct kp_broker_registration_request *in = cluster_registration(&t->k, id, incarnation, NULL);
    in->log_dirs[0] = uuid_number(5000 + dir);
    in->listeners[0].host = slice_str(arena_printf(&t->k.arena, "host%llu", (unsigned long long)host));
    bool hung_up = pick(2);
    if (b->registered)
        controller_session_of(&t->k.sessions, id, b->epoch)->disconnected = hung_up ? t->k.c.now : 0;
    enum kafka_error expected = expected_of(t, b, incarnation, dir, host, hung_up);
    lm_note(run, "broker %d registers: process %llu, directory %llu, host %llu", id,
            (unsigned long long)incarnation, (unsigned long long)dir, (unsigned long long)host);
    log_offset before = image_offset(t->k.img);
    enum kafka_error error = cluster_register(&t->k, in);
    lm_outcome(run, " %d", error);
    LM_CHECK(run, "one-live-process-for-an-id", error == expected, "the answer is %d and should be %d", error,
             expected);
    if (error != KE_NONE)
        return;
    bool same = b->registered && b->incarnation == incarnation;
    b->fenced = same ? b->fenced : true;
    b->stopping = same && b->stopping;
    b->registered = true;
    b->incarnation = incarnation;
    if (b->dir != 0 && b->dir != dir) // at every metadata.version (former_dirs.h)
        b->superseded[b->superseded_count++] = b->dir;
    b->dir = dir;
    b->host = host;
    b->heard = t->k.c.now;
    b->contacted = same && b->contacted;
    if (same) // it keeps its epoch
        return;
    b->epoch = image_offset(t->k.img); // its registration is the last record
    LM_CHECK(run, "broker-epochs-rise", b->epoch > before, "epoch %lld at offset %lld", (long long)b->epoch,
             (long long)before);
    b->gone = false;
    b->replayed = b->moved = -1;
    b->epochs[b->epochs_count++ % EPOCHS_MAX] = b->epoch;
}

// What a heartbeat makes of a broker. Returns whether it may stop now.
static bool beat_changes(const struct trial *t, struct known *b, broker_id id, bool fence, bool stop)
{
    if (b->fenced) {
        b->fenced = stop || fence || b->stopping || b->replayed < b->epoch;
        return stop;
    }
    if (b->stopping) {
        b->fenced = !leads(t, id) && all_have(t, b->moved);
        return b->fenced;
    }
    b->stopping = stop && !fence && leads(t, id);
    b->fenced = fence || (stop && !b->stopping);
    return stop && b->fenced;
}

static void beats(struct trial *t, broker_id id)
{
    struct known *b = &t->b[id - 1];
    struct kp_broker_heartbeat_request in;
    struct kp_broker_heartbeat_response out;
    kp_broker_heartbeat_request_init(&in);
    in.broker_id = id;
    in.broker_epoch = some_epoch(t, b);
    in.current_metadata_offset = image_offset(t->k.img);
    if (pick(3) == 0) // it lags
        in.current_metadata_offset -= (log_offset)pick((uint64_t)(in.current_metadata_offset < 9 ? 1 : 9));
    in.want_fence = pick(12) == 0;
    in.want_shut_down = pick(12) == 0 || (b->stopping && pick(4));
    lm_note(run, "broker %d beats: epoch %lld, has %lld%s%s", id, (long long)in.broker_epoch,
            (long long)in.current_metadata_offset, in.want_fence ? ", wants a fence" : "",
            in.want_shut_down ? ", wants to stop" : "");
    enum kafka_error expected =
        b->registered && b->epoch == in.broker_epoch ? KE_NONE : KE_STALE_BROKER_EPOCH;
    bool may_stop = false;
    if (expected == KE_NONE) {
        b->heard = t->k.c.now;
        b->gone = false;
        b->contacted = true;
        b->replayed = in.current_metadata_offset;
        may_stop = beat_changes(t, b, id, in.want_fence, in.want_shut_down);
    }
    controller_session_touch(&t->k.sessions, id, in.broker_epoch, t->k.c.now); // as when it comes
    controller_broker_heartbeat(cluster_op(&t->k), &in, &out, &t->k.records);
    cluster_commit(&t->k);
    lm_outcome(run, " %d%s%s", out.error_code, out.is_fenced ? " fenced" : "",
               out.should_shut_down ? " stop" : "");
    if (b->stopping && !b->fenced && t->k.records.count > 0)
        b->moved = image_offset(t->k.img);
    LM_CHECK(run, "heartbeats-of-one-epoch", out.error_code == expected, "the answer is %d and should be %d",
             out.error_code, expected);
    if (expected == KE_NONE)
        LM_CHECK(run, "brokers-are-told-what-they-are",
                 out.is_fenced == b->fenced && out.should_shut_down == may_stop &&
                     out.is_caught_up == (b->replayed >= b->epoch),
                 "broker %d is %s and may%s stop", id, b->fenced ? "fenced" : "unfenced",
                 may_stop ? "" : " not");
}

static void dies(struct trial *t, broker_id id)
{
    struct known *b = &t->b[id - 1];
    broker_epoch epoch = some_epoch(t, b);
    lm_note(run, "the process of broker %d with epoch %lld is gone", id, (long long)epoch);
    controller_fence_gone_broker(cluster_op(&t->k), id, epoch, &t->k.records);
    cluster_commit(&t->k);
    if (b->registered && b->epoch == epoch)
        b->gone = b->fenced = true;
}

static void time_passes(struct trial *t)
{
    t->k.c.now += pick(10) ? pick(1500 * 1000) : pick(2 * SESSION_US);
    lm_note(run, "it is %llu ms, sessions are looked at", (unsigned long long)t->k.c.now / 1000);
    controller_expire_sessions(cluster_op(&t->k), &t->k.records);
    cluster_commit(&t->k);
    for (unsigned i = 0; i < BROKERS; i++)
        t->b[i].fenced = t->b[i].fenced || (t->b[i].registered && !is_alive(t, &t->b[i]));
}

static void controller_changes(struct trial *t)
{
    lm_note(run, "another controller is active");
    controller_sessions_reset(&t->k.sessions, t->k.c.now);
    for (unsigned i = 0; i < BROKERS; i++) {
        t->b[i].heard = t->k.c.now;
        t->b[i].gone = t->b[i].contacted = false;
        t->b[i].replayed = t->b[i].moved = -1;
    }
}

static void unregister(struct trial *t, broker_id id)
{
    struct known *b = &t->b[id - 1];
    struct kp_unregister_broker_request in = {.broker_id = id};
    struct kp_unregister_broker_response out;
    lm_note(run, "broker %d is unregistered", id);
    controller_unregister_broker(cluster_op(&t->k), &in, &out, &t->k.records);
    cluster_commit(&t->k);
    enum kafka_error expected = !b->registered ? KE_BROKER_ID_NOT_REGISTERED
                                : !b->fenced   ? KE_INVALID_REQUEST
                                               : KE_NONE;
    LM_CHECK(run, "the-living-stay-registered", out.error_code == expected,
             "the answer is %d and should be %d", out.error_code, expected);
    b->registered = b->registered && !b->fenced;
}

// A record that names an epoch which is not the registration's is refused, whoever wrote it.
static void record_comes(struct trial *t, broker_id id)
{
    struct known *b = &t->b[id - 1];
    static const struct {
        enum metadata_record_type type;
        int16_t version;
    } kinds[] = {{METADATA_FENCE_BROKER, 0},
                 {METADATA_UNFENCE_BROKER, 0},
                 {METADATA_BROKER_REGISTRATION_CHANGE, 1},
                 {METADATA_UNREGISTER_BROKER, 0}};
    unsigned kind = (unsigned)pick(4);
    broker_epoch epoch = some_epoch(t, b);
    struct metadata_record r;
    metadata_record_init(&r, kinds[kind].type, kinds[kind].version);
    switch (kind) {
    case 0:
        r.body.fence_broker.id = id;
        r.body.fence_broker.epoch = epoch;
        break;
    case 1:
        r.body.unfence_broker.id = id;
        r.body.unfence_broker.epoch = epoch;
        break;
    case 2:
        r.body.broker_registration_change.broker_id = id;
        r.body.broker_registration_change.broker_epoch = epoch;
        r.body.broker_registration_change.fenced = b->fenced ? -1 : 1;
        break;
    default:
        r.body.unregister_broker.broker_id = id;
        r.body.unregister_broker.broker_epoch = epoch;
    }
    lm_note(run, "a record of type %d comes for epoch %lld of broker %d", (int)kinds[kind].type,
            (long long)epoch, id);
    struct errmsg msg;
    struct image_builder *builder = image_builder_create(t->k.img);
    int err = image_replay(builder, &r, image_offset(t->k.img) + 1, 1, &msg);
    image_builder_drop(builder); // only its judgement is wanted
    int expected = b->registered && b->epoch == epoch ? 0 : ERR_INVALID;
    LM_CHECK(run, "records-of-one-epoch", err == expected, "replay says %s and should say %s", err_text(err),
             err_text(expected));
}

static void topics_change(struct trial *t)
{
    const char *name = arena_printf(&t->k.arena, "t%llu", (unsigned long long)pick(4));
    if (!image_topic_named(t->k.img, slice_str(name))) {
        lm_note(run, "topic %s is made", name);
        (void)cluster_create(&t->k, name, 1 + (int32_t)pick(5), (int16_t)(1 + pick(3)));
        return;
    }
    struct slice names = slice_str(name);
    struct kp_delete_topics_request in = {.topic_names = &names, .topic_names_count = 1};
    struct kp_delete_topics_response out;
    lm_note(run, "topic %s is deleted", name);
    controller_delete_topics(cluster_op(&t->k), &in, 5, &out, &t->k.records);
    cluster_commit(&t->k);
}

// ---- a seed ---------------------------------------------------------------------------------------------
static void step(struct trial *t)
{
    broker_id id = 1 + (broker_id)pick(BROKERS);
    uint64_t what = pick(40);
    if (what < 6) {
        registers(t, id);
        check(t, "one-live-process-for-an-id");
    } else if (what < 22) {
        beats(t, id);
        check(t, "heartbeats-decide-who-serves");
    } else if (what < 25) {
        dies(t, id);
        check(t, "the-dead-take-nobody-along");
    } else if (what < 32) {
        time_passes(t);
        check(t, "the-silent-are-fenced");
    } else if (what < 33) {
        controller_changes(t);
    } else if (what < 34) {
        unregister(t, id);
        check(t, "the-living-stay-registered");
    } else if (what < 37) {
        record_comes(t, id);
    } else {
        topics_change(t);
        check(t, "topics-change-no-broker");
    }
}

static void live(bool nameless, int steps)
{
    struct trial t = {.nameless = nameless};
    cluster_init(&t.k);
    t.k.c.now = 1; // 0 means "never" in a session
    t.k.seed = pick(UINT64_MAX);
    if (nameless) {
        int16_t level =
            (int16_t)(METADATA_VERSION_MIN + pick(METADATA_VERSION_DIRECTORIES - METADATA_VERSION_MIN));
        lm_note(run, "a cluster of metadata.version %d", level);
        cluster_feature(&t.k, FEATURE_METADATA_VERSION, level);
    }
    for (int i = 0; i < steps; i++) {
        run->told->step++;
        step(&t);
    }
    cluster_fini(&t.k);
}

static void life(void **state)
{
    (void)state;
    live(false, STEPS);
    live(true, STEPS_NAMELESS);
}

static void run_brokers(struct lm_run *r)
{
    run = r;
    lm_run_caught(r, life);
}

const struct lm_model model_brokers = {"brokers", run_brokers};
