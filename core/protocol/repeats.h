// SPDX-License-Identifier: Apache-2.0
// What Kraft's tools and brokers agree on about things that are asked more than once.
#ifndef KRAFT_PROTOCOL_REPEATS_H
#define KRAFT_PROTOCOL_REPEATS_H

// A ListOffsets request of up to this many entries may repeat a partition, if each of them has
// KP_TAG_SEARCH_FROM_OFFSET. The answers keep their order. Kafka's brokers say
// INVALID_REQUEST.
#define KP_REPEATED_SEARCHES_MAX 1000

// Response header, without a value: the broker has sent the request to a controller more than once, so the
// answer may be about the effect of an earlier attempt. Only clients with this software name get it.
#define KP_TAG_REPEATED 10000
#define KP_TOOLS_SOFTWARE "kraft-tools"

#endif
