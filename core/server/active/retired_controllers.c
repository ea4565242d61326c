// SPDX-License-Identifier: Apache-2.0
// Compares the controllers' registrations with the members and observers of the quorum.
#include "core/server/active/retired_controllers.h"

#include "core/metadata/release.h"
#include "core/server/active/controller_node_priv.h"

#define RETIRED_AFTER_MS 10000 // of silence; a running observer fetches several times a second

// A broker with the same id observes too. Only Kraft's controllers say which of the two they are.
static bool follows(struct controller_node *cn, node_id id, int16_t release)
{
    bool names_listener = release != RELEASE_STOCK;
    time_ms now = node_wall(cn->opts.node);
    for (const struct controller_observer *o = cn->observers; o < cn->observers + cn->observers_count; o++)
        if (o->id == id && now - o->last_fetch_ms <= RETIRED_AFTER_MS && (o->listener || !names_listener))
            return true;
    return false;
}

void retired_controllers_forget(struct controller_node *cn, struct controller *c, struct record_list *records)
{
    if (c->now <
        cn->sessions.started + RETIRED_AFTER_MS * 1000ULL) // the observers have yet to find this leader
        return;
    for (const struct image_controller *n = NULL; (n = image_controller_next(c->image, n)) != NULL;) {
        int16_t release = release_of_controller(n);
        if (release_is_current(release) || quorum_link_to(cn->quorum, n->id) != QUORUM_LINK_NONE ||
            controller_is_voter(c, n->id) || follows(cn, n->id, release))
            continue;
        log_info(cn->opts.log, "controller",
                 "unregistering a controller that neither votes nor follows the quorum",
                 "controller=%d release=\"%s\"", n->id, release_name(release));
        controller_forget_controller(c, n, records);
    }
}
