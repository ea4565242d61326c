// SPDX-License-Identifier: Apache-2.0
// DescribeLosses and ConfirmLosses, the record of a new loss, and the sweep of old ones.
#include "core/controller/loss/controller_losses.h"

#include "core/controller/controller_priv.h"
#include "core/controller/undo/topic_undo.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_losses_response.h"

struct record_loss controller__loss(const struct image_topic *t, partition_id index, const char *cause,
                                    broker_id broker)
{
    return (struct record_loss){.topic_id = topic_id(t),
                                .partition = index,
                                .cause = slice_str(cause),
                                .broker = broker,
                                .from = -1,
                                .to = -1};
}

// A broker that was down during a mirror's discard still has a log with the drill's records, and reports a
// crash that has taken some of them. They were to go anyway, so nobody has to be called.
static bool was_discarded(const struct controller *c, const struct record_loss *loss)
{
    struct mirrored_partition p = mirrored_partition_in(c->image, loss->topic_id, loss->partition);
    const struct image_partition *state = image_partition(c->image, loss->topic_id, loss->partition);
    bool awaits_cut = state && state->epoch < p.cut_epoch; // nobody has led since, or written other records
    return awaits_cut && p.cut_kind == CUT_OF_DRILL && loss->from >= p.cut_offset;
}

void controller__note_loss(struct controller *c, struct record_loss loss, struct record_list *records)
{
    if (was_discarded(c, &loss))
        return;
    loss.id = c->next_offset + records->count;
    loss.time = c->wall;
    loss_store(records, c->image, loss);
}

static bool has_lapsed(struct private_section s, struct image_config_entry e, void *data)
{
    const struct controller *c = data;
    return (s.kind == PRIVATE_LOST_LOG && log_mark_has_lapsed(c->image, s, e)) ||
           (s.kind == PRIVATE_LOSS && loss_has_lapsed(s, e, c->wall)) ||
           (s.kind == PRIVATE_RESTORE && restore_has_lapsed(c->image, s, e));
}

bool controller_sweep_losses(struct controller *c, struct record_list *records)
{
    private_state_sweep(c->image, records, CONTROLLER_ELECTIONS_MAX, has_lapsed, c);
    return records->count >= CONTROLLER_ELECTIONS_MAX;
}

// The losses that a request asks for.
struct selection {
    struct refusal refusal;
    struct record_loss *losses;
    int32_t count;
};

// A null topic and a negative partition stand for all.
static struct selection select_losses(struct controller *c, struct slice topic, partition_id index)
{
    const struct image_topic *t = slice_is_null(topic) ? NULL : image_topic_named(c->image, topic);
    struct selection s = {.refusal = NO_REFUSAL};
    if (slice_is_null(topic) && index >= 0)
        s.refusal = controller__refuse(c, KE_INVALID_REQUEST, "A partition needs a topic.");
    else if (!slice_is_null(topic) && !t)
        s.refusal = controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no such topic.");
    else if (index >= 0 && !topic_partition(t, index))
        s.refusal =
            controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "The topic has no partition %d.", index);
    if (s.refusal.code != KE_NONE)
        return s;
    int32_t all = 0;
    s.losses = losses_list(c->image, c->arena, &all);
    for (int32_t i = 0; i < all; i++)
        if ((!t || uuid_equal(s.losses[i].topic_id, topic_id(t))) &&
            (index < 0 || s.losses[i].partition == index))
            s.losses[s.count++] = s.losses[i];
    return s;
}

void controller_describe_losses(struct controller *c, const struct kp_describe_losses_request *in,
                                struct kp_describe_losses_response *out)
{
    struct selection s = select_losses(c, in->topic, in->partition_index);
    kp_describe_losses_response_init(out);
    out->error_code = (int16_t)s.refusal.code;
    out->error_message = s.refusal.text;
    out->losses = arena_alloc(c->arena, ((size_t)s.count + 1) * sizeof *out->losses);
    out->losses_count = s.count;
    for (int32_t i = 0; i < s.count; i++) { // the response outlives the image
        const struct record_loss *loss = &s.losses[i];
        out->losses[i] = (struct kp_describe_losses_response_loss){
            .topic = arena_dup_slice(c->arena, topic_name(image_topic(c->image, loss->topic_id))),
            .partition_index = loss->partition,
            .id = loss->id,
            .time_ms = loss->time,
            .cause = arena_dup_slice(c->arena, loss->cause),
            .broker_id = loss->broker,
            .from_offset = loss->from,
            .to_offset = loss->to};
    }
}

void controller_confirm_losses(struct controller *c, const struct kp_confirm_losses_request *in,
                               struct kp_confirm_losses_response *out, struct record_list *records)
{
    struct selection s = select_losses(c, in->topic, in->partition_index);
    kp_confirm_losses_response_init(out);
    out->error_code = (int16_t)s.refusal.code;
    out->error_message = s.refusal.text;
    for (int32_t i = 0; i < s.count; i++) {
        if (s.losses[i].id > in->up_to_id) {
            out->newer++;
        } else if (records->count + 2 > CONTROLLER_RECORDS_MAX) {
            out->more = true;
        } else {
            topic_undo_remember_loss(c, &s.losses[i], records);
            loss_delete(records, &s.losses[i]);
            out->confirmed++;
        }
    }
}
