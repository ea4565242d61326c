// SPDX-License-Identifier: Apache-2.0
// Picks the later of two sites' forks.
#include "core/metadata/mirror_fork.h"

static bool follows(struct mirror_fork later, struct mirror_fork first)
{
    return !later.waited && later.shared >= 0 && later.cut >= 0 && later.cut == first.shared;
}

log_offset mirror_fork_meet(struct mirror_fork own, struct mirror_fork other)
{
    // The forks need not be equal then: a log that its cut has emptied can be promoted below that cut.
    if (follows(own, other) && follows(other, own))
        return own.shared < other.shared ? own.shared : other.shared;
    if (!other.waited)
        return follows(own, other) ? own.shared : other.shared;
    if (own.shared < 0)
        return other.shared < 0 ? 0 : other.shared;
    return own.waited && other.shared >= 0 && other.shared < own.shared ? other.shared : own.shared;
}
