// SPDX-License-Identifier: Apache-2.0
// Reads and writes the homes and setbacks of partitions.
#include "core/controller/autopilot/autopilot_notes.h"

#define BACKOFF_PAUSES_MAX 4 // a repaired cause is noticed within this many pauses
#define TARGETS_MAX 8

static struct slice read_note(const struct image *img, struct uuid topic, partition_id index, const char *key)
{
    return private_section_get(img, partition_section(PRIVATE_PILOT, topic, index), slice_str(key));
}

// Frees the text.
static void write_note(const struct plan_move *m, const char *key, struct strbuf *text,
                       struct record_list *records)
{
    private_section_set(records, partition_section(PRIVATE_PILOT, m->topic, m->index), slice_str(key),
                        strbuf_slice(text));
    strbuf_fini(text);
}

void autopilot_notes_clear(const struct image *img, struct uuid topic, partition_id index,
                           struct record_list *records)
{
    private_section_clear(records, img, partition_section(PRIVATE_PILOT, topic, index));
}

static struct home read_home(const struct image *img, struct uuid topic, partition_id index, const char *key,
                             struct broker_list now, struct arena *arena)
{
    struct slice text = read_note(img, topic, index, key);
    struct home home = {.offset = private_state_take_number(&text)};
    home.replicas = plan_take_brokers(&text, arena);
    bool holds = home.replicas.count == now.count && broker_list_equal(plan_take_brokers(&text, arena), now);
    return holds ? home : (struct home){0};
}

static void write_home(const struct plan_move *m, const char *key, struct home home, struct broker_list now,
                       struct record_list *records)
{
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld", (long long)home.offset);
    plan_print_brokers(&text, home.replicas);
    plan_print_brokers(&text, now);
    write_note(m, key, &text, records);
}

struct home autopilot_home(const struct image *img, struct uuid topic, partition_id index,
                           struct broker_list now, struct arena *arena)
{
    struct home next = read_home(img, topic, index, AUTOPILOT_NOTE_NEXT, now, arena);
    return next.replicas.count > 0 ? next : read_home(img, topic, index, AUTOPILOT_NOTE_HOME, now, arena);
}

struct setback autopilot_setback(const struct image *img, struct uuid topic, partition_id index,
                                 struct arena *arena)
{
    struct slice text = read_note(img, topic, index, AUTOPILOT_NOTE_SETBACK);
    struct setback s = {.count = private_state_take_number(&text)};
    s.until_ms = private_state_take_number(&text);
    s.trouble = move_trouble_of(private_state_take_number(&text));
    s.targets = plan_take_brokers(&text, arena);
    return s.count > 0 && s.count < INT32_MAX && s.until_ms >= 0 && s.trouble ? s : (struct setback){0};
}

// The home that the partition has once the move has arrived.
static struct home home_after(struct controller *c, const struct plan_move *m)
{
    if (!m->goal)
        return read_home(c->image, m->topic, m->index, AUTOPILOT_NOTE_NEXT, m->to, c->arena);
    if (!autopilot_goal_heals(m->goal) && m->goal != AUTOPILOT_RETURN)
        return (struct home){0};
    struct home home = autopilot_home(c->image, m->topic, m->index, m->from, c->arena);
    if (home.replicas.count == 0 && autopilot_goal_heals(m->goal))
        home = (struct home){c->next_offset, m->from};
    return broker_list_missing(home.replicas, m->to) > 0 ? home : (struct home){0};
}

void autopilot_note_stay(struct controller *c, const struct plan_move *m, struct record_list *records)
{
    if (slice_is_null(read_note(c->image, m->topic, m->index, AUTOPILOT_NOTE_NEXT)))
        return;
    struct home reached = read_home(c->image, m->topic, m->index, AUTOPILOT_NOTE_NEXT, m->from, c->arena);
    if (reached.replicas.count > 0)
        write_home(m, AUTOPILOT_NOTE_HOME, reached, m->from, records);
    private_section_set(records, partition_section(PRIVATE_PILOT, m->topic, m->index),
                        SLICE_LIT(AUTOPILOT_NOTE_NEXT), SLICE_NULL);
}

void autopilot_note_departure(struct controller *c, const struct plan_move *m, struct record_list *records)
{
    if (!m->goal)
        return;
    autopilot_note_stay(c, m, records);
    struct home home = home_after(c, m);
    if (home.replicas.count > 0)
        write_home(m, AUTOPILOT_NOTE_NEXT, home, m->to, records);
}

void autopilot_note_diversion(struct controller *c, const struct plan_move *m, struct record_list *records)
{
    struct home home = read_home(c->image, m->topic, m->index, AUTOPILOT_NOTE_NEXT, m->from, c->arena);
    if (home.replicas.count == 0)
        home = (struct home){c->next_offset, m->from};
    write_home(m, AUTOPILOT_NOTE_NEXT, home, m->to, records);
}

void autopilot_note_arrival(struct controller *c, const struct plan_move *m, struct record_list *records)
{
    struct home home = home_after(c, m);
    autopilot_notes_clear(c->image, m->topic, m->index, records);
    if (home.replicas.count > 0)
        write_home(m, AUTOPILOT_NOTE_HOME, home, m->to, records);
}

void autopilot_note_setback(struct controller *c, const struct plan_move *m, int64_t pause_ms,
                            struct record_list *records)
{
    struct setback s = autopilot_setback(c->image, m->topic, m->index, c->arena);
    struct broker_list targets = broker_list_union(c->arena, plan_move_receivers(m, c->arena), s.targets);
    targets.count = targets.count < TARGETS_MAX ? targets.count : TARGETS_MAX;
    int64_t pauses = s.count < BACKOFF_PAUSES_MAX ? s.count + 1 : BACKOFF_PAUSES_MAX;
    if (m->trouble == TROUBLE_TARGET_DOWN) // one restart of the target is no reason to wait
        pauses--;
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld %lld %d", (long long)s.count + 1, (long long)(c->wall + pauses * pause_ms),
                  m->trouble);
    plan_print_brokers(&text, targets);
    write_note(m, AUTOPILOT_NOTE_SETBACK, &text, records);
}

int64_t autopilot_backoff_ms(const struct setback *s, int64_t pause_ms, time_ms wall)
{
    int64_t left = s->count > 0 ? s->until_ms - wall : 0;
    return left > 0 && left <= (BACKOFF_PAUSES_MAX + 1) * pause_ms ? left : 0;
}
