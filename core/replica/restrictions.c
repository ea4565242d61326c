// SPDX-License-Identifier: Apache-2.0
// The table of restrictions.
#include "core/replica/restrictions.h"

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
    [RESTRICTION_RESTORED] = {"its log was restored, and the controller has not answered", ALL_BUT_LOAD,
                              RETRY, OUTAGE},
    [RESTRICTION_LOW_EPOCH] =
        {"its log has higher leader epochs, and only a controller of Kraft 0.4 or later raises them", APPEND,
         RETRY, OUTAGE},
    // A consumer that checked its position in the new epoch before the cut would never learn of the cut.
    [RESTRICTION_CUTTING] = {"its mirror has yet to cut its log, and is paused or retrying", READ, RETRY,
                             OUTAGE},
    [RESTRICTION_TIER_RESYNC] = {"it waits for the object store", ALL_BUT_LOAD, RETRY, OUTAGE},
    [RESTRICTION_UNLOADABLE] = {"its log cannot be loaded", APPEND | READ, KE_KAFKA_STORAGE_ERROR, OUTAGE},
    // The discard of a drill takes the newest records back.
    [RESTRICTION_DRILL] = {"it is promoted for a drill", WORK_MIRROR | WORK_TRIM | WORK_CLEAN,
                           KE_POLICY_VIOLATION, false},
    [RESTRICTION_MIRROR_COPY] = {"it is a mirror's read-only copy", WORK_MARK | WORK_PRODUCE | WORK_TRIM,
                                 KE_POLICY_VIOLATION, false},
    [RESTRICTION_DEMOTED] = {"it is read-only until the other cluster is promoted", WORK_PRODUCE | WORK_TRIM,
                             KE_POLICY_VIOLATION, false},
    [RESTRICTION_FORK_UNWRITTEN] = {"it is promoted, but has yet to end the transactions of the copy",
                                    WORK_MARK | WORK_PRODUCE | WORK_TRIM, RETRY, OUTAGE},
    // Only the start of the fork's epoch tells where an unstored fork is, and it rises with the log start.
    [RESTRICTION_FORK_UNSTORED] = {"it is promoted, and the metadata does not say yet at which offset",
                                   WORK_TRIM | WORK_CLEAN, RETRY, false},
    // The discard will set that tail aside, and nothing could tell the drill's records from it.
    [RESTRICTION_DRILL_TAIL] = {"it is in a drill, and has the tail of a failback", WORK_PRODUCE,
                                KE_POLICY_VIOLATION, false},
    [RESTRICTION_CUT_DUE] = {"its log ends in records that a mirror is to cut off", WORK_CLEAN, RETRY, false},
    [RESTRICTION_UNSETTLED] =
        {"its log was restored or gives way to a restored one, and no hold covers it yet", WORK_CLEAN, RETRY,
         false},
    // Its log may end long before the acknowledged records, and it would tell a reader so.
    [RESTRICTION_OUT_OF_SYNC] = {"it is not in the ISR", READ, RETRY, false},
    [RESTRICTION_DIVERGED] = {"it follows a restored leader, and has yet to copy that log whole", READ, RETRY,
                              false},
    [RESTRICTION_FOREIGN] = {"it has diverged, and its log is no earlier state of the leader's", WORK_REPAIR,
                             RETRY, false},
    [RESTRICTION_EMPTIED] = {"it has set its diverged log aside, and the controller has yet to store that",
                             WORK_FOLLOW, RETRY, false},
};

const char *restriction_outage(restriction_set set)
{
    for (enum restriction_id id = 0; id < RESTRICTION_COUNT; id++)
        if (restriction_holds(set, id) && restrictions[id].is_outage)
            return restrictions[id].sentence;
    return NULL;
}
