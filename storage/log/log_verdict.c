// SPDX-License-Identifier: Apache-2.0
// Compares a log's files with what is expected of them, and looks the findings up in the table of verdicts.
#include "storage/log/log_verdict.h"

#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"

#define KILL (1U << EXPECTED_AFTER_KILL)
#define STOP (1U << EXPECTED_AFTER_STOP)
#define NOTHING (1U << EXPECTED_NOTHING)
#define ANY (~0U)

// The first rule that fits decides. Damage only takes away, so a copy needs a finding that the broker cannot
// have left. Any other log keeps its files, and what it lacks is reported.
static const struct rule {
    enum log_verdict verdict;
    unsigned certainties;   // a set
    unsigned with, without; // the findings that must all be there, and those of which none may
} rules[] = {
    {LOG_COPIED, ANY, FOUND_DECLARED, 0},
    {LOG_COPIED, NOTHING, FOUND_BYTES, 0},
    {LOG_COPIED, KILL | STOP, FOUND_IN_FRONT, 0},
    {LOG_COPIED, KILL | STOP, FOUND_OTHER_LIST, 0},
    {LOG_COPIED, KILL, FOUND_NO_LIST, FOUND_DELETING}, // on a full disk, a load removes an outdated list
    {LOG_COPIED, STOP, FOUND_NO_LIST | FOUND_LESS, 0},
    {LOG_COPIED, STOP, FOUND_MORE, 0},
    {LOG_COPIED, STOP, FOUND_LATER_EPOCH, 0},
    {LOG_COPIED, KILL | STOP, FOUND_BYTES | FOUND_BELOW_START | FOUND_BELOW_END, FOUND_CUT | FOUND_FEWER},
    {LOG_COPIED, ANY, FOUND_LISTED | FOUND_BELOW_START | FOUND_BELOW_RECOVERY, FOUND_CUT | FOUND_FEWER},
    {LOG_SHORT, ANY, FOUND_BELOW_END, 0},
    {LOG_DAMAGED, ANY, FOUND_NEW_DAMAGE, 0},
    {LOG_DAMAGED, KILL, FOUND_OTHER_EPOCH, 0},
    {LOG_TORN, ANY, FOUND_CUT, 0},
};

enum log_verdict log_verdict_of(enum log_certainty certainty, unsigned found)
{
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if ((r->certainties >> certainty & 1) && (found & (r->with | r->without)) == r->with)
            return r->verdict;
    return LOG_INTACT;
}

static unsigned when(bool holds, unsigned findings)
{
    return holds ? findings : 0;
}

// The manifests of older releases have no list CRC, and the log end takes its place.
static unsigned compare_with_list(const struct log_loaded *l, const struct log_expected *e)
{
    const struct checksums *list = &l->checksums.recorded;
    bool is_other = e->list_crc != LIST_CRC_UNKNOWN
                        ? l->checksums.written != e->list_crc
                        : list->count > 0 && list->segments[list->count - 1].end != e->end;
    unsigned found = when(is_other, FOUND_OTHER_LIST), whole = 0, empty = 0;
    for (unsigned i = 0; i < l->count; i++) {
        const struct segment *s = l->segments[i];
        const struct checksums_segment *line = checksums_find(list, s->base);
        found |= when(!line || (i + 1 == l->count && s->size > line->size), FOUND_MORE);
        if (line && line->size == s->size)
            whole++;
        else
            empty += s->size == 0;
    }
    return found | when(whole == l->count, FOUND_LISTED) |
           when(whole + empty == l->count && whole < list->count, FOUND_FEWER);
}

unsigned plog__compare_files(const struct partition_log *log, const struct log_files *files)
{
    const struct log_loaded *l = log->loaded;
    const struct log_expected *e = &log->expected;
    if (log->no_producers || log->size == 0)
        return 0;
    const struct segment *first = l->segments[0];
    unsigned found = FOUND_BYTES |
                     when(files->has_restored && log->adoption.kind != PLOG_COPIED_IN, FOUND_DECLARED) |
                     when(first->base < e->first && first->size > 0, FOUND_IN_FRONT) |
                     when(files->retired >= 0, FOUND_DELETING);
    if (l->checksums.found)
        return found | compare_with_list(l, e);
    return found |
           when(e->list_crc == LIST_CRC_NONE && (l->count > 1 || first->base != e->first), FOUND_OTHER_LIST) |
           when(e->list_crc >= 0 && l->checksums.written == CHECKSUM_UNKNOWN, FOUND_NO_LIST) |
           when(log->size > e->size, FOUND_MORE) |
           when(log->size < e->size || !files->has_epochs, FOUND_LESS);
}

// Damage cannot raise an epoch both in its file and in the batches.
static bool has_later_epoch(struct partition_log *log, const struct log_expected *e, log_offset end)
{
    const struct log_loaded *l = log->loaded;
    leader_epoch last = epoch_cache_at(&l->epochs, end - 1);
    return e->certainty == EXPECTED_AFTER_STOP && e->list_crc >= 0 && !l->checksums.found &&
           last > e->last_epoch && last <= l->filed_epoch && plog__epoch_before(log, end) == last;
}

// Two logs of one topic that have the same leader epoch at an offset have the same records up to it.
static bool has_other_epoch(const struct partition_log *log, const struct log_expected *e, log_offset end)
{
    if (e->end <= plog_start_offset(log) || e->end <= plog_epoch_limit(log))
        return false;
    if (e->last_epoch < 0 || !log->loaded)
        return end != e->end;
    return epoch_cache_at(&log->loaded->epochs, e->end - 1) != e->last_epoch;
}

// Damage may wait long for its repair, and for ever without a second replica. If it counted at each start,
// every kill would put all logs of the disk in doubt. So only damage that the last process did not know
// counts.
static bool has_new_damage(const struct partition_log *log)
{
    return plog_is_damaged(log) && (!log->loaded || log->loaded->has_new_damage);
}

enum log_verdict plog__verdict(struct partition_log *log, const struct log_expected *e, unsigned found)
{
    log_offset end = plog_end_offset(log);
    if (end < plog_start_offset(log))
        found |= FOUND_BELOW_START;
    else if ((found & FOUND_BYTES) && has_later_epoch(log, e, end))
        found |= FOUND_LATER_EPOCH;
    found |= when(end < plog__load(&log->recovery_on_disk), FOUND_BELOW_RECOVERY) |
             when(end < e->end, FOUND_BELOW_END) | when(has_other_epoch(log, e, end), FOUND_OTHER_EPOCH) |
             when(has_new_damage(log), FOUND_NEW_DAMAGE);
    return log_verdict_of(e->certainty, found);
}

struct log_expected plog__expected(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    if (!l)
        return log->expected;
    return (struct log_expected){.certainty = EXPECTED_AFTER_STOP,
                                 .last_epoch = epoch_cache_last(&l->epochs),
                                 .list_crc = l->checksums.written,
                                 .first = l->count ? l->segments[0]->base : -1,
                                 .end = plog_end_offset(log),
                                 .size = log->size};
}
