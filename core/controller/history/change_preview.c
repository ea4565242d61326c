// SPDX-License-Identifier: Apache-2.0
// Tells whether a topic is tiered or was mirrored, to a caller who may describe it.
#include "core/controller/history/change_preview.h"

#include "core/metadata/undo_rule.h"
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
        struct undo_facts facts = undo_facts_of(c->image, t);
        out->is_tiered = facts.tiered;
        out->is_copy = facts.copy;
        out->was_mirrored = facts.mirrored;
    }
}
