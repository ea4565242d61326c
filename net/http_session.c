// SPDX-License-Identifier: Apache-2.0
// Drives one libcurl transfer at a time through the multi interface, which keeps the connections and lets us
// check for cancellation while a server is silent.
#include "net/http_session.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "core/base/mem.h"
#include "core/base/version.h"
#include "net/curl_library.h"

#define POLL_MS 50
#define PROGRESS_BYTES ((size_t)64 << 10)
#define BUFFER_BYTES (256L << 10)           // of libcurl, for receiving
#define SEND_BYTES (64L << 10)              // of one send, which the kernel may not interrupt
#define ERROR_BODY_BYTES ((size_t)16 << 10) // the rest of an error page is dropped
#define EXPECT_BYTES ((uint64_t)1 << 20)    // before a larger body, the server gets a chance to refuse it
#define PACED_WRITES_PER_SECOND 10

struct http_session {
    CURLM *multi;
    CURL *easy;
};

struct transfer {
    CURL *easy;
    const struct http_request *request;
    struct http_response *response;
    uint64_t sent;         // position in the request's body
    mono_us next_write_at; // of a paced body
    mono_us progress_at;   // when PROGRESS_BYTES had last been moved
    size_t moved;          // since then
    int err;               // that made a callback end the transfer
    char reason[CURL_ERROR_SIZE];
};

mono_us http_clock(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (mono_us)t.tv_sec * 1000000 + (mono_us)t.tv_nsec / 1000;
}

bool http_pause(uint64_t duration_us, struct http_cancel cancel)
{
    const uint64_t step_us = (uint64_t)POLL_MS * 1000;
    for (mono_us now = http_clock(), end = now + duration_us; !cancel.is_set(cancel.data);
         now = http_clock()) {
        if (now >= end)
            return true;
        (void)nanosleep(&(struct timespec){0, (long)(end - now < step_us ? end - now : step_us) * 1000},
                        NULL);
    }
    return false;
}

int http_session_open(struct http_session **out, struct errmsg *msg)
{
    int err = curl_library_load(msg);
    if (err != 0)
        return err;
    struct http_session *session = mem_alloc(sizeof *session);
    *session = (struct http_session){curl.multi_init(), curl.easy_init()};
    if (!session->multi || !session->easy) {
        http_session_close(session);
        return err_set(msg, ERR_IO, "libcurl is out of memory or file descriptors");
    }
    *out = session;
    return 0;
}

void http_session_close(struct http_session *session)
{
    curl.easy_cleanup(session->easy);
    (void)curl.multi_cleanup(session->multi);
    mem_free(session);
}

static void note_progress(struct transfer *t, size_t bytes)
{
    t->moved += bytes;
    if (t->moved >= PROGRESS_BYTES) {
        t->moved = 0;
        t->progress_at = http_clock();
    }
}

// Waits until the next piece of a paced body is due, and returns its length; 0: canceled.
static size_t pace(struct transfer *t, size_t len)
{
    uint64_t rate = t->request->bytes_per_second, piece_max = rate / PACED_WRITES_PER_SECOND + 1;
    len = len < piece_max ? len : piece_max;
    mono_us now = http_clock();
    if (t->next_write_at > now && !http_pause(t->next_write_at - now, t->request->cancel))
        return 0;
    t->next_write_at = (t->next_write_at > now ? t->next_write_at : now) + len * 1000000 / rate;
    t->progress_at = http_clock(); // our own waiting is no stall
    return len;
}

static size_t send_cb(char *buf, size_t size, size_t count, void *data)
{
    struct transfer *t = data;
    const struct http_request *r = t->request;
    size_t len = r->body_len - t->sent < size * count ? r->body_len - t->sent : size * count;
    if (len == 0)
        return 0;
    if (r->bytes_per_second > 0)
        len = pace(t, len);
    if (len == 0 || r->read_body(r->body, t->sent, buf, len) != 0) {
        t->err = len == 0 ? ERR_CANCELED : ERR_IO;
        return CURL_READFUNC_ABORT;
    }
    t->sent += len;
    note_progress(t, len);
    return len;
}

// libcurl starts over when it finds that the server has closed a kept connection.
static int rewind_cb(void *data, curl_off_t offset, int origin)
{
    struct transfer *t = data;
    if (origin != SEEK_SET || offset != 0)
        return CURL_SEEKFUNC_FAIL;
    t->sent = 0;
    return CURL_SEEKFUNC_OK;
}

static size_t receive_cb(char *piece, size_t size, size_t count, void *data)
{
    struct transfer *t = data;
    struct http_response *r = t->response;
    size_t len = size * count;
    if (r->status == 0)
        (void)curl.easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &r->status);
    if (t->request->authorities)
        http_authorities_keep(t->request->authorities, t->easy);
    note_progress(t, len);
    if (r->status / 100 != 2) {
        strbuf_add(r->text, piece, len);
        return r->text->len <= ERROR_BODY_BYTES ? len : 0;
    }
    if (len > r->bytes_max - r->len) {
        t->err = ERR_TOO_LARGE;
        return 0;
    }
    if (r->buf)
        memcpy((char *)r->buf + r->len, piece, len);
    else
        strbuf_add(r->text, piece, len);
    r->len += len;
    return len;
}

static void keep_header(struct slice line, const char *name, char value[HTTP_HEADER_BYTES])
{
    size_t at = strlen(name), len = 0;
    if (line.len < at || strncasecmp((const char *)line.data, name, at) != 0)
        return;
    for (; at < line.len && len + 1 < HTTP_HEADER_BYTES; at++)
        if (line.data[at] < 0x7f && (line.data[at] > ' ' || (line.data[at] == ' ' && len > 0)))
            value[len++] = (char)line.data[at];
    value[len] = '\0';
}

static size_t header_cb(char *text, size_t size, size_t count, void *data)
{
    struct http_response *r = ((struct transfer *)data)->response;
    struct slice line = slice_of(text, size * count);
    keep_header(line, "content-range:", r->content_range);
    keep_header(line, "etag:", r->etag);
    keep_header(line, "x-amz-bucket-region:", r->bucket_region);
    keep_header(line, "date:", r->date);
    keep_header(line, "x-amz-server-side-encryption:", r->encryption);
    keep_header(line, "x-amz-delete-marker:", r->delete_marker);
    keep_header(line, "x-amz-object-lock-retain-until-date:", r->retain_until);
    return line.len;
}

static bool is_loopback(const char *url)
{
    const char *scheme_end = strstr(url, "://"), *host = scheme_end ? scheme_end + 3 : url;
    size_t len = strcspn(host, ":/");
    return slice_equal_str(slice_of(host, len), "localhost") || strncmp(host, "[::1]", 5) == 0 ||
           (strncmp(host, "127.", 4) == 0 && strspn(host, "0123456789.") == len);
}

// libcurl reuses a connection only for the same files of authorities, so the one that has loaded the shared
// authorities is not used again.
static CURLcode set_authorities(CURL *easy, const struct http_request *r)
{
    if (r->authorities && http_authorities_use(r->authorities, easy))
        return curl_library_trust_only(easy, NULL, SLICE_NULL);
    if (r->ca_file)
        return curl_library_trust_only(easy, r->ca_file, SLICE_NULL);
    const char *system_file = getenv("SSL_CERT_FILE"); // libcurl knows only that of the system that built it
    return system_file && *system_file ? curl.easy_setopt(easy, CURLOPT_CAINFO, system_file) : CURLE_OK;
}

static void set_options(struct transfer *t, struct curl_slist *headers)
{
    const struct http_request *r = t->request;
    CURL *easy = t->easy;
    (void)curl.easy_setopt(easy, CURLOPT_URL, r->url);
    (void)curl.easy_setopt(easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    (void)curl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl.easy_setopt(easy, CURLOPT_CUSTOMREQUEST, r->method);
    (void)curl.easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    (void)curl.easy_setopt(easy, CURLOPT_USERAGENT, "kraft/" KRAFT_VERSION);
    (void)curl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
#if LIBCURL_VERSION_NUM >= 0x075700
    (void)curl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); // cancellation does not wait for a name lookup
#endif
    (void)curl.easy_setopt(easy, CURLOPT_ERRORBUFFER, t->reason);
    (void)curl.easy_setopt(easy, CURLOPT_BUFFERSIZE, BUFFER_BYTES);
    (void)curl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, receive_cb);
    (void)curl.easy_setopt(easy, CURLOPT_WRITEDATA, t);
    (void)curl.easy_setopt(easy, CURLOPT_HEADERFUNCTION, header_cb);
    (void)curl.easy_setopt(easy, CURLOPT_HEADERDATA, t);
    if (r->direct || is_loopback(r->url))
        (void)curl.easy_setopt(easy, CURLOPT_PROXY, "");
    if (r->method[0] != 'P')
        return;
    (void)curl.easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    (void)curl.easy_setopt(easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)r->body_len);
    (void)curl.easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, SEND_BYTES);
    (void)curl.easy_setopt(easy, CURLOPT_READFUNCTION, send_cb);
    (void)curl.easy_setopt(easy, CURLOPT_READDATA, t);
    (void)curl.easy_setopt(easy, CURLOPT_SEEKFUNCTION, rewind_cb);
    (void)curl.easy_setopt(easy, CURLOPT_SEEKDATA, t);
}

// NULL without memory.
static struct curl_slist *make_headers(const struct http_request *r)
{
    struct curl_slist *list =
        curl.slist_append(NULL, r->body_len > EXPECT_BYTES ? "Expect: 100-continue" : "Expect:");
    for (const char *const *header = r->headers; list && *header; header++) {
        if (!curl.slist_append(list, *header)) {
            curl.slist_free_all(list);
            return NULL;
        }
    }
    return list;
}

static CURLcode run(CURLM *multi, struct transfer *t)
{
    const struct http_request *r = t->request;
    for (;;) {
        int running, queued;
        if (curl.multi_perform(multi, &running) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
        const CURLMsg *done = curl.multi_info_read(multi, &queued);
        if (done)
            return done->data.result;
        if (r->cancel.is_set(r->cancel.data))
            t->err = ERR_CANCELED;
        else if ((http_clock() - t->progress_at) / 1000 > r->stall_ms)
            t->err = ERR_TIMEOUT;
        if (t->err != 0)
            return CURLE_ABORTED_BY_CALLBACK;
        if (curl.multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
    }
}

static int classify(CURLcode result)
{
    switch (result) {
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
        return ERR_RESOLVE;
    case CURLE_COULDNT_CONNECT:
        return ERR_REFUSED;
    case CURLE_OPERATION_TIMEDOUT:
        return ERR_TIMEOUT;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
        return ERR_STATE;
    default:
        return ERR_RESET;
    }
}

static int explain(const struct transfer *t, CURLcode result, struct errmsg *msg)
{
    switch (t->err) {
    case ERR_TIMEOUT:
        return err_set(msg, t->err, "no progress for %u ms", t->request->stall_ms);
    case ERR_TOO_LARGE:
        return err_set(msg, t->err, "the response exceeds %zu bytes", t->response->bytes_max);
    case ERR_IO:
        return err_set(msg, t->err, "cannot read the local file");
    case ERR_CANCELED:
        return err_set(msg, t->err, "canceled");
    default:
        break;
    }
    if (result == CURLE_OK || t->response->status >= 300) // a refusal may cut our body or its own short
        return 0;
    return err_set(msg, classify(result), "%s", t->reason[0] ? t->reason : curl.easy_strerror(result));
}

int http_session_exchange(struct http_session *session, const struct http_request *request,
                          struct http_response *response, struct errmsg *msg)
{
    *response = (struct http_response){
        .buf = response->buf, .text = response->text, .bytes_max = response->bytes_max};
    strbuf_clear(response->text);
    struct transfer t = {
        .easy = session->easy, .request = request, .response = response, .progress_at = http_clock()};
    struct curl_slist *headers = make_headers(request);
    set_options(&t, headers);
    CURLcode result = headers ? set_authorities(t.easy, request) : CURLE_OUT_OF_MEMORY;
    if (result == CURLE_OK && curl.multi_add_handle(session->multi, t.easy) != CURLM_OK)
        result = CURLE_OUT_OF_MEMORY;
    if (result == CURLE_OK) {
        result = run(session->multi, &t);
        (void)curl.easy_getinfo(t.easy, CURLINFO_RESPONSE_CODE, &response->status);
        (void)curl.multi_remove_handle(session->multi, t.easy);
    }
    curl.easy_reset(t.easy);
    curl.slist_free_all(headers);
    return explain(&t, result, msg);
}
