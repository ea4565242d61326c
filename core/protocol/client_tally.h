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

struct client_tally {
    struct arena *arena; // takes the rows and their texts
    size_t rows_max;
    bool partial;     // a row did not fit
    struct hmap rows; // identity -> client_row
    struct strbuf key;
};

void client_tally_init(struct client_tally *t, struct arena *arena, size_t rows_max);
void client_tally_add(struct client_tally *t, const client_row *row); // copies what it keeps
// Adds the rows of one topic, or for null those of whole connections.
void client_tally_add_report(struct client_tally *t, const client_report *report, enum client_role role,
                             struct slice topic);
// Returns the rows as `clients`, and frees all that is not in the arena.
client_report client_tally_finish(struct client_tally *t);

#endif
