// SPDX-License-Identifier: Apache-2.0
// The node's log: rate-limited lines that a thread of their own writes to stderr or a file.
#ifndef KRAFT_TOOLS_SERVER_LOG_LINES_H
#define KRAFT_TOOLS_SERVER_LOG_LINES_H

#include <pthread.h>

#include "core/base/log_throttle.h"

struct log_lines {
    struct log_sink sink;     // first member
    const char *path;         // file; NULL: stderr
    int fd;                   // where lines go; the same for the whole run
    bool journal;             // it leads to systemd's journal
    struct log_losses losses; // since the start

    pthread_mutex_t mutex;          // guards the rest; never held during a write
    pthread_cond_t work, written;   // wake the writer; wake those who wait for it
    struct log_throttle throttle;   // decides what is queued
    char *queue;                    // a ring of lines
    size_t head, used, touched;     // its oldest byte; its length; the end of the pages in use
    size_t rare_bytes;              // of rare lines queued since it last had room for all
    uint64_t queued, done;          // lines that were ever put into it, and taken out
    int64_t told, told_audit;       // dropped lines that have been reported
    int64_t telling, telling_audit; // the same once line number `report_line` is written
    uint64_t report_line;           // the latest report of them
    mono_us report_due;             // 0 unless there are losses to report
    mono_us wait_regained;          // when callers may spend their whole allowance on waiting again
    bool stalled;                   // somebody gave up waiting, and the queue has not been empty since
    bool reopen;                    // was requested
};

int log_lines_open(struct log_lines *l, const char *path, bool debug); // 0 or an errno value
void log_lines_reopen(struct log_lines *l); // later lines go to a newly opened file; any thread
void log_lines_flush(struct log_lines *l);  // reports losses and waits for the writer, up to a second

#endif
