// SPDX-License-Identifier: Apache-2.0
// The functions of libcurl, which is loaded when it is first needed.
#ifndef KRAFT_NET_CURL_LIBRARY_H
#define KRAFT_NET_CURL_LIBRARY_H

#define CURL_DISABLE_DEPRECATION // the successor of CURLOPT_REDIR_PROTOCOLS needs libcurl 7.85
#include <curl/curl.h>

#include "core/base/slice.h"
#include "net/library.h"

struct curl_library {
    LIBRARY_FUNCTION(curl, global_init);
    LIBRARY_FUNCTION(curl, easy_init);
    LIBRARY_FUNCTION(curl, easy_setopt);
    LIBRARY_FUNCTION(curl, easy_perform);
    LIBRARY_FUNCTION(curl, easy_getinfo);
    LIBRARY_FUNCTION(curl, easy_reset);
    LIBRARY_FUNCTION(curl, easy_strerror);
    LIBRARY_FUNCTION(curl, easy_cleanup);
    LIBRARY_FUNCTION(curl, multi_init);
    LIBRARY_FUNCTION(curl, multi_add_handle);
    LIBRARY_FUNCTION(curl, multi_perform);
    LIBRARY_FUNCTION(curl, multi_poll);
    LIBRARY_FUNCTION(curl, multi_info_read);
    LIBRARY_FUNCTION(curl, multi_remove_handle);
    LIBRARY_FUNCTION(curl, multi_cleanup);
    LIBRARY_FUNCTION(curl, slist_append);
    LIBRARY_FUNCTION(curl, slist_free_all);
    LIBRARY_FUNCTION(curl, version_info);
};

extern struct curl_library curl; // usable once curl_library_load has succeeded

int curl_library_load(struct errmsg *msg); // any thread, any number of times. ERR_UNSUPPORTED

// Makes a transfer verify its server with the certificates of `file` or `pem`, and with none of the system's.
// Give at most one of them. A proxy that speaks TLS is still verified with the system's.
CURLcode curl_library_trust_only(CURL *easy, const char *file, struct slice pem);

#endif
