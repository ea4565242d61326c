// SPDX-License-Identifier: Apache-2.0
// Chooses the segments of a tiered log that need not stay on this disk.
#include "storage/log/log_age.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_impl.h"
#include "storage/log/tier/log_prefix.h"

// When segment `i` becomes too old. The active one is only rolled then.
static time_ms deadline_of(struct partition_log *log, unsigned i, const struct plog_local_retention *rules,
                           struct mutex *lock)
{
    int64_t keep_ms = rules->keep_ms;
    if (keep_ms < 0)
        return INT64_MAX;
    time_ms newest = plog__age_from(log, i, rules->now, log->loaded->segments[i]->created, lock);
    return newest > INT64_MAX - keep_ms ? INT64_MAX : newest + keep_ms;
}

// The rule by which segment `i` has expired; NULL if it has not. `size`: its bytes and those of all later
// ones.
static const char *expired_by(struct partition_log *log, unsigned i, uint64_t size,
                              const struct plog_local_retention *rules, struct mutex *lock)
{
    const struct segment *s = log->loaded->segments[i];
    if (s->base < rules->damaged)
        return "damaged";
    if (s->base < rules->yielded)
        return "room_for_restore";
    if (rules->keep_bytes >= 0 && size - s->size >= (uint64_t)rules->keep_bytes)
        return "local.retention.bytes";
    return rules->now > deadline_of(log, i, rules, lock) ? "local.retention.ms" : NULL;
}

static bool active_has_expired(struct partition_log *log, const struct plog_local_retention *rules)
{
    const struct segment *s = plog__active(log);
    return s && s->size > 0 && expired_by(log, log->loaded->count - 1, s->size, rules, NULL) != NULL;
}

// The end of the oldest closed segments that have expired and lie below `bound`, and the last one's rule.
static struct plog_local_expiry expired_below(struct partition_log *log,
                                              const struct plog_local_retention *rules, log_offset bound,
                                              struct mutex *lock)
{
    const struct log_loaded *l = log->loaded;
    struct plog_local_expiry expiry = {.below = plog_start_offset(log)};
    uint64_t size = log->size;
    for (unsigned i = 0; i + 1 < l->count && l->segments[i + 1]->base <= bound; i++) {
        if (l->segments[i + 1]->base > expiry.below) {
            const char *rule = expired_by(log, i, size, rules, lock);
            if (!rule)
                break;
            expiry.below = l->segments[i + 1]->base;
            expiry.rule = rule;
        }
        size -= l->segments[i]->size;
    }
    return expiry;
}

// Leaves the log idle unless something has expired, even if that may not go yet.
static int examine_idle(struct partition_log *log, const struct plog_local_retention *rules,
                        struct mutex *lock, time_ms *rests_until, struct errmsg *msg)
{
    struct log_loan loan;
    struct partition_log *copy = plog__lend(log, lock, &loan);
    int rc = plog__need(copy, msg);
    bool rests = rc == 0 && copy->loaded->count > 0 && !active_has_expired(copy, rules) &&
                 expired_below(copy, rules, INT64_MAX, NULL).below == plog_start_offset(copy);
    time_ms until =
        rests ? deadline_of(copy, plog__segment_index(copy, plog_start_offset(copy)), rules, NULL) : 0;
    if (plog__give_back(log, &loan) && rests && !plog_is_damaged(log)) {
        plog__rest(log, loan.idle);
        *rests_until = until;
    }
    return rc;
}

int plog_local_expire(struct partition_log *log, const struct plog_local_retention *rules, struct mutex *lock,
                      struct plog_local_expiry *out, struct errmsg *msg)
{
    *out = (struct plog_local_expiry){.below = plog_start_offset(log)};
    bool within_size = rules->keep_bytes < 0 || log->size < (uint64_t)rules->keep_bytes;
    bool is_forced = rules->damaged > 0 || rules->yielded > out->below;
    int rc = plog__need_online(log, msg);
    if (rc || (log->size == 0 && !log->loaded) || (rules->keep_ms < 0 && within_size && !is_forced))
        return rc;
    if (!log->loaded)
        rc = examine_idle(log, rules, lock, &out->rests_until, msg);
    if (rc || !log->loaded || log->loaded->compaction)
        return rc;
    if (active_has_expired(log, rules))
        rc = plog__roll_at_end(log, rules->now, lock, msg);
    if (rc && rc != ERR_NOSPACE) // the closed segments make room
        return rc;
    struct plog_local_expiry expired = expired_below(log, rules, rules->bound, lock);
    out->below = expired.below;
    out->rule = expired.rule;
    out->flushed = plog__is_flushed_below(log, out->below);
    return 0;
}

log_offset plog_segment_base_of(const struct partition_log *log, log_offset offset)
{
    const struct log_loaded *l = log->loaded;
    return l && l->count > 0 ? l->segments[plog__segment_index(log, offset)]->base : 0;
}
