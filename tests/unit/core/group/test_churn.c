// SPDX-License-Identifier: Apache-2.0
// Random histories of clients of both protocols that join, leave and crash while coordinators change.
//
// No partition may ever have two owners, and once the churn stops every partition must find one.
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define SEEDS 400
#define CHECKED_SEEDS 20 // compared with a replay after every step
#define STEPS 250
#define CLIENTS 4

struct actor {
    struct client client;
    enum { ABSENT, CONSUMER, JOINING, WAITING, SYNCING, STEADY } phase; // all but the first two are classic
};

static void act_classic(struct fixture *f, struct actor *a)
{
    struct client *c = &a->client;
    int error = a->phase == JOINING   ? join(f, c)
                : a->phase == SYNCING ? sync_group(f, c)
                : a->phase == WAITING ? outcome(f, c)
                                      : heartbeat(f, c);
    if (error == HELD) {
        a->phase = WAITING;
    } else if (error == KE_NONE) {
        a->phase = c->syncing ? STEADY : SYNCING;
    } else {
        assert_true(error == KE_REBALANCE_IN_PROGRESS || error == KE_ILLEGAL_GENERATION ||
                    error == KE_UNKNOWN_MEMBER_ID || error == KE_NOT_COORDINATOR ||
                    error == KE_FENCED_INSTANCE_ID);
        if (error == KE_UNKNOWN_MEMBER_ID || error == KE_FENCED_INSTANCE_ID)
            c->id = SLICE_NULL;
        c->owned = 0;
        a->phase = JOINING;
    }
}

static void act(struct fixture *f, struct actor *a)
{
    if (a->phase == CONSUMER) {
        int16_t error = beat(f, &a->client);
        assert_true(error == KE_NONE || error == KE_UNRELEASED_INSTANCE_ID);
    } else if (a->phase != ABSENT) {
        act_classic(f, a);
    }
}

static void restart(struct fixture *f, struct actor *a, const char *instance, uint64_t serial)
{
    struct history *h = &f->metadata;
    bool graceful = history_random(h, 4) > 0;
    if (graceful && a->phase == CONSUMER) {
        a->client.epoch = a->client.instance ? -2 : -1;
        beat(f, &a->client);
    } else if (graceful && a->phase != ABSENT && !a->client.instance) {
        leave(f, &a->client);
    }
    *a = (struct actor){.client.instance = history_random(h, 3) == 0 ? instance : NULL,
                        .phase = history_random(h, JOINING + 1)};
    if (a->phase == CONSUMER)
        a->client.id = history_text(h, "m", serial);
}

static unsigned owned_once(const struct actor *actors, uint64_t seed)
{
    unsigned all = 0;
    for (int i = 0; i < CLIENTS; i++) {
        if (all & actors[i].client.owned)
            fail_msg("seed %d: a partition has two owners", (int)seed);
        all |= actors[i].client.owned;
    }
    return all;
}

// Time passes only here, with every client taking its turn, so that only crashed ones time out.
static unsigned run_seconds(struct fixture *f, struct actor *actors, int seconds, uint64_t seed)
{
    for (int i = 0; i < seconds * CLIENTS; i++) {
        act(f, &actors[i % CLIENTS]);
        owned_once(actors, seed);
        advance(f, 1000 / CLIENTS);
    }
    return owned_once(actors, seed);
}

static void run_history(struct fixture *f, uint64_t seed)
{
    static const char *const instances[CLIENTS] = {"i0", "i1", "i2", "i3"};
    struct history *h = &f->metadata;
    struct actor actors[CLIENTS] = {0};
    h->seed = seed;
    f->unchecked = seed > CHECKED_SEEDS;
    configure(f, "group.consumer.assignment.interval.ms", seed % 2 ? "0" : "1000");
    configure(f, "group.consumer.assignors", seed % 3 ? "uniform" : "range");
    for (uint64_t step = 0; step < STEPS; step++) {
        uint64_t who = history_random(h, CLIENTS);
        uint64_t dice = history_random(h, 100);
        if (dice < 12)
            restart(f, &actors[who], instances[who], step);
        else if (dice < 16)
            reload(f, dice % 2);
        else if (dice < 20)
            run_seconds(f, actors, (int)history_random(h, 50), seed);
        else if (dice < 22 && actors[who].phase == CONSUMER)
            actors[who].client.regex = actors[who].client.regex ? NULL : "t|u";
        else
            act(f, &actors[who]);
        owned_once(actors, seed);
    }
    bool anybody = false;
    for (int i = 0; i < CLIENTS; i++)
        anybody |= actors[i].phase != ABSENT;
    if (run_seconds(f, actors, 150, seed) != (anybody ? ALL : 0))
        fail_msg("seed %d: a partition has no owner in a group that is %s", (int)seed, listed_as(f));
}

static void every_partition_has_one_owner(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        fixture_setup(state);
        run_history(*state, seed);
        fixture_teardown(state);
    }
}

TEST_GROUP("churn")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_partition_has_one_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
