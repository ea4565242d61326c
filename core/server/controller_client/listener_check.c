// SPDX-License-Identifier: Apache-2.0
// Compares the security protocol that this node dials with the one that each voter has registered there.
#include "core/server/controller_client/listener_check.h"

#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/base/mem.h"
#include "core/metadata/controller_listeners.h"
#include "core/server/controller_client/voter_directory.h"

#define FIRST_WARNING_MS 5000 // after a start, the registrations may be old ones
#define NEXT_WARNING_MS 60000

struct listener_check {
    struct node_loop *loop;
    struct log_sink *log;
    struct voter_directory *voters;
    node_id self;
    struct image *image;     // the newest one, while a controller in it does not fit; else NULL
    struct node_timer timer; // runs while there is an image
    bool stopped;
};

// The listener that this node reaches at that controller, if it has another protocol; else NULL.
static const struct image_endpoint *find_misfit(const struct listener_check *c,
                                                const struct image_controller *k)
{
    const struct voter_directory *d = c->voters;
    const struct image_endpoint *e = controller_listener_to_dial(k, d->security->listener);
    for (const struct controller_endpoint *p = d->places; p < d->places + d->places_count; p++)
        for (int32_t i = 0; p->fixed && p->id == k->id && i < k->endpoints_count; i++)
            if (k->endpoints[i].port == p->port && e->port != p->port)
                e = &k->endpoints[i];
    return k->id != c->self && e && e->security_protocol != d->security->protocol ? e : NULL;
}

static const char *advice_for(const struct image_endpoint *reached, const struct image_endpoint *wanted)
{
    if (!wanted)
        return "give every controller a listener before any node puts it first in controller.listener.names, "
               "and remove it only when no node has it first";
    return wanted == reached ? "change the protocol by way of a second controller listener"
                             : "give controller.quorum.voters the ports of the first listener in "
                               "controller.listener.names";
}

static void warn(const struct listener_check *c, const struct image_controller *k,
                 const struct image_endpoint *reached)
{
    const char *name = c->voters->security->listener;
    log_warn(c->log, "channel", "a controller's listener has another security protocol than this node dials",
             "controller=%d dials=%s reaches=" SLICE_FMT "://" SLICE_FMT ":%u advice=\"%s (security.md)\"",
             k->id, name, SLICE_ARG(reached->name), SLICE_ARG(reached->host), (unsigned)reached->port,
             advice_for(reached, controller_listener_named(k, slice_str(name))));
}

// A controller that has left the quorum stays registered for a while, and nobody needs to reach it.
static void timer_cb(struct node_timer *t)
{
    struct listener_check *c = LIST_ENTRY(t, struct listener_check, timer);
    unsigned count;
    struct known_voter *voters = voter_directory_get(c->voters, &count);
    for (unsigned i = 0; i < count; i++) {
        const struct image_controller *k = image_controller(c->image, voters[i].at.id);
        const struct image_endpoint *reached = k ? find_misfit(c, k) : NULL;
        if (reached)
            warn(c, k, reached);
    }
    mem_free(voters);
    node_timer_start(c->loop, t, NEXT_WARNING_MS);
}

static void keep(struct listener_check *c, const struct image *image)
{
    struct image *before = c->image;
    c->image = image ? image_ref(image) : NULL;
    image_unref(before);
    if (!image)
        node_timer_stop(c->loop, &c->timer);
    else if (!before)
        node_timer_start(c->loop, &c->timer, FIRST_WARNING_MS);
}

void listener_check_image(struct listener_check *c, const struct image *image)
{
    const struct image_controller *k = image_controller_next(image, NULL);
    while (k && !find_misfit(c, k))
        k = image_controller_next(image, k);
    keep(c, k && !c->stopped ? image : NULL);
}

void listener_check_stop(struct listener_check *c)
{
    c->stopped = true;
    keep(c, NULL);
}

struct listener_check *listener_check_create(struct node_loop *loop, struct log_sink *log,
                                             struct voter_directory *voters, node_id self)
{
    struct listener_check *c = mem_alloc(sizeof *c);
    *c = (struct listener_check){
        .loop = loop, .log = log, .voters = voters, .self = self, .timer.fire = timer_cb};
    return c;
}

void listener_check_free(struct listener_check *c)
{
    if (c)
        image_unref(c->image);
    mem_free(c);
}
