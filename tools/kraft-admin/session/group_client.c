// SPDX-License-Identifier: Apache-2.0
// Exchanges messages about groups in their JSON form.
#include "tools/kraft-admin/session/group_client.h"

#include <time.h>

#include "core/base/base64.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/json.h"
#include "tools/kraft-admin/session/no_quorum.h"

#define LIST_DIAL_MS 3000
#define EMBEDDED_VERSION_BYTES 2 // in front of a subscription or assignment; later versions extend version 0

struct admin_result group_open(struct group_client *g, struct admin *a)
{
    *g = (struct group_client){
        .a = a, .id = args_value(&a->args, "group"), .coordinator = -1, .held = json_array()};
    for (int i = 0; i < a->args.options_count; i++) {
        const struct args_given *o = &a->args.options[i];
        bool sent = strcmp(o->option->name, "from-file") != 0 && !strstr(o->option->name, "-separator") &&
                    strcmp(o->option->name, "null-text") != 0 && !strstr(o->option->name, "command-config");
        if (sent && o->value && (!*o->value || !slice_is_utf8(slice_str(o->value))))
            return admin_failure_of_usage(a, "--%s is empty or not valid UTF-8", o->option->name);
    }
    return ADMIN_SUCCESS;
}

void group_close(struct group_client *g)
{
    json_decref(g->held);
}

struct group_client group_with_patience(const struct group_client *g, struct admin_patience patience)
{
    struct group_client same = *g;
    same.patience = patience;
    return same;
}

json_t *group_hold(struct group_client *g, json_t *value)
{
    json_array_append_new(g->held, value);
    return value;
}

void group_release(struct group_client *g)
{
    json_array_clear(g->held);
    arena_reset(&g->a->arena);
}

struct kclient_retries group_retries(struct group_client *g, enum kclient_patience patience)
{
    return g->retry_until ? (struct kclient_retries){.patience = patience, .limits = g->patience.limits}
                          : admin_retries(g->a, g->patience, patience);
}

bool group_goes_on(struct group_client *g, int rc)
{
    if (rc == 0 || kclient_failure_lasts(rc) || !g->retry_until || *g->retry_until)
        return false;
    admin_notice(g->a, g->patience, "still retrying: %s", g->a->err.text);
    return true;
}

const void *group_request(struct group_client *g, int api_key, int version, json_t *request,
                          struct arena *arena)
{
    const struct kp_message_type *type = kp_message_of_api(api_key, KP_REQUEST);
    void *q = arena_zalloc(arena, type->size);
    return kp_message_from_json(type, q, group_hold(g, request), version, KP_JSON_LOOSE, arena, &g->a->err) ==
                   0
               ? q
               : NULL;
}

json_t *group_response(struct group_client *g, const struct kclient_node_call *call)
{
    if (call->err != 0)
        (void)err_set(&g->a->err, call->err, "%s", call->failure);
    if (!call->response)
        return NULL;
    return group_hold(
        g, kp_message_to_json(kp_message_of_api(call->api_key, KP_RESPONSE), call->response, call->version));
}

bool group_retry(struct group_client *g, int64_t *since_ms)
{
    bool again = admin_retry_within(g->a, g->patience, since_ms) &&
                 (g->retry_until || !no_quorum_ends_retries(g->a, g->patience, *since_ms));
    if (!again && group_goes_on(g, ERR_AGAIN)) {
        *since_ms = 0;
        again = true;
    }
    struct errmsg ignored;
    if (again) // a broker may be back at another address
        (void)kclient_refresh_within(g->a->client, g->patience.limits, &ignored);
    return again;
}

int group_call_node(struct group_client *g, node_id node, int api_key, int version, json_t *request,
                    json_t **response)
{
    struct admin *a = g->a;
    const struct kp_message_type *asked = kp_message_of_api(api_key, KP_REQUEST);
    const struct kp_message_type *answered = kp_message_of_api(api_key, KP_RESPONSE);
    const struct kclient_limits limits = g->patience.limits;
    struct kclient_conn *conn = NULL;
    struct arena arena;
    arena_init(&arena);
    void *q = arena_zalloc(&arena, asked->size), *r = arena_zalloc(&arena, answered->size);
    int rc = kp_message_from_json(asked, q, request, version, KP_JSON_LOOSE, &arena, &a->err);
    if (rc == 0)
        rc = node < 0 ? kclient_any_within(a->client, limits, &conn, &a->err)
                      : kclient_node_within(a->client, limits, node, &conn, &a->err);
    if (rc == 0)
        rc = kclient_call_within(conn, limits, api_key, version, q, r, &arena, &a->err);
    *response = rc ? NULL : group_hold(g, kp_message_to_json(answered, r, version));
    arena_fini(&arena);
    json_decref(request);
    return rc;
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the schema of a response
static json_t *find_failure(json_t *value)
{
    json_t *found = json_integer_value(json_object_get(value, "errorCode")) ? value : NULL;
    for (size_t i = 0; !found && i < json_array_size(value); i++)
        found = find_failure(json_array_get(value, i));
    for (void *it = json_object_iter(value); !found && it; it = json_object_iter_next(value, it))
        found = find_failure(json_object_iter_value(it));
    return found;
}

int group_error(json_t *response)
{
    return (int)json_integer_value(json_object_get(find_failure(response), "errorCode"));
}

struct admin_result group_check(struct group_client *g, json_t *response)
{
    int error = group_error(response);
    const char *message = field_text(find_failure(response), "errorMessage");
    return error ? admin_failure_of_refusal(g->a, slice_str(g->id), error, slice_str(message))
                 : ADMIN_SUCCESS;
}

struct pending {
    void *request;
    json_t *response; // the last one
};

static const void *build_pending(const struct kclient_part *part)
{
    return ((const struct pending *)part->items[0]->data)->request;
}

static void take_pending(const struct kclient_part *part, const void *response)
{
    const struct kclient_question *question = part->context;
    struct pending *p = part->items[0]->data;
    json_decref(p->response);
    p->response =
        kp_message_to_json(kp_message_of_api(question->api_key, KP_RESPONSE), response, question->version);
    int error = group_error(p->response);
    bool may_pass = error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE ||
                    error == KE_COORDINATOR_LOAD_IN_PROGRESS || error == KE_REQUEST_TIMED_OUT ||
                    error == KE_CONCURRENT_TRANSACTIONS;
    (void)kclient_answered(part, part->items[0]->name, 0, (int16_t)(may_pass ? error : KE_NONE));
}

// A refusal to name the coordinator stands in for its response.
static void end_exchange(struct group_client *g, const struct kclient_item *item, int rc,
                         struct group_exchange *x)
{
    json_t *last = ((const struct pending *)item->data)->response;
    const char *message = field_text(find_failure(last), "errorMessage");
    if (rc == ERR_AGAIN && *message && group_error(last) == item->error)
        (void)err_set(&g->a->err, rc, "%s: %s", kafka_error_name(item->error), message);
    x->coordinator = item->node >= 0 && (item->err == 0 || item->err == ERR_UNSUPPORTED) ? item->node : -1;
    x->response = NULL;
    if (rc == 0)
        x->response =
            group_hold(g, item->node < 0 ? json_pack("{s:i}", "errorCode", item->error) : json_incref(last));
    g->a->was_repeated |= item->attempts > 1;
    json_decref(last);
    json_decref(x->request);
}

static int call_each(struct group_client *g, int api_key, int version, struct group_exchange *each,
                     size_t count)
{
    const struct kp_message_type *type = kp_message_of_api(api_key, KP_REQUEST);
    const struct kclient_question question = {.route = g->transactional ? KCLIENT_TO_TXN_COORDINATOR
                                                                        : KCLIENT_TO_COORDINATOR,
                                              .api_key = api_key,
                                              .version = version,
                                              .items_max = 1,
                                              .build = build_pending,
                                              .take = take_pending,
                                              .context = &question,
                                              .extra_wait_ms = g->extra_wait_ms,
                                              .overlaps = true};
    struct arena arena = {0};
    struct kclient_item *items = arena_alloc(&arena, (count + 1) * sizeof *items);
    int rc = 0;
    for (size_t i = 0; i < count; i++) {
        const struct pending p = {.request = arena_zalloc(&arena, type->size)};
        items[i] =
            (struct kclient_item){.name = slice_str(each[i].id),
                                  .node = each[i].coordinator < 0 ? KCLIENT_LOOK_UP : each[i].coordinator,
                                  .data = arena_dup(&arena, &p, sizeof p)};
        if (rc == 0)
            rc = kp_message_from_json(type, p.request, each[i].request, version, KP_JSON_LOOSE, &arena,
                                      &g->a->err);
        if (rc == 0 && g->add_tags)
            g->add_tags(p.request, &arena);
    }
    for (bool asks = rc == 0; asks;) {
        rc = kclient_ask(g->a->client, &question, items, count, group_retries(g, KCLIENT_INSIST), &g->a->err);
        asks = group_goes_on(g, rc);
        for (size_t i = 0; asks && i < count; i++)
            items[i].node = KCLIENT_LOOK_UP;
    }
    g->a->was_repeated = false;
    for (size_t i = 0; i < count; i++)
        end_exchange(g, &items[i], rc, &each[i]);
    arena_fini(&arena);
    return rc;
}

struct admin_result group_call_each(struct group_client *g, int api_key, int version,
                                    struct group_exchange *each, size_t count)
{
    int rc = call_each(g, api_key, version, each, count);
    return rc ? admin_failure_of_call(g->a, rc) : ADMIN_SUCCESS;
}

static int call(struct group_client *g, int api_key, int version, json_t *request, json_t **response)
{
    struct group_exchange one = {g->id, g->coordinator, request, NULL};
    int rc = call_each(g, api_key, version, &one, 1);
    g->coordinator = one.coordinator;
    *response = one.response;
    return rc;
}

struct admin_result group_call(struct group_client *g, int api_key, int version, json_t *request,
                               json_t **response)
{
    int rc = call(g, api_key, version, request, response);
    return rc ? admin_failure_of_call(g->a, rc) : ADMIN_SUCCESS;
}

struct admin_result group_call_if_served(struct group_client *g, int api_key, int version, json_t *request,
                                         json_t **response)
{
    int rc = call(g, api_key, version, request, response);
    return rc == 0 || (rc == ERR_UNSUPPORTED && g->coordinator >= 0) ? ADMIN_SUCCESS
                                                                     : admin_failure_of_call(g->a, rc);
}

static const char *state_topic(const struct group_client *g)
{
    return g->transactional ? TOPIC_TRANSACTION_STATE : TOPIC_CONSUMER_OFFSETS;
}

// Asks every broker, even after one has failed. `shards` are the partitions of that topic: no broker
// lists the groups of one without a leader.
static int list_brokers(struct group_client *g, const struct kclient_calls *calls, group_lister *take,
                        json_t *shards, json_t *groups)
{
    struct admin *a = g->a;
    struct errmsg why = {""};
    int rc = 0;
    for (void *it = json_object_iter(shards); it && rc == 0; it = json_object_iter_next(shards, it))
        if (field_number(json_object_iter_value(it), "leader") < 0)
            rc = err_set(&why, ERR_AGAIN, "%s-%lld has no leader", state_topic(g),
                         field_number(json_object_iter_value(it), "partition"));
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, calls); call;
         call = call->next) {
        json_t *r = group_response(g, call);
        if (!r)
            rc = err_set(&why, call->err ? call->err : ERR_INVALID, "%s", a->err.text);
        else if (field_number(r, "errorCode") != KE_NONE)
            rc = err_set(&why, ERR_AGAIN, "broker %d: %s", call->node, kafka_error_name(group_error(r)));
        else
            take(call->node, r, groups);
    }
    return rc ? err_set(&a->err, rc, "the list may be incomplete: %s", why.text) : 0;
}

// Starts over after a failure, because the groups of a failed broker move to those that were already asked.
struct admin_result group_list_cluster(struct group_client *g, int api_key, int version, json_t *request,
                                       group_lister *take, json_t **found)
{
    int64_t since = 0;
    int rc = 0;
    struct admin_result result;
    struct kclient_limits limits = g->patience.limits;
    if (!g->a->patient) // a machine that is gone must not use up the time in which the voters are looked at
        limits.dial_ms = LIST_DIAL_MS;
    do {
        group_release(g);
        *found = group_hold(g, json_object());
        json_t *topic = group_hold(g, json_object()), *shards;
        (void)group_row(topic, state_topic(g), 0);
        if ((result = group_partitions(g, topic, &shards)).failed)
            break;
        struct kclient_calls calls = {.arena = &g->a->arena, .limits = limits};
        const void *q = group_request(g, api_key, version, json_incref(request), calls.arena);
        for (size_t i = 0; i < g->a->client->brokers_count; i++)
            kclient_calls_add(&calls, g->a->client->brokers[i].id, api_key, q)->version = version;
        rc = list_brokers(g, &calls, take, shards, *found);
    } while (rc && rc != ERR_UNSUPPORTED && rc != ERR_TOO_LARGE && group_retry(g, &since));
    json_decref(request);
    return rc && !result.failed ? admin_failure_of_call(g->a, rc) : result;
}

json_t *group_unpack(struct group_client *g, const struct kp_message_type *type, const json_t *bytes)
{
    struct arena *arena = &g->a->arena;
    struct slice text = slice_of(json_string_value(bytes), json_string_length(bytes));
    uint8_t *data = arena_alloc(arena, BASE64_DECODED_BYTES(text.len));
    size_t len = 0;
    if (!base64_decode(BASE64_STANDARD, text, data, &len) || len < EMBEDDED_VERSION_BYTES)
        return NULL;
    struct kp_reader reader;
    kp_reader_init(&reader, slice_of(data + EMBEDDED_VERSION_BYTES, len - EMBEDDED_VERSION_BYTES), arena,
                   NULL);
    void *message = arena_zalloc(arena, type->size);
    return kp_message_decode(type, message, &reader, 0) ? NULL
                                                        : group_hold(g, kp_message_to_json(type, message, 0));
}

json_t *group_pack(struct group_client *g, const struct kp_message_type *type, json_t *message)
{
    struct arena *arena = &g->a->arena;
    void *m = arena_zalloc(arena, type->size);
    if (kp_message_from_json(type, m, group_hold(g, message), 0, KP_JSON_LOOSE, arena, NULL))
        return json_null();
    size_t len = EMBEDDED_VERSION_BYTES + kp_message_size(type, m, 0);
    uint8_t *data = arena_zalloc(arena, len);
    if (kp_message_encode_into(type, m, data + EMBEDDED_VERSION_BYTES, 0))
        return json_null();
    char *text = arena_alloc(arena, BASE64_ENCODED_BYTES(len));
    base64_encode(BASE64_STANDARD, slice_of(data, len), text);
    return group_hold(g, json_string(text));
}

int64_t group_wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void take_groups(node_id broker, const json_t *r, json_t *groups)
{
    const json_t *listed;
    for (size_t i = 0; (listed = field_at(r, "groups", i)); i++)
        json_object_set_new(groups, field_text(listed, "groupId"),
                            json_pack("{s:s, s:s, s:s, s:s, s:i}", "group", field_text(listed, "groupId"),
                                      "type", field_text(listed, "groupType"), "protocol_type",
                                      field_text(listed, "protocolType"), "state",
                                      field_text(listed, "groupState"), "coordinator", broker));
}

struct admin_result group_list_all(struct group_client *g, json_t **found)
{
    json_t *q = json_pack("{s:[s*], s:[s*]}", "statesFilter", args_value(&g->a->args, "state"), "typesFilter",
                          args_value(&g->a->args, "type"));
    return group_list_cluster(g, KP_API_LIST_GROUPS, LIST_GROUPS_VERSION, q, take_groups, found);
}

int groups_list_names(struct admin *a, json_t *names)
{
    struct group_client g;
    json_t *found = NULL;
    int status = admin_report(a, group_open(&g, a)), rc = status ? 0 : kclient_refresh(a->client, &a->err);
    if (status == ADMIN_OK)
        status = rc ? admin_failed(a, rc) : admin_report(g.a, group_list_all(&g, &found));
    for (void *it = json_object_iter(found); it; it = json_object_iter_next(found, it))
        json_array_append_new(names, json_string(json_object_iter_key(it)));
    admin_sort(names, NULL);
    group_close(&g);
    return status;
}
