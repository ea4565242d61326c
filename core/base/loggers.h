// SPDX-License-Identifier: Apache-2.0
// A log sink with a level per component, which Kafka's broker logger configs read and change at run time.
#ifndef KRAFT_BASE_LOGGERS_H
#define KRAFT_BASE_LOGGERS_H

#include "core/base/logline.h"
#include "core/base/mutex.h"
#include "core/base/slice.h"

#define LOGGERS_MAX 48 // room for the table in loggers.c
#define LOGGER_ROOT 0  // index of the logger whose level the others inherit

// Log4j's levels. Kraft treats FATAL as ERROR and TRACE as DEBUG.
enum logger_level {
    LOGGER_UNSET,
    LOGGER_FATAL,
    LOGGER_ERROR,
    LOGGER_WARN,
    LOGGER_INFO,
    LOGGER_DEBUG,
    LOGGER_TRACE
};

struct loggers {
    struct log_sink sink;                       // what the node logs to; must come first
    struct log_sink *output;                    // receives the lines that pass
    struct mutex mutex;                         // serializes changes
    _Atomic int levels[LOGGERS_MAX];            // enum logger_level
    _Atomic int64_t lines[LOG_LEVEL_DEBUG + 1]; // written so far
};

void loggers_init(struct loggers *l, struct log_sink *output); // the root starts at the output's level
struct loggers *loggers_of(struct log_sink *sink);             // NULL for any other kind of sink

// Any thread.
const char *logger_name(int index);                                      // NULL after the last
int logger_find(struct slice name);                                      // -1 if unknown
enum logger_level logger_level_parse(struct slice text);                 // LOGGER_UNSET if unknown
const char *loggers_get(const struct loggers *l, int index);             // the effective level's name
void loggers_set(struct loggers *l, int index, enum logger_level level); // the root cannot be unset

#endif
