// SPDX-License-Identifier: Apache-2.0
// A leaky bucket for each kind of line.
#include "core/base/log_throttle.h"

#include <stdio.h>

#include "core/base/hash.h"

#define PRINCIPAL_SHARES 16 // one user's resets do not use up the others' lines
#define RARE_LINES 3        // of a kind's burst

struct allowance {
    uint64_t burst;
    mono_us interval_us; // regains one line; 0: there is no limit
};

static bool is_among(const char *component, const char *const *names)
{
    while (*names && strcmp(*names, component) != 0)
        names++;
    return *names != NULL;
}

static struct allowance allowance_of(const struct log_line *line)
{
    // One event, such as a failover, makes these log a line for each partition, group or transaction.
    static const char *const per_object[] = {"log",   "replica", "cleaner", "controller",
                                             "group", "txn",     "audit",   NULL};
    bool audit = strcmp(line->component, LOG_AUDIT_COMPONENT) == 0;
    if (line->level == LOG_LEVEL_DEBUG || (audit && strcmp(line->message, LOG_OFFSETS_RESET) != 0) ||
        strcmp(line->component, "authorizer") == 0) // which has a limit for each principal
        return (struct allowance){0};
    return is_among(line->component, per_object) ? (struct allowance){5000, 500000}
                                                 : (struct allowance){60, 1000000};
}

static uint64_t hash_of(const struct log_line *line)
{
    uint64_t share = strcmp(line->component, LOG_AUDIT_COMPONENT) == 0 // its first field is the principal
                         ? hash_bytes(line->fields, strcspn(line->fields, " ")) % PRINCIPAL_SHARES
                         : 0;
    return hash_bytes_seeded(line->message, strlen(line->message),
                             hash_pair(line->component, strlen(line->component), share));
}

static struct log_kind *kind_of(struct log_throttle *t, const struct log_line *line, mono_us now)
{
    uint64_t hash = hash_of(line);
    struct log_kind *last = &t->kinds[LOG_THROTTLE_KINDS - 1], *vacant = last;
    for (struct log_kind *k = t->kinds; k < last; k++) {
        if (k->hash == hash)
            return k;
        if (vacant == last && k->regained <= now && k->suppressed == 0)
            vacant = k;
    }
    vacant->hash = hash;
    (void)snprintf(vacant->component, sizeof vacant->component, "%s",
                   vacant == last ? "server" : line->component);
    (void)snprintf(vacant->message, sizeof vacant->message, "%s",
                   vacant == last ? "(various)" : line->message);
    return vacant;
}

bool log_throttle_allow(struct log_throttle *t, const struct log_line *line, mono_us now)
{
    struct allowance a = allowance_of(line);
    if (a.interval_us == 0)
        return true;
    struct log_kind *k = kind_of(t, line, now);
    mono_us regained = (k->regained > now ? k->regained : now) + a.interval_us;
    if (regained - now <= a.burst * a.interval_us) {
        k->regained = regained;
        return true;
    }
    k->suppressed++;
    k->level = line->level;
    return false;
}

bool log_throttle_is_rare(struct log_throttle *t, const struct log_line *line, mono_us now)
{
    struct allowance a = allowance_of(line);
    return a.interval_us > 0 && kind_of(t, line, now)->regained <= now + RARE_LINES * a.interval_us;
}

bool log_throttle_take_report(struct log_throttle *t, struct log_kind *out)
{
    for (struct log_kind *k = t->kinds; k < t->kinds + LOG_THROTTLE_KINDS; k++) {
        if (k->suppressed > 0) {
            *out = *k;
            k->suppressed = 0;
            return true;
        }
    }
    return false;
}
