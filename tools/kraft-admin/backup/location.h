// SPDX-License-Identifier: Apache-2.0
// What all objects of a backup's location share: keys, listings and checksummed JSON.
//
// No object is ever replaced. docs/internals/backups.md has the layout. Here and in the headers above this
// one, a function with a `why` returns 0 or an ERR_ code.
#ifndef KRAFT_TOOLS_ADMIN_LOCATION_H
#define KRAFT_TOOLS_ADMIN_LOCATION_H

#include <jansson.h>

#include "core/base/types.h"
#include "storage/store/store.h"

#define LOCATION_JSON_BYTES_MAX ((size_t)256 << 20) // about five million files of a topic
#define LOCATION_SEAL_BYTES 23
#define LOCATION_HOUR_MS ((time_ms)3600 * 1000)
// An expiry deletes no younger file, and takes a younger note for that of a live run.
#define LOCATION_YOUNG_MS (6 * LOCATION_HOUR_MS)
// A run relies on that for only so long. The difference allows for clocks, slow puts and late listings.
#define LOCATION_TRUSTED_MS (3 * LOCATION_HOUR_MS)

#define LOCATION_FORMAT 2 // format 1 is the same without file lists (file_list.h) and compressed manifests

// The error of a read whose object the bucket has archived. It is no damage, since the object can come back.
#define LOCATION_ARCHIVED ERR_OFFLINE

struct location_key {
    char text[STORE_KEY_BYTES];
};

struct location_key location_key(const char *format, ...) __attribute__((format(printf, 1, 2)));
// Takes a number and the character after it off a name. -1: they are not there.
int64_t location_take_number(const char **name, char separator);
// Sets the size of each key in the JSON object `sizes`.
int location_list(struct object_store *store, const char *directory, enum store_depth depth, json_t *sizes,
                  struct errmsg *why);
// Deletes an array of keys. False: it has stopped at a refusal, since a locked bucket refuses all.
bool location_delete(struct object_store *store, const json_t *keys);
// By the time in a listing, which a store may leave out.
static inline bool location_is_young(time_ms modified, time_ms now)
{
    return modified <= 0 || modified > now - LOCATION_YOUNG_MS;
}
// Whether a read has failed because of that object, and not because of the store.
static inline bool location_is_damage(int err)
{
    return err == ERR_CORRUPT || err == ERR_NOTFOUND || err == ERR_RANGE;
}

// A sealed JSON object ends with a line that has the CRC-32C of all bytes before it.
// It begins with its format and `members` on one line, and more members may follow.
void location_begin_json(const json_t *members, struct strbuf *out);
void location_seal(struct strbuf *out);
// ERR_CORRUPT, or ERR_UNSUPPORTED for a later format. *out is the caller's in any case.
int location_unseal(struct slice text, json_t **out, struct errmsg *why);

// Both append to `out`. ERR_CORRUPT: it is no Zstandard frame, or has more than `bytes_max`.
void location_compress(struct slice text, struct strbuf *out);
int location_decompress(struct slice frame, size_t bytes_max, struct strbuf *out);

#endif
