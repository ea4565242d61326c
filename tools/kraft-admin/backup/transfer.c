// SPDX-License-Identifier: Apache-2.0
// Runs a call of the store on a new thread, or at once if there is none to be had.
#include "tools/kraft-admin/backup/transfer.h"

#include "core/base/mem.h"
#include "core/record/crc32c.h"

static void *put(void *data)
{
    struct transfer *t = data;
    t->err = store_put_bytes(t->store, t->key.text, slice_of(t->data, t->len), NULL, &t->why);
    if (t->err == 0 && t->partial.len > 0)
        t->err = store_put_bytes(t->store, t->partial_key.text, strbuf_slice(&t->partial), NULL, &t->why);
    strbuf_fini(&t->partial);
    t->partial = (struct strbuf){0};
    return NULL;
}

static void *get(void *data)
{
    struct transfer *t = data;
    t->err = store_get_range(t->store, t->key.text, 0, t->len, t->data, NULL, &t->why);
    if (t->err == 0 && crc32c(t->data, t->len) != t->file.crc)
        t->err = err_set(&t->why, ERR_CORRUPT, "%s/%s is damaged: its checksum is wrong",
                         store_location(t->store), t->key.text);
    return NULL;
}

static void start(struct transfer *t, struct object_store *store, struct location_key key,
                  void *(*run)(void *))
{
    t->store = store;
    t->key = key;
    t->has_thread = pthread_create(&t->thread, NULL, run, t) == 0;
    if (!t->has_thread)
        (void)run(t);
}

void transfer_start_put(struct transfer *t, struct object_store *store, struct location_key key)
{
    start(t, store, key, put);
}

void transfer_start_get(struct transfer *t, struct object_store *store, struct location_key key,
                        struct series_file file)
{
    t->file = file;
    transfer_reserve(t, file.bytes);
    t->len = file.bytes;
    start(t, store, key, get);
}

void transfer_reserve(struct transfer *t, size_t bytes)
{
    if (bytes <= t->room)
        return;
    t->room = bytes > TRANSFER_BYTES ? bytes : TRANSFER_BYTES;
    t->data = mem_realloc(t->data, t->room);
}

int transfer_wait(struct transfer *t, struct errmsg *why)
{
    if (t->has_thread)
        (void)pthread_join(t->thread, NULL);
    int err = t->err;
    t->has_thread = false;
    t->err = 0;
    return err == 0 ? 0 : err_set(why, err, "%s", t->why.text);
}

void transfer_fini(struct transfer *t)
{
    (void)transfer_wait(t, NULL);
    mem_free(t->data);
}
