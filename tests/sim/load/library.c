// SPDX-License-Identifier: Apache-2.0
// The waits and choices of the Java client and of librdkafka.
#include "tests/sim/load/library.h"

#include "core/base/backoff.h"
#include "core/base/list.h"
#include "tests/sim/load/load_priv.h"

#define RETRY_MS 100      // retry.backoff.ms
#define RETRY_MS_MAX 1000 // retry.backoff.max.ms
#define DRAWS 16          // of a broker to ask

void library_failed(struct client *c, unsigned node, enum wire_outcome outcome)
{
    c->trouble = (struct library_trouble){c->trouble.failures + 1, outcome, node};
}

void library_lost_connection(struct wire *w)
{
    topics_refresh_soon(&LIST_ENTRY(w, struct client, wire)->topics);
}

static uint64_t jittered(struct client *c, uint32_t failures)
{
    uint64_t ms = backoff_ms(RETRY_MS, RETRY_MS_MAX, failures);
    return client_between(c, ms - ms / 5, ms + ms / 5);
}

uint64_t library_retry_ms(struct client *c)
{
    return jittered(c, c->trouble.failures);
}

bool library_waits_for_new_leader(const struct client *c)
{
    return c->plan.library == PLAN_LIBRARY_RDKAFKA && c->trouble.outcome != WIRE_NOT_SENT;
}

uint64_t library_refresh_ms(struct client *c)
{
    const struct library_trouble *t = &c->trouble;
    bool scans = c->plan.library == PLAN_LIBRARY_RDKAFKA && t->failures > 1 && t->outcome == WIRE_NOT_SENT;
    uint64_t due = c->topics.answered_ms +
                   (scans ? LIBRARY_SCAN_MS : jittered(c, t->failures > 1 ? t->failures - 1 : 1));
    uint64_t now = client_now_ms(c);
    return due > now ? due - now : 0;
}

static int preference(const struct client *c, unsigned node)
{
    const struct wire_conn *conn = &c->wire.conns[node][0];
    if (conn->conn)
        return conn->first ? 2 : 3;
    return c->trouble.failures > 0 && c->trouble.node == node ? 0 : 1;
}

unsigned library_metadata_node(struct client *c)
{
    unsigned best = topics_any_broker(&c->topics);
    for (int i = 1; i < DRAWS; i++) {
        unsigned node = topics_any_broker(&c->topics);
        if (preference(c, node) > preference(c, best))
            best = node;
    }
    return best;
}
