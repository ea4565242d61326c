// SPDX-License-Identifier: Apache-2.0
// Repeats the calls of another store's implementation.
#include "tools/kraft-admin/backup/patient_store.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "storage/store/store_impl.h"
#include "tools/client/kclient.h"
#include "tools/kraft-admin/backup/location.h"
#include "tools/kraft-admin/text/units.h"

#define PAUSE_MS_MIN 100
#define PAUSE_MS_MAX 2000

struct patient_store {
    struct object_store store; // first, so that pointers convert
    int timeout_ms;
    atomic_bool has_given_up;
};

// Those of one call. They start zeroed.
struct attempts {
    uint32_t count;
    int64_t failing_since_ms;
    int err; // of the last one
};

static bool is_due(struct object_store *s, struct attempts *t, struct errmsg *msg)
{
    struct patient_store *p = (struct patient_store *)s;
    if (t->count++ == 0) {
        t->err =
            p->has_given_up ? err_set(msg, ERR_TIMEOUT, "the store has failed for longer than --timeout") : 0;
        return t->err == 0;
    }
    if (t->err != ERR_AGAIN && t->err != ERR_TIMEOUT && t->err != ERR_IO)
        return false;
    t->failing_since_ms = t->failing_since_ms ? t->failing_since_ms : kclient_now_ms();
    if (kclient_now_ms() - t->failing_since_ms >= p->timeout_ms) {
        p->has_given_up = true;
        err_prefix(msg, "--timeout has passed");
        return false;
    }
    sleep_ms((int)backoff_ms(PAUSE_MS_MIN, PAUSE_MS_MAX, t->count - 1));
    return true;
}

// If a response was lost, a locked bucket refuses the repetition although it has the object.
static int put(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg)
{
    struct attempts t = {0};
    uint8_t last;
    while (is_due(s, &t, msg))
        t.err = s->inner->ops->put(s->inner, key, body, call, msg);
    bool is_refused = t.err == ERR_LOGIN || t.err == ERR_STATE;
    return is_refused && store_get_range(s->inner, key, body->len - 1, 1, &last, call, NULL) == 0 ? 0 : t.err;
}

// Only the reply tells an archived object from other refusals.
static struct store_call with_reply(const struct store_call *call, struct store_reply *own)
{
    struct store_call copy = *call;
    copy.reply = call->reply ? call->reply : own;
    return copy;
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    struct attempts t = {0};
    struct store_call asking = with_reply(call, &(struct store_reply){0});
    while (is_due(s, &t, msg))
        t.err = s->inner->ops->get_range(s->inner, key, pos, len, buf, &asking, msg);
    return t.err == ERR_STATE && asking.reply->is_archived ? LOCATION_ARCHIVED : t.err;
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    struct attempts t = {0};
    struct store_call asking = with_reply(call, &(struct store_reply){0});
    while (is_due(s, &t, msg)) {
        strbuf_clear(out);
        t.err = s->inner->ops->get(s->inner, key, bytes_max, out, &asking, msg);
    }
    return t.err == ERR_STATE && asking.reply->is_archived ? LOCATION_ARCHIVED : t.err;
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    struct attempts t = {0};
    while (is_due(s, &t, msg))
        t.err = s->inner->ops->remove(s->inner, key, call, msg);
    return t.err;
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    struct attempts t = {0};
    while (is_due(s, &t, msg))
        t.err = s->inner->ops->list(s->inner, directory, depth, each, data, call, msg);
    return t.err;
}

static void close_store(struct object_store *s)
{
    store_close(s->inner);
    mem_free(s);
}

struct object_store *patient_store_open(struct object_store *inner, int timeout_ms)
{
    static const struct store_ops ops = {"patient", put, get_range, get, remove_object, list, close_store};
    struct patient_store *p = mem_zalloc(sizeof *p);
    object_store_init(&p->store, &ops, inner->location);
    p->store.inner = inner;
    p->timeout_ms = timeout_ms;
    return &p->store;
}
