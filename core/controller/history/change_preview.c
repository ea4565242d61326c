// SPDX-License-Identifier: Apache-2.0
// Tells whether a topic is tiered or was mirrored, to a caller who may describe it.
#include "core/controller/history/change_preview.h"

#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/metadata/mirrors.h"
#include "core/metadata/tier_heads.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/errors.h"
#include "core/security/authorize.h"

void change_preview_topic(struct controller *c, struct slice topic, struct kp_describe_history_response *out)
{
    const struct image_topic *t = image_topic_named(c->image, topic);
    if (topic.len == 0)
        return;
    if (c->caller && !authorize_quiet(c->caller, ACL_DESCRIBE, ACL_TOPIC, topic)) {
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
    } else if (!t) {
        out->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
    } else {
        struct slice tiering =
            image_config_value(c->image, CONFIG_RESOURCE_TOPIC, topic, SLICE_LIT(TIER_ENABLE_KEY));
        out->is_tiered = text_equal_fold(tiering, "true") || tier_topic_has_head(c->image, t);
        struct mirrored_topic origin;
        out->was_mirrored = mirrored_topic_of(c->image, topic_id(t), &origin);
        out->is_copy = out->was_mirrored && (!origin.promoted || origin.promotion == PROMOTION_DRILL);
    }
}
