// SPDX-License-Identifier: Apache-2.0
// Life of simulated nodes: they start, stop in order, die, lose their disks and get them back.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/metadata/image.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/unit/test_group.h"

struct heard {
    struct sim s; // first member: notes come with it
    struct plan plan;
    unsigned ups, failed_ups, downs[8], disks, clean_starts;
};

void sim_note(struct sim *s, const struct sim_note *n)
{
    struct heard *h = (struct heard *)(void *)s;
    if (n->kind == NOTE_NODE_UP)
        *(n->error ? &h->failed_ups : &h->ups) += 1;
    if (n->kind == NOTE_NODE_DOWN)
        h->downs[n->cause]++;
    if (n->kind == NOTE_DISK_CHANGED)
        h->disks++;
    if (getenv("KRAFT_VERBOSE") && (n->kind == NOTE_LOG || n->kind == NOTE_NODE_DOWN))
        fprintf(stderr, "%.3f n%d %s\n", (double)world_now(s->world) / 1e6, n->node->index, n->text);
}

void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
{
    fail_msg("%s", checker);
    abort();
}

static struct heard *begin(struct plan p)
{
    struct heard *h = calloc(1, sizeof *h);
    p.seed = 7;
    p.log_dirs = 2;
    p.data_loops = 2;
    p.snapshot_bytes = 4000;
    h->plan = p;
    h->s.plan = &h->plan;
    h->s.world = world_new(p.seed);
    (void)sim_cluster_new(&h->s);
    for (unsigned i = 0; i < sim_cluster_count(h->s.cluster); i++)
        sim_node_start(sim_cluster_node(h->s.cluster, i));
    return h;
}

static void end(struct heard *h)
{
    sim_cluster_free(h->s.cluster);
    world_free(h->s.world);
    free(h);
}

static bool all_well(void *data)
{
    return sim_cluster_is_well(data, NULL);
}

static void wait_well(struct heard *h)
{
    const char *why = NULL;
    if (!world_run_until(h->s.world, 60000, all_well, h->s.cluster)) {
        (void)sim_cluster_is_well(h->s.cluster, &why);
        fail_msg("%s", why);
    }
}

static bool is_down(void *data)
{
    return !sim_node_is_up(data);
}

// A start on disks that were closed in order takes the broker's former epoch from them.
static void stopped_nodes_leave_clean_disks(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 1, .brokers = 2, .dynamic = true});
    wait_well(h);
    for (unsigned i = 0; i < 3; i++) {
        struct sim_node *n = sim_cluster_node(h->s.cluster, 2 - i);
        sim_node_stop(n);
        assert_true(world_run_until(h->s.world, 60000, is_down, n));
    }
    assert_int_equal(h->downs[CAUSE_ORDERLY], 3);
    for (unsigned i = 0; i < 3; i++)
        sim_node_start(sim_cluster_node(h->s.cluster, i));
    for (unsigned i = 1; i < 3; i++)
        assert_true(server_previous_epoch(sim_cluster_node(h->s.cluster, i)->server) >= 0);
    wait_well(h);
    end(h);
}

static void crashed_nodes_come_back(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 3, .brokers = 1, .combined = true, .dynamic = true});
    wait_well(h);
    for (unsigned i = 0; i < 4; i++)
        sim_node_crash(sim_cluster_node(h->s.cluster, i), i & 1);
    assert_int_equal(h->downs[CAUSE_PROCESS] + h->downs[CAUSE_MACHINE], 4);
    for (unsigned i = 0; i < 4; i++)
        sim_node_start(sim_cluster_node(h->s.cluster, i));
    wait_well(h);
    end(h);
}

static void a_wiped_broker_comes_back_with_new_directories(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 1, .brokers = 2, .dynamic = true});
    wait_well(h);
    struct sim_node *n = sim_cluster_node(h->s.cluster, 2);
    struct uuid was = n->dirs[0];
    sim_node_crash(n, false);
    sim_node_wipe(n);
    assert_false(uuid_equal(was, n->dirs[0]));
    sim_node_start(n);
    wait_well(h);
    end(h);
}

static void a_wiped_voter_of_a_static_quorum_comes_back(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 3, .brokers = 1});
    wait_well(h);
    struct sim_node *n = sim_cluster_node(h->s.cluster, 1);
    sim_node_crash(n, true);
    sim_node_wipe(n);
    sim_node_start(n);
    wait_well(h);
    end(h);
}

static void an_observer_waits_to_be_added(void **state)
{
    struct heard *h = begin(
        (struct plan){.controllers = 3, .observers = 1, .brokers = 1, .dynamic = true, .combined = false});
    wait_well(h);
    end(h);
}

static void an_old_disk_comes_back(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 3, .brokers = 1, .dynamic = true});
    wait_well(h);
    struct sim_node *n = sim_cluster_node(h->s.cluster, 3);
    sim_node_save(n);
    world_run(h->s.world, 3000);
    sim_node_crash(n, false);
    assert_true(sim_node_restore_old(n));
    sim_node_start(n);
    wait_well(h);
    end(h);
}

// Its directory ids are those of a broker that lives: it may not take part.
static void a_copy_under_another_id_is_no_second_broker(void **state)
{
    struct heard *h = begin((struct plan){.controllers = 1, .brokers = 1, .dynamic = true});
    wait_well(h);
    struct sim_node *n = sim_cluster_node(h->s.cluster, 1);
    sim_node_save(n);
    struct sim_node *copy = sim_node_restore_as_new(n, true);
    assert_non_null(copy);
    sim_node_start(copy);
    world_run(h->s.world, 10000);
    assert_null(image_broker(sim_node_image(sim_cluster_active(h->s.cluster)), copy->id));
    wait_well(h);
    end(h);
}

// After a clean stop no recovery looks at the log: the replay must find the damage itself.
#define METADATA_LOG "/data/__cluster_metadata-0/00000000000000000000.log"

// Where the second batch of a broker's metadata log begins.
static uint64_t second_batch(struct sim_node *n)
{
    uint8_t head[12];
    size_t got = 0;
    struct vfs *fs = vfs_faulty_fs(world_host_disk(n->host));
    struct vfs_file *f = NULL;
    assert_int_equal(fs->ops->open(fs, METADATA_LOG, VFS_READ, &f, NULL), 0);
    assert_int_equal(fs->ops->pread(f, head, sizeof head, 0, &got), 0);
    vfs_file_unref(f);
    assert_int_equal(got, sizeof head);
    return 12u + ((uint32_t)head[8] << 24 | head[9] << 16 | head[10] << 8 | head[11]);
}

static void note_stray(void *data, const char *name)
{
    *(bool *)data |= strstr(name, "-stray") != NULL;
}

// It is kept aside, and all of it is fetched again.
static void check_damage_is_seen(bool in_second, uint64_t pos, uint8_t mask)
{
    struct heard *h = begin((struct plan){.controllers = 1, .brokers = 1, .dynamic = true});
    wait_well(h);
    struct sim_node *n = sim_cluster_node(h->s.cluster, 1);
    sim_node_stop(n);
    assert_true(world_run_until(h->s.world, 60000, is_down, n));
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(n->host), METADATA_LOG,
                                        (in_second ? second_batch(n) : 0) + pos, mask),
                     0);
    sim_node_start(n);
    wait_well(h);
    assert_int_equal(h->downs[CAUSE_STOPPED_ITSELF], 0);
    bool kept = false;
    vfs_faulty_peek_names(world_host_disk(n->host), "/data", false, note_stray, &kept);
    assert_true(kept);
    end(h);
}

static void a_broker_does_not_replay_damaged_metadata(void **state)
{
    check_damage_is_seen(false, 80, 1);
}

// No checksum covers the base offset of a batch.
static void a_broker_does_not_replay_metadata_of_another_offset(void **state)
{
    check_damage_is_seen(true, 5, 1);
}

TEST_GROUP("cluster")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(stopped_nodes_leave_clean_disks),
                                       cmocka_unit_test(crashed_nodes_come_back),
                                       cmocka_unit_test(a_wiped_broker_comes_back_with_new_directories),
                                       cmocka_unit_test(a_wiped_voter_of_a_static_quorum_comes_back),
                                       cmocka_unit_test(an_observer_waits_to_be_added),
                                       cmocka_unit_test(an_old_disk_comes_back),
                                       cmocka_unit_test(a_copy_under_another_id_is_no_second_broker),
                                       cmocka_unit_test(a_broker_does_not_replay_damaged_metadata),
                                       cmocka_unit_test(a_broker_does_not_replay_metadata_of_another_offset)};
    return cmocka_run_group_tests_name("sim_cluster", tests, NULL, NULL);
}
