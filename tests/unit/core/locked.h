// SPDX-License-Identifier: Apache-2.0
// Lets a test call a function that needs a partition's lock.
#ifndef KRAFT_TESTS_LOCKED_H
#define KRAFT_TESTS_LOCKED_H

#include "core/base/mutex.h"

// The value of `call`, which runs with the lock of partition `p` held.
#define WITH_LOCK(p, call)                                                                                   \
    ({                                                                                                       \
        mutex_lock(&(p)->lock);                                                                              \
        __auto_type value_ = (call);                                                                         \
        mutex_unlock(&(p)->lock);                                                                            \
        value_;                                                                                              \
    })

#endif
