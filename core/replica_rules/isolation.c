// SPDX-License-Identifier: Apache-2.0
// The phases of an isolated broker.
#include "core/replica_rules/isolation.h"

#define SUSPICION_PERIODS 3 // by then the other nodes have replaced the controller and moved the leaders
#define TURN_AWAY_PERIODS 8 // by default covers two of librdkafka's Metadata refreshes, one second apart
#define PAUSE_PERIODS 2     // between two steps

static void enter(struct isolation *i, enum isolation_phase phase, mono_us now)
{
    i->phase = phase;
    i->since = now;
}

// Clients that are sent away earlier find no other leader, and a cut that heals in time need not cost them
// their connections. A grace covers the change of controller, so only the liveness check adds to it.
static mono_us suspicion_us(const struct isolation *i)
{
    mono_us quick = SUSPICION_PERIODS * i->period, with_grace = i->period + i->grace;
    return quick > with_grace ? quick : with_grace;
}

void isolation_step(struct isolation *i, bool replicas_silent, mono_us now)
{
    bool paused = now > i->stepped + PAUSE_PERIODS * i->period;
    i->stepped = now;
    switch (i->phase) {
    case ISOLATION_CONNECTED:
        if (replicas_silent)
            enter(i, ISOLATION_SUSPECTING, now);
        break;
    case ISOLATION_SUSPECTING:
        if (!replicas_silent || paused)
            enter(i, replicas_silent ? ISOLATION_SUSPECTING : ISOLATION_CONNECTED, now);
        else if (now >= i->since + suspicion_us(i))
            enter(i, ISOLATION_TURNING_AWAY, now);
        break;
    case ISOLATION_TURNING_AWAY:
        if (now >= i->since + TURN_AWAY_PERIODS * i->period)
            enter(i, ISOLATION_ALONE, now);
        break;
    case ISOLATION_ALONE:
        break;
    }
}

void isolation_heard(struct isolation *i)
{
    i->phase = ISOLATION_CONNECTED;
}
