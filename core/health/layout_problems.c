// SPDX-License-Identifier: Apache-2.0
// Compares the nodes' listeners, ids and racks. It reports and never refuses: a cluster that comes from
// Apache Kafka may have any of these.
#include "core/health/layout_problems.h"

#include <strings.h>

#include "core/base/strbuf.h"
#include "core/metadata/release.h"

// ---- registrations --------------------------------------------------------------------------------------

static const struct image_broker *next_running(const struct image *image, const struct image_broker *b)
{
    while ((b = image_broker_next(image, b)) != NULL && b->fenced)
        continue;
    return b;
}

static const struct image_endpoint *endpoint_of(const struct image_broker *b, struct slice listener)
{
    for (int32_t i = 0; i < b->endpoints_count; i++)
        if (slice_equal(b->endpoints[i].name, listener))
            return &b->endpoints[i];
    return NULL;
}

static bool is_same_address(const struct image_endpoint *a, const struct image_endpoint *b)
{
    return a->port == b->port && a->host.len == b->host.len && a->host.len > 0 &&
           strncasecmp((const char *)a->host.data, (const char *)b->host.data, a->host.len) == 0;
}

// The running broker with the lowest id that has this listener: anywhere, or at the same address.
static const struct image_broker *first_with(const struct image *image, const struct image_endpoint *e,
                                             bool at_same_address)
{
    const struct image_broker *b = NULL;
    while ((b = next_running(image, b)) != NULL) {
        const struct image_endpoint *own = endpoint_of(b, e->name);
        if (own && (!at_same_address || is_same_address(own, e)))
            break;
    }
    return b;
}

// `first` is the first broker at the address of its endpoint `e`.
static void find_shared_address(struct problems *list, const struct image *image,
                                const struct image_broker *first, const struct image_endpoint *e)
{
    struct strbuf others = {0};
    for (const struct image_broker *b = first; (b = next_running(image, b)) != NULL;) {
        const struct image_endpoint *own = endpoint_of(b, e->name);
        if (own && is_same_address(own, e))
            strbuf_printf(&others, ", %d", b->id);
    }
    if (others.len > 0)
        problems_add(list, PROBLEM_WRONG_LISTENERS, OF_CLUSTER,
                     "listener " SLICE_FMT " has the one address " SLICE_FMT ":%u on brokers %d%s",
                     SLICE_ARG(e->name), SLICE_ARG(e->host), e->port, first->id, strbuf_text(&others));
    strbuf_fini(&others);
}

// `first` is the first broker with the listener of its endpoint `e`.
static void find_other_listeners(struct problems *list, const struct image *image,
                                 const struct image_broker *first, const struct image_endpoint *e)
{
    for (const struct image_broker *b = NULL; (b = next_running(image, b)) != NULL;) {
        const struct image_endpoint *own = endpoint_of(b, e->name);
        if (!own)
            problems_add(list, PROBLEM_LISTENERS_DIFFER, OF_NODE(b->id),
                         "lacks the listener " SLICE_FMT ", which broker %d has", SLICE_ARG(e->name),
                         first->id);
        else if (own->security_protocol != e->security_protocol)
            problems_add(list, PROBLEM_LISTENERS_DIFFER, OF_NODE(b->id),
                         "has another security protocol on the listener " SLICE_FMT " than broker %d",
                         SLICE_ARG(e->name), first->id);
    }
}

void problems_of_registrations(struct problems *list, const struct image *image, struct broker_list voters)
{
    for (const struct image_broker *b = NULL; (b = next_running(image, b)) != NULL;) {
        for (const struct image_endpoint *e = b->endpoints; e < b->endpoints + b->endpoints_count; e++) {
            if (first_with(image, e, true) == b)
                find_shared_address(list, image, b, e);
            if (first_with(image, e, false) == b)
                find_other_listeners(list, image, b, e);
        }
        // The registration of a controller that has left the quorum may be older than the broker.
        const struct image_controller *c = image_controller(image, b->id);
        if (c && controller_is_separate(c) && broker_list_has(voters, b->id))
            problems_add(list, PROBLEM_SHARED_NODE_ID, OF_NODE(b->id), NULL);
    }
}

// ---- racks ----------------------------------------------------------------------------------------------

static struct slice rack_of_broker(const struct image *image, broker_id id)
{
    const struct image_broker *b = image_broker(image, id);
    return b ? b->rack : SLICE_NULL;
}

static struct slice rack_of_voter(const struct image *image, node_id id)
{
    const struct image_controller *c = image_controller(image, id);
    return c && controller_is_separate(c) ? controller_rack(c) : rack_of_broker(image, id);
}

static struct rack_risk *risk_of(struct rack_risk *risks, struct slice rack)
{
    while (risks && !slice_equal(risks->rack, rack))
        risks = risks->next;
    return risks;
}

struct rack_risk *rack_risks_create(const struct image *image, struct arena *arena)
{
    struct rack_risk *risks = NULL, **end = &risks;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        if (b->rack.len == 0 || risk_of(risks, b->rack))
            continue;
        *end = arena_dup(arena, &(struct rack_risk){.rack = b->rack}, sizeof *risks);
        end = &(*end)->next;
    }
    return risks;
}

// A move's new replicas count once it has ended. A single replica is a problem of its own.
void rack_risks_count(struct rack_risk *risks, const struct image *image, const struct image_topic *t,
                      partition_id index, int32_t min_isr)
{
    const struct image_partition *p = topic_partition(t, index);
    struct slice racks[IMAGE_REPLICAS_MAX];
    int32_t replicas = 0;
    for (int32_t i = 0; risks && i < p->replicas_count; i++)
        if (!broker_list_has(PARTITION_LIST(p, adding), partition_replicas(p)[i]))
            racks[replicas++] = rack_of_broker(image, partition_replicas(p)[i]);
    int32_t fatal = min_isr < replicas ? replicas - min_isr + 1 : 1; // so many in one rack
    for (int32_t i = 0; replicas > 1 && i < replicas; i++) {
        int32_t inside = 1;
        for (int32_t k = 0; k < i; k++)
            inside += slice_equal(racks[k], racks[i]);
        struct rack_risk *r = inside == fatal ? risk_of(risks, racks[i]) : NULL;
        if (r && r->partitions++ == 0)
            r->first = (struct problem_subject){.node = -1, .topic = topic_name(t), .partition = index};
    }
}

static void examine_voter_racks(struct problems *list, const struct image *image, struct broker_list voters)
{
    for (int32_t i = 0; i < voters.count; i++) {
        struct slice rack = rack_of_voter(image, voters.ids[i]);
        int32_t inside = 0;
        for (int32_t k = 0; k < voters.count && rack.len > 0; k++)
            inside += slice_equal(rack_of_voter(image, voters.ids[k]), rack);
        if (inside > 0 && voters.count - inside <= voters.count / 2)
            problems_add(list, PROBLEM_RACK_LOSS, OF_CLUSTER,
                         "rack " SLICE_FMT " would stop the quorum: it has %d of %d voters", SLICE_ARG(rack),
                         inside, voters.count);
    }
}

void problems_of_racks(struct problems *list, const struct image *image, const struct rack_risk *risks,
                       struct broker_list voters)
{
    for (const struct rack_risk *r = risks; r; r = r->next)
        if (r->partitions > 0)
            problems_add(list, PROBLEM_RACK_LOSS, r->first,
                         "rack " SLICE_FMT " would stop writes to %lld partition%s: " SLICE_FMT "-%d%s",
                         SLICE_ARG(r->rack), (long long)r->partitions, r->partitions == 1 ? "" : "s",
                         SLICE_ARG(r->first.topic), r->first.partition, r->partitions == 1 ? "" : ", ...");
    if (voters.count > 1 || image_broker_count(image) > 1) // nobody expects a lone node to survive its rack
        examine_voter_racks(list, image, voters);
}
