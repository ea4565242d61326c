// SPDX-License-Identifier: Apache-2.0
// Stores which placements operators have chosen, and which brokers they take replicas from.
#include "core/controller/moves/intent.h"

#include <stdio.h>

#include "core/controller/autopilot/autopilot_notes.h"

#define CHOICES_KEY "partitions"
#define PREVIOUS_KEY "previous" // sorts after CHOICES_KEY

struct shedding intent_shedding(const struct image *img, broker_id id)
{
    char key[12];
    (void)snprintf(key, sizeof key, "%d", id);
    struct slice text = private_state_get(img, PRIVATE_INTENT_SHED, slice_str(key));
    log_offset offset = private_state_take_number(&text);
    return (struct shedding){offset, offset >= 0 && private_state_take_number(&text) == 0};
}

struct slice intent_choices(const struct image_config *section)
{
    bool found = section->entries_count > 0 && slice_equal_str(section->entries[0].key, CHOICES_KEY);
    return found ? section->entries[0].value : SLICE_NULL;
}

// The partitions must lie in one section.
static void set_choices(struct config_edit *e, const char *key, struct uuid topic, partition_id first,
                        int32_t count, enum choice choice)
{
    char letters[INTENT_SPAN];
    struct config_setting s =
        config_edit_private(e, partition_section(PRIVATE_CHOSEN, topic, first / INTENT_SPAN), slice_str(key));
    struct slice old = config_edit_get(e, s);
    memset(letters, CHOICE_NONE, sizeof letters);
    if (old.len > 0)
        memcpy(letters, old.data, old.len < sizeof letters ? old.len : sizeof letters);
    memset(letters + first % INTENT_SPAN, (int)choice, (size_t)count);
    size_t length = sizeof letters;
    while (length > 0 && letters[length - 1] == CHOICE_NONE)
        length--;
    config_edit_set(e, s, length > 0 ? slice_of(letters, length) : SLICE_NULL);
}

static enum choice get_choice(struct config_edit *e, const char *key, const struct plan_move *m)
{
    struct private_section section = partition_section(PRIVATE_CHOSEN, m->topic, m->index / INTENT_SPAN);
    struct slice letters = config_edit_get(e, config_edit_private(e, section, slice_str(key)));
    size_t at = (size_t)(m->index % INTENT_SPAN);
    return at < letters.len ? (enum choice)letters.data[at] : CHOICE_NONE;
}

bool intent_names_target(struct config_edit *e, const struct plan_move *m)
{
    return get_choice(e, CHOICES_KEY, m) == CHOICE_MOVED;
}

static struct config_setting broker_setting(struct config_edit *e, enum private_kind kind, broker_id id)
{
    return config_edit_private(e, cluster_section(kind),
                               slice_str(arena_printf(e->records->arena, "%d", id)));
}

void intent_note_created(struct controller *c, struct uuid topic, partition_id first, int32_t count,
                         struct record_list *records)
{
    struct config_edit edit;
    config_edit_init(&edit, c->image, records);
    while (count > 0) {
        int32_t room = INTENT_SPAN - first % INTENT_SPAN, taken = count < room ? count : room;
        set_choices(&edit, CHOICES_KEY, topic, first, taken, CHOICE_CREATED);
        first += taken;
        count -= taken;
    }
    config_edit_fini(&edit);
}

void intent_begin(struct intent_change *change, struct controller *c, bool in_plan,
                  struct record_list *records)
{
    *change = (struct intent_change){.c = c, .in_plan = in_plan};
    config_edit_init(&change->edit, c->image, records);
    hmap_init(&change->gains, HMAP_U64);
}

static int64_t *gain_of(struct intent_change *change, broker_id id)
{
    int64_t *gain = hmap_get_u64(&change->gains, (uint32_t)id);
    if (!gain) {
        gain = arena_zalloc(change->c->arena, sizeof *gain);
        (void)hmap_put_u64(&change->gains, (uint32_t)id, gain);
    }
    return gain;
}

void intent_note_move(struct intent_change *change, const struct plan_move *m, bool chosen)
{
    change->chosen = change->chosen || chosen;
    for (int32_t i = 0; i < m->from.count; i++)
        --*gain_of(change, m->from.ids[i]);
    for (int32_t i = 0; i < m->to.count; i++)
        ++*gain_of(change, m->to.ids[i]);
    struct config_edit *e = &change->edit;
    enum choice choice = chosen ? CHOICE_MOVED : CHOICE_NONE;
    // A plan's move that another API overtakes has nothing to restore.
    set_choices(e, PREVIOUS_KEY, m->topic, m->index, 1,
                change->in_plan ? get_choice(e, CHOICES_KEY, m) : choice);
    set_choices(e, CHOICES_KEY, m->topic, m->index, 1, choice);
    if (change->in_plan) // the other notes end when it arrives
        autopilot_note_stay(change->c, m, e->records);
    else
        autopilot_notes_clear(change->c->image, m->topic, m->index, e->records);
}

void intent_note_cancellation(struct intent_change *change, const struct plan_move *m)
{
    for (int32_t i = 0; i < m->to.count; i++)
        *gain_of(change, m->to.ids[i]) += !broker_list_has(m->from, m->to.ids[i]);
}

// The replicas that the broker would keep without this request.
static int64_t replicas_staying(struct controller *c, broker_id id)
{
    int64_t count = 0;
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_REPLICA, id, &w);)
        count += !broker_list_has(PARTITION_LIST(w.partition, removing), id) &&
                 !broker_list_has(PARTITION_LIST(w.partition, adding), id);
    struct plan plan = plan_read(c->image);
    struct arena scratch;
    arena_init(&scratch);
    for (int64_t chunk = 0; plan_active(&plan) && chunk < plan.chunks; chunk++) {
        struct plan_moves moves = plan_read_chunk(c->image, chunk, &scratch);
        for (const struct plan_move *m = moves.items; m < moves.items + moves.count; m++)
            count -= !m->goal && broker_list_has(m->from, id) && !broker_list_has(m->to, id);
        arena_reset(&scratch);
    }
    arena_fini(&scratch);
    return count;
}

static void mark_shedding(struct intent_change *change, broker_id id, int64_t taken)
{
    struct controller *c = change->c;
    int64_t left = replicas_staying(c, id) - taken;
    const char *value =
        arena_printf(c->arena, "%lld %lld", (long long)c->next_offset, (long long)(left > 0 ? left : 0));
    private_state_set(change->edit.records, PRIVATE_INTENT_SHED, slice_str(arena_printf(c->arena, "%d", id)),
                      slice_str(value));
}

// What the active plan has done to a broker.
struct undo {
    bool known;
    int64_t gained, lost; // replicas, by the operators' moves that were not reverted
    struct slice mark;    // its entry in PRIVATE_INTENT_SHED before the plan; empty: it had none
};

static struct undo read_undo(struct config_edit *e, broker_id id)
{
    struct slice text = config_edit_get(e, broker_setting(e, PRIVATE_INTENT_UNDO, id));
    struct undo undo = {.gained = private_state_take_number(&text)};
    undo.lost = private_state_take_number(&text);
    undo.mark = text;
    undo.known = undo.gained >= 0 && undo.lost >= 0 && controller_plan_active(e->image);
    return undo;
}

static void add_to_undo(struct config_edit *e, broker_id id, struct undo *undo, int64_t gain)
{
    undo->gained += gain > 0 ? gain : 0;
    undo->lost += gain < 0 ? -gain : 0;
    const char *value = arena_printf(e->records->arena, "%lld %lld " SLICE_FMT, (long long)undo->gained,
                                     (long long)undo->lost, SLICE_ARG(undo->mark));
    config_edit_set(e, broker_setting(e, PRIVATE_INTENT_UNDO, id), slice_str(value));
}

static void note_gain(struct intent_change *change, broker_id id, int64_t gain)
{
    struct config_edit *e = &change->edit;
    struct config_setting mark = broker_setting(e, PRIVATE_INTENT_SHED, id);
    if (change->in_plan) {
        struct undo undo = read_undo(e, id);
        struct slice before = config_edit_get(e, mark);
        if (!undo.known)
            undo = (struct undo){.mark = before.len > 0 ? before : SLICE_LIT("")};
        add_to_undo(e, id, &undo, gain);
    } else if (change->chosen) {
        config_edit_set(e, broker_setting(e, PRIVATE_INTENT_UNDO, id), SLICE_NULL);
    }
    if (gain > 0)
        config_edit_set(e, mark, SLICE_NULL);
    else if (change->chosen)
        mark_shedding(change, id, -gain);
}

void intent_end(struct intent_change *change)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(change->c->image, b)) != NULL;) {
        const int64_t *gain = hmap_get_u64(&change->gains, (uint32_t)b->id);
        if (gain && *gain != 0)
            note_gain(change, b->id, *gain);
    }
    hmap_fini(&change->gains);
    config_edit_fini(&change->edit);
}

// A broker that ends with as many replicas as before the plan gets its old mark. One that keeps a replica is
// not emptied.
static void revert_gain(struct config_edit *e, broker_id id, int64_t gain)
{
    struct undo undo = read_undo(e, id);
    if (!undo.known)
        return;
    add_to_undo(e, id, &undo, -gain);
    struct config_setting mark = broker_setting(e, PRIVATE_INTENT_SHED, id);
    struct slice text = config_edit_get(e, mark);
    long long offset = private_state_take_number(&text);
    long long left = private_state_take_number(&text);
    if (undo.gained == undo.lost)
        config_edit_set(e, mark, undo.mark.len > 0 ? undo.mark : SLICE_NULL);
    else if (gain < 0 && left == 0)
        config_edit_set(e, mark, slice_str(arena_printf(e->records->arena, "%lld 1", offset)));
}

void intent_revert_move(struct config_edit *e, const struct plan_move *m)
{
    if (m->goal)
        return;
    if (image_partition(e->image, m->topic, m->index))
        set_choices(e, CHOICES_KEY, m->topic, m->index, 1, get_choice(e, PREVIOUS_KEY, m));
    for (int32_t i = 0; i < m->from.count; i++)
        if (!broker_list_has(m->to, m->from.ids[i]))
            revert_gain(e, m->from.ids[i], -1);
    for (int32_t i = 0; i < m->to.count; i++)
        if (!broker_list_has(m->from, m->to.ids[i]))
            revert_gain(e, m->to.ids[i], 1);
}

void intent_release_broker(const struct image *img, broker_id id, struct record_list *records)
{
    struct slice key = slice_str(arena_printf(records->arena, "%d", id));
    bool in_plan = !slice_is_null(private_state_get(img, PRIVATE_INTENT_UNDO, key));
    if (in_plan)
        private_state_set(records, PRIVATE_INTENT_UNDO, key, SLICE_NULL);
    if (in_plan || intent_shedding(img, id).offset >= 0)
        private_state_set(records, PRIVATE_INTENT_SHED, key, SLICE_NULL);
}

void intent_release_topic(const struct image *img, const struct image_topic *t, struct record_list *records)
{
    for (int32_t span = 0; span <= topic_partition_count(t) / INTENT_SPAN; span++)
        private_section_clear(records, img, partition_section(PRIVATE_CHOSEN, topic_id(t), span));
}
