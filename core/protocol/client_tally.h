// SPDX-License-Identifier: Apache-2.0
// Adds up rows of DescribeClients that name the same client: those of its connections, or of several brokers.
#ifndef KRAFT_PROTOCOL_CLIENT_TALLY_H
#define KRAFT_PROTOCOL_CLIENT_TALLY_H

#include "core/base/hmap.h"
#include "core/base/strbuf.h"
#include "core/protocol/gen/describe_clients_response.h"

typedef struct kp_describe_clients_response client_report;
typedef struct kp_describe_clients_response_client client_row;

// What a client does with a topic. The rows of whole connections are listed with the writers.
enum client_role { CLIENT_WRITER, CLIENT_READER, CLIENT_ROLES };
const char *client_role_name(enum client_role role);

// A full tally still takes some rows of each class: of each magnitude of refusals, and of traffic. So a flood
// of like clients hides no other kind.
#define CLIENT_CLASSES 20
#define CLIENT_CLASS_ROWS 100

struct client_tally {
    struct arena *arena; // takes the rows and their texts
    size_t rows_max;
    uint16_t extra_rows[CLIENT_CLASSES]; // beyond that
    bool partial;                        // a row did not fit
    struct hmap rows;                    // identity -> client_row
    struct strbuf key;
};

void client_tally_init(struct client_tally *t, struct arena *arena, size_t rows_max);
void client_tally_add(struct client_tally *t, const client_row *row); // copies what it keeps
// Adds the rows of one topic, or for null those of whole connections.
void client_tally_add_report(struct client_tally *t, const client_report *report, enum client_role role,
                             struct slice topic);
// Returns the rows as `clients`, and frees all that is not in the arena.
client_report client_tally_finish(struct client_tally *t);

// What the tables show of a row. Numbers are negative if unknown. The two means cover the last seconds, or
// without a write in them all time.
struct client_figures {
    double request_rate, batch_records;
    int64_t latency_us, refusals, error_age_ms;
    const char *error, *error_api; // of the last refusal; may be NULL
    struct slice error_topic;      // may be null
};
struct client_figures client_figures_of(const client_row *row);

#endif
