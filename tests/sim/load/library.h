// SPDX-License-Identifier: Apache-2.0
// When a client tries again and whom it asks, if its plan names a library: as that does on default settings.
//
// Both libraries wait 100 ms before a retry, and twice as long after each further failure, up to a second.
// They ask for metadata only after a failure or when a connection ends, and prefer a broker that they are
// connected to.
//  - Java repeats that question at the pace of its retries, and sends to a new leader without waiting.
//  - librdkafka asks once when a connection fails, and then once a second. A batch that was sent waits for
//    its retry even if there is a new leader.
#ifndef KRAFT_SIM_LIBRARY_H
#define KRAFT_SIM_LIBRARY_H

#include "tests/sim/load/wire.h"

#define LIBRARY_PRODUCE_MS 30000       // the timeout in a Produce request
#define LIBRARY_SCAN_MS 1000           // librdkafka looks for partitions without a working leader
#define LIBRARY_RECONNECT_MS 50        // after a request for metadata has failed
#define LIBRARY_METADATA_AGE_MS 300000 // metadata.max.age.ms

struct client;

// All zeros while the client makes progress.
struct library_trouble {
    uint32_t failures;         // in a row
    enum wire_outcome outcome; // of the last one
    unsigned node;             // that it was sent to
};

void library_failed(struct client *c, unsigned node, enum wire_outcome outcome);
void library_lost_connection(struct wire *w);
uint64_t library_retry_ms(struct client *c);
bool library_waits_for_new_leader(const struct client *c); // whether the wait before a retry holds then too
uint64_t library_refresh_ms(struct client *c);             // from now until it asks for metadata
unsigned library_metadata_node(struct client *c);

#endif
