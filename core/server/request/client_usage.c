// SPDX-License-Identifier: Apache-2.0
// Keeps the usage of connections, and turns it into rows of DescribeClients.
#include "core/server/request/client_usage.h"

#include <assert.h>

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/request/request_conn.h"
#include "core/shard/printable.h"

#define RATE_US_MIN 1000000 // a rate covers at least this long
#define NODE_SOFTWARE "kraft "

static_assert(sizeof((struct request_loop){0}).clients.topics_count == CLIENT_ROLES * sizeof(size_t),
              "a loop counts the topics of each role");

// A writer or reader whose connection has closed.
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
    c->usage.opened = c->usage.marked = node_now(c->loop->loop);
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
}

static struct departed *oldest_departed(struct request_loop *l)
{
    struct list_node *first = list_first(&l->clients.departed);
    return first ? LIST_ENTRY(first, struct departed, usage.link) : NULL;
}

// Readers give way first, since some open a connection for each task.
static struct departed *least_needed(struct request_loop *l)
{
    LIST_FOR_EACH(it, &l->clients.departed)
    {
        struct departed *d = LIST_ENTRY(it, struct departed, usage.link);
        if (hmap_count(&d->usage.topics[CLIENT_WRITER].by_id) == 0)
            return d;
    }
    return oldest_departed(l);
}

static void forget(struct request_loop *l, struct departed *d)
{
    list_remove(&d->usage.link);
    l->clients.departed_count--;
    free_usage(l, &d->usage);
    mem_free(d->user);
    mem_free(d->host);
    mem_free(d);
}

void client_usage_forget_all(struct request_loop *l)
{
    while (l->clients.departed_count > 0)
        forget(l, oldest_departed(l));
    LIST_FOR_EACH(it, &l->clients.connected)
    {
        struct client_usage *u = LIST_ENTRY(it, struct client_usage, link);
        free_usage(l, u);
        init_topics(u);
        u->client_id = u->software = NULL;
    }
}

void client_usage_close(struct request_conn *c)
{
    struct request_loop *l = c->loop;
    list_remove(&c->usage.link);
    if (hmap_count(&c->usage.topics[CLIENT_WRITER].by_id) +
            hmap_count(&c->usage.topics[CLIENT_READER].by_id) ==
        0) {
        free_usage(l, &c->usage);
        return;
    }
    struct departed *d = mem_alloc(sizeof *d);
    *d = (struct departed){.usage = c->usage,
                           .user = slice_dup_str(c->ctx.principal_name),
                           .host = slice_dup_str(c->ctx.client_host),
                           .left = node_now(l->loop)};
    list_add_tail(&l->clients.departed, &d->usage.link);
    if (++l->clients.departed_count > USAGE_DEPARTED_MAX)
        forget(l, least_needed(l));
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

static inline void add_batches(struct request_conn *c, enum client_role role, struct uuid topic,
                               int64_t bytes, int32_t records)
{
    struct topic_usage *t = c->usage.topics[role].recent;
    if (!t || !uuid_equal(t->topic, topic))
        t = c->usage.topics[role].recent = find_topic(c, role, topic);
    if (!t)
        return;
    t->batches.bytes += bytes;
    t->records += records;
    t->used = atomic_load_explicit(&c->ticket.last_used, memory_order_relaxed);
}

void client_usage_add_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records)
{
    add_batches(c, CLIENT_WRITER, topic, bytes, records);
}

void client_usage_add_read(struct request_conn *c, struct uuid topic, int64_t bytes)
{
    add_batches(c, CLIENT_READER, topic, bytes, 0);
}

void client_usage_add_throttle(struct request_conn *c, int32_t ms)
{
    c->usage.throttle_ms += ms;
    c->usage.throttled_until = node_now(c->loop->loop) + (mono_us)ms * 1000;
}

// ---- rows

struct visit {
    struct request_loop *loop;
    const struct usage_query *query;
    struct client_tally *tallies; // by role
    mono_us now;
    struct arena scratch; // for the names of one connection
};

static int64_t rate_of(struct usage_meter *m, mono_us elapsed)
{
    if (elapsed >= RATE_US_MIN) {
        m->rate = (int64_t)((double)(m->bytes - m->marked) * 1e6 / (double)elapsed);
        m->marked = m->bytes;
    }
    return m->rate;
}

// Also drops the topics that no longer exist or are no longer fetched, and returns the records written to the
// others.
static int64_t add_topics(struct visit *v, struct client_usage *u, enum client_role role, client_row row)
{
    struct topic_usages *topics = &u->topics[role];
    int64_t records = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&topics->by_id, &at));) {
        struct topic_usage *t = slot->value;
        const struct image_topic *topic = image_topic(*v->loop->image, t->topic);
        if (!topic || (role == CLIENT_READER && t->used + USAGE_DEPARTED_US < v->now)) {
            mem_free(hmap_remove_uuid(&topics->by_id, t->topic));
            v->loop->clients.topics_count[role]--;
            topics->recent = NULL;
            continue;
        }
        row.topic = topic_name(topic);
        int64_t rate = row.connections > 0 ? rate_of(&t->batches, v->now - u->marked) : 0;
        if (role == CLIENT_READER) {
            row.bytes_out = t->batches.bytes;
            row.rate_out = rate;
        } else {
            row.bytes_in = t->batches.bytes;
            row.rate_in = rate;
        }
        row.records = t->records;
        row.idle_ms = (int64_t)(v->now - t->used) / 1000;
        records += t->records;
        if (slice_is_null(v->query->topic) || slice_equal(v->query->topic, row.topic))
            client_tally_add(&v->tallies[role], &row);
    }
    v->tallies[role].partial |= topics->partial;
    return records;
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
                        .throttle_ms = u->throttle_ms,
                        .throttled = u->throttle_ms > 0 && v->now < u->throttled_until + USAGE_THROTTLED_US,
                        .age_ms = (int64_t)(v->now - u->opened) / 1000};
}

static void add_connection(struct visit *v, struct request_conn *c)
{
    struct client_usage *u = &c->usage;
    mono_us elapsed = v->now - u->marked;
    client_row row = row_of(v, u, c->ctx.principal_name, c->ctx.client_host);
    row.connections = 1;
    (void)add_topics(v, u, CLIENT_READER, row);
    row.records = add_topics(v, u, CLIENT_WRITER, row);
    row.node = !c->delegation && row.records == 0 && u->software &&
               strncmp(u->software, NODE_SOFTWARE, strlen(NODE_SOFTWARE)) == 0 &&
               strcmp(c->listener->name, v->query->node_listener) == 0;
    row.bytes_in = u->in.bytes;
    row.bytes_out = u->out.bytes;
    row.rate_in = rate_of(&u->in, elapsed);
    row.rate_out = rate_of(&u->out, elapsed);
    row.idle_ms = (int64_t)(v->now - atomic_load(&c->ticket.last_used)) / 1000;
    if (elapsed >= RATE_US_MIN)
        u->marked = v->now;
    if (slice_is_null(v->query->topic))
        client_tally_add(&v->tallies[CLIENT_WRITER], &row);
}

void client_usage_tally(struct request_loop *l, const struct usage_query *query,
                        struct client_tally tallies[CLIENT_ROLES])
{
    struct visit v = {.loop = l, .query = query, .tallies = tallies, .now = node_now(l->loop)};
    arena_init(&v.scratch);
    for (struct departed *d; (d = oldest_departed(l)) && d->left + USAGE_DEPARTED_US < v.now;)
        forget(l, d);
    LIST_FOR_EACH(it, &l->clients.connected)
    {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, usage.link);
        if (c->usage.client_id)
            add_connection(&v, c);
    }
    LIST_FOR_EACH(it, &l->clients.departed)
    {
        struct departed *d = LIST_ENTRY(it, struct departed, usage.link);
        client_row row = row_of(&v, &d->usage, slice_str(d->user), slice_str(d->host));
        for (enum client_role role = 0; role < CLIENT_ROLES; role++)
            (void)add_topics(&v, &d->usage, role, row);
    }
    arena_fini(&v.scratch);
}
