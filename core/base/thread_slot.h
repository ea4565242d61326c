// SPDX-License-Identifier: Apache-2.0
// A small number for each event loop's thread, by which hot counters and locks are split.
//
// Slots only spread contention: threads may share one, so whatever a slot selects is still locked or atomic.
#ifndef KRAFT_BASE_THREAD_SLOT_H
#define KRAFT_BASE_THREAD_SLOT_H

#include <stdatomic.h>
#include <stdint.h>

#define THREAD_SLOTS 64 // as many as a node has data loops by default
#define CACHE_LINE_BYTES 64

extern _Thread_local unsigned thread_slot__current;

// Below THREAD_SLOTS. 0 on pool threads and in the simulator.
static inline unsigned thread_slot(void)
{
    return thread_slot__current;
}

// Consecutive numbers get different slots.
void thread_slot_set(unsigned number);

// In an array, no two of these have their values on one cache line.
struct slot_counter {
    _Atomic int64_t value;
    char padding[CACHE_LINE_BYTES - sizeof(int64_t)];
};

#endif
