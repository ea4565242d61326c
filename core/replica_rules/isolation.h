// SPDX-License-Identifier: Apache-2.0
// Decides when a broker that is cut off from the cluster sends its clients away, and for how long.
//
//   CONNECTED    --all other replicas of its partitions are silent--> SUSPECTING: it asks the controller
//   SUSPECTING   --no answer until the leaders have moved--> TURNING_AWAY: it closes and refuses connections
//   TURNING_AWAY --eight periods--> ALONE: it may be the last survivor, and serves what it can
//   any phase    --another node is heard--> CONNECTED
//
// Pure. The owner steps it when a verdict on a peer changes, and once a period while it needs a timer.
#ifndef KRAFT_REPLICA_ISOLATION_H
#define KRAFT_REPLICA_ISOLATION_H

#include "core/base/types.h"

enum isolation_phase { ISOLATION_CONNECTED, ISOLATION_SUSPECTING, ISOLATION_TURNING_AWAY, ISOLATION_ALONE };

struct isolation {
    enum isolation_phase phase; // see above
    mono_us period;             // kraft.failover.silence.ms, in microseconds
    mono_us grace;              // for which a silent broker keeps its leaders, on top of the periods
    mono_us since;              // start of the phase
    mono_us stepped;            // last step; a long gap is a pause of this node
};

// `replicas_silent`: the broker has a replicated partition, and every other unfenced replica is PEER_SILENT
// or PEER_ONE_WAY.
void isolation_step(struct isolation *i, bool replicas_silent, mono_us now);
void isolation_heard(struct isolation *i); // the active controller or a broker has answered
static inline bool isolation_needs_timer(const struct isolation *i)
{
    return i->phase == ISOLATION_SUSPECTING || i->phase == ISOLATION_TURNING_AWAY;
}

#endif
