// SPDX-License-Identifier: Apache-2.0
// Remembers which ranks are being served, and gives the later ones their turns by the clock.
#include "core/server/scheduler/copy_order.h"

#define RETURN_US 1000000 // for the next fetch of a follower on a narrow link
#define TURN_US 500000
#define TURNS 8
#define WAIT_MS 100 // well within a turn

void copy_order_want(struct copy_order *o, unsigned rank, broker_id follower, mono_us now)
{
    atomic_store(&o->wanted_by[rank], follower);
    atomic_store(&o->wanted_until[rank], now + RETURN_US);
}

// Turns by time, unlike turns by bytes, do not tie a copy to the speed of a follower that is slow by itself.
int32_t copy_order_wait_ms(const struct copy_order *o, unsigned rank, broker_id ignored, mono_us now)
{
    if (now / TURN_US % TURNS == 0)
        return 0;
    for (unsigned before = 0; before < rank; before++)
        if (now < atomic_load(&o->wanted_until[before]) && atomic_load(&o->wanted_by[before]) != ignored)
            return WAIT_MS;
    return 0;
}
