// SPDX-License-Identifier: Apache-2.0
// Changes the number of fetchers at random, so that partitions move between loops during every kind of fault.
//
// Work takes no time in the simulator, so no fetcher would ever find its loop busy. The linker routes each
// report through this file.
#include "core/base/hash.h"
#include "core/replica_rules/fetcher_load.h"

#define CHANGE_ONE_IN 3 // of the reports

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(fetcher_load_review) __wrap_fetcher_load_review;

void __wrap_fetcher_load_review(struct fetcher_load *load, const struct fetcher_report *report,
                                unsigned loops, mono_us now)
{
    uint64_t chance = hash_u64(now);
    if (chance % CHANGE_ONE_IN == 0)
        load->width = 1 + (unsigned)(chance / CHANGE_ONE_IN % loops);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
