// SPDX-License-Identifier: Apache-2.0
// Takes OpenSSL's certificate store from one connection of libcurl, and gives it to the later ones.
#include "net/http_authorities.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/base/mem.h"
#include "net/curl_library.h"
#include "net/tls/openssl.h"

#define OPENSSL_PREFIX "OpenSSL/" // of libcurl's name for its TLS library

struct http_authorities {
    X509_STORE *_Atomic store; // set at most once
};

struct http_authorities *http_authorities_new(void)
{
    return mem_zalloc(sizeof(struct http_authorities));
}

void http_authorities_free(struct http_authorities *a)
{
    if (!a)
        return;
    X509_STORE_free(a->store);
    mem_free(a);
}

// libcurl is loaded at run time. If it has another TLS library, our OpenSSL must not touch its objects.
static bool has_our_openssl(void)
{
    const char *name = curl.version_info(CURLVERSION_NOW)->ssl_version;
    return name && strncmp(name, OPENSSL_PREFIX, strlen(OPENSSL_PREFIX)) == 0 &&
           strcmp(name + strlen(OPENSSL_PREFIX), OpenSSL_version(OPENSSL_VERSION_STRING)) == 0;
}

// A proxy that speaks TLS has other authorities than the server, and libcurl does not tell use_store_cb which
// of the two it is connecting to.
static bool may_have_tls_proxy(void)
{
    static const char *const variables[] = {"http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy",
                                            "ALL_PROXY"};
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        const char *proxy = getenv(variables[i]);
        if (proxy && strncasecmp(proxy, "https://", strlen("https://")) == 0)
            return true;
    }
    return false;
}

static struct {
    pthread_once_t once;
    bool is_possible;
} sharing = {.once = PTHREAD_ONCE_INIT};

static void decide_on_sharing(void)
{
    sharing.is_possible = has_our_openssl() && !may_have_tls_proxy();
}

void http_authorities_keep(struct http_authorities *a, void *easy)
{
    const struct curl_tlssessioninfo *tls = NULL;
    (void)pthread_once(&sharing.once, decide_on_sharing);
    if (a->store || !sharing.is_possible || curl.easy_getinfo(easy, CURLINFO_TLS_SSL_PTR, &tls) != CURLE_OK ||
        !tls || !tls->internals)
        return;
    X509_STORE *store = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(tls->internals)), *none = NULL;
    if (X509_STORE_up_ref(store) && !atomic_compare_exchange_strong(&a->store, &none, store))
        X509_STORE_free(store);
}

// libcurl goes on changing the context's own store, so the shared one becomes the store for verification.
static CURLcode use_store_cb(CURL *easy, void *context, void *store)
{
    (void)easy;
    return SSL_CTX_set1_verify_cert_store(context, store) ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

bool http_authorities_use(struct http_authorities *a, void *easy)
{
    X509_STORE *store = a->store;
    return store && curl.easy_setopt(easy, CURLOPT_SSL_CTX_DATA, store) == CURLE_OK &&
           curl.easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, use_store_cb) == CURLE_OK;
}
