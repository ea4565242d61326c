// SPDX-License-Identifier: Apache-2.0
// Asks for the undo time and the mirrors' copies, once in a command, and for a topic's tiering.
#include "tools/kraft-admin/topics/undo_facts.h"

#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/describe_mirrors_request.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "tools/kraft-admin/topics/configs.h"

// The config does not tell a new cluster's default, nor that an older node keeps the history off.
static json_t *fetch_time(struct admin *a)
{
    const struct kp_describe_history_request q = {.id = INT64_MAX}; // of no entry
    struct kp_describe_history_response r;
    struct kclient_conn *conn = NULL;
    int rc = kclient_any(a->client, &conn, &a->err);
    if (rc == 0) // unlike admin_call, it does not wait for a quorum
        rc = kclient_call(conn, KP_API_DESCRIBE_HISTORY, -1, &q, &r, &a->arena, &a->err);
    if (rc == ERR_UNSUPPORTED || (rc == 0 && r.error_code == KE_UNSUPPORTED_VERSION))
        return json_integer(0);
    return json_integer(rc == 0 && r.error_code == KE_NONE ? r.undo_ms : IMPACT_UNKNOWN);
}

// An object with their names as keys; null if they are not told.
static json_t *fetch_copies(struct admin *a)
{
    struct kp_describe_mirrors_response r;
    if (admin_call(a, KP_API_DESCRIBE_MIRRORS, &(struct kp_describe_mirrors_request){0}, &r) != 0 ||
        r.error_code != KE_NONE)
        return json_null();
    json_t *copies = json_object();
    for (int32_t m = 0; m < r.mirrors_count; m++)
        for (int32_t i = 0; i < r.mirrors[m].topics_count; i++) {
            struct slice name = r.mirrors[m].topics[i].name, promotion = r.mirrors[m].topics[i].promotion;
            if (promotion.len == 0 || slice_equal_str(promotion, "drill"))
                json_object_set_new(copies, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(name)), json_true());
        }
    return copies;
}

static const json_t *once(struct admin *a, const char *key, json_t *(*fetch)(struct admin *a))
{
    if (!a->undo_facts)
        a->undo_facts = json_object();
    if (!json_object_get(a->undo_facts, key))
        json_object_set_new(a->undo_facts, key, fetch(a));
    return json_object_get(a->undo_facts, key);
}

int64_t undo_facts_time(struct admin *a)
{
    return json_integer_value(once(a, "ms", fetch_time));
}

struct impact_undo undo_facts_of_topic(struct admin *a, struct slice topic)
{
    const char *name = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(topic));
    const json_t *copies = once(a, "copies", fetch_copies);
    struct impact_undo undo = {.ms = undo_facts_time(a), .copy = json_object_get(copies, name) != NULL};
    struct slice tiered = SLICE_NULL;
    bool described = configs_value(a, CONFIG_RESOURCE_TOPIC, name, TIER_ENABLE_KEY, &tiered) == ADMIN_OK;
    if (!slice_is_null(tiered))
        (void)config_read_bool(tiered, &undo.tiered);
    undo.unchecked = !described || json_is_null(copies);
    return undo;
}
