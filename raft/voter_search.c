// SPDX-License-Identifier: Apache-2.0
// Finds voters of a dynamic quorum that have moved, and warns while no majority can be reached.
//
// A voter's new address enters the log only through a leader, so a quorum whose voters all moved would never
// learn them. A member that cannot be reached at its recorded address is therefore dialled at the configured
// addresses in turn. The handshake names whom the caller wants, so every other controller refuses it.
#include <stdio.h>

#include "raft/advice.h"
#include "raft/quorum_impl.h"

static bool same_address(const struct quorum_endpoint *a, const struct quorum_endpoint *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

const struct quorum_endpoint *voter_search_address(const struct peer *p)
{
    return p->guess == 0 ? &p->endpoint : &p->q->transport.addresses[p->guess - 1];
}

static bool is_taken(struct quorum *q, const struct quorum_endpoint *address)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->out && p->out->ready && same_address(voter_search_address(p), address))
            return true;
    }
    return same_address(&q->opts.endpoints[0], address);
}

bool voter_search_next(struct peer *p)
{
    struct quorum *q = p->q;
    while (q->dynamic && p->guess < q->opts.addresses_count) {
        const struct quorum_endpoint *address = &q->transport.addresses[p->guess++];
        if (!same_address(address, &p->endpoint) && !is_taken(q, address))
            return true;
    }
    p->guess = 0;
    p->rounds++;
    return false;
}

void voter_search_note(struct peer *p, const char *refusal)
{
    if (p->guess == 0)
        (void)snprintf(p->refusal, sizeof p->refusal, "%s", refusal ? refusal : "");
}

const char *quorum_refusal_of(int err)
{
    if (err == ERR_RESET)
        return "it closes the connection: this is no controller listener, or the TLS or SASL settings differ";
    return err == ERR_LOGIN ? "it refuses the login" : NULL;
}

uint32_t quorum_list_refusals(struct quorum *q, struct strbuf *out)
{
    const struct voter_set *set = quorum__voters(q);
    uint32_t count = 0;
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct quorum_server *s = &set->servers[i];
        const struct peer *p = transport_peer(q, s->id);
        if (s->role == RAFT_VOTER && p && !transport_connected(p) && !p->kafka.confirmed &&
            p->refusal[0] != '\0')
            strbuf_printf(out, "%s%d@%s:%u: %s", count++ ? "; " : "", (int)s->voter.id, p->endpoint.host,
                          (unsigned)p->endpoint.port, p->refusal);
    }
    return count;
}

// Returns how many voters have no connection, and lists them in `names` unless that is NULL.
static uint32_t list_unreachable(struct quorum *q, const struct voter_set *set, struct strbuf *names)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_server *s = &set->servers[i];
        const struct peer *p = transport_peer(q, s->id);
        if (s->role != RAFT_VOTER || !p || transport_connected(p))
            continue;
        if (names)
            strbuf_printf(names, "%s%d@%s:%u", count ? "," : "", (int)s->voter.id, p->endpoint.host,
                          (unsigned)p->endpoint.port);
        count++;
    }
    return count;
}

void voter_search_report(struct quorum *q)
{
    const struct voter_set *set = quorum__voters(q);
    uint32_t voters = voter_set_voters(set);
    mono_us now = node_clock(q->opts.node);
    // A voter without a leader stays a candidate. Other members need no majority.
    if (q->raft.state != RAFT_CANDIDATE || voters - list_unreachable(q, set, NULL) > voters / 2) {
        q->transport.warn_at = 0;
        return;
    }
    if (q->transport.warn_at == 0)
        q->transport.warn_at = now + RAFT_NO_QUORUM_MS * 1000ull;
    if (now < q->transport.warn_at)
        return;
    q->transport.warn_at = now + RAFT_NO_QUORUM_AGAIN_MS * 1000ull;
    if (quorum_has_kafka_voter(q)) { // Kafka may have a quorum, beside which a recovery would found a second
        log_warn(q->log, "raft", "this voter waits until a majority of the voters runs Kraft",
                 "voters=%u advice=\"finish the move from or to Apache Kafka (migrating.md)\"", voters);
        return;
    }
    struct strbuf names;
    strbuf_init(&names);
    if (quorum_list_refusals(q, &names) > 0) {
        log_warn(q->log, "raft", "no quorum: other voters run, but refuse this one",
                 "voters=%u advice=\"%s\" refusals=\"%s\"", voters,
                 "remove the cause that they name; kraft-admin quorum describe shows all voters",
                 strbuf_text(&names));
        strbuf_fini(&names);
        return;
    }
    (void)list_unreachable(q, set, &names);
    log_warn(q->log, "raft", "no quorum: a majority of the voters cannot be reached",
             "voters=%u unreachable=%s advice=\"start them, or list their new addresses in %s; %s\"", voters,
             strbuf_text(&names),
             q->dynamic ? "controller.quorum.bootstrap.servers" : "controller.quorum.voters",
             quorum__is_unformed(q) ? "in a new cluster, all of them need the same --initial-controllers list"
                                    : "if their disks are lost, " ADVICE_RECOVER);
    strbuf_fini(&names);
}
