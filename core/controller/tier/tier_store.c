// SPDX-License-Identifier: Apache-2.0
// CommitRemoteHeads, and the checks of configs and registrations that depend on heads.
//
// A commit applies only if the broker's registration, the partition's leader epoch and the previous head are
// all current. So of all objects that were written for one sequence, those of at most one commit ever count.
#include "core/controller/controller_priv.h"

#include <inttypes.h>

#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/private_state.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/adopt_store_request.h"
#include "core/protocol/gen/adopt_store_response.h"
#include "core/protocol/gen/commit_remote_heads_request.h"
#include "core/protocol/gen/commit_remote_heads_response.h"

_Static_assert(2 * TIER_COMMITS_MAX + 1 <= CONTROLLER_RECORDS_MAX, "a request fits into one batch");

typedef struct kp_commit_remote_heads_request_commit commit;

static void set_key(struct record_list *records, struct uuid topic, partition_id index, struct slice key,
                    const struct remote_head *head)
{
    char text[REMOTE_HEAD_TEXT_BYTES];
    private_section_set(records, partition_section(PRIVATE_TIER, topic, index), key,
                        head ? remote_head_format(head, text) : SLICE_NULL);
}

void tier_head_set(struct record_list *records, struct uuid topic, partition_id index,
                   const struct remote_head *head)
{
    set_key(records, topic, index, SLICE_LIT(TIER_HEAD_KEY), head);
}

// ---- the store's identity -------------------------------------------------------------------------------
static void set_identity(struct record_list *records, uint64_t id, broker_epoch founder)
{
    const char *text = arena_printf(records->arena, "%016" PRIx64 " %016" PRIx64, id, (uint64_t)founder);
    private_state_set(records, PRIVATE_STORE, SLICE_LIT(TIER_STORE_KEY), slice_str(text));
}

void controller_adopt_store(struct controller *c, const struct kp_adopt_store_request *in,
                            struct kp_adopt_store_response *out, struct record_list *records)
{
    const struct image_broker *b = image_broker(c->image, in->broker_id);
    struct refusal no = NO_REFUSAL;
    if (!b || !image_broker_active(b))
        no = controller__refuse(c, KE_BROKER_NOT_AVAILABLE, "Broker %d is not running.", in->broker_id);
    else if (broker_runs_kafka(b))
        no = controller__refuse(c, KE_UNSUPPORTED_VERSION, "Broker %d needs Kraft for this.", b->id);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    if (!b || no.code != KE_NONE)
        return;
    out->store_id = (int64_t)(1 + controller__random(c, UINT64_MAX));
    set_identity(records, (uint64_t)out->store_id, b->epoch);
}

// ---- commits --------------------------------------------------------------------------------------------
static void release(struct controller *c, const commit *in, const struct remote_head *last,
                    struct record_list *records)
{
    struct remote_head deleted_head, head;
    char key[TIER_DELETED_HEAD_KEY_BYTES];
    if (!tier_deleted_head_of(c->image, in->topic_id, in->partition_index, &deleted_head) ||
        !remote_id_equal(deleted_head.id, last->id))
        return;
    (void)tier_head_of(c->image, in->topic_id, in->partition_index, &head);
    set_key(records, in->topic_id, in->partition_index,
            remote_id_equal(head.id, last->id) ? SLICE_LIT(TIER_HEAD_KEY)
                                               : tier_deleted_head_key(last->branch, key),
            NULL);
}

static enum kafka_error check_leader(const struct controller *c, broker_id id, const commit *in)
{
    const struct image_partition *p = image_partition(c->image, in->topic_id, in->partition_index);
    if (!p)
        return KE_UNKNOWN_TOPIC_ID;
    if (in->leader_epoch != p->epoch)
        return in->leader_epoch < p->epoch ? KE_FENCED_LEADER_EPOCH : KE_UNKNOWN_LEADER_EPOCH;
    return p->leader == id ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
}

// A copy whose tier reaches beyond the cut of a failback may give up all of it, and begin anew.
static bool may_lower_start(const struct controller *c, const commit *in, const struct remote_head *now,
                            const struct remote_head *next)
{
    struct mirrored_topic origin;
    if (next->objects > 0 || !mirrored_topic_of(c->image, in->topic_id, &origin))
        return false;
    struct mirrored_partition p = mirrored_partition_of(c->image, in->topic_id, &origin, in->partition_index);
    return p.mode == MIRROR_MODE_COPY && p.cut_epoch >= 0 && now->end > p.cut_offset;
}

static void decide(struct controller *c, broker_id id, const commit *in, const struct remote_head *next,
                   struct kp_commit_remote_heads_response_result *out, struct record_list *records)
{
    struct remote_head now;
    int rc = tier_head_of(c->image, in->topic_id, in->partition_index, &now);
    if (remote_id_equal(now.id, next->id))
        return;
    struct remote_id previous = {in->previous_sequence, (uint64_t)in->previous_nonce};
    out->unchanged = rc != ERR_UNSUPPORTED && remote_id_equal(now.id, previous);
    out->error_code = (int16_t)check_leader(c, id, in);
    if (out->error_code != KE_NONE)
        return;
    if (!out->unchanged) {
        out->error_code = KE_INVALID_UPDATE_VERSION;
        return;
    }
    if (next->id.sequence <= now.id.sequence ||
        (next->start < now.start && !may_lower_start(c, in, &now, next))) {
        out->error_code = KE_INVALID_REQUEST;
        return;
    }
    char key[TIER_DELETED_HEAD_KEY_BYTES];
    out->unchanged = false;
    if (remote_head_is_off(next) && !remote_head_is_off(&now))
        set_key(records, in->topic_id, in->partition_index, tier_deleted_head_key(now.branch, key), &now);
    tier_head_set(records, in->topic_id, in->partition_index, next);
}

static struct refusal check_request(struct controller *c, const struct kp_commit_remote_heads_request *in)
{
    enum kafka_error error = controller__check_epoch(c, in->broker_id, in->broker_epoch);
    if (error != KE_NONE)
        return controller__refuse(c, error, "Broker %d has registered again since.", in->broker_id);
    if (in->commits_count > TIER_COMMITS_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "One request can commit at most %d heads.",
                                  TIER_COMMITS_MAX);
    return controller__require_kraft(c, "use Kraft's tiered storage", KE_UNSUPPORTED_VERSION);
}

void controller_commit_remote_heads(struct controller *c, const struct kp_commit_remote_heads_request *in,
                                    struct kp_commit_remote_heads_response *out, struct record_list *records)
{
    kp_commit_remote_heads_response_init(out);
    struct refusal no = check_request(c, in);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    if (no.code != KE_NONE || in->commits_count <= 0)
        return;
    out->results = arena_zalloc(c->arena, (size_t)in->commits_count * sizeof *out->results);
    out->results_count = in->commits_count;
    if (in->store_id != 0 && tier_store_identity_of(c->image).id == 0)
        set_identity(records, (uint64_t)in->store_id, -1);
    struct hmap seen; // each decision starts from the same image
    hmap_init_for_peers(&seen, HMAP_SLICE);
    for (int32_t i = 0; i < in->commits_count; i++) {
        const commit *one = &in->commits[i];
        struct remote_head head;
        struct private_section section = partition_section(PRIVATE_TIER, one->topic_id, one->partition_index);
        if (!remote_head_parse(one->head, &head) ||
            controller__seen(&seen, private_section_name(section, c->arena)))
            out->results[i].error_code = KE_INVALID_REQUEST;
        else if (one->release)
            release(c, one, &head, records);
        else
            decide(c, in->broker_id, one, &head, &out->results[i], records);
    }
    hmap_fini(&seen);
}

// ---- configs and registrations --------------------------------------------------------------------------
static struct slice value_in(const struct image_config_entry *entries, int32_t count, const char *key)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(entries[i].key, key))
            return entries[i].value;
    return SLICE_NULL;
}

static bool is_true(struct slice value)
{
    bool flag = false;
    return !slice_is_null(value) && config_read_bool(value, &flag) && flag;
}

struct refusal tier_store__check_configs(struct controller *c, struct slice topic,
                                         const struct image_config_entry *entries, int32_t count)
{
    bool was_on =
        is_true(image_config_value(c->image, CONFIG_RESOURCE_TOPIC, topic, SLICE_LIT(TIER_ENABLE_KEY)));
    if (is_true(value_in(entries, count, TIER_ENABLE_KEY)))
        return !was_on && topic_name_is_internal(topic)
                   ? controller__refuse(c, KE_INVALID_CONFIG, "An internal topic cannot be tiered.")
                   : NO_REFUSAL;
    const struct image_topic *t = image_topic_named(c->image, topic);
    if (!t || is_true(value_in(entries, count, TIER_DELETE_KEY)))
        return NO_REFUSAL;
    if (was_on && (c->opts->has_object_store || tier_topic_has_head(c->image, t)))
        return controller__refuse(
            c, KE_INVALID_CONFIG,
            "Turning tiering off deletes the remote records: confirm it with " TIER_DELETE_KEY
            "=true. To keep them and stop uploading, set remote.log.copy.disable=true "
            "instead.");
    if (config_list_has(value_in(entries, count, "cleanup.policy"), "compact") &&
        tier_topic_has_head(c->image, t))
        return controller__refuse(c, KE_INVALID_CONFIG,
                                  "A topic with remote records cannot be compacted. " TIER_DELETE_KEY
                                  "=true deletes them.");
    return NO_REFUSAL;
}

struct refusal tier_store__check_broker(struct controller *c, broker_id id, int16_t release_level)
{
    struct slice topic = release_level != RELEASE_STOCK ? SLICE_NULL : tier_topic_in_use(c->image);
    if (slice_is_null(topic))
        return NO_REFUSAL;
    return controller__refuse(c, KE_UNSUPPORTED_VERSION,
                              "Broker %d cannot read the remote records of topic '" SLICE_FMT
                              "': run Kraft on it, or turn tiering off first.",
                              id, SLICE_ARG(topic));
}
