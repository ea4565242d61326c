// SPDX-License-Identifier: Apache-2.0
// Checks that keep a node from using stores that would lock its clients or its peers out.
#ifndef KRAFT_NET_TLS_CHECKS_H
#define KRAFT_NET_TLS_CHECKS_H

#include "net/tls/context.h"

// Checks `next`, which was made from `s` to replace `previous` (NULL at the start). ERR_INVALID with the
// reason.
int tls_check(const struct tls_settings *s, const struct tls_context *previous,
              const struct tls_context *next, struct errmsg *msg);
// Whether two nodes with these stores could connect now.
bool tls_connects_to_itself(const struct tls_context *context);

#endif
