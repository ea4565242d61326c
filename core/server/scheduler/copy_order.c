// SPDX-License-Identifier: Apache-2.0
// Remembers which needs are being served, and gives the lesser ones their turns by the clock.
#include "core/server/scheduler/copy_order.h"

#define RETURN_US 1000000 // for the next fetch of a follower on a narrow link
#define TURN_US 500000
#define TURNS 8
#define WAIT_MS 100 // well within a turn

void copy_order_want(struct copy_order *o, enum follower_need need, broker_id follower, mono_us now)
{
    atomic_store(&o->wanted_by[need], follower);
    atomic_store(&o->wanted_until[need], now + RETURN_US);
}

// Turns by time, unlike turns by bytes, do not tie a copy to the speed of a follower that is slow by itself.
int32_t copy_order_wait_ms(const struct copy_order *o, enum follower_need need, broker_id ignored,
                           mono_us now)
{
    if (now / TURN_US % TURNS == 0)
        return 0;
    for (enum follower_need greater = 0; greater < need; greater++)
        if (now < atomic_load(&o->wanted_until[greater]) && atomic_load(&o->wanted_by[greater]) != ignored)
            return WAIT_MS;
    return 0;
}
