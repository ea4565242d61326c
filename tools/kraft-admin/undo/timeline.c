// SPDX-License-Identifier: Apache-2.0
// kraft-admin history --since: the timeline of all changes.
#include <unistd.h>

#include "core/base/time_text.h"
#include "core/protocol/gen/describe_history_request.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/text/time_json.h"
#include "tools/kraft-admin/undo/history.h"

static json_t *change_json(const struct kp_describe_history_response_change *c)
{
    return json_pack(
        "{s:o, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "time", time_json(c->time_ms),
        "time_ms", (json_int_t)c->time_ms, "kind", admin_text(c->kind), "subject", admin_text(c->subject),
        "what", admin_text(c->what), "by", admin_text(c->principal), "host", admin_text(c->host), "client_id",
        admin_text(c->client_id), "key", admin_text(c->key), "former", admin_text(c->former), "value",
        admin_text(c->value), "entry", c->entry < 0 ? json_null() : json_integer(c->entry));
}

// A watched screen has room only for the first rows. A sort keeps the order of those of one millisecond.
static bool begins_with_newest(const struct admin *a)
{
    const char *column = args_value(&a->args, "sort");
    if (column)
        return *column == '-';
    return args_flag(&a->args, "watch") && !args_flag(&a->args, "wide") && !a->json && isatty(STDOUT_FILENO);
}

int history_timeline(struct admin *a)
{
    static const struct view table = {.empty = "no change that you may see is recorded for that time",
                                      .columns = {{"TIME", "{time|-}"},
                                                  {TABLE_VITAL "WHAT", "{what}"},
                                                  {"BY", "{by|-}"},
                                                  {"CLIENT", "{client_id|-}"},
                                                  {"UNDO", "{entry|-}"}}};
    const char *since = args_value(&a->args, "since"), *until = args_value(&a->args, "until");
    struct kp_describe_history_request q = {.id = -1, .wants_timeline = true};
    int64_t until_ms = INT64_MAX, now = group_wall_ms();
    if (args_value(&a->args, "id"))
        return admin_usage(a, "give either an entry or a time");
    if ((since && !time_text_moment(since, now, &q.since_ms)) ||
        (until && !time_text_moment(until, now, &until_ms)))
        return admin_usage(a, "--since and --until take " TIME_TEXT_EXAMPLES);
    if (until_ms <= q.since_ms)
        return admin_usage(a, "--until must be later than --since");
    struct kp_describe_history_response r;
    int rc = admin_call(a, KP_API_DESCRIBE_HISTORY, &q, &r);
    if (rc == ERR_RESET)
        rc = admin_call(a, KP_API_DESCRIBE_HISTORY, &q, &r);
    if (rc != 0 && rc != ERR_UNSUPPORTED)
        return admin_failed(a, rc);
    if (rc == 0 && r.error_code != KE_NONE && r.error_code != KE_UNSUPPORTED_VERSION)
        return admin_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    if (rc != 0 || r.error_code != KE_NONE)
        return admin_refused(a, "the timeline needs an active controller of Kraft");
    json_t *rows = json_array();
    bool reverses = begins_with_newest(a);
    for (int32_t i = 0; i < r.changes_count; i++) // a gap concerns the time before it
        if (r.changes[i].time_ms < until_ms || slice_equal_str(r.changes[i].kind, "gap"))
            json_array_insert_new(rows, reverses ? 0 : json_array_size(rows), change_json(&r.changes[i]));
    return admin_print(a, rows, &table);
}
