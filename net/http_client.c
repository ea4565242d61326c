// SPDX-License-Identifier: Apache-2.0
// Runs one libcurl transfer per request.
#include "net/http_client.h"

#include "net/curl_library.h"

#define REDIRECTS_MAX 5L

struct response {
    struct strbuf *body; // received so far
    size_t bytes_max;    // of `body`
};

static size_t received_cb(char *piece, size_t size, size_t count, void *data)
{
    const struct response *response = data;
    strbuf_add(response->body, piece, size * count);
    return response->body->len <= response->bytes_max ? size * count : 0;
}

static int progress_cb(void *data, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent)
{
    const struct http_client_request *request = data;
    return request->canceled && *request->canceled;
}

static void follow_redirects(CURL *transfer, const char *url)
{
    long schemes = strncmp(url, "http:", 5) == 0 ? CURLPROTO_HTTP | CURLPROTO_HTTPS : CURLPROTO_HTTPS;
    if (curl.easy_setopt(transfer, CURLOPT_REDIR_PROTOCOLS, schemes) == CURLE_OK &&
        curl.easy_setopt(transfer, CURLOPT_MAXREDIRS, REDIRECTS_MAX) == CURLE_OK)
        (void)curl.easy_setopt(transfer, CURLOPT_FOLLOWLOCATION, 1L);
}

static CURLcode present(CURL *transfer, struct slice pem)
{
    struct curl_blob blob = {(void *)(uintptr_t)pem.data, pem.len, CURL_BLOB_COPY};
    CURLcode result = curl.easy_setopt(transfer, CURLOPT_SSLCERT_BLOB, &blob);
    return result == CURLE_OK ? curl.easy_setopt(transfer, CURLOPT_SSLKEY_BLOB, &blob) : result;
}

static bool is_transient(CURLcode result, long status)
{
    switch (result) {
    case CURLE_OK:
        return status == 408 || status == 429 || (status >= 500 && status != 501);
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_HTTP2:
    case CURLE_HTTP2_STREAM:
        return true;
    default:
        return false;
    }
}

int http_client_fetch(const struct http_client_request *request, struct strbuf *out, struct errmsg *msg)
{
    int err = curl_library_load(msg);
    if (err != 0)
        return err;
    CURL *transfer = curl.easy_init();
    if (!transfer)
        return err_set(msg, ERR_NOMEM, "libcurl is out of memory");
    struct response response = {out, request->response_bytes_max};
    char error[CURL_ERROR_SIZE] = "";
    (void)curl.easy_setopt(transfer, CURLOPT_URL, request->url);
    (void)curl.easy_setopt(transfer, CURLOPT_USERAGENT, "kraft");
    (void)curl.easy_setopt(transfer, CURLOPT_NOSIGNAL, 1L);
    (void)curl.easy_setopt(transfer, CURLOPT_ERRORBUFFER, error);
    (void)curl.easy_setopt(transfer, CURLOPT_CONNECTTIMEOUT_MS, (long)request->connect_ms);
    (void)curl.easy_setopt(transfer, CURLOPT_TIMEOUT_MS, (long)(request->connect_ms + request->read_ms));
    (void)curl.easy_setopt(transfer, CURLOPT_WRITEFUNCTION, received_cb);
    (void)curl.easy_setopt(transfer, CURLOPT_WRITEDATA, &response);
    (void)curl.easy_setopt(transfer, CURLOPT_NOPROGRESS, 0L);
    (void)curl.easy_setopt(transfer, CURLOPT_XFERINFOFUNCTION, progress_cb);
    (void)curl.easy_setopt(transfer, CURLOPT_XFERINFODATA, request);
    (void)curl.easy_setopt(transfer, CURLOPT_USERNAME, request->user);
    (void)curl.easy_setopt(transfer, CURLOPT_PASSWORD, request->password);
    if (request->bearer) {
        (void)curl.easy_setopt(transfer, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        (void)curl.easy_setopt(transfer, CURLOPT_XOAUTH2_BEARER, request->bearer);
    }
    if (request->form)
        (void)curl.easy_setopt(transfer, CURLOPT_POSTFIELDS, request->form);
    else if (!request->user && !request->bearer && !request->no_redirects)
        follow_redirects(transfer, request->url);
    CURLcode result = request->authorities.len > 0
                          ? curl_library_trust_only(transfer, NULL, request->authorities)
                          : CURLE_OK;
    if (result == CURLE_OK && request->identity.len > 0)
        result = present(transfer, request->identity);
    if (result == CURLE_OK)
        result = curl.easy_perform(transfer);
    long status = 0;
    (void)curl.easy_getinfo(transfer, CURLINFO_RESPONSE_CODE, &status);
    curl.easy_cleanup(transfer);
    if (request->status)
        *request->status = status;
    if (request->transient)
        *request->transient = is_transient(result, status);
    if (result != CURLE_OK)
        return err_set(msg, ERR_IO, "%s (curl error %d)", error, (int)result);
    if (status / 100 == 3)
        return err_set(msg, ERR_IO, "HTTP status %ld, a redirect that is not followed: use the new URL",
                       status);
    return status / 100 == 2 ? 0 : err_set(msg, ERR_IO, "HTTP status %ld", status);
}
