// SPDX-License-Identifier: Apache-2.0
// SASL's access to files, to OAuth providers (libcurl), to token signatures (cjose) and to Kerberos.
#ifndef KRAFT_NET_SASL_POSIX_H
#define KRAFT_NET_SASL_POSIX_H

#include "core/security/sasl_system.h"

const struct sasl_system *sasl_posix(void);

#endif
