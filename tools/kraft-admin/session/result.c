// SPDX-License-Identifier: Apache-2.0
// Makes, words and reports the failures of shared calls.
#include "tools/kraft-admin/session/result.h"

#include <assert.h>
#include <stdarg.h>

#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/session/proxy.h"

struct admin_failure {
    struct admin_failure *next;
    int status;       // to exit with
    const char *text; // NULL for a refusal
    // The advice in a refusal may take requests, so a refusal is worded only when somebody reads it.
    struct slice subject, message;
    int error;
    bool was_repeated; // the request reached the cluster twice
};

static struct admin_result result_of(struct arena *arena, struct admin_failure failure)
{
    struct admin_failure *only = arena_dup(arena, &failure, sizeof failure);
    return (struct admin_result){.failed = true, .error = failure.error, .first = only, .last = only};
}

static struct admin_result __attribute__((format(printf, 3, 0)))
result_of_text(struct admin *a, int status, const char *fmt, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    size_t size = (size_t)vsnprintf(NULL, 0, fmt, copy) + 1;
    va_end(copy);
    char *text = arena_alloc(&a->arena, size);
    (void)vsnprintf(text, size, fmt, args);
    return result_of(&a->arena, (struct admin_failure){.status = status, .text = text});
}

struct admin_result admin_failure(struct admin *a, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    struct admin_result result = result_of_text(a, ADMIN_REFUSED, fmt, args);
    va_end(args);
    return result;
}

struct admin_result admin_failure_of_usage(struct admin *a, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    struct admin_result result = result_of_text(a, ADMIN_USAGE, fmt, args);
    va_end(args);
    return result;
}

struct admin_result admin_failure_of_call(struct admin *a, int err)
{
    if (err == ERR_RESET && a->client)
        (void)proxy_explain(a->client, &a->err);
    struct admin_result result = admin_failure(a, "%s", a->err.text[0] ? a->err.text : err_text(err));
    result.err = err;
    if (err == ERR_RESOLVE || err == ERR_REFUSED || err == ERR_RESET || err == ERR_TIMEOUT || err == ERR_IO)
        result.last->status = ADMIN_UNREACHABLE;
    return result;
}

struct admin_result admin_failure_of_refusal(struct admin *a, struct slice subject, int error_code,
                                             struct slice message)
{
    return result_of(&a->arena, (struct admin_failure){.status = ADMIN_REFUSED,
                                                       .subject = arena_dup_slice(&a->arena, subject),
                                                       .message = arena_dup_slice(&a->arena, message),
                                                       .error = error_code,
                                                       .was_repeated = a->was_repeated});
}

bool admin_result_add(struct admin_result *all, struct admin_result more)
{
    if (!more.failed)
        return true;
    if (all->failed) {
        all->last->next = more.first;
        more.first = all->first;
    }
    *all = more;
    return false;
}

struct admin_result admin_reword(struct admin *a, struct admin_result result, const char *fmt, ...)
{
    assert(result.failed);
    va_list args;
    va_start(args, fmt);
    result.first = result.last = result_of_text(a, result.last->status, fmt, args).last;
    va_end(args);
    return result;
}

struct admin_result admin_result_keep(struct admin *a, struct admin_result result, struct arena *arena)
{
    if (!result.failed)
        return result;
    const struct admin_failure worded = {.status = result.last->status,
                                         .text = arena_printf(arena, "%s", admin_reason(a, result))};
    result.first = result.last = result_of(arena, worded).last;
    return result;
}

// Whether a change that was made would make its own repetition fail so.
static bool may_be_own_effect(int error)
{
    return error == KE_TOPIC_ALREADY_EXISTS || error == KE_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KE_INVALID_PARTITIONS || error == KE_DUPLICATE_RESOURCE ||
           error == KE_RESOURCE_NOT_FOUND || error == KE_DUPLICATE_VOTER || error == KE_VOTER_NOT_FOUND ||
           error == KE_INVALID_REQUEST;
}

static const char *advice_for(struct admin *a, const struct admin_failure *f)
{
    if (f->was_repeated && may_be_own_effect(f->error))
        return "; the request had to be sent again, so check whether the first one has taken effect";
    if (f->error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return names_suggest(a, NAMES_TOPIC, f->subject);
    if (f->error == KE_GROUP_ID_NOT_FOUND)
        return names_suggest(a, NAMES_GROUP, f->subject);
    return admin_denial(a, f->subject, f->error);
}

static const char *text_of(struct admin *a, const struct admin_failure *f)
{
    if (f->text)
        return f->text;
    bool was_repeated = a->was_repeated; // the caller may have more refusals of that request to report
    const char *advice = advice_for(a, f);
    a->was_repeated = was_repeated;
    struct slice text = f->message.len ? f->message : slice_str(kafka_error_text(f->error));
    text.len -= *advice && text.len > 0 && text.data[text.len - 1] == '.';
    return arena_printf(&a->arena, SLICE_FMT ": %s: " SLICE_FMT "%s", SLICE_ARG(f->subject),
                        kafka_error_name(f->error), SLICE_ARG(text), advice);
}

int admin_report(struct admin *a, struct admin_result result)
{
    for (const struct admin_failure *f = result.first; f; f = f->next) {
        if (f->status == ADMIN_USAGE)
            (void)admin_usage(a, "%s", text_of(a, f));
        else
            (void)admin_refused(a, "%s", text_of(a, f));
    }
    return admin_status_unreported(result);
}

const char *admin_reason(struct admin *a, struct admin_result result)
{
    return result.failed ? text_of(a, result.last) : "";
}

int admin_status_unreported(struct admin_result result)
{
    return result.failed ? result.last->status : ADMIN_OK;
}
