// SPDX-License-Identifier: Apache-2.0
// Reports the offsets that a reset, a deletion or their expiry has replaced, and writes them again for an
// undo.
//
// The report follows the commit of the change, and the client does not wait for it. So no event stands for a
// change that did not happen, but a change has no event if the shard is lost before its report is accepted.
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/group/offsets.h"
#include "core/security/audit.h"

#define POSITION_BYTES_MIN 8 // in a text, without metadata
#define REPETITION_MS 1000
#define BRIEF_EXPIRIES_PERIOD_US 600000000
#define BRIEF_EXPIRIES_PER_PERIOD 10
#define WARNINGS_PERIOD_US 60000000
#define WARNINGS_PER_PERIOD 10

// ---- a change

struct former_offsets former_offsets_begin(struct shard *s, const struct group *g,
                                           enum offsets_change_kind kind)
{
    uint64_t once = hash_u64(hash_u64((uint64_t)s->wall) ^ s->journal.position);
    return (struct former_offsets){
        .wanted = group_history_is_kept(s),
        .list.arena = &s->scratch,
        .change = {.kind = kind,
                   .series = (int64_t)(once >> 1),
                   .short_lived = leftover_kind_of(&g->leftover, s->wall) != LEFTOVER_NONE}};
}

void former_offsets_add(struct former_offsets *f, struct uuid topic, partition_id index,
                        const struct committed_offset *o)
{
    if (!f->wanted || f->bytes > POSITIONS_REPORT_BYTES_MAX)
        return;
    f->bytes += POSITION_BYTES_MIN + (o ? o->metadata.len : 0);
    positions_add(&f->list, offset_history_position(SLICE_LIT(""), topic, index, o, f->list.arena));
}

void former_offsets_add_all(struct former_offsets *f, const struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; f->wanted && (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *stored = offsets_of(g, slot->key.slice);
        const struct image_topic *t = image_topic_named(g->shard->image, slot->key.slice);
        for (int32_t i = 0; stored && t && i < stored->count; i++)
            former_offsets_add(f, topic_id(t), stored->items[i].partition, &stored->items[i]);
    }
}

static bool has_offset(const struct positions *list)
{
    for (int32_t i = 0; i < list->count; i++)
        if (list->items[i].exists)
            return true;
    return false;
}

// Whether the same partitions of this series have just been reported; if not, they count as reported now. The
// event would learn nothing, and a consumer that goes back at every other commit would keep the controller
// busy.
static bool is_repetition(struct shard *s, const struct former_offsets *f)
{
    uint64_t digest = (uint64_t)f->change.series;
    for (const struct position *p = f->list.items; p < f->list.items + f->list.count; p++)
        digest += hash_pair(p->topic.b, sizeof p->topic, (uint64_t)p->partition);
    struct recent_change *recent = &group_shard_of(s)->history.recent[digest % RECENT_CHANGES];
    if (f->change.kind == CHANGE_RESET && recent->digest == digest && s->now < recent->until)
        return true;
    *recent = (struct recent_change){digest, s->now + REPETITION_MS};
    return false;
}

static void warn_of_no_event(struct shard *s, struct slice group, const char *reason)
{
    if (log_limit_allow(&group_shard_of(s)->history.warnings, (mono_us)s->now * 1000, WARNINGS_PERIOD_US,
                        WARNINGS_PER_PERIOD, NULL))
        log_warn(s->log, "group", "a change of offsets cannot be undone", "group=%s reason=%s",
                 AUDIT_TEXT(group), reason);
}

// Some applications leave several groups behind each second. An event for each would keep the controller
// busy.
static bool is_one_of_a_flood(struct shard *s, const struct shard_call *call, const struct former_offsets *f)
{
    return !call && f->change.short_lived &&
           !log_limit_allow(&group_shard_of(s)->history.brief_expiries, (mono_us)s->now * 1000,
                            BRIEF_EXPIRIES_PERIOD_US, BRIEF_EXPIRIES_PER_PERIOD, NULL);
}

void former_offsets_report(struct shard *s, const struct shard_call *call, struct slice group,
                           const struct former_offsets *f)
{
    struct slice *texts = NULL;
    int32_t count = 0;
    if (!has_offset(&f->list) || is_repetition(s, f) || is_one_of_a_flood(s, call, f))
        return;
    if (history_reports_are_backed_up(&group_shard_of(s)->history)) {
        warn_of_no_event(s, group, "too many changes wait for the controller");
        return;
    }
    if (f->bytes > POSITIONS_REPORT_BYTES_MAX || group.len > POSITION_GROUP_BYTES_MAX ||
        !positions_encode(&f->list, POSITIONS_REPORT_BYTES_MAX, &texts, &count)) {
        warn_of_no_event(s, group, "the former offsets are too large");
        return;
    }
    struct history_report *r =
        history_report_create(-1, REPORT_CHANGE, offsets_change_format(f->change, &s->scratch), texts, count);
    r->request.subject = group.len > 0 ? arena_dup_slice(&r->arena, group) : SLICE_LIT("");
    r->request.principal =
        call ? slice_str(arena_printf(&r->arena, "%.*s:%.*s", SLICE_ARG(call->ctx->principal_type),
                                      SLICE_ARG(call->ctx->principal_name)))
             : EVENT_BY_RETENTION;
    history_report_send(s, r);
}

// ---- the undo

// One that this shard has answered, while the image still shows it.
struct group_undo {
    log_offset attempt;
    struct slice group; // owned; null if the shard has refused
};

static void free_undo(struct group_undo *u)
{
    if (u)
        text_free(&u->group);
    mem_free(u);
}

static bool is_back(const struct group *g, const struct image_topic *t, const struct position *p)
{
    const struct committed_offset *o = g ? offsets_find(offsets_of(g, topic_name(t)), p->partition) : NULL;
    return o ? p->exists && o->offset == p->offset : !p->exists;
}

// An earlier coordinator may have written them, and members may have joined since.
static bool are_all_back(const struct group *g, log_offset id, const struct positions *former)
{
    for (const struct position *p = former->items; p && p < former->items + former->count; p++) {
        const struct image_topic *t = offsets_undo_topic(g->shard->image, id, p->topic);
        if (t && !is_back(g, t, p))
            return false;
    }
    return true;
}

// The undo of a removal, which has created a topic.
struct undone_removal {
    const struct event *event;
    struct uuid from;             // the last id of the topic that has lost the records
    const struct image_topic *to; // that has them now
};

// Either topic may have been deleted and brought back since the change, which has given it another id.
static struct undone_removal *list_undone_removals(struct shard *s, int32_t *found)
{
    int32_t count = 0;
    const struct event *events = events_list(s->image, &s->scratch, &count);
    struct undone_removal *list = arena_alloc(&s->scratch, ((size_t)count + 1) * sizeof *list);
    *found = 0;
    for (const struct event *e = events; e < events + count; e++) {
        struct uuid created = e->type == EVENT_RECORDS_REMOVED ? event_new_topic(s->image, e->id) : UUID_ZERO;
        if (uuid_is_zero(created))
            continue;
        const struct image_topic *to = image_topic(s->image, topic_last_id(s->image, events, count, created));
        if (to)
            list[(*found)++] =
                (struct undone_removal){e, topic_last_id(s->image, events, count, e->topic_id), to};
    }
    return list;
}

// A group that had no offset has yet to read all of the removed records.
static struct position position_or_first(const struct position *former)
{
    if (former->exists)
        return *former;
    return (struct position){.group = former->group,
                             .topic = former->topic,
                             .partition = former->partition,
                             .exists = true,
                             .metadata = SLICE_LIT("")};
}

// A removal that followed the change has kept the mistaken position, or none of a deleted group, and its undo
// would let the group skip the records. So the former offset also counts in the topic of that undo. This
// function is for a topic that exists already, and former_offsets_before_removal for one that comes later.
static void put_back_in_undone_topic(struct group *g, const struct event *change,
                                     const struct position *former, const struct undone_removal *r)
{
    const struct image *image = g->shard->image;
    bool is_later = r->event->id > change->id;
    if (!topic_partition(r->to, former->partition))
        return;
    if (!is_later && (!former->exists || !removal_has_later_parts(image, r->event) ||
                      offsets_find(offsets_of(g, topic_name(r->to)), former->partition)))
        return;
    struct position p = position_or_first(former);
    p.offset = rebuilt_offer_position(image, r->event->id, p.partition, is_later ? p.offset : 0);
    p.epoch = -1;
    offset_history_put_back(g, r->to, &p);
}

// Returns the refusal, or an empty text.
static const char *put_back(struct shard *s, const struct event *e)
{
    struct positions former = {.arena = &s->scratch};
    positions_read(&former, s->image, e->id, 0);
    struct group *g = group_find(s, e->subject);
    if (g && g->share)
        return REFUSAL_SHARE_GROUP;
    if (g && !group_is_empty(g))
        return are_all_back(g, e->id, &former) ? "" : REFUSAL_MEMBERS;
    int32_t count = 0;
    const struct undone_removal *removals = list_undone_removals(s, &count);
    for (int32_t i = 0; i < former.count; i++) {
        const struct position *p = &former.items[i];
        const struct image_topic *t = offsets_undo_topic(s->image, e->id, p->topic);
        if (!t || (!p->exists && !g))
            continue;
        g = group_find_or_add(s, e->subject);
        if (p->exists || !is_back(g, t, p))
            offset_history_put_back(g, t, p);
        for (const struct undone_removal *r = removals; r < removals + count; r++)
            if (uuid_equal(r->from, topic_id(t)))
                put_back_in_undone_topic(g, e, p, r);
    }
    log_info(s->log, "group", "former offsets put back", "group=%s entry=%lld", AUDIT_TEXT(e->subject),
             (long long)e->id);
    return "";
}

void former_offsets_follow(struct shard *s, log_offset id, const struct event *e)
{
    struct offset_history *h = &group_shard_of(s)->history;
    if (!e || e->state != EVENT_KEPT) // the next change of its series needs an event of its own
        memset(h->recent, 0, sizeof h->recent);
    struct hmap *undos = &h->undos;
    struct group_undo *u = hmap_get_u64(undos, (uint64_t)id);
    log_offset attempt = e ? offsets_undo_attempt(s->image, e) : -1;
    if (u && u->attempt == attempt)
        return;
    free_undo(hmap_remove_u64(undos, (uint64_t)id));
    if (attempt < 0 || positions_shard_of(s->image, e->subject) != s->partition)
        return;
    const char *refusal = put_back(s, e);
    u = mem_zalloc(sizeof *u);
    u->attempt = attempt;
    if (!refusal[0])
        text_set(&u->group, e->subject);
    hmap_put_u64(undos, (uint64_t)id, u);
    struct slice head = slice_str(arena_printf(&s->scratch, "%lld %s", (long long)attempt, refusal));
    history_report_send(s, history_report_create(id, REPORT_UNDONE, head, NULL, 0));
}

// Whether the offsets were put back only after the event `id` had begun.
static bool is_undone_after(struct shard *s, const struct event *change, log_offset id)
{
    const struct group_undo *u = hmap_get_u64(&group_shard_of(s)->history.undos, (uint64_t)change->id);
    struct slice attempt = event_detail(s->image, change->id, SLICE_LIT(DETAIL_ATTEMPT));
    bool is_written = change->state == EVENT_UNDONE || (u && !slice_is_null(u->group));
    return is_written && private_state_take_number(&attempt) > id;
}

void former_offsets_before_removal(struct shard *s, const struct event *removal, struct positions *list)
{
    int32_t count = 0;
    if (hmap_count(&group_shard_of(s)->groups) == 0)
        return;
    const struct event *events = events_list(s->image, &s->scratch, &count);
    struct uuid topic = topic_last_id(s->image, events, count, removal->topic_id);
    for (const struct event *e = events; e < events + count && e->id < removal->id; e++) {
        if (e->type != EVENT_OFFSETS_CHANGED || !group_find(s, e->subject) ||
            !is_undone_after(s, e, removal->id))
            continue;
        struct positions former = {.arena = &s->scratch};
        positions_read(&former, s->image, e->id, 0);
        bool is_of_topic = false;
        for (struct position *p = former.items; p && p < former.items + former.count; p++) {
            if (p == former.items || !uuid_equal(p->topic, p[-1].topic))
                is_of_topic = uuid_equal(topic_last_id(s->image, events, count, p->topic), topic);
            p->group = e->subject;
            if (is_of_topic)
                positions_add(list, position_or_first(p));
        }
    }
}

bool former_offsets_are_held(struct shard *s, struct slice group)
{
    const struct hmap *undos = &group_shard_of(s)->history.undos;
    size_t at = 0;
    for (const struct hmap_slot *slot; hmap_count(undos) > 0 && (slot = hmap_next(undos, &at));)
        if (slice_equal(((const struct group_undo *)slot->value)->group, group))
            return true;
    return false;
}

void former_offsets_fini(struct offset_history *h)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&h->undos, &at));)
        free_undo(slot->value);
    hmap_fini(&h->undos);
}
