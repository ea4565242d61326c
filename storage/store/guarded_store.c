// SPDX-License-Identifier: Apache-2.0
// Passes calls on to the inner store's implementation, so that each is described and counted once.
#include "storage/store/guarded_store.h"

#include "core/base/mem.h"
#include "storage/store/store_impl.h"

struct guarded_store {
    struct object_store store; // first, so that pointers convert
    store_guard_cb *guard;
    void *data;
};

static int ask_guard(struct object_store *s, bool writes, const struct store_call *call, struct errmsg *msg)
{
    const struct guarded_store *g = (struct guarded_store *)s;
    return store_is_canceled(s->inner, call) ? ERR_CANCELED : g->guard(g->data, writes, call, msg);
}

static int confirm_absence(struct object_store *s, int err, const struct store_call *call, struct errmsg *msg)
{
    int refusal = err == ERR_NOTFOUND ? ask_guard(s, false, call, msg) : 0;
    return refusal != 0 ? refusal : err;
}

static int put(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg)
{
    int err = ask_guard(s, true, call, msg);
    return err != 0 ? err : s->inner->ops->put(s->inner, key, body, call, msg);
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    return confirm_absence(s, s->inner->ops->get_range(s->inner, key, pos, len, buf, call, msg), call, msg);
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    return confirm_absence(s, s->inner->ops->get(s->inner, key, bytes_max, out, call, msg), call, msg);
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    int err = ask_guard(s, false, call, msg);
    return err != 0 ? err : s->inner->ops->remove(s->inner, key, call, msg);
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    int err = ask_guard(s, false, call, msg);
    return err != 0 ? err : s->inner->ops->list(s->inner, directory, depth, each, data, call, msg);
}

static void close_store(struct object_store *s)
{
    mem_free(s);
}

static const struct store_ops guarded_ops = {.name = "guarded",
                                             .put = put,
                                             .get_range = get_range,
                                             .get = get,
                                             .remove = remove_object,
                                             .list = list,
                                             .close = close_store};

struct object_store *guarded_store_open(struct object_store *inner, store_guard_cb *guard, void *data)
{
    struct guarded_store *g = mem_zalloc(sizeof *g);
    object_store_init(&g->store, &guarded_ops, inner->location);
    g->store.clock = inner->clock;
    g->store.inner = inner;
    g->guard = guard;
    g->data = data;
    return &g->store;
}
