// SPDX-License-Identifier: Apache-2.0
// The part that all object stores share: checks of keys and sizes, error context and statistics.
#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "storage/store/store_impl.h"

// One call in progress.
struct operation {
    struct object_store *store;
    enum store_operation kind;
    const char *key;
    struct store_call call;
    mono_us began;
    struct errmsg why; // filled by the implementation
    bool uncounted;
};

const char *store_operation_name(enum store_operation operation)
{
    static const char *const names[STORE_OPERATIONS] = {"put", "get", "list", "delete"};
    return names[operation];
}

static mono_us now(const struct object_store *s)
{
    return s->clock ? s->clock() : 1;
}

void object_store_init(struct object_store *s, const struct store_ops *ops, const char *location)
{
    *s = (struct object_store){.ops = ops, .location = mem_strdup(location)};
    mutex_init(&s->lock, LOCK_STORE);
}

void store_close(struct object_store *s)
{
    if (!s)
        return;
    mutex_fini(&s->lock);
    mem_free(s->location);
    s->ops->close(s);
}

void store_cancel(struct object_store *s)
{
    for (; s; s = s->inner)
        atomic_store(&s->canceled, true);
}

const char *store_location(const struct object_store *s)
{
    return s->location;
}

bool store_key_is_valid(struct slice key)
{
    bool starts_name = true;
    for (size_t i = 0; i < key.len; i++) {
        uint8_t c = key.data[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
                     c == '-';
        if (!plain && (starts_name || (c != '.' && c != '/')))
            return false;
        starts_name = c == '/';
    }
    return !starts_name && key.len < STORE_KEY_BYTES;
}

static bool directory_is_valid(const char *directory)
{
    size_t len = strlen(directory);
    return len == 0 || (directory[len - 1] == '/' && store_key_is_valid(slice_of(directory, len - 1)));
}

int store_read_body(const struct rope *body, uint64_t pos, void *buf, size_t len)
{
    uint8_t *out = buf;
    for (uint32_t i = 0; len > 0; i++) {
        MUST(i < body->count);
        const struct rope_piece *piece = &body->pieces[i];
        if (pos >= piece->bytes.len) {
            pos -= piece->bytes.len;
            continue;
        }
        size_t taken = piece->bytes.len - pos < len ? piece->bytes.len - pos : len;
        if (piece->file) {
            int err = piece->file->read(piece->file, out, taken, piece->file_pos + pos);
            if (err != 0)
                return err;
        } else {
            memcpy(out, piece->bytes.data + pos, taken);
        }
        out += taken;
        len -= taken;
        pos = 0;
    }
    return 0;
}

static int begin(struct operation *op, struct object_store *s, enum store_operation kind, const char *key,
                 const struct store_call *call)
{
    *op = (struct operation){.store = s, .kind = kind, .key = key, .began = now(s)};
    if (call)
        op->call = *call;
    if (kind == STORE_LIST ? !directory_is_valid(key) : !store_key_is_valid(slice_str(key)))
        return err_set(&op->why, ERR_INVALID, "not a valid key");
    return store_is_canceled(s, &op->call) ? ERR_CANCELED : 0;
}

// `failure` is NULL if the store did its part.
static void count(const struct operation *op, uint64_t bytes, const struct errmsg *failure)
{
    struct object_store *s = op->store;
    struct store_counters *counters = &s->stats.operations[op->kind];
    mono_us ended = now(s);
    if (op->uncounted)
        return;
    mutex_lock(&s->lock);
    counters->calls++;
    counters->bytes += bytes;
    counters->time_us += ended - op->began;
    s->failed_at[op->kind] = failure ? ended : 0;
    if (failure) {
        counters->errors++;
        s->stats.last_error = *failure;
        s->last_error_at = ended;
    }
    mutex_unlock(&s->lock);
}

static int end(const struct operation *op, int err, uint64_t bytes, struct errmsg *msg)
{
    if (err == 0) {
        count(op, bytes, NULL);
        return 0;
    }
    // The cause comes first, because a long key may be cut off.
    struct errmsg failure;
    (void)err_set(&failure, err, "%s (%s %s/%s)", op->why.text[0] ? op->why.text : err_text(err),
                  store_operation_name(op->kind), op->store->location, op->key);
    if (err != ERR_CANCELED)
        count(op, 0, err == ERR_NOTFOUND ? NULL : &failure);
    if (msg)
        *msg = failure;
    return err;
}

void store_count_retry(struct object_store *s, enum store_operation operation)
{
    mutex_lock(&s->lock);
    s->stats.operations[operation].retries++;
    mutex_unlock(&s->lock);
}

void store_read_stats(struct object_store *s, struct store_stats *out)
{
    mutex_lock(&s->lock);
    mono_us at = now(s);
    *out = s->stats;
    out->last_error_age_ms = s->last_error_at ? (int64_t)(at - s->last_error_at) / 1000 : -1;
    for (int kind = 0; kind < STORE_OPERATIONS; kind++)
        out->failing |= s->failed_at[kind] != 0 && (at - s->failed_at[kind]) / 1000 < STORE_FAILING_MS;
    mutex_unlock(&s->lock);
    if (!s->inner)
        return;
    mutex_lock(&s->inner->lock);
    for (int kind = 0; kind < STORE_OPERATIONS; kind++)
        out->operations[kind].retries = s->inner->stats.operations[kind].retries;
    mutex_unlock(&s->inner->lock);
}

int store_put(struct object_store *s, const char *key, const struct rope *body, const struct store_call *call,
              struct errmsg *msg)
{
    struct operation op;
    int err = begin(&op, s, STORE_PUT, key, call);
    if (err == 0 && body->len > STORE_OBJECT_BYTES_MAX)
        err = err_set(&op.why, ERR_TOO_LARGE, "an object cannot exceed 5 GiB");
    if (err == 0)
        err = s->ops->put(s, key, body, &op.call, &op.why);
    return end(&op, err, body->len, msg);
}

int store_put_bytes(struct object_store *s, const char *key, struct slice body, const struct store_call *call,
                    struct errmsg *msg)
{
    struct rope rope;
    rope_init(&rope);
    if (body.len > 0)
        rope_add_static(&rope, body);
    int err = store_put(s, key, &rope, call, msg);
    rope_clear(&rope);
    return err;
}

int store_get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                    const struct store_call *call, struct errmsg *msg)
{
    struct operation op;
    int err = begin(&op, s, STORE_GET, key, call);
    if (err == 0 && (len == 0 || len > STORE_OBJECT_BYTES_MAX || pos > STORE_OBJECT_BYTES_MAX))
        err = err_set(&op.why, ERR_RANGE, "no object has this range");
    if (err == 0)
        err = s->ops->get_range(s, key, pos, len, buf, &op.call, &op.why);
    return end(&op, err, len, msg);
}

int store_get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
              const struct store_call *call, struct errmsg *msg)
{
    struct operation op;
    strbuf_clear(out);
    int err = begin(&op, s, STORE_GET, key, call);
    if (err == 0)
        err = s->ops->get(s, key, bytes_max, out, &op.call, &op.why);
    return end(&op, err, out->len, msg);
}

int store_delete(struct object_store *s, const char *key, const struct store_call *call, struct errmsg *msg)
{
    struct operation op;
    int err = begin(&op, s, STORE_DELETE, key, call);
    if (err == 0)
        err = s->ops->remove(s, key, &op.call, &op.why);
    return end(&op, err, 0, msg);
}

// Keeps the callback's result and time apart from those of the store.
struct listing {
    struct operation op;
    store_entry_cb *each;
    void *data;
    int result; // of `each`
    bool uncounted;
};

static int entry_cb(void *data, const struct store_entry *entry)
{
    struct listing *l = data;
    if (store_is_canceled(l->op.store, &l->op.call))
        return ERR_CANCELED;
    mono_us began = now(l->op.store);
    l->result = l->each(l->data, entry);
    l->op.began += now(l->op.store) - began;
    return l->result;
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, struct listing l,
                const struct store_call *call, struct errmsg *msg)
{
    int err = begin(&l.op, s, STORE_LIST, directory, call);
    l.op.uncounted = l.uncounted;
    if (err == 0)
        err = s->ops->list(s, directory, depth, entry_cb, &l, &l.op.call, &l.op.why);
    err = end(&l.op, l.result != 0 ? 0 : err, 0, msg);
    return l.result != 0 ? l.result : err;
}

int store_list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
               void *data, const struct store_call *call, struct errmsg *msg)
{
    return list(s, directory, depth, (struct listing){.each = each, .data = data}, call, msg);
}

int store_explore(struct object_store *s, const char *directory, store_entry_cb *each, void *data,
                  struct errmsg *msg)
{
    return list(s, directory, STORE_CHILDREN, (struct listing){.each = each, .data = data, .uncounted = true},
                NULL, msg);
}
