// SPDX-License-Identifier: Apache-2.0
// Parses and formats the names of cutoff files.
#include "storage/aside/cutoff.h"

#include <stdio.h>
#include <string.h>

#include "storage/format/text_scan.h"

#define OFFSET_DIGITS 20

const char *aside_reason_name(enum aside_reason reason)
{
    static const char *const names[ASIDE_REASONS] = {
        [ASIDE_REPLACED] = "replaced", [ASIDE_UNCONFIRMED] = "unconfirmed", [ASIDE_COMMITTED] = "committed",
        [ASIDE_RECOVERY] = "recovery", [ASIDE_DAMAGED] = "damaged",         [ASIDE_FOUND] = "found",
        [ASIDE_TAIL] = "tail",         [ASIDE_RECOPIED] = "recopied",       [ASIDE_STRAY] = "stray",
    };
    return names[reason];
}

static bool take_text(const char **at, const char *text)
{
    size_t len = strlen(text);
    if (strncmp(*at, text, len) != 0)
        return false;
    *at += len;
    return true;
}

static bool take_number(const char **at, int64_t *out)
{
    struct slice digits = slice_of(*at, strspn(*at, "0123456789"));
    *at += digits.len;
    return text_number(digits, out);
}

static bool is_recovery_suffix(const char *at)
{
    int64_t copy;
    (void)take_text(&at, "log.");
    return take_text(&at, "cutoff") && (!take_text(&at, ".") || take_number(&at, &copy)) && *at == '\0';
}

static bool take_fork(const char **at, struct cutoff_name *out)
{
    if (out->reason != ASIDE_COMMITTED || **at != '-')
        return true;
    out->reason = ASIDE_TAIL;
    bool has_begin = take_text(at, "-from-");
    if ((has_begin && !take_number(at, &out->begin)) || !take_text(at, "-fork-") ||
        !take_number(at, &out->fork))
        return false;
    out->begin = has_begin ? out->begin : out->fork;
    return true;
}

bool cutoff_name_parse(const char *text, struct cutoff_name *out)
{
    const char *at = text;
    *out = (struct cutoff_name){.reason = ASIDE_RECOVERY, .time = -1};
    if (strlen(text) >= CUTOFF_NAME_BYTES || !take_number(&at, &out->offset) || at - text != OFFSET_DIGITS ||
        !take_text(&at, "."))
        return false;
    for (enum aside_reason reason = 0; reason < ASIDE_REASONS; reason++) {
        bool has_time = aside_reason_is_evictable(reason) || reason == ASIDE_RECOPIED;
        if (has_time && take_text(&at, aside_reason_name(reason))) {
            out->reason = reason;
            return take_text(&at, "-") && take_number(&at, &out->time) && take_fork(&at, out) &&
                   strcmp(at, ".cutoff") == 0;
        }
    }
    if (take_text(&at, "damaged."))
        out->reason = ASIDE_DAMAGED;
    else if (take_text(&at, "found."))
        out->reason = ASIDE_FOUND;
    return is_recovery_suffix(at);
}

void cutoff_name_format(const struct cutoff_name *name, char out[CUTOFF_NAME_BYTES])
{
    if (name->reason == ASIDE_TAIL && name->begin != name->fork)
        (void)snprintf(out, CUTOFF_NAME_BYTES, "%020lld.committed-%lld-from-%lld-fork-%lld.cutoff",
                       (long long)name->offset, (long long)name->time, (long long)name->begin,
                       (long long)name->fork);
    else if (name->reason == ASIDE_TAIL)
        (void)snprintf(out, CUTOFF_NAME_BYTES, "%020lld.committed-%lld-fork-%lld.cutoff",
                       (long long)name->offset, (long long)name->time, (long long)name->fork);
    else
        (void)snprintf(out, CUTOFF_NAME_BYTES, "%020lld.%s-%lld.cutoff", (long long)name->offset,
                       aside_reason_name(name->reason), (long long)name->time);
}
