// SPDX-License-Identifier: Apache-2.0
// A cache of one counted delta.
#include "core/server/coordinator/shared_deltas.h"

#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"

struct entry {
    unsigned refs;            // the cache and the loops that read it; under the lock
    struct arena arena;       // of `delta`
    struct image_delta delta; // holds a reference of both images
};

struct reader {
    const struct image *image; // where the loop is; only compared. NULL before its first move
    struct entry *reading;     // NULL none
};

struct shared_deltas {
    struct mutex lock;       // guards the rest; no other lock is taken under it
    struct entry *latest;    // NULL none
    unsigned count;          // of readers
    struct reader readers[]; // one for each loop
};

struct shared_deltas *shared_deltas_create(unsigned loops)
{
    struct shared_deltas *d = mem_zalloc(sizeof *d + loops * sizeof *d->readers);
    mutex_init(&d->lock, LOCK_SHARED_DELTAS);
    d->count = loops;
    return d;
}

static void release(struct entry **place)
{
    struct entry *e = *place;
    *place = NULL;
    if (!e || --e->refs > 0)
        return;
    image_unref(e->delta.from);
    image_unref(e->delta.to);
    arena_fini(&e->arena);
    mem_free(e);
}

void shared_deltas_free(struct shared_deltas *d)
{
    release(&d->latest);
    mutex_fini(&d->lock);
    mem_free(d);
}

const struct image_delta *shared_deltas_get(struct shared_deltas *d, unsigned loop, const struct image *from,
                                            const struct image *to)
{
    mutex_lock(&d->lock);
    MUST(!d->readers[loop].reading);
    if (d->latest && (d->latest->delta.from != from || d->latest->delta.to != to))
        release(&d->latest);
    struct entry *e = d->latest;
    if (!e) {
        e = d->latest = mem_zalloc(sizeof *e);
        e->refs = 1;
        arena_init(&e->arena);
        image_diff(image_ref(from), image_ref(to), &e->arena, &e->delta);
    }
    e->refs++;
    d->readers[loop].reading = e;
    mutex_unlock(&d->lock);
    return &e->delta;
}

static bool is_awaited(const struct shared_deltas *d, const struct entry *e)
{
    for (unsigned i = 0; i < d->count; i++)
        if (d->readers[i].image == e->delta.from)
            return true;
    return false;
}

void shared_deltas_advance(struct shared_deltas *d, unsigned loop, const struct image *image)
{
    mutex_lock(&d->lock);
    d->readers[loop].image = image;
    release(&d->readers[loop].reading);
    if (d->latest && !is_awaited(d, d->latest))
        release(&d->latest);
    mutex_unlock(&d->lock);
}
