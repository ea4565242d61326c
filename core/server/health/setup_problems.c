// SPDX-License-Identifier: Apache-2.0
// Looks for problems in what a node is set up with: its certificates and the files that a start reads.
#include "core/server/health/node_problems.h"

#define EXPIRY_WARNING_MS (14LL * 86400 * 1000) // as in the alert KraftCertificateExpiring

// PROBLEMS: none.
static enum problem problem_of_date(time_ms expires, time_ms now)
{
    if (expires == 0 || expires - now >= EXPIRY_WARNING_MS)
        return PROBLEMS;
    return expires <= now ? PROBLEM_CERTIFICATE_EXPIRED : PROBLEM_CERTIFICATE_EXPIRING;
}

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
        enum problem own = problem_of_date(s.expires, now), above = problem_of_date(s.authority.expires, now);
        struct problem_subject subject = {.node = self, .between_nodes = s.parts_nodes};
        if (own != PROBLEMS)
            problems_add(list, own, subject, "listener %s", s.listener);
        if (above != PROBLEMS)
            problems_add(list, above, subject, "the authority \"%s\" in %s of listener %s",
                         s.authority.subject, s.authority.store, s.listener);
    }
}
