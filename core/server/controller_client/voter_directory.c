// SPDX-License-Identifier: Apache-2.0
// The last known voters, behind a mutex.
//
// The file `voter-addresses` has a line "PORT HOST" for each voter. It only adds places to look, so a line
// that cannot be read is skipped.
#include "core/server/controller_client/voter_directory.h"

#include <stdlib.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/record/crc32c.h"
#include "raft/quorum_state.h"

#define LOG_NAME "__cluster_metadata-0"
#define FILE_NAME "voter-addresses"
#define FILE_BYTES_MAX 16384 // QUORUM_SERVERS_MAX lines with the longest host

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
    mem_free(d->remembered);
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

struct controller_endpoint *voter_directory_places(struct voter_directory *d, unsigned *count)
{
    struct known_voter *voters = voter_directory_get(d, count);
    struct controller_endpoint *places = mem_calloc(*count + d->remembered_count + 1, sizeof *places);
    for (unsigned i = 0; i < *count; i++)
        places[i] = voters[i].at;
    for (unsigned i = 0; i < d->remembered_count; i++)
        places[(*count)++] = d->remembered[i];
    mem_free(voters);
    return places;
}

static bool parse_line(const char *line, const char *end, struct controller_endpoint *out)
{
    char *space;
    unsigned long port = strtoul(line, &space, 10);
    if (space + 1 >= end || *space != ' ' || port == 0 || port > UINT16_MAX ||
        (size_t)(end - space) > sizeof out->host)
        return false;
    *out = (struct controller_endpoint){.id = -1, .port = (uint16_t)port};
    memcpy(out->host, space + 1, (size_t)(end - space - 1));
    return true;
}

void voter_directory_load(struct voter_directory *d, struct vfs *fs, const char *dir)
{
    char *text = NULL, *log = path_join(dir, LOG_NAME);
    if (quorum_file_read(fs, log, FILE_NAME, FILE_BYTES_MAX, &text, NULL) == 0) {
        d->remembered = mem_calloc(QUORUM_SERVERS_MAX, sizeof *d->remembered);
        for (const char *line = text, *end;
             d->remembered_count < QUORUM_SERVERS_MAX && (end = strchr(line, '\n')) != NULL; line = end + 1)
            d->remembered_count += parse_line(line, end, &d->remembered[d->remembered_count]);
    }
    mem_free(text);
    mem_free(log);
}

int voter_directory_store(struct voter_directory *d, struct vfs *fs, const char *dir, uint32_t *stored,
                          struct errmsg *msg)
{
    unsigned count;
    struct known_voter *voters = voter_directory_get(d, &count);
    struct strbuf text;
    strbuf_init(&text);
    for (unsigned i = 0; i < count; i++)
        strbuf_printf(&text, "%u %s\n", (unsigned)voters[i].at.port, voters[i].at.host);
    mem_free(voters);
    uint32_t checksum = count > 0 ? crc32c(text.data, text.len) : *stored;
    char *log = path_join(dir, LOG_NAME);
    int err = checksum == *stored ? 0 : quorum_file_replace(fs, log, FILE_NAME, strbuf_slice(&text), msg);
    if (err == 0)
        *stored = checksum;
    mem_free(log);
    strbuf_fini(&text);
    return err;
}
