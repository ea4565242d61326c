// SPDX-License-Identifier: Apache-2.0
// The one lock: held for short critical sections, never across a callback, a message or an fsync.
//
// There is no condition variable outside net/: waiting is posting. lock_rank.h gives the order of locking,
// and lock_check.c checks it.
#ifndef KRAFT_BASE_MUTEX_H
#define KRAFT_BASE_MUTEX_H

#include <pthread.h>
#include "core/base/types.h"

struct mutex {
    pthread_mutex_t m;
};
void mutex_init(struct mutex *m, unsigned rank); // enum lock_rank
static inline void mutex_fini(struct mutex *m)
{
    (void)pthread_mutex_destroy(&m->m);
}
static inline void mutex_lock(struct mutex *m)
{
    (void)pthread_mutex_lock(&m->m);
}
static inline bool mutex_try_lock(struct mutex *m)
{
    return pthread_mutex_trylock(&m->m) == 0;
}
static inline bool mutex_lock_until(struct mutex *m, time_ms deadline) // false: not locked
{
    return pthread_mutex_timedlock(&m->m, &(struct timespec){deadline / 1000, deadline % 1000 * 1000000}) ==
           0;
}
static inline void mutex_unlock(struct mutex *m)
{
    (void)pthread_mutex_unlock(&m->m);
}

// Asserts that this thread holds the mutex. Each function named *_locked begins with it.
#ifdef KRAFT_CHECK_LOCKS
#define MUST_HOLD(m) lock_check_held(m, __FILE__, __LINE__)
#else
#define MUST_HOLD(m) ((void)sizeof(*(m)))
#endif
void lock_check_held(const struct mutex *m, const char *file, int line);

// For the simulator, whose crashes jump out of critical sections: how many mutexes this thread holds, and
// forgetting those that it took later.
unsigned lock_check_depth(void);
void lock_check_unwind(unsigned depth);

#endif
