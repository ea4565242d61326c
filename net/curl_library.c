// SPDX-License-Identifier: Apache-2.0
// Loads and initializes libcurl once per process.
#include "net/curl_library.h"

#include <pthread.h>

#define NO_AUTHORITIES "/dev/null" // as a directory: no account can put a certificate below it

struct curl_library curl;

static struct {
    pthread_once_t once;
    int err;
    struct errmsg why; // of `err`
} loading = {.once = PTHREAD_ONCE_INIT};

static void load(void)
{
    const struct library_symbol symbols[] = {LIBRARY_SYMBOL(curl, global_init),
                                             LIBRARY_SYMBOL(curl, easy_init),
                                             LIBRARY_SYMBOL(curl, easy_setopt),
                                             LIBRARY_SYMBOL(curl, easy_perform),
                                             LIBRARY_SYMBOL(curl, easy_getinfo),
                                             LIBRARY_SYMBOL(curl, easy_reset),
                                             LIBRARY_SYMBOL(curl, easy_strerror),
                                             LIBRARY_SYMBOL(curl, easy_cleanup),
                                             LIBRARY_SYMBOL(curl, multi_init),
                                             LIBRARY_SYMBOL(curl, multi_add_handle),
                                             LIBRARY_SYMBOL(curl, multi_perform),
                                             LIBRARY_SYMBOL(curl, multi_poll),
                                             LIBRARY_SYMBOL(curl, multi_info_read),
                                             LIBRARY_SYMBOL(curl, multi_remove_handle),
                                             LIBRARY_SYMBOL(curl, multi_cleanup),
                                             LIBRARY_SYMBOL(curl, slist_append),
                                             LIBRARY_SYMBOL(curl, slist_free_all),
                                             LIBRARY_SYMBOL(curl, version_info),
                                             {0}};
    loading.err = library_load("libcurl.so.4", "libcurl4", symbols, &loading.why);
    if (loading.err == 0 && curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        loading.err = err_set(&loading.why, ERR_UNSUPPORTED, "libcurl failed to initialize");
}

int curl_library_load(struct errmsg *msg)
{
    (void)pthread_once(&loading.once, load);
    return loading.err == 0 ? 0 : err_set(msg, loading.err, "%s", loading.why.text);
}

// libcurl trusts a file and a directory, and may be built with a default for each. Some releases take NULL
// for "use the default", and would then accept any public certificate beside the private ones. So the
// directory is always named. The default file does no harm, since `pem` takes its place.
//
// With a directory, libcurl also caches no authorities, so one that has left `file` is not trusted for
// another day.
CURLcode curl_library_trust_only(CURL *easy, const char *file, struct slice pem)
{
    struct curl_blob blob = {(void *)(uintptr_t)pem.data, pem.len, CURL_BLOB_COPY};
    CURLcode result = curl.easy_setopt(easy, CURLOPT_CAPATH, NO_AUTHORITIES);
    if (result == CURLE_OK || result == CURLE_NOT_BUILT_IN) // that TLS library reads no directory
        result = curl.easy_setopt(easy, CURLOPT_CAINFO, file);
    return result == CURLE_OK && pem.len > 0 ? curl.easy_setopt(easy, CURLOPT_CAINFO_BLOB, &blob) : result;
}
