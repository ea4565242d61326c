// SPDX-License-Identifier: Apache-2.0
// DescribeRestores and ConfirmRestores.
#include "core/controller/loss/controller_restores.h"

#include "core/controller/controller_priv.h"
#include "core/controller/loss/restores.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/describe_restores_response.h"

// The entries that a request asks for.
struct selection {
    struct refusal refusal;
    struct restore *restores;
    int32_t count;
};

// A null topic stands for all.
static struct selection select_restores(struct controller *c, struct slice topic)
{
    const struct image_topic *t = slice_is_null(topic) ? NULL : image_topic_named(c->image, topic);
    struct selection s = {.refusal = NO_REFUSAL};
    if (!slice_is_null(topic) && !t) {
        s.refusal = controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no such topic.");
        return s;
    }
    int32_t all = 0;
    s.restores = restores_list(c->image, c->arena, &all);
    for (int32_t i = 0; i < all; i++)
        if (!t || uuid_equal(s.restores[i].topic_id, topic_id(t)))
            s.restores[s.count++] = s.restores[i];
    return s;
}

void controller_describe_restores(struct controller *c, const struct kp_describe_restores_request *in,
                                  struct kp_describe_restores_response *out)
{
    struct selection s = select_restores(c, in->topic);
    kp_describe_restores_response_init(out);
    out->error_code = (int16_t)s.refusal.code;
    out->error_message = s.refusal.text;
    out->restores = arena_alloc(c->arena, ((size_t)s.count + 1) * sizeof *out->restores);
    out->restores_count = s.count;
    for (int32_t i = 0; i < s.count; i++) { // the response outlives the image
        const struct restore *r = &s.restores[i];
        struct restored_log log = r->state == RESTORE_REPLACED ? (struct restored_log){0} : r->log;
        out->restores[i] = (struct kp_describe_restores_response_restore){
            .topic = arena_dup_slice(c->arena, topic_name(image_topic(c->image, r->topic_id))),
            .partition_index = r->partition,
            .id = r->id,
            .time_ms = r->time,
            .state = slice_str(restore_state_name(r->state)),
            .broker_id = r->broker,
            .start_offset = log.start,
            .end_offset = log.end,
            .former_start = log.replaced_start,
            .former_end = log.replaced_end};
    }
}

void controller_confirm_restores(struct controller *c, const struct kp_confirm_restores_request *in,
                                 struct kp_confirm_restores_response *out, struct record_list *records)
{
    struct selection s = select_restores(c, in->topic);
    kp_confirm_restores_response_init(out);
    out->error_code = (int16_t)s.refusal.code;
    out->error_message = s.refusal.text;
    for (int32_t i = 0; i < s.count; i++) {
        const struct restore *r = &s.restores[i];
        if (r->id > in->up_to_id || r->state == RESTORE_WAITING || r->state == RESTORE_REPLACED) {
            out->remaining++;
        } else if (records->count >= CONTROLLER_RECORDS_MAX) {
            out->more = true;
        } else {
            restore_delete(records, r);
            out->confirmed++;
        }
    }
}
