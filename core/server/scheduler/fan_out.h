// SPDX-License-Identifier: Apache-2.0
// Spreads the blocking steps of one request over several threads of a pool.
#ifndef KRAFT_SERVER_FAN_OUT_H
#define KRAFT_SERVER_FAN_OUT_H

#include "core/base/node.h"

#define FAN_OUT_JOBS_MAX 8 // of one request, so that it cannot fill a large pool

struct fan_out {
    struct node_pool *pool;                 // runs the steps
    struct node_loop *loop;                 // the caller's
    size_t count;                           // of steps
    size_t blocking;                        // how many of them have something to do
    void (*step)(void *data, size_t index); // once for each index, in any order and concurrently
    void (*done)(void *data);               // on `loop`, after the last step; never inside fan_out_run
    void *data;                             // first argument
};

// On `f->loop`. `f` is copied.
void fan_out_run(const struct fan_out *f);

#endif
