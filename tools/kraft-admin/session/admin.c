// SPDX-License-Identifier: Apache-2.0
// Calls, failures and output that the verbs of kraft-admin share.
#include "tools/kraft-admin/session/admin.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/protocol/gen/metadata_request.h"
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/session/no_quorum.h"
#include "tools/kraft-admin/text/row_order.h"

#define RETRY_PAUSE_MS 100

static void __attribute__((format(printf, 2, 0))) say(struct admin *a, const char *fmt, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    size_t len = (size_t)vsnprintf(NULL, 0, fmt, copy);
    va_end(copy);
    char *text = mem_alloc(len + 1);
    struct strbuf shown = {0};
    (void)vsnprintf(text, len + 1, fmt, args);
    terminal_escape(&shown, slice_of(text, len), "\n\t");
    fflush(stdout);
    fprintf(stderr, "kraft-admin %s: %s\n", a->verb, strbuf_text(&shown));
    strbuf_fini(&shown);
    mem_free(text);
}

bool admin_is_dry(const struct admin *a)
{
    return args_flag(&a->args, "dry-run");
}

bool admin_may_ask(const struct admin *a)
{
    return !args_flag(&a->args, "yes") && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool admin_confirm(struct admin *a, const char *fmt, ...)
{
    if (!admin_may_ask(a))
        return true;
    va_list args;
    va_start(args, fmt);
    say(a, fmt, args);
    va_end(args);
    fputs("Continue? [y/N] ", stderr);
    char answer[80];
    return fgets(answer, sizeof answer, stdin) &&
           (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
}

void admin_notice(struct admin *a, struct admin_patience patience, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (!patience.is_optional)
        say(a, fmt, args);
    va_end(args);
}

int admin_usage(struct admin *a, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    say(a, fmt, args);
    va_end(args);
    fprintf(stderr, "Run 'kraft-admin %s --help' for usage.\n", a->verb);
    return ADMIN_USAGE;
}

int admin_refused(struct admin *a, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    say(a, fmt, args);
    va_end(args);
    return ADMIN_REFUSED;
}

int admin_failed(struct admin *a, int err)
{
    return admin_report(a, admin_failure_of_call(a, err));
}

int admin_refusal(struct admin *a, struct slice subject, int error_code, struct slice message)
{
    return admin_report(a, admin_failure_of_refusal(a, subject, error_code, message));
}

const char *admin_need(struct admin *a, const char *option)
{
    const char *value = args_value(&a->args, option);
    if (!value || !*value) {
        (void)admin_usage(a, "--%s is needed", option);
        return NULL;
    }
    return value;
}

int admin_call(struct admin *a, int api_key, const void *request, void *response)
{
    return admin_call_within(a, ADMIN_NEEDED, api_key, request, response);
}

int admin_call_within(struct admin *a, struct admin_patience patience, int api_key, const void *request,
                      void *response)
{
    struct kclient_conn *conn;
    int rc = kclient_any_within(a->client, patience.limits, &conn, &a->err);
    if (rc == 0 && no_quorum_applies(conn, api_key))
        rc = no_quorum_call(a, patience, conn, api_key, request, response);
    else if (rc == 0)
        rc = kclient_call_within(conn, patience.limits, api_key, -1, request, response, &a->arena, &a->err);
    a->was_repeated = rc == 0 && conn->was_repeated;
    return rc;
}

int admin_call_node(struct admin *a, node_id node, int api_key, int version, const void *request,
                    void *response)
{
    struct kclient_conn *conn;
    int rc = kclient_node(a->client, node, &conn, &a->err);
    return rc ? rc : kclient_call(conn, api_key, version, request, response, &a->arena, &a->err);
}

static int request_metadata(struct admin *a, struct admin_patience patience, const char *topic,
                            struct kp_metadata_response *out)
{
    struct kp_metadata_request q;
    struct kp_metadata_request_metadata_request_topic t;
    kp_metadata_request_init(&q);
    q.allow_auto_topic_creation = false;
    q.topics_count = -1; // all
    if (topic) {
        kp_metadata_request_metadata_request_topic_init(&t);
        t.name = slice_str(topic);
        q.topics = &t;
        q.topics_count = 1;
    }
    return admin_call_within(a, patience, KP_API_METADATA, &q, out);
}

int admin_find_leaders(struct admin *a, const char *topic, struct kp_metadata_response *out)
{
    int rc = request_metadata(a, ADMIN_NEEDED, topic, out);
    if (rc)
        return rc;
    int error = out->topics_count == 1 ? out->topics[0].error_code : KE_UNKNOWN_SERVER_ERROR;
    if (error == KE_NONE)
        return kclient_refresh(a->client, &a->err);
    (void)err_set(&a->err, ERR_INVALID, "%s",
                  admin_reason(a, admin_failure_of_refusal(a, slice_str(topic), error, SLICE_NULL)));
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return ERR_NOTFOUND;
    return error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_INVALID_TOPIC_EXCEPTION ? ERR_INVALID
                                                                                         : ERR_AGAIN;
}

bool admin_retry(struct admin *a, int64_t *since_ms)
{
    return admin_retry_within(a, ADMIN_NEEDED, since_ms);
}

bool admin_retry_within(struct admin *a, struct admin_patience patience, int64_t *since_ms)
{
    int64_t now = kclient_now_ms();
    if (*since_ms == 0)
        *since_ms = now;
    nanosleep(&(struct timespec){.tv_nsec = RETRY_PAUSE_MS * 1000000L}, NULL);
    return now - *since_ms <= kclient_timeout_ms(&a->client->opts, patience.limits);
}

struct admin_result admin_wait_for_quota(struct admin *a, int32_t throttle_ms, int64_t *since_ms)
{
    int64_t now = kclient_now_ms(), wait_ms = throttle_ms > RETRY_PAUSE_MS ? throttle_ms : RETRY_PAUSE_MS;
    if (*since_ms == 0)
        *since_ms = now;
    if (now + wait_ms - *since_ms > a->client->opts.timeout_ms)
        return admin_failure(a, "the quota allows this in %lld s; try again then, or raise --timeout",
                             (long long)(wait_ms + 999) / 1000);
    nanosleep(&(struct timespec){.tv_sec = wait_ms / 1000, .tv_nsec = wait_ms % 1000 * 1000000L}, NULL);
    return ADMIN_SUCCESS;
}

struct admin_result admin_metadata(struct admin *a, struct admin_patience patience, const char *topic,
                                   struct kp_metadata_response *out)
{
    int rc = request_metadata(a, patience, topic, out);
    if (rc)
        return admin_failure_of_call(a, rc);
    if (topic && out->topics_count == 1 && out->topics[0].error_code != KE_NONE)
        return admin_failure_of_refusal(a, slice_str(topic), out->topics[0].error_code, SLICE_NULL);
    if (topic && out->topics_count != 1)
        return admin_failure(a, "%s: missing from the response", topic);
    return ADMIN_SUCCESS;
}

int admin_flush(struct admin *a)
{
    errno = 0;
    if (fflush(stdout) == 0 && !ferror(stdout))
        return ADMIN_OK;
    return admin_refused(a, "the output cannot be written: %s",
                         errno ? strerror(errno) : "some of it is lost");
}

int admin_print_json(json_t *document)
{
    row_order_apply_to_document(document);
    char *text = json_dumps(document, JSON_INDENT(2));
    struct strbuf shown = {0};
    terminal_escape(&shown, slice_str(text), "\n");
    puts(strbuf_text(&shown));
    strbuf_fini(&shown);
    free(text);
    json_decref(document);
    return ADMIN_OK;
}

int admin_print(struct admin *a, json_t *answer, const struct view *view)
{
    if (a->json) {
        view_sort(view, answer);
        return admin_print_json(answer);
    }
    view_print(view, answer, stdout);
    json_decref(answer);
    return ADMIN_OK;
}

struct sorted_row {
    json_t *row, *key;
    size_t position;
};

static int compare_rows(const void *a, const void *b)
{
    const struct sorted_row *x = a, *y = b;
    json_int_t left = json_integer_value(x->key), right = json_integer_value(y->key);
    int order = json_is_string(x->key) && json_is_string(y->key)
                    ? strcmp(json_string_value(x->key), json_string_value(y->key))
                    : (left > right) - (left < right);
    return order ? order : (x->position > y->position) - (x->position < y->position);
}

void admin_sort(json_t *rows, const char *key)
{
    size_t count = json_array_size(rows);
    struct sorted_row *sorted = mem_calloc(count + 1, sizeof *sorted);
    for (size_t i = 0; i < count; i++) {
        json_t *row = json_incref(json_array_get(rows, i));
        sorted[i] = (struct sorted_row){row, key ? json_object_get(row, key) : row, i};
    }
    qsort(sorted, count, sizeof *sorted, compare_rows);
    for (size_t i = 0; i < count; i++)
        json_array_set_new(rows, i, sorted[i].row);
    mem_free(sorted);
}

json_t *admin_text(struct slice s)
{
    if (!s.data)
        return json_null();
    json_t *text = json_stringn((const char *)s.data, s.len);
    return text ? text : json_string("(not UTF-8)");
}

const char *admin_numbers(struct admin *a, const int32_t *numbers, int32_t count)
{
    struct strbuf b;
    strbuf_init(&b);
    for (int32_t i = 0; i < count; i++)
        strbuf_printf(&b, "%s%d", i ? "," : "", numbers[i]);
    const char *text = arena_dup(&a->arena, strbuf_text(&b), b.len + 1);
    strbuf_fini(&b);
    return text;
}

json_t *admin_numbers_json(const int32_t *numbers, int32_t count)
{
    json_t *array = json_array();
    for (int32_t i = 0; i < count; i++)
        json_array_append_new(array, json_integer(numbers[i]));
    return array;
}
