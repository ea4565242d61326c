// SPDX-License-Identifier: Apache-2.0
// Remembers which ranks are being served, and gives the later ones their turns by the clock.
#include "core/server/scheduler/copy_order.h"

#include <stdlib.h>

#define RETURN_MS 1000 // for the next fetch of a follower on a narrow link
#define TURN_MS 500
#define TURNS 8
#define WAIT_MS 100 // well within a turn

void copy_order_want(struct copy_order *o, unsigned rank, broker_id follower, time_ms now)
{
    atomic_store(&o->wanted_by[rank], follower);
    atomic_store(&o->wanted_at[rank], now);
}

// Turns by time, unlike turns by bytes, do not tie a copy to the speed of a follower that is slow by itself.
int32_t copy_order_wait_ms(const struct copy_order *o, unsigned rank, broker_id ignored, time_ms now)
{
    if (now / TURN_MS % TURNS == 0)
        return 0;
    for (unsigned before = 0; before < rank; before++)
        if (llabs(now - atomic_load(&o->wanted_at[before])) < RETURN_MS &&
            atomic_load(&o->wanted_by[before]) != ignored)
            return WAIT_MS;
    return 0;
}
