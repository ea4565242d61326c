// SPDX-License-Identifier: Apache-2.0
// Blocks of IP addresses, as CIDR notation writes them. A single address is a block too.
#ifndef KRAFT_BASE_ADDRESS_BLOCK_H
#define KRAFT_BASE_ADDRESS_BLOCK_H

#include "core/base/slice.h"

struct address_block {
    uint8_t bytes[16];
    size_t size; // 4 or 16
    size_t bits; // leading bits that count
};

// Whom a listener without a host and without logins accepts, beside the networks of net/open_listener.h.
#define OPEN_NETWORKS_KEY "kraft.open.listener.networks"
struct open_networks {
    struct address_block *blocks;
    uint32_t count;
};

// `size` is 4 or 16. An IPv4 address in IPv6 form becomes IPv4.
struct address_block address_block_of(const void *bytes, size_t size, size_t bits);
bool address_block_parse(struct slice text, struct address_block *out); // "10.0.0.0/8" or an address
bool address_block_contains(const struct address_block *outer, const struct address_block *inner);

#endif
