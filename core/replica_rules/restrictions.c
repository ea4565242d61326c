// SPDX-License-Identifier: Apache-2.0
// The table of restrictions.
#include "core/replica_rules/restrictions.h"

#include "core/protocol/gen/errors.h"

#define ALL ((1U << WORK_KINDS) - 1)
#define ALL_BUT_LOAD (ALL & ~(unsigned)WORK_LOAD)
#define APPEND (WORK_WRITE | WORK_MARK | WORK_PRODUCE)
#define READ (WORK_CONSUME | WORK_MIRROR)
#define RETRY KE_NOT_LEADER_OR_FOLLOWER
#define OUTAGE true

_Static_assert(RESTRICTION_COUNT <= 8 * sizeof(restriction_set), "a bit for each restriction");

const struct restriction restrictions[RESTRICTION_COUNT] = {
    [RESTRICTION_MOVED] = {"it has moved to another broker", ALL, RETRY, false},
    [RESTRICTION_DELETED] = {"its topic was deleted", ALL, KE_UNKNOWN_TOPIC_OR_PARTITION, false},
    [RESTRICTION_OFFLINE] = {"its log directory is offline", ALL, KE_KAFKA_STORAGE_ERROR, false},
    [RESTRICTION_OLDER_EPOCH] = {"the request has an older leader epoch", ALL, KE_FENCED_LEADER_EPOCH, false},
    [RESTRICTION_NEWER_EPOCH] = {"the request has a newer leader epoch", ALL, KE_UNKNOWN_LEADER_EPOCH, false},
    [RESTRICTION_NOT_LEADER] = {"it is not the leader", WORK_LEAD | APPEND | WORK_TRIM, RETRY, false},
    [RESTRICTION_RESIGNED] = {"its log is damaged, and no other replica has taken over", ALL, RETRY, OUTAGE},
    [RESTRICTION_RESTORED] =
        {"its log was restored from a copy, and it waits for the controller to accept that", ALL_BUT_LOAD,
         RETRY, OUTAGE},
    [RESTRICTION_LOW_EPOCH] =
        {"its log has higher leader epochs than the metadata, which needs a controller of Kraft", APPEND,
         RETRY, OUTAGE},
    // A consumer that checked its position in the new epoch before the cut would never learn of the cut.
    [RESTRICTION_CUTTING] = {"its mirror must first truncate the log, but is paused or retrying", READ, RETRY,
                             OUTAGE},
    [RESTRICTION_TIER_RESYNC] = {"it waits for the object store", ALL_BUT_LOAD, RETRY, OUTAGE},
    [RESTRICTION_UNLOADABLE] = {"its log cannot be loaded", APPEND | READ, KE_KAFKA_STORAGE_ERROR, OUTAGE},
    // The discard of a drill takes the newest records back.
    [RESTRICTION_DRILL] = {"it is a mirror's copy that takes test writes during a drill",
                           WORK_MIRROR | WORK_TRIM | WORK_CLEAN, KE_POLICY_VIOLATION, false},
    [RESTRICTION_MIRROR_COPY] = {"it is a mirror's read-only copy", WORK_MARK | WORK_PRODUCE | WORK_TRIM,
                                 KE_POLICY_VIOLATION, false},
    [RESTRICTION_DEMOTED] = {"its topic is read-only during a switchover to another cluster",
                             WORK_PRODUCE | WORK_TRIM, KE_POLICY_VIOLATION, false},
    [RESTRICTION_FORK_UNWRITTEN] =
        {"it is a mirror's copy that must end its open transactions before it takes writes",
         WORK_MARK | WORK_PRODUCE | WORK_TRIM, RETRY, OUTAGE},
    // Only the start of the fork's epoch tells where an unstored fork is, and it rises with the log start.
    [RESTRICTION_FORK_UNSTORED] =
        {"it is a former copy, and the metadata lacks the offset where the copying ended",
         WORK_TRIM | WORK_CLEAN, RETRY, false},
    // The discard will set that tail aside, and nothing could tell the drill's records from it.
    [RESTRICTION_DRILL_TAIL] =
        {"a drill is running, and its log has records that a failback must still remove", WORK_PRODUCE,
         KE_POLICY_VIOLATION, false},
    [RESTRICTION_CUT_DUE] = {"its log ends in records that a mirror must still remove", WORK_CLEAN, RETRY,
                             false},
    [RESTRICTION_UNSETTLED] = {"its partition was restored, and the metadata does not pause the cleanup yet",
                               WORK_CLEAN, RETRY, false},
    // Its log may end long before the acknowledged records, and it would tell a reader so.
    [RESTRICTION_OUT_OF_SYNC] = {"it is not in the ISR", READ, RETRY, false},
    [RESTRICTION_DIVERGED] = {"its leader's log was restored, and it has not yet copied all of that log",
                              READ, RETRY, false},
    [RESTRICTION_FOREIGN] = {"its log has other records than the restored log of its leader", WORK_REPAIR,
                             RETRY, false},
    [RESTRICTION_EMPTIED] = {"it has emptied its diverged log, and waits for the controller to record that",
                             WORK_FOLLOW, RETRY, false},
};

const char *restriction_outage(restriction_set set)
{
    for (enum restriction_id id = 0; id < RESTRICTION_COUNT; id++)
        if (restriction_holds(set, id) && restrictions[id].is_outage)
            return restrictions[id].sentence;
    return NULL;
}
