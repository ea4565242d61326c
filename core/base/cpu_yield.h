// SPDX-License-Identifier: Apache-2.0
// Lets bulk work on a pool thread give way to the event loops.
#ifndef KRAFT_BASE_CPU_YIELD_H
#define KRAFT_BASE_CPU_YIELD_H

#define CPU_YIELD_BYTES (64U << 10) // to copy or hash between two calls

// Offers the core to a thread that waits for it. Call it without a lock. It is cheap, and has no effect on
// results, so code that the simulator runs may call it too.
void cpu_yield(void);

#endif
