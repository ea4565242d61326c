// SPDX-License-Identifier: Apache-2.0
// How brokers stopped, and what a controller makes of it that keeps eligible leader replicas (KIP-966).
//
// A seed draws one or two brokers with two log directories each, topics of one replica, and how the brokers
// go: in order, killed, with their machine, or in order but for one directory whose disk fails the last
// write. Who stopped in order or was killed, in all directories and in the registration that the controller
// knows, leads again as it was. Anybody else may have lost records: it leads only as one that recovers. At
// last brokers start without a way to the controller, and stop again. No topic syncs its writes, since
// such a log can prove that it is whole after any stop.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/config/resolve.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "tests/unit/core/model/model.h"
#include "tests/unit/core/server/node_fixture.h"

#define STEPS 12
#define BROKERS_MAX 2
#define VAIN_STARTS 2 // at the end
#define TOPICS_MAX (STEPS + 1 + VAIN_STARTS)
#define DIRS 2

enum stop { STOP_CLEAN, STOP_UNSURE, STOP_UNCLEAN }; // unsure: it may not have heard of its registration

struct trial {
    struct nodes n;              // one controller, the brokers
    unsigned brokers;            // of them
    unsigned topics;             // made so far; named by number
    enum stop worst[TOPICS_MAX]; // of all stops of its broker that a topic has seen
    bool recovered[TOPICS_MAX];  // its leader has been one that recovers
    bool killed;                 // since it last served; an orderly stop does not pass such a proof on
    bool cut;                    // the brokers do not reach the controller
};

static struct lm_run *run; // the seed of this process

static uint64_t pick(uint64_t below)
{
    return lm_random(run, below);
}

static const struct image *image_of(struct trial *t)
{
    return controller_node_image(nodes_active(&t->n)->server->controller);
}

static const struct image_partition *partition_of(struct trial *t, unsigned topic)
{
    char name[16];
    (void)snprintf(name, sizeof name, "t%u", topic);
    const struct image_topic *is = image_topic_named(image_of(t), slice_str(name));
    assert_non_null(is);
    return topic_partition(is, 0);
}

// A leader without followers recovers at once.
static void note_recoveries(void *data, struct world_host *h)
{
    struct trial *t = data;
    for (unsigned k = 0; h == t->n.node[0].host && k < t->topics; k++)
        t->recovered[k] |= partition_of(t, k)->recovery == RECOVERY_RECOVERING;
}

static void make_topic(struct trial *t)
{
    char name[16];
    (void)snprintf(name, sizeof name, "t%u", t->topics);
    lm_note(run, "topic %s is made", name);
    assert_int_equal(nodes_create_topic(&t->n, &t->n.node[0], name, 1, 10000), KE_NONE);
    t->worst[t->topics++] = STOP_CLEAN;
}

static void keep_eligible_replicas(struct trial *t)
{
    struct kp_update_features_request q;
    struct kp_update_features_request_feature_update_key f;
    kp_update_features_request_init(&q);
    kp_update_features_request_feature_update_key_init(&f);
    f.feature = SLICE_LIT("eligible.leader.replicas.version");
    f.max_version_level = 1;
    q.feature_updates = &f;
    q.feature_updates_count = 1;
    struct kp_update_features_response *a =
        nodes_ask(&t->n, &t->n.node[0], KP_API_UPDATE_FEATURES, 1, &q, 10000);
    assert_non_null(a);
    assert_int_equal(a->error_code, KE_NONE);
}

// ---- stops ----------------------------------------------------------------------------------------------
static enum stop stop_in_order(struct trial *t, struct sim_node *s, enum stop before)
{
    static const char *const marks[DIRS] = {"/data/.kafka_cleanshutdown", "/data1/.kafka_cleanshutdown"};
    struct vfs_faulty *disk = world_host_disk(s->host);
    bool served = s->running;
    unsigned failing = (unsigned)pick(2 * DIRS);
    lm_note(run, "broker %d stops%s%s", s->id, served ? "" : " while it starts",
            failing < DIRS ? ", and a disk fails its last write" : "");
    if (failing < DIRS) {
        vfs_faulty_fail_path(disk, marks[failing]);
        vfs_faulty_fail(disk, VFS_CALL_CREATE, 1, ERR_IO, true, false);
    }
    node_end(s);
    vfs_faulty_heal(disk);
    vfs_faulty_fail_path(disk, NULL);
    return failing < DIRS                                     ? STOP_UNCLEAN
           : served                                           ? STOP_CLEAN
           : before == STOP_UNCLEAN || (t->cut && !t->killed) ? before // what it knew is still so
                                                              : STOP_UNSURE;
}

static enum stop stop(struct trial *t, struct sim_node *s, enum stop before)
{
    bool served = s->running;
    t->killed = t->killed && !served;
    if (pick(2))
        return stop_in_order(t, s, before);
    bool machine = pick(2);
    lm_note(run, "broker %d: its %s", s->id, machine ? "machine dies" : "process is killed");
    node_crash(s, machine);
    t->killed = true;
    if (machine || served)
        return machine ? STOP_UNCLEAN : STOP_CLEAN;
    return before == STOP_UNCLEAN || t->cut ? before : STOP_UNSURE;
}

// What a registration says of the stop before it holds for every replica of the broker.
static void note_stop(struct trial *t, broker_id id, enum stop stopped)
{
    for (unsigned k = 0; k < t->topics; k++)
        if (partition_replicas(partition_of(t, k))[0] == id && stopped > t->worst[k])
            t->worst[k] = stopped;
}

static void start_again(struct trial *t)
{
    struct sim_node *s = &t->n.node[1 + pick(t->brokers)];
    enum stop stopped = stop(t, s, STOP_CLEAN);
    world_run(t->n.world, pick(2) ? 0 : pick(20000)); // its session may run out
    node_start(s);
    while (pick(4) == 0) { // it may not get far
        world_run(t->n.world, pick(100));
        if (s->running)
            note_stop(t, s->id, stopped);
        stopped = stop(t, s, stopped);
        node_start(s);
    }
    note_stop(t, s->id, stopped);
}

static void check(struct trial *t)
{
    LM_CHECK(run, "liveness", nodes_wait_running(&t->n, 60000), "a broker does not come back");
    for (unsigned k = 0; k < t->topics; k++) {
        const struct image_partition *p = partition_of(t, k);
        broker_id b = partition_replicas(p)[0];
        bool recovers = t->recovered[k];
        lm_note(run, "t%u: leader %d%s", k, p->leader, recovers ? ", recovering" : "");
        LM_CHECK(run, "liveness", p->leader == b, "t%u is led by %d, not by %d", k, p->leader, b);
        LM_CHECK(run, "unclean-stops-are-known",
                 t->worst[k] == STOP_UNSURE || recovers == (t->worst[k] == STOP_UNCLEAN),
                 "t%u leads %s, and its broker %s", k, recovers ? "as one that recovers" : "as it was",
                 t->worst[k] == STOP_UNCLEAN ? "has once not stopped in order"
                                             : "has always stopped in order");
    }
}

static void cut_all(struct trial *t)
{
    for (unsigned i = 1; i <= t->brokers; i++)
        world_cut(t->n.world, t->n.node[i].host, t->n.node[0].host, true);
    t->cut = true;
}

// It stops, starts some times in vain, and then for good.
static void start_in_vain(struct trial *t)
{
    struct sim_node *s = &t->n.node[1 + pick(t->brokers)];
    make_topic(t);
    enum stop stopped = stop(t, s, STOP_CLEAN);
    lm_note(run, "the controller is out of reach");
    cut_all(t);
    for (uint64_t starts = 1 + pick(3); starts > 0; starts--) {
        node_start(s);
        world_run(t->n.world, pick(2000));
        stopped = stop(t, s, stopped);
    }
    lm_note(run, "it is in reach again");
    world_heal(t->n.world);
    t->cut = false;
    note_stop(t, s->id, stopped);
    node_start(s);
}

// ---- a seed ---------------------------------------------------------------------------------------------
static void life(void **state)
{
    (void)state;
    struct trial *t = calloc(1, sizeof *t);
    assert_non_null(t);
    t->brokers = 1 + (unsigned)pick(BROKERS_MAX);
    nodes_init_dirs(&t->n, 1 + pick(UINT32_MAX), 1, t->brokers, false,
                    "log.flush.interval.messages=" FLUSH_NEVER, DIRS);
    nodes_start_all(&t->n);
    assert_true(nodes_wait_running(&t->n, 60000));
    keep_eligible_replicas(t);
    world_set_observer(t->n.world, note_recoveries, t);
    make_topic(t);
    for (int i = 0; i < STEPS; i++) {
        run->told->step++;
        if (pick(3))
            start_again(t);
        else
            make_topic(t);
        check(t);
    }
    for (int i = 0; i < VAIN_STARTS; i++) {
        start_in_vain(t);
        check(t);
    }
    world_set_observer(t->n.world, NULL, NULL);
    nodes_free(&t->n);
    free(t);
}

static void run_stops(struct lm_run *r)
{
    run = r;
    lm_run_caught(r, life);
}

const struct lm_model model_stops = {"stops", run_stops};
