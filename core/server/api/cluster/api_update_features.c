// SPDX-License-Identifier: Apache-2.0
// UpdateFeatures (57): raises or lowers finalized feature levels (KIP-584).
//
// kraft.version is no metadata record. A request that raises it is checked as a whole, then its other levels
// are committed, and then the quorum is upgraded. If that last step fails, the request can be repeated.
#include "core/server/api/controller_api.h"

#include "core/base/mem.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "core/security/audit.h"
#include "core/server/active/controller_node_priv.h"

#define REGISTRATION_WAIT_MS                                                                                 \
    5000 // for controllers that could not register before this request's metadata.version

struct upgrade {
    struct controller_waiter waiter; // first member; for the registrations
    struct controller_op *op;        // committed
    mono_us until;                   // end of that wait
};

CONTROLLER_API_FAIL(update_features)

static bool raises_kraft_version(const struct controller_op *op)
{
    const struct kp_update_features_request *in = op->in;
    const struct kp_update_features_response *out = op->out;
    if (out->error_code != KE_NONE || quorum_kraft_version(op->node->quorum) > 0)
        return false;
    for (int32_t i = 0; i < in->feature_updates_count; i++)
        if (slice_equal_str(in->feature_updates[i].feature, FEATURE_KRAFT_VERSION))
            return in->feature_updates[i].max_version_level > 0;
    return false;
}

static void refuse(struct controller_op *op, enum kafka_error error, const char *why)
{
    const struct kp_update_features_request *in = op->in;
    struct kp_update_features_response *out = op->out;
    out->error_code = (int16_t)error;
    out->error_message = arena_dup_slice(op->arena, slice_str(why));
    for (int32_t i = 0; i < out->results_count; i++) {
        if (slice_equal_str(in->feature_updates[i].feature, FEATURE_KRAFT_VERSION)) {
            out->results[i].error_code = out->error_code;
            out->results[i].error_message = out->error_message;
        }
    }
}

// Every voter must be known to run Kraft.
static int check_registered(struct controller_op *op, const struct image *image, struct errmsg *why)
{
    struct quorum_description *d = mem_alloc(sizeof *d);
    quorum_describe(op->node->quorum, d);
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < d->members_count; i++) {
        const struct image_controller *c = image_controller(image, d->members[i].voter.id);
        if (!c || release_of_controller(c) == RELEASE_STOCK)
            err = err_set(why, ERR_AGAIN, "Controller %d has not registered as a Kraft node.",
                          d->members[i].voter.id);
    }
    mem_free(d);
    return err;
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct errmsg why;
    controller_update_features(c, op->in, op->rq->version, op->out, records);
    if (raises_kraft_version(op) && quorum_check_upgrade(op->node->quorum, &why) != 0) {
        records->count = 0;
        refuse(op, KE_INVALID_UPDATE_VERSION, why.text);
    }
}

static void send_reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, update_features_response, (const struct kp_update_features_response *)op->out);
}

static void upgrade_done(void *data, int err, const char *why)
{
    struct controller_op *op = data;
    if (err == ERR_NOTLEADER || err == ERR_CANCELED) {
        fail(op, KE_NOT_CONTROLLER);
        if (op->rq->embedded_cb)
            request_embedded_refuse(op->rq);
    } else if (err != 0) {
        refuse(op, KE_INVALID_UPDATE_VERSION,
               arena_printf(op->arena, "kraft.version was not raised, but any other features were: %s", why));
    } else {
        audit_change(op->rq->loop->log, op->rq->ctx, "quorum made dynamic", "kraft.version=%d", 1);
    }
    send_reply(op);
}

static void try_upgrade(struct controller_waiter *w)
{
    struct upgrade *u = (struct upgrade *)w;
    struct controller_node *cn = u->op->node;
    struct errmsg why = {""};
    mono_us now = node_now(cn->opts.loop);
    int err = cn->stopping || !controller_node_is_serving(cn) ? ERR_NOTLEADER
                                                              : check_registered(u->op, cn->committed, &why);
    if (err == ERR_AGAIN && now < u->until)
        controller_node_wait(cn, w, (uint32_t)((u->until - now) / 1000) + 1);
    else if (err != 0)
        upgrade_done(u->op, err, why.text);
    else
        quorum_upgrade(cn->quorum, upgrade_done, u->op);
}

static void reply(struct controller_op *op)
{
    const struct kp_update_features_request *in = op->in;
    if (!op->committed || in->validate_only || !raises_kraft_version(op)) {
        send_reply(op);
        return;
    }
    struct upgrade *u = arena_alloc(op->arena, sizeof *u);
    *u = (struct upgrade){.waiter.wake = try_upgrade,
                          .op = op,
                          .until = node_now(op->node->opts.loop) + REGISTRATION_WAIT_MS * 1000ull};
    try_upgrade(&u->waiter);
}

void api_update_features(struct request *rq)
{
    static const struct controller_op_type type = {"update_features", decide, fail, reply, false};
    struct kp_update_features_request *in = REQUEST_DECODE(rq, update_features_request);
    if (in)
        controller_node_handle(rq, &type, in, sizeof(struct kp_update_features_response));
}
