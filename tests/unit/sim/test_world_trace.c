// SPDX-License-Identifier: Apache-2.0
// The same seed gives the same run, line by line; observers, heaps, and worlds that live long.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <raft.h>

#include "core/base/mem.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/sim/world_pair.h"
#include "tests/unit/test_group.h"

struct text {
    char *bytes; // lines so far
    size_t len, cap;
};

static void line(void *data, mono_us now, const char *host, const char *text)
{
    struct text *t = data;
    char buf[768];
    int n = snprintf(buf, sizeof buf, "%llu %s %s\n", (unsigned long long)now, host, text);
    if (t->len + (size_t)n + 1 > t->cap) {
        t->cap = t->cap * 2 + 4096;
        t->bytes = realloc(t->bytes, t->cap);
    }
    memcpy(t->bytes + t->len, buf, (size_t)n + 1);
    t->len += (size_t)n;
}

// Three controllers with faults; answers the hash.
static uint64_t quorum_run(uint64_t seed, struct text *t)
{
    struct cluster *c = cluster_new(seed, &(struct cluster_opts){.voters = 3, .servers = 3, .dynamic = true});
    if (t)
        world_set_trace(c->w, line, t);
    cluster_start_all(c);
    for (int i = 0; i < 40; i++) {
        unsigned k = (unsigned)world_between(c->w, 0, 2);
        uint64_t what = world_between(c->w, 0, 5);
        if (what == 0)
            cluster_crash(c, k, true);
        else if (what == 1 && !world_host_node(c->servers[k].host))
            cluster_start(c, k);
        else if (what == 2)
            world_cut_one_way(c->w, c->servers[k].host, c->servers[(k + 1) % 3].host, true);
        else if (what == 3)
            world_heal(c->w);
        (void)cluster_propose(c);
        cluster_run(c, world_between(c->w, 1, 300));
    }
    uint64_t hash = world_trace_hash(c->w);
    print_message("seed %llu: %llu events, hash %016llx\n", (unsigned long long)seed,
                  (unsigned long long)world_events(c->w), (unsigned long long)hash);
    cluster_free(c);
    return hash;
}

static void the_same_seed_gives_the_same_run(void **state)
{
    (void)state;
    struct text one = {NULL, 0, 0}, two = {NULL, 0, 0};
    uint64_t a = quorum_run(5, &one), b = quorum_run(5, &two);
    assert_true(a == b);
    assert_int_equal(one.len, two.len);
    assert_memory_equal(one.bytes, two.bytes, one.len);
    assert_true(quorum_run(5, NULL) == a); // looking on changes nothing
    assert_true(quorum_run(6, NULL) != a);
    assert_non_null(strstr(one.bytes, " boot"));
    assert_non_null(strstr(one.bytes, "quorum-state"));
    assert_null(strstr(one.bytes, "0x"));
    free(one.bytes);
    free(two.bytes);
}

static void notes_go_into_the_hash(void **state)
{
    (void)state;
    struct pair p;
    uint64_t hashes[3];
    for (int i = 0; i < 3; i++) {
        struct text t = {NULL, 0, 0};
        pair_init(&p, 1);
        world_set_trace(p.w, line, &t);
        if (i)
            world_note(p.w, p.a.host, "said %d", i);
        hashes[i] = world_trace_hash(p.w);
        if (i)
            assert_string_equal(t.bytes, i == 1 ? "1000000 a said 1\n" : "1000000 a said 2\n");
        free(t.bytes);
        pair_free(&p);
    }
    assert_true(hashes[0] != hashes[1] && hashes[1] != hashes[2]);
}

struct watch {
    struct pair *p;
    unsigned calls, of_a, of_b, of_world;
};

static void watch_cb(void *data, struct world_host *h)
{
    struct watch *x = data;
    x->calls++;
    x->of_a += h == x->p->a.host;
    x->of_b += h == x->p->b.host;
    x->of_world += h == NULL;
}

static void nothing(void *data)
{
    (void)data;
}

static void an_observer_is_called_after_every_event(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 2);
    pair_connect(&p);
    struct watch x = {.p = &p};
    world_set_observer(p.w, watch_cb, &x);
    uint64_t before = world_events(p.w);
    side_say(&p.a, "x"); // a call
    world_at(p.w, world_now(p.w) + 100, nothing, NULL);
    world_run(p.w, 10);
    assert_int_equal(world_events(p.w) - before, 2);
    assert_int_equal(x.calls, 3);
    assert_int_equal(x.of_a, 1);
    assert_int_equal(x.of_b, 1);
    assert_int_equal(x.of_world, 1);
    pair_free(&p);
}

struct blocks {
    void *one, *two;
};

static void allocate_inside(void *data)
{
    struct blocks *b = data;
    b->one = mem_alloc(100000);
    b->two = raft_malloc(50000);
}
static void free_inside(void *data)
{
    mem_free(((struct blocks *)data)->one);
}

static void memory_is_booked_to_the_node_the_librarys_too(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(7, &(struct cluster_opts){.voters = 1, .servers = 1, .dynamic = true});
    cluster_start_all(c);
    struct world_host *h = c->servers[0].host;
    uint64_t before = world_host_memory(h);
    struct blocks b;
    assert_true(world_call(world_host_node(h), allocate_inside, &b));
    assert_int_equal(world_host_memory(h), before + 150000);
    assert_true(world_call(world_host_node(h), free_inside, &b));
    assert_int_equal(world_host_memory(h), before + 50000);
    assert_true(world_host_memory_peak(h) >= before + 150000);
    cluster_crash(c, 0, false);
    assert_int_equal(world_host_memory(h), 0);
    cluster_free(c);
}

static void a_node_that_starts_a_thousand_times_leaves_nothing_behind(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 3);
    for (int i = 0; i < 2000; i++) {
        pair_connect(&p);
        side_say(&p.a, "x");
        side_say(&p.b, "y");
        if (i % 3 == 0)
            world_pause(p.b.host);
        world_run(p.w, 2);
        world_crash(p.b.host, i % 2);
        side_boot(&p.b);
        world_run(p.w, 10);
        assert_int_equal(world_conns(p.a.host), 0);
    }
    assert_int_equal(world_host_boots(p.b.host), 2001);
    pair_free(&p);
}

TEST_GROUP("world_trace")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_seed_gives_the_same_run),
        cmocka_unit_test(notes_go_into_the_hash),
        cmocka_unit_test(an_observer_is_called_after_every_event),
        cmocka_unit_test(memory_is_booked_to_the_node_the_librarys_too),
        cmocka_unit_test(a_node_that_starts_a_thousand_times_leaves_nothing_behind),
    };
    return cmocka_run_group_tests_name("world trace", tests, NULL, NULL);
}
