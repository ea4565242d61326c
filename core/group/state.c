// SPDX-License-Identifier: Apache-2.0
// The table of groups, and the shard's reaction to loading and to metadata changes.
#include "core/group/state.h"

#include "core/base/mem.h"
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/expiry.h"
#include "core/group/mirror/drill_offsets.h"
#include "core/group/mirror/switched_offsets.h"
#include "core/group/footprint.h"
#include "core/group/offsets.h"
#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/topic_name.h"

struct group *group_find(struct shard *s, struct slice id)
{
    return hmap_get(&group_shard_of(s)->groups, id);
}

struct group *group_find_or_add(struct shard *s, struct slice id)
{
    struct group *g = group_find(s, id);
    if (g)
        return g;
    g = mem_alloc(sizeof *g);
    *g = (struct group){.shard = s,
                        .offsets_position = group_shard_of(s)->deletion_position,
                        .changed_at = -1,
                        .first_topic_seen = NO_TOPIC_ORDINAL};
    g->leftover.first_used_at = s->wall; // 0 while loading
    g->leftover.user = leftover_calling_user(s);
    text_set(&g->id, id);
    hmap_init_for_peers(&g->offsets, HMAP_SLICE);
    list_init(&g->pending);
    list_init(&g->rebalances.causes.items);
    group_charge(g, FOOTPRINT_GROUP_BYTES + (int64_t)id.len);
    hmap_put(&group_shard_of(s)->groups, g->id, g);
    return g;
}

void group_free(struct group *g)
{
    classic_free(g->classic);
    consumer_free(g->consumer);
    streams_free(g->streams);
    share_group_free(g->share);
    offsets_free(g);
    rebalances_free(g);
    group_charge(g, -(FOOTPRINT_GROUP_BYTES + (int64_t)g->id.len));
    MUST(g->bytes == 0);
    leftover_remove(g->shard, &g->leftover);
    hmap_remove(&group_shard_of(g->shard)->groups, g->id);
    text_free(&g->id);
    mem_free(g);
}

struct consumer_group *group_reconciled(const struct group *g)
{
    return g->streams ? &g->streams->base : g->consumer;
}

bool group_is_empty(const struct group *g)
{
    if (group_reconciled(g))
        return roster_count(&group_reconciled(g)->roster) == 0;
    if (g->share)
        return roster_count(&g->share->roster) == 0;
    return !g->classic || g->classic->state == CLASSIC_EMPTY;
}

void group_delete_membership(struct group *g)
{
    if (g->share)
        share_group_write_tombstones(g->share);
    else if (g->streams)
        streams_write_tombstones(g->streams);
    else if (g->consumer)
        consumer_write_tombstones(g->consumer);
    else
        group_write(g, (struct record_key){.type = RECORD_CLASSIC_GROUP}, NULL, 0);
    classic_free(g->classic);
    consumer_free(g->consumer);
    streams_free(g->streams);
    share_group_free(g->share);
}

void group_erase(struct group *g)
{
    offsets_delete_all(g);
    group_delete_membership(g);
    group_shard_of(g->shard)->deletion_position = g->shard->journal.position;
    group_free(g);
}

bool group_subscribed_topics(struct group *g, struct hmap *names)
{
    if (group_is_empty(g))
        return true;
    if (g->streams)
        topology_read_topics(g->streams->topology, names);
    else if (g->consumer)
        consumer_subscribed_topics(g->consumer, names);
    else
        return classic_subscribed_topics(g->classic, names);
    return true;
}

// `visit` may free the group.
static void each_group(struct shard *s, void (*visit)(struct group *g))
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        visit(slot->value);
        shard_end_step(s);
    }
}

static struct shard *create(void)
{
    struct group_shard *gs = mem_zalloc(sizeof *gs);
    shard_init(&gs->shard);
    hmap_init_for_peers(&gs->groups, HMAP_SLICE);
    list_init(&gs->rebalance_causes.items);
    hmap_init_for_peers(&gs->pending, HMAP_U64);
    offset_history_init(&gs->history);
    gs->deletion_position = SHARD_POSITION_LOADED;
    return &gs->shard;
}

static void destroy(struct shard *s)
{
    struct group_shard *gs = group_shard_of(s);
    each_group(s, group_free);
    hmap_fini(&gs->groups);
    hmap_fini(&gs->pending);
    offset_history_fini(&gs->history);
    shard_fini(s);
    mem_free(gs);
}

// Earlier releases skip the records of share groups, so they may have given the id to a consumer group.
static void drop_shadowed_share_group(struct group *g)
{
    log_warn(g->shard->log, "group", "share group dropped, because a consumer group has taken its id",
             "group=" SLICE_FMT, SLICE_ARG(g->id));
    share_group_write_tombstones(g->share);
    share_group_free(g->share);
}

// Earlier releases skip the records of streams groups too.
static void drop_streams_group(struct group *g)
{
    log_warn(g->shard->log, "group", "streams group dropped", "group=" SLICE_FMT " reason=%s",
             SLICE_ARG(g->id),
             g->streams->topology ? "another group has taken its id" : "it has no topology");
    streams_write_tombstones(g->streams);
    streams_free(g->streams);
}

static void activate_group(struct group *g)
{
    if (g->streams && (g->classic || g->consumer || g->share || !g->streams->topology))
        drop_streams_group(g);
    if (g->share && (g->classic || g->consumer || offsets_exist(g)))
        drop_shadowed_share_group(g);
    if (g->share) {
        share_group_activate(g->share);
    } else if (g->streams) {
        streams_activate(g->streams);
    } else if (g->consumer) {
        classic_free(g->classic);
        consumer_activate(g->consumer);
    } else if (g->classic) {
        classic_activate(g->classic);
    }
    offsets_delete_orphans(g); // topics may have been deleted while the shard had no coordinator
    drill_offsets_take_back(g);
    switched_offsets_cut(g, NULL);
    switched_offsets_limit(g);
}

static void activate(struct shard *s)
{
    struct group_shard *gs = group_shard_of(s);
    group_settings_read(s, &gs->settings);
    gs->topics_version = image_offset(s->image);
    (void)offset_history_follow(s, NULL);
    each_group(s, activate_group);
    new_partitions_activate(s);
    expiry_start(s);
}

static void forget_deleted_topics(struct group *g)
{
    if (g->share)
        share_group_forget_deleted_topics(g->share);
    else
        offsets_delete_orphans(g);
}

static void follow_mirrors(struct shard *s, const struct image *before)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        drill_offsets_take_back(slot->value);
        switched_offsets_cut(slot->value, before);
        switched_offsets_limit(slot->value);
        shard_end_step(s);
    }
}

static void image_changed(struct shard *s, const struct image_delta *delta)
{
    struct group_shard *gs = group_shard_of(s);
    for (int64_t i = 0; i < delta->configs_count; i++)
        if (delta->configs[i].type == CONFIG_RESOURCE_BROKER)
            group_settings_read(s, &gs->settings);
    if (delta->topics_count > 0 || delta->acls_changed ||
        image_partition_count(delta->from) != image_partition_count(delta->to))
        gs->topics_version = image_offset(delta->to);
    bool are_handed_in = offset_history_follow(s, delta);
    if (are_handed_in || (delta->topics_count > 0 && !delta->topics[0].after)) // deleted topics come first
        each_group(s, forget_deleted_topics);
    if (mirror_delta_changes_roles(delta))
        follow_mirrors(s, delta->from);
    new_partitions_follow(s, delta);
}

const struct shard_type group_shard_type = {
    .name = "group",
    .topic = TOPIC_CONSUMER_OFFSETS,
    .use = BUDGET_GROUPS,
    .create = create,
    .destroy = destroy,
    .replay = group_replay,
    .replay_pending = group_replay_pending,
    .replay_marker = offsets_end_transaction,
    .activate = activate,
    .image_changed = image_changed,
    .judge_leftover = expiry_judge_leftover,
    .forget_leftover = expiry_forget_leftover,
};
