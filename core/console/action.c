// SPDX-License-Identifier: Apache-2.0
// Admits an action, runs its requests, and reports and audits the outcome.
#include "core/console/action.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/console/console_client.h"
#include "core/monitor/reply.h"
#include "core/console/viewer.h"
#include "core/protocol/json.h"
#include "core/security/audit.h"

#define ACTIONS_MAX 8         // in progress
#define VALUES_MAX 10000      // in a request; each costs memory when it is parsed
#define REFUSAL_LINES_MAX 100 // in REFUSAL_LINES_US
#define REFUSAL_LINES_US (10 * SECOND_US)

static const struct action_type {
    const char *name, *subject;
    action_step *start;
    const char *right; // that the viewer needs
    bool previews;     // takes dry_run
} types[] = {
    {"create_topic", "topic", action_create_topic, "Create on this topic or on the cluster", true},
    {"alter_topic", "topic", action_alter_topic, "AlterConfigs on this topic", true},
    {"add_partitions", "topic", action_add_partitions, "Alter on this topic", true},
    {"empty_topic", "topic", action_empty_topic, "Delete on this topic", true},
    {"delete_topic", "topic", action_delete_topic, "Delete on this topic", true},
    {"send_record", "topic", action_send_record, "Write on this topic", false},
    {"reset_group", "group", action_reset_group, "Read on this group and its topics", true},
    {"delete_group", "group", action_delete_group, "Delete on this group", true},
    {"add_acl", "principal", action_add_acl, "Alter on the cluster", true},
    {"remove_acl", "principal", action_remove_acl, "Alter on the cluster", true},
    {"undo", "id", action_undo, "to read what comes back, or to create its topic", true},
    {"accept", "id", action_accept, "Alter on the cluster, or Delete on what was deleted", true},
};

struct action_call {
    struct broker_request call;
    struct action *action;
};

// ---- the end

// `refusal` is NULL after a success. Anybody can cause a refusal, so those lines are limited.
static void end(struct action *a, const char *refusal)
{
    struct monitor *m = a->monitor;
    uint32_t suppressed = 0;
    if (!a->dry_run && (!refusal || log_limit_allow(&viewers_of(m)->refusals, monitor_now(m),
                                                    REFUSAL_LINES_US, REFUSAL_LINES_MAX, &suppressed)))
        audit_change(m->server->log, &a->viewer, "console action", "action=%s %s=%s outcome=%s suppressed=%u",
                     a->type->name, a->type->subject, AUDIT_TEXT(slice_str(a->subject)),
                     refusal ? refusal : "done", suppressed);
    broker_client_close(&a->brokers);
    list_remove(&a->link);
    m->actions_running--;
    json_decref(a->input);
    json_decref(a->responses);
    image_unref(a->image);
    arena_fini(&a->arena);
    mem_free(a);
}

void action_finish(struct action *a, json_t *result)
{
    struct http_call *call = a->call;
    end(a, NULL);
    reply_json(call, 200, result);
}

void action_succeed(struct action *a)
{
    action_finish(a, json_object());
}

void action_refuse(struct action *a, unsigned status, const char *code, const char *fmt, ...)
{
    struct http_call *call = a->call;
    char message[1024];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(message, sizeof message, fmt, args);
    va_end(args);
    end(a, code);
    reply_error(call, status, code, "%s", message);
}

// ---- requests

// `code` must be a constant.
static void note_failure(struct action *a, unsigned status, const char *code, const char *message)
{
    if (a->failure.status == 0)
        a->failure = (__typeof__(a->failure)){status, code, message};
}

// The first object, at any depth, that has an error code.
static json_t *find_error(json_t *value)
{
    json_t *found = json_number_of(value, "errorCode") != KE_NONE ? value : NULL;
    for (size_t i = 0; !found && i < json_array_size(value); i++)
        found = find_error(json_array_get(value, i));
    for (void *it = json_object_iter(value); !found && it; it = json_object_iter_next(value, it))
        found = find_error(json_object_iter_value(it));
    return found;
}

const char *action_denial(struct action *a)
{
    return arena_printf(&a->arena, "User:%s does not have the right %s.",
                        AUDIT_TEXT(a->viewer.principal_name), a->type->right);
}

static void note_error(struct action *a, const json_t *error)
{
    int code = (int)json_number_of(error, "errorCode");
    const char *text = json_string_value(json_object_get(error, "errorMessage"));
    const char *detail =
        json_string_value(json_object_get(json_item(error, "recordErrors", 0), "batchIndexErrorMessage"));
    text = detail ? detail : text;
    switch (code) {
    case KE_TOPIC_AUTHORIZATION_FAILED:
    case KE_GROUP_AUTHORIZATION_FAILED:
    case KE_CLUSTER_AUTHORIZATION_FAILED:
        note_failure(a, 403, "denied", action_denial(a));
        return;
    case KE_UNKNOWN_MEMBER_ID:
    case KE_NON_EMPTY_GROUP:
        text = "The group has members. Stop them first.";
        break;
    case KE_POLICY_VIOLATION:
        if (a->type->start == action_empty_topic)
            text = "A topic can be emptied only if its cleanup.policy includes delete.";
        break;
    case KE_REQUEST_TIMED_OUT:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        text = "The cluster has not confirmed the change. It may still take effect.";
        break;
    default:
        break;
    }
    note_failure(a, 409, kafka_error_name(code),
                 arena_printf(&a->arena, "%s", text && *text ? text : kafka_error_text(code)));
}

static void note_lost(struct action *a, broker_id broker, int err, struct slice reason)
{
    struct arena *arena = &a->arena;
    if (err == ERR_STATE)
        note_failure(
            a, 503, "unavailable",
            arena_printf(arena, "Broker %d does not take actions. " SLICE_FMT, broker, SLICE_ARG(reason)));
    else if (err == ERR_NOTFOUND)
        note_failure(a, 503, "unavailable",
                     "This node cannot reach the broker in charge. Open a broker's console.");
    else if (err == ERR_TOO_LARGE)
        note_failure(a, 400, "malformed", "A name or a value is too long.");
    else
        note_failure(a, 503, "unavailable",
                     arena_printf(arena,
                                  "Broker %d does not answer (%s). Check the result before you try again.",
                                  broker, err_text(err)));
}

static void count_answer(struct action *a)
{
    if (--a->outstanding > 0)
        return;
    a->outstanding = 1; // for the next step itself
    if (a->failure.status != 0 && !a->ignores_failures)
        action_refuse(a, a->failure.status, a->failure.code, "%s", a->failure.message);
    else
        a->next(a);
}

static void answered_cb(struct broker_request *call, const struct broker_response *answer)
{
    struct action *a = LIST_ENTRY(call, struct action_call, call)->action;
    const struct kp_message_type *type = kp_message_of_api(call->api, KP_RESPONSE);
    void *response = arena_alloc(&a->arena, type->size);
    struct kp_reader reader;
    int err = answer->err;
    kp_reader_init(&reader, answer->body, &a->arena, NULL);
    if (err == 0 && kp_message_decode(type, response, &reader, call->version) != 0)
        err = ERR_MALFORMED;
    if (err != 0) {
        note_lost(a, call->broker, err, answer->body);
    } else {
        json_t *json = kp_message_to_json(type, response, call->version), *error = find_error(json);
        if (error)
            note_error(a, error);
        json_array_append_new(a->responses, json);
    }
    count_answer(a);
}

static broker_id any_broker(const struct action *a)
{
    if (a->monitor->broker)
        return a->monitor->config->id;
    const struct image_broker *b = NULL;
    while ((b = image_broker_next(a->image, b)) && b->fenced)
        continue;
    return b ? b->id : LEADER_NONE;
}

void action_send(struct action *a, broker_id broker, int api, int16_t version, const void *request)
{
    struct action_call *c = arena_alloc(&a->arena, sizeof *c);
    *c = (struct action_call){.call = {.broker = broker == ANY_BROKER ? any_broker(a) : broker,
                                       .api = (int16_t)api,
                                       .message = request,
                                       .version_min = version,
                                       .version_max = version,
                                       .done = answered_cb},
                              .action = a};
    int err = broker_client_send(&a->brokers, &c->call);
    if (err != 0)
        note_lost(a, c->call.broker, err, SLICE_NULL);
    else
        a->outstanding++;
}

void action_send_json(struct action *a, broker_id broker, int api, int16_t version, json_t *request)
{
    const struct kp_message_type *type = kp_message_of_api(api, KP_REQUEST);
    void *message = arena_alloc(&a->arena, type->size);
    struct errmsg why;
    if (kp_message_from_json(type, message, request, version, KP_JSON_LOOSE, &a->arena, &why) == 0)
        action_send(a, broker, api, version, message);
    else
        note_failure(a, 400, "malformed", arena_printf(&a->arena, "%s.", why.text));
    json_decref(request);
}

void action_then(struct action *a, action_step *next)
{
    a->next = next;
    json_array_clear(a->responses);
    count_answer(a);
}

// ---- the input

bool action_read(struct action *a, const char *format, ...)
{
    json_error_t error;
    va_list args;
    va_start(args, format);
    int err = json_vunpack_ex(a->input, &error, JSON_STRICT, format, args);
    va_end(args);
    if (err != 0)
        action_refuse(a, 400, "malformed", "The fields do not fit %s: %s.", a->type->name, error.text);
    return err == 0;
}

const struct image_topic *action_find_topic(struct action *a, const char *name)
{
    const struct image_topic *t = image_topic_named(a->image, slice_str(name));
    if (!t)
        action_refuse(a, 404, "not_found", "There is no such topic.");
    return t;
}

bool action_check_leader(struct action *a, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = index >= 0 ? topic_partition(t, index) : NULL;
    if (!p)
        action_refuse(a, 404, "not_found", "The topic has partitions 0 to %d.", topic_partition_count(t) - 1);
    else if (p->leader == LEADER_NONE)
        action_refuse(a, 503, "unavailable",
                      "Partition %d of " SLICE_FMT " has no leader. Nothing was changed.", index,
                      SLICE_ARG(topic_name(t)));
    else
        return true;
    return false;
}

// An upper bound: every value but the first follows one of these signs.
static size_t count_values(struct slice text)
{
    size_t count = 0;
    bool quoted = false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        quoted ^= c == '"';
        count += !quoted && (c == ',' || c == '[' || c == '{');
        i += c == '\\';
    }
    return count;
}

static json_t *parse(struct http_call *call)
{
    json_error_t error = {.text = "too many values"};
    struct slice text = strbuf_slice(&call->content);
    json_t *input = count_values(text) <= VALUES_MAX
                        ? json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, &error)
                        : NULL;
    if (!input)
        reply_error(call, 400, "malformed", "The body must be a JSON object: %s.", error.text);
    return input;
}

static const struct action_type *find_type(struct http_call *call, const json_t *input)
{
    const char *name = json_string_value(json_object_get(input, "action"));
    const json_t *dry_run = json_object_get(input, "dry_run");
    const struct action_type *t = types;
    while (t < types + COUNT_OF(types) && !(name && strcmp(name, t->name) == 0))
        t++;
    if (t == types + COUNT_OF(types)) {
        struct strbuf names = {0};
        for (t = types; t < types + COUNT_OF(types); t++)
            strbuf_printf(&names, "%s%s", t > types ? ", " : "", t->name);
        reply_error(call, 400, "malformed", "The field action must be one of %s.", strbuf_text(&names));
        strbuf_fini(&names);
    } else if (!json_is_string(json_object_get(input, t->subject))) {
        reply_error(call, 400, "malformed", "%s needs the field %s.", t->name, t->subject);
    } else if (dry_run && !(t->previews && json_is_boolean(dry_run))) {
        reply_error(call, 400, "malformed",
                    t->previews ? "For %s, dry_run is true or false." : "%s has no dry_run.", t->name);
    } else {
        return t;
    }
    return NULL;
}

static bool admit(struct monitor *m, struct http_call *call, struct request_context *viewer)
{
    if (!m->config->http.actions)
        reply_error(
            call, 403, "actions_off",
            "Actions are turned off. Set kraft.http.actions=true (KRAFT_HTTP_ACTIONS in a container) on "
            "every broker.");
    else if (!call->post)
        reply_error(call, 400, "malformed", "Send an action with POST.");
    else if (m->actions_running >= ACTIONS_MAX)
        reply_error(call, 503, "unavailable", "Too many actions are in progress. Try again.");
    else
        return viewer_identify(m, call, viewer);
    return false;
}

void action_serve(struct monitor *m, struct http_call *call)
{
    struct request_context viewer;
    json_t *input = admit(m, call, &viewer) ? parse(call) : NULL;
    const struct action_type *type = input ? find_type(call, input) : NULL;
    if (!type) {
        json_decref(input);
        return;
    }
    struct action *a = mem_alloc(sizeof *a);
    *a = (struct action){.monitor = m,
                         .call = call,
                         .type = type,
                         .viewer = viewer,
                         .image = image_ref(m->image),
                         .input = input,
                         .dry_run = json_is_true(json_object_get(input, "dry_run")),
                         .responses = json_array(),
                         .outstanding = 1};
    arena_init(&a->arena);
    a->viewer.principal_name = arena_dup_slice(&a->arena, viewer.principal_name); // the session may end
    a->subject = arena_printf(&a->arena, "%s", json_string_value(json_object_get(input, type->subject)));
    json_object_del(input, "action");
    json_object_del(input, "dry_run");
    json_object_del(input, type->subject);
    console_client_init(&a->brokers, m, &a->viewer);
    list_add_tail(&m->actions, &a->link);
    m->actions_running++;
    type->start(a);
}

void action_stop_all(struct monitor *m)
{
    for (struct list_node *n; (n = list_pop(&m->actions));)
        broker_client_stop(&LIST_ENTRY(n, struct action, link)->brokers);
}
