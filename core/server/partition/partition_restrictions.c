// SPDX-License-Identifier: Apache-2.0
// Finds the restrictions of a replica (core/replica_rules/restrictions.h). It changes nothing and does no
// I/O.
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"

static restriction_set adoption_restrictions(const struct partition *p)
{
    enum divergence d = p->adoption.divergence;
    bool has_diverged = partition_has_diverged_locked(p);
    return restriction_if(RESTRICTION_RESTORED, partition_awaits_decision(p)) |
           restriction_if(RESTRICTION_UNSETTLED,
                          !partition_is_settled(p) || partition_is_outdated_locked(p)) |
           restriction_if(RESTRICTION_DIVERGED, has_diverged) |
           restriction_if(RESTRICTION_FOREIGN,
                          has_diverged && d != DIVERGED_EARLIER && d != DIVERGED_EMPTIED) |
           restriction_if(RESTRICTION_EMPTIED, has_diverged && d == DIVERGED_EMPTIED);
}

restriction_set partition_restrictions_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->deleted)
        return restriction_if(p->moved ? RESTRICTION_MOVED : RESTRICTION_DELETED, true);
    if (p->log == NULL || log_dir_is_offline(plog_dir(p->log)))
        return restriction_if(RESTRICTION_OFFLINE, true);
    restriction_set set =
        restriction_if(RESTRICTION_NOT_LEADER, p->state.role != REPLICA_LEADER) |
        restriction_if(RESTRICTION_OUT_OF_SYNC,
                       p->state.role != REPLICA_LEADER && !partition_state_in_isr(&p->state, p->state.self)) |
        restriction_if(RESTRICTION_RESIGNED, p->loss.has_resigned) |
        restriction_if(RESTRICTION_LOW_EPOCH, partition_epoch_is_low(p)) |
        restriction_if(RESTRICTION_TIER_RESYNC,
                       p->tier_resyncing || (p->tier != NULL && partition_awaits_claim_locked(p))) |
        restriction_if(RESTRICTION_UNLOADABLE, p->load_error != KE_NONE && !plog_is_loaded(p->log));
    return set | adoption_restrictions(p) | (p->mirror != NULL ? partition_mirror_restrictions_locked(p) : 0);
}

int16_t partition_check_locked(const struct partition *p, leader_epoch current_epoch, unsigned work)
{
    MUST_HOLD(&p->lock);
    restriction_set set = partition_restrictions_locked(p);
    if (current_epoch >= 0)
        set |= restriction_if(RESTRICTION_OLDER_EPOCH, current_epoch < p->state.epoch) |
               restriction_if(RESTRICTION_NEWER_EPOCH, current_epoch > p->state.epoch);
    const struct restriction *r = restriction_against(set, work);
    if (r == NULL)
        return KE_NONE;
    if (r == &restrictions[RESTRICTION_UNLOADABLE])
        return p->load_error;
    return r->error;
}
