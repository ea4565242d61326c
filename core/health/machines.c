// SPDX-License-Identifier: Apache-2.0
// Groups nodes by the kernels on which they run, and by the hosts that they advertise.
//
// Brokers on different machines often have one host in common: that of a load balancer, or localhost for a
// port that a container publishes. If one common host sufficed, such a cluster would pass for one machine. So
// two nodes share a machine only if one of them has no host that the other lacks, and a loopback address
// counts only for a node that has no other.
//
// Containers have names of their own, but the boot id of their host. Virtual machines show neither.
#include "core/health/machines.h"

#include <strings.h>

#include "core/base/address.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"

struct hosts {
    struct slice *names;
    int32_t count;       // 0: not known
    struct slice kernel; // the node's FEATURE_KERNEL; empty if it has none
};

static struct hosts hosts_of(const struct image_endpoint *endpoints, int32_t count, struct arena *arena)
{
    struct hosts hosts = {.names = arena_alloc(arena, ((size_t)count + 1) * sizeof *hosts.names)};
    bool has_loopback = false;
    for (int32_t i = 0; i < count; i++) {
        struct slice host = endpoints[i].host;
        if (address_is_loopback(host))
            has_loopback = true;
        else if (host.len > 0 && !slice_equal_str(host, "0.0.0.0") && !slice_equal_str(host, "::"))
            hosts.names[hosts.count++] = host;
    }
    if (hosts.count == 0 && has_loopback)
        hosts.names[hosts.count++] = SLICE_LIT("localhost");
    return hosts;
}

static struct slice kernel_of(const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct slice rest = features[i].name;
        if (private_state_take_prefix(&rest, SLICE_LIT(FEATURE_KERNEL)))
            return rest;
    }
    return SLICE_NULL;
}

static bool has_host(struct hosts hosts, struct slice name)
{
    for (int32_t i = 0; i < hosts.count; i++)
        if (hosts.names[i].len == name.len &&
            strncasecmp((const char *)hosts.names[i].data, (const char *)name.data, name.len) == 0)
            return true;
    return false;
}

static bool is_within(struct hosts part, struct hosts whole)
{
    for (int32_t i = 0; i < part.count; i++)
        if (!has_host(whole, part.names[i]))
            return false;
    return part.count > 0;
}

static bool are_one_machine(struct hosts a, struct hosts b)
{
    return (a.kernel.len > 0 && slice_equal(a.kernel, b.kernel)) || is_within(a, b) || is_within(b, a);
}

// `hosts` has an entry for each node, this one included.
static void place_node(struct machines *m, const struct hosts *hosts, struct placed_node node)
{
    int32_t own = m->nodes_count++, other = 0;
    while (other < own && !are_one_machine(hosts[own], hosts[other]))
        other++;
    node.machine = other < own ? m->nodes[other].machine : own;
    m->count += other == own;
    m->nodes[own] = node;
}

struct machines machines_of(const struct image *image, struct broker_list voters, struct arena *arena)
{
    size_t capacity = (size_t)image_broker_count(image) + (size_t)voters.count + 1;
    struct machines m = {.nodes = arena_alloc(arena, capacity * sizeof *m.nodes)};
    struct hosts *hosts = arena_zalloc(arena, capacity * sizeof *hosts);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));) {
        hosts[m.brokers_count] = hosts_of(b->endpoints, b->endpoints_count, arena);
        hosts[m.brokers_count++].kernel = kernel_of(b->features, b->features_count);
        place_node(&m, hosts, (struct placed_node){.id = b->id, .broker = b});
    }
    for (int32_t i = 0; i < voters.count; i++) {
        const struct image_controller *c = image_controller(image, voters.ids[i]);
        int32_t combined = c && controller_is_separate(c) ? -1 : machines_find_broker(&m, voters.ids[i]);
        if (combined >= 0) {
            m.nodes[combined].is_voter = true;
            continue;
        }
        if (c) {
            hosts[m.nodes_count] = hosts_of(c->endpoints, c->endpoints_count, arena);
            hosts[m.nodes_count].kernel = kernel_of(c->features, c->features_count);
        }
        place_node(&m, hosts, (struct placed_node){.id = voters.ids[i], .is_voter = true});
    }
    return m;
}

int32_t machines_find_broker(const struct machines *m, broker_id id)
{
    int32_t low = 0, high = m->brokers_count;
    while (low < high) {
        int32_t middle = low + ((high - low) / 2);
        if (m->nodes[middle].id == id)
            return middle;
        if (m->nodes[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return -1;
}
