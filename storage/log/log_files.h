// SPDX-License-Identifier: Apache-2.0
// What lies in a partition's directory, after unfinished work of an earlier life was undone or finished.
#ifndef KRAFT_STORAGE_LOG_FILES_H
#define KRAFT_STORAGE_LOG_FILES_H

#include "core/base/err.h"
#include "storage/layout.h"
#include "storage/vfs.h"

#define LOG_GAP_LIMIT_NAME "gap-limit"     // see log_gaps.c
#define LOG_DAMAGE_NAME "damaged-ranges"   // see log_damaged_ranges_file.c
#define LOG_EPOCH_LIMIT_NAME "epoch-limit" // see log_epochs.c
// Says that segments were being removed on purpose, from the moment a load clears their traces away until it
// has rewritten the `checksums` file. Empty.
#define LOG_UNSETTLED_NAME "checksums-outdated"
#define LOG_RESTORED_NAME "restored"          // the operator says that the directory is a copy
#define LOG_UNREPORTED_NAME "copy-unreported" // see log_unreported.h

struct log_file_set {
    log_offset base;        // of the segment
    bool has[LAYOUT_KINDS]; // which of its files are there (snapshots stand apart)
};
struct log_deleted_file {
    log_offset base;
    uint64_t size;
};
struct log_files {
    struct log_file_set *sets; // segments with a .log, by base
    unsigned sets_count;
    log_offset *snapshots; // producer snapshots, rising
    unsigned snapshots_count;
    struct log_deleted_file *deleted; // the .log.deleted files that were found
    unsigned deleted_count;
    bool changed;         // something was removed or renamed: the directory is not synced
    bool has_gap_limit;   // there is a LOG_GAP_LIMIT_NAME
    bool has_epoch_limit; // there is a LOG_EPOCH_LIMIT_NAME
    bool has_epochs;      // there is an EPOCH_CACHE_NAME
    bool has_restored;    // there is a LOG_RESTORED_NAME
    bool has_unreported;  // there is a LOG_UNREPORTED_NAME
    bool has_damage;      // there is a LOG_DAMAGE_NAME
    log_offset retired;   // highest segment that retention or compaction was just removing; -1 none,
                          // INT64_MAX any. If there is one, the caller removes LOG_UNSETTLED_NAME in the end
    log_offset orphan;    // lowest segment of which only indexes were left; INT64_MAX none
};

// Lists `dir`; removes .deleted, .cleaned and .tmp files, finishes a complete swap or drops an incomplete one
// (a .cleaned that is left says so), removes index files without a log. ERR_NOTFOUND: there is no such
// directory.
int log_files_list(struct vfs *fs, const char *dir, struct log_files *out, struct errmsg *msg);
void log_files_fini(struct log_files *f);

#endif
