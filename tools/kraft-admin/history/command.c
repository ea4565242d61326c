// SPDX-License-Identifier: Apache-2.0
// kraft-admin history, undo and accept.
#include <time.h>

#include "core/controller/history/controller_history.h"
#include "core/controller/history/history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/waiting.h"

typedef struct kp_describe_history_response_entry listed_entry;

static json_t *time_json(int64_t ms)
{
    char text[64];
    struct tm parts;
    time_t seconds = ms / 1000;
    bool known =
        ms > 0 && gmtime_r(&seconds, &parts) && strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts) > 0;
    return known ? json_string(text) : json_null();
}

static json_t *entry_json(const listed_entry *e)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "id", json_sprintf("%lld", (long long)e->id),
                     "type", admin_text(e->type), "state", admin_text(e->state), "time",
                     time_json(e->time_ms), "until", time_json(e->until_ms), "subject",
                     admin_text(e->subject), "by", admin_text(e->principal), "what", admin_text(e->what));
}

static int describe(struct admin *a, int64_t id, struct kp_describe_history_response *out)
{
    const struct kp_describe_history_request request = {.id = id};
    int status = admin_call_controller(a, KP_API_DESCRIBE_HISTORY, &request, out);
    if (status == ADMIN_OK && out->error_code)
        return admin_refusal(a, SLICE_LIT("history"), out->error_code, out->error_message);
    if (status == ADMIN_OK && id >= 0 && out->entries_count != 1)
        return admin_refused(a, "the history has no entry %lld", (long long)id);
    return status;
}

static int read_id(struct admin *a, int64_t *id)
{
    return args_number(&a->args, "id", 0, INT64_MAX, -1, id) ? ADMIN_OK : admin_usage(a, "%s", a->args.error);
}

static int list(struct admin *a)
{
    static const struct view table = {.empty = "the history is empty",
                                      .columns = {{"ID", "{id}"},
                                                  {"TIME", "{time|-}"},
                                                  {"WHAT", "{what}"},
                                                  {"BY", "{by|-}"},
                                                  {"STATE", "{state}"},
                                                  {"UNTIL", "{until|-}"}}};
    struct kp_describe_history_response found;
    int64_t id;
    int status = read_id(a, &id);
    if (status != ADMIN_OK || (status = describe(a, id, &found)) != ADMIN_OK)
        return status;
    json_t *rows = json_array();
    for (int32_t i = found.entries_count - 1; i >= 0; i--)
        json_array_append_new(rows, entry_json(&found.entries[i]));
    return admin_print(a, rows, &table);
}

static int alter(struct admin *a, int64_t id, enum history_action action,
                 struct kp_alter_history_response *out)
{
    const char *name = action == HISTORY_UNDO ? args_value(&a->args, "as") : NULL;
    const struct kp_alter_history_request request = {.id = id,
                                                     .action = (int8_t)action,
                                                     .name = name ? slice_str(name) : SLICE_NULL,
                                                     .validate_only = args_flag(&a->args, "dry-run")};
    int status = admin_call_controller(a, KP_API_ALTER_HISTORY, &request, out);
    if (status == ADMIN_OK && out->error_code)
        return admin_refusal(a, SLICE_LIT("history"), out->error_code, out->error_message);
    return status;
}

static enum waiting_outcome is_undone(struct admin *a, void *data, int *status)
{
    struct kp_describe_history_response found;
    *status = describe(a, *(const int64_t *)data, &found);
    if (*status != ADMIN_OK)
        return WAITING_AGAIN;
    if (slice_equal_str(found.entries[0].state, event_state_name(EVENT_UNDONE)))
        return WAITING_DONE;
    *status = admin_refused(a, "the brokers are bringing it back");
    return WAITING_AGAIN;
}

static int undo(struct admin *a)
{
    static const struct view view = {.line = "{outcome|it is undone}"};
    struct kp_describe_history_response found;
    struct kp_alter_history_response begun = {0};
    int64_t id;
    int status = admin_need(a, "id") ? read_id(a, &id) : ADMIN_USAGE;
    if (status != ADMIN_OK || (status = describe(a, id, &found)) != ADMIN_OK)
        return status;
    if (slice_equal_str(found.entries[0].state, event_state_name(EVENT_KEPT)) &&
        (status = alter(a, id, HISTORY_UNDO, &begun)) != ADMIN_OK)
        return status;
    if (!args_flag(&a->args, "dry-run") && waiting_poll(a, a->timeout_ms, is_undone, &id) != ADMIN_OK)
        return admin_refused(a, "not undone yet: %s; run this again to go on waiting", a->said.text);
    return admin_print(
        a, json_pack("{s:o, s:o}", "topic", admin_text(begun.topic), "outcome", admin_text(begun.outcome)),
        &view);
}

static int accept_entry(struct admin *a)
{
    static const struct view view = {.line = "accepted {id}: {what}"};
    struct kp_describe_history_response found;
    struct kp_alter_history_response answer;
    int64_t id;
    int status = admin_need(a, "id") ? read_id(a, &id) : ADMIN_USAGE;
    if (status != ADMIN_OK || (status = describe(a, id, &found)) != ADMIN_OK)
        return status;
    if (!admin_confirm(a, SLICE_FMT "; this can no longer be undone afterwards.",
                       SLICE_ARG(found.entries[0].what)))
        return admin_refused(a, "nothing was accepted");
    status = alter(a, id, HISTORY_ACCEPT, &answer);
    return status == ADMIN_OK ? admin_print(a, json_pack("[o]", entry_json(&found.entries[0])), &view)
                              : status;
}

static const struct args_option list_options[] = {{"id", "ID", "show this entry in full"}, {0}};
static const struct args_option undo_options[] = {
    {"id", "ID", "the entry"},
    {"as", "NAME", "the name of the topic that comes back"},
    {"dry-run", NULL, "say what would come back, and change nothing"},
    {0}};
static const struct args_option accept_options[] = {{"id", "ID", "the entry"}, ADMIN_YES_OPTION, {0}};

const struct admin_verb history_verbs[] = {
    {{.name = "history",
      .positional = "[ID]",
      .purpose = "list what was deleted or lost, and can be undone or accepted",
      .options = list_options,
      .example = "kraft-admin history"},
     list},
    {{.name = "undo",
      .positional = "ID",
      .purpose = "bring back what an entry of the history removed",
      .options = undo_options,
      .example = "kraft-admin undo 412"},
     undo},
    {{.name = "accept",
      .positional = "ID",
      .purpose = "close an entry of the history, and erase what is kept for it",
      .options = accept_options,
      .example = "kraft-admin accept 412"},
     accept_entry},
    {.run = NULL},
};
