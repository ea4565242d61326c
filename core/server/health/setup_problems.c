// SPDX-License-Identifier: Apache-2.0
// Looks for problems in what a node is set up with: its certificates and the files that a start reads.
#include "core/server/health/node_problems.h"

#define EXPIRY_WARNING_MS (14LL * 86400 * 1000) // as in the alert KraftCertificateExpiring

void problems_of_setup(struct problems *list, struct tls_provider *tls, struct start_check *start,
                       node_id self, time_ms now)
{
    struct errmsg why;
    if (start && start->fails(start, &why))
        problems_add(list, PROBLEM_NEXT_START_FAILS, OF_NODE(self), "%s", why.text);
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
