// SPDX-License-Identifier: Apache-2.0
// The voters as this node last knew them, for any thread.
#ifndef KRAFT_SERVER_VOTER_DIRECTORY_H
#define KRAFT_SERVER_VOTER_DIRECTORY_H

#include <stdatomic.h>
#include "core/base/mutex.h"
#include "core/base/uuid.h"
#include "core/server/controller_client/controller_channel.h"

struct vfs;

struct known_voter {
    struct controller_endpoint at; // node id and address
    struct uuid directory_id;      // zero in a static quorum
};

struct voter_directory {
    const struct controller_endpoint *places; // the `fixed` ones overrule a voter's address; constant
    unsigned places_count;                    // of them
    const struct dial_security *security;     // for connections to the voters; constant
    struct controller_endpoint *remembered;   // voters as this node last stored them; constant
    unsigned remembered_count;                // of them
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
// The addresses of the voters, and then the remembered ones; for mem_free.
struct controller_endpoint *voter_directory_places(struct voter_directory *d, unsigned *count);

// A controller that is no voter keeps the log in memory only, so it stores the voters' addresses in a file of
// their own. Both block. `dir` is metadata.log.dir.
void voter_directory_load(struct voter_directory *d, struct vfs *fs,
                          const char *dir); // before any other call
// Writes the file unless *stored, the checksum of the last text that was written, shows it to be current.
int voter_directory_store(struct voter_directory *d, struct vfs *fs, const char *dir, uint32_t *stored,
                          struct errmsg *msg);

#endif
