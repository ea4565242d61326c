// SPDX-License-Identifier: Apache-2.0
// The verdict on a log at its load: what its log directory expects, what its files show, and one table.
#ifndef KRAFT_STORAGE_LOG_VERDICT_H
#define KRAFT_STORAGE_LOG_VERDICT_H

#include "storage/log/log.h"

struct log_files;

#define LIST_CRC_UNKNOWN (-1)
#define LIST_CRC_NONE (-2) // the log has one segment, and no `checksums` file yet

enum log_certainty {
    EXPECTED_AT_LEAST,   // a lower bound of the end, as after a power failure
    EXPECTED_AFTER_KILL, // all but the size; a write may have been under way
    EXPECTED_AFTER_STOP, // all
    EXPECTED_NOTHING,    // the log directory had no such partition
};
// A partition's files as the manifest and the checkpoints, also shm_checkpoint.h, describe them.
struct log_expected {
    enum log_certainty certainty;
    leader_epoch last_epoch; // -1 not known
    int64_t list_crc;        // checksum of the `checksums` file
    log_offset first;        // base offset of the first segment; -1 not known
    log_offset end;          // log end offset
    uint64_t size;           // of the segments
};
#define LOG_EXPECTED(how) ((struct log_expected){how, -1, LIST_CRC_UNKNOWN, -1, 0, 0})

// The findings of a load. "The list" is the `checksums` file.
enum log_finding {
    FOUND_BYTES = 1 << 0,           // a segment is not empty
    FOUND_DECLARED = 1 << 1,        // the operator's file LOG_RESTORED_NAME
    FOUND_IN_FRONT = 1 << 2,        // records in front of the expected first segment
    FOUND_OTHER_LIST = 1 << 3,      // a valid list, or segments, that the expected list CRC excludes
    FOUND_MORE = 1 << 4,            // more than the list has; without a list, more bytes than expected
    FOUND_LESS = 1 << 5,            // without a list: fewer bytes than expected, or no epoch file
    FOUND_NO_LIST = 1 << 6,         // the expected list is gone
    FOUND_DELETING = 1 << 7,        // segments were being removed on purpose
    FOUND_LISTED = 1 << 8,          // the list has every segment, with its size
    FOUND_FEWER = 1 << 9,           // segments of the list are gone or empty, and the others are as listed
    FOUND_CUT = 1 << 10,            // recovery has cut bytes off the end
    FOUND_BELOW_START = 1 << 11,    // the log ends below its start,
    FOUND_BELOW_RECOVERY = 1 << 12, // below the checkpointed recovery point,
    FOUND_BELOW_END = 1 << 13,      // or below the expected end
    FOUND_LATER_EPOCH = 1 << 14,    // without a list: epoch file and last batch exceed the expected epoch
    FOUND_OTHER_EPOCH = 1 << 15,    // the batch at the expected end is not known to have the expected epoch
    FOUND_NEW_DAMAGE = 1 << 16,     // damaged ranges (log_damage.h) that were not stored before
};

enum log_verdict { LOG_INTACT, LOG_TORN, LOG_SHORT, LOG_DAMAGED, LOG_COPIED };

// The table, which docs/internals/adoption.md states. `found` is a set of findings.
enum log_verdict log_verdict_of(enum log_certainty certainty, unsigned found);

// The findings of a load that has listed the segments and read `checksums`.
unsigned plog__compare_files(const struct partition_log *log, const struct log_files *files);
// The verdict on a log whose end is known. `found` has the earlier findings of its load, if one is under way.
enum log_verdict plog__verdict(struct partition_log *log, const struct log_expected *e, unsigned found);
// What the next load may expect of the log's files as they are now.
struct log_expected plog__expected(const struct partition_log *log);

#endif
