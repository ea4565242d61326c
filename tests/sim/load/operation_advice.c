// SPDX-License-Identifier: Apache-2.0
// The operations of mistakes, and of the next steps that undo them.
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_demotion_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"
#include "core/protocol/gen/alter_demotion_response.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/retry_log_dirs_request.h"
#include "core/protocol/gen/retry_log_dirs_response.h"
#include "tests/sim/load/operator.h"

// NULL if such an operation is under way.
static struct operation *add_once(struct sim_load *l, enum sim_admin_kind kind, const char *topic,
                                  const char *key)
{
    const struct admin_state *state = l->operator_client->state;
    for (const struct operation *op = state->first; op; op = op->next)
        if (op->admin.kind == kind && strcmp(op->admin.topic, topic ? topic : "") == 0 &&
            strcmp(op->admin.key, key) == 0)
            return NULL;
    struct operation *op = operation_add(l->operator_client, kind, topic);
    (void)snprintf(op->admin.key, sizeof op->admin.key, "%s", key);
    return op;
}

void sim_load_configure(struct sim_load *l, const char *topic, int32_t broker, const char *key,
                        const char *value)
{
    struct operation *op = add_once(l, ADMIN_CONFIG, topic, key);
    if (!op)
        return;
    op->admin.broker = broker;
    op->admin.remove = !value;
    (void)snprintf(op->admin.value, sizeof op->admin.value, "%s", value ? value : "");
}

void sim_load_alter_autopilot(struct sim_load *l, int action)
{
    struct operation *op = add_once(l, ADMIN_AUTOPILOT, NULL, "");
    if (op)
        op->admin.action = (int8_t)action;
}

static int altered(struct operation *op, const void *answer)
{
    return ((const struct kp_alter_autopilot_response *)answer)->error_code;
}

void operation_send_autopilot(struct operation *op)
{
    struct kp_alter_autopilot_request m = {.action = op->admin.action};
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_ALTER_AUTOPILOT, 0, &m, altered);
}

void sim_load_confirm_losses(struct sim_load *l, const char *topic, log_offset up_to_id)
{
    struct operation *op = add_once(l, ADMIN_CONFIRM_LOSSES, topic, "");
    if (op)
        op->admin.offset = up_to_id;
}

static int confirmed(struct operation *op, const void *answer)
{
    return ((const struct kp_confirm_losses_response *)answer)->error_code;
}

void operation_send_confirm_losses(struct operation *op)
{
    struct kp_confirm_losses_request m = {
        .topic = slice_str(op->admin.topic), .partition_index = -1, .up_to_id = op->admin.offset};
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_CONFIRM_LOSSES, 0, &m, confirmed);
}

void sim_load_confirm_restores(struct sim_load *l, const char *topic, log_offset up_to_id)
{
    struct operation *op = add_once(l, ADMIN_CONFIRM_RESTORES, topic, "");
    if (op)
        op->admin.offset = up_to_id;
}

void sim_load_delete_records(struct sim_load *l, const char *topic, struct uuid id, log_offset before)
{
    struct operation *op = add_once(l, ADMIN_RECORDS, topic, "");
    if (op) {
        op->admin.topic_id = id;
        op->admin.partition = 0;
        op->admin.offset = before;
    }
}

static int restores_confirmed(struct operation *op, const void *answer)
{
    return ((const struct kp_confirm_restores_response *)answer)->error_code;
}

void operation_send_confirm_restores(struct operation *op)
{
    struct kp_confirm_restores_request m = {.topic = slice_str(op->admin.topic),
                                            .up_to_id = op->admin.offset};
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_CONFIRM_RESTORES, 0, &m,
                  restores_confirmed);
}

void sim_load_retry_log_dirs(struct sim_load *l, int32_t broker)
{
    char key[16];
    (void)snprintf(key, sizeof key, "%d", broker);
    struct operation *op = add_once(l, ADMIN_RETRY_LOG_DIRS, NULL, key);
    if (op)
        op->admin.broker = broker;
}

static int retried(struct operation *op, const void *answer)
{
    return ((const struct kp_retry_log_dirs_response *)answer)->error_code;
}

void operation_send_retry_log_dirs(struct operation *op)
{
    operation_ask(op, (unsigned)op->admin.broker - 1, KP_API_RETRY_LOG_DIRS, 0,
                  &(struct kp_retry_log_dirs_request){0}, retried);
}

void sim_load_demote(struct sim_load *l, int32_t broker, bool ends)
{
    struct operation *op = add_once(l, ADMIN_DEMOTE, NULL, ends ? "end" : "");
    if (!op)
        return;
    op->admin.broker = broker;
    op->admin.remove = ends;
}

static int demoted(struct operation *op, const void *answer)
{
    return ((const struct kp_alter_demotion_response *)answer)->error_code;
}

void operation_send_demotion(struct operation *op)
{
    struct kp_alter_demotion_request m = {.broker_id = op->admin.broker, .demoted = !op->admin.remove};
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_ALTER_DEMOTION, 0, &m, demoted);
}

void sim_load_delete_topic(struct sim_load *l, const char *topic)
{
    (void)add_once(l, ADMIN_DELETE, topic, "");
}
