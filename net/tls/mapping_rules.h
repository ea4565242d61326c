// SPDX-License-Identifier: Apache-2.0
// The rules that turn a certificate's subject or a Kerberos principal into a user name.
#ifndef KRAFT_NET_TLS_MAPPING_RULES_H
#define KRAFT_NET_TLS_MAPPING_RULES_H

#include "core/base/err.h"
#include "core/base/strbuf.h"

struct mapping_rules; // immutable; any thread may apply them

// ssl.principal.mapping.rules: a comma-separated list of DEFAULT and RULE:pattern/replacement/[LU].
// ERR_INVALID.
int mapping_rules_parse(const char *text, struct mapping_rules **out, struct errmsg *msg);
void mapping_rules_free(struct mapping_rules *rules); // NULL allowed

// Writes the result of the first matching rule to the empty `out`. False: no rule matches, or one takes too
// many steps to decide.
bool mapping_rules_apply(const struct mapping_rules *rules, struct slice subject, struct strbuf *out);

// The same for sasl.kerberos.principal.to.local.rules: DEFAULT, which takes the first component of a name in
// the default realm, and RULE:[components:format](filter)s/pattern/replacement/[g][/L|/U].
int mapping_rules_parse_kerberos(const char *text, struct mapping_rules **out, struct errmsg *msg);
bool mapping_rules_apply_kerberos(const struct mapping_rules *rules, const char *principal,
                                  const char *default_realm, struct strbuf *out);

#endif
