// SPDX-License-Identifier: Apache-2.0
// ssl.principal.mapping.rules: from a certificate's subject to a user name.
#ifndef KRAFT_NET_TLS_MAPPING_RULES_H
#define KRAFT_NET_TLS_MAPPING_RULES_H

#include "core/base/err.h"
#include "core/base/strbuf.h"

struct mapping_rules; // immutable; any thread may apply them

// Reads a comma-separated list of DEFAULT and RULE:pattern/replacement/[LU]. ERR_INVALID.
int mapping_rules_parse(const char *text, struct mapping_rules **out, struct errmsg *msg);
void mapping_rules_free(struct mapping_rules *rules); // NULL allowed

// Writes the result of the first matching rule to the empty `out`. False: no rule matches, or one takes too
// many steps to decide.
bool mapping_rules_apply(const struct mapping_rules *rules, struct slice subject, struct strbuf *out);

#endif
