// SPDX-License-Identifier: Apache-2.0
// The sums of a client tally.
#include "core/protocol/client_tally.h"

#include "core/protocol/gen/errors.h"
#include "core/protocol/header.h"

#define REFUSAL_CLASSES 6

void client_tally_init(struct client_tally *t, struct arena *arena, size_t rows_max)
{
    *t = (struct client_tally){.arena = arena, .rows_max = rows_max};
    hmap_init_for_peers(&t->rows, HMAP_SLICE);
}

static unsigned magnitude(int64_t value, unsigned bits_each, unsigned classes)
{
    unsigned steps = 0;
    while (steps + 1 < classes && (value >>= bits_each) > 0)
        steps++;
    return steps;
}

static unsigned class_of(const client_row *row)
{
    if (row->refusals > 0)
        return magnitude(row->refusals, 1, REFUSAL_CLASSES);
    if (row->throttled)
        return CLIENT_CLASSES - 1;
    return REFUSAL_CLASSES + magnitude(row->rate_in > row->rate_out ? row->rate_in : row->rate_out, 2,
                                       CLIENT_CLASSES - REFUSAL_CLASSES - 1);
}

static bool take_room(struct client_tally *t, const client_row *row)
{
    if (hmap_count(&t->rows) < t->rows_max)
        return true;
    uint16_t *extra = &t->extra_rows[class_of(row)];
    if (*extra == CLIENT_CLASS_ROWS)
        return false;
    ++*extra;
    return true;
}

// NULL if there is no room for another row.
static client_row *sum_of(struct client_tally *t, const client_row *row)
{
    const struct slice names[] = {row->topic, row->client_id, row->user, row->host, row->software};
    strbuf_clear(&t->key);
    strbuf_add_char(&t->key, row->node ? 'n' : 'c');
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        strbuf_add(&t->key, &names[i].len, sizeof names[i].len);
        strbuf_add_slice(&t->key, names[i]);
    }
    client_row *sum = hmap_get(&t->rows, strbuf_slice(&t->key));
    if (sum || !take_room(t, row))
        return sum;
    sum = arena_alloc(t->arena, sizeof *sum);
    *sum = (client_row){.topic = arena_dup_slice(t->arena, row->topic),
                        .client_id = arena_dup_slice(t->arena, row->client_id),
                        .user = arena_dup_slice(t->arena, row->user),
                        .host = arena_dup_slice(t->arena, row->host),
                        .software = arena_dup_slice(t->arena, row->software),
                        .node = row->node,
                        .detailed = true,
                        .last_error_topic = SLICE_LIT(""),
                        .idle_ms = row->idle_ms};
    (void)hmap_put(&t->rows, arena_dup_slice(t->arena, strbuf_slice(&t->key)), sum);
    return sum;
}

static void add_broker(struct arena *arena, client_row *sum, int32_t id)
{
    int32_t at = 0;
    while (at < sum->brokers_count && sum->brokers[at] < id)
        at++;
    if (at < sum->brokers_count && sum->brokers[at] == id)
        return;
    int32_t *ids = arena_alloc(arena, ((size_t)sum->brokers_count + 1) * sizeof *ids);
    for (int32_t i = 0; i < sum->brokers_count; i++)
        ids[i + (i >= at)] = sum->brokers[i];
    ids[at] = id;
    sum->brokers = ids;
    sum->brokers_count++;
}

// The figures may come from another node, so they must not overflow.
static void add(int64_t *sum, int64_t more)
{
    if (__builtin_add_overflow(*sum, more, sum))
        *sum = INT64_MAX;
}

static void add_details(struct arena *arena, client_row *sum, const client_row *row)
{
    sum->detailed &= row->detailed;
    add(&sum->batches, row->batches);
    add(&sum->writes, row->writes);
    add(&sum->write_us, row->write_us);
    add(&sum->refusals, row->refusals);
    sum->batch_rate += row->batch_rate;
    sum->record_rate += row->record_rate;
    sum->request_rate += row->request_rate;
    sum->write_rate += row->write_rate;
    sum->write_us_rate += row->write_us_rate;
    if (row->last_error == KE_NONE ||
        (sum->last_error != KE_NONE && sum->last_error_age_ms < row->last_error_age_ms))
        return;
    sum->last_error = row->last_error;
    sum->last_error_api = row->last_error_api;
    sum->last_error_age_ms = row->last_error_age_ms;
    if (!slice_equal(sum->last_error_topic, row->last_error_topic))
        sum->last_error_topic = arena_dup_slice(arena, row->last_error_topic);
}

void client_tally_add(struct client_tally *t, const client_row *row)
{
    client_row *sum = sum_of(t, row);
    if (!sum) {
        t->partial = true;
        return;
    }
    if (row->brokers_count > 0)
        add_broker(t->arena, sum, row->brokers[0]); // a broker names only itself
    add(&sum->connections, row->connections);
    add(&sum->bytes_in, row->bytes_in);
    add(&sum->bytes_out, row->bytes_out);
    add(&sum->records, row->records);
    add(&sum->rate_in, row->rate_in);
    add(&sum->rate_out, row->rate_out);
    add(&sum->throttle_ms, row->throttle_ms);
    sum->throttled |= row->throttled;
    add_details(t->arena, sum, row);
    sum->age_ms = row->age_ms > sum->age_ms ? row->age_ms : sum->age_ms;
    sum->idle_ms = row->idle_ms < sum->idle_ms ? row->idle_ms : sum->idle_ms;
}

void client_tally_add_report(struct client_tally *t, const client_report *report, enum client_role role,
                             struct slice topic)
{
    bool reads = role == CLIENT_READER;
    const client_row *rows = reads ? report->readers : report->clients;
    t->partial |= reads ? report->readers_partial && !slice_is_null(topic) : report->partial;
    for (int32_t i = 0; i < (reads ? report->readers_count : report->clients_count); i++)
        if (slice_equal(rows[i].topic, topic))
            client_tally_add(t, &rows[i]);
}

const char *client_role_name(enum client_role role)
{
    return role == CLIENT_READER ? "reader" : "writer";
}

client_report client_tally_finish(struct client_tally *t)
{
    client_report out = {.partial = t->partial,
                         .clients = arena_alloc(t->arena, hmap_count(&t->rows) * sizeof *out.clients)};
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->rows, &at));)
        out.clients[out.clients_count++] = *(const client_row *)slot->value;
    hmap_fini(&t->rows);
    strbuf_fini(&t->key);
    return out;
}

static double mean_of(double sum_rate, double count_rate, int64_t sum, int64_t count)
{
    if (count <= 0)
        return -1;
    double mean = count_rate > 0 ? sum_rate / count_rate : (double)sum / (double)count;
    return mean >= 0 && mean < (double)INT64_MAX ? mean : -1;
}

struct client_figures client_figures_of(const client_row *row)
{
    struct client_figures f = {
        .request_rate = -1, .batch_records = -1, .latency_us = -1, .refusals = -1, .error_age_ms = -1};
    if (row->detailed) {
        f.request_rate = row->request_rate;
        f.batch_records = mean_of(row->record_rate, row->batch_rate, row->records, row->batches);
        f.latency_us = (int64_t)mean_of(row->write_us_rate, row->write_rate, row->write_us, row->writes);
        f.refusals = row->refusals;
    }
    if (row->last_error != KE_NONE) {
        const struct kp_api_info *api = kp_api_find(row->last_error_api);
        f.error = kafka_error_name(row->last_error);
        f.error_api = api ? api->name : NULL;
        f.error_topic = row->last_error_topic.len > 0 ? row->last_error_topic : SLICE_NULL;
        f.error_age_ms = row->last_error_age_ms;
    }
    return f;
}
