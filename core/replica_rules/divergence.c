// SPDX-License-Identifier: Apache-2.0
// Compares the end of a fetcher's log with the leader's epochs.
#include "core/replica_rules/divergence.h"

bool divergence_exists(struct epoch_end fetched, struct epoch_end own)
{
    return own.epoch < fetched.epoch || own.offset < fetched.offset;
}
