// SPDX-License-Identifier: Apache-2.0
// The Kerberos tickets that a node or a tool logs in with, one for each host.
//
// A login only reads them. One thread at a time asks the KDC: it replaces a ticket before it expires, and
// keeps the old one if that fails. `now_ms` is monotonic.
#ifndef KRAFT_SECURITY_KERBEROS_TICKETS_H
#define KRAFT_SECURITY_KERBEROS_TICKETS_H

#include "core/base/list.h"
#include "core/base/mutex.h"
#include "core/security/kerberos.h"

struct kerberos_tickets {
    const struct kerberos_system *system;
    struct kerberos_login login; // whose
    double renew_after;          // sasl.kerberos.ticket.renew.window.factor
    struct mutex lock;           // guards the list and its entries
    struct list hosts;           // only the refreshing thread removes one
};

// Makes it in the config's arena, and fetches nothing. Errors: those of kerberos_login_read.
int kerberos_tickets_open(const struct sasl_config *c, struct kerberos_tickets **out, struct errmsg *msg);
void kerberos_tickets_close(struct kerberos_tickets *t); // NULL is allowed

// Has a ticket for the host kept up to date for some time. False while a login should wait, because
// there is no valid ticket and the KDC is yet to be asked.
bool kerberos_tickets_want(struct kerberos_tickets *t, struct slice host, int64_t now_ms, time_ms wall);
// A copy of the host's ticket. ERR_LOGIN, with the reason why there is no valid one.
int kerberos_tickets_get(struct kerberos_tickets *t, const char *host, time_ms wall, struct arena *arena,
                         struct slice *ticket, struct errmsg *msg);
// The host has refused a login. It may have a new key, so its ticket is replaced soon.
void kerberos_tickets_doubt(struct kerberos_tickets *t, const char *host);

// For the refreshing thread, or while it is idle.
bool kerberos_tickets_are_due(struct kerberos_tickets *t, int64_t now_ms);
// Fetches the ticket that is most overdue, if any; blocks. ERR_LOGIN.
int kerberos_tickets_refresh(struct kerberos_tickets *t, int64_t now_ms, time_ms wall, struct errmsg *msg);

#endif
