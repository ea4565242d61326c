// SPDX-License-Identifier: Apache-2.0
// The logger names and the filter that applies their levels.
#include "core/base/loggers.h"

#include "core/base/lock_rank.h"

// Names with the same component share a level. A component without a row follows the root.
static const struct {
    const char *name, *component;
} table[] = {
    {"root", ""},
    {"kraft.audit", "audit"},
    {"kraft.authorizer", "authorizer"},
    {"kraft.channel", "channel"},
    {"kraft.cleaner", "cleaner"},
    {"kraft.config", "config"},
    {"kraft.controller", "controller"},
    {"kraft.forward", "forward"},
    {"kraft.group", "group"},
    {"kraft.lifecycle", "lifecycle"},
    {"kraft.log", "log"},
    {"kraft.membership", "membership"},
    {"kraft.metadata", "metadata"},
    {"kraft.net", "net"},
    {"kraft.raft", "raft"},
    {"kraft.replica", "replica"},
    {"kraft.request", "request"},
    {"kraft.server", "server"},
    {"kafka.authorizer.logger", "authorizer"},
    {"kafka.log", "log"},
    {"kafka.network", "net"},
    {"kafka.request.logger", "request"},
    {"kafka.server", "server"},
    {"org.apache.kafka.controller", "controller"},
    {"org.apache.kafka.coordinator.group", "group"},
    {"org.apache.kafka.raft", "raft"},
    {"org.apache.kafka.storage.internals.log.LogCleaner", "cleaner"},
    {"state.change.logger", "replica"},
};
#define COUNT ((int)(sizeof table / sizeof *table))
_Static_assert(COUNT <= LOGGERS_MAX, "every logger has a level");

static const struct {
    const char *name;
    enum log_level passes;
} levels[] = {
    [LOGGER_FATAL] = {"FATAL", LOG_LEVEL_ERROR}, [LOGGER_ERROR] = {"ERROR", LOG_LEVEL_ERROR},
    [LOGGER_WARN] = {"WARN", LOG_LEVEL_WARN},    [LOGGER_INFO] = {"INFO", LOG_LEVEL_INFO},
    [LOGGER_DEBUG] = {"DEBUG", LOG_LEVEL_DEBUG}, [LOGGER_TRACE] = {"TRACE", LOG_LEVEL_DEBUG},
};

static int slot_of(const char *component)
{
    for (int i = 0; i < COUNT; i++)
        if (strcmp(table[i].component, component) == 0)
            return i;
    return LOGGER_ROOT;
}

static int effective(const struct loggers *l, const char *component)
{
    int level = atomic_load(&l->levels[slot_of(component)]);
    return level == LOGGER_UNSET ? atomic_load(&l->levels[LOGGER_ROOT]) : level;
}

static void filter(struct log_sink *sink, const struct log_line *line)
{
    struct loggers *l = (struct loggers *)sink;
    if (line->level <= levels[effective(l, line->component)].passes) {
        l->lines[line->level]++;
        l->output->write(l->output, line);
    }
}

void loggers_init(struct loggers *l, struct log_sink *output)
{
    *l = (struct loggers){.sink.write = filter, .output = output};
    mutex_init(&l->mutex, LOCK_LOGGERS);
    loggers_set(l, LOGGER_ROOT, logger_level_parse(slice_str(log_level_name(atomic_load(&output->level)))));
}

struct loggers *loggers_of(struct log_sink *sink)
{
    return sink && sink->write == filter ? (struct loggers *)sink : NULL;
}

const char *logger_name(int index)
{
    return index < COUNT ? table[index].name : NULL;
}

int logger_find(struct slice name)
{
    for (int i = 0; i < COUNT; i++)
        if (slice_equal_str(name, table[i].name))
            return i;
    return -1;
}

enum logger_level logger_level_parse(struct slice text)
{
    for (enum logger_level level = LOGGER_FATAL; level <= LOGGER_TRACE; level++)
        if (slice_equal_str(text, levels[level].name))
            return level;
    return LOGGER_UNSET;
}

const char *loggers_get(const struct loggers *l, int index)
{
    return levels[effective(l, table[index].component)].name;
}

void loggers_set(struct loggers *l, int index, enum logger_level level)
{
    int highest = LOGGER_FATAL;
    mutex_lock(&l->mutex);
    atomic_store(&l->levels[slot_of(table[index].component)], level);
    for (int i = 0; i < COUNT; i++)
        if (atomic_load(&l->levels[i]) > highest)
            highest = atomic_load(&l->levels[i]);
    atomic_store(&l->sink.level, levels[highest].passes); // lines that no logger wants are never formatted
    mutex_unlock(&l->mutex);
}
