// SPDX-License-Identifier: Apache-2.0
// Lets failed brokers be fenced before they leave their partitions, as the brokers of a large zone are.
//
// No simulated cluster has the partitions for that, so the linker routes the question through this file.
#include "core/controller/departures.h"
#include "tests/sim/runner/runner.h"

static bool has_large_zones; // the call has no argument that leads to the run

void run_size_zones(const struct run *r)
{
    has_large_zones = r->sim.plan->large_zones;
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(departures_exceed_batch) __wrap_departures_exceed_batch, __real_departures_exceed_batch;

bool __wrap_departures_exceed_batch(struct controller *c)
{
    return has_large_zones || __real_departures_exceed_batch(c);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
