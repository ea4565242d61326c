// SPDX-License-Identifier: Apache-2.0
// A cluster under the autopilot, in virtual time: brokers that report their load and copy at the throttle.
#ifndef KRAFT_TEST_CONTROLLER_FLIGHT_H
#define KRAFT_TEST_CONTROLLER_FLIGHT_H

#include "core/autopilot/autopilot.h"
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"
#include "core/protocol/gen/report_load_response.h"
#include "tests/unit/core/controller/moves.h"

#define GB 1000000000LL
#define MINUTE 60LL // seconds
#define NODES 8     // broker ids are below it
#define PARTS 64    // of the topic "t"

struct flight_broker {
    int64_t capacity, foreign; // bytes of its disk, and of other files on it
    int64_t copied;            // to it so far
    int64_t credit;            // what the throttle still allows
    bool stalls;               // its copies make no progress
    bool mute;                 // it sends no reports
};

struct flight_partition {
    int64_t size, traffic;
    int64_t moved_s; // when it last had a new replica; 0 never
    int copies;      // made so far
    bool damaged, has_cutoff;
};

struct flight {
    struct cluster k;
    struct autopilot_settings settings;
    struct autopilot_watch watch;
    struct autopilot_decision last; // its image is NULL before the first
    struct flight_broker brokers[NODES];
    struct flight_partition parts[PARTS];
    int64_t seconds;
    int rounds;
};

static inline const struct image_topic *flight_topic(const struct flight *f)
{
    return image_topic_named(f->k.img, SLICE_LIT("t"));
}

static inline int64_t flight_used(const struct flight *f, broker_id id)
{
    int64_t used = f->brokers[id].foreign;
    for (struct image_walk w = {0}; image_walk_next(f->k.img, IMAGE_SET_REPLICA, id, &w);)
        used += broker_list_has(PARTITION_LIST(w.partition, adding), id) ? 0 : f->parts[w.index].size;
    return used;
}

static inline struct kp_report_load_request flight_report(struct flight *f, broker_id id)
{
    const struct image_broker *b = image_broker(f->k.img, id);
    struct kp_report_load_request in = {.broker_id = id,
                                        .broker_epoch = b->epoch,
                                        .metadata_offset = image_offset(f->k.img),
                                        .dirs = arena_alloc(&f->k.arena, 2 * sizeof(dir_load)),
                                        .dirs_count = 1,
                                        .replicas = arena_alloc(&f->k.arena, PARTS * sizeof(replica_load))};
    in.dirs[0] = (dir_load){.id = b->log_dirs[0],
                            .capacity = f->brokers[id].capacity,
                            .free = f->brokers[id].capacity - flight_used(f, id)};
    int64_t credit = f->brokers[id].credit;
    for (struct image_walk w = {0}; image_walk_next(f->k.img, IMAGE_SET_REPLICA, id, &w);) {
        const struct flight_partition *p = &f->parts[w.index];
        bool adding = broker_list_has(PARTITION_LIST(w.partition, adding), id);
        in.replicas[in.replicas_count++] =
            (replica_load){.topic_id = topic_id(w.topic),
                           .partition_index = w.index,
                           .moving_to = -1,
                           .size = adding ? credit : p->size,
                           .bytes_out = w.partition->leader == id ? p->traffic : 0,
                           .moved_age_ms = p->moved_s ? 1000 * (f->seconds - p->moved_s) : -1,
                           .damaged = p->damaged,
                           .has_cutoff = p->has_cutoff};
        credit = adding ? 0 : credit;
    }
    return in;
}

static inline struct kp_report_load_response flight_send(struct flight *f, struct kp_report_load_request in)
{
    struct kp_report_load_response out;
    controller_report_load(cluster_op(&f->k), &f->settings, f->last.image ? &f->last : NULL, &in, &out);
    return out;
}

static inline void flight_join_isr(struct flight *f, partition_id index, broker_id id)
{
    const struct image_partition *p = topic_partition(flight_topic(f), index);
    struct broker_list isr = broker_list_union(&f->k.arena, PARTITION_LIST(p, isr), broker_list_of(&id, 1));
    struct kp_alter_partition_request_broker_state *members =
        arena_zalloc(&f->k.arena, NODES * sizeof *members);
    for (int32_t i = 0; i < isr.count; i++) {
        members[i].broker_id = isr.ids[i];
        members[i].broker_epoch = image_broker(f->k.img, isr.ids[i])->epoch;
    }
    struct kp_alter_partition_request_partition_data data = {.partition_index = index,
                                                             .leader_epoch = p->epoch,
                                                             .partition_epoch = p->partition_epoch,
                                                             .new_isr_with_epochs = members,
                                                             .new_isr_with_epochs_count = isr.count};
    struct kp_alter_partition_request_topic_data topic = {
        .topic_id = topic_id(flight_topic(f)), .partitions = &data, .partitions_count = 1};
    (void)cluster_alter(
        &f->k, &(struct kp_alter_partition_request){.broker_id = p->leader,
                                                    .broker_epoch = image_broker(f->k.img, p->leader)->epoch,
                                                    .topics = &topic,
                                                    .topics_count = 1});
}

// A replica that was there before catches up at once, and a new one at the plan's throttle. Logs are intact.
static inline void flight_replicate(struct flight *f, broker_id id)
{
    struct flight_broker *b = &f->brokers[id];
    bool copying = false;
    b->credit += b->stalls ? 0 : plan_read(f->k.img).throttle;
    for (partition_id i = 0; flight_topic(f) && i < topic_partition_count(flight_topic(f)); i++) {
        const struct image_partition *p = topic_partition(flight_topic(f), i);
        if (partition_reassigning(p) && partition_in_isr(p, id) &&
            broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) == 0) {
            cluster_report_intact(&f->k, id, "t", i, p->partition_epoch);
            continue;
        }
        if (!partition_has_replica(p, id) || partition_in_isr(p, id) || p->leader == LEADER_NONE ||
            !image_broker_dir_online(image_broker(f->k.img, id), partition_directory_of(p, id)))
            continue;
        bool adding = broker_list_has(PARTITION_LIST(p, adding), id);
        if (adding && broker_list_has(PARTITION_LIST(p, removing), id))
            continue;
        copying = copying || adding;
        if (adding && b->credit < f->parts[i].size)
            continue;
        if (adding) {
            b->credit -= f->parts[i].size;
            b->copied += f->parts[i].size;
            f->parts[i].moved_s = f->seconds;
            f->parts[i].copies++;
        }
        flight_join_isr(f, i, id);
    }
    b->credit = copying ? b->credit : 0;
}

static inline void flight_decide(struct flight *f)
{
    if (f->last.image)
        autopilot_decision_fini(&f->last);
    autopilot_prepare(&f->last, cluster_op(&f->k), &f->watch, &f->settings);
    autopilot_decide(&f->last);
    autopilot_learn(&f->watch, &f->last);
    f->rounds += autopilot_apply(cluster_op(&f->k), &f->last, &f->k.records) != NULL && f->last.acts;
    cluster_commit(&f->k);
}

static inline void fly(struct flight *f, int64_t seconds)
{
    for (int64_t end = f->seconds + seconds; f->seconds < end;) {
        f->k.c.now = (mono_us)++f->seconds * 1000000;
        f->k.c.wall = f->seconds * 1000;
        autopilot_observe(&f->watch, f->k.img, f->k.c.now);
        for (broker_id id = 1; id < NODES; id++) {
            if (!image_broker_active(image_broker(f->k.img, id)))
                continue;
            flight_replicate(f, id);
            if (f->seconds % 10 == id && !f->brokers[id].mute)
                assert_int_equal(flight_send(f, flight_report(f, id)).error_code, KE_NONE);
        }
        if (f->seconds % 10 == 0)
            flight_decide(f);
        uint32_t cursor = 0;
        (void)autopilot_return_leaders(cluster_op(&f->k), &f->watch, &f->settings, &f->k.records);
        if (f->k.records.count == 0 && controller_plan_active(f->k.img))
            controller_step_plan(&f->k.c, &cursor, &f->k.records);
        if (f->k.records.count > 0)
            cluster_commit(&f->k);
    }
}

static inline enum kafka_error flight_alter(struct flight *f, enum autopilot_action action,
                                            enum autopilot_mode mode)
{
    struct slice topic = SLICE_LIT("t");
    struct kp_alter_autopilot_request in = {
        .action = (int8_t)action, .mode = (int8_t)mode, .topics = &topic, .topics_count = 1};
    struct kp_alter_autopilot_response out;
    controller_alter_autopilot(cluster_op(&f->k), &in, &out, &f->k.records);
    cluster_commit(&f->k);
    return (enum kafka_error)out.error_code;
}

// With racks, the broker is in rack `id % racks`.
static inline void flight_add_broker(struct flight *f, broker_id id, int racks)
{
    const char *rack = racks > 0 ? arena_printf(&f->k.arena, "r%d", id % racks) : NULL;
    assert_int_equal(cluster_register(&f->k, cluster_registration(&f->k, id, 100 + (uint64_t)id, rack)),
                     KE_NONE);
    assert_false(cluster_beat(&f->k, id, false, false).is_fenced);
    f->brokers[id].capacity = 1000 * GB;
}

static inline void flight_revive(struct flight *f, broker_id id)
{
    assert_false(cluster_beat(&f->k, id, false, false).is_fenced);
}

// Brokers from 1 on, and the topic "t" with partitions of 1 GB.
static inline void flight_begin(struct flight *f, enum autopilot_mode mode, int brokers, int racks,
                                int partitions, int16_t factor)
{
    assert_int_equal(flight_alter(f, AUTOPILOT_SET_MODE, mode), KE_NONE);
    for (broker_id id = 1; id <= brokers; id++)
        flight_add_broker(f, id, racks);
    assert_int_equal(cluster_create(&f->k, "t", partitions, factor), KE_NONE);
    for (int i = 0; i < partitions; i++)
        f->parts[i].size = GB;
}

static inline void flight_fail_over(struct flight *f)
{
    controller_sessions_reset(&f->k.sessions, f->k.c.now);
    autopilot_watch_clear(&f->watch);
}

static inline int flight_setup(void **state)
{
    static struct flight f;
    f = (struct flight){.settings = {10000, 900000, 50000000, 80, true}};
    cluster_init(&f.k);
    *state = &f;
    return 0;
}

static inline int flight_teardown(void **state)
{
    struct flight *f = *state;
    if (f->last.image)
        autopilot_decision_fini(&f->last);
    autopilot_watch_clear(&f->watch);
    cluster_fini(&f->k);
    return 0;
}
#define flight_test(name) cmocka_unit_test_setup_teardown(name, flight_setup, flight_teardown)

#endif
