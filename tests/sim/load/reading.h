// SPDX-License-Identifier: Apache-2.0
// Fetching with sessions (KIP-227): positions in partitions, one request under way to each broker, resets.
//
// Shared by consumers, which read on for ever, and by the reader of the end, which reads up to where the logs
// ended when it asked. Each batch that arrives whole and with a good checksum becomes a NOTE_READ and moves
// the position; errors become NOTE_READ_ERROR. What the broker's disk has rotted (a bad checksum) is
// NOTE_READ_ERROR with KE_CORRUPT_MESSAGE, and is asked for again.
#ifndef KRAFT_SIM_READING_H
#define KRAFT_SIM_READING_H

#include "tests/sim/load/load_priv.h"

struct reading;
struct position {
    struct position *next;     // of the reading, in order of adding
    struct reading *reading;   // whose
    char topic[32];            // name
    struct uuid topic_id;      // id
    int32_t partition;         // of it
    log_offset offset;         // next one to fetch; -1: to be asked for
    log_offset until;          // read up to here; -1: for ever, or not known yet
    log_offset high_watermark; // as told last; -1 never
    int64_t reset_to;          // timestamp of ListOffsets for a position of -1: -2 start, -1 end
    bool asking;               // ListOffsets is under way
    bool wants_end;            // `until` is to be asked for, once `offset` is known
    bool asked_end;            // the ListOffsets under way is for it
    uint64_t retry_ms;         // not before this
    bool rewound;              // `offset` was set back since it was last sent
    bool given_up;             // the last reader's: it has rotted, or its topic is gone
    unsigned corrupt;          // answers in a row whose records were damaged
    struct effort effort;      // a batch is progress, and so is an answer at the end of the log
    // what the session of a broker knows of it
    int session_node;        // index of the broker's node; -1: in no session
    unsigned sent_node;      // that it was last fetched from
    log_offset sent_offset;  // as sent last
    leader_epoch sent_epoch; // as sent last
};

struct session {
    struct reading *reading; // whose
    unsigned node;           // broker
    int32_t id, epoch;       // 0, 0: to be begun
    bool under_way;          // a request has no answer yet
    uint64_t next_ms;        // not before this
    mono_us asked_us;        // when the last request was sent
};

struct reading {
    struct client *client;                   // whose
    struct position *first;                  // what is read
    struct session sessions[WIRE_NODES_MAX]; // by node
    uint64_t batches;                        // read so far
    int64_t reset_policy;                    // after OFFSET_OUT_OF_RANGE: -2 start, -1 end
    int8_t isolation;                        // 0 everything, 1 committed
    int16_t version;                         // of Fetch: 13 to 17
    uint32_t wait_ms;                        // longest wait of a fetch
    uint32_t bytes, partition_bytes;         // most bytes of one
};

void reading_init(struct reading *r, struct client *c);
void reading_fini(struct reading *r);
struct position *reading_find(struct reading *r, struct uuid topic_id, int32_t partition); // NULL: none
struct position *reading_add(struct reading *r, const char *topic, struct uuid topic_id, int32_t partition,
                             int64_t from);
void reading_remove(struct reading *r, struct position *p); // not while `asking`
void reading_step(struct reading *r);                       // asks for what can be asked for now

#endif
