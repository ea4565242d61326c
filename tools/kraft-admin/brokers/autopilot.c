// SPDX-License-Identifier: Apache-2.0
// kraft-admin autopilot: shows what the autopilot does and why it waits, and changes its settings.
#include <time.h>

#include "core/base/time_text.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"
#include "core/protocol/gen/describe_autopilot_request.h"
#include "core/protocol/gen/describe_autopilot_response.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/text/units.h"

#define DECISION_WAIT_MS 2000 // for a decision under new settings
#define DECISION_POLL_MS 100
#define MOVES_SHOWN 10
#define DECISIONS_SHOWN 20

typedef struct kp_describe_autopilot_response status_response;

static int describe(struct admin *a, status_response *out)
{
    struct kp_describe_autopilot_request q = {.moves_limit =
                                                  a->json || args_flag(&a->args, "all") ? -1 : MOVES_SHOWN};
    for (int64_t until = kclient_now_ms() + DECISION_WAIT_MS;; sleep_ms(DECISION_POLL_MS)) {
        int status =
            admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_DESCRIBE_AUTOPILOT, &q, out));
        if (status != ADMIN_OK)
            return status;
        if (out->error_code)
            return admin_refusal(a, SLICE_LIT("cluster"), out->error_code, out->error_message);
        if (out->decided || kclient_now_ms() >= until)
            return ADMIN_OK;
    }
}

static json_t *proposal_json(const status_response *r)
{
    if (slice_is_null(r->proposal))
        return json_null();
    json_t *moves = json_array();
    for (const struct kp_describe_autopilot_response_move *m = r->moves; m < r->moves + r->moves_count; m++)
        json_array_append_new(
            moves, json_pack("{s:o, s:i, s:o, s:o, s:I}", "topic", admin_text(m->topic), "partition",
                             m->partition_index, "from", admin_numbers_json(m->from, m->from_count), "to",
                             admin_numbers_json(m->to, m->to_count), "bytes", (json_int_t)m->bytes));
    return json_pack("{s:o, s:i, s:I, s:o}", "goal", admin_text(r->proposal), "partitions", r->proposed_moves,
                     "bytes", (json_int_t)r->proposed_bytes, "moves", moves);
}

static json_t *broker_json(const struct kp_describe_autopilot_response_broker *b)
{
    const char *running = b->demoted ? "demoted" : "up";
    return json_pack("{s:i, s:o, s:b, s:I, s:i, s:i, s:I, s:I, s:I, s:i, s:s}", "broker", b->broker_id,
                     "rack", admin_text(b->rack), "up", b->away_ms < 0, "away_ms", (json_int_t)b->away_ms,
                     "replicas", b->replicas, "leaders", b->leaders, "bytes", (json_int_t)b->bytes, "traffic",
                     (json_int_t)b->traffic, "capacity", (json_int_t)b->capacity, "disk_percent",
                     b->disk_percent, "state", b->away_ms >= 0 ? "down" : running);
}

static json_t *event_json(const struct kp_describe_autopilot_response_event *e)
{
    return json_pack("{s:s, s:I, s:o}", "time", time_text_utc(e->time_ms, TO_THE_SECOND).text, "time_ms",
                     (json_int_t)e->time_ms, "message", admin_text(e->message));
}

static json_t *status_json(const status_response *r)
{
    json_t *pinned = json_array(), *waits = json_array(), *history = json_array(), *brokers = json_array();
    for (int32_t i = 0; i < r->pinned_count; i++)
        json_array_append_new(pinned, admin_text(r->pinned[i]));
    admin_sort(pinned, NULL);
    for (int32_t i = 0; i < r->waits_count; i++)
        json_array_append_new(waits, json_pack("{s:o, s:b, s:o}", "reason", admin_text(r->waits[i].reason),
                                               "blocked", r->waits[i].blocked, "message",
                                               admin_text(r->waits[i].message)));
    for (int32_t i = 0; i < r->history_count; i++)
        json_array_append_new(history, event_json(&r->history[i]));
    for (int32_t i = 0; i < r->brokers_count; i++)
        json_array_append_new(brokers, broker_json(&r->brokers[i]));
    json_t *doing =
        slice_is_null(r->doing)
            ? json_null()
            : json_pack("{s:o, s:I, s:I, s:I, s:I}", "goal", admin_text(r->doing), "moves_done",
                        (json_int_t)r->moves_done, "moves_total", (json_int_t)r->moves_total, "bytes_done",
                        (json_int_t)r->bytes_done, "bytes_total", (json_int_t)r->bytes_total);
    return json_pack("{s:s, s:b, s:b, s:i, s:o, s:o, s:o, s:o, s:o, s:o}", "mode",
                     autopilot_mode_name(r->mode), "paused", r->paused, "decided", r->decided, "decision_ms",
                     r->decision_ms, "pinned", pinned, "doing", doing, "proposal", proposal_json(r), "waits",
                     waits, "brokers", brokers, "history", history);
}

static void print_status(const status_response *r, json_t *status, bool all)
{
    static const struct view mode = {.line = "mode: {mode}{paused? (paused):}"},
                             pinned = {.line = "pinned: {pinned}"};
    static const struct view doing = {
        .line = "doing: {goal}, {moves_done} of {moves_total} move{moves_total#} done "
                "({bytes_done/size} of {bytes_total/size})"};
    static const struct view proposal = {
        .line = "would do: {goal}, {partitions} move{partitions#} ({bytes/size} to copy)",
        .rows = "moves",
        .columns = {{"TOPIC", "{topic}"},
                    {"PARTITION", "{partition}"},
                    {"FROM", "{from}"},
                    {"TO", "{to}"},
                    {"COPY", "{bytes/size}"}}};
    static const struct view wait = {.line = "{blocked?blocked:waiting}: {message}"},
                             event = {.line = "  {time}  {message}"};
    static const struct view brokers = {.columns = {{"BROKER", "{broker}"},
                                                    {"RACK", "{rack|-}"},
                                                    {"STATE", "{state}"},
                                                    {"REPLICAS", "{replicas}"},
                                                    {"LEADERS", "{leaders}"},
                                                    {"SIZE", "{bytes/size}"},
                                                    {"DISK%", "{disk_percent|-}"},
                                                    {"TRAFFIC", "{traffic/size}/s"}}};
    view_print(&mode, status, stdout);
    if (r->pinned_count > 0)
        view_print(&pinned, status, stdout);
    if (!slice_is_null(r->doing))
        view_print(&doing, json_object_get(status, "doing"), stdout);
    else
        puts(r->decided ? "doing: nothing" : "doing: waiting for the brokers' load reports");
    if (!slice_is_null(r->proposal))
        view_print(&proposal, json_object_get(status, "proposal"), stdout);
    if (r->proposed_moves > r->moves_count)
        printf("and %d more; --all lists them\n", r->proposed_moves - r->moves_count);
    view_print(&wait, json_object_get(status, "waits"), stdout);
    if (r->brokers_count > 0) {
        putchar('\n');
        view_print(&brokers, json_object_get(status, "brokers"), stdout);
    }
    if (r->history_count > 0)
        puts("\nrecent decisions:");
    int32_t shown = all || r->history_count < DECISIONS_SHOWN ? r->history_count : DECISIONS_SHOWN;
    for (int32_t i = 0; i < shown; i++)
        view_print(&event, json_array_get(json_object_get(status, "history"), (size_t)i), stdout);
    if (shown < r->history_count)
        printf("  and %d older; --all lists them\n", r->history_count - shown);
}

static int show(struct admin *a)
{
    status_response r;
    int status = describe(a, &r);
    if (status != ADMIN_OK)
        return status;
    json_t *document = status_json(&r);
    if (a->json)
        return admin_print_json(document);
    print_status(&r, document, args_flag(&a->args, "all"));
    json_decref(document);
    return ADMIN_OK;
}

static int preview(struct admin *a, const struct kp_alter_autopilot_request *q)
{
    status_response now;
    int status = describe(a, &now);
    const char *topics = "";
    for (int32_t i = 0; status == ADMIN_OK && i < q->topics_count; i++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(q->topics[i]));
        topics = arena_printf(&a->arena, "%s %s", topics, topic);
        status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, topic, &(struct kp_metadata_response){0}));
    }
    if (status != ADMIN_OK)
        return status;
    switch (q->action) {
    case AUTOPILOT_SET_MODE:
        return dry_run_would(a, "set the autopilot's mode to %s", autopilot_mode_name(q->mode));
    case AUTOPILOT_PAUSE:
        return dry_run_would(a, "%s", now.paused ? "leave the autopilot paused" : "pause the autopilot");
    case AUTOPILOT_RESUME:
        return dry_run_would(a, "%s", now.paused ? "resume the autopilot" : "leave the autopilot running");
    case AUTOPILOT_CONFIRM:
        return dry_run_would(a, "let the autopilot heal despite the brokers that are down now");
    default:
        return dry_run_would(a, "%s%s", q->action == AUTOPILOT_PIN ? "pin" : "unpin", topics);
    }
}

static int alter(struct admin *a, struct kp_alter_autopilot_request request, const char *outcome)
{
    static const struct view view = {.line = "{outcome}{changed?: (unchanged)}"};
    if (admin_is_dry(a))
        return preview(a, &request);
    struct kp_alter_autopilot_response r;
    int status =
        admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_AUTOPILOT, &request, &r));
    if (status != ADMIN_OK)
        return status;
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    return admin_print(a, json_pack("{s:s, s:b}", "outcome", outcome, "changed", r.changed), &view);
}

static int set_mode(struct admin *a)
{
    const char *name = admin_need(a, "mode");
    if (!name)
        return ADMIN_USAGE;
    for (int mode = 0; mode < AUTOPILOT_MODES; mode++)
        if (strcmp(name, autopilot_mode_name(mode)) == 0)
            return alter(
                a, (struct kp_alter_autopilot_request){.action = AUTOPILOT_SET_MODE, .mode = (int8_t)mode},
                arena_printf(&a->arena, "the autopilot's mode is %s", name));
    return admin_usage(a, "the mode is advise, heal or balance");
}

static int pause_moves(struct admin *a)
{
    return alter(a, (struct kp_alter_autopilot_request){.action = AUTOPILOT_PAUSE},
                 "the autopilot is paused");
}

static int resume_moves(struct admin *a)
{
    return alter(a, (struct kp_alter_autopilot_request){.action = AUTOPILOT_RESUME},
                 "the autopilot is running");
}

static int confirm(struct admin *a)
{
    return alter(a, (struct kp_alter_autopilot_request){.action = AUTOPILOT_CONFIRM},
                 "the brokers that are down now do not hold the autopilot back");
}

static int change_pins(struct admin *a, enum autopilot_action action)
{
    if (!admin_need(a, "topic"))
        return ADMIN_USAGE;
    struct kp_alter_autopilot_request request = {
        .action = (int8_t)action,
        .topics = arena_alloc(&a->arena, ARGS_OPTIONS_MAX * sizeof *request.topics)};
    int next = 0;
    for (const char *topic; (topic = args_each(&a->args, "topic", &next)) != NULL;)
        request.topics[request.topics_count++] = slice_str(topic);
    return alter(a, request, action == AUTOPILOT_PIN ? "pinned" : "unpinned");
}

static int pin(struct admin *a)
{
    return change_pins(a, AUTOPILOT_PIN);
}

static int unpin(struct admin *a)
{
    return change_pins(a, AUTOPILOT_UNPIN);
}

static const struct args_option show_options[] = {
    {"all", NULL, "list every move that it would make next, and its last 200 decisions"}, {0}};
static const struct args_option mode_options[] = {
    {"mode", "advise|heal|balance",
     "advise only adds default replicas; heal repairs; balance also evens out the brokers"},
    {0}};
static const struct args_option pin_options[] = {{"topic", "NAME", "the topic; repeatable"}, {0}};

const struct admin_verb autopilot_verbs[] = {
    {{.name = "autopilot",
      .flags = ADMIN_TABLES,
      .purpose = "show the autopilot's running, proposed and waiting replica moves",
      .options = show_options,
      .example = "kraft-admin autopilot"},
     show},
    {{.name = "autopilot mode",
      .flags = ADMIN_CHANGES,
      .positional = "MODE",
      .purpose = "set how much the autopilot may do",
      .options = mode_options,
      .example = "kraft-admin autopilot mode balance"},
     set_mode},
    {{.name = "autopilot pause",
      .flags = ADMIN_CHANGES,
      .purpose = "stop the autopilot from starting new replica moves",
      .example = "kraft-admin autopilot pause"},
     pause_moves},
    {{.name = "autopilot resume",
      .flags = ADMIN_CHANGES,
      .purpose = "end a pause of the autopilot",
      .example = "kraft-admin autopilot resume"},
     resume_moves},
    {{.name = "autopilot pin",
      .flags = ADMIN_CHANGES,
      .positional = "TOPIC...",
      .purpose = "keep the autopilot from moving a topic's replicas",
      .options = pin_options,
      .example = "kraft-admin autopilot pin orders"},
     pin},
    {{.name = "autopilot unpin",
      .flags = ADMIN_CHANGES,
      .positional = "TOPIC...",
      .purpose = "let the autopilot move a topic's replicas again",
      .details = "This also releases the replicas that were placed by name, at the creation or by a move.",
      .options = pin_options,
      .example = "kraft-admin autopilot unpin orders"},
     unpin},
    {{.name = "autopilot confirm",
      .flags = ADMIN_CHANGES,
      .purpose = "let the autopilot replace replicas although many brokers are down",
      .details =
          "It holds still while a large rack or over a third of the brokers is down. This confirms that "
          "the brokers that are down now are lost.",
      .example = "kraft-admin autopilot confirm"},
     confirm},
    {.run = NULL},
};
