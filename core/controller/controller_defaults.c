// SPDX-License-Identifier: Apache-2.0
// When a stored default of topics changes.
//
// - While there is no topic, and at an upgrade, it is chosen from the files.
// - Later it changes after an edit, once every file states the new value or has had its line removed. So a
//   rolling change works, but new brokers change nothing, whatever their files say.
// - A broker that ran by its own file until now retains that value, so an upgrade changes no topic.
#include "core/controller/controller_defaults.h"

#include "core/controller/controller_priv.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/topic_name.h"

// What one broker says of a default.
struct vote {
    struct default_line file, applied;
    bool is_edited; // its file has changed on the same disks, to something that is not stored
};

// One default, and the votes of the brokers that tell it.
struct poll {
    struct controller *c;
    const struct topic_default *d;
    struct record_list *records;
    struct vote *votes;
    int32_t count;
    bool is_complete; // every broker tells it
};

static struct private_section edited_section(broker_id id)
{
    return (struct private_section){.kind = PRIVATE_EDITED_DEFAULTS, .index = id};
}

static bool is_stated(struct default_line line)
{
    return !slice_is_null(line.key);
}

static struct vote vote_of(const struct poll *p, const struct image_broker *b)
{
    const struct image *img = p->c->image;
    struct vote v = {.file = broker_file_default(b, p->d), .applied = broker_applied_default(img, b, p->d)};
    struct slice edit = private_section_get(img, edited_section(b->id), slice_str(p->d->name));
    v.is_edited = !slice_is_null(edit) && default_lines_agree(p->d, default_line_parse(edit), v.file);
    return v;
}

// Leaves room for one more.
static void collect_votes(struct poll *p, broker_id except)
{
    const struct image *img = p->c->image;
    p->votes = arena_alloc(p->c->arena, ((size_t)image_broker_count(img) + 1) * sizeof *p->votes);
    p->count = 0;
    p->is_complete = true;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        if (b->id != except && broker_tells_default(b, p->d))
            p->votes[p->count++] = vote_of(p, b);
        else if (b->id != except)
            p->is_complete = false;
    }
}

// The line that keeps most. Files that say nothing count only if they are the majority. But a file without a
// flush key asks for syncs, and no other file may take them from it.
static struct default_line choose(const struct poll *p)
{
    int32_t silent = 0;
    for (int32_t i = 0; i < p->count; i++)
        silent += !is_stated(p->votes[i].file);
    const struct vote *best = NULL;
    for (const struct vote *v = p->votes; v < p->votes + p->count; v++) {
        if (!is_stated(v->file) && 2 * silent <= p->count && p->d->order != ORDER_FLUSH)
            continue;
        if (!best || (!default_line_equal(v->file, best->file) &&
                      default_line_rank(p->d, v->file) > default_line_rank(p->d, best->file)))
            best = v;
    }
    return best ? best->file : (struct default_line){0};
}

// At an upgrade, what most brokers have applied is the cluster's value.
static struct default_line choose_at_upgrade(const struct poll *p)
{
    struct default_line leading = {0};
    int32_t lead = 0, count = 0;
    for (const struct vote *v = p->votes; v < p->votes + p->count; v++) { // Boyer and Moore's majority vote
        leading = lead == 0 ? v->file : leading;
        lead += default_lines_agree(p->d, v->file, leading) ? 1 : -1;
    }
    for (const struct vote *v = p->votes; v < p->votes + p->count; v++)
        count += default_lines_agree(p->d, v->file, leading);
    return 2 * count > p->count ? leading : choose(p);
}

// Whether the value of the first file shall apply everywhere. Without an edit at this moment, only the
// others' leaving can have brought that about. Then nothing counts that may be an accident: a missing line, a
// file that came with its machine, or a single edit.
static bool is_carried(const struct poll *p, bool at_edit)
{
    int32_t edits = 0;
    bool all_apply = p->is_complete;
    for (const struct vote *v = p->votes; v < p->votes + p->count; v++) {
        bool applies = default_lines_agree(p->d, v->applied, v->file);
        bool asks = at_edit ? is_stated(v->file) || v->is_edited : is_stated(v->file) && v->is_edited;
        if (!default_lines_agree(p->d, v->file, p->votes[0].file) || !(applies || asks))
            return false;
        edits += v->is_edited;
        all_apply &= applies;
    }
    return p->count > 0 && (edits >= (at_edit ? 1 : 2) || all_apply);
}

// NULL deletes the entry. The cluster's section needs none to say "built in".
static void store(struct poll *p, struct private_section section, const struct default_line *line)
{
    struct slice name = slice_str(p->d->name), text = SLICE_NULL;
    if (line && is_stated(*line))
        text = slice_str(default_line_text(p->d, *line, p->c->arena));
    else if (line && section.kind != PRIVATE_TOPIC_DEFAULTS)
        text = SLICE_LIT("");
    struct slice now = private_section_get(p->c->image, section, name);
    if (slice_is_null(text) != slice_is_null(now) || !slice_equal(text, now))
        private_section_set(p->records, section, name, text);
}

static void forget_broker(struct poll *p, broker_id id)
{
    store(p, retained_defaults_section(id), NULL);
    store(p, edited_section(id), NULL);
}

static bool has_room_for_all(const struct poll *p)
{
    return p->records->count + 2 * (uint32_t)image_broker_count(p->c->image) + DEFAULTS_RECORDS_MAX + 2 <
           CONTROLLER_RECORDS_MAX;
}

// Makes the line apply on every broker. False, and nothing is written, if the batch may lack the room.
static bool settle(struct poll *p, struct default_line line)
{
    const struct image *img = p->c->image;
    if (!has_room_for_all(p))
        return false;
    if (!default_lines_agree(p->d, line, cluster_default(img, p->d)))
        store(p, cluster_section(PRIVATE_TOPIC_DEFAULTS), &line);
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        forget_broker(p, b->id);
    return true;
}

// The stored line. An upgrade takes it from the files that applied so far, if they are known.
static struct default_line standing_line(struct poll *p, struct default_line arriving)
{
    if (cluster_defaults_exist(p->c->image) || image_broker_count(p->c->image) == 0)
        return cluster_default(p->c->image, p->d);
    collect_votes(p, -1);
    return p->count > 0 ? choose_at_upgrade(p) : arriving;
}

// An upgraded broker has told its file for the first time, so the choice is made again. The other brokers
// retain what they apply.
static struct default_line choose_again(struct poll *p, broker_id upgraded, struct default_line stored)
{
    const struct image *img = p->c->image;
    struct default_line line = choose_at_upgrade(p);
    if (!default_lines_agree(p->d, line, p->votes[p->count - 1].file) ||
        default_lines_agree(p->d, line, stored) || !has_room_for_all(p))
        return stored;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        struct vote v = vote_of(p, b);
        if (b->id != upgraded && cluster_defaults_bind(b))
            store(p, retained_defaults_section(b->id),
                  default_lines_agree(p->d, v.applied, line) ? NULL : &v.applied);
    }
    return line;
}

static void register_default(struct poll *p, const struct image_broker *arriving, bool in_place)
{
    const struct image_broker *old = image_broker(p->c->image, arriving->id);
    struct vote own = {.file = broker_file_default(arriving, p->d)};
    struct default_line stored = standing_line(p, own.file);
    bool conforms = default_lines_agree(p->d, own.file, stored), at_edit = false;
    own.applied = in_place ? own.file : stored;
    if (old && broker_tells_default(old, p->d)) {
        struct vote last = vote_of(p, old);
        at_edit = in_place && (!default_lines_agree(p->d, own.file, last.file) ||
                               (is_stated(own.file) && !is_stated(last.file)));
        own.is_edited = !conforms && (at_edit || (in_place && last.is_edited));
        own.applied = conforms ? stored : last.applied;
    }
    if (!old)
        forget_broker(p, arriving->id); // an earlier one with this id
    collect_votes(p, arriving->id);
    p->votes[p->count++] = own;
    if (image_topic_count(p->c->image) == 0 ? settle(p, choose(p))
                                            : is_carried(p, at_edit) && settle(p, own.file))
        return;
    if (old && in_place && !broker_tells_default(old, p->d))
        stored = choose_again(p, old->id, stored);
    store(p, cluster_section(PRIVATE_TOPIC_DEFAULTS), &stored);
    if (!old)
        return;
    store(p, edited_section(old->id), own.is_edited ? &own.file : NULL);
    store(p, retained_defaults_section(old->id),
          default_lines_agree(p->d, own.applied, stored) ? NULL : &own.applied);
}

void controller_defaults_register(struct controller *c, const struct image_broker *arriving, bool in_place,
                                  struct record_list *records)
{
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++)
        register_default(&(struct poll){.c = c, .d = d, .records = records}, arriving, in_place);
}

static void mark_unsettled(const struct image_config *section, bool *is_unsettled)
{
    for (int32_t i = 0; i < section->entries_count; i++) {
        const struct topic_default *d = topic_default_named(section->entries[i].key);
        if (d) // else of a later release
            is_unsettled[d - topic_defaults] = true;
    }
}

// An older controller has stored no exception for a flush key that the broker takes from its file.
static void mark_unstored(const struct image *img, const struct image_broker *b, bool *is_unsettled)
{
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++)
        if (d->order == ORDER_FLUSH &&
            !default_lines_agree(d, broker_applied_default(img, b, d), cluster_default(img, d)))
            is_unsettled[d - topic_defaults] = true;
}

void controller_defaults_review(struct controller *c, struct record_list *records)
{
    bool is_unsettled[TOPIC_DEFAULTS] = {false};
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        mark_unsettled(private_section_entries(c->image, edited_section(b->id)), is_unsettled);
        mark_unsettled(private_section_entries(c->image, retained_defaults_section(b->id)), is_unsettled);
        if (cluster_defaults_bound_before_0_8(b))
            mark_unstored(c->image, b, is_unsettled);
    }
    for (int i = 0; i < TOPIC_DEFAULTS; i++) {
        struct poll p = {.c = c, .d = &topic_defaults[i], .records = records};
        if (!is_unsettled[i])
            continue;
        collect_votes(&p, -1);
        if (is_carried(&p, false))
            (void)settle(&p, p.votes[0].file);
    }
}

// ---- moves

static bool has_own_defaults(const struct image *img, const struct image_broker *b)
{
    return b && (!cluster_defaults_bind(b) ||
                 private_section_entries(img, retained_defaults_section(b->id))->entries_count > 0);
}

// The defaults that no move may lower for a partition.
static const struct {
    const char *name, *harm;
    bool deletes;
} guarded[] = {
    {"log.cleanup.policy", "delete records", true},      {"log.retention.ms", "delete records", true},
    {"log.retention.bytes", "delete records", true},     {"message.max.bytes", "refuse large records", false},
    {"log.flush.interval.messages", "sync less", false}, {"log.flush.interval.ms", "sync less", false},
};

// Neither policy keeps all that the other does.
static bool keeps_less(const struct image *img, const struct topic_default *d, const struct image_broker *b,
                       struct default_line than)
{
    struct default_line own = broker_applied_default(img, b, d);
    if (!broker_tells_default(b, d) || default_lines_agree(d, own, than) ||
        broker_default_is_hidden(img, b->id, d))
        return false;
    return d->order == ORDER_POLICY || default_line_rank(d, own) < default_line_rank(d, than);
}

bool controller_defaults_keep_less(const struct image *img, const struct image_broker *b)
{
    if (!has_own_defaults(img, b) || !cluster_defaults_exist(img))
        return false;
    for (size_t i = 0; i < sizeof guarded / sizeof *guarded; i++) {
        const struct topic_default *d = topic_default_named(slice_str(guarded[i].name));
        if (guarded[i].deletes && keeps_less(img, d, b, cluster_default(img, d)))
            return true;
    }
    return false;
}

const char *controller_defaults_obstacle(struct controller *c, const struct image_topic *t,
                                         const struct image_partition *p, broker_id target)
{
    const struct image *img = c->image;
    const struct image_broker *b = image_broker(img, target);
    const struct image_broker *leader =
        image_broker(img, p->leader != LEADER_NONE ? p->leader : partition_replicas(p)[0]);
    if (!b || !leader || !(has_own_defaults(img, b) || has_own_defaults(img, leader)) ||
        topic_name_is_internal(topic_name(t)))
        return NULL;
    for (size_t i = 0; i < sizeof guarded / sizeof *guarded; i++) {
        const struct topic_default *d = topic_default_named(slice_str(guarded[i].name));
        if (slice_is_null(
                image_config_value(img, CONFIG_RESOURCE_TOPIC, topic_name(t), slice_str(d->topic_key))) &&
            broker_tells_default(leader, d) && keeps_less(img, d, b, broker_applied_default(img, leader, d)))
            return arena_printf(
                c->arena, "applies %s, and would %s; give all brokers one value, or set %s on the topic",
                default_line_text(d, broker_applied_default(img, b, d), c->arena), guarded[i].harm,
                d->topic_key);
    }
    return NULL;
}

struct refusal controller_defaults_check_move(struct controller *c, const struct image_topic *t,
                                              partition_id index, struct broker_list to)
{
    const struct image_partition *p = topic_partition(t, index);
    for (int32_t i = 0; i < to.count; i++) {
        bool gains =
            !partition_has_replica(p, to.ids[i]) || (i == 0 && to.ids[0] != partition_replicas(p)[0]);
        const char *why = gains ? controller_defaults_obstacle(c, t, p, to.ids[i]) : NULL;
        if (why)
            return controller__refuse(c, KE_POLICY_VIOLATION, "For " SLICE_FMT "-%d, broker %d %s.",
                                      SLICE_ARG(topic_name(t)), index, to.ids[i], why);
    }
    return NO_REFUSAL;
}
