// SPDX-License-Identifier: Apache-2.0
// What a mirror takes over from its source, and when it has caught up.
#include "core/server/mirror/mirror_sync_rules.h"

#include "core/config/check.h"
#include "core/config/normalize.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/mirror/mirror_configs.h"
#include "core/metadata/topic_name.h"
#include "core/security/acl.h"

// ---- topics

bool sync_topic_is_internal(struct slice name)
{
    return topic_name_is_internal(name) || slice_equal_str(name, TOPIC_CLUSTER_METADATA) ||
           slice_equal_str(name, "__remote_log_metadata");
}

bool sync_topic_is_recreated(const struct sync_topic *t)
{
    if (uuid_is_zero(t->source.id) || uuid_is_zero(t->local.source_id))
        return t->local.waiting == 0 && t->source.partitions < t->local.partitions;
    return !uuid_equal(t->source.id, t->local.source_id);
}

static enum sync_action refuse(const char **why, const char *text)
{
    *why = text;
    return SYNC_REFUSE;
}

enum sync_action sync_topic_action(const struct sync_topic *t, bool failback, const char **why)
{
    if (t->local.ours) {
        // This cluster has the original, which must not be deleted.
        if (t->local.waiting > 0 && (t->source.partitions == 0 || sync_topic_is_recreated(t)))
            return t->source.from_here ? SYNC_ADOPT
                                       : refuse(why, "the source has lost its copy; to write here again, "
                                                     "promote this mirror by force");
        if (t->source.partitions == 0)
            return refuse(why,
                          "the source does not list it; check the access rights. If it was deleted "
                          "there, this is its last copy: save its records before you delete the topic here");
        if (sync_topic_is_recreated(t))
            return refuse(why, "it was created again at the source" MIRROR_ADVICE_ANEW);
        return t->local.waiting > 0 ? SYNC_HOLD : SYNC_FOLLOW;
    }
    if (!t->source.matches || t->source.partitions == 0)
        return SYNC_IGNORE;
    if (t->local.partitions == 0)
        return failback && t->source.mirrors ? SYNC_IGNORE : SYNC_CREATE;
    if (t->local.read_only)
        return refuse(why, "another mirror copies it here; exclude it");
    if (!failback)
        return refuse(why, "this cluster has its own topic of that name; exclude it");
    if (!t->source.from_here)
        return refuse(why, "no mirror at the source has copied it from here; exclude it");
    return SYNC_ADOPT;
}

// ---- configs

// Null if the mirror has no such setting.
static struct slice override_of(const struct mirror *m, struct slice name)
{
    for (int32_t i = 0; i < m->settings->entries_count; i++)
        if (slice_equal(mirror_config_key(m->settings->entries[i].key), name))
            return m->settings->entries[i].value;
    return SLICE_NULL;
}

static struct slice inherited_value(struct config_chain chain, const struct config_key *key,
                                    struct slice name, struct arena *arena)
{
    struct config_answer answer;
    chain.resource = (struct config_layer){0};
    config_resolve(&chain, key, name, &answer);
    return arena_dup_slice(arena, config_normalize(key, answer.value, arena));
}

static struct seen_value seen_as(enum seen_kind kind, struct slice text)
{
    return (struct seen_value){.kind = slice_is_null(text) ? SEEN_NONE : kind, .text = text};
}

struct sync_config_plan sync_config_plan(const struct mirror *m, const struct config_chain *local,
                                         const struct sync_config *source, int32_t replicas,
                                         struct arena *arena)
{
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, source->name);
    if (slice_is_null(source->value) || mirror_config_is_transient(source->name))
        return (struct sync_config_plan){.change = SYNC_KEEP};
    struct slice own =
        local->resource.get ? local->resource.get(local->resource.data, source->name) : SLICE_NULL;
    struct slice override = override_of(m, source->name);
    if (!key || mirror_config_is_sites_own(source->name))
        return (struct sync_config_plan){
            .change = slice_is_null(own) && slice_is_null(override) ? SYNC_UNFOLLOWED : SYNC_KEEP};

    bool is_effective = mirror_config_is_always_copied(source->name),
         is_min_isr = slice_equal_str(source->name, SYNC_MIN_ISR);
    struct seen_value inherited = seen_as(
        SEEN_INHERITED, is_effective ? inherited_value(*local, key, source->name, arena) : SLICE_NULL);
    struct slice value =
        source->on_topic || is_effective ? config_normalize(key, source->value, arena) : SLICE_NULL;
    // The source's default of 2 must not become a flat 2 that stops a copy with two replicas.
    bool by_factor =
        is_min_isr && !source->on_topic && local->min_isr_by_factor && mirror_config_limit(value) <= 2;
    int32_t most = by_factor ? min_isr_asked(MIN_ISR_BY_FACTOR, replicas) : replicas;
    if (is_min_isr && mirror_config_limit(value) > most)
        value = slice_str(arena_printf(arena, "%d", most > 1 ? most : 1));
    struct sync_config_plan plan = {
        .change = SYNC_KEEP,
        .now = {seen_as(source->on_topic ? SEEN_OWN : SEEN_INHERITED, value),
                slice_is_null(own) ? inherited : seen_as(SEEN_OWN, config_normalize(key, own, arena))},
        .after = seen_as(SEEN_OWN, value)};
    bool is_kept = m->keep && mirror_config_is_retention(source->name);
    if (!slice_is_null(override)) {
        plan.now.local = seen_as(SEEN_OVERRIDE, config_normalize(key, override, arena));
    } else if (!slice_is_null(value) && config_check(key, value, NULL) != 0) {
        plan.change = SYNC_INVALID;
    } else if ((is_kept && mirror_config_limit(plan.now.local.text) >= mirror_config_limit(value)) ||
               mirror_ignores_config(m, source->name, source->value)) {
        plan.now.local = seen_as(SEEN_OVERRIDE, plan.now.local.text);
        plan.retains_more = is_kept && mirror_config_limit(plan.now.local.text) > mirror_config_limit(value);
    } else {
        // A copy is never less safe than this cluster's other topics.
        if ((!source->on_topic && slice_equal(inherited.text, value)) ||
            (is_min_isr && mirror_config_limit(value) <= mirror_config_limit(inherited.text)))
            plan.after = inherited;
        if (plan.after.kind != plan.now.local.kind || !slice_equal(plan.after.text, plan.now.local.text))
            plan.change = is_kept ? SYNC_RAISE : SYNC_SET;
    }
    return plan;
}

// ---- partitions

// In any other state the source's offsets may not mean the records that are here.
log_offset sync_offset_limit(const struct sync_partition *p)
{
    return slice_equal_str(p->state, "copying") ? p->high_watermark : -1;
}

bool sync_partition_has_tail(const struct sync_partition *p)
{
    return p->waiting && p->source_fork >= 0 && (p->log_end < 0 || p->log_end > p->source_fork);
}

const char *sync_partition_wait(const struct sync_partition *p, bool switching, struct arena *arena)
{
    if (slice_is_null(p->state))
        return "has no leader that answers";
    if (!slice_equal_str(p->state, "copying"))
        return arena_printf(arena, "is in state " SLICE_FMT, SLICE_ARG(p->state));
    if (switching && !p->source_fenced)
        return "is not read-only at the source yet";
    if (p->source_end < 0)
        return "has no known end at the source";
    if (p->high_watermark != p->source_end || p->log_end != p->source_end)
        return arena_printf(arena, "is at offset %lld, the source at %lld", (long long)p->high_watermark,
                            (long long)p->source_end);
    return p->open_transaction ? "has an open transaction" : NULL;
}

// ---- ACLs

bool sync_acl_is_copied(const struct image_acl *acl)
{
    bool is_filter = (acl->pattern_type != ACL_LITERAL && acl->pattern_type != ACL_PREFIXED) ||
                     acl->operation == ACL_OPERATION_ANY || acl->permission == ACL_PERMISSION_ANY;
    if (is_filter || !acl_codes_are_known(acl) || acl->resource.len == 0)
        return false;
    // This one fences the source for a switch, after which the copy must take the writes.
    if (acl->permission == ACL_DENY && acl->operation == ACL_WRITE &&
        slice_equal_str(acl->principal, "User:*"))
        return false;
    // A source does not decide who administers this cluster.
    return acl->resource_type == ACL_TOPIC || acl->resource_type == ACL_GROUP ||
           acl->resource_type == ACL_TRANSACTIONAL_ID;
}
