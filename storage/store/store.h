// SPDX-License-Identifier: Apache-2.0
// The object store of tiered storage and backups, as its users see it: put, get, list and delete.
//
// Every call blocks, so make it on a pool. Any number of threads may use one store at once. A call repeats
// brief failures a few times by itself; after an error the caller backs off.
//
// A key is one or more names joined by '/'. A name consists of letters, digits and "._-" and does not begin
// with a dot. No key may be a "directory" of another ("a" and "a/b"). The store adds the operator's prefix.
//
// Errors. `msg` may be NULL; it names the operation, the key, the cause and, if there is one, the remedy.
//   ERR_NOTFOUND     the store works and has no such object. A missing bucket is ERR_STATE.
//   ERR_RANGE        the object is shorter than the range
//   ERR_TOO_LARGE    the object exceeds the caller's limit or STORE_OBJECT_BYTES_MAX
//   ERR_INVALID      not a valid key
//   ERR_CANCELED     see store_call.canceled and store_cancel
//   ERR_AGAIN, ERR_TIMEOUT, ERR_IO, ERR_NOSPACE    the store is overloaded, slow, unreachable or full
//   ERR_LOGIN, ERR_STATE, ERR_UNSUPPORTED          the operator must act: credentials, bucket, a library
// A put or delete that failed may still take effect, even much later.
#ifndef KRAFT_STORAGE_STORE_H
#define KRAFT_STORAGE_STORE_H

#include <stdatomic.h>

#include "core/base/err.h"
#include "core/base/rope.h"
#include "core/base/strbuf.h"

#define STORE_KEY_BYTES 512                        // longest key, with its NUL
#define STORE_OBJECT_BYTES_MAX ((uint64_t)5 << 30) // S3's limit for one PUT

struct object_store;

// What a bucket has said beside the outcome of a call. The caller zeroes it, and a directory leaves it so.
struct store_reply {
    time_ms locked_until; // a get: the end of the object's lock; 0 if it has none, or the store does not tell
    bool is_archived;     // a get was refused, since the object must first be fetched from an archive
    bool is_locked;       // a delete was refused because of a lock, and not for a lack of rights
    bool keeps_version;   // a delete has only hidden the object, since the bucket is versioned
};

// Options of one call. NULL stands for all zeros.
struct store_call {
    const atomic_bool *canceled; // ends the call within 0.1 s once it is true; may be NULL
    uint64_t bytes_per_second;   // paces a put to S3; 0 = no limit
    struct store_reply *reply;   // may be NULL
};

// Stores `body` atomically and durably, replacing any object of that key. File ranges of the rope are
// streamed, and may be read more than once. The rope stays the caller's.
int store_put(struct object_store *s, const char *key, const struct rope *body, const struct store_call *call,
              struct errmsg *msg);
int store_put_bytes(struct object_store *s, const char *key, struct slice body, const struct store_call *call,
                    struct errmsg *msg);

// Reads exactly `len` > 0 bytes from position `pos` into `buf`.
int store_get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                    const struct store_call *call, struct errmsg *msg);
// Replaces the contents of `out` with the whole object.
int store_get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
              const struct store_call *call, struct errmsg *msg);

// A missing object is not an error.
int store_delete(struct object_store *s, const char *key, const struct store_call *call, struct errmsg *msg);

// What the storage class in a listing says about reading an object.
enum store_class {
    STORE_CLASS_INSTANT, // it can be read at once. Also without a class
    STORE_CLASS_ARCHIVE, // it cannot, or only while a temporary copy lasts
    STORE_CLASS_TIERING, // S3's Intelligent-Tiering, which may archive it after 90 days and still lists it so
    STORE_CLASS_UNKNOWN, // a vendor's own, whose name tells nothing: Google's ARCHIVE is read at once
};

struct store_entry {
    const char *key;  // the whole key; that of a directory ends with '/'. Valid during the callback
    uint64_t bytes;   // of an object
    time_ms modified; // of an object, by the store's clock
    enum store_class storage_class;
    bool is_directory;
};

enum store_depth {
    STORE_ALL,      // every object below the directory
    STORE_CHILDREN, // its own objects, and its directories. A directory may be empty
};

// A non-zero result ends the listing and is returned. The callback may call the store, and delete entries.
typedef int store_entry_cb(void *data, const struct store_entry *entry);

// Lists `directory`, which is "" or a key followed by '/', in no particular order. A directory that does not
// exist is empty. Objects whose keys are not valid were not written by Kraft and are left out.
int store_list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
               void *data, const struct store_call *call, struct errmsg *msg);
// Lists the children of a directory that may be another program's. The statistics ignore it, so that a
// refusal raises no alarm.
int store_explore(struct object_store *s, const char *directory, store_entry_cb *each, void *data,
                  struct errmsg *msg);

// Where the objects are, for messages: "s3://bucket/prefix" or a path. Holds no secret.
const char *store_location(const struct object_store *s);

// Makes all calls, running or future, fail with ERR_CANCELED. The server calls it when it stops. Any thread;
// NULL is allowed.
void store_cancel(struct object_store *s);
void store_close(struct object_store *s); // after all calls have returned; NULL is allowed

#endif
