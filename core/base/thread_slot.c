// SPDX-License-Identifier: Apache-2.0
// The calling thread's slot.
#include "core/base/thread_slot.h"

_Thread_local unsigned thread_slot__current;

void thread_slot_set(unsigned number)
{
    thread_slot__current = number % THREAD_SLOTS;
}
