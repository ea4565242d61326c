// SPDX-License-Identifier: Apache-2.0
// kraft-admin partitions move: puts one partition on other brokers, or one of its replicas on another disk.
#include "core/base/shell_word.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/describe_autopilot_request.h"
#include "core/protocol/gen/describe_autopilot_response.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/storage/disk_moves.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/topics/impact_facts.h"

// Puts each broker of `to` in the place of the one in `from`. A pair that is swapped already stays.
static int replace_replicas(struct admin *a, struct broker_list from, struct broker_list to,
                            struct broker_list *replicas)
{
    if (from.count != to.count)
        return admin_usage(a, "--from and --to must name equally many brokers");
    for (int32_t i = 0; i < from.count; i++) {
        if (broker_list_has(*replicas, from.ids[i]) == broker_list_has(*replicas, to.ids[i]))
            return admin_refused(
                a, "the replicas are on brokers %s; --from names one of these, and --to another broker",
                admin_numbers(a, replicas->ids, replicas->count));
        for (int32_t k = 0; k < replicas->count; k++)
            replicas->ids[k] = replicas->ids[k] == from.ids[i] ? to.ids[i] : replicas->ids[k];
    }
    return ADMIN_OK;
}

static int check_target(struct admin *a, const struct inventory *inv, struct broker_list now,
                        struct broker_list target)
{
    if (target.count != now.count && !args_flag(&a->args, "change-factor"))
        return admin_refused(
            a,
            "the replicas are on brokers %s. Name %d in --to, move one with --from, or pass --change-factor.",
            admin_numbers(a, now.ids, now.count), now.count);
    for (int32_t i = 0; i < target.count; i++) {
        const struct inventory_broker *b = inventory_broker(inv, target.ids[i]);
        if (!broker_list_has(now, target.ids[i]) && (!b || b->info.fenced))
            return admin_refused(a, "broker %d is not running; 'kraft-admin brokers list' shows the brokers",
                                 target.ids[i]);
    }
    return ADMIN_OK;
}

static int move_to_brokers(struct admin *a, const char *topic, partition_id index)
{
    struct broker_list from, to;
    struct inventory inv;
    if (!admin_need(a, "to") || brokers_read_ids(a, "from", &from) || brokers_read_ids(a, "to", &to))
        return ADMIN_USAGE;
    int status = admin_report(a, inventory_read(a, ADMIN_NEEDED, topic, INVENTORY_ALL, &inv));
    if (status != ADMIN_OK)
        return status;
    const struct inventory_partition *p = inventory_partition(&inv, slice_str(topic), index);
    if (!p)
        return admin_refused(a, "%s has no partition %d", topic, index);
    struct broker_list now =
        broker_list_minus(&a->arena, BROKER_LIST(p->info, replicas), BROKER_LIST(p->info, removing));
    struct move_goal goal = {.scope = PLANNER_REQUIRED,
                             .topic = topic,
                             .partition = index,
                             .target = from.count > 0 ? broker_list_copy(&a->arena, now) : to,
                             .dry_run = args_flag(&a->args, "dry-run")};
    status = from.count > 0 ? replace_replicas(a, from, to, &goal.target) : ADMIN_OK;
    if (status != ADMIN_OK || (status = check_target(a, &inv, now, goal.target)) != ADMIN_OK)
        return status;
    goal.name = arena_printf(&a->arena, "move %s-%d to %s", topic, index,
                             admin_numbers(a, goal.target.ids, goal.target.count));
    if (impact_report_is_wanted(a))
        impact_of_replicas(a, topic, index, goal.target.count);
    return impact_report_confirm(a) ? moves_run(a, &goal) : admin_refused(a, "no replica was moved");
}

static int move_to_directory(struct admin *a, const char *topic, partition_id index)
{
    broker_id broker;
    struct disks d;
    const char *path = admin_need_id(a, "broker", &broker) ? admin_need(a, "directory") : NULL;
    if (!path)
        return ADMIN_USAGE;
    if (args_flag(&a->args, "throttle"))
        return admin_usage(
            a,
            "the broker config replica.alter.log.dirs.io.max.bytes.per.second throttles moves between disks");
    int status = admin_report(a, disks_read(a, broker, &d));
    if (status != ADMIN_OK)
        return status;
    struct disk_replica *replica = disks_replica(&d, topic, index);
    if (!replica)
        return admin_refused(a, "broker %d has no online replica of %s-%d", broker, topic, index);
    struct disk *target = disks_need(a, &d, path);
    status = target ? disks_assign(a, replica, target) : ADMIN_REFUSED;
    status = status ? status : disks_check_cutoffs(a, &d);
    return status ? status : disks_run(a, &d);
}

static bool autopilot_is_moving(struct admin *a)
{
    struct kp_describe_autopilot_response r;
    return admin_call(a, KP_API_DESCRIBE_AUTOPILOT, &(struct kp_describe_autopilot_request){0}, &r) == 0 &&
           !r.paused && r.doing.len > 0;
}

// Uses Kafka's API, so that it also ends a reassignment that another tool has started.
static int cancel(struct admin *a, const char *topic, partition_id index)
{
    static const struct view view = {
        .line = "{topic}-{partition} {changed?returns to its old brokers:is not being moved}"};
    struct kp_alter_partition_reassignments_request_reassignable_partition partition = {
        .partition_index = index, .replicas_count = -1};
    struct kp_alter_partition_reassignments_request_reassignable_topic t = {
        .name = slice_str(topic), .partitions = &partition, .partitions_count = 1};
    const struct kp_alter_partition_reassignments_request q = {.timeout_ms = a->timeout_ms,
                                                               .allow_replication_factor_change = true,
                                                               .topics = &t,
                                                               .topics_count = 1};
    struct kp_alter_partition_reassignments_response r;
    if (args_flag(&a->args, "dry-run"))
        return admin_usage(a, "--cancel has no dry run");
    bool may_be_redone = autopilot_is_moving(a);
    int rc = admin_call(a, KP_API_ALTER_PARTITION_REASSIGNMENTS, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code || r.responses_count != 1 || r.responses[0].partitions_count != 1)
        return admin_refusal(a, t.name, r.error_code ? r.error_code : KE_UNKNOWN_SERVER_ERROR,
                             r.error_message);
    int error = r.responses[0].partitions[0].error_code;
    if (error && error != KE_NO_REASSIGNMENT_IN_PROGRESS)
        return admin_refusal(a, t.name, error, r.responses[0].partitions[0].error_message);
    if (error == KE_NONE && may_be_redone)
        (void)admin_refused(
            a,
            "warning: if this move was the autopilot's, it will start it again. To prevent that, "
            "run 'kraft-admin autopilot pin %s', or 'kraft-admin rebalance --cancel' to stop all "
            "its moves",
            SHELL_OPERAND("topic", topic));
    return admin_print(
        a, json_pack("{s:s, s:i, s:b}", "topic", topic, "partition", index, "changed", error == KE_NONE),
        &view);
}

static int move(struct admin *a)
{
    const struct args *args = &a->args;
    const char *topic = admin_need(a, "topic");
    partition_id index;
    if (!topic || !admin_need_id(a, "partition", &index))
        return ADMIN_USAGE;
    bool brokers = args_flag(args, "to") || args_flag(args, "from");
    bool disks = args_flag(args, "directory") || args_flag(args, "broker");
    if (brokers + disks + args_flag(args, "cancel") != 1)
        return admin_usage(a, "give one of --to, --broker with --directory, and --cancel");
    return brokers ? move_to_brokers(a, topic, index)
           : disks ? move_to_directory(a, topic, index)
                   : cancel(a, topic, index);
}

static const struct args_option options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"partition", "N", "the partition (required)"},
    {"to", "IDS", "its new brokers, the preferred leader first, such as 4,2,3; repeatable"},
    {"from", "IDS", "replace only the replicas on these brokers by those of --to; repeatable"},
    {"change-factor", NULL, "allow --to to name more or fewer brokers than the partition has"},
    {"broker", "ID", "move this broker's replica to --directory"},
    {"directory", "PATH", "another log directory of that broker; the present one cancels such a move"},
    {"cancel", NULL, "revert a running move between brokers, whichever tool started it"},
    MOVE_OPTIONS,
    {0},
};

const struct admin_verb partitions_move_verbs[] = {
    {{.name = "partitions move",
      .operands_first = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "TOPIC PARTITION",
      .refuses_repeats = true,
      .purpose = "move one partition to other brokers, or one replica to another disk",
      .options = options,
      .example = "kraft-admin partitions move orders 0 --from 1 --to 4 --wait\n"
                 "kraft-admin partitions move orders 0 --broker 2 --directory /disk2"},
     move},
    {.run = NULL},
};
