// SPDX-License-Identifier: Apache-2.0
// What is known about the records that a replica's log has lost at its end.
//
// Files, metadata and requests carry a loss as one number, the *former end*. Only this file knows its special
// values:
//
//   kind                 number
//   LOG_LOSS_NONE        0
//   LOG_LOSS_POSSIBLE    the log's present end, or 1 if the log is empty
//   LOG_LOSS_SHORTENED   where the log ended
//   LOG_LOSS_WHOLE       INT64_MAX
#ifndef KRAFT_BASE_LOG_LOSS_H
#define KRAFT_BASE_LOG_LOSS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/types.h"

enum log_loss_kind {
    LOG_LOSS_NONE,      // nothing says that the log was ever longer
    LOG_LOSS_POSSIBLE,  // no record is known to be missing, but a crash may have taken some
    LOG_LOSS_SHORTENED, // the log reached `former_end`, and was cut or is about to be
    LOG_LOSS_WHOLE,     // the log is gone, and it may have ended anywhere
};

// All zero is no loss.
struct log_loss {
    enum log_loss_kind kind;
    log_offset former_end; // 0 for LOG_LOSS_NONE and LOG_LOSS_WHOLE, else above 0
};

static inline struct log_loss log_loss_none(void)
{
    return (struct log_loss){LOG_LOSS_NONE, 0};
}

static inline struct log_loss log_loss_whole(void)
{
    return (struct log_loss){LOG_LOSS_WHOLE, 0};
}

// A log that was empty has lost nothing.
static inline struct log_loss log_loss_shortened(log_offset former_end)
{
    return former_end > 0 ? (struct log_loss){LOG_LOSS_SHORTENED, former_end} : log_loss_none();
}

static inline struct log_loss log_loss_possible(log_offset present_end)
{
    return (struct log_loss){LOG_LOSS_POSSIBLE, present_end > 0 ? present_end : 1};
}

static inline log_offset log_loss_encode(struct log_loss loss)
{
    return loss.kind == LOG_LOSS_WHOLE ? INT64_MAX : loss.former_end;
}

// The number alone does not tell a possible loss from a shortened log (see kept_log_classify_loss).
static inline struct log_loss log_loss_decode(log_offset number)
{
    return number == INT64_MAX ? log_loss_whole() : log_loss_shortened(number);
}

// Whether a log that ends at `end` may still lack some of the lost records.
static inline bool log_loss_reaches_beyond(struct log_loss loss, log_offset end)
{
    return log_loss_encode(loss) > end;
}

static inline bool log_loss_is_wider(struct log_loss a, struct log_loss b)
{
    return log_loss_encode(a) > log_loss_encode(b);
}

// Two losses of one log.
static inline struct log_loss log_loss_merge(struct log_loss a, struct log_loss b)
{
    return log_loss_is_wider(b, a) ? b : a;
}

#endif
