// SPDX-License-Identifier: Apache-2.0
// Limits how often each kind of log line is written, so that no caller has to.
//
// A kind is a component and a message. It may use up a burst at once, and regains it at a steady rate. Debug
// lines and audit lines pass, except for offset resets, which any consumer can cause.
#ifndef KRAFT_BASE_LOG_THROTTLE_H
#define KRAFT_BASE_LOG_THROTTLE_H

#include "core/base/logline.h"

#define LOG_THROTTLE_KINDS 128 // limited at one time; further kinds share the last slot
#define LOG_AUDIT_COMPONENT "audit"
#define LOG_OFFSETS_RESET "offsets reset"

struct log_kind {
    uint64_t hash;        // of its component and message
    mono_us regained;     // when it has its whole burst again; the slot is free after that
    uint64_t suppressed;  // lines since the last report
    enum log_level level; // of the latest one
    char component[16];   // cut to fit
    char message[76];     // the same
};

// Zero it before first use. Not thread-safe.
struct log_throttle {
    struct log_kind kinds[LOG_THROTTLE_KINDS];
};

// Lines that never reached the log. Any thread.
struct log_losses {
    _Atomic int64_t suppressed;    // by the throttle
    _Atomic int64_t dropped;       // because the log was blocked or failed, without audit lines
    _Atomic int64_t dropped_audit; // those
};

bool log_throttle_allow(struct log_throttle *t, const struct log_line *line, mono_us now);
// For a line that was allowed: whether few of its kind came shortly before it.
bool log_throttle_is_rare(struct log_throttle *t, const struct log_line *line, mono_us now);
// Copies a kind that has suppressed lines, and resets its count. False if there is none.
bool log_throttle_take_report(struct log_throttle *t, struct log_kind *out);

#endif
