// SPDX-License-Identifier: Apache-2.0
// A cluster under the autopilot, in virtual time: brokers that report their load and copy at the throttle.
#ifndef KRAFT_TEST_CONTROLLER_FLIGHT_H
#define KRAFT_TEST_CONTROLLER_FLIGHT_H

#include "core/autopilot/autopilot.h"
#include "core/controller/moves/plan_throttle.h"
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/alter_move_plan_response.h"
#include "core/protocol/gen/report_load_response.h"
#include "tests/unit/core/controller/moves.h"

#define GB 1000000000LL
#define MINUTE 60LL            // seconds
#define NODES 8                // broker ids are below it
#define PARTS 64               // of the topic "t"
#define NETWORK_RATE 200000000 // bytes per second of a copy without a throttle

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
    bool stalls;       // its copies make no progress
    bool blank[NODES]; // the log on that broker was in a failed directory
};

struct flight {
    struct cluster k;
    struct autopilot_settings settings;
    struct autopilot_watch watch;
    struct autopilot_decision last; // its image is NULL before the first
    struct flight_broker brokers[NODES];
    struct flight_partition parts[PARTS];
    bool shares_disk; // all brokers are on the disk of the first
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

static inline dir_load flight_disk(const struct flight *f, broker_id id)
{
    if (!f->shares_disk)
        return (dir_load){.capacity = f->brokers[id].capacity,
                          .free = f->brokers[id].capacity - flight_used(f, id)};
    dir_load disk = {.capacity = f->brokers[1].capacity, .free = f->brokers[1].capacity, .file_system = 1};
    for (broker_id other = 1; other < NODES; other++)
        disk.free -= flight_used(f, other);
    return disk;
}

static inline bool flight_is_online(const struct flight *f, const struct image_partition *p, broker_id id)
{
    return image_broker_dir_online(image_broker(f->k.img, id), partition_directory_of(p, id));
}

static inline bool flight_is_copy(const struct flight *f, partition_id index, broker_id id)
{
    const struct image_partition *p = topic_partition(flight_topic(f), index);
    return !partition_in_isr(p, id) &&
           (broker_list_has(PARTITION_LIST(p, adding), id) || f->parts[index].blank[id]);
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
    in.dirs[0] = flight_disk(f, id);
    in.dirs[0].id = b->log_dirs[0];
    int64_t credit = f->brokers[id].credit;
    for (struct image_walk w = {0}; image_walk_next(f->k.img, IMAGE_SET_REPLICA, id, &w);) {
        const struct flight_partition *p = &f->parts[w.index];
        if (!flight_is_online(f, w.partition, id))
            continue;
        bool adding = flight_is_copy(f, w.index, id);
        int64_t progress = credit < p->size ? credit : p->size;
        progress = p->stalls ? 0 : progress;
        in.replicas[in.replicas_count++] =
            (replica_load){.topic_id = topic_id(w.topic),
                           .partition_index = w.index,
                           .moving_to = -1,
                           .size = adding ? progress : p->size,
                           .bytes_out = w.partition->leader == id ? p->traffic : 0,
                           .moved_age_ms = p->moved_s ? 1000 * (f->seconds - p->moved_s) : -1,
                           .damaged = p->damaged,
                           .has_cutoff = p->has_cutoff};
        credit -= adding ? progress : 0;
        in.dirs[0].free -= adding ? progress : 0;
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

// A replica that was there before catches up at once, and a new one at the broker's throttle. Logs are
// intact.
static inline void flight_replicate(struct flight *f, broker_id id, int64_t seconds)
{
    struct flight_broker *b = &f->brokers[id];
    bool copying = false;
    int64_t rate = throttle_rate_between(f->k.img, -1, id);
    b->credit += b->stalls ? 0 : seconds * (rate < NETWORK_RATE ? rate : NETWORK_RATE);
    for (partition_id i = 0; flight_topic(f) && i < topic_partition_count(flight_topic(f)); i++) {
        const struct image_partition *p = topic_partition(flight_topic(f), i);
        if (partition_reassigning(p) && partition_in_isr(p, id) &&
            broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) == 0) {
            cluster_report_intact(&f->k, id, "t", i, p->partition_epoch);
            continue;
        }
        f->parts[i].blank[id] =
            partition_has_replica(p, id) && (f->parts[i].blank[id] || !flight_is_online(f, p, id));
        if (!partition_has_replica(p, id) || partition_in_isr(p, id) || p->leader == LEADER_NONE ||
            !flight_is_online(f, p, id))
            continue;
        bool adding = flight_is_copy(f, i, id);
        if (adding && (f->parts[i].stalls || broker_list_has(PARTITION_LIST(p, removing), id)))
            continue;
        copying = copying || adding;
        if (adding && b->credit < f->parts[i].size)
            continue;
        if (adding) {
            b->credit -= f->parts[i].size;
            b->copied += f->parts[i].size;
            f->parts[i].moved_s = f->seconds;
            f->parts[i].copies++;
            f->parts[i].blank[id] = false;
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

// One step of time. A single second has a report and a decision in every ten, and a longer step always.
static inline void flight_leap(struct flight *f, int64_t seconds)
{
    f->seconds += seconds;
    f->k.c.now = (mono_us)f->seconds * 1000000;
    f->k.c.wall = f->seconds * 1000;
    autopilot_observe(&f->watch, f->k.img, &f->settings, f->k.c.now);
    for (broker_id id = 1; id < NODES; id++) {
        if (!image_broker_active(image_broker(f->k.img, id)))
            continue;
        flight_replicate(f, id, seconds);
        cluster_hand_over(&f->k);
        if (seconds == 1 && f->seconds % 10 == id && !f->brokers[id].mute)
            assert_int_equal(flight_send(f, flight_report(f, id)).error_code, KE_NONE);
    }
    for (broker_id id = 1; seconds > 1 && id < NODES; id++)
        if (image_broker_active(image_broker(f->k.img, id)))
            assert_int_equal(flight_send(f, flight_report(f, id)).error_code, KE_NONE);
    if (seconds > 1 || f->seconds % 10 == 0)
        flight_decide(f);
    uint32_t cursor = 0;
    (void)autopilot_return_leaders(cluster_op(&f->k), &f->watch, &f->settings, &f->k.records);
    if (f->k.records.count == 0 && controller_plan_active(f->k.img))
        controller_step_plan(&f->k.c, &cursor, &f->k.records);
    if (f->k.records.count > 0)
        cluster_commit(&f->k);
    cluster_hand_over(&f->k);
}

static inline void fly(struct flight *f, int64_t seconds)
{
    while (seconds-- > 0)
        flight_leap(f, 1);
}

static inline enum kafka_error flight_alter_plan(struct flight *f, struct kp_alter_move_plan_request in)
{
    struct kp_alter_move_plan_response out;
    controller_alter_plan(cluster_op(&f->k), &in, &out, &f->k.records);
    cluster_commit(&f->k);
    return (enum kafka_error)out.error_code;
}

static inline enum kafka_error flight_steer(struct flight *f, enum move_plan_action action)
{
    return flight_alter_plan(f,
                             (struct kp_alter_move_plan_request){.action = (int8_t)action, .throttle = -1});
}

static inline void flight_release(struct flight *f, broker_id id)
{
    struct kp_alter_move_plan_request in = {.action = MOVE_PLAN_UNDRAIN, .brokers = &id, .brokers_count = 1};
    assert_int_equal(flight_alter_plan(f, in), KE_NONE);
}

static inline void flight_reassign(struct flight *f, partition_id index, struct broker_list target)
{
    assert_int_equal(reassign_partition(&f->k, "t", index, target, false), KE_NONE);
}

// An operator's throttle for one broker, or with the name "" for all.
static inline void flight_limit(struct flight *f, const char *broker, int rate)
{
    const char *text = arena_printf(&f->k.arena, "%d", rate);
    cluster_set_config(&f->k, CONFIG_RESOURCE_BROKER, broker, "leader.replication.throttled.rate", text);
    cluster_set_config(&f->k, CONFIG_RESOURCE_BROKER, broker, "follower.replication.throttled.rate", text);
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

static inline int flight_waits(const struct flight *f, const char *reason, bool blocked)
{
    int count = 0;
    for (int32_t i = 0; i < f->last.waits_count; i++)
        count += (!reason || slice_equal_str(f->last.waits[i].reason, reason)) &&
                 f->last.waits[i].blocked == blocked;
    return count;
}

static inline bool flight_says(const struct flight *f, const char *text)
{
    for (int32_t i = 0; i < f->last.waits_count; i++)
        if (memmem(f->last.waits[i].message.data, f->last.waits[i].message.len, text, strlen(text)))
            return true;
    return false;
}

static inline void flight_init(struct flight *f)
{
    *f = (struct flight){.settings = {10000, 900000, 50000000, 80, true, 1000}};
    cluster_init(&f->k);
}

static inline void flight_fini(struct flight *f)
{
    if (f->last.image)
        autopilot_decision_fini(&f->last);
    autopilot_watch_clear(&f->watch);
    cluster_fini(&f->k);
}

static inline int flight_setup(void **state)
{
    static struct flight f;
    flight_init(&f);
    *state = &f;
    return 0;
}

static inline int flight_teardown(void **state)
{
    flight_fini(*state);
    return 0;
}
#define flight_test(name) cmocka_unit_test_setup_teardown(name, flight_setup, flight_teardown)

#endif
