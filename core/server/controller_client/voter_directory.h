// SPDX-License-Identifier: Apache-2.0
// The voters as this node last knew them, for any thread.
#ifndef KRAFT_SERVER_VOTER_DIRECTORY_H
#define KRAFT_SERVER_VOTER_DIRECTORY_H

#include <stdatomic.h>
#include "core/base/mutex.h"
#include "core/base/uuid.h"
#include "core/server/controller_client/controller_channel.h"

struct known_voter {
    struct controller_endpoint at; // node id and address
    struct uuid directory_id;      // zero in a static quorum
};

struct voter_directory {
    const struct controller_endpoint *places; // the `fixed` ones overrule a voter's address; constant
    unsigned places_count;                    // of them
    const struct dial_security *security;     // for connections to the voters; constant
    atomic_uint surveys;                      // that are running
    struct mutex lock;                        // guards the rest
    struct known_voter *voters;               // NULL while there are none
    unsigned count;                           // of them
};

// `places` and `security` outlive it.
struct voter_directory *voter_directory_create(const struct controller_endpoint *places,
                                               unsigned places_count, const struct dial_security *security);
void voter_directory_free(struct voter_directory *d); // accepts NULL
void voter_directory_set(struct voter_directory *d, const struct known_voter *voters, unsigned count);
struct known_voter *voter_directory_get(struct voter_directory *d, unsigned *count); // a copy, for mem_free

#endif
