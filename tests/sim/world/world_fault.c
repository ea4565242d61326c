// SPDX-License-Identifier: Apache-2.0
// Faults of the simulated world that are states of a host or of a link: pauses, clocks, cuts, delays, losses.
#include "core/base/assert.h"
#include "tests/sim/world/world_priv.h"

#define WALL_START_MS 1700000000000ll // wall clock when the world begins
#define LOSS_WAIT_US 200000           // first retransmission of a lost packet; doubles
#define LOSS_WAITS_MAX 6              // in a row

// ---- pauses -----------------------------------------------------------------------------------------------
void world_pause(struct world_host *h)
{
    if (!h->node || h->paused)
        return;
    world_mark(h->w, h, "pause", "", 0, 0);
    h->paused = true;
}

void world_resume(struct world_host *h)
{
    if (!h->paused)
        return;
    world_mark(h->w, h, "resume", "", 0, 0);
    h->paused = false;
    world_release_held(h->node);
}

bool world_paused(const struct world_host *h)
{
    return h->paused;
}

void world_host_set_cpu(struct world_host *h, uint32_t run_us, uint32_t period_us)
{
    h->cpu_run_us = run_us;
    h->cpu_period_us = period_us;
}

// ---- clocks -----------------------------------------------------------------------------------------------
mono_us world_host_clock(const struct world_host *h)
{
    int64_t passed = (int64_t)(h->w->now - h->clock_at);
    return h->clock_base + (mono_us)(passed + passed * h->clock_ppm / 1000000);
}

mono_us world_host_mono(const struct world_host *h)
{
    return world_host_clock(h) - h->mono_origin;
}

mono_us world_until(const struct world_host *h, mono_us mono)
{
    mono_us now = world_host_mono(h);
    if (mono <= now)
        return h->w->now;
    if (h->clock_ppm == 0)
        return h->w->now + (mono - now);
    mono_us rate = (mono_us)(1000000 + h->clock_ppm), left = mono - now;
    return h->w->now + left / rate * 1000000 + (left % rate * 1000000) / rate + 2; // never too early
}

time_ms world_host_wall(const struct world_host *h)
{
    return (time_ms)(WALL_START_MS + (int64_t)(world_host_clock(h) / 1000) + h->wall_jump_ms);
}

void world_clock_jump(struct world_host *h, int64_t ms)
{
    world_mark(h->w, h, "clock jump", "", (uint64_t)ms, 0);
    h->wall_jump_ms += ms;
}

void world_clock_drift(struct world_host *h, int32_t ppm)
{
    MUST(ppm >= -500000 && ppm <= 500000);
    world_mark(h->w, h, "clock drift", "", (uint64_t)(int64_t)ppm, 0);
    h->clock_base = world_host_clock(h);
    h->clock_at = h->w->now;
    h->clock_ppm = ppm;
}

// ---- links ------------------------------------------------------------------------------------------------
struct world_link *world_link(struct world *w, const struct world_host *from, const struct world_host *to)
{
    return &w->links[from->number][to->number];
}

bool world_is_cut(const struct world *w, const struct world_host *from, const struct world_host *to)
{
    return w->links[from->number][to->number].cut;
}

void world_cut_one_way(struct world *w, struct world_host *from, struct world_host *to, bool cut)
{
    world_mark(w, from, cut ? "cut" : "uncut", to->name, 0, 0);
    world_link(w, from, to)->cut = cut;
}

void world_cut(struct world *w, struct world_host *a, struct world_host *b, bool cut)
{
    world_cut_one_way(w, a, b, cut);
    world_cut_one_way(w, b, a, cut);
}

void world_cut_all(struct world *w, struct world_host *a, bool cut)
{
    for (unsigned i = 0; i < w->hosts_count; i++) {
        if (w->hosts[i] != a)
            world_cut(w, a, w->hosts[i], cut);
    }
}

void world_set_link_us(struct world *w, struct world_host *from, struct world_host *to, uint32_t min,
                       uint32_t max)
{
    world_mark(w, from, "link delay", to->name, min, max);
    world_link(w, from, to)->us_min = min;
    world_link(w, from, to)->us_max = max;
}

void world_set_link_loss(struct world *w, struct world_host *from, struct world_host *to,
                         uint32_t per_million)
{
    world_mark(w, from, "link loss", to->name, per_million, 0);
    world_link(w, from, to)->loss = per_million;
}

void world_host_set_link_rates(struct world_host *h, uint32_t in, uint32_t out)
{
    h->in.rate = in;
    h->out.rate = out;
}

void world_host_set_zone(struct world_host *h, unsigned zone)
{
    h->zone = zone;
}

mono_us world_net_delay(struct world *w, const struct world_host *from, const struct world_host *to)
{
    const struct world_link *l = world_link(w, from, to);
    mono_us us = world_between(w, w->times.net_us_min, w->times.net_us_max);
    if (from->zone != 0 && to->zone != 0 && from->zone != to->zone)
        us += w->times.zone_us;
    if (l->us_max)
        us += world_between(w, l->us_min, l->us_max);
    for (unsigned i = 0; l->loss && i < LOSS_WAITS_MAX && world_between(w, 1, 1000000) <= l->loss; i++)
        us += (mono_us)LOSS_WAIT_US << i;
    return us;
}

static void reset_host(struct node *n, const struct world_host *peer)
{
    struct node_conn *next;
    for (struct node_conn *c = n ? n->conns : NULL; c; c = next) {
        next = c->next_of;
        if (!peer || c->peer_host == peer)
            world_conn_reset(c);
    }
}

void world_reset_links(struct world *w, struct world_host *a, struct world_host *b)
{
    world_mark(w, a, "reset", b ? b->name : "*", 0, 0);
    // The ends of one side are enough but where the other side is unknown to it.
    reset_host(a->node, b);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        if (!b || w->hosts[i] == b)
            reset_host(w->hosts[i]->node, a);
    }
}

enum world_port_rule world_port_rule(const struct world *w, const struct world_host *dialer,
                                     const struct world_host *listener, uint16_t port)
{
    const struct world_closed_port *closed = w->links[dialer->number][listener->number].closed;
    for (unsigned i = 0; i < WORLD_CLOSED_PORTS_MAX; i++)
        if (closed[i].port == port)
            return (enum world_port_rule)closed[i].rule;
    return WORLD_PORT_OPEN;
}

void world_set_port(struct world *w, struct world_host *dialer, struct world_host *listener, uint16_t port,
                    enum world_port_rule rule)
{
    world_mark(w, dialer, "port rule", listener->name, port, rule);
    struct world_closed_port *closed = world_link(w, dialer, listener)->closed;
    unsigned i = 0;
    while (i < WORLD_CLOSED_PORTS_MAX && closed[i].port != port && closed[i].port != 0)
        i++;
    MUST(i < WORLD_CLOSED_PORTS_MAX);
    closed[i] = (struct world_closed_port){port, (uint8_t)rule};
    struct node_conn *next;
    for (struct node_conn *c = dialer->node ? dialer->node->conns : NULL; c; c = next) {
        next = c->next_of;
        if (rule == WORLD_PORT_REFUSES && c->dialer && c->peer_host == listener && c->port == port)
            world_conn_reset(c);
    }
}

void world_heal_links(struct world *w)
{
    world_mark(w, NULL, "heal", "links", 0, 0);
    memset(w->links, 0, sizeof w->links);
}

void world_heal(struct world *w)
{
    world_heal_links(w);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        world_host_set_disk_us(w->hosts[i], 0, 0);
        world_host_set_job_us(w->hosts[i], 0, 0);
        world_disk_stick(w->hosts[i], false);
        world_host_set_disk_rate(w->hosts[i], 0);
        world_host_set_link_rates(w->hosts[i], 0, 0);
        world_host_set_cpu(w->hosts[i], 0, 0);
        world_host_fail_lookups(w->hosts[i], false);
        world_resume(w->hosts[i]);
    }
}
