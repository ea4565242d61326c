// SPDX-License-Identifier: Apache-2.0
// The leader's side of the null broker's replication: the least that a pull protocol must do.
//
// A follower has one API_NULL_PULL request outstanding, which also confirms all it was sent before. As soon
// as there are new batches the leader sends each as an API_NULL_BATCH frame (the partition in place of the
// correlation id), then one API_NULL_END frame. Small batches are sent from memory, large ones by sendfile.
#ifndef KRAFT_TESTS_NULL_FOLLOWERS_H
#define KRAFT_TESTS_NULL_FOLLOWERS_H

#include "tests/bench/bench.h"

enum { API_NULL_PULL = 1000, API_NULL_BATCH, API_NULL_END, API_NULL_FORGET };

// Appends a request header for a body of `body_len` bytes.
void null_frame(struct out *o, int api, uint32_t correlation, size_t body_len);

void followers_expect(int count);
void followers_pull(int fd); // the follower on this socket has asked for more
// Queues a batch that will be at `pos` of `file` before the next followers_send. Returns its number, from 1.
uint64_t followers_add(uint32_t partition, const uint8_t *batch, size_t len, int file, uint64_t pos);
void followers_forget(void);        // they are to empty their logs
void followers_send(void);          // answers the followers that wait, if there is news
uint64_t followers_committed(void); // number of the last batch that all have written

#endif
