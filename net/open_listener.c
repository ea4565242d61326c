// SPDX-License-Identifier: Apache-2.0
// Judges the address of a new connection; see open_listener.h.
#include "net/open_listener.h"

#include <netinet/in.h>

#include "core/base/mem.h"
#include "net/world.h"

#define ATTACHED_LIFE_US 1000000 // interfaces come and go, but a flood must not have them listed each time

static const struct address_block private_networks[] = {
    {{127}, 4, 8},          // loopback
    {{10}, 4, 8},           // RFC 1918
    {{172, 16}, 4, 12},     // RFC 1918
    {{192, 168}, 4, 16},    // RFC 1918
    {{100, 64}, 4, 10},     // RFC 6598, which VPNs and the pods of some clouds use
    {{169, 254}, 4, 16},    // link-local
    {{[15] = 1}, 16, 128},  // loopback
    {{0xfc}, 16, 7},        // RFC 4193
    {{0xfe, 0x80}, 16, 10}, // link-local
};

static struct slice bytes_of(const struct sockaddr *address, sa_family_t family)
{
    const union address *a = (const void *)address;
    return family == AF_INET6 ? slice_of(&a->six.sin6_addr, 16) : slice_of(&a->four.sin_addr, 4);
}

static bool any_contains(const struct address_block *blocks, size_t count, const struct address_block *peer)
{
    for (size_t i = 0; i < count; i++)
        if (address_block_contains(&blocks[i], peer))
            return true;
    return false;
}

static struct address_block network_of(const uv_interface_address_t *interface)
{
    const struct sockaddr *address = (const void *)&interface->address;
    struct slice bytes = bytes_of(address, address->sa_family);
    struct slice mask = bytes_of((const void *)&interface->netmask, address->sa_family);
    size_t bits = 0;
    for (size_t i = 0; i < mask.len; i++)
        bits += (size_t)__builtin_popcount(mask.data[i]);
    return address_block_of(bytes.data, bytes.len, bits > 0 ? bits : 8 * bytes.len); // /0 is no network
}

// If the system cannot list them now, the last list stands.
static void read_attached(struct open_listener *l)
{
    uv_interface_address_t *interfaces = NULL;
    int count = 0;
    mono_us now = node_clock(l->node);
    if (now < l->attached_until || uv_interface_addresses(&interfaces, &count) != 0)
        return;
    l->attached_until = now + ATTACHED_LIFE_US;
    mem_free(l->attached.blocks);
    l->attached = (struct open_networks){mem_calloc((size_t)count + 1, sizeof *l->attached.blocks), 0};
    for (int i = 0; i < count; i++)
        l->attached.blocks[l->attached.count++] = network_of(&interfaces[i]);
    uv_free_interface_addresses(interfaces, count);
}

bool open_listener_admits(struct open_listener *l, const struct sockaddr *peer)
{
    if (!l->stated)
        return true;
    struct slice bytes = bytes_of(peer, peer->sa_family);
    struct address_block address = address_block_of(bytes.data, bytes.len, 8 * bytes.len);
    if (any_contains(private_networks, sizeof private_networks / sizeof *private_networks, &address) ||
        any_contains(l->stated->blocks, l->stated->count, &address))
        return true;
    read_attached(l);
    if (any_contains(l->attached.blocks, l->attached.count, &address))
        return true;
    char text[INET6_ADDRSTRLEN] = "";
    (void)uv_inet_ntop(address.size == 4 ? AF_INET : AF_INET6, address.bytes, text, sizeof text);
    net_log_limited(
        l->node, &l->node->limit_stranger, LOG_LEVEL_WARN,
        "refused a public address, because the listener has no logins",
        "port=%u client=%s hint=\"give the listener logins, or add the address to " OPEN_NETWORKS_KEY "\"",
        l->port, text);
    return false;
}

void open_listener_fini(struct open_listener *l)
{
    mem_free(l->attached.blocks);
}
