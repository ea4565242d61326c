// SPDX-License-Identifier: Apache-2.0
// Limits of the server floor, each with its reason.
#ifndef KRAFT_SERVER_LIMITS_H
#define KRAFT_SERVER_LIMITS_H

#define REQUEST_ELEMENTS_MAX                                                                                 \
    1000000 // array elements and tagged fields of a request; Kafka's bound for one array
#define REQUEST_ELEMENT_BYTES 192      // reserved for each of them: about what a handler needs to answer one
#define REQUEST_SMALL_BYTES (64 << 10) // a request up to this size is never refused for lack of memory
#define REQUEST_CREDIT_BYTES (256LL << 10) // a loop takes this much from the memory budget at a time
#define REQUEST_TURN_US 10000 // after this long in one turn of a loop, a connection lets the others go first
#define REQUEST_POOL_MAX 4096 // pooled requests of a loop: as many as wait in a busy one; the rest is freed
#define REQUEST_POOL_LARGE_MAX 16      // pooled requests that may keep a large arena
#define REQUEST_ARENA_KEEP_BYTES 16384 // an arena above it is large
#define REQUEST_PIPELINE_MAX 1024 // unanswered requests of a connection; it is read again at half of them
#define REQUEST_QUEUED_BYTES_MAX                                                                             \
    (64u << 20) // unsent responses, file ranges included, that pause a connection
#define FORWARD_LOSSES_MAX                                                                                   \
    3 // a forwarded request fails when this many connections broke while it was handled
#define FORWARDED_ANSWER_BYTES_MAX                                                                           \
    (64u << 20) // longest answer that a broker takes from a controller; a longer one would cost the line
#define FORWARD_FRAME_BYTES 128 // most that the frame of an Envelope adds to what it carries
#define LOG_DIR_KEEP_FREE_BYTES                                                                              \
    (8u << 20) // produce leaves this much of a disk: for the metadata log, checkpoints, indexes of recovery
#define LOG_DIR_RESERVE_BYTES LOG_DIR_KEEP_FREE_BYTES // given up by a start on a disk that others have filled
#define METADATA_RESERVE_BYTES (6u << 20)             // with less free space the controller takes no writes
#define REFUSED_LOG_PERIOD_US (10ull * 1000000)       // one line in this time tells of the same refusal
#define HOST_TEXT_BYTES 64                            // an address as text, with scope, and NUL

_Static_assert(REQUEST_PIPELINE_MAX <= REQUEST_POOL_MAX, "one connection does not exceed the pool");
_Static_assert(METADATA_RESERVE_BYTES < LOG_DIR_KEEP_FREE_BYTES,
               "topics can be deleted when produce is refused");
_Static_assert(METADATA_RESERVE_BYTES < LOG_DIR_RESERVE_BYTES, "a node starts on what the reserve gives");

#endif
