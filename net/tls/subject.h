// SPDX-License-Identifier: Apache-2.0
// A certificate's subject as text, exactly as Java writes it, so that ACLs made for Kafka match.
#ifndef KRAFT_NET_TLS_SUBJECT_H
#define KRAFT_NET_TLS_SUBJECT_H

#include "core/base/strbuf.h"
#include "net/tls/openssl.h"

void subject_format(const X509_NAME *name, struct strbuf *out); // appends the RFC 2253 form, which has no NUL

#endif
