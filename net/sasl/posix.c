// SPDX-License-Identifier: Apache-2.0
// Implements struct sasl_system. Each library is loaded when it is first needed.
#include "net/sasl/posix.h"

#include <cjose/jws.h>
#include <curl/curl.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>

#include "core/security/scan.h"
#include "net/library.h"

#define RSA_BITS_MIN 2048 // RFC 7518, section 3.3

#define FUNCTION(library, name) __typeof__(library##_##name) *name
#define SYMBOL(library, name) ((struct library_symbol){#library "_" #name, &(library).name})

static struct {
    pthread_once_t once;
    int err;           // of loading
    struct errmsg why; // of `err`
    FUNCTION(curl, global_init);
    FUNCTION(curl, easy_init);
    FUNCTION(curl, easy_setopt);
    FUNCTION(curl, easy_perform);
    FUNCTION(curl, easy_cleanup);
} curl = {.once = PTHREAD_ONCE_INIT};

static struct {
    pthread_once_t once;
    int err;           // of loading
    struct errmsg why; // of `err`
    FUNCTION(cjose, jwk_import);
    FUNCTION(cjose, jwk_get_kty);
    FUNCTION(cjose, jwk_get_keysize);
    FUNCTION(cjose, jwk_release);
    FUNCTION(cjose, jws_import);
    FUNCTION(cjose, jws_verify);
    FUNCTION(cjose, jws_release);
    void (*clear_errors)(void); // of OpenSSL: what a failed check leaves would confuse TLS on the same thread
} cjose = {.once = PTHREAD_ONCE_INIT};

static void load_curl(void)
{
    const struct library_symbol symbols[] = {SYMBOL(curl, global_init),  SYMBOL(curl, easy_init),
                                             SYMBOL(curl, easy_setopt),  SYMBOL(curl, easy_perform),
                                             SYMBOL(curl, easy_cleanup), {0}};
    curl.err = library_load("libcurl.so.4", "libcurl4", symbols, &curl.why);
    if (curl.err == 0 && curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        curl.err = err_set(&curl.why, ERR_UNSUPPORTED, "libcurl failed to initialize");
}

static void load_cjose(void)
{
    const struct library_symbol symbols[] = {SYMBOL(cjose, jwk_import),
                                             SYMBOL(cjose, jwk_get_kty),
                                             SYMBOL(cjose, jwk_get_keysize),
                                             SYMBOL(cjose, jwk_release),
                                             SYMBOL(cjose, jws_import),
                                             SYMBOL(cjose, jws_verify),
                                             SYMBOL(cjose, jws_release),
                                             {"ERR_clear_error", &cjose.clear_errors},
                                             {0}};
    cjose.err = library_load("libcjose.so.0", "libcjose0", symbols, &cjose.why);
}

static int fetch_file(const char *path, struct strbuf *out, struct errmsg *msg)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set(msg, ERR_IO, "%s: %s", path, strerror(errno));
    char piece[4096];
    for (size_t len; out->len <= SASL_DOCUMENT_BYTES_MAX && (len = fread(piece, 1, sizeof piece, file)) > 0;)
        strbuf_add(out, piece, len);
    int failure = ferror(file) ? errno : out->len > SASL_DOCUMENT_BYTES_MAX ? EFBIG : 0;
    (void)fclose(file);
    return failure ? err_set(msg, ERR_IO, "%s: %s", path, strerror(failure)) : 0;
}

static size_t received_cb(char *piece, size_t size, size_t count, void *data)
{
    struct strbuf *out = data;
    strbuf_add(out, piece, size * count);
    return out->len <= SASL_DOCUMENT_BYTES_MAX ? size * count : 0;
}

static int progress_cb(void *data, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent)
{
    const struct sasl_fetch *request = data;
    return request->canceled && *request->canceled;
}

// Redirects are not followed: they could carry the client secret elsewhere.
static int fetch_http(const struct sasl_fetch *request, struct strbuf *out, struct errmsg *msg)
{
    (void)pthread_once(&curl.once, load_curl);
    if (curl.err != 0)
        return err_set(msg, curl.err, "%s", curl.why.text);
    CURL *transfer = curl.easy_init();
    if (!transfer)
        return err_set(msg, ERR_NOMEM, "libcurl is out of memory");
    char error[CURL_ERROR_SIZE] = "";
    (void)curl.easy_setopt(transfer, CURLOPT_URL, request->url);
    (void)curl.easy_setopt(transfer, CURLOPT_USERAGENT, "kraft");
    (void)curl.easy_setopt(transfer, CURLOPT_NOSIGNAL, 1L);
    (void)curl.easy_setopt(transfer, CURLOPT_FAILONERROR, 1L);
    (void)curl.easy_setopt(transfer, CURLOPT_ERRORBUFFER, error);
    (void)curl.easy_setopt(transfer, CURLOPT_CONNECTTIMEOUT_MS, (long)request->connect_ms);
    (void)curl.easy_setopt(transfer, CURLOPT_TIMEOUT_MS, (long)(request->connect_ms + request->read_ms));
    (void)curl.easy_setopt(transfer, CURLOPT_WRITEFUNCTION, received_cb);
    (void)curl.easy_setopt(transfer, CURLOPT_WRITEDATA, out);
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

static int fetch(const struct sasl_fetch *request, struct strbuf *out, struct errmsg *msg)
{
    struct slice path = slice_str(request->url);
    if (scan_prefix(&path, "file://") || scan_prefix(&path, "file:"))
        return fetch_file((const char *)path.data, out, msg);
    return fetch_http(request, out, msg);
}

static int check_key(struct slice text, struct errmsg *msg)
{
    (void)pthread_once(&cjose.once, load_cjose);
    if (cjose.err != 0)
        return err_set(msg, cjose.err, "%s", cjose.why.text);
    cjose_err error;
    cjose_jwk_t *key = cjose.jwk_import((const char *)text.data, text.len, &error);
    bool usable = key && (cjose.jwk_get_kty(key, &error) != CJOSE_JWK_KTY_RSA ||
                          cjose.jwk_get_keysize(key, &error) >= RSA_BITS_MIN);
    if (key)
        (void)cjose.jwk_release(key);
    cjose.clear_errors();
    return usable ? 0 : ERR_INVALID;
}

static bool verify(struct slice key_text, struct slice token_text)
{
    cjose_err error;
    cjose_jwk_t *key = cjose.jwk_import((const char *)key_text.data, key_text.len, &error);
    cjose_jws_t *token = cjose.jws_import((const char *)token_text.data, token_text.len, &error);
    bool valid = key && token && cjose.jws_verify(token, key, &error);
    if (token)
        cjose.jws_release(token);
    if (key)
        (void)cjose.jwk_release(key);
    cjose.clear_errors();
    return valid;
}

const struct sasl_system *sasl_posix(void)
{
    static const struct sasl_system system = {fetch, check_key, verify};
    return &system;
}
