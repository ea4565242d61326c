// SPDX-License-Identifier: Apache-2.0
// Loads libcurl and runs one transfer per request.
#include "net/http_client.h"

#include <curl/curl.h>
#include <pthread.h>

#include "net/library.h"

struct response {
    struct strbuf *body; // received so far
    size_t bytes_max;    // of `body`
};

static struct {
    pthread_once_t once;
    int err;           // of loading
    struct errmsg why; // of `err`
    LIBRARY_FUNCTION(curl, global_init);
    LIBRARY_FUNCTION(curl, easy_init);
    LIBRARY_FUNCTION(curl, easy_setopt);
    LIBRARY_FUNCTION(curl, easy_perform);
    LIBRARY_FUNCTION(curl, easy_cleanup);
} curl = {.once = PTHREAD_ONCE_INIT};

static void load_curl(void)
{
    const struct library_symbol symbols[] = {
        LIBRARY_SYMBOL(curl, global_init),  LIBRARY_SYMBOL(curl, easy_init),
        LIBRARY_SYMBOL(curl, easy_setopt),  LIBRARY_SYMBOL(curl, easy_perform),
        LIBRARY_SYMBOL(curl, easy_cleanup), {0}};
    curl.err = library_load("libcurl.so.4", "libcurl4", symbols, &curl.why);
    if (curl.err == 0 && curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        curl.err = err_set(&curl.why, ERR_UNSUPPORTED, "libcurl failed to initialize");
}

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

int http_client_fetch(const struct http_client_request *request, struct strbuf *out, struct errmsg *msg)
{
    (void)pthread_once(&curl.once, load_curl);
    if (curl.err != 0)
        return err_set(msg, curl.err, "%s", curl.why.text);
    CURL *transfer = curl.easy_init();
    if (!transfer)
        return err_set(msg, ERR_NOMEM, "libcurl is out of memory");
    struct response response = {out, request->response_bytes_max};
    char error[CURL_ERROR_SIZE] = "";
    (void)curl.easy_setopt(transfer, CURLOPT_URL, request->url);
    (void)curl.easy_setopt(transfer, CURLOPT_USERAGENT, "kraft");
    (void)curl.easy_setopt(transfer, CURLOPT_NOSIGNAL, 1L);
    (void)curl.easy_setopt(transfer, CURLOPT_FAILONERROR, 1L);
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
    if (request->form)
        (void)curl.easy_setopt(transfer, CURLOPT_POSTFIELDS, request->form);
    if (request->ca_file) {
        (void)curl.easy_setopt(transfer, CURLOPT_CAINFO, request->ca_file);
        (void)curl.easy_setopt(transfer, CURLOPT_CAPATH, NULL);
    }
    CURLcode result = curl.easy_perform(transfer);
    curl.easy_cleanup(transfer);
    if (result == CURLE_SSL_CACERT_BADFILE)
        return err_set(msg, ERR_IO, "%s: the provider's trust store must be a readable PEM file", error);
    return result == CURLE_OK ? 0 : err_set(msg, ERR_IO, "%s (curl error %d)", error, (int)result);
}
