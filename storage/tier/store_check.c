// SPDX-License-Identifier: Apache-2.0
// The steps of a store's check.
#include "storage/tier/store_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/mem.h"

#define LARGE_BYTES ((size_t)2 << 20) // above the limit that proxies commonly put on a request
#define SMALL_BYTES 100
#define RANGE_POS 1000003
#define KEY_BYTES 64

struct check {
    struct object_store *store;
    char directory[KEY_BYTES], large[KEY_BYTES], small[KEY_BYTES], inner[KEY_BYTES], missing[KEY_BYTES];
    uint8_t *bytes;                // of the large object; the small one has the first of them
    unsigned written;              // objects
    unsigned expected, unexpected; // entries of the current listing
    struct errmsg why;
};

static int write_objects(struct check *c)
{
    int err = store_put_bytes(c->store, c->small, slice_of(c->bytes, SMALL_BYTES), NULL, &c->why);
    c->written += err == 0;
    if (err == 0)
        err = store_put_bytes(c->store, c->large, slice_of(c->bytes, LARGE_BYTES), NULL, &c->why);
    c->written += err == 0;
    return err;
}

static int read_object(struct check *c)
{
    struct strbuf got = {0};
    int err = store_get(c->store, c->large, LARGE_BYTES, &got, NULL, &c->why);
    if (err == 0 && !slice_equal(strbuf_slice(&got), slice_of(c->bytes, LARGE_BYTES)))
        err = err_set(&c->why, ERR_CORRUPT, "the store returns other bytes than were written");
    strbuf_fini(&got);
    return err;
}

static int read_range(struct check *c)
{
    uint8_t got[4096];
    int err = store_get_range(c->store, c->large, RANGE_POS, sizeof got, got, NULL, &c->why);
    if (err == 0 && memcmp(got, c->bytes + RANGE_POS, sizeof got) != 0)
        err = err_set(&c->why, ERR_CORRUPT, "the store returns other bytes than those of the range");
    return err;
}

static int read_missing(struct check *c)
{
    uint8_t got;
    int err = store_get_range(c->store, c->missing, 0, 1, &got, NULL, &c->why);
    if (err == 0)
        return err_set(&c->why, ERR_CORRUPT, "the store returns an object that was never written");
    return err == ERR_NOTFOUND ? 0 : err;
}

static int entry_cb(void *data, const struct store_entry *e)
{
    struct check *c = data;
    bool known = e->is_directory ? strcmp(e->key, c->inner) == 0
                                 : (strcmp(e->key, c->large) == 0 && e->bytes == LARGE_BYTES) ||
                                       (strcmp(e->key, c->small) == 0 && e->bytes == SMALL_BYTES);
    c->expected += known;
    c->unexpected += !known;
    return 0;
}

static int expect_entries(struct check *c, enum store_depth depth, unsigned count, const char *otherwise)
{
    c->expected = c->unexpected = 0;
    int err = store_list(c->store, c->directory, depth, entry_cb, c, NULL, &c->why);
    if (err == 0 && (c->expected != count || c->unexpected > 0))
        err = err_set(&c->why, ERR_CORRUPT, "%s", otherwise);
    return err;
}

static int list_objects(struct check *c)
{
    static const char wrong[] = "a listing does not show what was just written";
    int err = expect_entries(c, STORE_ALL, 2, wrong);
    return err != 0 ? err : expect_entries(c, STORE_CHILDREN, 2, wrong);
}

static int delete_objects(struct check *c)
{
    int err = store_delete(c->store, c->small, NULL, &c->why);
    if (err == 0)
        err = store_delete(c->store, c->large, NULL, &c->why);
    if (err == 0)
        err = store_delete(c->store, c->missing, NULL, &c->why);
    uint8_t got;
    if (err == 0 && store_get_range(c->store, c->small, 0, 1, &got, NULL, NULL) == 0)
        err = err_set(&c->why, ERR_CORRUPT, "a deleted object can still be read");
    return err;
}

bool store_check(struct object_store *s, uint64_t nonce, store_check_cb *report, void *data)
{
    static const struct {
        const char *name;
        unsigned needs; // objects
        int (*run)(struct check *c);
    } steps[] = {{"write", 0, write_objects},     {"read", 2, read_object},
                 {"read a range", 2, read_range}, {"read a missing object", 2, read_missing},
                 {"list", 2, list_objects},       {"delete", 1, delete_objects}};
    struct check c = {.store = s, .bytes = mem_alloc(LARGE_BYTES)};
    (void)snprintf(c.directory, KEY_BYTES, "kraft-check/%016" PRIx64 "/", nonce);
    (void)snprintf(c.large, KEY_BYTES, "%.32slarge", c.directory);
    (void)snprintf(c.inner, KEY_BYTES, "%.32sinner/", c.directory);
    (void)snprintf(c.small, KEY_BYTES, "%.40ssmall", c.inner);
    (void)snprintf(c.missing, KEY_BYTES, "%.32smissing", c.directory);
    for (size_t i = 0; i < LARGE_BYTES; i++)
        c.bytes[i] = (uint8_t)((nonce + i) * 0x9e3779b97f4a7c15u >> 56);
    bool passed = true;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        if (c.written < steps[i].needs)
            continue;
        int err = steps[i].run(&c);
        report(data, steps[i].name, err == 0 ? NULL : c.why.text);
        passed &= err == 0;
    }
    mem_free(c.bytes);
    return passed;
}
