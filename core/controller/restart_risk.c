// SPDX-License-Identifier: Apache-2.0
// The risks of a restart, the rule that picks one, and the replicas that it misses.
#include "core/controller/restart_risk.h"

#include "core/base/broker_list.h"
#include "core/metadata/demotion.h"

#define DEMOTION_ISR_MIN 2 // members that demotion_choose_leavers keeps

const struct restart_risk_info restart_risks[RISK_NONE] = {
    [RISK_OFFLINE] = {"offline", "would go offline: no other replica is in sync", true},
    [RISK_UNDER_MIN_ISR] = {"under_min_isr", "would be below min.insync.replicas and reject acks=all", true},
    [RISK_UNDER_MARGIN] = {"under_margin", "would have fewer spare in-sync replicas than the margin", true},
    [RISK_SINGLE_REPLICA] = {"single_replica", "will be offline meanwhile: there is only one replica", false},
    [RISK_NO_SPARE_REPLICA] = {"no_spare_replica",
                               "will reject acks=all meanwhile: min.insync.replicas needs every replica",
                               false},
};

enum restart_risk restart_risk_of(int32_t replicas, int32_t in_sync, int32_t min_isr, int32_t margin)
{
    int32_t left = in_sync - 1;
    if (left == 0)
        return replicas == 1 ? RISK_SINGLE_REPLICA : RISK_OFFLINE;
    if (left < min_isr)
        return in_sync == replicas ? RISK_NO_SPARE_REPLICA : RISK_UNDER_MIN_ISR;
    return left < min_isr + margin ? RISK_UNDER_MARGIN : RISK_NONE;
}

bool restart_replica_may_rejoin(const struct image *img, const struct image_partition *p, broker_id id)
{
    if (partition_in_isr(p, id) || p->leader == LEADER_NONE || broker_list_has(PARTITION_LIST(p, adding), id))
        return false;
    const struct image_broker *b = image_broker(img, id);
    enum demotion_state state = demotion_of_replica(img, p, id);
    return demotion_can_stand_in(state) && image_broker_serves(b, partition_directory_of(p, id));
}

bool restart_replica_is_spare(const struct image *img, const struct image_partition *p, broker_id id)
{
    return restart_replica_may_rejoin(img, p, id) && demotion_has_caught_up(img, image_broker(img, id));
}

int32_t restart_spares_taken(int32_t spares, int32_t staying, int32_t min_isr)
{
    int32_t lacking = (min_isr > DEMOTION_ISR_MIN ? min_isr : DEMOTION_ISR_MIN) - staying;
    if (lacking < 0)
        return 0;
    return lacking < spares ? lacking : spares;
}

static const struct {
    const char *name, *text; // the text follows "broker N "
} causes[MISSING_CAUSES] = {
    [MISSING_DOWN] = {"broker_down", "is down"},
    [MISSING_DIR_OFFLINE] = {"log_dir_offline", "has a failed log directory"},
    [MISSING_COPYING] = {"copying", "is still copying a new replica"},
    [MISSING_DEMOTED] = {"demoted", "is demoted and not known to have caught up"},
    [MISSING_BEHIND] = {"lagging", "has not caught up"},
    [MISSING_KEPT_OUT] = {"kept_out", "is demoted and rejoins no ISR for a margin"},
};

enum missing_cause missing_cause_of(struct missing_facts facts)
{
    if (facts.down)
        return MISSING_DOWN;
    if (facts.dir_offline)
        return MISSING_DIR_OFFLINE;
    if (facts.copying)
        return MISSING_COPYING;
    if (facts.spare)
        return MISSING_KEPT_OUT;
    return facts.demoted ? MISSING_DEMOTED : MISSING_BEHIND;
}

const char *missing_cause_name(enum missing_cause cause)
{
    return causes[cause].name;
}

void missing_brokers_add(struct missing_brokers *list, broker_id id, enum missing_cause cause)
{
    for (struct missing_broker *known = list->items; known < list->items + list->count; known++) {
        if (known->id == id) {
            known->cause = cause < known->cause ? cause : known->cause;
            return;
        }
    }
    if (list->count < MISSING_BROKERS_MAX)
        list->items[list->count++] = (struct missing_broker){id, cause};
    else
        list->more = true;
}

const char *missing_brokers_text(const struct missing_brokers *list, struct arena *arena)
{
    const char *text = "";
    for (int32_t i = 0; i < list->count; i++) {
        const char *joint = i + 1 < list->count || list->more ? "," : " and";
        text = arena_printf(arena, "%s%s broker %d %s", text, i == 0 ? ", because" : joint, list->items[i].id,
                            causes[list->items[i].cause].text);
    }
    return list->more ? arena_printf(arena, "%s, and more brokers are missing", text) : text;
}
