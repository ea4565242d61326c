// SPDX-License-Identifier: Apache-2.0
// Keeps the usage of connections, and turns it into rows of DescribeClients.
#include "core/server/request/client_usage.h"

#include <assert.h>

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/server/request/request_conn.h"
#include "core/shard/printable.h"

#define DEPARTED_SPARED 32  // the newest ones, which have had no time to return
#define TOPIC_BYTES_MAX 255 // of a name that was refused
#define NODE_SOFTWARE "kraft "

static_assert(sizeof((struct request_loop){0}).clients.topics_count == CLIENT_ROLES * sizeof(size_t),
              "a loop counts the topics of each role");

// The closed connections of one client that wrote, read or was refused.
struct departed {
    struct client_usage usage;
    char *user, *host;
    mono_us left;
};

static void init_topics(struct client_usage *u)
{
    for (enum client_role role = 0; role < CLIENT_ROLES; role++) {
        u->topics[role] = (struct topic_usages){0};
        hmap_init(&u->topics[role].by_id, HMAP_UUID);
    }
}

void client_usage_open(struct request_conn *c)
{
    c->usage.opened = node_now(c->loop->loop);
    init_topics(&c->usage);
    list_add_tail(&c->loop->clients.connected, &c->usage.link);
}

static void free_usage(struct request_loop *l, struct client_usage *u)
{
    for (enum client_role role = 0; role < CLIENT_ROLES; role++) {
        struct hmap *topics = &u->topics[role].by_id;
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));)
            mem_free(slot->value);
        l->clients.topics_count[role] -= hmap_count(topics);
        hmap_fini(topics);
    }
    mem_free(u->client_id);
    mem_free(u->software);
    mem_free(u->refused_topic);
}

static struct departed *oldest_departed(struct request_loop *l)
{
    struct list_node *first = list_first(&l->clients.departed);
    return first ? LIST_ENTRY(first, struct departed, usage.link) : NULL;
}

// Readers give way first, since some open a connection for each task.
static int64_t weight_of(const struct client_usage *u)
{
    return u->refusals.count > 0 ? u->refusals.count : u->writes.total;
}

// Refused clients compete only with each other, and so do the rest. NULL while there is room.
static struct departed *least_needed(struct request_loop *l, bool refused)
{
    struct departed *least = NULL;
    size_t count = 0;
    LIST_FOR_EACH(it, &l->clients.departed)
    {
        struct departed *d = LIST_ENTRY(it, struct departed, usage.link);
        if ((d->usage.refusals.count > 0) != refused || ++count > USAGE_DEPARTED_MAX - DEPARTED_SPARED)
            continue;
        if (!least || weight_of(&d->usage) < weight_of(&least->usage))
            least = d;
    }
    return count > USAGE_DEPARTED_MAX ? least : NULL;
}

static void forget(struct request_loop *l, struct departed *d)
{
    list_remove(&d->usage.link);
    free_usage(l, &d->usage);
    mem_free(d->user);
    mem_free(d->host);
    mem_free(d);
}

static void forget_expired(struct request_loop *l)
{
    for (struct departed *d; (d = oldest_departed(l)) && d->left + USAGE_DEPARTED_US < node_now(l->loop);)
        forget(l, d);
}

void client_usage_forget_all(struct request_loop *l)
{
    while (!list_is_empty(&l->clients.departed))
        forget(l, oldest_departed(l));
    LIST_FOR_EACH(it, &l->clients.connected)
    {
        struct client_usage *u = LIST_ENTRY(it, struct client_usage, link);
        free_usage(l, u);
        init_topics(u);
        u->client_id = u->software = u->refused_topic = NULL;
    }
}

static void merge_refusals(struct refusals *into, const struct refusals *from)
{
    int64_t count = into->count + from->count;
    if (from->time > into->time)
        *into = *from;
    into->count = count;
}

// Moves the topics that `into` lacks, unless they have long been out of use.
static void merge_topics(struct topic_usages *into, struct topic_usages *from, mono_us now)
{
    size_t at = 0;
    into->partial |= from->partial;
    for (const struct hmap_slot *slot; (slot = hmap_next(&from->by_id, &at));) {
        struct topic_usage *t = slot->value, *sum = hmap_get_uuid(&into->by_id, t->topic);
        if (sum) {
            rate_counter_merge(&sum->bytes, t->bytes, now);
            rate_counter_merge(&sum->records, t->records, now);
            rate_counter_merge(&sum->batches, t->batches, now);
            merge_refusals(&sum->refusals, &t->refusals);
            sum->used = t->used > sum->used ? t->used : sum->used;
        } else if (t->used + USAGE_DEPARTED_US >= now) {
            (void)hmap_put_uuid(&into->by_id, t->topic, hmap_remove_uuid(&from->by_id, t->topic));
        }
    }
}

static void merge_usage(struct client_usage *into, struct client_usage *from, mono_us now)
{
    rate_counter_merge(&into->in, from->in, now);
    rate_counter_merge(&into->out, from->out, now);
    rate_counter_merge(&into->requests, from->requests, now);
    rate_counter_merge(&into->writes, from->writes, now);
    rate_counter_merge(&into->write_us, from->write_us, now);
    if (from->refusals.time > into->refusals.time) {
        mem_free(into->refused_topic);
        into->refused_topic = from->refused_topic;
        from->refused_topic = NULL;
    }
    merge_refusals(&into->refusals, &from->refusals);
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        merge_topics(&into->topics[role], &from->topics[role], now);
    into->throttle_ms += from->throttle_ms;
    if (from->throttled_until > into->throttled_until)
        into->throttled_until = from->throttled_until;
    if (from->opened < into->opened)
        into->opened = from->opened;
}

static struct departed *find_same(struct request_loop *l, const struct departed *as)
{
    LIST_FOR_EACH(it, &l->clients.departed)
    {
        struct departed *d = LIST_ENTRY(it, struct departed, usage.link);
        if (strcmp(d->usage.client_id, as->usage.client_id) == 0 && strcmp(d->host, as->host) == 0 &&
            strcmp(d->user, as->user) == 0 &&
            slice_equal(slice_str(d->usage.software), slice_str(as->usage.software)))
            return d;
    }
    return NULL;
}

static bool has_topics(const struct client_usage *u)
{
    return hmap_count(&u->topics[CLIENT_WRITER].by_id) + hmap_count(&u->topics[CLIENT_READER].by_id) > 0;
}

static bool speaks_as_node(const struct request_conn *c)
{
    return !c->delegation && c->usage.software &&
           strncmp(c->usage.software, NODE_SOFTWARE, strlen(NODE_SOFTWARE)) == 0;
}

void client_usage_close(struct request_conn *c)
{
    struct request_loop *l = c->loop;
    list_remove(&c->usage.link);
    if (speaks_as_node(c)) // nodes meet errors in each failover
        c->usage.refusals = (struct refusals){0};
    if (!c->usage.client_id || !l->data || (!has_topics(&c->usage) && c->usage.refusals.count == 0)) {
        free_usage(l, &c->usage);
        return;
    }
    forget_expired(l);
    struct departed *d = mem_alloc(sizeof *d);
    *d = (struct departed){.usage = c->usage,
                           .user = slice_dup_str(c->ctx.principal_name),
                           .host = slice_dup_str(c->ctx.client_host),
                           .left = node_now(l->loop)};
    struct departed *earlier = find_same(l, d);
    if (earlier) {
        merge_usage(&d->usage, &earlier->usage, d->left);
        forget(l, earlier);
    }
    list_add_tail(&l->clients.departed, &d->usage.link);
    struct departed *least = least_needed(l, d->usage.refusals.count > 0);
    if (least)
        forget(l, least);
}

static struct slice cut(struct slice name, size_t bytes_max)
{
    return name.len == 0 ? SLICE_LIT("") : slice_of(name.data, name.len < bytes_max ? name.len : bytes_max);
}

void client_usage_set_id(struct client_usage *u, struct slice client_id)
{
    u->client_id = slice_dup_str(cut(client_id, USAGE_NAME_BYTES_MAX));
}

void client_usage_set_software(struct client_usage *u, struct slice name, struct slice version)
{
    if (name.len == 0)
        return;
    struct strbuf text = {0};
    strbuf_add_slice(&text, cut(name, USAGE_NAME_BYTES_MAX / 2));
    strbuf_add_char(&text, ' ');
    strbuf_add_slice(&text, cut(version, USAGE_NAME_BYTES_MAX / 2));
    mem_free(u->software);
    u->software = mem_strdup(strbuf_text(&text));
    strbuf_fini(&text);
}

// NULL at a limit.
static struct topic_usage *find_topic(struct request_conn *c, enum client_role role, struct uuid topic)
{
    struct topic_usages *topics = &c->usage.topics[role];
    size_t *in_loop = &c->loop->clients.topics_count[role];
    struct topic_usage *t = hmap_get_uuid(&topics->by_id, topic);
    if (t)
        return t;
    if (hmap_count(&topics->by_id) >= USAGE_TOPICS_MAX || *in_loop >= USAGE_LOOP_TOPICS_MAX) {
        topics->partial = true;
        return NULL;
    }
    t = mem_zalloc(sizeof *t);
    t->topic = topic;
    (void)hmap_put_uuid(&topics->by_id, topic, t);
    ++*in_loop;
    return t;
}

static inline struct topic_usage *use_topic(struct request_conn *c, enum client_role role, struct uuid topic,
                                            mono_us now)
{
    struct topic_usage *t = c->usage.topics[role].recent;
    if (!t || !uuid_equal(t->topic, topic))
        t = c->usage.topics[role].recent = find_topic(c, role, topic);
    if (t)
        t->used = now;
    return t;
}

static inline void count_batches(struct request_conn *c, struct uuid topic, int64_t bytes, int64_t records,
                                 int batches)
{
    mono_us now = atomic_load_explicit(&c->ticket.last_used, memory_order_relaxed);
    struct topic_usage *t = use_topic(c, CLIENT_WRITER, topic, now);
    if (!t)
        return;
    if (rate_counter_is_behind(&t->bytes, now)) { // the three keep step
        rate_counter_advance(&t->bytes, now);
        rate_counter_advance(&t->records, now);
        rate_counter_advance(&t->batches, now);
    }
    t->bytes.total += bytes;
    t->records.total += records;
    t->batches.total += batches;
}

void client_usage_add_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records)
{
    count_batches(c, topic, bytes, records, 1);
}

void client_usage_revoke_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records)
{
    if (hmap_get_uuid(&c->usage.topics[CLIENT_WRITER].by_id, topic))
        count_batches(c, topic, -bytes, -(int64_t)records, -1);
}

// The writes of a turn are answered together, so they share one look at the clock.
static __attribute__((noinline)) void note_turn(struct request_conn *c, mono_us now)
{
    struct request_loop *l = c->loop;
    if (l->clients.turn != now) {
        l->clients.turn = now;
        l->clients.answered = node_clock(node_loop_node(l->loop));
    }
    rate_counter_add(&c->usage.writes, now, 0);
    rate_counter_add(&c->usage.write_us, now, 0);
    c->usage.write_turn = now;
}

void client_usage_end_write(struct request_conn *c, mono_us began)
{
    mono_us now = node_now(c->loop->loop);
    if (c->usage.write_turn != now)
        note_turn(c, now);
    c->usage.writes.total++;
    c->usage.write_us.total += (int64_t)(c->loop->clients.answered - began);
}

void client_usage_add_read(struct request_conn *c, struct uuid topic, int64_t bytes)
{
    struct topic_usage *t = use_topic(c, CLIENT_READER, topic, node_now(c->loop->loop));
    if (t)
        rate_counter_add(&t->bytes, t->used, bytes);
}

void client_usage_add_throttle(struct request_conn *c, int32_t ms)
{
    c->usage.throttle_ms += ms;
    c->usage.throttled_until = node_now(c->loop->loop) + (mono_us)ms * 1000;
}

// ---- refusals

static bool is_refusal(const struct request *rq, int16_t error)
{
    if (!rq->conn || rq->unsupported_version)
        return false;
    switch (error) {
    case KE_UNKNOWN_TOPIC_OR_PARTITION: // that is how our own tool waits for a creation or a deletion
        return rq->api_key != KP_API_METADATA || !slice_equal_str(rq->client_id, "kraft-admin");
    case KE_RESOURCE_NOT_FOUND: // our own tools ask whether there is a mirror, and for a group of each type
    case KE_GROUP_ID_NOT_FOUND:
        return !slice_equal_str(rq->client_id, "kraft-admin") &&
               !slice_equal_str(rq->client_id, "kraft-console");
    case KE_NONE:
    case KE_MEMBER_ID_REQUIRED:
    case KE_REBALANCE_IN_PROGRESS:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_CONCURRENT_TRANSACTIONS:
    case KE_UNSTABLE_OFFSET_COMMIT:
    case KE_FETCH_SESSION_ID_NOT_FOUND:
        return false;
    default:
        return true;
    }
}

// Some clients repeat a correlation id, and requests that wait end without another one arriving.
static struct refusals refusal_of(const struct request_conn *c, int16_t error, int16_t api,
                                  int32_t correlation_id)
{
    return (struct refusals){.request = (uint64_t)c->usage.requests.total << 32 | (uint32_t)correlation_id,
                             .time = node_now(c->loop->loop),
                             .error = error,
                             .api = api};
}

// False: the request has been counted before.
static bool count_refusal(struct refusals *all, struct refusals one)
{
    if (all->request == one.request)
        return false;
    one.count = all->count + 1;
    *all = one;
    return true;
}

static void refuse_client(struct client_usage *u, struct refusals one, struct slice topic)
{
    if (!count_refusal(&u->refusals, one))
        return;
    mem_free(u->refused_topic);
    u->refused_topic = topic.len > 0 ? slice_dup_str(cut(topic, TOPIC_BYTES_MAX)) : NULL;
}

void client_usage_refuse(struct request *rq, int16_t error)
{
    if (is_refusal(rq, error))
        refuse_client(&rq->conn->usage, refusal_of(rq->conn, error, rq->api_key, rq->correlation_id),
                      SLICE_NULL);
}

void client_usage_refuse_topic(struct request *rq, int16_t error, enum client_role role, struct uuid id,
                               struct slice name)
{
    const struct image *image = request_image(rq);
    if (!image || !is_refusal(rq, error))
        return;
    const struct image_topic *topic =
        uuid_is_zero(id) && name.len > 0 ? image_topic_named(image, name) : image_topic(image, id);
    struct refusals one = refusal_of(rq->conn, error, rq->api_key, rq->correlation_id);
    refuse_client(&rq->conn->usage, one, topic ? topic_name(topic) : name);
    struct topic_usage *t = topic ? use_topic(rq->conn, role, topic_id(topic), one.time) : NULL;
    if (t)
        (void)count_refusal(&t->refusals, one);
}

void client_usage_refuse_frame(struct request_conn *c, int16_t error, int16_t api)
{
    refuse_client(&c->usage, refusal_of(c, error, api, INT32_MIN), SLICE_NULL);
}

// ---- rows

struct visit {
    struct request_loop *loop;
    const struct usage_query *query;
    struct client_tally *tallies; // by role
    mono_us now;
    struct arena scratch; // for the names of one connection
};

// Each connection is spread over the whole period, however young, so that a client's connections add up.
static double rate_of(const struct visit *v, const struct rate_counter *c)
{
    return rate_counter_rate(*c, 0, v->now);
}

static void show_refusals(const struct visit *v, const struct refusals *r, client_row *row)
{
    row->refusals = r->count;
    row->last_error = r->error;
    row->last_error_api = r->api;
    row->last_error_age_ms = r->count > 0 ? (int64_t)(v->now - r->time) / 1000 : 0;
}

// Drops a topic that no longer exists or is no longer fetched. Adds what was written to another to `whole`.
static void add_topic(struct visit *v, struct topic_usages *topics, struct topic_usage *t,
                      enum client_role role, client_row *whole)
{
    const struct image_topic *topic = image_topic(*v->loop->image, t->topic);
    if (!topic || (role == CLIENT_READER && t->used + USAGE_DEPARTED_US < v->now)) {
        mem_free(hmap_remove_uuid(&topics->by_id, t->topic));
        v->loop->clients.topics_count[role]--;
        topics->recent = NULL;
        return;
    }
    client_row row = *whole;
    row.topic = topic_name(topic);
    int64_t rate = rate_round(rate_of(v, &t->bytes));
    if (role == CLIENT_READER) {
        row.bytes_out = t->bytes.total;
        row.rate_out = rate;
    } else {
        row.bytes_in = t->bytes.total;
        row.rate_in = rate;
    }
    whole->records += row.records = t->records.total;
    whole->batches += row.batches = t->batches.total;
    whole->record_rate += row.record_rate = rate_of(v, &t->records);
    whole->batch_rate += row.batch_rate = rate_of(v, &t->batches);
    show_refusals(v, &t->refusals, &row);
    row.idle_ms = (int64_t)(v->now - t->used) / 1000;
    client_tally_add(&v->tallies[role], &row);
}

// A preview asks for each of thousands of topics in turn, so a query for one does not walk the others.
static void add_topics(struct visit *v, struct client_usage *u, enum client_role role, client_row *whole)
{
    struct topic_usages *topics = &u->topics[role];
    v->tallies[role].partial |= topics->partial;
    if (slice_is_null(v->query->topic)) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&topics->by_id, &at));)
            add_topic(v, topics, slot->value, role, whole);
    } else if (hmap_count(&topics->by_id) > 0) {
        const struct image_topic *only = image_topic_named(*v->loop->image, v->query->topic);
        struct topic_usage *t = only ? hmap_get_uuid(&topics->by_id, topic_id(only)) : NULL;
        if (t)
            add_topic(v, topics, t, role, whole);
    }
}

static client_row row_of(struct visit *v, const struct client_usage *u, struct slice user, struct slice host)
{
    arena_reset(&v->scratch);
    return (client_row){.client_id = printable(&v->scratch, slice_str(u->client_id)),
                        .user = printable(&v->scratch, user),
                        .host = host,
                        .software = slice_str(u->software ? u->software : ""),
                        .brokers = arena_dup(&v->scratch, &v->query->broker, sizeof v->query->broker),
                        .brokers_count = 1,
                        .detailed = true,
                        .request_rate = rate_of(v, &u->requests),
                        .writes = u->writes.total,
                        .write_rate = rate_of(v, &u->writes),
                        .write_us = u->write_us.total,
                        .write_us_rate = rate_of(v, &u->write_us),
                        .last_error_topic = SLICE_LIT(""),
                        .throttle_ms = u->throttle_ms,
                        .throttled = u->throttle_ms > 0 && v->now < u->throttled_until + USAGE_THROTTLED_US,
                        .age_ms = (int64_t)(v->now - u->opened) / 1000};
}

static void add_whole_row(struct visit *v, const struct client_usage *u, client_row *row, mono_us used)
{
    if (!slice_is_null(v->query->topic))
        return;
    row->bytes_in = u->in.total;
    row->bytes_out = u->out.total;
    row->rate_in = rate_round(rate_of(v, &u->in));
    row->rate_out = rate_round(rate_of(v, &u->out));
    row->idle_ms = (int64_t)(v->now - used) / 1000;
    show_refusals(v, &u->refusals, row);
    if (u->refused_topic)
        row->last_error_topic = printable(&v->scratch, slice_str(u->refused_topic));
    client_tally_add(&v->tallies[CLIENT_WRITER], row);
}

static void add_connection(struct visit *v, struct request_conn *c)
{
    struct client_usage *u = &c->usage;
    client_row row = row_of(v, u, c->ctx.principal_name, c->ctx.client_host);
    row.connections = 1;
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        add_topics(v, u, role, &row);
    row.node =
        speaks_as_node(c) && row.records == 0 && strcmp(c->listener->name, v->query->node_listener) == 0;
    add_whole_row(v, u, &row, atomic_load(&c->ticket.last_used));
}

static void add_departed(struct visit *v, struct departed *d)
{
    struct client_usage *u = &d->usage;
    client_row row = row_of(v, u, slice_str(d->user), slice_str(d->host));
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        add_topics(v, u, role, &row);
    add_whole_row(v, u, &row, d->left);
}

void client_usage_tally(struct request_loop *l, const struct usage_query *query,
                        struct client_tally tallies[CLIENT_ROLES])
{
    struct visit v = {.loop = l, .query = query, .tallies = tallies, .now = node_now(l->loop)};
    arena_init(&v.scratch);
    forget_expired(l);
    LIST_FOR_EACH(it, &l->clients.connected)
    {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, usage.link);
        if (c->usage.client_id)
            add_connection(&v, c);
    }
    LIST_FOR_EACH(it, &l->clients.departed)
    {
        add_departed(&v, LIST_ENTRY(it, struct departed, usage.link));
    }
    arena_fini(&v.scratch);
}
