// SPDX-License-Identifier: Apache-2.0
// Member lookup, static membership (KIP-345) and the choice of a classic protocol.
#include "core/group/roster.h"

#include "core/base/mem.h"

void roster_init(struct roster *r)
{
    list_init(&r->members);
    hmap_init_for_peers(&r->by_id, HMAP_SLICE);
    hmap_init_for_peers(&r->by_instance, HMAP_SLICE);
}

void roster_fini(struct roster *r)
{
    MUST(list_is_empty(&r->members));
    hmap_fini(&r->by_id);
    hmap_fini(&r->by_instance);
}

void roster_add(struct roster *r, struct member *m, struct slice id)
{
    text_set(&m->id, id);
    hmap_put(&r->by_id, m->id, m);
    list_add_tail(&r->members, &m->link);
}

void roster_remove(struct roster *r, struct member *m, struct shard *s)
{
    shard_timer_stop(s, &m->session);
    list_remove(&m->link);
    hmap_remove(&r->by_id, m->id);
    roster_set_instance(r, m, SLICE_NULL);
    text_free(&m->id);
    text_free(&m->client_id);
    text_free(&m->client_host);
    mem_free(m->protocols);
}

void roster_rename(struct roster *r, struct member *m, struct slice id)
{
    hmap_remove(&r->by_id, m->id);
    text_set(&m->id, id);
    hmap_put(&r->by_id, m->id, m);
}

bool roster_set_instance(struct roster *r, struct member *m, struct slice instance_id)
{
    if (slice_equal(m->instance_id, instance_id))
        return false;
    if (roster_find_static(r, m->instance_id) == m)
        hmap_remove(&r->by_instance, m->instance_id);
    text_set(&m->instance_id, instance_id);
    if (!slice_is_null(instance_id))
        hmap_put(&r->by_instance, m->instance_id, m);
    return true;
}

struct member *roster_find(const struct roster *r, struct slice id)
{
    return slice_is_null(id) ? NULL : hmap_get(&r->by_id, id);
}

struct member *roster_find_static(const struct roster *r, struct slice instance_id)
{
    return slice_is_null(instance_id) ? NULL : hmap_get(&r->by_instance, instance_id);
}

struct member *roster_find_joiner(const struct roster *r, const struct kp_join_group_request *in)
{
    return in->member_id.len > 0 ? roster_find(r, in->member_id)
                                 : roster_find_static(r, in->group_instance_id);
}

int64_t member_id_time(struct slice id)
{
    static const char form[] = "-tttttttt-tttt-vxxx-xxxx-xxxxxxxxxxxx";
    static const char digits[] = "0123456789abcdef";
    if (id.len < sizeof form - 1)
        return -1;
    const uint8_t *text = id.data + id.len - (sizeof form - 1);
    int64_t time = 0;
    for (size_t i = 0; form[i]; i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);
        if (form[i] == '-' ? text[i] != '-' : !digit)
            return -1;
        if (form[i] == 't')
            time = time * 16 + (digit - digits);
        if (form[i] == 'v' && text[i] != '7')
            time = 0;
    }
    return time;
}

// Clients give up when they are fenced, so only a member that was really replaced is. A sender without an id
// has lost its session. One with a later id than the holder's got it in a rebalance that a previous
// coordinator never stored. Both join again.
int16_t roster_identify(const struct roster *r, struct slice id, struct slice instance_id,
                        struct member **out)
{
    *out = slice_is_null(instance_id) ? roster_find(r, id) : roster_find_static(r, instance_id);
    if (!*out)
        return KE_UNKNOWN_MEMBER_ID;
    if (slice_equal((*out)->id, id))
        return KE_NONE;
    int64_t holder_time = member_id_time((*out)->id);
    bool is_later = holder_time >= 0 && member_id_time(id) > holder_time;
    return id.len == 0 || is_later ? KE_UNKNOWN_MEMBER_ID : KE_FENCED_INSTANCE_ID;
}

// ---- protocols

static int32_t find_protocol(const member_protocol *protocols, int32_t count, struct slice name)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal(protocols[i].name, name))
            return i;
    return -1;
}

struct slice member_metadata(const struct member *m, struct slice protocol)
{
    int32_t i = find_protocol(m->protocols, m->protocols_count, protocol);
    return i < 0 ? SLICE_NULL : m->protocols[i].metadata;
}

static bool all_support(const struct roster *r, struct slice name)
{
    LIST_FOR_EACH(it, &r->members)
    {
        const struct member *m = LIST_ENTRY(it, struct member, link);
        if (m->protocols_count > 0 && find_protocol(m->protocols, m->protocols_count, name) < 0)
            return false;
    }
    return true;
}

// The members always share a protocol, so a client that supports all of one member's supports that one too.
static bool covers_first_member(const struct roster *r, const member_protocol *protocols, int32_t count)
{
    const struct member *first = LIST_ENTRY(list_first(&r->members), struct member, link);
    for (int32_t i = 0; i < first->protocols_count; i++)
        if (find_protocol(protocols, count, first->protocols[i].name) < 0)
            return false;
    return first->protocols_count > 0;
}

bool roster_accepts(const struct roster *r, const member_protocol *protocols, int32_t count)
{
    if (count > PROTOCOLS_MAX)
        return false;
    if (!list_is_empty(&r->members) && covers_first_member(r, protocols, count))
        return true;
    for (int32_t i = 0; i < count; i++)
        if (all_support(r, protocols[i].name))
            return true;
    return false;
}

struct slice roster_elect_protocol(const struct roster *r)
{
    if (list_is_empty(&r->members))
        return SLICE_NULL;
    const struct member *first = LIST_ENTRY(list_first(&r->members), struct member, link);
    member_protocol candidates[PROTOCOLS_MAX];
    int32_t votes[PROTOCOLS_MAX] = {0};
    int32_t count = 0;
    for (int32_t i = 0; i < first->protocols_count && count < PROTOCOLS_MAX; i++)
        if (all_support(r, first->protocols[i].name))
            candidates[count++] = first->protocols[i];
    if (count == 0)
        return SLICE_NULL;
    int32_t winner = 0;
    LIST_FOR_EACH(it, &r->members)
    {
        const struct member *m = LIST_ENTRY(it, struct member, link);
        int32_t choice = -1;
        for (int32_t i = 0; i < m->protocols_count && choice < 0; i++)
            choice = find_protocol(candidates, count, m->protocols[i].name);
        if (choice >= 0 && ++votes[choice] > votes[winner])
            winner = choice;
    }
    return candidates[winner].name;
}

bool member_has_protocols(const struct member *m, const member_protocol *protocols, int32_t count)
{
    if (m->protocols_count != count)
        return false;
    for (int32_t i = 0; i < count; i++)
        if (!slice_equal(m->protocols[i].name, protocols[i].name) ||
            !slice_equal(m->protocols[i].metadata, protocols[i].metadata))
            return false;
    return true;
}

static struct slice pack(uint8_t **at, struct slice bytes)
{
    struct slice copy = slice_of(*at, bytes.len);
    if (bytes.len > 0)
        memcpy(*at, bytes.data, bytes.len);
    *at += bytes.len;
    return copy;
}

bool member_set_protocols(struct member *m, const member_protocol *protocols, int32_t count)
{
    if (member_has_protocols(m, protocols, count))
        return false;
    size_t size = (size_t)count * sizeof *protocols;
    for (int32_t i = 0; i < count; i++)
        size += protocols[i].name.len + protocols[i].metadata.len;
    mem_free(m->protocols);
    m->protocols = mem_zalloc(size);
    m->protocols_count = count;
    uint8_t *at = (uint8_t *)(m->protocols + count);
    for (int32_t i = 0; i < count; i++) {
        m->protocols[i].name = pack(&at, protocols[i].name);
        m->protocols[i].metadata = pack(&at, protocols[i].metadata);
    }
    return true;
}

// ---- other details

bool member_set_join(struct member *m, const struct kp_join_group_request *in)
{
    // Version 0 has no rebalance timeout.
    int32_t rebalance_ms = in->rebalance_timeout_ms < 0 ? in->session_timeout_ms : in->rebalance_timeout_ms;
    bool changed = m->session_timeout_ms != in->session_timeout_ms || m->rebalance_timeout_ms != rebalance_ms;
    m->session_timeout_ms = in->session_timeout_ms;
    m->rebalance_timeout_ms = rebalance_ms;
    return member_set_protocols(m, in->protocols, in->protocols_count) || changed;
}

// Kafka shows an address the way Java prints it, after a slash.
bool member_set_host(struct member *m, struct shard *s, const struct shard_call *call)
{
    return text_set(&m->client_host,
                    slice_str(arena_printf(&s->scratch, "/" SLICE_FMT, SLICE_ARG(call->ctx->client_host))));
}

bool member_set_client(struct member *m, struct shard *s, const struct shard_call *call)
{
    bool changed = text_set(&m->client_id, slice_is_null(call->client_id) ? SLICE_LIT("") : call->client_id);
    return member_set_host(m, s, call) || changed;
}

void roster_add_copy(struct roster *r, struct member *to, const struct member *from)
{
    roster_add(r, to, from->id);
    roster_set_instance(r, to, from->instance_id);
    text_set(&to->client_id, from->client_id);
    text_set(&to->client_host, from->client_host);
    member_set_protocols(to, from->protocols, from->protocols_count);
    to->session_timeout_ms = from->session_timeout_ms;
    to->rebalance_timeout_ms = from->rebalance_timeout_ms;
}
