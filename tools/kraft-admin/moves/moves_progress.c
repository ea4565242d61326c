// SPDX-License-Identifier: Apache-2.0
// The status of the move plan, and the progress display of --wait (on standard error).
//
// The controller counts finished moves. Bytes of running moves come from the brokers that receive them.
#include "core/base/strbuf.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_move_plan_request.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/text/progress.h"
#include "tools/kraft-admin/text/units.h"

#define POLL_MS_MIN 50  // a short plan is seen to end at once
#define POLL_MS_MAX 500 // a long one costs the controller little
#define STALL_MS 15000  // a copy that gains nothing on its leader for this long is reported
#define LOW_SPACE_BYTES (1 << 20)

typedef struct kp_describe_move_plan_response plan_status;
typedef struct kp_describe_move_plan_response_move move_status;

// What the brokers report about a running move.
struct copy {
    int64_t source_size; // bytes on the leader
    int64_t copied;      // bytes on the new replicas together
    const char *problem; // NULL: none seen
};

struct display {
    struct progress progress;
    json_t *partitions; // "TOPIC-PARTITION" -> {least bytes left so far, since when, last reason printed}
};

static int64_t number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static bool receives(const move_status *m, broker_id id)
{
    return m->running && broker_list_has(BROKER_LIST(m, to), id) &&
           !broker_list_has(BROKER_LIST(m, from), id);
}

// Bytes of the move's partition in a log directory; -1 if it is not there.
static int64_t size_in(const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir,
                       const move_status *m)
{
    for (int32_t i = 0; i < dir->topics_count; i++)
        for (int32_t k = 0; k < dir->topics[i].partitions_count; k++) {
            const struct kp_describe_log_dirs_response_describe_log_dirs_partition *p =
                &dir->topics[i].partitions[k];
            if (p->partition_index == m->partition_index && !p->is_future_key &&
                slice_equal(dir->topics[i].name, m->topic))
                return p->partition_size;
        }
    return -1;
}

static void ask_for_sizes(struct admin *a, broker_id id, const plan_status *plan,
                          struct kclient_errands *errands)
{
    struct kp_describe_log_dirs_request q = {
        .topics = arena_alloc(&a->arena, (size_t)plan->moves_count * sizeof *q.topics + 1)};
    for (move_status *m = plan->moves; m < plan->moves + plan->moves_count; m++)
        if (receives(m, id) || (m->running && m->leader == id))
            q.topics[q.topics_count++] = (struct kp_describe_log_dirs_request_describable_log_dir_topic){
                .topic = m->topic, .partitions = &m->partition_index, .partitions_count = 1};
    if (q.topics_count > 0)
        (void)kclient_errands_add(errands, id, KP_API_DESCRIBE_LOG_DIRS, arena_dup(&a->arena, &q, sizeof q));
}

static void take_sizes(struct admin *a, const struct kclient_errand *e, const plan_status *plan,
                       struct copy *copies)
{
    broker_id id = e->node;
    struct kp_describe_log_dirs_response r;
    if (admin_answer(a, e, &r) != 0)
        return;
    for (int32_t d = 0; d < r.results_count; d++) {
        for (int32_t i = 0; i < plan->moves_count; i++) {
            int64_t size = size_in(&r.results[d], &plan->moves[i]), space = r.results[d].usable_bytes;
            if (size >= 0 && plan->moves[i].leader == id)
                copies[i].source_size = size;
            if (size < 0 || !receives(&plan->moves[i], id))
                continue;
            copies[i].copied += size;
            if (space >= 0 && space < LOW_SPACE_BYTES)
                copies[i].problem = arena_printf(&a->arena, "the disk of broker %d is full", id);
            else if (kp_tag_has(&r.results[d].unknown_tags, KP_TAG_DIR_LACKS_ROOM))
                copies[i].problem = arena_printf(
                    &a->arena, "broker %d has no room in " SLICE_FMT ": moves fill a disk to %d %%", id,
                    SLICE_ARG(r.results[d].log_dir), kp_tag_get_fill_percent(&r.results[d].unknown_tags));
        }
    }
}

static struct copy *measure(struct admin *a, const plan_status *plan)
{
    struct copy *copies = arena_alloc(&a->arena, (size_t)plan->moves_count * sizeof *copies + 1);
    for (int32_t i = 0; i < plan->moves_count; i++)
        copies[i] = (struct copy){.source_size = plan->moves[i].size};
    struct kclient_errands errands = {.arena = &a->arena};
    if (moves_active(plan) && kclient_refresh(a->client, &a->err) == 0)
        for (size_t i = 0; i < a->client->brokers_count; i++)
            ask_for_sizes(a, a->client->brokers[i].id, plan, &errands);
    for (const struct kclient_errand *e = kclient_errands_run(a->client, &errands); e; e = e->next)
        take_sizes(a, e, plan, copies);
    return copies;
}

static json_t *diversions_json(const plan_status *plan)
{
    json_t *all = json_array();
    for (int32_t i = 0; i < plan->diversions_count; i++) {
        const struct kp_describe_move_plan_response_diversion *d = &plan->diversions[i];
        json_array_append_new(all, json_pack("{s:o, s:o}", "partition", admin_text(d->partition), "to",
                                             admin_numbers_json(d->to, d->to_count)));
    }
    return all;
}

static json_t *status_json(struct admin *a, const plan_status *plan)
{
    static const char *const states[] = {"none", "running", "paused", "done", "cancelled"};
    const struct copy *copies = measure(a, plan);
    json_t *goals = json_array(), *moves = json_array();
    json_int_t done = plan->bytes_done, total = plan->bytes_total;
    for (int32_t i = 0; i < plan->goals_count; i++)
        json_array_append_new(goals, admin_text(plan->goals[i]));
    for (int32_t i = 0; i < plan->moves_count; i++) {
        const move_status *m = &plan->moves[i];
        int32_t added = broker_list_missing(BROKER_LIST(m, to), BROKER_LIST(m, from));
        json_int_t bytes = copies[i].source_size * added,
                   copied = copies[i].copied < bytes ? copies[i].copied : bytes;
        // A partition grows while it is copied. Progress is scaled to the planned size, so it does not jump
        // back.
        done += bytes > 0 ? (json_int_t)((double)copied / (double)bytes * (double)(m->size * added)) : 0;
        json_array_append_new(moves,
                              json_pack("{s:o, s:i, s:o, s:o, s:b, s:I, s:I, s:o}", "topic",
                                        admin_text(m->topic), "partition", m->partition_index, "from",
                                        admin_numbers_json(m->from, m->from_count), "to",
                                        admin_numbers_json(m->to, m->to_count), "running", m->running,
                                        "bytes", bytes, "bytes_done", copied, "stuck",
                                        admin_text(slice_is_null(m->blocked_by) ? slice_str(copies[i].problem)
                                                                                : m->blocked_by)));
    }
    return json_pack("{s:s, s:o, s:I, s:I, s:i, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "state",
                     (uint8_t)plan->state <= MOVE_PLAN_CANCELLED ? states[plan->state] : "unknown", "goals",
                     goals, "started_timestamp", (json_int_t)plan->started_ms, "throttle",
                     (json_int_t)plan->throttle, "concurrency", plan->concurrency, "partitions",
                     (json_int_t)plan->moves_total, "partitions_done", (json_int_t)plan->moves_done,
                     "partitions_skipped", (json_int_t)plan->moves_skipped, "bytes", total, "bytes_done",
                     done, "moves", moves, "diverted", diversions_json(plan));
}

static void print_summary(json_t *status)
{
    static const struct view counts = {
        .line = "{goals}: {state}, {partitions_done} of {partitions} partition{partitions#}"};
    static const struct view with_bytes = {.line =
                                               "{goals}: {state}, {partitions_done} of {partitions} "
                                               "partition{partitions#}, {bytes_done/size} of {bytes/size}"};
    const json_t *goals = json_object_get(status, "goals");
    struct strbuf title = {0};
    for (size_t i = 0; i < json_array_size(goals); i++) {
        const char *goal = json_string_value(json_array_get(goals, i));
        strbuf_printf(&title, "%s%s", i > 0 ? "; " : "", goal ? goal : "");
    }
    json_t *shown = json_copy(status);
    json_object_set_new(shown, "goals", admin_text(strbuf_slice(&title)));
    if (json_array_size(json_object_get(status, "diverted")) > 0 &&
        slice_equal_str(SLICE_LIT("done"), json_string_value(json_object_get(status, "state"))))
        json_object_set_new(shown, "state", json_string("ended on other brokers"));
    // Moves that were left out do not count towards the bytes.
    bool has_bytes = number(status, "bytes") > 0 || number(status, "partitions_skipped") == 0;
    view_print(has_bytes ? &with_bytes : &counts, shown, stdout);
    json_decref(shown);
    strbuf_fini(&title);
}

void moves_print_status(json_t *status)
{
    static const struct view skipped = {
        .line = "{partitions_skipped} left out: cancelled, deleted or reassigned by other means"};
    static const struct view diverted = {
        .line = "{partition} was diverted to brokers {to}, because the autopilot had to replace a named one"};
    static const struct view throttle = {.line = "throttled to {throttle/size}/s per broker"};
    static const struct view moves = {.columns = {{"TOPIC", "{topic}"},
                                                  {"PARTITION", "{partition}"},
                                                  {"FROM", "{from}"},
                                                  {"TO", "{to}"},
                                                  {"COPIED", "{bytes_done/size} of {bytes/size}"},
                                                  {"STUCK", "{stuck|-}"}}};
    if (number(status, "partitions") == 0) {
        puts("There is no plan.");
        return;
    }
    print_summary(status);
    if (number(status, "partitions_skipped") > 0)
        view_print(&skipped, status, stdout);
    json_t *diversions = json_object_get(status, "diverted");
    for (size_t i = 0; i < json_array_size(diversions); i++)
        view_print(&diverted, json_array_get(diversions, i), stdout);
    if (json_array_size(json_object_get(status, "moves")) == 0)
        return;
    if (number(status, "throttle") > 0)
        view_print(&throttle, status, stdout);
    view_print(&moves, json_object_get(status, "moves"), stdout);
}

// Prints why a move is stuck, once for each reason.
static void report_stuck(struct admin *a, struct display *d, const json_t *move, bool throttled)
{
    const char *name = arena_printf(&a->arena, "%s-%d", json_string_value(json_object_get(move, "topic")),
                                    (int)number(move, "partition"));
    const char *reason = json_string_value(json_object_get(move, "stuck"));
    int64_t left = number(move, "bytes") - number(move, "bytes_done");
    json_t *seen = json_object_get(d->partitions, name);
    if (!seen)
        json_object_set_new(d->partitions, name, seen = json_object());
    if (json_object_size(seen) == 0 || reason || left < number(seen, "left"))
        json_object_update_new(seen, json_pack("{s:I, s:I}", "left", (json_int_t)left, "since",
                                               (json_int_t)d->progress.sampled_ms));
    if (d->progress.sampled_ms - number(seen, "since") > STALL_MS)
        reason = throttled ? "the copy is not gaining on the leader; raise the limit with 'kraft-admin "
                             "rebalance --resume --throttle RATE'"
                           : "the copy is not gaining on the leader; see 'kraft-admin partitions explain'";
    if (!reason || slice_equal_str(slice_str(reason), json_string_value(json_object_get(seen, "reason"))))
        return;
    json_object_set_new(seen, "reason", json_string(reason));
    progress_clear(&d->progress);
    (void)fprintf(stderr, "%s is stuck: %s\n", name, reason);
}

static void show_progress(struct admin *a, struct display *d, const plan_status *plan)
{
    json_t *status = status_json(a, plan), *moves = json_object_get(status, "moves");
    progress_sample(&d->progress, number(status, "bytes_done"));
    for (size_t i = 0; i < json_array_size(moves); i++)
        report_stuck(a, d, json_array_get(moves, i), plan->throttle > 0);
    progress_draw(&d->progress, (struct progress_counts){.bytes = number(status, "bytes_done"),
                                                         .bytes_total = plan->bytes_total,
                                                         .partitions = plan->moves_done,
                                                         .partitions_total = plan->moves_total,
                                                         .paused = plan->state == MOVE_PLAN_PAUSED});
    json_decref(status);
}

static bool may_wait(struct admin *a, int64_t began_ms)
{
    return kclient_now_ms() - began_ms < waiting_limit_ms(a);
}

// Polls until the plan has ended. Brokers and controllers may fail meanwhile; the wait ends early only
// when two requests in a row could have timed out.
static void await_end(struct admin *a, int64_t began_ms)
{
    struct display d = {.progress = progress_begin(), .partitions = json_object()};
    struct kp_describe_move_plan_request q;
    kp_describe_move_plan_request_init(&q);
    struct arena kept = a->arena; // a wait of days must not collect responses
    arena_init(&a->arena);
    (void)fflush(stdout);
    int64_t answered_ms = kclient_now_ms();
    for (int pause = POLL_MS_MIN;
         may_wait(a, began_ms) && kclient_now_ms() - answered_ms <= 2LL * a->client->opts.timeout_ms;
         pause += pause < POLL_MS_MAX ? 5 : 0) {
        plan_status plan;
        if (admin_call(a, KP_API_DESCRIBE_MOVE_PLAN, &q, &plan) == 0 && plan.error_code == KE_NONE) {
            if (!moves_active(&plan))
                break;
            show_progress(a, &d, &plan);
            answered_ms = kclient_now_ms();
        }
        arena_reset(&a->arena);
        sleep_ms(pause);
    }
    progress_clear(&d.progress);
    json_decref(d.partitions);
    arena_fini(&a->arena);
    a->arena = kept;
}

int moves_describe(struct admin *a, plan_status *out)
{
    struct kp_describe_move_plan_request q;
    kp_describe_move_plan_request_init(&q);
    int status = admin_call_controller(a, KP_API_DESCRIBE_MOVE_PLAN, &q, out);
    return status == ADMIN_OK && out->error_code
               ? admin_refusal(a, SLICE_LIT("plan"), out->error_code, out->error_message)
               : status;
}

int moves_status(struct admin *a, bool wait, json_t **out)
{
    plan_status plan;
    int status;
    bool waited = false;
    int64_t began_ms = kclient_now_ms();
    for (; (status = moves_describe(a, &plan)) == ADMIN_OK && wait && moves_active(&plan) &&
           may_wait(a, began_ms);
         waited = true)
        await_end(a, began_ms);
    *out = status == ADMIN_OK ? status_json(a, &plan) : NULL;
    if (*out && wait && moves_active(&plan))
        return admin_refused(a, "the time of --wait is over; the moves go on");
    return *out && waited && plan.state == MOVE_PLAN_CANCELLED ? admin_refused(a, "the plan was cancelled")
                                                               : status;
}
