// SPDX-License-Identifier: Apache-2.0
// Builds the autopilot's model of the cluster.
#include "core/autopilot/autopilot_model.h"

#include <stdlib.h>

#include "core/controller/moves/drain.h"
#include "core/controller/moves/reassignment.h"
#include "core/metadata/demotion.h"

#define GROWTH_INTERVALS 6   // sizes are taken as they will be after this long at the present write rate
#define STALE_NOTES_MAX 1000 // deleted after one decision

// ---- brokers ----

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

static void summarize_load(struct model_broker *b)
{
    const struct broker_load *load = b->load;
    b->summary->capacity = load->capacity;
    for (const dir_load *dir = load->dirs; dir < load->dirs + load->dirs_count; dir++) {
        int64_t percent = dir->capacity > 0 ? 100 * (dir->capacity - dir->free) / dir->capacity : -1;
        if (percent > b->summary->disk_percent)
            b->summary->disk_percent = (int32_t)percent;
    }
    for (const replica_load *r = load->replicas; r < load->replicas + load->replicas_count; r++)
        b->summary->bytes += r->size;
}

static void find_closure(const struct model *m, struct model_broker *b)
{
    enum openness openness = drain__openness(m->d->image, b->watch->id);
    if (openness == OPENNESS_CLOSED) {
        b->closed = drain__why_closed(m->d->image, b->watch->id);
    } else if (b->shedding.emptied) {
        b->closed = arena_printf(m->context.arena,
                                 "was emptied by an operator; 'kraft-admin brokers undrain %d' releases it",
                                 b->watch->id);
    } else if (openness == OPENNESS_DOWN) {
        b->closed = b->watch->up ? "is stopping" : "is down";
        b->closed_briefly = true;
    } else if (openness == OPENNESS_KEEPS_LESS) {
        b->closed = "would delete records that the others keep; 'kraft-admin health' names its default";
    } else if (!b->fresh) {
        int64_t silent =
            b->load ? (int64_t)(m->d->now - b->load->received) / 1000 : model_age(m, b->watch->since);
        b->closed_briefly = silent < model_ms(m, AUTOPILOT_SETTLE);
        b->closed =
            b->closed_briefly ? "has yet to report its load" : "sends no load reports; check its disks";
    } else if (b->load->capacity == 0 || !b->landing) {
        b->closed = "has no log directory of a known size";
    } else if (openness == OPENNESS_DEMOTED) {
        b->closed = "is demoted";
        b->closed_briefly = !demotion_is_open_ended(demotion_of(m->d->image, b->watch->id).state);
        b->last_resort = true;
    }
}

static void add_broker(struct model *m, int32_t at, const struct broker_load *load)
{
    struct autopilot_decision *d = m->d;
    struct broker_watch *watch = &d->watch.brokers[at];
    const struct image_broker *info = image_broker(d->image, watch->id);
    struct model_broker *b = &m->brokers[at];
    *b = (struct model_broker){.info = info,
                               .watch = watch,
                               .summary = &d->brokers[at],
                               .load = load,
                               .shedding = intent_shedding(d->image, watch->id)};
    b->fresh = load && (load->offset >= d->watch.settled_offset || m->plan_active) &&
               d->now - load->received <= 1000 * (mono_us)model_ms(m, AUTOPILOT_STALE);
    *b->summary =
        (broker_summary){.broker_id = watch->id,
                         .rack = info ? info->rack : SLICE_NULL,
                         .away_ms = watch->up ? -1 : watch->missed_ms,
                         .replicas = (int32_t)image_set_count(d->image, IMAGE_SET_REPLICA, watch->id),
                         .leaders = (int32_t)image_set_count(d->image, IMAGE_SET_LEADER, watch->id),
                         .demoted = broker_is_demoted(d->image, watch->id),
                         .disk_percent = -1};
    if (load)
        summarize_load(b);
    if (load && watch->up)
        model_add_disks(m, b);
    find_closure(m, b);
    m->plan_brokers[at] =
        (struct planner_broker){.id = watch->id, .rack = b->summary->rack, .capacity = b->summary->capacity};
    watch->has_failed = false;
}

static bool is_in_failed_dir(const struct model_broker *b, const struct image_partition *p)
{
    return b->watch->up && b->info && !partition_in_isr(p, b->info->id) &&
           !image_broker_dir_online(b->info, partition_directory_of(p, b->info->id));
}

int64_t model_countdown(const struct model *m, const struct model_broker *b)
{
    int64_t left = m->d->settings.dead_after_ms - b->watch->missed_ms;
    if (b->watch->excused_ms == 0 || m->hold.reason || autopilot_confirmed(m->d->image, b->watch->id))
        return left;
    return left + b->watch->excused_ms;
}

bool model_is_lost(const struct model *m, const struct image_partition *p, broker_id id)
{
    const struct model_broker *b = model_broker(m, id);
    return b && (!b->watch->up || is_in_failed_dir(b, p)) && model_countdown(m, b) <= 0;
}

const replica_load *model_report(const struct model_broker *b, const struct model_partition *p)
{
    return b ? broker_load_replica(b->load, topic_id(p->topic), p->index) : NULL;
}

// ---- partitions ----

static bool knows_brokers(const struct model *m, struct broker_list brokers)
{
    for (int32_t i = 0; i < brokers.count; i++)
        if (!model_broker(m, brokers.ids[i]))
            return false;
    return true;
}

static void list_partitions(struct model *m, const struct image_topic *t)
{
    struct arena *arena = m->context.arena;
    struct model_partition **by_index =
        arena_zalloc(arena, ((size_t)topic_partition_count(t) + 1) * sizeof(void *));
    (void)hmap_put_uuid(&m->topics, topic_id(t), by_index);
    int32_t first = m->partitions_count;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!p || !knows_brokers(m, PARTITION_LIST(p, replicas)))
            continue;
        bool has_target = partition_reassigning(p) && p->removing_count < p->replicas_count;
        m->plan_partitions[m->partitions_count] =
            (struct planner_partition){.topic = first, .isr = PARTITION_LIST(p, isr)};
        by_index[i] = &m->partitions[m->partitions_count++];
        *by_index[i] = (struct model_partition){.topic = t,
                                                .state = p,
                                                .index = i,
                                                .replicas = has_target ? reassignment__target(arena, p)
                                                                       : PARTITION_LIST(p, replicas),
                                                .skip = SKIP_NONE,
                                                .choice = CHOICE_NONE};
    }
}

struct model_partition *model_partition(const struct model *m, struct uuid topic, partition_id index)
{
    struct model_partition **by_index = hmap_get_uuid(&m->topics, topic);
    return by_index && image_partition(m->d->image, topic, index) ? by_index[index] : NULL;
}

static void attach_moves(struct model *m, struct plan_moves moves, bool running)
{
    for (const struct plan_move *move = moves.items; move < moves.items + moves.count; move++) {
        struct model_partition *p = model_partition(m, move->topic, move->index);
        if (move->goal) {
            m->own_moves[AUTOPILOT_NO_GOAL]++;
            m->own_moves[move->goal]++;
        }
        if (!p || !knows_brokers(m, move->to)) // the runner skips it
            continue;
        if (move->goal) {
            p->own = move;
            p->own_runs = running;
        } else {
            p->asked = move;
            p->asked_runs = running;
        }
    }
}

static void attach_plan(struct model *m)
{
    struct plan plan = plan_read(m->d->image);
    attach_moves(m, plan_read_running(m->d->image, m->context.arena), true);
    for (int64_t chunk = 0; m->plan_active && chunk < plan.chunks; chunk++)
        attach_moves(m, plan_read_chunk(m->d->image, chunk, m->context.arena), false);
}

// ---- notes and choices ----

static void forget(struct model *m, struct private_section section, struct slice key)
{
    struct autopilot_decision *d = m->d;
    if (!d->stale)
        d->stale = arena_alloc(&d->arena, STALE_NOTES_MAX * sizeof *d->stale);
    if (d->stale_count < STALE_NOTES_MAX)
        d->stale[d->stale_count++] = (struct stale_note){arena_dup(&d->arena, &section, sizeof section), key};
}

static void forget_note(struct model *m, const struct model_partition *p, const char *key)
{
    forget(m, partition_section(PRIVATE_PILOT, topic_id(p->topic), p->index), slice_str(key));
}

static bool can_go_home(const struct model *m, const struct model_partition *p)
{
    for (int32_t i = 0; i < p->home.replicas.count; i++)
        if (!broker_list_has(p->replicas, p->home.replicas.ids[i]) &&
            image_broker(m->d->image, p->home.replicas.ids[i]))
            return true;
    return false;
}

// The runner needs the notes of a partition in the plan, even those that no longer fit it.
static void attach_notes(struct model *m, struct model_partition *p, const struct image_config *section)
{
    const struct autopilot_decision *d = m->d;
    p->home = autopilot_home(d->image, topic_id(p->topic), p->index, p->replicas, m->context.arena);
    p->setback = autopilot_setback(d->image, topic_id(p->topic), p->index, m->context.arena);
    p->backoff_ms = autopilot_backoff_ms(&p->setback, model_ms(m, AUTOPILOT_SETTLE), d->wall);
    bool lapsed = p->backoff_ms == 0 && llabs(d->wall - p->setback.until_ms) > model_ms(m, AUTOPILOT_REST);
    for (int32_t i = 0; !p->own && !p->asked && i < section->entries_count; i++) {
        struct slice key = section->entries[i].key;
        if (slice_equal_str(key, AUTOPILOT_NOTE_HOME) && !can_go_home(m, p))
            forget_note(m, p, AUTOPILOT_NOTE_HOME);
        else if (slice_equal_str(key, AUTOPILOT_NOTE_NEXT) && !can_go_home(m, p))
            forget_note(m, p, AUTOPILOT_NOTE_NEXT);
        else if (slice_equal_str(key, AUTOPILOT_NOTE_SETBACK) && lapsed)
            forget_note(m, p, AUTOPILOT_NOTE_SETBACK);
    }
}

static void attach_choices(struct model *m, struct uuid topic, int32_t span, struct slice letters)
{
    for (size_t i = 0; span < INT32_MAX / INTENT_SPAN && i < letters.len && i < INTENT_SPAN; i++) {
        struct model_partition *p = model_partition(m, topic, span * INTENT_SPAN + (partition_id)i);
        if (p && (letters.data[i] == CHOICE_CREATED || letters.data[i] == CHOICE_MOVED))
            p->choice = (enum choice)letters.data[i];
    }
}

static int attach_section(const struct image_config *section, void *data)
{
    struct model *m = data;
    struct private_section s;
    if (!private_section_parse(PRIVATE_PILOT, section->type, section->name, &s) &&
        !private_section_parse(PRIVATE_CHOSEN, section->type, section->name, &s))
        return 0;
    if (!image_topic(m->d->image, s.topic)) {
        for (int32_t i = 0; i < section->entries_count; i++)
            forget(m, s, section->entries[i].key);
    } else if (s.kind == PRIVATE_CHOSEN) {
        attach_choices(m, s.topic, s.index, intent_choices(section));
    } else if (model_partition(m, s.topic, s.index)) {
        attach_notes(m, model_partition(m, s.topic, s.index), section);
    }
    return 0;
}

// ---- what a partition weighs, and what holds it ----

static void skip_if(struct model_partition *part, bool applies, enum skip why)
{
    if (applies && why < part->skip)
        part->skip = why;
}

static void measure(struct model *m, struct model_partition *part, const replica_load **reports)
{
    const struct image_partition *p = part->state;
    bool measured = false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct model_broker *b = model_broker(m, partition_replicas(p)[i]);
        const replica_load *r = reports[i] = model_report(b, part);
        b->watch->has_failed = b->watch->has_failed || is_in_failed_dir(b, p);
        if (!r)
            continue;
        part->size = r->size > part->size ? r->size : part->size;
        if (!b->watch->up)
            continue;
        model_plan_of(m, part)->traffic += r->bytes_in + r->bytes_out;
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

// Books what a copy has yet to write. A copy that has not begun will land on the broker's roomiest disk.
static void expect_copy(struct model_broker *b, const struct model_partition *part, struct uuid dir)
{
    const replica_load *r = model_report(b, part);
    struct model_disk *disk = r && b->disks ? b->disks[r->dir] : b->landing;
    for (int32_t i = 0; b->disks && i < b->load->dirs_count; i++)
        if (!uuid_is_zero(dir) && uuid_equal(b->load->dirs[i].id, dir))
            disk = b->disks[i];
    if (disk && (!r || r->size < part->size))
        disk->arriving += part->size - (r ? r->size : 0);
}

static void weigh(struct model *m, struct model_partition *part)
{
    const struct image_partition *p = part->state;
    const replica_load *reports[IMAGE_REPLICAS_MAX];
    measure(m, part, reports);
    int64_t growth = part->write_rate / 1000 * model_ms(m, GROWTH_INTERVALS);
    int64_t traffic = model_plan_of(m, part)->traffic;
    model_plan_of(m, part)->size = part->size += growth;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct model_broker *b = model_broker(m, partition_replicas(p)[i]);
        // A move that has just ended may be missing from its target's report.
        bool unreported = !reports[i] && partition_in_isr(p, b->watch->id);
        if (broker_list_has(part->replicas, b->watch->id) &&
            (unreported || broker_list_has(PARTITION_LIST(p, adding), b->watch->id)))
            expect_copy(b, part, UUID_ZERO);
        else if (reports[i] && b->disks)
            b->disks[reports[i]->dir]->arriving += growth;
        b->summary->traffic += b->watch->id == p->leader ? traffic : 0;
        b->preferred_traffic += i == 0 ? traffic : 0;
    }
    const struct plan_move *own = part->own;
    for (int32_t i = 0; own && i < own->to.count; i++)
        if (plan_move_copies_to(own, own->to.ids[i]) && (!part->own_runs || plan_move_renews(own)))
            expect_copy(model_broker(m, own->to.ids[i]), part, own->dir);
}

static void find_lost(struct model *m, struct model_partition *part)
{
    const struct image_partition *p = part->state;
    if (p->leader != LEADER_NONE && p->isr_count == p->replicas_count)
        return;
    bool waits = false;
    for (int32_t i = 0; i < part->replicas.count; i++) {
        broker_id id = part->replicas.ids[i];
        if (model_is_lost(m, p, id))
            part->has_lost = true;
        else if (!partition_in_isr(p, id) && !broker_list_has(PARTITION_LIST(p, adding), id))
            waits = true;
    }
    m->out_of_sync += (waits || p->leader == LEADER_NONE) && !part->has_lost;
}

static bool has_stalled(const struct model_partition *p)
{
    enum move_trouble trouble = p->own && p->own->trouble ? p->own->trouble : p->setback.trouble;
    return trouble != TROUBLE_NONE && trouble <= TROUBLE_THROTTLE;
}

// The partitions from `first` on that are of its topic. Returns the next one.
static struct model_partition *examine_topic(struct model *m, struct model_partition *first)
{
    bool pinned = autopilot_pinned(m->d->image, topic_id(first->topic)), stalls = false;
    struct model_partition *part = first;
    for (; part < m->partitions + m->partitions_count && part->topic == first->topic; part++) {
        const struct image_partition *p = part->state;
        weigh(m, part);
        find_lost(m, part);
        skip_if(part, part->own, SKIP_PLANNED);
        skip_if(part, p->leader == LEADER_NONE, SKIP_NO_LEADER);
        skip_if(part, pinned, SKIP_PINNED);
        skip_if(part, broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) > 0,
                SKIP_COPYING);
        skip_if(part, partition_reassigning(p), SKIP_SHRINKING);
        skip_if(part, part->asked, SKIP_ASKED);
        skip_if(part, part->backoff_ms > 0, part->setback.count > 1 ? SKIP_FAILING : SKIP_BACKING_OFF);
        skip_if(part, part->has_lost, SKIP_DEGRADED);
        if (part->own && !part->own_runs)
            part->replicas = part->own->to;
        stalls = stalls || has_stalled(part);
    }
    for (struct model_partition *p = first; stalls && p < part; p++)
        p->stalls = true;
    return part;
}

static void add_brokers(struct model *m, const struct broker_watch *reporting)
{
    const struct autopilot_decision *d = m->d;
    size_t dirs = 1;
    for (int32_t i = 0; i < d->loads_count; i++)
        dirs += d->loads[i] ? (size_t)d->loads[i]->dirs_count : 0;
    m->disks = arena_alloc(m->context.arena, dirs * sizeof *m->disks);
    for (int32_t at = 0, next = 0; at < m->brokers_count; at++) {
        bool reports = next < d->loads_count && reporting[next].id == d->watch.brokers[at].id;
        add_broker(m, at, reports ? d->loads[next++] : NULL);
    }
    model_set_optional_mark(m);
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
                        .hold = autopilot__hold(d->image),
                        .brokers = arena_alloc(scratch, brokers * sizeof *m->brokers),
                        .plan_brokers = arena_alloc(scratch, brokers * sizeof *m->plan_brokers),
                        .brokers_count = d->watch.brokers_count,
                        .partitions = arena_alloc(scratch, partitions * sizeof *m->partitions),
                        .plan_partitions = arena_alloc(scratch, partitions * sizeof *m->plan_partitions),
                        .plan_active = controller_plan_active(d->image),
                        .offers = arena_alloc(scratch, partitions * sizeof *m->offers)};
    hmap_init(&m->topics, HMAP_UUID);
    add_brokers(m, reporting);
    for (const struct image_topic *t = NULL; (t = image_topic_next(d->image, t)) != NULL;)
        list_partitions(m, t);
    attach_plan(m);
    (void)image_config_each(d->image, attach_section, m);
    for (struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count;)
        p = examine_topic(m, p);
}

void model_fini(struct model *m)
{
    hmap_fini(&m->topics);
}
