// SPDX-License-Identifier: Apache-2.0
// The percent-encoding of URLs and forms (RFC 3986).
#ifndef KRAFT_BASE_URL_H
#define KRAFT_BASE_URL_H

#include "core/base/strbuf.h"

// Appends `text` with all but the unreserved characters, and those in `keep`, as %XX.
void url_encode(struct strbuf *out, struct slice text, const char *keep);
// Appends `text` with each %XX as its byte, and each "+" as `plus`.
void url_decode(struct strbuf *out, struct slice text, char plus);

#endif
