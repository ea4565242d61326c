// SPDX-License-Identifier: Apache-2.0
// The logs of a directory that have lost committed records, kept on disk until the controller knows.
//
// The checkpoints are the evidence of a loss, and the next ones are written from the logs as they are now. So
// the losses go to a file of their own first. Any thread.
#ifndef KRAFT_STORAGE_LOG_DIR_LOSSES_H
#define KRAFT_STORAGE_LOG_DIR_LOSSES_H

#include "core/base/log_loss.h"
#include "storage/dir/log_dir.h"

#define LOG_DIR_LOSSES_NAME ".kraft-lost-logs"

// Notes the logs that are missing, or end below their recovery point or high watermark. Call it once, when
// all logs are open. Slow.
void log_dir_find_losses(struct log_dir *d);
struct log_loss log_dir_loss(struct log_dir *d, const char *topic, partition_id partition);
// Whether the directory was found empty, so that any log that belongs in it is lost.
bool log_dir_is_blank(struct log_dir *d);

// These four reach the disk with the next checkpoint or log_dir_save_losses.
void log_dir_note_loss(struct log_dir *d, const char *topic, partition_id partition, struct log_loss loss);
void log_dir_lower_loss(struct log_dir *d, const char *topic, partition_id partition, log_offset former_end);
void log_dir_clear_loss(struct log_dir *d, const char *topic, partition_id partition);
// The metadata is known: forgets the blank state and the losses that log_dir_note_loss has not confirmed.
void log_dir_settle_losses(struct log_dir *d);
// Writes the changes, with checkpoints that no longer show a cleared loss. Slow.
int log_dir_save_losses(struct log_dir *d, struct errmsg *msg);
// Writes only the file of losses, if it has changed. After a failure the next checkpoint does. Slow.
void log_dir_write_losses(struct log_dir *d);
bool log_dir__has_losses(struct log_dir *d); // stored ones count too

// The file also holds other offsets that must outlive a crash, under keys that no topic can have. An entry
// only rises, is 0 if it is missing, and is removed with log_dir_clear_loss.
log_offset log_dir_loss_entry(struct log_dir *d, const char *key, partition_id partition);
void log_dir_raise_loss_entry(struct log_dir *d, const char *key, partition_id partition, log_offset offset);

// Bounds of the whole batches that a start sets aside. Only the metadata tells whether they are a loss.
#define LOG_CUT_END "cut-to"                  // of those behind a torn or corrupt one
#define LOG_UNREPLAYED_FROM "unreplayed-from" // of those in the journal that do not continue the log
#define LOG_UNREPLAYED_END "unreplayed-to"
// Raises a bound on the disk, where it stays until log_dir_settle_losses. Slow.
void log_dir_store_cut(const struct partition_log *log, const char *bound, log_offset offset);
log_offset log_dir_cut(const struct partition_log *log, const char *bound); // 0 none

#endif
