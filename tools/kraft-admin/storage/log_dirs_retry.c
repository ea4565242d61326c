// SPDX-License-Identifier: Apache-2.0
// kraft-admin log-dirs retry: brings a broker's repaired log directories back.
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/retry_log_dirs_request.h"
#include "core/protocol/gen/retry_log_dirs_response.h"
#include "tools/kraft-admin/session/admin.h"

static bool is_online(struct admin *a, node_id broker, struct slice path)
{
    struct kp_describe_log_dirs_request request = {.topics_count = 0};
    struct kp_describe_log_dirs_response response;
    if (kclient_refresh(a->client, &a->err) != 0 ||
        admin_call_node(a, broker, KP_API_DESCRIBE_LOG_DIRS, -1, &request, &response) != 0)
        return false;
    for (int32_t i = 0; i < response.results_count; i++)
        if (slice_equal(response.results[i].log_dir, path))
            return response.results[i].error_code == KE_NONE;
    return false;
}

// Returns the problem that remains; null once the directory is online.
static struct slice await_restart(struct admin *a, node_id broker, struct slice path)
{
    int64_t since_ms = 0;
    while (!is_online(a, broker, path))
        if (!admin_retry(a, &since_ms))
            return SLICE_LIT(
                "it is not back within --timeout; the broker's log shows whether it is still recovering");
    return SLICE_NULL;
}

static int report(struct admin *a, node_id broker, const struct kp_retry_log_dirs_response *response)
{
    static const struct view view = {
        .empty = "No log directory is offline.",
        .columns = {{"BROKER", "{broker}"}, {"DIRECTORY", "{directory}"}, {"STATE", "{state}"}}};
    const char *good = response->restarting ? "online" : "repaired";
    int status = ADMIN_OK;
    json_t *rows = json_array();
    for (int32_t i = 0; i < response->dirs_count; i++) {
        struct slice path = response->dirs[i].path;
        struct slice problem = response->dirs[i].problem;
        if (slice_is_null(problem) && response->restarting)
            problem = await_restart(a, broker, path);
        if (!slice_is_null(problem))
            status = admin_refusal(a, path, KE_KAFKA_STORAGE_ERROR, problem);
        json_array_append_new(
            rows, json_pack("{s:i, s:o, s:s, s:o}", "broker", broker, "directory", admin_text(path), "state",
                            slice_is_null(problem) ? good : "offline", "problem", admin_text(problem)));
    }
    (void)admin_print(a, rows, &view);
    return status;
}

static int log_dirs_retry(struct admin *a)
{
    int64_t broker = -1;
    if (!admin_need(a, "broker"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "broker", 0, INT32_MAX, -1, &broker))
        return admin_usage(a, "%s", a->args.error);
    struct kp_retry_log_dirs_request request = {.validate_only = args_flag(&a->args, "dry-run")};
    struct kp_retry_log_dirs_response response;
    int err = kclient_refresh(a->client, &a->err);
    if (err == 0)
        err = admin_call_node(a, (node_id)broker, KP_API_RETRY_LOG_DIRS, -1, &request, &response);
    if (err != 0)
        return admin_failed(a, err);
    if (response.error_code != KE_NONE)
        return admin_refusal(a, SLICE_LIT("the broker"), response.error_code, SLICE_NULL);
    return report(a, (node_id)broker, &response);
}

static const struct args_option options[] = {
    {"broker", "ID", "the broker (required)"},
    {0},
};

const struct admin_verb log_dirs_retry_verbs[] = {
    {{.name = "log-dirs retry",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "BROKER",
      .purpose = "restart a broker so that it uses its repaired log directories again",
      .options = options,
      .example = "kraft-admin log-dirs retry 2"},
     log_dirs_retry},
    {.run = NULL},
};
