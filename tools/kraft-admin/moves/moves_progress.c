// SPDX-License-Identifier: Apache-2.0
// The status of the plan and of other moves, and the progress display of --wait (on standard error).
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
#define STALL_MS 60000  // longer than the controller needs to name a stalled copy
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
    json_t *reasons;     // "TOPIC-PARTITION" -> why it is stuck, as last printed
    int32_t others_most; // moves outside the plan that have run at once
    int64_t bytes_left;  // of all listed moves, at `gained_ms`
    int64_t gained_ms;   // when they last gained or had a reason not to, or a stall was last reported
    int64_t done;        // moves, at the last sample
};

static int64_t number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static bool is_moving(const plan_status *plan)
{
    return moves_active(plan) || plan->others_total > 0;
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

static void ask_for_sizes(struct admin *a, broker_id id, const plan_status *plan, struct kclient_calls *calls)
{
    struct kp_describe_log_dirs_request q = {
        .topics = arena_alloc(&a->arena, (size_t)plan->moves_count * sizeof *q.topics + 1)};
    for (move_status *m = plan->moves; m < plan->moves + plan->moves_count; m++)
        if (receives(m, id) || (m->running && m->leader == id))
            q.topics[q.topics_count++] = (struct kp_describe_log_dirs_request_describable_log_dir_topic){
                .topic = m->topic, .partitions = &m->partition_index, .partitions_count = 1};
    if (q.topics_count > 0)
        (void)kclient_calls_add(calls, id, KP_API_DESCRIBE_LOG_DIRS, arena_dup(&a->arena, &q, sizeof q));
}

static void take_sizes(struct admin *a, const struct kclient_node_call *call, const plan_status *plan,
                       struct copy *copies)
{
    broker_id id = call->node;
    struct kp_describe_log_dirs_response r;
    if (admin_answer(a, call, &r) != 0)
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
    struct kclient_calls calls = {.arena = &a->arena};
    if (is_moving(plan) && kclient_refresh(a->client, &a->err) == 0)
        for (size_t i = 0; i < a->client->brokers_count; i++)
            ask_for_sizes(a, a->client->brokers[i].id, plan, &calls);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call; call = call->next)
        take_sizes(a, call, plan, copies);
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
    json_t *goals = json_array(), *moves = json_array(), *others = json_array();
    json_int_t done = plan->bytes_done, total = plan->bytes_total;
    for (int32_t i = 0; i < plan->goals_count; i++)
        json_array_append_new(goals, admin_text(plan->goals[i]));
    for (int32_t i = 0; i < plan->moves_count; i++) {
        const move_status *m = &plan->moves[i];
        int32_t added = broker_list_missing(BROKER_LIST(m, to), BROKER_LIST(m, from));
        json_int_t bytes = copies[i].source_size * added,
                   copied = copies[i].copied < bytes ? copies[i].copied : bytes;
        json_t *move = json_pack(
            "{s:o, s:i, s:o, s:o, s:b, s:I, s:I, s:o}", "topic", admin_text(m->topic), "partition",
            m->partition_index, "from", admin_numbers_json(m->from, m->from_count), "to",
            admin_numbers_json(m->to, m->to_count), "running", m->running, "bytes", bytes, "bytes_done",
            copied, "stuck",
            admin_text(slice_is_null(m->blocked_by) ? slice_str(copies[i].problem) : m->blocked_by));
        json_array_append_new(m->is_other ? others : moves, move);
        if (m->is_other)
            json_object_set_new(move, "throttle", m->throttle >= 0 ? json_integer(m->throttle) : json_null());
        else if (bytes >
                 0) // a partition grows meanwhile; scaled to its planned size, progress does not jump back
            done += (json_int_t)((double)copied / (double)bytes * (double)(m->size * added));
    }
    return json_pack("{s:s, s:o, s:I, s:I, s:i, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:i, s:o}", "state",
                     (uint8_t)plan->state <= MOVE_PLAN_CANCELLED ? states[plan->state] : "unknown", "goals",
                     goals, "started_timestamp", (json_int_t)plan->started_ms, "throttle",
                     (json_int_t)plan->throttle, "concurrency", plan->concurrency, "partitions",
                     (json_int_t)plan->moves_total, "partitions_done", (json_int_t)plan->moves_done,
                     "partitions_skipped", (json_int_t)plan->moves_skipped, "bytes", total, "bytes_done",
                     done, "moves", moves, "diverted", diversions_json(plan), "other_partitions",
                     plan->others_total, "other_moves", others);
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

static void print_plan(json_t *status)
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

void moves_print_status(json_t *status)
{
    static const struct view count = {
        .line =
            "Moving outside a plan, as with Kafka's tools: {other_partitions} partition{other_partitions#}"};
    static const struct view others = {.columns = {{"TOPIC", "{topic}"},
                                                   {"PARTITION", "{partition}"},
                                                   {"FROM", "{from}"},
                                                   {"TO", "{to}"},
                                                   {"COPIED", "{bytes_done/size} of {bytes/size}"},
                                                   {"THROTTLE/S", "{throttle/size|-}"},
                                                   {"STUCK", "{stuck|-}"}}};
    print_plan(status);
    if (number(status, "other_partitions") == 0)
        return;
    view_print(&count, status, stdout);
    view_print(&others, json_object_get(status, "other_moves"), stdout);
}

// Prints why each move is stuck, once for each reason.
static void report_stuck(struct admin *a, struct display *d, const json_t *moves)
{
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *move = json_array_get(moves, i);
        const char *name = arena_printf(&a->arena, "%s-%d", json_string_value(json_object_get(move, "topic")),
                                        (int)number(move, "partition"));
        json_t *reason = json_object_get(move, "stuck");
        if (!json_is_string(reason) || json_equal(reason, json_object_get(d->reasons, name)))
            continue;
        json_object_set(d->reasons, name, reason);
        progress_clear(&d->progress);
        (void)fprintf(stderr, "%s is stuck: %s\n", name, json_string_value(reason));
    }
}

// The controller finds no stall behind a leader that sends it no load reports, such as a Kafka broker.
static void report_unnamed_stall(struct display *d, const json_t *status, bool may_rest)
{
    int64_t left = 0, now = d->progress.sampled_ms;
    const json_t *lists[] = {json_object_get(status, "moves"), json_object_get(status, "other_moves")};
    for (size_t k = 0; k < sizeof lists / sizeof *lists; k++) {
        for (size_t i = 0; i < json_array_size(lists[k]); i++) {
            const json_t *move = json_array_get(lists[k], i);
            left += number(move, "bytes") - number(move, "bytes_done");
            may_rest |= json_is_string(json_object_get(move, "stuck"));
        }
    }
    if (may_rest || left < d->bytes_left) {
        d->bytes_left = left;
        d->gained_ms = now;
    } else if (now - d->gained_ms > STALL_MS) {
        progress_clear(&d->progress);
        (void)fputs("no copy has gained on its leader for a minute; a throttle must exceed the write rate\n",
                    stderr);
        d->bytes_left = left;
        d->gained_ms = now;
    }
}

// Nobody counts the finished moves outside a plan, so their bytes are those of the running ones.
static struct progress_counts count_others(struct display *d, const plan_status *plan, const json_t *others)
{
    d->others_most = plan->others_total > d->others_most ? plan->others_total : d->others_most;
    struct progress_counts counts = {.partitions = d->others_most - plan->others_total,
                                     .partitions_total = d->others_most};
    for (size_t i = 0; i < json_array_size(others); i++) {
        counts.bytes += number(json_array_get(others, i), "bytes_done");
        counts.bytes_total += number(json_array_get(others, i), "bytes");
    }
    return counts;
}

static void show_progress(struct admin *a, struct display *d, const plan_status *plan)
{
    json_t *status = status_json(a, plan), *others = json_object_get(status, "other_moves");
    struct progress_counts counts = {.bytes = number(status, "bytes_done"),
                                     .bytes_total = plan->bytes_total,
                                     .partitions = plan->moves_done,
                                     .partitions_total = plan->moves_total,
                                     .paused = plan->state == MOVE_PLAN_PAUSED};
    if (!moves_active(plan))
        counts = count_others(d, plan, others);
    progress_sample(&d->progress, counts.bytes);
    report_stuck(a, d, json_object_get(status, "moves"));
    report_stuck(a, d, others);
    report_unnamed_stall(d, status, counts.paused || d->gained_ms == 0 || counts.partitions != d->done);
    d->done = counts.partitions;
    progress_draw(&d->progress, counts);
    json_decref(status);
}

static struct kp_describe_move_plan_request question(enum moves_scope scope)
{
    struct kp_describe_move_plan_request q;
    kp_describe_move_plan_request_init(&q);
    q.with_others = scope == MOVES_ALL;
    return q;
}

static bool may_wait(struct admin *a, int64_t began_ms)
{
    return kclient_now_ms() - began_ms < waiting_limit_ms(a);
}

// Polls until the plan has ended, or else the other moves. Brokers and controllers may fail meanwhile; the
// wait ends early only when two requests in a row could have timed out.
static void await_end(struct admin *a, enum moves_scope scope, bool of_plan, int64_t began_ms)
{
    struct display d = {.progress = progress_begin(), .reasons = json_object()};
    struct kp_describe_move_plan_request q = question(scope);
    struct arena kept = a->arena; // a wait of days must not collect responses
    arena_init(&a->arena);
    (void)fflush(stdout);
    int64_t answered_ms = kclient_now_ms();
    for (int pause = POLL_MS_MIN;
         may_wait(a, began_ms) && kclient_now_ms() - answered_ms <= 2LL * a->client->opts.timeout_ms;
         pause += pause < POLL_MS_MAX ? 5 : 0) {
        plan_status plan;
        if (admin_call(a, KP_API_DESCRIBE_MOVE_PLAN, &q, &plan) == 0 && plan.error_code == KE_NONE) {
            if (moves_active(&plan) != of_plan || !is_moving(&plan))
                break;
            show_progress(a, &d, &plan);
            answered_ms = kclient_now_ms();
        }
        arena_reset(&a->arena);
        sleep_ms(pause);
    }
    progress_clear(&d.progress);
    json_decref(d.reasons);
    arena_fini(&a->arena);
    a->arena = kept;
}

struct admin_result moves_describe(struct admin *a, struct admin_patience patience, enum moves_scope scope,
                                   plan_status *out)
{
    struct kp_describe_move_plan_request q = question(scope);
    struct admin_result result = admin_call_controller(a, patience, KP_API_DESCRIBE_MOVE_PLAN, &q, out);
    return !result.failed && out->error_code
               ? admin_failure_of_refusal(a, SLICE_LIT("plan"), out->error_code, out->error_message)
               : result;
}

int moves_status(struct admin *a, enum moves_scope scope, bool wait, json_t **out)
{
    plan_status plan;
    int status;
    bool was_active = false, was_cancelled = false;
    int64_t began_ms = kclient_now_ms();
    while ((status = admin_report(a, moves_describe(a, ADMIN_NEEDED, scope, &plan))) == ADMIN_OK) {
        was_cancelled = was_active && plan.state == MOVE_PLAN_CANCELLED;
        was_active = moves_active(&plan);
        if (!wait || was_cancelled || !is_moving(&plan) || !may_wait(a, began_ms))
            break;
        await_end(a, scope, was_active, began_ms);
    }
    *out = status == ADMIN_OK ? status_json(a, &plan) : NULL;
    if (*out && was_cancelled)
        return admin_refused(a, "the plan was cancelled");
    return *out && wait && is_moving(&plan) ? admin_refused(a, "the time of --wait is over; the moves go on")
                                            : status;
}
