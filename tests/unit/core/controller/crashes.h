// SPDX-License-Identifier: Apache-2.0
// Topic "t" on three brokers that crash, return and report their logs.
#ifndef KRAFT_TESTS_CONTROLLER_CRASHES_H
#define KRAFT_TESTS_CONTROLLER_CRASHES_H

#include "core/base/bytes.h"
#include "core/controller/controller_logs.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"
#include "core/protocol/kraft_tags.h"
#include "tests/unit/core/controller/moves.h"

#define WAIT_MS 30000
#define CRASHED (-1) // as the epoch in a clean mark

static struct cluster cluster, *const k = &cluster;

// A log as its replica describes it. It begins in epoch 0.
struct log {
    log_offset end, committed, former_end;
    int64_t damaged;
    leader_epoch epoch;     // a second one; 0 none
    log_offset epoch_start; // of that
    int16_t error;
};

static inline const struct image_partition *partition(void)
{
    return cluster_part(k, "t", 0);
}

static inline broker_id leader(void)
{
    return partition()->leader;
}

static inline struct uuid topic(void)
{
    return topic_id(image_topic_named(k->img, SLICE_LIT("t")));
}

static inline void pass_ms(uint32_t ms)
{
    k->c.now += (mono_us)ms * 1000;
    controller_expire_sessions(cluster_op(k), &k->records);
    cluster_commit(k);
}

static inline void set_up(int16_t elr)
{
    cluster_init(k);
    k->opts.recovery_wait_ms = WAIT_MS;
    k->opts.session_timeout_ms = 100 * WAIT_MS;
    cluster_feature(k, FEATURE_ELR, elr);
    cluster_brokers(k, 1, 3);
    cluster_create_on(k, "t", (int32_t[]){1, 2, 3}, 3);
}

static inline int with_elr(void **state)
{
    set_up(1);
    return 0;
}

static inline int without_elr(void **state)
{
    set_up(0);
    return 0;
}

static inline int stop(void **state)
{
    cluster_fini(k);
    return 0;
}

// Broker 3 leads last, in epoch 2.
static inline void all_die(void)
{
    for (broker_id id = 1; id <= 3; id++)
        cluster_gone(k, id);
}

static inline struct kp_broker_registration_request *new_process(broker_id id, broker_epoch mark_epoch)
{
    struct kp_broker_registration_request *in =
        cluster_registration(k, id, 1000 + (uint64_t)image_offset(k->img), NULL);
    uint8_t mark[sizeof(struct uuid) + sizeof(int64_t)];
    memcpy(mark, in->log_dirs, sizeof(struct uuid));
    bytes_store_be64(mark + sizeof(struct uuid), (uint64_t)mark_epoch);
    kp_tag_add(&in->unknown_tags, KP_TAG_CLEAN_MARKS, slice_of(mark, sizeof mark), &k->arena);
    in->previous_broker_epoch = mark_epoch;
    return in;
}

static inline void join(const struct kp_broker_registration_request *in)
{
    assert_int_equal(cluster_register(k, in), KE_NONE);
    assert_false(cluster_beat(k, in->broker_id, false, false).is_fenced);
}

static inline void restart(broker_id first, broker_id last)
{
    for (broker_id id = first; id <= last; id++)
        join(new_process(id, CRASHED));
}

// After a power cut, with a log that had synced all that it acknowledged under registration `flag_epoch`.
static inline void restart_synced(broker_id id, const char *name, broker_epoch flag_epoch)
{
    struct kp_broker_registration_request *in = new_process(id, CRASHED);
    struct kp_synced_log log = {topic_id(image_topic_named(k->img, slice_str(name))), 0, flag_epoch};
    kp_tag_add_synced_logs(&in->unknown_tags, &log, 1, &k->arena);
    join(in);
}

static inline struct kp_report_logs_response report(broker_id id, struct kp_report_logs_request in)
{
    struct kp_report_logs_response out;
    in.broker_id = id;
    in.broker_epoch = image_broker(k->img, id)->epoch;
    controller_report_logs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(out.error_code, KE_NONE);
    return out;
}

static inline int32_t wanted_from(broker_id id)
{
    return report(id, (struct kp_report_logs_request){0}).wanted_count;
}

static inline void answer_at(broker_id id, leader_epoch asked_epoch, struct log log)
{
    struct kp_report_logs_request_epoch epochs[] = {{.epoch = log.epoch, .start_offset = log.epoch_start},
                                                    {0}};
    struct kp_report_logs_request_log in = {.topic_id = topic(),
                                            .leader_epoch = asked_epoch,
                                            .error_code = log.error,
                                            .end_offset = log.end,
                                            .high_watermark = log.committed,
                                            .former_end = log.former_end,
                                            .damaged_offsets = log.damaged,
                                            .epochs = epochs,
                                            .epochs_count = log.epoch_start > 0 ? 2 : 1};
    (void)report(id, (struct kp_report_logs_request){.logs = &in, .logs_count = 1});
}

static inline void answer(broker_id id, struct log log)
{
    assert_int_equal(wanted_from(id), 1);
    answer_at(id, partition()->epoch, log);
}

static inline int report_loss_at(broker_id id, int32_t partition_epoch, log_offset former_end)
{
    struct kp_report_logs_request_loss loss = {
        .topic_id = topic(), .partition_epoch = partition_epoch, .former_end = former_end};
    int error =
        report(id, (struct kp_report_logs_request){.losses = &loss, .losses_count = 1}).loss_errors[0];
    pass_ms(1);
    return error;
}

static inline void report_short_log(broker_id id, log_offset former_end)
{
    assert_int_equal(report_loss_at(id, partition()->partition_epoch, former_end), KE_NONE);
}

static inline void report_loss(broker_id id)
{
    report_short_log(id, 0);
}

#endif
