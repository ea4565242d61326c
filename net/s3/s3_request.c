// SPDX-License-Identifier: Apache-2.0
// Signs and sends a request, repeats it after a brief failure, and explains a refusal to the operator.
#include "net/s3/s3_request.h"

#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/base/url.h"
#include "net/s3/sigv4.h"
#include "net/s3/xml.h"

#define ATTEMPTS_MAX 4
#define SKEW_SECONDS 240 // S3 tolerates 15 minutes, some other servers 5
#define BACKOFF_MS 100   // longest pause before the second attempt; doubles for each further one

// How often a request is sent before an error of this kind is returned.
enum attempts { ONCE = 1, TWICE = 2, OFTEN = ATTEMPTS_MAX };

struct outcome {
    int err;
    enum attempts attempts;
};

static const char check_keys[] = "check the access key and its secret";
static const char check_endpoint[] = "check that rsm.config.storage.s3.endpoint.url names the S3 API";

static const struct refusal {
    const char *code;
    struct outcome outcome;
    const char *advice; // NULL: the server's message
} refusals[] = {
    {"NoSuchKey", {ERR_NOTFOUND, ONCE}, "no such object"},
    {"InvalidRange", {ERR_RANGE, ONCE}, "the object is shorter than expected"},
    {"EntityTooLarge", {ERR_TOO_LARGE, ONCE}, NULL},
    {"NoSuchBucket",
     {ERR_STATE, ONCE},
     "the bucket does not exist: create it, or correct rsm.config.storage.s3.bucket.name"},
    {"InvalidObjectState",
     {ERR_STATE, ONCE},
     "the object is archived: thaw it with the store's own tools, and remove the bucket's lifecycle rule"},
    {"RequestTimeTooSkewed",
     {ERR_STATE, ONCE},
     "the clocks of this machine and the store differ by over 15 minutes"},
    {"InvalidAccessKeyId", {ERR_LOGIN, TWICE}, "the store does not know the access key"},
    {"SignatureDoesNotMatch", {ERR_LOGIN, TWICE}, "the secret key is wrong, or a proxy changes the request"},
    {"ExpiredToken", {ERR_LOGIN, TWICE}, "the session token has expired"},
    {"TokenRefreshRequired", {ERR_LOGIN, TWICE}, "the session token has expired"},
    {"InvalidToken", {ERR_LOGIN, TWICE}, "the session token is invalid"},
    {"RequestTimeout", {ERR_TIMEOUT, OFTEN}, NULL},
    {"IncompleteBody", {ERR_IO, OFTEN}, NULL},
    {"BadDigest", {ERR_IO, OFTEN}, "the data was damaged on its way to the store"},
    {"InvalidDigest", {ERR_IO, OFTEN}, "the data was damaged on its way to the store"},
    {"XAmzContentSHA256Mismatch", {ERR_IO, OFTEN}, "the data was damaged on its way to the store"},
    {"OperationAborted", {ERR_AGAIN, OFTEN}, NULL},
};

static struct outcome outcome_of_status(long status)
{
    if (status == 429 || status == 503)
        return (struct outcome){ERR_AGAIN, OFTEN};
    if (status == 408 || status == 500 || status == 502 || status == 504)
        return (struct outcome){ERR_IO, OFTEN};
    if (status == 401 || status == 403)
        return (struct outcome){ERR_LOGIN, TWICE};
    if (status == 416)
        return (struct outcome){ERR_RANGE, ONCE};
    return (struct outcome){status == 507 ? ERR_NOSPACE : ERR_STATE, ONCE};
}

// Google and R2 refuse to delete a locked object. AWS and MinIO put a marker in front of it.
static bool is_lock(const char *code)
{
    return strcmp(code, "RetentionPolicyNotMet") == 0 || strcmp(code, "ObjectUnderActiveHold") == 0 ||
           strcmp(code, "ObjectLockedByBucketPolicy") == 0;
}

// A missing object counts only if S3 says so. A bare 404 may come from a proxy.
static struct outcome explain_refusal(const struct s3_request *r, const struct http_response *response,
                                      struct errmsg *msg)
{
    static const char *const rights[STORE_OPERATIONS] = {"s3:PutObject", "s3:GetObject and s3:ListBucket",
                                                         "s3:ListBucket", "s3:DeleteObject"};
    struct xml_error e;
    xml_read_error(strbuf_slice(response->text), &e);
    struct outcome outcome = outcome_of_status(response->status);
    const char *advice = e.code[0] || outcome.err != ERR_STATE ? NULL : check_endpoint;
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        if (strcmp(e.code, refusals[i].code) == 0) {
            outcome = refusals[i].outcome;
            advice = refusals[i].advice;
        }
    }
    if (is_lock(e.code)) {
        outcome = (struct outcome){ERR_STATE, ONCE};
        advice = "the bucket's lock holds the object";
        if (r->call->reply)
            r->call->reply->is_locked = true;
    }
    if (r->call->reply)
        r->call->reply->is_archived = strcmp(e.code, "InvalidObjectState") == 0;
    const char *region = response->bucket_region[0] ? response->bucket_region : e.region;
    struct strbuf text = {0};
    strbuf_printf(&text, "HTTP %ld%s%s", response->status, e.code[0] ? " " : "", e.code);
    if ((response->status / 100 == 3 || strcmp(e.code, "AuthorizationHeaderMalformed") == 0) && region[0] &&
        strcmp(region, r->s3->config.region) != 0)
        strbuf_printf(&text, ": the bucket is in another region: set rsm.config.storage.s3.region=%s",
                      region);
    else if (advice || e.message[0])
        strbuf_printf(&text, ": %s", advice ? advice : e.message);
    if (outcome.err == ERR_LOGIN && !advice)
        strbuf_printf(&text, "; %s, and that they grant %s", check_keys, rights[r->operation]);
    if (outcome.err == ERR_LOGIN && !advice && r->body)
        strbuf_add_str(&text, r->s3->config.sse_algorithm
                                  ? " and the use of the KMS key, if there is one"
                                  : "; a bucket that demands encryption needs kraft.store.sse.algorithm");
    if (outcome.err == ERR_LOGIN)
        strbuf_printf(&text, "; the credentials come from %s", credentials_source(r->s3->credentials));
    (void)err_set(msg, outcome.err, "%s", text.data);
    strbuf_fini(&text);
    return outcome;
}

static struct outcome explain_transfer(const struct s3_store *s3, int err, struct errmsg *msg)
{
    struct errmsg why = *msg;
    switch (err) {
    case ERR_TIMEOUT:
        return (struct outcome){err_set(msg, err, "%s does not respond: %s", s3->origin, why.text), TWICE};
    case ERR_REFUSED:
    case ERR_RESOLVE:
        return (struct outcome){err_set(msg, ERR_IO, "%s is unreachable: %s", s3->origin, why.text), OFTEN};
    case ERR_RESET:
        return (struct outcome){err_set(msg, ERR_IO, "the connection to %s failed: %s", s3->origin, why.text),
                                OFTEN};
    case ERR_STATE:
        return (struct outcome){
            err_set(msg, err, "%s: %s; check the endpoint and kraft.store.ca.file", s3->origin, why.text),
            ONCE};
    default:
        return (struct outcome){err, ONCE};
    }
}

// A store that is at its limit answers as an overloaded one does, drops the connection, or lets it wait.
static enum s3_session_end session_end_of(int err, const struct http_response *response)
{
    bool is_turned_away = err != 0 ? err == ERR_REFUSED || err == ERR_RESET || err == ERR_TIMEOUT
                                   : outcome_of_status(response->status).err == ERR_AGAIN;
    return is_turned_away ? S3_SESSION_TURNED_AWAY : S3_SESSION_SERVED;
}

static bool is_canceled(const void *data)
{
    const struct s3_request *r = data;
    return store_is_canceled(&r->s3->store, r->call);
}

static int read_body(const void *body, uint64_t pos, void *buf, size_t len)
{
    return store_read_body(body, pos, buf, len);
}

static const char *encoded_path(const struct s3_request *r, struct arena *arena)
{
    struct strbuf path = {0};
    strbuf_add_str(&path, r->s3->bucket_path);
    if (r->key || path.len == 0)
        strbuf_add_char(&path, '/');
    if (r->key) {
        url_encode(&path, slice_str(r->s3->prefix), "/");
        strbuf_add_str(&path, r->key);
    }
    const char *copy = arena_printf(arena, "%s", path.data);
    strbuf_fini(&path);
    return copy;
}

// Fills in the method, the URL and the headers.
static bool sign(const struct s3_request *r, const struct credentials *credentials, int64_t clock_offset,
                 struct arena *arena, struct http_request *out)
{
    static const char *const methods[STORE_OPERATIONS] = {"PUT", "GET", "GET", "DELETE"};
    char now[SIGV4_TIME_BYTES];
    struct tm parts;
    (void)strftime(now, sizeof now, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){time(NULL) + clock_offset}, &parts));
    const char *payload_hash = r->body ? r->payload_hash : SIGV4_EMPTY_HASH;
    const struct sigv4_header possible[] = {
        {"content-md5", r->content_md5},
        {"host", r->s3->host},
        {"range", r->range},
        {"x-amz-content-sha256", payload_hash},
        {"x-amz-date", now},
        {"x-amz-security-token", credentials->token[0] ? credentials->token : NULL},
        {"x-amz-server-side-encryption", r->body ? r->s3->config.sse_algorithm : NULL},
        {"x-amz-server-side-encryption-aws-kms-key-id", r->body ? r->s3->config.sse_kms_key : NULL},
        {"x-amz-storage-class", r->body ? r->s3->config.storage_class : NULL}};
    struct sigv4_header headers[sizeof possible / sizeof *possible];
    _Static_assert(sizeof possible / sizeof *possible < HTTP_HEADERS_MAX, "room for the signature");
    unsigned count = 0;
    for (size_t i = 0; i < sizeof possible / sizeof *possible; i++) {
        if (!possible[i].value)
            continue;
        out->headers[count] = arena_printf(arena, "%s: %s", possible[i].name, possible[i].value);
        headers[count++] = possible[i];
    }
    struct sigv4_request request = {.method = methods[r->operation],
                                    .path = encoded_path(r, arena),
                                    .query = r->query ? r->query : "",
                                    .headers = headers,
                                    .headers_count = count,
                                    .payload_hash = payload_hash,
                                    .time = now,
                                    .region = r->s3->config.region,
                                    .access_key = credentials->access_key,
                                    .secret_key = credentials->secret_key};
    struct strbuf authorization = {0};
    bool ok = sigv4_sign(&request, &authorization);
    out->headers[count] = arena_printf(arena, "authorization: %s", authorization.data);
    strbuf_fini(&authorization);
    out->method = request.method;
    out->url =
        arena_printf(arena, "%s%s%s%s", r->s3->origin, request.path, r->query ? "?" : "", request.query);
    return ok;
}

static int exchange(const struct s3_request *r, const struct credentials *credentials, int64_t clock_offset,
                    struct http_response *response, struct errmsg *msg)
{
    struct s3_store *s3 = r->s3;
    struct http_session *session;
    int err = s3_sessions_acquire(&s3->sessions, (struct http_cancel){is_canceled, r}, &session, msg);
    if (err != 0)
        return err;
    struct http_request request = {.body = r->body,
                                   .body_len = r->body ? r->body->len : 0,
                                   .read_body = read_body,
                                   .bytes_per_second = r->call->bytes_per_second,
                                   .ca_file = s3->config.ca_file,
                                   .authorities = s3->authorities,
                                   .stall_ms = s3->config.timeout_ms,
                                   .cancel = {is_canceled, r}};
    struct arena arena;
    arena_init(&arena);
    err = sign(r, credentials, clock_offset, &arena, &request)
              ? http_session_exchange(session, &request, response, msg)
              : err_set(msg, ERR_UNSUPPORTED, "OpenSSL offers no SHA-256");
    arena_fini(&arena);
    s3_sessions_release(&s3->sessions, session, session_end_of(err, response));
    return err;
}

// Servers report a wrong time with various codes, so the Date of any such refusal is compared with the
// signature's clock. Returns true if they differ, after adopting the store's.
static bool correct_clock(struct s3_store *s3, const struct http_response *response, int64_t used_offset)
{
    struct tm parts = {0};
    if ((response->status != 400 && response->status != 401 && response->status != 403) ||
        !strptime(response->date, "%a, %d %b %Y %H:%M:%S GMT", &parts))
        return false;
    int64_t offset = timegm(&parts) - time(NULL);
    if (llabs(offset - used_offset) < SKEW_SECONDS)
        return false;
    s3->clock_offset = llabs(offset) < SKEW_SECONDS ? 0 : offset;
    return true;
}

static void tell_caller(struct store_reply *reply, const struct http_response *response)
{
    time_ms until = response->retain_until[0] ? xml_read_time(response->retain_until) : 0;
    if (reply)
        *reply = (struct store_reply){.locked_until = until > 0 ? until : 0,
                                      .keeps_version = strcmp(response->delete_marker, "true") == 0};
}

static struct outcome attempt(const struct s3_request *r, struct http_response *response, struct errmsg *msg)
{
    struct credentials credentials;
    int err = credentials_get(r->s3->credentials, (struct http_cancel){is_canceled, r}, &credentials, msg);
    if (err != 0)
        return (struct outcome){err, ONCE};
    int64_t clock_offset = r->s3->clock_offset;
    err = exchange(r, &credentials, clock_offset, response, msg);
    if (err != 0)
        return explain_transfer(r->s3, err, msg);
    if (response->status / 100 == 2) {
        tell_caller(r->call->reply, response);
        return (struct outcome){0, ONCE};
    }
    struct outcome outcome = explain_refusal(r, response, msg);
    if (correct_clock(r->s3, response, clock_offset))
        outcome.attempts = OFTEN;
    else if (outcome.err == ERR_LOGIN)
        outcome.err = credentials_reject(r->s3->credentials, &credentials, msg);
    return outcome;
}

int s3_request_run(const struct s3_request *r, struct http_response *response, struct errmsg *msg)
{
    for (unsigned sent = 1;; sent++) {
        struct outcome outcome = attempt(r, response, msg);
        if (sent >= outcome.attempts)
            return outcome.err;
        uint32_t jitter = 0, limit_us = (uint32_t)backoff_ms(BACKOFF_MS, UINT32_MAX / 1000, sent) * 1000;
        (void)!getrandom(&jitter, sizeof jitter, GRND_NONBLOCK);
        if (!http_pause(limit_us / 2 + jitter % (limit_us / 2), (struct http_cancel){is_canceled, r}))
            return err_set(msg, ERR_CANCELED, "canceled");
        store_count_retry(&r->s3->store, r->operation);
    }
}
