// SPDX-License-Identifier: Apache-2.0
// Lists the topics of a mirror's source, and creates, grows, configures or adopts their copies.
#include <stdlib.h>
#include "core/config/normalize.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/commit_mirror_response.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/mirror/mirror_sync_priv.h"
#include "core/metadata/cleanup_hold.h"
#include "core/protocol/kraft_tags.h"

#define SOURCE_BROKERS_MAX 1000
#define BATCH_TOPICS 250      // of one DescribeConfigs and one commit
#define BATCH_PARTITIONS 4000 // that one commit creates or adopts, unless one topic has more to adopt

typedef struct kp_metadata_response_metadata_response_topic listed_topic;

struct sync_partition *sync__partition(const struct sync_topic *topic, int32_t index)
{
    bool known = topic && topic->local.ours && index >= 0 && index < topic->local.partitions;
    return known ? &topic->partitions[index] : NULL;
}

struct sync_partition *sync__watched_partition(const struct sync_topic *topic, int32_t index)
{
    bool known = topic && index >= 0 && index < topic->watched;
    return known ? &topic->partitions[index] : NULL;
}

bool sync__follows(const struct sync_task *t, const struct sync_topic *topic)
{
    const char *why;
    return topic && topic->local.ours &&
           sync_topic_action(topic, t->round.mirror.failback, &why) == SYNC_FOLLOW;
}

// ---- the list

static struct sync_topic *add_topic(struct sync_task *t, struct slice name)
{
    struct sync_round *r = &t->round;
    struct sync_topic *topic = arena_zalloc(&r->arena, sizeof *topic);
    topic->name = arena_dup_slice(&r->arena, name);
    hmap_put(&r->by_name, topic->name, topic);
    const struct image_topic *local = image_topic_named(r->image, name);
    if (local) {
        topic->local.id = topic_id(local);
        topic->local.partitions = topic_partition_count(local);
        topic->local.mirrored = mirrored_topic_of(r->image, topic->local.id, &topic->local.origin);
        topic->local.read_only = topic->local.mirrored && !topic->local.origin.promoted;
    }
    return topic;
}

static void watch_partitions(struct sync_round *r, struct sync_topic *topic, int32_t count)
{
    topic->watched = count;
    topic->partitions = SYNC_ARRAY(&r->arena, topic->partitions, count);
    for (int32_t i = 0; i < count; i++)
        topic->partitions[i] = (struct sync_partition){
            .source_leader = -1, .source_end = -1, .source_fork = -1, .high_watermark = -1, .log_end = -1};
}

static void add_own_topics(struct sync_task *t)
{
    struct sync_round *r = &t->round;
    struct mirrored_topic copy;
    for (const struct image_topic *local = NULL;
         (local = mirrored_topic_next(r->image, r->mirror.name, local, &copy));) {
        struct sync_topic *topic = add_topic(t, topic_name(local));
        topic->local.ours = !copy.promoted;
        topic->local.promoted = copy.promoted;
        topic->local.source_id = copy.source_id;
        watch_partitions(r, topic, topic->local.partitions);
        for (int32_t i = 0; i < topic->local.partitions; i++) {
            bool waiting =
                i < copy.adopted &&
                mirrored_partition_of(r->image, topic->local.id, &copy, i).mode == MIRROR_MODE_WAITING;
            topic->partitions[i].waiting = waiting;
            topic->local.waiting += waiting;
        }
        topic->local.fenced = topic->local.waiting > 0;
        r->waiting |= topic->local.fenced;
    }
}

static void take_coordinators(struct sync_round *r, const listed_topic *in)
{
    r->coordinators = broker_list_create(&r->arena, in->partitions_count);
    while (r->coordinators.count < in->partitions_count)
        r->coordinators.ids[r->coordinators.count++] = LEADER_NONE;
    for (int32_t i = 0; i < in->partitions_count; i++)
        if (in->partitions[i].partition_index >= 0 &&
            in->partitions[i].partition_index < in->partitions_count)
            r->coordinators.ids[in->partitions[i].partition_index] = in->partitions[i].leader_id;
}

static void add_source_topic(struct sync_task *t, const listed_topic *in)
{
    if (slice_equal_str(in->name, TOPIC_CONSUMER_OFFSETS))
        take_coordinators(&t->round, in);
    if (in->is_internal || topic_name_check(in->name) || sync_topic_is_internal(in->name))
        return;
    struct sync_topic *topic = hmap_get(&t->round.by_name, in->name);
    if (!topic) {
        bool matches = sync__matches(t->topics, in->name) && !sync__matches(t->exclude, in->name);
        if (!matches)
            sync_names_add(&t->round.unmatched, in->name);
        if (!matches && !(t->round.sw.kind == SWITCH_GIVE && mirror_switch_is_open(&t->round.sw)))
            return;
        topic = add_topic(t, in->name);
        topic->source.matches = matches;
    }
    topic->source.error = in->error_code;
    topic->source.id = in->topic_id;
    topic->source.partitions = in->error_code == KE_NONE ? in->partitions_count : 0;
    if (topic->local.promoted && topic->source.partitions > topic->watched)
        watch_partitions(&t->round, topic, topic->source.partitions);
    for (int32_t i = 0; i < topic->source.partitions; i++) {
        struct sync_partition *p = sync__watched_partition(topic, in->partitions[i].partition_index);
        if (p)
            p->source_leader = in->partitions[i].leader_id;
        int32_t replicas = in->partitions[i].replica_nodes_count; // more during a move
        if (replicas <= IMAGE_REPLICAS_MAX && (i == 0 || replicas < topic->source.replicas))
            topic->source.replicas = (int16_t)replicas;
    }
}

static int compare_topics(const void *a, const void *b)
{
    const struct sync_topic *const *x = a, *const *y = b;
    return slice_compare((*x)->name, (*y)->name);
}

static void sort_topics(struct sync_round *r)
{
    r->topics = arena_alloc(&r->arena, hmap_count(&r->by_name) * sizeof(struct sync_topic *));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->by_name, &at));)
        r->topics[r->topics_count++] = slot->value;
    qsort((void *)r->topics, r->topics_count, sizeof(struct sync_topic *), compare_topics);
}

static void fail_metadata(struct sync_task *t, const char *why)
{
    if (!t->only_lists)
        sync__fail(t, "cannot list the source's topics: %s", why);
    t->round.aborted = true;
    sort_topics(&t->round);
}

static const char *check_metadata(const struct kp_metadata_response *in)
{
    if (in->error_code != KE_NONE)
        return kafka_error_name(in->error_code);
    if (in->cluster_id.len == 0 || in->brokers_count == 0)
        return "it names no cluster id or no broker";
    return in->brokers_count > SOURCE_BROKERS_MAX ? "it has too many brokers" : NULL;
}

static void take_metadata(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_metadata_response *in = response;
    struct sync_round *r = &t->round;
    const char *wrong = check_metadata(in);
    if (wrong) {
        fail_metadata(t, wrong);
        return;
    }
    r->cluster = arena_dup_slice(&r->arena, in->cluster_id);
    r->brokers = SYNC_ARRAY(&r->arena, r->brokers, in->brokers_count);
    for (int32_t i = 0; i < in->brokers_count; i++)
        if (in->brokers[i].node_id >= 0)
            r->brokers[r->brokers_count++] = in->brokers[i].node_id;
    for (int32_t i = 0; i < in->topics_count; i++)
        add_source_topic(t, &in->topics[i]);
    sort_topics(r);
}

void sync__list_topics(struct sync_task *t)
{
    static const struct sync_api api = {.key = KP_API_METADATA,
                                        .version_min = 4,
                                        .version_max = 13,
                                        .take = take_metadata,
                                        .fail = fail_metadata};
    static const struct kp_metadata_request all = {.topics_count = -1};
    add_own_topics(t);
    if (!t->round.local) {
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, &all, NULL);
        return;
    }
    t->round.cluster = t->round.mirror.source_cluster;
    sort_topics(&t->round);
}

// The lag of a paused mirror covers only the partitions that it has.
void sync__list_new_topics(struct sync_task *t)
{
    struct sync_round *r = &t->round;
    struct sync_names created = {0}, grown = {0};
    if (t->state != MIRROR_PAUSED)
        return;
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        if (topic->source.partitions <= topic->local.partitions)
            continue;
        if (topic->local.ours)
            sync_names_add(&grown, topic->name);
        else if (topic->source.matches && topic->local.partitions == 0)
            sync_names_add(&created, topic->name);
    }
    if (created.count > 0)
        sync__omit(t, "new topics, because of the pause: %s", sync_names_text(&created, &r->arena));
    if (grown.count > 0)
        sync__omit(t, "new partitions of these topics, because of the pause: %s",
                   sync_names_text(&grown, &r->arena));
}

// ---- commits

static void remember_configs(struct sync_task *t, const struct sync_topic *topic)
{
    if (!slice_is_null(topic->seen))
        sync__remember(t, COPIED_TOPIC, topic->name, NO_PART, topic->seen);
}

static void take_commit(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_commit_mirror_request *sent = data;
    const struct kp_commit_mirror_response *in = response;
    if (in->error_code != KE_NONE) {
        sync__fail(t, "the controller refused a change: %s",
                   sync__error(t, in->error_code, in->error_message));
        return;
    }
    for (int32_t i = 0; i < sent->topics_count && i < in->results_count; i++) {
        const struct kp_commit_mirror_request_topic *asked = &sent->topics[i];
        const struct sync_topic *topic = hmap_get(&t->round.by_name, asked->name);
        bool only_configs =
            asked->partitions == topic->local.partitions && !asked->adopt && asked->cuts_count == 0;
        if (in->results[i].error_code == KE_NONE) {
            t->round.changed |= !only_configs;
            remember_configs(t, topic);
            continue;
        }
        if (sync__is_outdated(t, in->results[i].error_code))
            continue;
        t->round.failed |= !only_configs;
        sync__refuse(t, "topic " SLICE_FMT ": %s", SLICE_ARG(asked->name),
                     sync__error(t, in->results[i].error_code, in->results[i].error_message));
    }
}

void sync__commit(struct sync_task *t, struct kp_commit_mirror_request *request)
{
    static const struct sync_api api = {
        .what = "reach the controller", .key = KP_API_COMMIT_MIRROR, .take = take_commit};
    request->name = t->round.mirror.name;
    request->version = t->version;
    request->source_cluster_id = t->round.cluster;
    sync__forward(t, &api, request, arena_dup(&t->batch, request, sizeof *request));
}

// ---- changes, a batch of topics at a time

struct topic_batch {
    struct kp_commit_mirror_request_topic topics[BATCH_TOPICS]; // what each would commit
    int32_t count;
};

static const described_configs *find_described(const struct kp_describe_configs_response *in, int32_t guess,
                                               struct slice name)
{
    for (int32_t i = 0; i < in->results_count && i < BATCH_TOPICS; i++) {
        const described_configs *d = &in->results[(guess + i) % in->results_count];
        if (slice_equal(d->resource_name, name))
            return d;
    }
    return NULL;
}

// The controller adds the mirror's own configs to any commit of the topic.
static bool lacks_own_config(struct sync_task *t, struct slice topic)
{
    const struct image_config *settings = t->round.mirror.settings;
    for (int32_t i = 0; i < settings->entries_count; i++) {
        struct slice key = mirror_config_key(settings->entries[i].key);
        if (key.len > 0 &&
            !slice_equal(config_stored_value(CONFIG_KIND_TOPIC, key, settings->entries[i].value, &t->batch),
                         image_config_value(t->round.image, CONFIG_RESOURCE_TOPIC, topic, key)))
            return true;
    }
    return false;
}

static bool is_still_listed(const struct kp_metadata_response *in, const struct sync_topic *topic)
{
    for (int32_t i = 0; i < in->topics_count && i < BATCH_TOPICS; i++)
        if (slice_equal(in->topics[i].name, topic->name))
            return in->topics[i].error_code == KE_NONE &&
                   uuid_equal(in->topics[i].topic_id, topic->source.id);
    return false;
}

// DescribeConfigs goes by name, so it may have told of a new topic in the place of the one that was listed.
static void take_ids(struct sync_task *t, void *data, const void *response, int16_t version)
{
    struct topic_batch *batch = data;
    struct kp_commit_mirror_request commit = {.topics = batch->topics};
    for (int32_t i = 0; i < batch->count; i++) {
        if (is_still_listed(response, hmap_get(&t->round.by_name, batch->topics[i].name)))
            commit.topics[commit.topics_count++] = batch->topics[i];
        else
            sync__fail(t, "topic " SLICE_FMT ": it has just been deleted or created at the source",
                       SLICE_ARG(batch->topics[i].name));
    }
    if (commit.topics_count > 0)
        sync__commit(t, &commit);
}

// Returns whether the copy's hold must change.
static bool compare_hold(struct sync_task *t, const struct sync_topic *topic, const described_configs *in,
                         struct kp_commit_mirror_request_topic *out)
{
    bool rests = kp_tag_has(&in->unknown_tags, KP_TAG_CLEANUP_HELD);
    if (rests == cleanup_hold_covers(t->round.image, topic->local.id))
        return false;
    kp_tag_add(&out->unknown_tags, KP_TAG_CLEANUP_HELD, slice_str(rests ? "true" : "false"), &t->batch);
    return true;
}

static void take_configs(struct sync_task *t, void *data, const void *response, int16_t version)
{
    static const struct sync_api confirm = {.what = "list the source's topics",
                                            .key = KP_API_METADATA,
                                            .version_min = 4,
                                            .version_max = 13,
                                            .take = take_ids};
    struct topic_batch *batch = data;
    int32_t changed = 0;
    for (int32_t i = 0; i < batch->count; i++) {
        struct kp_commit_mirror_request_topic change = batch->topics[i];
        struct sync_topic *topic = hmap_get(&t->round.by_name, change.name);
        const described_configs *d = find_described(response, i, change.name);
        bool changes_hold = false;
        if (!d || d->error_code != KE_NONE) {
            sync__fail(t, "topic " SLICE_FMT ": cannot read its configs at the source: %s",
                       SLICE_ARG(change.name),
                       d ? sync__error(t, d->error_code, d->error_message) : "no answer");
            if (!topic->local.ours)
                continue;
        } else {
            changes_hold = compare_hold(t, topic, d, &change);
            sync__compare_configs(t, topic, d, &change);
        }
        if (change.partitions > topic->local.partitions || change.configs_count > 0 || changes_hold ||
            lacks_own_config(t, change.name))
            batch->topics[changed++] = change;
        else
            remember_configs(t, topic);
    }
    batch->count = changed;
    struct kp_metadata_request q = {.topics = SYNC_ARRAY(&t->batch, q.topics, changed),
                                    .topics_count = changed};
    for (int32_t i = 0; i < changed; i++)
        q.topics[i].name = batch->topics[i].name;
    if (changed > 0)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &confirm, &q, batch);
}

// What to do about a topic in this round. Lists the problem if it is refused.
static enum sync_action plan(struct sync_task *t, const struct sync_topic *topic)
{
    const char *why = NULL;
    enum sync_action action;
    if (sync__plan_for_switch(t, topic, &action))
        return action;
    if (topic->source.error != KE_NONE) {
        sync__fail(t, "topic " SLICE_FMT ": the source says %s", SLICE_ARG(topic->name),
                   kafka_error_name(topic->source.error));
        return SYNC_IGNORE;
    }
    action = sync_topic_action(topic, t->round.mirror.failback, &why);
    if (action == SYNC_REFUSE) {
        bool is_switched = mirror_switch_is_open(&t->round.sw) && t->round.sw.kind != SWITCH_GIVE;
        t->round.failed |= is_switched ? mirror_switch_covers(&t->round.sw, topic->name) : topic->local.ours;
        sync__note(t, "topic " SLICE_FMT ": %s", SLICE_ARG(topic->name), why);
    }
    // The source would make its original read-only and wait for this mirror's promotion. So in a switch
    // between two failbacks, only the one that is being promoted creates topics.
    if (action == SYNC_CREATE && t->round.mutual && t->state != MIRROR_DRAINING) {
        sync__note(t,
                   "topic " SLICE_FMT ": both clusters mirror each other; it is copied once one is promoted",
                   SLICE_ARG(topic->name));
        return SYNC_IGNORE;
    }
    if (action == SYNC_FOLLOW && topic->source.drill) // its configs are the drill's
        return SYNC_IGNORE;
    bool grows = topic->source.partitions > topic->local.partitions;
    return action == SYNC_FOLLOW && !grows && !t->round.thorough ? SYNC_IGNORE : action;
}

static void copy_batch(struct sync_task *t)
{
    static const struct sync_api describe = {.what = "read the source's configs",
                                             .key = KP_API_DESCRIBE_CONFIGS,
                                             .version_min = 1,
                                             .version_max = 4,
                                             .take = take_configs};
    struct sync_round *r = &t->round;
    arena_reset(&t->batch);
    struct topic_batch *copied = arena_zalloc(&t->batch, sizeof *copied);
    struct topic_batch *adopted = arena_zalloc(&t->batch, sizeof *adopted);
    int32_t room = BATCH_PARTITIONS;
    while (r->cursor < r->topics_count && copied->count + adopted->count < BATCH_TOPICS && room > 0) {
        const struct sync_topic *topic = r->topics[r->cursor];
        int32_t more = topic->source.partitions - topic->local.partitions;
        if (more > room && room < BATCH_PARTITIONS)
            break; // the next batch has more room for it
        r->cursor++;
        enum sync_action action = plan(t, topic);
        if (action != SYNC_CREATE && action != SYNC_FOLLOW && action != SYNC_ADOPT)
            continue;
        more = action == SYNC_ADOPT || more < 0 ? 0 : more;
        more = more < room ? more : room; // the next round adds the rest
        room -= action == SYNC_ADOPT ? topic->local.partitions : more;
        struct topic_batch *batch = action == SYNC_ADOPT ? adopted : copied;
        batch->topics[batch->count++] = (struct kp_commit_mirror_request_topic){
            .name = topic->name,
            .topic_id = topic->local.id,
            .source_topic_id = action == SYNC_FOLLOW ? topic->local.source_id : topic->source.id,
            .partitions = topic->local.partitions + more,
            .replicas = topic->source.replicas,
            .adopt = action == SYNC_ADOPT};
    }
    struct kp_describe_configs_request q = {.resources = SYNC_ARRAY(&t->batch, q.resources, copied->count)};
    for (int32_t i = 0; i < copied->count; i++)
        q.resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
            .resource_type = CONFIG_RESOURCE_TOPIC,
            .resource_name = copied->topics[i].name,
            .configuration_keys_count = -1};
    kp_tag_add_flag(&q.unknown_tags, KP_TAG_CLEANUP_HELD, &t->batch);
    if (copied->count > 0)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &describe, &q, copied);
    if (adopted->count > 0)
        sync__commit(
            t, &(struct kp_commit_mirror_request){.topics = adopted->topics, .topics_count = adopted->count});
    if (r->cursor < r->topics_count)
        t->next = copy_batch;
}

void sync__copy_topics(struct sync_task *t)
{
    sync__note_unshared(t);
    if (t->state == MIRROR_PROMOTED)
        return;
    if (t->round.topics_count == 0)
        sync__note(t, "no topic of the source matches, or access to them is denied");
    if (t->round.mirror.source_cluster.len == 0)
        sync__commit(t, &(struct kp_commit_mirror_request){0});
    t->next = copy_batch;
}
