// SPDX-License-Identifier: Apache-2.0
// Builds each request as a broker or an operator sends it, and calls the controller's operation.
#include "tests/unit/core/search/request.h"

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/controller/controller_logs.h"
#include "core/controller/controller_priv.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_partition_request.h"
#include "core/protocol/gen/alter_partition_response.h"
#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"
#include "core/protocol/kraft_tags.h"
#include "tests/unit/core/search/real_image.h"

enum { OPERATION_SET, OPERATION_DELETE }; // of IncrementalAlterConfigs

static void register_broker(struct controller *c, const struct request *r, struct record_list *records)
{
    struct kp_broker_registration_request in = *real_image_registration(r->broker);
    struct kp_broker_registration_response out;
    in.previous_broker_epoch = r->stop == STOP_LOSSLESS ? broker_epoch_now(r->broker) : -1;
    uint8_t clean_mark[sizeof(struct uuid) + sizeof(uint64_t)];
    memcpy(clean_mark, &in.log_dirs[0], sizeof(struct uuid));
    bytes_store_be64(clean_mark + sizeof(struct uuid), (uint64_t)in.previous_broker_epoch);
    kp_tag_add(&in.unknown_tags, KP_TAG_CLEAN_MARKS, slice_of(clean_mark, sizeof clean_mark), c->arena);
    struct kp_synced_log flag = {real_image_topic_id(), 0, broker_epoch_now(r->broker)};
    if (r->stop == STOP_POWER_CUT_SYNCED)
        kp_tag_add_synced_logs(&in.unknown_tags, &flag, 1, c->arena);
    controller_register_broker(c, &in, 4, &out, records);
    MUST(out.error_code == KE_NONE);
}

static void heartbeat(struct controller *c, const struct request *r, struct record_list *records)
{
    struct kp_broker_heartbeat_request in;
    struct kp_broker_heartbeat_response out;
    kp_broker_heartbeat_request_init(&in);
    in.broker_id = r->broker;
    in.broker_epoch = broker_epoch_now(r->broker);
    in.current_metadata_offset = HEARTBEAT_OFFSET;
    in.want_shut_down = r->kind == REQUEST_SHUT_DOWN;
    controller_broker_heartbeat(c, &in, &out, records);
    MUST(in.want_shut_down || !out.is_fenced);
}

static void report_logs(struct controller *c, const struct request *r, struct record_list *records)
{
    struct log_answer a = real_image_answer(r->broker, r->answer, r->record_epochs);
    struct kp_report_logs_request_epoch epochs[RECORDS_MAX];
    for (int32_t i = 0; i < a.epochs_count; i++)
        epochs[i] = (struct kp_report_logs_request_epoch){.epoch = a.epochs[i].epoch,
                                                          .start_offset = a.epochs[i].start};
    struct kp_report_logs_request_log log = {.topic_id = real_image_topic_id(),
                                             .leader_epoch = IMAGE_LEADER_EPOCH,
                                             .end_offset = a.end,
                                             .high_watermark = a.high_watermark,
                                             .former_end = log_loss_encode(a.loss),
                                             .epochs = epochs,
                                             .epochs_count = a.epochs_count};
    struct kp_report_logs_request_loss loss = {.topic_id = real_image_topic_id(),
                                               .partition_epoch = IMAGE_PARTITION_EPOCH,
                                               .former_end = log_loss_encode(a.loss)};
    struct kp_report_logs_request in = {.broker_id = r->broker,
                                        .broker_epoch = broker_epoch_now(r->broker),
                                        .logs = &log,
                                        .logs_count = r->kind == REQUEST_DESCRIBE_LOG,
                                        .losses = &loss,
                                        .losses_count = r->kind == REQUEST_REPORT_LOSS};
    struct kp_report_logs_response out;
    controller_report_logs(c, &in, &out, records);
    MUST(out.error_code == KE_NONE);
}

static int16_t alter_partition(struct controller *c, const struct request *r, struct record_list *records)
{
    struct kp_alter_partition_request_broker_state isr[BROKERS_MAX];
    struct kp_alter_partition_request_partition_data partition = {.leader_epoch = IMAGE_LEADER_EPOCH,
                                                                  .partition_epoch = IMAGE_PARTITION_EPOCH,
                                                                  .new_isr_with_epochs = isr};
    FOR_EACH_BROKER (id)
        if (set_has(r->brokers, id))
            isr[partition.new_isr_with_epochs_count++] = (struct kp_alter_partition_request_broker_state){
                .broker_id = id,
                .broker_epoch = set_has(r->restarted, id) ? broker_epoch_before(id) : broker_epoch_now(id)};
    struct kp_proposal_flags flags = {.repeated = r->repeated,
                                      .disqualifies = r->disqualifies,
                                      .intact = r->kind == REQUEST_REPORT_INTACT,
                                      .hand_over = r->brokers != 0 && !set_has(r->brokers, r->broker)};
    kp_tag_add_proposal_flags(&partition.unknown_tags, flags, c->arena);
    struct kp_alter_partition_request_topic_data topic = {
        .topic_id = real_image_topic_id(), .partitions = &partition, .partitions_count = 1};
    struct kp_alter_partition_request in = {.broker_id = r->broker,
                                            .broker_epoch = broker_epoch_now(r->broker),
                                            .topics = &topic,
                                            .topics_count = 1};
    struct kp_alter_partition_response out;
    controller_alter_partition(c, &in, 3, &out, records);
    MUST(out.error_code == KE_NONE);
    return out.topics[0].partitions[0].error_code;
}

static void elect_preferred(struct controller *c, struct record_list *records)
{
    struct kp_elect_leaders_request_topic_partitions topic = {
        .topic = SLICE_LIT(TOPIC_NAME), .partitions = (int32_t[]){0}, .partitions_count = 1};
    struct kp_elect_leaders_request in = {.topic_partitions = &topic, .topic_partitions_count = 1};
    struct kp_elect_leaders_response out;
    controller_elect_leaders(c, &in, &out, records);
}

static void set_min_isr(struct controller *c, const struct request *r, struct record_list *records)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {
        .name = SLICE_LIT("min.insync.replicas"),
        .config_operation = r->min_isr == MIN_ISR_BY_FACTOR ? OPERATION_DELETE : OPERATION_SET,
        .value = min_isr_text(r->min_isr)};
    struct kp_incremental_alter_configs_request_alter_configs_resource topic = {
        .resource_type = CONFIG_RESOURCE_TOPIC,
        .resource_name = SLICE_LIT(TOPIC_NAME),
        .configs = &config,
        .configs_count = 1};
    struct kp_incremental_alter_configs_request in = {.resources = &topic, .resources_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(c, &in, &out, records);
    MUST(out.responses[0].error_code == KE_NONE);
}

static void move(struct controller *c, const struct request *r, broker_id first, struct record_list *records)
{
    broker_id *ids = arena_alloc(c->arena, BROKERS_MAX * sizeof *ids);
    struct broker_list target = broker_list_of(ids, set_to_list(r->brokers, first, ids));
    (void)reassignment__start(c, image_topic(c->image, real_image_topic_id()), 0, target, records);
}

int16_t request_run(struct controller *c, const struct request *r, broker_id first,
                    struct record_list *records)
{
    switch ((enum request_kind)r->kind) {
    case REQUEST_REGISTER:
        register_broker(c, r, records);
        break;
    case REQUEST_UNFENCE:
    case REQUEST_SHUT_DOWN:
        heartbeat(c, r, records);
        break;
    case REQUEST_EXPIRE_SESSION:
        controller_session_of(c->sessions, r->broker, broker_epoch_now(r->broker))->gone = true;
        controller_expire_sessions(c, records);
        break;
    case REQUEST_TICK:
    case REQUEST_LAST_TICK:
        c->sessions->repair = true;
        controller_expire_sessions(c, records);
        break;
    case REQUEST_DESCRIBE_LOG:
    case REQUEST_REPORT_LOSS:
        report_logs(c, r, records);
        break;
    case REQUEST_REPORT_INTACT:
    case REQUEST_ALTER_ISR:
        return alter_partition(c, r, records);
    case REQUEST_ELECT_PREFERRED:
        elect_preferred(c, records);
        break;
    case REQUEST_SET_MIN_ISR:
        set_min_isr(c, r, records);
        break;
    case REQUEST_MOVE:
        move(c, r, first, records);
        break;
    case REQUEST_CANCEL_MOVE:
        (void)reassignment__cancel(c, image_topic(c->image, real_image_topic_id()), 0, records);
        break;
    }
    return KE_NONE;
}
