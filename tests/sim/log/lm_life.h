// SPDX-License-Identifier: Apache-2.0
// Two logs in a log directory on the faulty disk, with their books: operations, stops, checks.
#ifndef KRAFT_TESTS_SIM_LOG_LIFE_H
#define KRAFT_TESTS_SIM_LOG_LIFE_H

#include "storage/layout.h"
#include "storage/dir/log_dir.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/sim/log/lm_book.h"

#define LM_LOGS 2              // partitions of one topic
#define LM_ERR_END ERR_NOSPACE // of calls behind the end of a process: a sync that fails so loses nothing
#define LM_FILES_MAX 8u        // descriptors of the file cache

enum lm_stop {
    LM_STOP_CLEAN,
    LM_STOP_CLEAN_THEN_CRASH, // the machine stops behind a clean stop
    LM_STOP_KILL,             // the process dies
    LM_STOP_CRASH,            // the machine stops
    LM_STOP_CRASH_HARD,       // and nothing that was not synced is left
    LM_STOPS,
};

// How a life is drawn; weights of the operations.
struct lm_habits {
    unsigned append, flush, truncate, empty, start, retain, roll, checkpoint, watermark, config, expire,
        assign, look, stop, clock, remove;
    bool faults;     // calls of the disk fail now and then
    bool crashes;    // stops of the machine
    bool full;       // the disk fills up
    bool flush_each; // flush.messages=1: what is acknowledged is on disk
    bool compressed, large;
    bool old_markers; // transactions are ended from producer epochs that are over, too
    bool journal;     // most flushes are syncs through the journal
    bool cut_in;      // truncations, rolls and the end of the process fall into flushes, too
};

// What a stop was made to leave.
struct lm_injury {
    int kind, log;                // log -1: nothing
    char path[LAYOUT_PATH_BYTES]; // file
    uint64_t pos;                 // first bad byte
    uint8_t bytes[600];           // what is there, where it is behind the end
    size_t len;
    log_offset segment, end; // segment; where the log must end
    unsigned later;          // segments behind it
};

struct lm_life {
    struct lm_run *run;
    struct lm_habits habits;
    struct vfs_faulty *disk;
    struct file_cache *files; // NULL while stopped
    struct log_dir *dir;      // NULL while stopped
    struct log_config config; // of both logs
    struct partition_log *logs[LM_LOGS];
    struct lm_book books[LM_LOGS];
    time_ms now;
    broker_epoch broker_epoch;      // of the last clean stop
    int clean;                      // must the next start be a clean one: 1 yes, 0 no, -1 either
    bool fatal;                     // the armed fault is the end of the process
    uint64_t failed_before;         // failed calls when it was armed
    int listing;                    // for note_files
    bool started;                   // the directory was made; a death within that may cost it its name
    uint64_t lost_before;           // files that failed syncs had taken from when this process started
    bool limited;                   // the disk may be full
    log_offset bases[LM_LOGS][256]; // segments, as the last process had them
    unsigned bases_count[LM_LOGS];
    log_offset recovered[LM_LOGS][256]; // segments that the last recovery left, until the first append
    unsigned recovered_count[LM_LOGS];
    struct lm_injury injury;
    uint8_t topic[LM_LOGS]; // which topic of this name the log is of: each deletion begins another
    bool deleting[LM_LOGS]; // a deletion failed: it may be done
    bool start_failed;      // the last start was done again
    struct lm_batch **all;  // every batch ever made
    unsigned all_count, all_cap;
    log_offset intact[LM_LOGS]; // a start must refuse a log that has lost anything below; 0: not told
    uint64_t turn;              // the one call that fails; 0: chance decides
    int turn_err;
};

void lm_life_init(struct lm_life *f, struct lm_run *run);
void lm_life_draw(struct lm_life *f);  // habits and configuration from the seed
void lm_life_fini(struct lm_life *f);  // checks that all memory and descriptors came back
void lm_life_start(struct lm_life *f); // opens directory and logs the first time
void lm_life_step(struct lm_life *f);  // one operation, and what its failure asks for
void lm_life_check(struct lm_life *f); // everything
void lm_life_note_faults(struct lm_life *f);

// ---- operations (lm_ops.c); each answers as the log did
int lm_op_append(struct lm_life *f, int k, struct errmsg *msg);
void lm_op_refused(struct lm_life *f, int k); // offline: an append must be answered so
int lm_op_flush(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_truncate(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_empty(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_start(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_retain(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_roll(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_checkpoint(struct lm_life *f, struct errmsg *msg);
int lm_op_watermark(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_config(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_expire(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_assign(struct lm_life *f, int k, struct errmsg *msg);
int lm_op_delete(struct lm_life *f, int k, struct errmsg *msg);

struct lm_batch *lm_batch_make(struct lm_life *f, const struct lm_batch *like, bool large);

// ---- stops (lm_stop.c)
void lm_life_stop(struct lm_life *f, enum lm_stop how);
void lm_life_drop(struct lm_life *f);        // gives all back as a crash does
void lm_book_anew(struct lm_life *f, int k); // the log was deleted
int lm_create_log(struct lm_life *f, int k, struct errmsg *msg);
void lm_life_leave(struct lm_life *f, bool crash); // a clean stop; it must work
int lm_life_enter(struct lm_life *f, struct plog_recovery report[LM_LOGS], struct errmsg *msg); // one try
void lm_adopt_producers(struct lm_life *f, int k, bool unclean);

// Which producer is not as the log says it; -1 none. The log may remember fewer batches of one.
int lm_first_mismatch(struct producer_states *all, const struct lm_producer *p);

// ---- the disk (lm_disk.c)
void lm_check_flushed(struct lm_life *f, int k);   // all was flushed, and no sync has failed
void lm_check_recovered(struct lm_life *f, int k); // an append has succeeded
void lm_note_segments(struct lm_life *f, int k);   // an operation may have added or removed some
void lm_check_closed(struct lm_life *f, int k);    // after a clean stop
void lm_check_deleted(struct lm_life *f, int k);

// ---- damage (lm_damage.c)
void lm_injure(struct lm_life *f);
void lm_check_injury(struct lm_life *f, const struct plog_recovery *report);

// ---- checks (lm_check.c)
void lm_check_offsets(struct lm_life *f, int k); // cheap ones
void lm_check_log(struct lm_life *f, int k);     // every batch, epochs, producers, transactions
void lm_look(struct lm_life *f, int k);          // a few questions at random
unsigned lm_bases(struct lm_life *f, int k, log_offset *bases, unsigned max);
bool lm_ends(struct lm_life *f);    // the call at which the process ends was reached
bool lm_excused(struct lm_life *f); // a call may fail: a fault is armed or the disk is full

#endif
