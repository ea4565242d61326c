// SPDX-License-Identifier: Apache-2.0
// One probe for each listed name and each voter's, which walks through that name's addresses.
//
// A probe begins at the second address and ends at the first. If there is no second one, and the name is that
// of this node or of a connected voter, it is done without a connection. So a sound cluster makes none.
#include "core/server/active/quorum_search.h"

#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_voters_request.h"
#include "core/protocol/gen/describe_voters_response.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/link/peer_line.h"

#define TICK_MS 1000                 // and the pause between rounds while there is a suspect, or no log
#define ROUND_US 10000000            // the pause otherwise
#define FIRST_EXPLANATION_US 5000000 // after the start; most quorums have formed by then
#define NEXT_EXPLANATION_US 30000000
#define STEP_MS 2000                   // for a connection, and for each response
#define RESPONSE_BYTES_MAX (64u << 10) // ApiVersions, or a step of the login

struct probe {
    struct quorum_search *search;
    struct controller_endpoint at;
    uint8_t address;       // index of the one that is being asked
    struct peer_line line; // CLOSED between rounds
};

struct quorum_search {
    struct controller_node *cn;
    struct node_timer timer;
    mono_us round_at, explain_at; // the next ones
    struct voter_directory *directory;
    unsigned configured; // the first probes; the others are of the voters
    unsigned count;
    struct probe probes[];
};

static bool is_known(const struct probe *p)
{
    struct controller_node *cn = p->search->cn;
    struct quorum_description *d = mem_alloc(sizeof *d);
    struct slice listener = slice_str(p->search->directory->security->listener);
    struct quorum_endpoint at;
    bool known = false;
    quorum_describe(cn->quorum, d);
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++)
        if (quorum_link_to(cn->quorum, m->voter.id) != QUORUM_LINK_DOWN &&
            quorum_endpoint_of(cn->quorum, m->voter.id, listener, &at))
            known |= at.port == p->at.port && strcmp(at.host, p->at.host) == 0;
    mem_free(d);
    return known;
}

static void dial(struct probe *p, uint8_t address)
{
    p->address = address;
    peer_line_dial_address(&p->line, p->at.host, p->at.port, address, true);
}

static void go_on(struct probe *p, bool was_last)
{
    peer_line_close(&p->line);
    if (p->address > 0 && !was_last)
        dial(p, (uint8_t)(p->address + 1));
    else if (p->address > 1 || (p->address == 1 && !is_known(p)))
        dial(p, 0);
}

static int take_response(struct peer_line *l, const void *message)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    const struct kp_describe_voters_response *answer = message;
    char host[64];
    uint16_t port;
    node_conn_peer(l->conn, host, sizeof host, &port);
    if (!slice_is_null(answer->standing))
        other_quorums_note(p->search->cn, answer->standing, slice_str(host));
    go_on(p, false);
    return 0;
}

static void line_ready(struct peer_line *l)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    if (peer_line_version(l, KP_API_DESCRIBE_VOTERS, 0, 0) < 0) {
        go_on(p, false);
        return;
    }
    struct arena arena;
    arena_init(&arena);
    struct kp_describe_voters_request request = {
        .self_only = true, .standing = other_quorums_own_standing(p->search->cn, &arena)};
    peer_line_call(l, KP_API_DESCRIBE_VOTERS, 0, &request, take_response);
    peer_line_expect(l, STEP_MS);
    arena_fini(&arena);
}

// A name server that hangs makes every address time out, so their number is limited too.
static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct probe *p = LIST_ENTRY(l, struct probe, line);
    if (err != ERR_CANCELED)
        go_on(p, err == ERR_RESOLVE || p->address >= QUORUM_SERVERS_MAX);
}

static void add_probe(struct quorum_search *s, const struct controller_endpoint *at)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .lost = line_lost};
    for (const struct probe *p = s->probes; p < s->probes + s->count; p++)
        if (p->at.port == at->port && strcmp(p->at.host, at->host) == 0)
            return;
    struct probe *p = &s->probes[s->count++];
    *p = (struct probe){.search = s, .at = *at};
    peer_line_init(&p->line, &(struct peer_line_opts){.loop = s->cn->opts.loop,
                                                      .ops = &ops,
                                                      .client_id = "kraft-quorum-search",
                                                      .connect_timeout_ms = STEP_MS,
                                                      .versions_timeout_ms = STEP_MS,
                                                      .frame_bytes_max = RESPONSE_BYTES_MAX,
                                                      .security = s->directory->security});
}

static void renew_voters(struct quorum_search *s)
{
    for (unsigned i = s->configured; i < s->count; i++)
        if (s->probes[i].line.state != PEER_LINE_CLOSED)
            return;
    unsigned count;
    struct known_voter *voters = voter_directory_get(s->directory, &count);
    s->count = s->configured;
    for (unsigned i = 0; i < count && i < QUORUM_SERVERS_MAX; i++)
        if (voters[i].at.port != 0)
            add_probe(s, &voters[i].at);
    mem_free(voters);
}

static void tick(struct node_timer *t)
{
    struct quorum_search *s = LIST_ENTRY(t, struct quorum_search, timer);
    struct controller_node *cn = s->cn;
    mono_us now = node_now(cn->opts.loop);
    bool unformed = quorum_log_end(cn->quorum) == 0 && cn->followed_leader < 0;
    node_timer_start(cn->opts.loop, t, TICK_MS);
    if (unformed && now >= s->explain_at) {
        other_quorums_explain(cn);
        s->explain_at = now + NEXT_EXPLANATION_US;
    }
    if (!unformed &&
        !(quorum_is_active(cn->quorum) && (now >= s->round_at || other_quorums_are_suspected(cn))))
        return;
    s->round_at = now + ROUND_US;
    renew_voters(s);
    for (struct probe *p = s->probes; p < s->probes + s->count; p++)
        if (p->line.state == PEER_LINE_CLOSED)
            dial(p, 1);
}

struct quorum_search *quorum_search_start(struct controller_node *cn, struct voter_directory *directory)
{
    struct quorum_search *s =
        mem_zalloc(sizeof *s + (directory->places_count + QUORUM_SERVERS_MAX) * sizeof *s->probes);
    s->cn = cn;
    s->directory = directory;
    s->timer.fire = tick;
    s->explain_at = node_now(cn->opts.loop) + FIRST_EXPLANATION_US;
    for (unsigned i = 0; i < directory->places_count; i++)
        add_probe(s, &directory->places[i]);
    s->configured = s->count;
    node_timer_start(cn->opts.loop, &s->timer, TICK_MS);
    return s;
}

void quorum_search_note_leader(struct quorum_search *s)
{
    s->round_at = 0;
    node_timer_start(s->cn->opts.loop, &s->timer, 0);
}

void quorum_search_free(struct quorum_search *s)
{
    if (!s)
        return;
    node_timer_stop(s->cn->opts.loop, &s->timer);
    for (unsigned i = 0; i < s->count; i++)
        peer_line_close(&s->probes[i].line);
    mem_free(s);
}
