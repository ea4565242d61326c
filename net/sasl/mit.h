// SPDX-License-Identifier: Apache-2.0
// MIT Kerberos, loaded when it is first needed. Private to net/sasl.
#ifndef KRAFT_NET_SASL_MIT_H
#define KRAFT_NET_SASL_MIT_H

#include "core/security/kerberos_system.h"

extern const struct kerberos_system mit_kerberos;

#endif
