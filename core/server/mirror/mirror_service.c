// SPDX-License-Identifier: Apache-2.0
// Keeps a copy for each mirrored partition that this broker leads, and tells the controller what they find.
//
// Both compare the state with the newest image instead of following changes, so a lost request or a skipped
// image needs no care. Only a restore from a backup is followed topic by topic: it changes thousands of them
// in turn, and each change would cost them all.
#include "core/server/mirror/mirror_priv.h"

#include "core/base/mem.h"
#include "core/metadata/mirror/copied.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/server/mirror/mirror_sync.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/metadata/backup_restores.h"

#define TICK_MS 500
#define REFRESH_TICKS 20 // between two Metadata requests for all partitions
#define POLL_TICKS 4     // between two polls for the copies that do not fetch
#define REPORT_MS 2      // collects the reports of a promotion
#define REPORTS_MAX 4000

struct copy *mirror__find(struct mirror_service *s, struct uuid topic, partition_id index)
{
    struct partition_key key = {topic, index};
    return hmap_get(&s->copies, partition_key_bytes(&key));
}

struct copy *mirror__find_named(struct mirror_service *s, struct slice topic, partition_id index)
{
    const struct image_topic *t = image_topic_named(s->image, topic);
    return t ? mirror__find(s, topic_id(t), index) : NULL;
}

// size_t at = 0; while ((c = next_copy(s, &at)) != NULL) ...; the copy may be freed inside.
static struct copy *next_copy(struct mirror_service *s, size_t *at)
{
    const struct hmap_slot *slot = hmap_next(&s->copies, at);
    return slot ? slot->value : NULL;
}

// ---- reports

static bool make_report(struct mirror_service *s, struct copy *c, struct kp_commit_mirror_request_report *out)
{
    struct mirrored_topic origin;
    if (!mirrored_topic_of(s->image, c->key.topic_id, &origin))
        return false;
    struct mirrored_partition known = mirrored_partition_of(s->image, c->key.topic_id, &origin, c->key.index);
    if (copied_skips_of(s->image, c->key.topic_id, c->key.index).end >= c->skipped_end)
        c->skipped_from = c->skipped_end = 0;
    bool has_new_epoch = c->at.copied > known.copied;
    *out = (struct kp_commit_mirror_request_report){.topic_id = c->key.topic_id,
                                                    .partition_index = c->key.index,
                                                    .leader_epoch = c->epoch,
                                                    .skipped_from = c->skipped_from,
                                                    .skipped_end = c->skipped_end,
                                                    .copied_epoch = has_new_epoch ? c->at.copied : -1,
                                                    .fork_offset = c->fork.offset,
                                                    .keeps_tail = c->fork.keeps_tail,
                                                    .newest_timestamp = c->fork.newest,
                                                    .cut_done = c->source ? c->opened : c->fork.follows_cut,
                                                    .stop_reason = slice_str(c->stop),
                                                    .version = c->source ? c->source->version : -1};
    return has_new_epoch || c->skipped_end > 0 || (c->stop && known.stop.len == 0) ||
           (out->cut_done && known.cut_epoch >= 0 && !known.cut_done) ||
           (c->fork.offset >= 0 && (known.fork_offset < 0 || c->fork.offset < known.fork_offset));
}

static void reported(void *data, const void *response, const char *failure)
{
    ((struct mirror_service *)data)->reporting = false;
}

static void report_cb(struct node_timer *t)
{
    struct mirror_service *s = LIST_ENTRY(t, struct mirror_service, report);
    if (s->reporting) {
        mirror__report_soon(s);
        return;
    }
    struct kp_commit_mirror_request q;
    kp_commit_mirror_request_init(&q);
    q.reports = mem_alloc(REPORTS_MAX * sizeof *q.reports);
    size_t at = 0;
    for (struct copy *c; q.reports_count < REPORTS_MAX && (c = next_copy(s, &at)) != NULL;) {
        c->owes = c->owes && make_report(s, c, &q.reports[q.reports_count]);
        q.reports_count += c->owes;
    }
    s->reporting = q.reports_count > 0;
    if (s->reporting)
        cluster_client_forward(s->local, KP_API_COMMIT_MIRROR, 0, &q, s, reported);
    mem_free(q.reports);
}

void mirror__report_soon(struct mirror_service *s)
{
    if (!node_timer_running(&s->report))
        node_timer_start(s->loop, &s->report, s->reporting ? 10 * REPORT_MS : REPORT_MS);
}

static void tick_cb(struct node_timer *t)
{
    struct mirror_service *s = LIST_ENTRY(t, struct mirror_service, tick);
    size_t at = 0;
    for (struct copy *c; (c = next_copy(s, &at)) != NULL;) {
        copy__follow_start(c);
        if (s->ticks % POLL_TICKS == 0 && bounds__is_polled(c))
            source__locate(c->source, NULL);
        if (c->owes)
            mirror__report_soon(s);
    }
    s->ticks++;
    LIST_FOR_EACH(node, &s->sources)
    {
        struct mirror_source *source = LIST_ENTRY(node, struct mirror_source, link);
        if (s->ticks % REFRESH_TICKS == 0 && !list_is_empty(&source->fetchers))
            source__locate(source, NULL);
    }
    if (hmap_count(&s->copies) > 0)
        node_timer_start(s->loop, t, TICK_MS);
}

// ---- sources

// A stop that the metadata still has comes back with the review.
static void disconnect(struct mirror_source *source)
{
    size_t at = 0;
    for (struct copy *c; (c = next_copy(source->service, &at)) != NULL;) {
        if (c->source == source) {
            copy__idle(c, MIRROR_PHASE_UNKNOWN);
            list_remove(&c->question.link);
            mem_free(c->stop);
            c->stop = NULL;
            c->start = 0;
            c->failures = 0;
            c->other_ids = 0;
            c->informant = CLUSTER_ANY_BROKER;
        }
    }
    while (!list_is_empty(&source->fetchers))
        source_fetcher__free(LIST_ENTRY(list_first(&source->fetchers), struct source_fetcher, link));
    cluster_client_close(source->client);
    source->client = NULL;
}

static struct mirror_source *find_source(struct mirror_service *s, struct slice name)
{
    LIST_FOR_EACH(node, &s->sources)
    {
        if (slice_equal_str(name, LIST_ENTRY(node, struct mirror_source, link)->name))
            return LIST_ENTRY(node, struct mirror_source, link);
    }
    return NULL;
}

static void review_source(struct mirror_service *s, const struct mirror *m)
{
    struct mirror_source *source = find_source(s, m->name);
    if (!source) {
        source = mem_alloc(sizeof *source);
        *source = (struct mirror_source){.service = s, .name = slice_dup_str(m->name), .version = -1};
        list_init(&source->locating);
        list_init(&source->located);
        list_init(&source->fetchers);
        hmap_init(&source->copies, HMAP_SLICE);
        throttle_init(&source->throttle);
        list_add_tail(&s->sources, &source->link);
    }
    source->pass = s->pass;
    source->paused = m->state == MIRROR_PAUSED || m->state == MIRROR_PROMOTING;
    if (source->version == m->version && source->pinned == (m->source_cluster.len > 0))
        return;
    disconnect(source);
    source->version = m->version;
    source->pinned = m->source_cluster.len > 0;
    source->keep = m->keep;
    source->round_trip = 0;
    source->client = cluster_client_open(s->home, m);
    throttle_set_rate(&source->throttle, m->throttle > 0 ? m->throttle : INT64_MAX);
}

static void free_source(struct mirror_source *source)
{
    disconnect(source);
    list_remove(&source->link);
    hmap_fini(&source->copies);
    throttle_fini(&source->throttle);
    mem_free(source->name);
    mem_free(source);
}

// ---- copies

static void free_copy(struct copy *c)
{
    copy__idle(c, MIRROR_PHASE_UNKNOWN);
    list_remove(&c->question.link);
    if (c->source && hmap_get(&c->source->copies, partition_key_bytes(&c->source_key)) == c)
        (void)hmap_remove(&c->source->copies, partition_key_bytes(&c->source_key));
    (void)hmap_remove(&c->service->copies, partition_key_bytes(&c->key));
    partition_unref(c->partition);
    mem_free(c->topic);
    mem_free(c->stop);
    mem_free(c);
}

static struct copy *new_copy(struct mirror_service *s, struct mirror_source *source,
                             const struct image_topic *t, const struct mirrored_topic *origin,
                             struct partition *p)
{
    partition_id index = partition_index(p);
    struct copy *c = mem_alloc(sizeof *c);
    *c = (struct copy){.key = {topic_id(t), index},
                       .source_key = {origin->source_id, index},
                       .service = s,
                       .source = source,
                       .partition = partition_ref(p),
                       .topic = slice_dup_str(topic_name(t)),
                       .epoch = topic_partition(t, index)->epoch,
                       .at = {.source_epoch = -1, .source_end = -1, .began = origin->created},
                       .informant = CLUSTER_ANY_BROKER,
                       .fork.offset = -1};
    (void)hmap_put(&s->copies, partition_key_bytes(&c->key), c);
    if (source && !uuid_is_zero(origin->source_id))
        (void)hmap_put(&source->copies, partition_key_bytes(&c->source_key), c);
    return c;
}

static void review_partition(struct mirror_service *s, const struct image_topic *t,
                             const struct mirrored_topic *origin, partition_id index)
{
    struct uuid id = topic_id(t);
    struct mirrored_partition state = mirrored_partition_of(s->image, id, origin, index);
    struct mirror_source *source = state.mode == MIRROR_MODE_COPY ? find_source(s, origin->mirror) : NULL;
    struct partition *p = source || state.mode == MIRROR_MODE_PROMOTED
                              ? replica_manager_find(s->broker->replicas, &id, index)
                              : NULL;
    if (!p)
        return;
    struct copy *c = mirror__find(s, id, index);
    // What was copied just before a promotion is reported with the fork.
    leader_epoch copied = c && c->epoch >= state.cut_epoch ? c->at.copied : -1;
    if (c && (c->partition != p || c->epoch != topic_partition(t, index)->epoch || c->source != source)) {
        free_copy(c);
        c = NULL;
    }
    c = c ? c : new_copy(s, source, t, origin, p);
    partition_unref(p);
    c->pass = s->pass;
    c->at.copied = copied > state.copied ? copied : state.copied;
    if (source && state.stop.len > 0 && !c->stop) {
        c->stop = slice_dup_str(state.stop);
        if (state.cut_epoch >= 0 && state.cut_done && !c->opened) // this replica may have missed the cut
            copy__open(c);
        else
            copy__idle(c, MIRROR_PHASE_STOPPED);
    } else if (source && source->paused && !c->stop) {
        copy__idle(c, MIRROR_PHASE_PAUSED);
    } else if (c->state == COPY_IDLE && !c->stop && c->fork.offset < 0) {
        copy__note(c, MIRROR_PHASE_CHECKING, NULL);
        copy__open(c);
    }
}

static void drop_unwanted(struct mirror_service *s)
{
    size_t at = 0;
    for (struct copy *c; (c = next_copy(s, &at)) != NULL;)
        if (c->pass != s->pass)
            free_copy(c);
    LIST_FOR_EACH_SAFE(node, &s->sources)
    {
        if (LIST_ENTRY(node, struct mirror_source, link)->pass != s->pass)
            free_source(LIST_ENTRY(node, struct mirror_source, link));
    }
}

static void end_review(struct mirror_service *s)
{
    mirror_sync_apply(&s->tasks, s->home, s->image);
    if (!node_timer_running(&s->tick))
        node_timer_start(s->loop, &s->tick, TICK_MS);
}

// For a topic from a backup, which has no source.
static void review_restored(struct mirror_service *s, const struct image_topic *t)
{
    struct mirrored_topic origin;
    bool mirrored = mirrored_topic_of(s->image, topic_id(t), &origin);
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        struct copy *c = mirror__find(s, topic_id(t), i);
        if (c)
            c->pass = s->pass - 1;
        if (mirrored && topic_partition(t, i) && topic_partition(t, i)->leader == s->broker->settings.id)
            review_partition(s, t, &origin, i);
        if ((c = mirror__find(s, topic_id(t), i)) != NULL && c->pass != s->pass)
            free_copy(c);
    }
}

static void review_cb(struct node_timer *timer)
{
    struct mirror_service *s = LIST_ENTRY(timer, struct mirror_service, review);
    s->pass++;
    for (int32_t i = 0; i < mirror_count(s->image); i++) {
        struct mirror m = mirror_at(s->image, i);
        if (m.state != MIRROR_PROMOTED)
            review_source(s, &m);
    }
    const struct image_topic *topic = NULL;
    struct mirrored_topic origin;
    bool mirrored = false;
    for (struct image_walk w = {0};
         image_walk_next(s->image, IMAGE_SET_LEADER, s->broker->settings.id, &w);) {
        if (w.topic != topic)
            mirrored = mirrored_topic_of(s->image, topic_id(w.topic), &origin);
        topic = w.topic;
        if (mirrored)
            review_partition(s, topic, &origin, w.index);
    }
    drop_unwanted(s);
    end_review(s);
}

// ---- images

struct update {
    struct node_task task;
    struct mirror_service *service;
    const struct image *image; // one reference
    bool reviews_all;
    struct hmap restored; // otherwise these topics of the image, by id
};

static void update_cb(struct node_task *t)
{
    struct update *u = LIST_ENTRY(t, struct update, task);
    struct mirror_service *s = u->service;
    if (!s->stopped && !s->image) {
        s->local = cluster_client_open_local(s->home);
        s->rooms = mem_calloc(s->broker->settings.log_dirs_count, sizeof *s->rooms);
    }
    image_unref(s->image);
    s->image = u->image;
    bool is_due = !s->stopped && !node_timer_running(&s->review);
    if (is_due && u->reviews_all) {
        node_timer_start(s->loop, &s->review, 0);
    } else if (is_due) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&u->restored, &at)) != NULL;)
            review_restored(s, slot->value);
        end_review(s);
    }
    hmap_fini(&u->restored);
    mem_free(u);
}

static bool changes_mirrored_partition(const struct image_delta *delta)
{
    struct mirrored_topic origin;
    for (int64_t i = 0; i < delta->partitions_count; i++)
        if ((i == 0 || delta->partitions[i].topic != delta->partitions[i - 1].topic) &&
            mirrored_topic_of(delta->to, topic_id(delta->partitions[i].topic), &origin))
            return true;
    return false;
}

static bool add_restored(struct update *u, const struct image_delta *delta, struct uuid id)
{
    const struct image_topic *t = image_topic(delta->to, id);
    if (!t || !backup_restore_explains_change(delta->from, delta->to, id))
        return false;
    (void)hmap_put_uuid(&u->restored, id, (void *)t);
    return true;
}

// False: something else has changed too.
static bool find_restored(struct update *u, const struct image_delta *delta)
{
    bool is_all = delta->brokers_count == 0;
    struct private_section s;
    for (int64_t i = 0; is_all && i < delta->configs_count; i++)
        if (mirror_section_parse(delta->configs[i].type, delta->configs[i].name, &s))
            is_all = s.kind == PRIVATE_MIRRORED && add_restored(u, delta, s.topic);
    for (int64_t i = 0; is_all && i < delta->partitions_count; i++)
        if (i == 0 || delta->partitions[i].topic != delta->partitions[i - 1].topic)
            is_all = add_restored(u, delta, topic_id(delta->partitions[i].topic));
    return is_all;
}

static void applied_cb(struct replica_observer *o, const struct image *image, const struct image_delta *delta)
{
    struct mirror_service *s = LIST_ENTRY(o, struct mirror_service, observer);
    if (!mirror_delta_matters(delta) &&
        !(s->in_use && (delta->brokers_count > 0 || changes_mirrored_partition(delta))))
        return;
    struct update *u = mem_alloc(sizeof *u);
    *u = (struct update){.task.run = update_cb, .service = s, .image = image_ref(image)};
    hmap_init(&u->restored, HMAP_UUID);
    u->reviews_all = !s->in_use || image != delta->to || !find_restored(u, delta);
    s->in_use = true;
    node_loop_post(s->loop, &u->task);
}

// ---- life

static void stop_cb(struct node_task *t)
{
    struct mirror_service *s = LIST_ENTRY(t, struct mirror_service, stop_task);
    s->stopped = true;
    s->pass++;
    drop_unwanted(s);
    node_timer_stop(s->loop, &s->review);
    node_timer_stop(s->loop, &s->tick);
    node_timer_stop(s->loop, &s->report);
    cluster_client_close(s->local);
    mirror_sync_apply(&s->tasks, s->home, NULL);
}

struct mirror_service *mirror_service_start(struct broker *b)
{
    struct mirror_service *s = mem_alloc(sizeof *s);
    struct broker_loop *home = &b->loops[b->loops_count - 1]; // the first one paces the background work
    *s = (struct mirror_service){.observer.applied = applied_cb,
                                 .broker = b,
                                 .home = home,
                                 .loop = home->requests.loop,
                                 .stop_task.run = stop_cb,
                                 .review.fire = review_cb,
                                 .tick.fire = tick_cb,
                                 .report.fire = report_cb};
    list_init(&s->sources);
    list_init(&s->tasks);
    hmap_init(&s->copies, HMAP_SLICE);
    replica_manager_observe(b->replicas, &s->observer);
    return s;
}

struct node_loop *mirror_service_loop(const struct mirror_service *s)
{
    return s->loop;
}

void mirror_service_stop(struct mirror_service *s)
{
    node_loop_post(s->loop, &s->stop_task);
}

void mirror_service_free(struct mirror_service *s)
{
    if (!s)
        return;
    hmap_fini(&s->copies);
    image_unref(s->image);
    mem_free(s->rooms);
    mem_free(s);
}
