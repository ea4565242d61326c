// SPDX-License-Identifier: Apache-2.0
// Picks the later of two sites' forks.
#include "core/metadata/mirror_fork.h"

#include "core/protocol/gen/describe_mirrors_response.h"

struct mirror_fork mirror_fork_reported(const struct kp_describe_mirrors_response_partition *p)
{
    struct mirror_fork fork = {.shared = p->shared_offset,
                               .cut = p->cut_offset,
                               .epoch = p->shared_epoch,
                               .followed = p->followed_epoch,
                               .copied = p->copied_epoch,
                               .waited = p->waited};
    if (!fork.waited && fork.shared < 0) // from 0.3.0
        fork.shared = p->fork_offset;
    return fork;
}

static bool is_stored_as_later(struct mirror_fork fork, struct mirror_fork other)
{
    return fork.epoch > 0 && other.epoch >= 0 && (other.epoch == 0 || fork.followed == other.epoch);
}

// A cut in which 0.3.0 took part names the fork that it follows only by its offset.
static bool was_cut_at(struct mirror_fork fork, struct mirror_fork other)
{
    return fork.followed < 0 && fork.shared >= 0 && fork.cut >= 0 && fork.cut == other.shared;
}

bool mirror_fork_is_later(struct mirror_fork fork, struct mirror_fork other)
{
    if (is_stored_as_later(fork, other) || is_stored_as_later(other, fork))
        return is_stored_as_later(fork, other);
    return was_cut_at(fork, other) && (!was_cut_at(other, fork) || fork.shared < other.shared);
}

log_offset mirror_fork_meet(struct mirror_fork own, struct mirror_fork other)
{
    if (mirror_fork_is_later(own, other))
        return own.shared;
    if (!other.waited || mirror_fork_is_later(other, own))
        return other.shared;
    // At most one site has ever copied, or nothing tells the order.
    if (own.shared < 0)
        return other.shared < 0 ? 0 : other.shared;
    return own.waited && other.shared >= 0 && other.shared < own.shared ? other.shared : own.shared;
}

leader_epoch mirror_fork_bounding_epoch(struct mirror_fork own, struct mirror_fork other)
{
    return own.shared < 0 || mirror_fork_is_later(other, own) ? other.copied : -1;
}

log_offset mirror_fork_bound(log_offset cut, log_offset epoch_end, log_offset log_start)
{
    log_offset bound = epoch_end > log_start ? epoch_end : log_start;
    return epoch_end >= 0 && bound < cut ? bound : cut;
}
