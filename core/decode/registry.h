// SPDX-License-Identifier: Apache-2.0
// A schema registry: its settings, and a bounded cache of its schemas and of failures to get them.
//
// Looking a schema up never blocks. A miss is noted, and registry_load_wanted fetches it on a thread that may
// block. A request that fails for a transient reason is repeated. If the registry itself still fails, it is
// left alone for some seconds.
#ifndef KRAFT_DECODE_REGISTRY_H
#define KRAFT_DECODE_REGISTRY_H

#include <stdatomic.h>

#include "core/base/types.h"
#include "core/config/values.h"
#include "core/decode/schema.h"

struct registry;

struct registry_request {
    const char *url;
    const struct config_values *settings; // basic.auth.user.info, bearer.auth.token and ssl.*
    const atomic_bool *canceled;
    bool *transient; // set if a failure may pass soon
};

// What a registry needs of the system. net/ implements it.
struct registry_system {
    // Blocks, and appends the body of the response. ERR_NOTFOUND for status 404.
    int (*get)(const struct registry_request *request, struct strbuf *out, struct errmsg *msg);
    mono_us (*clock)(void);
    void (*sleep)(uint64_t duration_us, const atomic_bool *canceled);
};

// How often a request is repeated. The pause before that doubles each time.
struct registry_retries {
    uint32_t count, first_ms, limit_ms;
};

// `urls` is a list with commas, which is tried in order. The settings are those of `values` whose keys begin
// with `prefix`. Makes no request. ERR_INVALID.
int registry_create(const struct registry_system *system, struct slice urls,
                    const struct config_values *values, const char *prefix, struct registry **out,
                    struct errmsg *msg);
// Before the first load. The default gives up within a second, for pages that ask again anyway.
void registry_set_retries(struct registry *r, struct registry_retries retries);
void registry_cancel(struct registry *r); // any thread; ends loading soon and for good. NULL is allowed
void registry_free(struct registry *r);   // NULL is allowed

// Any thread. ERR_AGAIN: the schema is not loaded yet. Otherwise as schema_load.
int registry_acquire(struct registry *r, const struct schema_key *key, const struct schema **out,
                     struct errmsg *msg);
void registry_release(struct registry *r, const struct schema *schema);
bool registry_has_wanted(struct registry *r);
void registry_load_wanted(struct registry *r); // blocks; one thread at a time

#endif
