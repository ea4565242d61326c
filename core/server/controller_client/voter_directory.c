// SPDX-License-Identifier: Apache-2.0
// The last known voters, behind a mutex.
#include "core/server/controller_client/voter_directory.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"

struct voter_directory *voter_directory_create(const struct controller_endpoint *places,
                                               unsigned places_count, const struct dial_security *security)
{
    struct voter_directory *d = mem_zalloc(sizeof *d);
    d->places = places;
    d->places_count = places_count;
    d->security = security;
    mutex_init(&d->lock, LOCK_VOTER_DIRECTORY);
    return d;
}

void voter_directory_free(struct voter_directory *d)
{
    if (!d)
        return;
    mutex_fini(&d->lock);
    mem_free(d->voters);
    mem_free(d);
}

void voter_directory_set(struct voter_directory *d, const struct known_voter *voters, unsigned count)
{
    mutex_lock(&d->lock);
    if (count != d->count)
        d->voters = mem_realloc(d->voters, (count + 1) * sizeof *voters);
    for (d->count = 0; d->count < count; d->count++)
        d->voters[d->count] = voters[d->count];
    mutex_unlock(&d->lock);
}

struct known_voter *voter_directory_get(struct voter_directory *d, unsigned *count)
{
    mutex_lock(&d->lock);
    *count = d->count;
    struct known_voter *copy = mem_calloc(*count + 1, sizeof *copy);
    for (unsigned i = 0; i < *count; i++)
        copy[i] = d->voters[i];
    mutex_unlock(&d->lock);
    for (unsigned i = 0; i < *count; i++)
        for (unsigned k = 0; k < d->places_count; k++)
            if (d->places[k].fixed && d->places[k].id == copy[i].at.id)
                copy[i].at = d->places[k];
    return copy;
}
