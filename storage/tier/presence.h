// SPDX-License-Identifier: Apache-2.0
// The presence object, by which a broker's process shows that it runs and which branches its metadata names.
#ifndef KRAFT_STORAGE_TIER_PRESENCE_H
#define KRAFT_STORAGE_TIER_PRESENCE_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "core/base/uuid.h"

#define REMOTE_PRESENCE_BYTES_MAX ((size_t)64 << 20) // four million partitions

struct remote_branches {
    uint64_t *ids; // owned; sorted by the decoder
    uint32_t count, cap;
};
void remote_branches_add(struct remote_branches *b, uint64_t id);       // ignores 0
bool remote_branches_has(const struct remote_branches *b, uint64_t id); // of a decoded list

// What the writer's metadata has.
struct remote_presence {
    int64_t round;                  // rises with every put
    int64_t interval_ms;            // between two puts
    struct uuid *incarnations;      // of the registered brokers; owned
    uint32_t incarnations_count;    // of them
    struct remote_branches used;    // of the heads, and their parents
    struct remote_branches deleted; // of the deleted heads
};

void remote_presence_encode(const struct remote_presence *p, struct strbuf *out);
// ERR_CORRUPT or ERR_UNSUPPORTED; *out is zero then.
int remote_presence_decode(struct slice bytes, struct remote_presence *out, struct errmsg *msg);
void remote_presence_fini(struct remote_presence *p); // leaves it zero

#endif
