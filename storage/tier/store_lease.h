// SPDX-License-Identifier: Apache-2.0
// A lease: the object in the store by which a broker's process shows that it runs and which branches its
// metadata names.
#ifndef KRAFT_STORAGE_TIER_STORE_LEASE_H
#define KRAFT_STORAGE_TIER_STORE_LEASE_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "core/base/uuid.h"

#define STORE_LEASE_BYTES_MAX ((size_t)64 << 20) // four million partitions

struct remote_branches {
    uint64_t *ids; // owned; sorted by the decoder
    uint32_t count, cap;
};
void remote_branches_add(struct remote_branches *b, uint64_t id);       // ignores 0
bool remote_branches_has(const struct remote_branches *b, uint64_t id); // of a decoded list

// What the writer's metadata has.
struct store_lease {
    int64_t round;                  // rises with every put
    int64_t interval_ms;            // between two puts
    struct uuid *incarnations;      // of the registered brokers; owned
    uint32_t incarnations_count;    // of them
    struct remote_branches used;    // of the heads, and their parents
    struct remote_branches deleted; // of the deleted heads
};

void store_lease_encode(const struct store_lease *p, struct strbuf *out);
// ERR_CORRUPT or ERR_UNSUPPORTED; *out is zero then.
int store_lease_decode(struct slice bytes, struct store_lease *out, struct errmsg *msg);
void store_lease_fini(struct store_lease *p); // leaves it zero

#endif
