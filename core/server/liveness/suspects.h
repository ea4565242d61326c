// SPDX-License-Identifier: Apache-2.0
// Brokers that this broker has just lost its connection to, and what that means for Metadata responses.
//
// librdkafka asks for Metadata once, a few milliseconds after its leader died, and then not for a second.
// So a response that would name a suspect as leader is held until the election is over. The client also
// stalls if that response no longer lists the dead broker, so the broker lingers in the list for a while.
// A write that reaches the successor before its election does is held too (produce_election.h).
// Written on the broker loop, read on the data loops.
#ifndef KRAFT_SERVER_SUSPECTS_H
#define KRAFT_SERVER_SUSPECTS_H

#include "core/base/hmap.h"
#include "core/base/mutex.h"
#include "core/server/liveness/connection_watch.h"

struct suspects {
    uint32_t hold_ms;      // kraft.failover.metadata.hold.ms
    uint32_t linger_ms;    // kraft.failover.broker.linger.ms
    _Atomic mono_us until; // no entry has an effect from then on; spares readers the lock
    struct mutex lock;     // guards the rest
    struct hmap lost;      // broker id -> struct watched_broker, whose `since` begins the hold
};

struct suspect {
    bool hold;   // responses that name it as a leader wait
    bool linger; // it stays in the list of brokers although it is fenced
};

void suspects_init(struct suspects *s, uint32_t hold_ms, uint32_t linger_ms);
void suspects_fini(struct suspects *s);
void suspects_note(void *suspects, const struct watched_broker *p); // the `changed` of connection_watch_opts
// The broker has fallen silent, and keeps its leaders for at least `wait_ms`. The hold begins only then.
void suspects_note_silence(struct suspects *s, broker_id id, uint32_t wait_ms, mono_us now);

// False if no broker is a suspect. It takes no lock. `s` may be NULL.
static inline bool suspects_exist(struct suspects *s, mono_us now)
{
    return s && now < atomic_load(&s->until);
}

struct suspect suspects_find(struct suspects *s, mono_us now, broker_id id); // `s` may be NULL

#endif
