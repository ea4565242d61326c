// SPDX-License-Identifier: Apache-2.0
// The token bucket of a replication throttle, and lists of throttled replicas.
#include "core/server/scheduler/throttle.h"

#include <stdlib.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/check.h"

#define STEPS_PER_SECOND 1000 // small steps delay the in-sync partitions of the same connection less
#define BURST_SECONDS 0.2     // of unused rate that is kept, to make up for late timers and round trips
#define WAIT_MS_MAX 200       // a new rate takes effect within this time

void throttle_init(struct throttle *t)
{
    *t = (struct throttle){.rate = INT64_MAX};
    mutex_init(&t->lock, LOCK_THROTTLE);
}

void throttle_fini(struct throttle *t)
{
    mutex_fini(&t->lock);
}

void throttle_set_rate(struct throttle *t, int64_t bytes_per_second)
{
    mutex_lock(&t->lock);
    t->rate = bytes_per_second;
    mutex_unlock(&t->lock);
}

int64_t throttle_rate(struct throttle *t)
{
    mutex_lock(&t->lock);
    int64_t rate = t->rate;
    mutex_unlock(&t->lock);
    return rate;
}

static void refill(struct throttle *t, mono_us now)
{
    if (now > t->updated) { // threads read the clock before they take the lock
        t->balance += (double)t->rate * (double)(now - t->updated) / 1e6;
        t->updated = now;
    }
    if (t->balance > (double)t->rate * BURST_SECONDS)
        t->balance = (double)t->rate * BURST_SECONDS;
}

struct throttle_grant throttle_ask(struct throttle *t, mono_us now)
{
    struct throttle_grant grant = {0, 0};
    mutex_lock(&t->lock);
    refill(t, now);
    if (t->rate > 0 && t->balance >= 0) {
        double step = t->balance + (double)t->rate / STEPS_PER_SECOND + 1;
        grant.bytes = step < INT32_MAX ? (int32_t)step : INT32_MAX;
    } else {
        double ms = t->rate > 0 ? -t->balance * 1000 / (double)t->rate + 1 : WAIT_MS_MAX;
        grant.wait_ms = ms < WAIT_MS_MAX ? (int32_t)ms : WAIT_MS_MAX;
    }
    mutex_unlock(&t->lock);
    return grant;
}

void throttle_charge(struct throttle *t, int64_t bytes)
{
    mutex_lock(&t->lock);
    t->balance -= (double)bytes;
    mutex_unlock(&t->lock);
}

static int by_index(const void *a, const void *b)
{
    partition_id x = *(const partition_id *)a;
    partition_id y = *(const partition_id *)b;
    return (x > y) - (x < y);
}

// The partition of an entry "PARTITION:BROKER" if it names `broker`; else -1.
static partition_id entry_partition(struct slice entry, broker_id broker)
{
    const uint8_t *colon = entry.len > 0 ? memchr(entry.data, ':', entry.len) : NULL;
    if (!colon)
        return -1;
    size_t left = (size_t)(colon - entry.data);
    int64_t index = -1;
    int64_t id = -1;
    bool valid = config_read_long(slice_of(entry.data, left), &index) &&
                 config_read_long(slice_of(colon + 1, entry.len - left - 1), &id);
    return valid && id == broker && index >= 0 && index <= INT32_MAX ? (partition_id)index : -1;
}

struct throttled_partitions throttled_partitions_parse(struct slice list, broker_id broker)
{
    struct throttled_partitions set = {.all = false};
    size_t room = list.len / 4 + 1; // an entry and its comma have at least four characters
    for (struct slice entry; list.len > 0 && config_list_next(&list, &entry);) {
        set.all |= slice_equal_str(entry, "*");
        partition_id index = entry_partition(entry, broker);
        if (index < 0)
            continue;
        if (!set.indexes)
            set.indexes = mem_calloc(room, sizeof *set.indexes);
        set.indexes[set.count++] = index;
    }
    if (set.count > 0)
        qsort(set.indexes, set.count, sizeof *set.indexes, by_index);
    return set;
}

bool throttled_partitions_has(const struct throttled_partitions *set, partition_id index)
{
    return set->all || (set->count > 0 && bsearch(&index, set->indexes, set->count, sizeof index, by_index));
}
