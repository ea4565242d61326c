// SPDX-License-Identifier: Apache-2.0
// Keeps the usage of connections, and turns it into rows of DescribeClients.
#include "core/server/request/client_usage.h"

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/client_tally.h"
#include "core/server/request/request_conn.h"
#include "core/shard/printable.h"

#define RATE_US_MIN 1000000 // a rate covers at least this long
#define NODE_SOFTWARE "kraft "

// A writer whose connection has closed.
struct departed {
    struct client_usage usage;
    char *user, *host;
    mono_us left;
};

void client_usage_open(struct request_conn *c)
{
    c->usage.opened = c->usage.marked = node_now(c->loop->loop);
    hmap_init(&c->usage.topics, HMAP_UUID);
    list_add_tail(&c->loop->clients.connected, &c->usage.link);
}

static void free_usage(struct request_loop *l, struct client_usage *u)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&u->topics, &at));)
        mem_free(slot->value);
    l->clients.topics_count -= hmap_count(&u->topics);
    hmap_fini(&u->topics);
    mem_free(u->client_id);
    mem_free(u->software);
}

static struct departed *oldest_departed(struct request_loop *l)
{
    struct list_node *first = list_first(&l->clients.departed);
    return first ? LIST_ENTRY(first, struct departed, usage.link) : NULL;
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
        hmap_init(&u->topics, HMAP_UUID);
        u->client_id = u->software = NULL;
        u->recent = NULL;
    }
}

void client_usage_close(struct request_conn *c)
{
    struct request_loop *l = c->loop;
    list_remove(&c->usage.link);
    if (hmap_count(&c->usage.topics) == 0) {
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
        forget(l, oldest_departed(l));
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
static struct topic_usage *find_topic(struct request_loop *l, struct client_usage *u, struct uuid topic)
{
    struct topic_usage *t = hmap_get_uuid(&u->topics, topic);
    if (t)
        return t;
    if (hmap_count(&u->topics) >= USAGE_TOPICS_MAX || l->clients.topics_count >= USAGE_LOOP_TOPICS_MAX) {
        u->lacks_topics = true;
        return NULL;
    }
    t = mem_zalloc(sizeof *t);
    t->topic = topic;
    (void)hmap_put_uuid(&u->topics, topic, t);
    l->clients.topics_count++;
    return t;
}

void client_usage_add_write(struct request_conn *c, struct uuid topic, int64_t bytes, int32_t records)
{
    struct topic_usage *t = c->usage.recent;
    if (!t || !uuid_equal(t->topic, topic))
        t = c->usage.recent = find_topic(c->loop, &c->usage, topic);
    if (!t)
        return;
    t->in.bytes += bytes;
    t->records += records;
    t->used = atomic_load_explicit(&c->ticket.last_used, memory_order_relaxed);
}

// ---- rows

struct visit {
    struct request_loop *loop;
    const struct usage_query *query;
    struct client_tally *tally;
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

// Also drops the topics that no longer exist, and returns the records written to the others.
static int64_t add_topics(struct visit *v, struct client_usage *u, client_row row)
{
    int64_t records = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&u->topics, &at));) {
        struct topic_usage *t = slot->value;
        const struct image_topic *topic = image_topic(*v->loop->image, t->topic);
        if (!topic) {
            mem_free(hmap_remove_uuid(&u->topics, t->topic));
            v->loop->clients.topics_count--;
            u->recent = NULL;
            continue;
        }
        row.topic = topic_name(topic);
        row.bytes_in = t->in.bytes;
        row.records = t->records;
        row.rate_in = row.connections > 0 ? rate_of(&t->in, v->now - u->marked) : 0;
        row.idle_ms = (int64_t)(v->now - t->used) / 1000;
        records += t->records;
        if (slice_is_null(v->query->topic) || slice_equal(v->query->topic, row.topic))
            client_tally_add(v->tally, &row);
    }
    v->tally->partial |= u->lacks_topics;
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
                        .age_ms = (int64_t)(v->now - u->opened) / 1000};
}

static void add_connection(struct visit *v, struct request_conn *c)
{
    struct client_usage *u = &c->usage;
    mono_us elapsed = v->now - u->marked;
    client_row row = row_of(v, u, c->ctx.principal_name, c->ctx.client_host);
    row.connections = 1;
    row.records = add_topics(v, u, row);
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
        client_tally_add(v->tally, &row);
}

void client_usage_tally(struct request_loop *l, const struct usage_query *query, struct client_tally *tally)
{
    struct visit v = {.loop = l, .query = query, .tally = tally, .now = node_now(l->loop)};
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
        (void)add_topics(&v, &d->usage, row_of(&v, &d->usage, slice_str(d->user), slice_str(d->host)));
    }
    arena_fini(&v.scratch);
}
