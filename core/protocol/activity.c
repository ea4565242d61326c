// SPDX-License-Identifier: Apache-2.0
// The sums and medians of the brokers' activity.
#include "core/protocol/activity.h"

#include "core/protocol/gen/errors.h"

#define DECIMALS_BELOW 10

struct leader_wait {
    int32_t ms;
    struct leader_wait *longer;
};

struct known_broker {
    int64_t uptime_ms, load_percent;
    struct leader_wait *waits; // the shortest first
    size_t waits_count;
};

struct flow_key {
    struct uuid topic;
    int64_t index; // leaves no padding
};

void activity_init(struct activity *a, struct arena *arena)
{
    a->arena = arena;
    hmap_init(&a->brokers, HMAP_U64);
    hmap_init(&a->partitions, HMAP_SLICE);
}

void activity_fini(struct activity *a)
{
    hmap_fini(&a->brokers);
    hmap_fini(&a->partitions);
}

struct flow flow_sum(struct flow a, struct flow b)
{
    struct flow sum = {.records_in = a.records_in + b.records_in};
    if (a.bytes_in < 0 || b.bytes_in < 0 || __builtin_add_overflow(a.bytes_in, b.bytes_in, &sum.bytes_in) ||
        __builtin_add_overflow(a.bytes_out, b.bytes_out, &sum.bytes_out))
        return FLOW_UNKNOWN;
    return sum;
}

static struct known_broker *broker_of(struct activity *a, broker_id id)
{
    struct known_broker *b = hmap_get_u64(&a->brokers, (uint64_t)id);
    if (!b) {
        b = arena_alloc(a->arena, sizeof *b);
        *b = (struct known_broker){.uptime_ms = -1, .load_percent = -1};
        (void)hmap_put_u64(&a->brokers, (uint64_t)id, b);
    }
    return b;
}

static void add_wait(struct activity *a, const struct kp_describe_clients_response_wait *told)
{
    struct known_broker *b = broker_of(a, told->broker_id);
    struct leader_wait **place = &b->waits;
    while (*place && (*place)->ms < told->wait_ms)
        place = &(*place)->longer;
    *place = arena_dup(a->arena, &(struct leader_wait){told->wait_ms, *place}, sizeof **place);
    b->waits_count++;
}

static void add_partition(struct activity *a, const struct kp_describe_clients_response_partition *told)
{
    struct flow_key key = {told->topic_id, told->partition_index};
    struct flow *sum = hmap_get(&a->partitions, slice_of(&key, sizeof key));
    if (!sum) {
        sum = arena_zalloc(a->arena, sizeof *sum);
        (void)hmap_put(&a->partitions, arena_dup_slice(a->arena, slice_of(&key, sizeof key)), sum);
    }
    *sum = flow_sum(*sum, (struct flow){told->rate_in, told->rate_out, told->record_rate});
}

void activity_add(struct activity *a, broker_id from, const client_report *report)
{
    if (report->error_code != KE_NONE || report->uptime_ms < 0)
        return;
    struct known_broker *b = broker_of(a, from);
    b->uptime_ms = report->uptime_ms;
    b->load_percent = (uint8_t)report->load_percent;
    for (int32_t i = 0; i < report->waits_count; i++)
        add_wait(a, &report->waits[i]);
    for (int32_t i = 0; i < report->partitions_count; i++)
        add_partition(a, &report->partitions[i]);
}

struct broker_activity activity_of_broker(const struct activity *a, broker_id id)
{
    const struct known_broker *b = hmap_get_u64(&a->brokers, (uint64_t)id);
    if (!b)
        return (struct broker_activity){-1, -1, -1};
    const struct leader_wait *median = b->waits;
    for (size_t i = 2; i < b->waits_count; i += 2)
        median = median->longer;
    return (struct broker_activity){b->uptime_ms, b->load_percent, median ? median->ms : -1};
}

struct flow activity_of_partition(const struct activity *a, struct uuid topic, partition_id index,
                                  broker_id leader)
{
    const struct known_broker *b = hmap_get_u64(&a->brokers, (uint64_t)leader);
    if (leader >= 0 && (!b || b->uptime_ms < 0))
        return FLOW_UNKNOWN;
    struct flow_key key = {topic, index};
    const struct flow *sum = hmap_get(&a->partitions, slice_of(&key, sizeof key));
    return sum ? *sum : (struct flow){0};
}

json_t *activity_json(double figure)
{
    if (!(figure >= 0 && figure < (double)INT64_MAX / 4))
        return json_null();
    if (figure >= DECIMALS_BELOW)
        return json_integer(((json_int_t)(figure * 2) + 1) / 2);
    json_int_t hundredths = ((json_int_t)(figure * 200) + 1) / 2;
    if (hundredths == 0 && figure > 0)
        hundredths = 1;
    return hundredths % 100 == 0 ? json_integer(hundredths / 100) : json_real((double)hundredths / 100);
}
