// SPDX-License-Identifier: Apache-2.0
// Lets the HTTPS connections to one server share the certificate authorities that the first has loaded.
//
// libcurl parses the system's authorities for each connection, which takes about 40 ms and 0.8 MiB. A restore
// opens hundreds of connections, and would spend most of its time and memory on that. Shared authorities are
// never loaded again, so they do not suit a server, which must notice a changed file.
#ifndef KRAFT_NET_HTTP_AUTHORITIES_H
#define KRAFT_NET_HTTP_AUTHORITIES_H

#include <stdbool.h>

struct http_authorities; // for any thread; its requests must all have the same ca_file

struct http_authorities *http_authorities_new(void);
void http_authorities_free(struct http_authorities *a); // NULL is allowed

// ---- for http_session.c. `easy` is libcurl's handle of a transfer.

// Call it while the body of a response arrives. Keeps the authorities that have verified the server, unless
// some are kept already or libcurl's cannot be shared.
void http_authorities_keep(struct http_authorities *a, void *easy);
// Makes the transfer use the kept authorities in place of any that libcurl loads. False: there are none.
bool http_authorities_use(struct http_authorities *a, void *easy);

#endif
