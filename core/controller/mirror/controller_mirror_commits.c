// SPDX-License-Identifier: Apache-2.0
// CommitMirror: the topics that the sync broker has found at a source, and the reports of leaders.
#include "core/controller/mirror/controller_mirrors.h"

#include "core/controller/mirror/controller_copies.h"
#include "core/controller/controller_priv.h"
#include "core/controller/controller_producer_ids.h"
#include "core/controller/undo/cut_offsets.h"
#include "core/controller/undo/records_removed.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/commit_mirror_response.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/metadata/cleanup_hold.h"
#include "core/protocol/kraft_tags.h"

#define RECORDS_MAX (CONTROLLER_RECORDS_MAX - 500) // leaves room for the configs and state of one topic

typedef struct kp_commit_mirror_request request;
typedef struct kp_commit_mirror_request_topic source_topic;

// The source's configs, with the mirror's own in place of those that it names.
static struct image_config_entry *configs_of(struct controller *c, const struct mirror *m,
                                             const source_topic *in, int32_t *count)
{
    struct image_config_entry *all = arena_alloc(
        c->arena, ((size_t)m->settings->entries_count + (size_t)in->configs_count + 1) * sizeof *all);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    *count = 0;
    for (int32_t i = 0; i < m->settings->entries_count; i++) {
        struct slice key = mirror_config_key(m->settings->entries[i].key);
        if (key.len > 0 && !controller__seen(&seen, key))
            all[(*count)++] = (struct image_config_entry){key, m->settings->entries[i].value};
    }
    for (int32_t i = 0; i < in->configs_count; i++)
        if (!controller__seen(&seen, in->configs[i].name))
            all[(*count)++] = (struct image_config_entry){in->configs[i].name, in->configs[i].value};
    hmap_fini(&seen);
    return all;
}

static struct mirrored_topic origin_of(const struct mirror *m, const source_topic *in)
{
    return (struct mirrored_topic){.mirror = m->name,
                                   .mirror_id = m->id,
                                   .source_cluster = m->source_cluster,
                                   .source_id = in->source_topic_id};
}

static void follow_hold(struct controller *c, const source_topic *in, struct uuid copy,
                        struct record_list *records)
{
    struct slice wanted = kp_tag_get(&in->unknown_tags, KP_TAG_CLEANUP_HELD);
    if (slice_equal_str(wanted, "true"))
        cleanup_hold_add(records, c->image, copy);
    else if (slice_equal_str(wanted, "false"))
        cleanup_hold_remove(records, c->image, copy);
}

static struct refusal create(struct controller *c, const struct mirror *m, const source_topic *in,
                             struct record_list *records)
{
    int32_t count;
    const struct image_config_entry *configs = configs_of(c, m, in, &count);
    struct kp_create_topics_request_creatable_topic topic = {
        .name = in->name,
        .num_partitions = in->partitions,
        .replication_factor = copies__replication_factor(c, m->replication_factor, in->replicas),
        .configs = arena_zalloc(c->arena, ((size_t)count + 1) * sizeof *topic.configs)};
    for (int32_t i = 0; i < count; i++) {
        if (!slice_is_null(configs[i].value)) {
            topic.configs[topic.configs_count].name = configs[i].key;
            topic.configs[topic.configs_count++].value = configs[i].value;
        }
    }
    struct kp_create_topics_response out;
    controller_create_topics(c, &(struct kp_create_topics_request){.topics = &topic, .topics_count = 1},
                             false, &out, records);
    struct mirrored_topic origin = origin_of(m, in);
    origin.created = c->wall;
    mirrored_topic_write(records, out.topics[0].topic_id, &origin);
    follow_hold(c, in, out.topics[0].topic_id, records);
    return (struct refusal){(enum kafka_error)out.topics[0].error_code, out.topics[0].error_message};
}

static struct refusal configure(struct controller *c, const struct mirror *m, const source_topic *in,
                                struct record_list *records)
{
    enum { SET, DELETE };
    int32_t count;
    const struct image_config_entry *configs = configs_of(c, m, in, &count);
    struct kp_incremental_alter_configs_request_alter_configs_resource topic = {
        .resource_type = CONFIG_RESOURCE_TOPIC,
        .resource_name = in->name,
        .configs = arena_zalloc(c->arena, ((size_t)count + 1) * sizeof *topic.configs)};
    for (const struct image_config_entry *e = configs; e < configs + count; e++)
        if (!slice_equal(e->value, image_config_value(c->image, CONFIG_RESOURCE_TOPIC, in->name, e->key)))
            topic.configs[topic.configs_count++] =
                (struct kp_incremental_alter_configs_request_alterable_config){
                    .name = e->key,
                    .config_operation = slice_is_null(e->value) ? DELETE : SET,
                    .value = e->value};
    if (topic.configs_count == 0)
        return NO_REFUSAL;
    struct kp_incremental_alter_configs_response out;
    controller__copy_configs(
        c, &(struct kp_incremental_alter_configs_request){.resources = &topic, .resources_count = 1}, &out,
        records);
    return (struct refusal){(enum kafka_error)out.responses[0].error_code, out.responses[0].error_message};
}

// Of two cuts for one partition, the first counts.
static struct topic_cuts cuts_of(struct controller *c, const struct image_topic *t,
                                 const struct mirrored_topic *origin, const source_topic *in)
{
    struct topic_cuts cuts = topic_cuts_none(t, c->arena);
    for (int32_t i = 0; i < in->cuts_count; i++) {
        partition_id index = in->cuts[i].partition_index;
        if (index >= 0 && index < origin->adopted && index < cuts.count && cuts.offsets[index] < 0 &&
            mirrored_partition_of(c->image, cuts.topic, origin, index).mode == MIRROR_MODE_WAITING)
            cuts.offsets[index] = in->cuts[i].offset;
    }
    return cuts;
}

// Cuts that do not fit the batch come again with the next commit.
static void cut(struct controller *c, const struct image_topic *t, const struct mirrored_topic *origin,
                const source_topic *in, size_t *rewritten, struct record_list *records)
{
    struct topic_cuts cuts = cuts_of(c, t, origin, in);
    if (in->cuts_count == 0 || !cut_offsets_set_back(c, &cuts, rewritten, records))
        return;
    struct removals removals = records_removed_of(c, t);
    bool *seen = arena_zalloc(c->arena, (size_t)origin->adopted + 1);
    for (int32_t i = 0; i < in->cuts_count && records->count + (uint32_t)removals.count < RECORDS_MAX; i++) {
        partition_id index = in->cuts[i].partition_index;
        if (index < 0 || index >= origin->adopted || seen[index] || in->cuts[i].offset < 0)
            continue;
        seen[index] = true;
        struct mirrored_partition p = mirrored_partition_of(c->image, topic_id(t), origin, index);
        if (p.mode != MIRROR_MODE_WAITING)
            continue;
        struct mirror_history source = mirror_history_of_cut(&in->cuts[i]);
        mirrored_partition_follow(&p, &source, mirrors__next_epoch(c, t, index, records), in->cuts[i].offset);
        mirrored_partition_write(records, c->image, topic_id(t), origin, index, &p);
        for (int32_t k = 0; k < removals.count; k++)
            removal_note_cut(records, c->image, removals.events[k].id, index, p.cut_offset, p.cut_epoch);
    }
}

// Adoption voids a promotion, so each of its forks must be stored, and written to the log.
static bool has_all_forks(struct controller *c, const struct image_topic *t,
                          const struct mirrored_topic *origin)
{
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        struct mirrored_partition p = mirrored_partition_of(c->image, topic_id(t), origin, i);
        if (p.mode == MIRROR_MODE_PROMOTED && p.fork_offset < 0)
            return false;
    }
    return true;
}

// Makes the topic wait for its cuts.
static void adopt(struct controller *c, const struct mirror *m, const struct image_topic *t,
                  const source_topic *in, struct mirrored_topic *origin, struct record_list *records)
{
    int32_t round = mirror_old_rows_next_round(origin, in->source_topic_id);
    *origin = origin_of(m, in);
    origin->round = round;
    origin->adopted = topic_partition_count(t);
    mirrored_topic_write(records, topic_id(t), origin);
}

static struct refusal commit_topic(struct controller *c, const struct mirror *m, const source_topic *in,
                                   size_t *rewritten, struct record_list *records)
{
    const struct image_topic *t = image_topic_named(c->image, in->name);
    if (topic_name_is_internal(in->name))
        return controller__refuse(c, KE_INVALID_REQUEST, "Internal topics are not mirrored.");
    if (records->count >= RECORDS_MAX)
        return controller__refuse(c, KE_THROTTLING_QUOTA_EXCEEDED, "It waits for the next round.");
    if (!uuid_is_zero(in->topic_id) && !(t && uuid_equal(topic_id(t), in->topic_id)))
        return controller__refuse(c, KE_UNKNOWN_TOPIC_ID, "It has just been deleted here.");
    if (!t && !in->adopt)
        return in->partitions > 0 ? create(c, m, in, records)
                                  : controller__refuse(c, KE_INVALID_PARTITIONS, "It has no partitions.");
    struct mirrored_topic origin = {.promoted = true};
    if (t)
        (void)mirrored_topic_of(c->image, topic_id(t), &origin);
    // The source may have made its copy anew while this topic waited.
    bool replaced = slice_equal(origin.mirror, m->name) && !uuid_equal(origin.source_id, in->source_topic_id);
    struct mirror_switch s = mirror_switch_of(c->image, m);
    bool is_given = s.kind == SWITCH_GIVE && mirror_switch_is_open(&s) && mirror_switch_covers(&s, in->name);
    if (t && in->adopt && origin.promoted && (m->failback || (is_given && s.phase != SWITCH_UNDOING))) {
        if (origin.promotion == PROMOTION_DRILL || !has_all_forks(c, t, &origin))
            return controller__refuse(c, KE_POLICY_VIOLATION,
                                      "It is in a drill here, or still being promoted.");
        if (is_given)
            mirrored_topic_save(records, c->image, topic_id(t), s.id);
        adopt(c, m, t, in, &origin, records);
    } else if (t && in->adopt && replaced && !origin.promoted && origin.adopted > 0) {
        adopt(c, m, t, in, &origin, records);
    }
    if (origin.promoted || !slice_equal(origin.mirror, m->name))
        return controller__refuse(c, KE_TOPIC_ALREADY_EXISTS,
                                  "This cluster has another topic of that name. Exclude it from the mirror.");
    if (!uuid_is_zero(origin.source_id) && !uuid_equal(origin.source_id, in->source_topic_id))
        return controller__refuse(c, KE_INCONSISTENT_TOPIC_ID,
                                  "The source's topic was created again" MIRROR_ADVICE_ANEW ".");
    if (is_given && mirrored_partition_of(c->image, topic_id(t), &origin, 0).mode == MIRROR_MODE_WAITING)
        return NO_REFUSAL; // nothing may change that undoing the switch would leave
    follow_hold(c, in, topic_id(t), records);
    cut(c, t, &origin, in, rewritten, records);
    struct refusal no = in->partitions > topic_partition_count(t)
                            ? controller__grow_topic(c, in->name, in->partitions, records)
                            : NO_REFUSAL;
    return no.code != KE_NONE ? no : configure(c, m, in, records);
}

static void commit_topics(struct controller *c, const struct mirror *m, const request *in,
                          struct kp_commit_mirror_response *out, struct record_list *records)
{
    out->results = arena_zalloc(c->arena, ((size_t)in->topics_count + 1) * sizeof *out->results);
    size_t rewritten = 0;
    struct stage stage; // placement and the checks of names must see the topics before
    controller__stage_begin(c, &stage, records);
    for (int32_t i = 0; i < in->topics_count; i++) {
        uint32_t before = records->count;
        bool is_new = !image_topic_named(c->image, in->topics[i].name);
        struct refusal no = copies__check_change(c, &in->topics[i].unknown_tags);
        if (no.code == KE_NONE)
            no = commit_topic(c, m, &in->topics[i], &rewritten, records);
        if (no.code == KE_NONE)
            copies__store_change(c, &in->topics[i].unknown_tags, records);
        else if (is_new)
            record_list_cut(records, before);
        out->results[out->results_count].error_code = (int16_t)no.code;
        out->results[out->results_count++].error_message = no.text;
        controller__staged(c, &stage, records);
    }
    controller__stage_end(c, &stage);
}

static struct refusal commit(struct controller *c, const request *in, struct kp_commit_mirror_response *out,
                             struct record_list *records)
{
    struct mirror m;
    int step = in->promote ? SWITCH_APPLYING : in->switch_phase;
    if (!mirror_find(c->image, in->name, &m) || m.version != in->version ||
        (step == 0 && !mirror_is_copying(&m)))
        return controller__refuse(c, KE_INVALID_UPDATE_VERSION, "The mirror has changed.");
    if (in->reports_count > 0 || (step != 0 && in->topics_count > 0) ||
        in->source_cluster_id.len > MIRROR_CLUSTER_ID_BYTES_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "Send topics, the step of a switch and reports separately.");
    if (slice_equal(in->source_cluster_id, c->opts->cluster_id))
        return controller__refuse(c, KE_INCONSISTENT_CLUSTER_ID, "The source has this cluster's own id.");
    if (in->source_cluster_id.len > 0 && m.source_cluster.len == 0) {
        m.source_cluster = in->source_cluster_id;
        mirror_write(records, &m);
        controller__take_producer_range(c, m.source_cluster, records);
    }
    if (in->source_cluster_id.len > 0 && !slice_equal(m.source_cluster, in->source_cluster_id))
        return controller__refuse(c, KE_INCONSISTENT_CLUSTER_ID,
                                  "The source's address leads to another cluster.");
    struct mirror_switch s = mirror_switch_of(c->image, &m);
    if (in->caught_up != 0 && in->caught_up != mirror_switch_digest(c->image, &m, &s))
        return controller__refuse(c, KE_INVALID_UPDATE_VERSION,
                                  "The mirror's topics have changed since they had caught up.");
    if (step != 0)
        return mirrors__advance(c, m, step, records);
    commit_topics(c, &m, in, out, records);
    return NO_REFUSAL;
}

// After an unclean election the fork may be lower. A failback may cut too early, but never too late.
static void take_report(struct controller *c, const struct kp_commit_mirror_request_report *r,
                        struct record_list *records)
{
    const struct image_partition *led =
        r->partition_index >= 0 ? image_partition(c->image, r->topic_id, r->partition_index) : NULL;
    struct mirrored_topic origin;
    if (!led || led->epoch != r->leader_epoch || !mirrored_topic_of(c->image, r->topic_id, &origin))
        return;
    copies__count_skip(c, r, records);
    struct mirror m;
    struct mirrored_partition p = mirrored_partition_of(c->image, r->topic_id, &origin, r->partition_index);
    bool forks = p.mode == MIRROR_MODE_PROMOTED && r->fork_offset >= 0 &&
                 (p.fork_offset < 0 || r->fork_offset < p.fork_offset);
    bool stops = p.mode == MIRROR_MODE_COPY && r->stop_reason.len > 0 && p.stop.len == 0 &&
                 r->stop_reason.len <= MIRROR_REASON_BYTES_MAX && mirror_find(c->image, origin.mirror, &m) &&
                 m.version == r->version;
    bool has_cut = r->cut_done && p.cut_epoch >= 0 && !p.cut_done;
    bool has_copied =
        (p.mode == MIRROR_MODE_COPY || p.mode == MIRROR_MODE_PROMOTED) && r->copied_epoch > p.copied;
    if (!forks && !stops && !has_cut && !has_copied)
        return;
    if (has_cut)
        p.cut_done = true;
    if (forks && r->keeps_tail)
        p.cut_done = false;
    if (p.mode == MIRROR_MODE_PROMOTED)
        mirrored_partition_fork_at(&p, forks ? r->fork_offset : p.fork_offset, r->newest_timestamp);
    if (stops)
        p.stop = r->stop_reason;
    if (has_copied)
        p.copied = r->copied_epoch;
    mirrored_partition_write(records, c->image, r->topic_id, &origin, r->partition_index, &p);
}

static void take_finding(struct controller *c, const struct kp_commit_mirror_request_finding *f,
                         struct record_list *records)
{
    struct mirrored_topic origin;
    if (mirrored_topic_of(c->image, f->topic_id, &origin) && origin.promoted &&
        mirrored_partition_of(c->image, f->topic_id, &origin, 0).fork_epoch == f->fork_epoch &&
        mirrored_topic_source_ahead(c->image, f->topic_id) != f->source_ahead)
        mirrored_topic_write_source_ahead(records, f->topic_id, f->fork_epoch, f->source_ahead);
}

void controller_commit_mirror(struct controller *c, const struct kp_commit_mirror_request *in,
                              struct kp_commit_mirror_response *out, struct record_list *records)
{
    if (slice_is_null(in->name)) {
        for (int32_t i = 0; i < in->reports_count && records->count < RECORDS_MAX; i++)
            take_report(c, &in->reports[i], records);
        for (int32_t i = 0; i < in->findings_count && records->count < RECORDS_MAX; i++)
            take_finding(c, &in->findings[i], records);
        return;
    }
    struct refusal no = commit(c, in, out, records);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}
