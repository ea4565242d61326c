// SPDX-License-Identifier: Apache-2.0
// Checks the order of locking against lock_rank.h, and MUST_HOLD.
//
// The linker's --wrap sends a program's mutex calls here (lock_check_dep in meson.build). So the simulator
// checks the very objects that the server is linked from, and the server contains none of this.
//
// A mutex keeps its distance from LOCK_LEAF in its last byte. glibc and musl use that byte only for robust
// and other special mutexes, and a side table would need a lock that hides races from the thread sanitizer.
#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "core/base/mutex.h"

#define HELD_MAX 4096 // a group sync holds a lock for each of its logs
#define RANK_BYTE (sizeof(pthread_mutex_t) - 1)
#define LOCK_RANK_TEXT(name, guards) #name " (" guards ")",

static const char *const rank_texts[] = {LOCK_RANKS(LOCK_RANK_TEXT)};
static _Thread_local const pthread_mutex_t *held[HELD_MAX]; // by this thread
static _Thread_local unsigned held_count;

// The linker gives these their meaning.
void real_init(struct mutex *m, unsigned rank) __asm__("__real_mutex_init");
int real_lock(pthread_mutex_t *m) __asm__("__real_pthread_mutex_lock");
int real_trylock(pthread_mutex_t *m) __asm__("__real_pthread_mutex_trylock");
int real_timedlock(pthread_mutex_t *m, const struct timespec *end) __asm__("__real_pthread_mutex_timedlock");
int real_unlock(pthread_mutex_t *m) __asm__("__real_pthread_mutex_unlock");
void checked_init(struct mutex *m, unsigned rank) __asm__("__wrap_mutex_init");
int checked_lock(pthread_mutex_t *m) __asm__("__wrap_pthread_mutex_lock");
int checked_trylock(pthread_mutex_t *m) __asm__("__wrap_pthread_mutex_trylock");
int checked_timedlock(pthread_mutex_t *m,
                      const struct timespec *end) __asm__("__wrap_pthread_mutex_timedlock");
int checked_unlock(pthread_mutex_t *m) __asm__("__wrap_pthread_mutex_unlock");

static unsigned rank_of(const pthread_mutex_t *m)
{
    unsigned distance = ((const uint8_t *)m)[RANK_BYTE];
    MUST(distance <= LOCK_LEAF);
    return LOCK_LEAF - distance;
}

static void check_order(const pthread_mutex_t *m)
{
    for (unsigned i = 0; i < held_count; i++) {
        if (rank_of(held[i]) >= rank_of(m)) {
            char text[256];
            (void)snprintf(text, sizeof text, "%s is taken under %s", rank_texts[rank_of(m)],
                           rank_texts[rank_of(held[i])]);
            assert_fail("lock order", text, __FILE__, __LINE__);
        }
    }
}

static int note_taken(const pthread_mutex_t *m, int err)
{
    if (err == 0) {
        MUST(held_count < HELD_MAX);
        held[held_count++] = m;
    }
    return err;
}

static unsigned find_held(const pthread_mutex_t *m, const char *file, int line)
{
    for (unsigned i = held_count; i-- > 0;)
        if (held[i] == m)
            return i;
    assert_fail("lock not held", rank_texts[rank_of(m)], file, line);
}

void checked_init(struct mutex *m, unsigned rank)
{
    MUST(rank <= LOCK_LEAF);
    real_init(m, rank);
    ((uint8_t *)&m->m)[RANK_BYTE] = (uint8_t)(LOCK_LEAF - rank);
}

int checked_lock(pthread_mutex_t *m)
{
    check_order(m);
    return note_taken(m, real_lock(m));
}

int checked_trylock(pthread_mutex_t *m) // cannot wait, so any order is safe
{
    return note_taken(m, real_trylock(m));
}

int checked_timedlock(pthread_mutex_t *m, const struct timespec *end)
{
    check_order(m);
    return note_taken(m, real_timedlock(m, end));
}

int checked_unlock(pthread_mutex_t *m)
{
    for (unsigned i = find_held(m, __FILE__, __LINE__); i + 1 < held_count; i++)
        held[i] = held[i + 1];
    held_count--;
    return real_unlock(m);
}

void lock_check_held(const struct mutex *m, const char *file, int line)
{
    (void)find_held(&m->m, file, line);
}

unsigned lock_check_depth(void)
{
    return held_count;
}

void lock_check_unwind(unsigned depth)
{
    held_count = depth < held_count ? depth : held_count;
}
