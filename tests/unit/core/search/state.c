// SPDX-License-Identifier: Apache-2.0
// The first state, and the sets and logs that states are made of.
#include "tests/unit/core/search/state.h"

#include "core/metadata/min_isr.h"

_Static_assert(BROKERS_MAX == 4 && RECORDS_MAX == 2, "set_count and the tables of names depend on both");

struct state state_initial(void)
{
    broker_set replicas = set_of(0) | set_of(1) | (bound.grows ? 0 : set_of(2));
    return (struct state){.metadata = {.leader = 0,
                                       .last_leader = NOBODY,
                                       .replicas = replicas,
                                       .isr = replicas,
                                       .min_isr = bound.by_factor ? MIN_ISR_BY_FACTOR : 2}};
}

broker_set set_of_list(const broker_id *ids, int32_t count)
{
    broker_set set = 0;
    for (int32_t i = 0; i < count; i++)
        set |= set_of(ids[i]);
    return set;
}

int32_t set_to_list(broker_set set, broker_id first, broker_id ids[BROKERS_MAX])
{
    int32_t count = 0;
    for (broker_id i = first; i < first + BROKERS_MAX; i++)
        if (set_has(set, i % BROKERS_MAX))
            ids[count++] = i % BROKERS_MAX;
    return count;
}

const char *set_name(broker_set set)
{
    static const char *const names[] = {
        "{}",  "{0}",    "{1}",    "{0, 1}",    "{2}",    "{0, 2}",    "{1, 2}",    "{0, 1, 2}",
        "{3}", "{0, 3}", "{1, 3}", "{0, 1, 3}", "{2, 3}", "{0, 2, 3}", "{1, 2, 3}", "{0, 1, 2, 3}"};
    return names[set];
}

struct log_copy log_copy_prefix(struct log_copy log, int end)
{
    while (log.end > end)
        log.records[--log.end] = 0;
    return log;
}

int log_copy_common_end(struct log_copy a, struct log_copy b)
{
    int end = 0;
    while (end < a.end && end < b.end && a.records[end] == b.records[end])
        end++;
    return end;
}

unsigned log_copy_records(struct log_copy log)
{
    unsigned records = 0;
    for (int i = 0; i < log.end; i++)
        records |= 1u << log.records[i];
    return records;
}

const char *log_copy_name(struct log_copy log)
{
    static const char *const names[][RECORDS_MAX] = {{"[]", "[]"}, {"[a]", "[b]"}, {"[a b]", "[b a]"}};
    return names[log.end][log.records[0]];
}
