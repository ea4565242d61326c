// SPDX-License-Identifier: Apache-2.0
// Clients against a cluster without faults: everybody makes progress, and the last reader has all that was
// answered.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/record/batch.h"
#include "core/record/source.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/load/load.h"
#include "tests/unit/test_group.h"

#define ACKED_MAX 20000

struct acked {
    int client;
    struct uuid topic;
    int32_t partition;
    log_offset offset; // base
    uint32_t count;
    bool read; // by the last reader
};

// What the notes said; the checkers of a run are not here.
struct heard {
    struct sim s;
    unsigned sent[20], answered[20], reads[20], errors[20], admins[20], ghosts, obeyed, downs;
    struct acked *acked;
    unsigned acked_count;
};

static struct heard *heard_of(struct sim *s)
{
    return (struct heard *)(void *)s;
}

static unsigned place(int client)
{
    return client < 0 ? 19 : client == PLAN_CLIENTS_MAX ? 18 : (unsigned)client;
}

static void hear_answer(struct heard *h, const struct sim_note *n)
{
    if (n->error != 0) {
        h->errors[place(n->client)]++;
        return;
    }
    assert_true(h->acked_count < ACKED_MAX);
    h->answered[place(n->client)]++;
    if (n->topic[0] != 't')
        return; // a topic that its client deletes
    h->acked[h->acked_count++] =
        (struct acked){n->client, n->topic_id, n->partition, n->offset, n->count, false};
}

static void hear_read(struct heard *h, const struct sim_note *n)
{
    h->reads[place(n->client)]++;
    for (unsigned i = 0; i < h->acked_count && n->client == -1; i++) {
        struct acked *a = &h->acked[i];
        if (a->partition == n->partition && uuid_equal(a->topic, n->topic_id) && a->offset == n->offset &&
            a->count == n->count)
            a->read = true;
    }
}

void sim_note(struct sim *s, const struct sim_note *n)
{
    struct heard *h = heard_of(s);
    if (n->kind == NOTE_PRODUCE_SENT)
        h->sent[place(n->client)]++;
    else if (n->kind == NOTE_PRODUCE_ANSWER)
        hear_answer(h, n);
    else if (n->kind == NOTE_READ)
        hear_read(h, n);
    else if (n->kind == NOTE_ADMIN_ANSWER)
        h->admins[place(n->client)] += n->error == 0;
    else if (n->kind == NOTE_GHOST) {
        h->ghosts++;
        h->obeyed += n->obeyed;
        if (n->obeyed || getenv("KRAFT_VERBOSE"))
            fprintf(stderr, "ghost: %s, node %d: %d\n", n->text, n->node->id, n->error);
    } else if (n->kind == NOTE_NODE_DOWN)
        h->downs++;
    if (getenv("KRAFT_VERBOSE")) {
        fprintf(
            stderr, "%8.3f note %d client %d node %d %s-%d offset %lld error %d first %llu count %u %s %s\n",
            (double)world_now(s->world) / 1e6, n->kind, n->client, n->node ? n->node->id : 0,
            n->topic ? n->topic : "", n->partition, (long long)n->offset, n->error,
            (unsigned long long)n->first, n->count, n->text ? n->text : "", n->admin ? n->admin->topic : "");
    }
}

void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
{
    char text[400];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    fail_msg("%s: %s", checker, text);
    abort();
}

void sim_trace(struct sim *s, const char *who, const char *fmt, ...) {}

static void operate(struct heard *h, enum plan_kind kind, int64_t a, int64_t b)
{
    struct plan_event e = {.kind = kind, .a = a, .b = b, .node = -1, .other = -1};
    sim_load_operate(h->s.load, &e);
}

static bool is_well(void *data)
{
    return sim_cluster_is_well(data, NULL);
}
static bool is_idle(void *data)
{
    return sim_load_is_idle(data);
}
static bool is_read(void *data)
{
    return sim_load_final_read_done(data);
}

static struct plan small_plan(uint64_t seed, bool combined)
{
    struct plan p = {.seed = seed,
                     .controllers = 3,
                     .brokers = combined ? 1 : 3,
                     .combined = combined,
                     .dynamic = true,
                     .topics = 3,
                     .replicas = 1,
                     .flushed_topics = 1,
                     .log_dirs = 1 + (seed & 1),
                     .data_loops = 1 + (seed & 2),
                     .segment_bytes = 20000,
                     .snapshot_bytes = 5000};
    p.clients[0] = (struct plan_client){
        .kind = PLAN_PRODUCER, .pace_ms = 50, .batch = 5, .value_bytes = 200, .in_flight = 3, .acks = -1};
    p.clients[1] = (struct plan_client){.kind = PLAN_PRODUCER,
                                        .pace_ms = 50,
                                        .batch = 5,
                                        .value_bytes = 200,
                                        .in_flight = 3,
                                        .acks = 1,
                                        .compressed = true};
    p.clients[2] = (struct plan_client){
        .kind = PLAN_PRODUCER, .pace_ms = 50, .batch = 5, .value_bytes = 200, .in_flight = 3, .acks = 0};
    p.clients[3] = (struct plan_client){.kind = PLAN_IDEMPOTENT_PRODUCER,
                                        .pace_ms = 20,
                                        .batch = 5,
                                        .value_bytes = 200,
                                        .in_flight = 8,
                                        .acks = -1,
                                        .compressed = true};
    p.clients[4] = (struct plan_client){.kind = PLAN_CONSUMER, .pace_ms = 30};
    p.clients[5] = (struct plan_client){.kind = PLAN_CONSUMER, .pace_ms = 30};
    p.clients[6] = (struct plan_client){.kind = PLAN_ADMIN, .pace_ms = 300};
    p.clients[7] = (struct plan_client){.kind = PLAN_GHOST, .pace_ms = 100};
    p.clients_count = 8;
    return p;
}

static void check_progress(const struct heard *h)
{
    for (unsigned i = 0; i < 4; i++) {
        assert_true(h->sent[i] > 50);
        if (i == 2) // acks=0: nobody knows
            assert_int_equal(h->errors[i], h->sent[i]);
        else // batches for topics that client 6 had just deleted
            assert_true(h->errors[i] * 5 < h->sent[i]);
    }
    assert_true(h->reads[4] > 50);
    assert_true(h->reads[5] > 50);
    assert_true(h->admins[6] > 5);
    assert_int_equal(h->admins[18], 4);
    assert_int_equal(h->downs, 0);
    assert_int_equal(h->obeyed, 0);
    for (unsigned i = 0; i < h->acked_count; i++)
        if (!h->acked[i].read && h->acked[i].offset >= 0)
            fail_msg("offset %lld of client %d was not read", (long long)h->acked[i].offset,
                     h->acked[i].client);
}

static void run(uint64_t seed, bool combined)
{
    struct heard *h = calloc(1, sizeof *h);
    struct plan p = small_plan(seed, combined);
    h->acked = calloc(ACKED_MAX, sizeof *h->acked);
    h->s.plan = &p;
    h->s.world = world_new(seed);
    struct sim_cluster *c = sim_cluster_new(&h->s);
    struct sim_load *l = sim_load_new(&h->s);
    for (unsigned i = 0; i < sim_cluster_count(c); i++)
        sim_node_start(sim_cluster_node(c, i));
    assert_true(world_run_until(h->s.world, 20000, is_well, c));
    sim_load_start(l);
    for (int i = 0; i < 3; i++)
        operate(h, PLAN_TOPIC_CREATE, i, i + 1);
    world_run(h->s.world, 5000);
    operate(h, PLAN_PARTITIONS_ADD, 1, 4);
    world_run(h->s.world, 10000);
    sim_load_stop(l);
    if (!world_run_until(h->s.world, 30000, is_idle, l))
        fail_msg("waiting: %s", sim_load_waiting_for(l));
    assert_true(world_run_until(h->s.world, 5000, is_well, c));
    sim_load_final_read(l);
    if (!world_run_until(h->s.world, 20000, is_read, l))
        fail_msg("waiting: %s", sim_load_waiting_for(l));
    check_progress(h);
    sim_load_free(l);
    sim_cluster_free(c);
    world_free(h->s.world);
    free(h->acked);
    free(h);
}

static void clients_make_progress_on_nodes_apart(void **state)
{
    run(1, false);
}

static void clients_make_progress_on_combined_nodes(void **state)
{
    run(2, true);
}

TEST_GROUP("load")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(clients_make_progress_on_nodes_apart),
                                       cmocka_unit_test(clients_make_progress_on_combined_nodes)};
    return cmocka_run_group_tests_name("sim_load", tests, NULL, NULL);
}
