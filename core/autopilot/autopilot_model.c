// SPDX-License-Identifier: Apache-2.0
// Builds the autopilot's model of the cluster.
#include "core/autopilot/autopilot_model.h"

#include "core/controller/drain.h"
#include "core/controller/reassignment.h"
#include "core/metadata/release.h"

#define GROWTH_INTERVALS 6 // sizes are taken as they will be after this long at the present write rate

static int32_t position_of(const struct autopilot_watch *w, broker_id id)
{
    int32_t low = 0, high = w->brokers_count;
    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        if (w->brokers[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct model_broker *model_broker(const struct model *m, broker_id id)
{
    int32_t at = position_of(&m->d->watch, id);
    return at < m->brokers_count && m->d->watch.brokers[at].id == id ? &m->brokers[at] : NULL;
}

// A broker that was unregistered under an earlier controller is known only from the partitions that list it.
static void watch_unregistered(struct autopilot_decision *d, const struct image_partition *p)
{
    struct autopilot_watch *w = &d->watch;
    for (int32_t i = 0;
         p && p->isr_count < p->replicas_count + (p->leader == LEADER_NONE) && i < p->replicas_count; i++) {
        broker_id id = partition_replicas(p)[i];
        int32_t at = position_of(w, id);
        if (at < w->brokers_count && w->brokers[at].id == id)
            continue;
        struct broker_watch *more = arena_alloc(&d->arena, ((size_t)w->brokers_count + 1) * sizeof *more);
        memcpy(more, w->brokers, (size_t)at * sizeof *more);
        memcpy(more + at + 1, w->brokers + at, (size_t)(w->brokers_count++ - at) * sizeof *more);
        more[at] = (struct broker_watch){.id = id, .epoch = -1, .since = w->clock_ms};
        w->brokers = more;
    }
}

static void add_disks(struct model_broker *b, struct arena *scratch)
{
    const struct broker_load *load = b->load;
    b->disks = arena_zalloc(scratch, ((size_t)load->dirs_count + 1) * sizeof *b->disks);
    b->summary->capacity = load->capacity;
    for (const dir_load *dir = load->dirs; dir < load->dirs + load->dirs_count; dir++) {
        int64_t percent = dir->capacity > 0 ? 100 * (dir->capacity - dir->free) / dir->capacity : -1;
        if (percent > b->summary->disk_percent)
            b->summary->disk_percent = (int32_t)percent;
        b->disks[dir->disk].leaving += dir->releasing;
    }
    for (const replica_load *r = load->replicas; r < load->replicas + load->replicas_count; r++) {
        b->summary->bytes += r->size;
        if (r->moving_to < 0)
            continue;
        b->disks[load->dirs[r->dir].disk].leaving += r->size;
        b->disks[load->dirs[r->moving_to].disk].arriving += r->size;
    }
}

static void add_broker(struct model *m, int32_t at, const struct broker_load *load)
{
    struct autopilot_decision *d = m->d;
    struct broker_watch *watch = &d->watch.brokers[at];
    const struct image_broker *info = image_broker(d->image, watch->id);
    struct model_broker *b = &m->brokers[at];
    *b = (struct model_broker){.info = info, .watch = watch, .summary = &d->brokers[at], .load = load};
    b->fresh = load && (load->offset >= d->watch.settled_offset || plan_active(&d->watch.plan)) &&
               d->now - load->received <= 1000 * (mono_us)model_ms(m, AUTOPILOT_STALE);
    *b->summary =
        (broker_summary){.broker_id = watch->id,
                         .rack = info ? info->rack : SLICE_NULL,
                         .away_ms = watch->up ? -1 : model_age(m, watch->since),
                         .replicas = (int32_t)image_set_count(d->image, IMAGE_SET_REPLICA, watch->id),
                         .leaders = (int32_t)image_set_count(d->image, IMAGE_SET_LEADER, watch->id),
                         .disk_percent = -1};
    if (load)
        add_disks(b, m->context.arena);
    bool open = b->fresh && load->capacity > 0 && image_broker_active(info) &&
                !drain__why_closed(d->image, watch->id) && model_age(m, watch->shunned_until) >= 0;
    m->plan_brokers[at] = (struct planner_broker){.id = watch->id,
                                                  .rack = b->summary->rack,
                                                  .role = open ? PLANNER_OPEN : PLANNER_FROZEN,
                                                  .capacity = b->summary->capacity};
    watch->has_failed = false;
}

static bool is_in_failed_dir(const struct model_broker *b, const struct image_partition *p)
{
    return b->watch->up && b->info && !partition_in_isr(p, b->info->id) &&
           !image_broker_dir_online(b->info, partition_directory_of(p, b->info->id));
}

bool model_is_lost(const struct model *m, const struct image_partition *p, broker_id id)
{
    const struct model_broker *b = model_broker(m, id);
    if (!b || (b->watch->up && !is_in_failed_dir(b, p)))
        return false;
    return model_age(m, b->watch->up ? b->watch->failed_since : b->watch->since) >=
           m->d->settings.dead_after_ms;
}

static void skip_if(struct model_partition *part, bool applies, enum skip why)
{
    if (applies && why < part->skip)
        part->skip = why;
}

static void measure(struct model *m, struct model_partition *part, struct planner_partition *plan,
                    const replica_load **reports)
{
    const struct image_partition *p = part->state;
    bool measured = false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct model_broker *b = model_broker(m, partition_replicas(p)[i]);
        const replica_load *r = reports[i] = broker_load_replica(b->load, topic_id(part->topic), part->index);
        b->watch->has_failed = b->watch->has_failed || is_in_failed_dir(b, p);
        if (!r)
            continue;
        plan->size = r->size > plan->size ? r->size : plan->size;
        if (!b->watch->up)
            continue;
        plan->traffic += r->bytes_in + r->bytes_out;
        part->write_rate += r->bytes_in;
        measured = measured || partition_in_isr(p, b->watch->id);
        skip_if(part, r->damaged, SKIP_DAMAGED);
        skip_if(part, r->has_cutoff, SKIP_CUTOFF);
        skip_if(part, r->moving_to >= 0, SKIP_TRANSFER);
        if (r->moved_age_ms >= 0 && model_ms(m, AUTOPILOT_REST) - r->moved_age_ms > part->rest_ms)
            part->rest_ms = model_ms(m, AUTOPILOT_REST) - r->moved_age_ms;
    }
    skip_if(part, !measured, SKIP_UNMEASURED);
    skip_if(part, part->rest_ms > 0, SKIP_RESTING);
}

static void add_partition(struct model *m, struct model_partition *part, struct planner_partition *plan)
{
    const struct image_partition *p = part->state;
    const replica_load *reports[IMAGE_REPLICAS_MAX];
    plan->replicas = partition_reassigning(p) && p->removing_count < p->replicas_count
                         ? reassignment__target(m->context.arena, p)
                         : PARTITION_LIST(p, replicas);
    plan->isr = PARTITION_LIST(p, isr);
    measure(m, part, plan, reports);
    int64_t growth = part->write_rate / 1000 * model_ms(m, GROWTH_INTERVALS);
    plan->size += growth;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct model_broker *b = model_broker(m, partition_replicas(p)[i]);
        if (broker_list_has(PARTITION_LIST(p, adding), b->watch->id))
            b->arriving += plan->size - (reports[i] ? reports[i]->size : 0);
        else if (reports[i])
            b->disks[b->load->dirs[reports[i]->dir].disk].arriving += growth;
        b->summary->traffic += b->watch->id == p->leader ? plan->traffic : 0;
        b->preferred_traffic += i == 0 ? plan->traffic : 0;
    }
    m->out_of_sync += p->leader == LEADER_NONE || p->isr_count < p->replicas_count - p->adding_count;
}

static bool knows_replicas(const struct model *m, const struct image_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (!model_broker(m, partition_replicas(p)[i]))
            return false;
    return true;
}

static void add_topic(struct model *m, const struct image_topic *t)
{
    bool pinned = autopilot_pinned(m->d->image, topic_id(t));
    int32_t min_isr = controller__min_isr(&m->context, t), first = m->partitions_count;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!p || !knows_replicas(m, p))
            continue;
        int32_t at = m->partitions_count++;
        struct model_partition *part = &m->partitions[at];
        *part = (struct model_partition){.topic = t, .state = p, .index = i, .skip = SKIP_NONE};
        skip_if(part, p->leader == LEADER_NONE, SKIP_NO_LEADER);
        skip_if(part, broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) > 0,
                SKIP_COPYING);
        skip_if(part, pinned, SKIP_PINNED);
        skip_if(part, partition_reassigning(p), SKIP_SHRINKING);
        skip_if(part,
                p->replicas_count < min_isr &&
                    !release_cluster_can(m->d->image, CAPABILITY_STEADY_MIN_ISR, NULL),
                SKIP_FEW_REPLICAS);
        m->plan_partitions[at] = (struct planner_partition){.topic = first};
        add_partition(m, part, &m->plan_partitions[at]);
    }
}

void model_build(struct model *m, struct autopilot_decision *d, struct arena *scratch)
{
    const struct broker_watch *reporting = d->watch.brokers;
    size_t partitions = 1;
    for (const struct image_topic *t = NULL; (t = image_topic_next(d->image, t)) != NULL;)
        for (partition_id i = 0; i < topic_partition_count(t); i++, partitions++)
            watch_unregistered(d, topic_partition(t, i));
    size_t brokers = (size_t)d->watch.brokers_count + 1;
    d->brokers = arena_alloc(&d->arena, brokers * sizeof *d->brokers);
    *m = (struct model){.d = d,
                        .context = {.opts = d->opts, .image = d->image, .now = d->now, .arena = scratch},
                        .brokers = arena_alloc(scratch, brokers * sizeof *m->brokers),
                        .plan_brokers = arena_alloc(scratch, brokers * sizeof *m->plan_brokers),
                        .brokers_count = d->watch.brokers_count,
                        .partitions = arena_alloc(scratch, partitions * sizeof *m->partitions),
                        .plan_partitions = arena_alloc(scratch, partitions * sizeof *m->plan_partitions)};
    for (int32_t at = 0, next = 0; at < m->brokers_count; at++) {
        bool reports = next < d->loads_count && reporting[next].id == d->watch.brokers[at].id;
        add_broker(m, at, reports ? d->loads[next++] : NULL);
    }
    for (const struct image_topic *t = NULL; (t = image_topic_next(d->image, t)) != NULL;)
        add_topic(m, t);
}

int64_t model_disk_room(const struct model *m, const struct model_broker *b, int32_t dir, int32_t mark)
{
    return broker_load_room(b->load, dir, m->d->settings.high_percent + mark) -
           b->disks[b->load->dirs[dir].disk].arriving;
}

int64_t model_disk_excess(const struct model *m, const struct model_broker *b, int32_t dir, int32_t mark)
{
    int64_t excess = -broker_load_room(b->load, dir, m->d->settings.high_percent + mark) -
                     b->disks[b->load->dirs[dir].disk].leaving;
    return excess > 0 ? excess : 0;
}
