// SPDX-License-Identifier: Apache-2.0
// Loads an idle log without its owner's lock, so that requests which need only its offsets do not wait for
// the disk.
#ifndef KRAFT_STORAGE_LOG_LOAN_H
#define KRAFT_STORAGE_LOG_LOAN_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

// What a load changes in the state of an idle log, for putting it back.
struct plog_idle {
    leader_epoch epoch_due;
    bool changed;
};

// Like plog_load, but releases `lock` meanwhile. The caller also holds a lock that excludes other loans and
// keeps the log from being closed, moved or deleted. A thread that needs the loaded log under `lock` waits
// for the result.
int plog_load_unlocking(struct partition_log *log, struct mutex *lock, struct errmsg *msg);

#endif
