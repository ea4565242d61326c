// SPDX-License-Identifier: Apache-2.0
// AlterDemotion: an operator demotes a broker for maintenance, or ends a demotion.
#include "core/controller/controller_priv.h"
#include "core/controller/demotion/demotions.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"

// Who leads once broker `id` is demoted for maintenance.
static broker_id next_leader(const struct image *img, const struct image_partition *p, broker_id id)
{
    for (int32_t i = 0; p->leader == id && i < p->replicas_count; i++) {
        broker_id other = partition_replicas(p)[i];
        if (other != id && partition_in_isr(p, other) &&
            demotion_is_worse(DEMOTION_MAINTENANCE, demotion_of_replica(img, p, other)))
            return other;
    }
    return p->leader;
}

static bool leaves_isr(struct controller *c, const struct image_walk *w, broker_id id, broker_id leader)
{
    const struct image_partition *p = w->partition;
    struct isr_follower *followers = arena_alloc(c->arena, p->replicas_count * sizeof *followers);
    int32_t count = 0;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        broker_id other = partition_replicas(p)[i];
        if (other != leader && partition_in_isr(p, other))
            followers[count++] = (struct isr_follower){
                .id = other,
                .state = demotion_of_follower(
                    other == id ? DEMOTION_MAINTENANCE : demotion_of_replica(c->image, p, other), p, other),
                .other_rack =
                    brokers_differ_in_rack(image_broker(c->image, leader), image_broker(c->image, other))};
    }
    demotion_choose_leavers(followers, count, demotion_of_replica(c->image, p, leader),
                            min_isr_effective_of(c->image, p, controller__min_isr(c, w->topic)));
    for (const struct isr_follower *f = followers; f < followers + count; f++)
        if (f->id == id)
            return f->leaves;
    return false;
}

static struct refusal check(struct controller *c, const struct kp_alter_demotion_request *in)
{
    struct errmsg why = {""};
    if (!image_broker(c->image, in->broker_id))
        return controller__refuse(
            c, KE_BROKER_ID_NOT_REGISTERED,
            "Broker %d is not registered; 'kraft-admin brokers list' shows the brokers.", in->broker_id);
    if (in->demoted && cluster_require_kraft(c->image, "demote a broker", &why) != 0)
        return controller__refuse(c, KE_UNSUPPORTED_VERSION, "%s", why.text);
    return NO_REFUSAL;
}

void controller_alter_demotion(struct controller *c, const struct kp_alter_demotion_request *in,
                               struct kp_alter_demotion_response *out, struct record_list *records)
{
    kp_alter_demotion_response_init(out);
    struct refusal no = check(c, in);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    if (no.code != KE_NONE)
        return;
    enum demotion_state before = demotion_of(c->image, in->broker_id).state;
    struct demotion after = {.state = in->demoted ? DEMOTION_MAINTENANCE : DEMOTION_NONE};
    out->changed = in->demoted ? before != DEMOTION_MAINTENANCE : demotion_moves_leaders(before);
    if (before != after.state && !in->validate_only)
        demotion_write(records, in->broker_id, &after);
    for (struct image_walk w = {0};
         in->demoted && image_walk_next(c->image, IMAGE_SET_ISR, in->broker_id, &w);) {
        broker_id leader = next_leader(c->image, w.partition, in->broker_id);
        bool leaves = leaves_isr(c, &w, in->broker_id, leader);
        out->pending += leaves || leader != w.partition->leader;
        out->leads += leader == in->broker_id;
        out->needed += !leaves && leader != in->broker_id;
    }
}
