// SPDX-License-Identifier: Apache-2.0
// Compares the open transactions with the stored losses of their coordinator's log.
#include "core/txn/doubt.h"

#include "core/controller/loss/losses.h"
#include "core/metadata/delta.h"
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/txn/state.h"

bool txn_delta_stores_loss(const struct image_delta *delta)
{
    const struct image_topic *topic = image_topic_named(delta->to, SLICE_LIT(TOPIC_TRANSACTION_STATE));
    for (int64_t i = 0; topic && i < delta->configs_count; i++) {
        const struct delta_config *c = &delta->configs[i];
        struct private_section section;
        if (c->after && private_section_parse(PRIVATE_LOSS, c->type, c->name, &section) &&
            uuid_equal(section.topic, topic_id(topic)))
            return true;
    }
    return false;
}

void txn_review_doubt(struct shard *s, struct txn *t)
{
    if (t->state != TXN_ONGOING || t->position != SHARD_POSITION_LOADED)
        return;
    const struct image_topic *topic = image_topic_named(s->image, SLICE_LIT(TOPIC_TRANSACTION_STATE));
    if (!topic)
        return;
    const struct image_config *causes =
        private_section_entries(s->image, partition_section(PRIVATE_LOSS, topic_id(topic), s->partition));
    struct record_loss loss;
    for (int32_t i = 0; i < causes->entries_count && t->certainty != TXN_AFTER_LOSS; i++)
        if (loss_find(s->image, topic_id(topic), s->partition, causes->entries[i].key, &loss) &&
            loss.time >= t->started_at)
            t->certainty = loss_is_only_possible(loss.cause, loss.to) ? TXN_AFTER_CRASH : TXN_AFTER_LOSS;
}
