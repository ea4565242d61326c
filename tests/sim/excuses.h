// SPDX-License-Identifier: Apache-2.0
// The limits of Kraft that a checker may accept, and the count of what a run has checked.
//
// A checker that finds a fault either fails, or names an excuse in whose scope the fault lies. The table in
// check/excuses.c describes each one, and names the row of docs/reference/data-loss.md that tells users of
// it.
#ifndef KRAFT_SIM_EXCUSES_H
#define KRAFT_SIM_EXCUSES_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct sim;

enum excuse {
    EXCUSE_NONE,
    // records
    EXCUSE_ONLY_REPLICA_UNSYNCED,
    EXCUSE_ONLY_DISK_LOST,
    EXCUSE_ONLY_DISK_ROTS,
    EXCUSE_LOOKS_UNFINISHED,
    EXCUSE_ACKS_1,
    EXCUSE_REPLICAS_UNSYNCED,
    EXCUSE_LEADER_LACKS,
    EXCUSE_UNCLEAN_ASKED,
    EXCUSE_NO_ROOM_TO_SET_ASIDE,
    EXCUSE_FLIPPED_EPOCH,
    EXCUSE_FOREIGN_BLOCK,
    EXCUSE_DELETION_UNDONE,
    EXCUSE_UNDECLARED_COPY,
    // undos
    EXCUSE_KEPT_COPIES_LOST,
    EXCUSE_LATE_EVENT,
    EXCUSE_TWO_ENTRIES,
    EXCUSE_UNDO_MEETS_LOSS,
    EXCUSE_NOTHING_TO_KEEP,
    EXCUSE_ENTRY_ENDS_EARLY,
    // metadata
    EXCUSE_VOTER_DISK,
    EXCUSE_QUORUM_FORGOT,
    EXCUSE_ONLY_EDITED_FILES,
    // what follows from lost records
    EXCUSE_TORN_TRANSACTION,
    EXCUSE_GROUP_FORGETS,
    EXCUSE_SHARE_GROUP_FORGETS,
    EXCUSE_SHARE_STATE_LOST,
    EXCUSE_SHARE_OFFSETS_REUSED,
    EXCUSE_SEQUENCE_LOST,
    // mirrors
    EXCUSE_FORCED_PROMOTION,
    EXCUSE_UNFENCED_PROMOTION,
    EXCUSE_DRILL,
    EXCUSE_COPY_STOPPED,
    EXCUSE_SITES_DIFFER,
    EXCUSE_TRIM_BEFORE_REFETCH,
    EXCUSE_TAIL_LOST,
    EXCUSE_OUTDATED_FORK,
    EXCUSE_RETRY_ACROSS_SWITCH,
    EXCUSE_RETRY_AFTER_TRIM,
    EXCUSE_GROUP_AT_CUT,
    EXCUSE_SHARE_START_ONLY,
    EXCUSE_MEMBERS_ON_STANDBY,
    EXCUSE_SHARED_PRODUCER_ID,
    // alarms
    EXCUSE_UNLISTED_LOSS,
    EXCUSE_FALSE_ALARM,
    EXCUSE_FALSE_ADOPTION,
    EXCUSE_CHANGING_LEADERS,
    // stalls and errors
    EXCUSE_AFTERMATH,
    EXCUSE_RELAPSE,
    EXCUSE_HUNG_LISTENER,
    EXCUSE_BLOCKED_BROKER,
    EXCUSE_ONLY_BROKER,
    EXCUSE_ELR_OFF,
    EXCUSE_TRIM_TAKEN_BACK,
    EXCUSE_OVERLOAD,
    EXCUSE_NOT_YET_DEMOTED,
    EXCUSE_SMALL_SHARE,
    EXCUSE_SECOND_LOG,
    EXCUSE_SESSION_RENEWED,
    EXCUSE_DISK_STOPS_NODE,
    EXCUSE_DAMAGE_IS_READ,
    EXCUSE_FENCED_EARLY,
    EXCUSE_UNTAGGED_IDS,
    EXCUSES,
};

struct excuse_row {
    const char *name;
    const char *cause;
    const char *scope;
    const char *ends;
    const char *row; // how its row in docs/reference/data-loss.md begins
    bool is_loss;    // of committed data by faults; a plan that keeps the promises never has it
};
extern const struct excuse_row excuse_table[EXCUSES];

enum sim_subject {
    SUBJECT_RECORDS, // acknowledged, and not deleted on request
    SUBJECT_TRANSACTIONS,
    SUBJECT_COMMITS, // acknowledged commits of a group's offsets
    SUBJECT_SHARE_RECORDS,
    SUBJECT_UNDOS, // of deletions, trims and retentions
    SUBJECTS,
};

struct sim_tally {
    // How many lay in the scope of each excuse, whether it was needed or not. EXCUSE_NONE: checked in full.
    int64_t covered[EXCUSES][SUBJECTS];
    int64_t runs[EXCUSES]; // in which it covered something or spared a checker a failure
    // Summed over the partitions, while clients work: all the time, that in which the faults let them serve,
    // and that in which they had to.
    int64_t partition_ms, able_ms, demanded_ms;
};

bool sim_excuse_is_allowed(const struct sim *s, enum excuse excuse); // by the plan; never EXCUSE_NONE
// The same for a fault that a checker has found in the excuse's scope. It notes the use.
bool sim_excused(struct sim *s, enum excuse excuse);
void sim_count(struct sim *s, enum sim_subject subject, enum excuse excuse, int64_t count);

void sim_tally_add(struct sim_tally *sum, const struct sim_tally *part);
bool sim_tally_excuses_data(const struct sim_tally *t);
void sim_tally_print(const struct sim_tally *t, FILE *to);
void excuse_table_print(FILE *to);

#endif
