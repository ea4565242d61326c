// SPDX-License-Identifier: Apache-2.0
// The sums of a client tally.
#include "core/protocol/client_tally.h"

void client_tally_init(struct client_tally *t, struct arena *arena, size_t rows_max)
{
    *t = (struct client_tally){.arena = arena, .rows_max = rows_max};
    hmap_init_for_peers(&t->rows, HMAP_SLICE);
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
    if (sum || hmap_count(&t->rows) >= t->rows_max)
        return sum;
    sum = arena_alloc(t->arena, sizeof *sum);
    *sum = (client_row){.topic = arena_dup_slice(t->arena, row->topic),
                        .client_id = arena_dup_slice(t->arena, row->client_id),
                        .user = arena_dup_slice(t->arena, row->user),
                        .host = arena_dup_slice(t->arena, row->host),
                        .software = arena_dup_slice(t->arena, row->software),
                        .node = row->node,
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
