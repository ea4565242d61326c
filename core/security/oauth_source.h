// SPDX-License-Identifier: Apache-2.0
// A document from an OAuth provider or a file that is kept up to date: a key set or an access token.
//
// One thread at a time refreshes it, and any thread reads it. A failed refresh keeps the last good value.
#ifndef KRAFT_SECURITY_OAUTH_SOURCE_H
#define KRAFT_SECURITY_OAUTH_SOURCE_H

#include <stdatomic.h>

#include "core/base/logline.h"
#include "core/base/mutex.h"
#include "core/base/types.h"
#include "core/security/sasl_config.h"

struct oauth_source;
// Turns a fetched document into the value to keep, and may change the time until the next refresh.
typedef int oauth_extract(const struct oauth_source *s, struct slice document, time_ms wall,
                          struct strbuf *value, int64_t *period_ms, struct errmsg *msg);

struct oauth_source {
    const char *key;                    // the setting that holds the URL
    const struct sasl_system *system;   // fetches
    struct sasl_fetch request;          // what to fetch
    bool is_file;                       // the URL names one
    oauth_extract *extract;             // checks the document
    int64_t period_ms;                  // between refreshes
    int64_t retry_ms_min, retry_ms_max; // bounds of the pause after a failure
    uint32_t failures;                  // in a row
    int64_t fetched_ms, due_ms;         // monotonic times of the last and the next refresh
    atomic_bool outdated;               // a reader missed something: refresh after retry_ms_max
    struct log_sink *log;               // for remarks on a document; may be NULL
    uint64_t document_hash;             // of the last one that was fetched
    bool repeated;                      // it equals the one before, so it needs no remarks
    atomic_bool loaded;                 // a refresh has succeeded
    _Atomic int64_t loaded_ms;          // monotonic time of the last one that did
    struct mutex lock;                  // guards `value`
    struct strbuf value;                // empty before the first success
};

// Makes a source in the arena from the URL in `key`, which must be set, and from the keys
// RETRY_PREFIX.retry.backoff.ms and RETRY_PREFIX.retry.backoff.max.ms. Fetches nothing yet. ERR_INVALID.
int oauth_source_open(const struct sasl_config *c, const char *key, const char *retry_prefix,
                      oauth_extract *extract, struct oauth_source **out, struct errmsg *msg);
void oauth_source_close(struct oauth_source *s); // NULL is allowed
bool oauth_source_is_due(const struct oauth_source *s, int64_t now_ms);
int oauth_source_refresh(struct oauth_source *s, int64_t now_ms, time_ms wall, struct errmsg *msg); // blocks
struct slice oauth_source_value(struct oauth_source *s, struct arena *arena);                       // a copy

#endif
