// SPDX-License-Identifier: Apache-2.0
// Looks for problems in the certificates of a node's listeners.
#include "core/server/health/node_problems.h"

#define EXPIRY_WARNING_MS (14LL * 86400 * 1000) // as in the alert KraftCertificateExpiring

void problems_of_certificates(struct problems *list, struct tls_provider *tls, node_id self, time_ms now)
{
    struct tls_status s;
    for (unsigned i = 0; tls && tls->status(tls, i, &s); i++) {
        if (s.refused)
            problems_add(list, PROBLEM_KEY_STORE_REFUSED, OF_NODE(self), "listener %s", s.listener);
        if (s.expires > 0 && s.expires <= now)
            problems_add(list, PROBLEM_CERTIFICATE_EXPIRED, OF_NODE(self), "listener %s", s.listener);
        else if (s.expires > 0 && s.expires - now < EXPIRY_WARNING_MS)
            problems_add(list, PROBLEM_CERTIFICATE_EXPIRING, OF_NODE(self), "listener %s", s.listener);
    }
}
