// SPDX-License-Identifier: Apache-2.0
// Runs one job at a time that loads the schemas which pages and actions have missed.
#include "core/console/schemas.h"

#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/pools.h"

#define PREFIX "kraft.schema.registry."

struct schemas {
    struct registry *registry;
    struct node_pool *pool;
    struct node_job job;
    struct list waiters;
    bool loading, stopped;
};

int schemas_create(const struct monitor_opts *opts, struct schemas **out, struct errmsg *msg)
{
    const struct config_values *values = &opts->config->values;
    struct slice urls = config_trim(config_values_get(values, PREFIX "url"));
    struct registry *registry = NULL;
    *out = NULL;
    if (urls.len == 0)
        return 0;
    if (memchr(urls.data, '@', urls.len)) // DescribeConfigs would show it
        return err_set(msg, ERR_INVALID, PREFIX "url: put the login into " PREFIX "basic.auth.user.info");
    if (registry_create(opts->schema_registry, urls, values, PREFIX, &registry, msg) != 0) {
        err_prefix(msg, PREFIX "url");
        return ERR_INVALID;
    }
    *out = mem_dup(&(struct schemas){registry, .pool = pool_create(opts->node, POOL_SCHEMAS)}, sizeof **out);
    list_init(&(*out)->waiters);
    return 0;
}

struct registry *schemas_registry(struct schemas *s)
{
    return s ? s->registry : NULL;
}

static void load_work(struct node_job *job)
{
    registry_load_wanted(LIST_ENTRY(job, struct schemas, job)->registry);
}

static void wake_waiters(struct schemas *s)
{
    struct list woken; // a waiter may wait again
    list_init(&woken);
    list_splice_tail(&woken, &s->waiters);
    for (struct list_node *n; (n = list_pop(&woken));) {
        struct schemas_waiter *w = LIST_ENTRY(n, struct schemas_waiter, link);
        w->loaded(w);
    }
}

static void loaded_cb(struct node_job *job)
{
    struct schemas *s = LIST_ENTRY(job, struct schemas, job);
    struct node_loop *loop = job->loop;
    s->loading = false;
    wake_waiters(s);
    schemas_load_wanted(s, loop);
}

static void start_loading(struct schemas *s, struct node_loop *loop)
{
    if (s->loading || s->stopped)
        return;
    s->loading = true;
    s->job = (struct node_job){.work = load_work, .done = loaded_cb, .loop = loop};
    node_pool_run(s->pool, &s->job);
}

void schemas_load_wanted(struct schemas *s, struct node_loop *loop)
{
    if (s && registry_has_wanted(s->registry))
        start_loading(s, loop);
}

void schemas_await(struct schemas *s, struct node_loop *loop, struct schemas_waiter *w)
{
    list_add_tail(&s->waiters, &w->link);
    start_loading(s, loop);
}

void schemas_stop(struct schemas *s)
{
    if (!s)
        return;
    s->stopped = true;
    registry_cancel(s->registry);
    wake_waiters(s); // the HTTP server does not stop before their calls are answered
}

void schemas_free(struct schemas *s)
{
    registry_free(schemas_registry(s));
    mem_free(s);
}
