// SPDX-License-Identifier: Apache-2.0
// Keeps the node's list of voters and its kraft.version current, from whichever source it has the log.
#include "core/server/server_priv.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "raft/voter_set.h"
#include "core/server/controller_client/listener_check.h"
#include "core/metadata/controller_listeners.h"

void server_set_kraft_version(struct server *s, int16_t level)
{
    for (uint32_t i = 0; i < s->listeners_count; i++)
        if (atomic_load(&s->listeners[i].request.kraft_version) != level) // data loops read beside it
            atomic_store(&s->listeners[i].request.kraft_version, level);
}

int16_t server_kraft_version(const struct server *s)
{
    return atomic_load(&s->listeners[0].request.kraft_version);
}

static struct known_voter known(node_id id, struct uuid directory_id, struct slice host, uint16_t port)
{
    struct known_voter v = {.at = {.id = id, .port = port}, .directory_id = directory_id};
    (void)snprintf(v.at.host, sizeof v.at.host, SLICE_FMT, SLICE_ARG(host));
    return v;
}

static struct known_voter known_of(const struct server *s, const struct quorum_voter *v)
{
    const struct quorum_endpoint *e = quorum_voter_to_dial(v, s->to_controllers.listener);
    return known(v->id, v->directory_id, slice_str(e->host), e->port);
}

void server_voters_init(struct server *s)
{
    struct known_voter voters[QUORUM_SERVERS_MAX];
    unsigned count = 0;
    s->voters = voter_directory_create(s->places, s->places_count, &s->to_controllers);
    s->listener_check = listener_check_create(server_signal_loop(s), s->log, s->voters, s->config->id);
    voter_directory_load(s->voters, s->opts.fs, s->config->metadata_log_dir);
    for (uint32_t i = 0; i < s->listeners_count; i++)
        s->listeners[i].request.voters = s->voters;
    for (; count < s->config->voters_count && count < QUORUM_SERVERS_MAX; count++) {
        const struct config_voter *v = &s->config->voters[count];
        voters[count] = known(v->id, UUID_ZERO, v->host, v->port);
    }
    voter_directory_set(s->voters, voters, count);
}

void server_voters_from_quorum(void *server)
{
    struct server *s = server;
    struct known_voter voters[QUORUM_SERVERS_MAX];
    unsigned count = 0;
    struct quorum_description *d = mem_alloc(sizeof *d);
    quorum_describe(controller_node_quorum(s->controller), d);
    for (uint32_t i = 0; i < d->members_count; i++)
        if (d->members[i].is_voter)
            voters[count++] = known_of(s, &d->members[i].voter);
    mem_free(d);
    if (count > 0)
        voter_directory_set(s->voters, voters, count);
}

// The log of a static quorum names no voters. A broker without the list takes the registered controllers.
void server_voters_from_follower(struct server *s, const struct metadata_follower *follower,
                                 const struct image *image)
{
    const struct voter_set *set = follower ? metadata_follower_voters(follower) : NULL;
    struct known_voter voters[QUORUM_SERVERS_MAX];
    unsigned count = 0;
    for (uint32_t i = 0; set && i < set->count; i++)
        if (set->servers[i].role == RAFT_VOTER)
            voters[count++] = known_of(s, &set->servers[i].voter);
    if (count > 0) {
        server_set_kraft_version(s, 1);
    } else if (!s->config->is_controller && s->config->voters_count == 0) {
        for (const struct image_controller *c = NULL;
             count < QUORUM_SERVERS_MAX && (c = image_controller_next(image, c)) != NULL;) {
            const struct image_endpoint *e = controller_listener_to_dial(c, s->to_controllers.listener);
            if (e)
                voters[count++] = known(c->id, UUID_ZERO, e->host, e->port);
        }
    }
    if (count > 0)
        voter_directory_set(s->voters, voters, count);
}
