// SPDX-License-Identifier: Apache-2.0
// Gives MIT's library the Kerberos configuration that a JVM would read. Private to net/sasl.
#ifndef KRAFT_NET_SASL_KRB5_CONF_H
#define KRAFT_NET_SASL_KRB5_CONF_H

#include "core/base/err.h"

// Sets KRB5_CONFIG from the options java.security.krb5.conf, .realm and .kdc, and from the files' syntax.
// Call it once, before the library is used. ERR_INVALID, ERR_IO.
int krb5_conf_prepare(struct errmsg *msg);

#endif
