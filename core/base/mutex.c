// SPDX-License-Identifier: Apache-2.0
// Initializes a mutex. It is not inline, so that lock_check.c can intercept the call and keep the rank.
#include "core/base/mutex.h"

void mutex_init(struct mutex *m, unsigned rank)
{
    (void)pthread_mutex_init(&m->m, NULL);
}
