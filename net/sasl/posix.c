// SPDX-License-Identifier: Apache-2.0
// Implements struct sasl_system. Each library is loaded when it is first needed.
#include "net/sasl/posix.h"

#include <cjose/jws.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/unicode.h"
#include "core/config/java_options.h"
#include "core/security/scan.h"
#include "net/http_client.h"
#include "net/library.h"
#include "net/sasl/mit.h"
#include "net/tls/keystore.h"
#include "net/tls/settings.h"
#include "net/whole_file.h"

#define RSA_BITS_MIN 2048 // RFC 7518, section 3.3

static struct {
    pthread_once_t once;
    int err;           // of loading
    struct errmsg why; // of `err`
    LIBRARY_FUNCTION(cjose, jwk_import);
    LIBRARY_FUNCTION(cjose, jwk_get_kty);
    LIBRARY_FUNCTION(cjose, jwk_get_keysize);
    LIBRARY_FUNCTION(cjose, jwk_release);
    LIBRARY_FUNCTION(cjose, jws_import);
    LIBRARY_FUNCTION(cjose, jws_verify);
    LIBRARY_FUNCTION(cjose, jws_release);
    void (*clear_errors)(void); // of OpenSSL: what a failed check leaves would confuse TLS on the same thread
} cjose = {.once = PTHREAD_ONCE_INIT};

static void load_cjose(void)
{
    const struct library_symbol symbols[] = {LIBRARY_SYMBOL(cjose, jwk_import),
                                             LIBRARY_SYMBOL(cjose, jwk_get_kty),
                                             LIBRARY_SYMBOL(cjose, jwk_get_keysize),
                                             LIBRARY_SYMBOL(cjose, jwk_release),
                                             LIBRARY_SYMBOL(cjose, jws_import),
                                             LIBRARY_SYMBOL(cjose, jws_verify),
                                             LIBRARY_SYMBOL(cjose, jws_release),
                                             {"ERR_clear_error", &cjose.clear_errors},
                                             {0}};
    cjose.err = library_load("libcjose.so.0", "libcjose0", symbols, &cjose.why);
}

static int fetch_file(const char *path, struct strbuf *out, struct errmsg *msg)
{
    int failure = whole_file_read(fopen(path, "re"), SASL_DOCUMENT_BYTES_MAX, out);
    return failure ? err_set(msg, ERR_IO, "%s: %s", path, strerror(failure)) : 0;
}

// Converts the store to PEM, which is what libcurl takes. Adds nothing if there is no store.
static int read_trust(const struct sasl_trust *trust, struct strbuf *pem, struct errmsg *msg)
{
    struct tls_settings files = {.trust = {.location = trust->location, .text = trust->text}};
    struct keystore store = {0};
    arena_init(&files.arena);
    int err = tls_settings_read_stores(&files, msg);
    if (err == 0 && !slice_is_null(files.trust.bytes))
        err = keystore_parse(&(struct keystore_input){files.trust.bytes, .password = trust->password}, &store,
                             msg);
    if (err == 0 && store.anchors && !keystore_write_anchors(&store, pem))
        err = err_set(msg, ERR_INVALID, "it holds no trusted certificate");
    if (err != 0)
        err_prefix(msg, "the provider's trust store");
    keystore_fini(&store);
    tls_settings_fini(&files);
    return err;
}

static int check_trust(const struct sasl_trust *trust, struct errmsg *msg)
{
    struct strbuf pem = {0};
    int err = read_trust(trust, &pem, msg);
    strbuf_fini(&pem);
    return err;
}

static int fetch_http(const struct sasl_fetch *request, struct strbuf *out, struct errmsg *msg)
{
    struct strbuf pem = {0};
    int err = read_trust(&request->trust, &pem, msg);
    const struct http_client_request http = {.url = request->url,
                                             .form = request->form,
                                             .user = request->user,
                                             .password = request->password,
                                             .authorities = strbuf_slice(&pem),
                                             .connect_ms = request->connect_ms,
                                             .read_ms = request->read_ms,
                                             .response_bytes_max = SASL_DOCUMENT_BYTES_MAX,
                                             .canceled = request->canceled};
    err = err ? err : http_client_fetch(&http, out, msg);
    strbuf_fini(&pem);
    return err;
}

static int fetch(const struct sasl_fetch *request, struct strbuf *out, struct errmsg *msg)
{
    struct slice path = slice_str(request->url);
    int err = scan_prefix(&path, "file://") || scan_prefix(&path, "file:")
                  ? fetch_file((const char *)path.data, out, msg)
                  : fetch_http(request, out, msg);
    unicode_decode_file(out);
    return err;
}

// What a JVM finds out by itself. Empty where that fails.
static struct {
    pthread_once_t once;
    char user[LOGIN_NAME_MAX], directory[PATH_MAX];
} process = {.once = PTHREAD_ONCE_INIT};

static void survey_process(void)
{
    struct passwd entry, *found = NULL;
    char room[4096];
    if (getpwuid_r(getuid(), &entry, room, sizeof room, &found) == 0 && found)
        (void)snprintf(process.user, sizeof process.user, "%s", found->pw_name);
    if (!getcwd(process.directory, sizeof process.directory))
        process.directory[0] = '\0';
}

static struct slice property(struct slice name)
{
    struct slice value = java_option(environ, name);
    if (!slice_is_null(value))
        return value;
    if (slice_equal_str(name, "user.home"))
        return slice_str(getenv("HOME"));
    if (slice_equal_str(name, "file.separator"))
        return SLICE_LIT("/");
    bool is_user = slice_equal_str(name, "user.name");
    if (!is_user && !slice_equal_str(name, "user.dir"))
        return SLICE_NULL;
    (void)pthread_once(&process.once, survey_process);
    value = slice_str(is_user ? process.user : process.directory);
    return value.len > 0 ? value : SLICE_NULL;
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
    static const struct sasl_system system = {fetch, check_trust, property, check_key, verify, &mit_kerberos};
    return &system;
}
