// SPDX-License-Identifier: Apache-2.0
// Reads and writes the autopilot's replicated state.
#include "core/controller/autopilot/autopilot_state.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/config/cleanup_pause.h"
#include "core/controller/moves/plan_store.h"
#include "core/metadata/release.h"

#define HISTORY_MAX 200 // a night of rounds, in at most 200 kB of every image
#define SWEEP_RECORDS_MAX 100

static int64_t number_of(struct slice text)
{
    int64_t number;
    return text.len > 0 && config_read_long(text, &number) ? number : -1;
}

enum autopilot_mode autopilot_mode(const struct image *img)
{
    struct slice name = private_state_get(img, PRIVATE_AUTOPILOT, SLICE_LIT("mode"));
    enum autopilot_mode mode = AUTOPILOT_BALANCE;
    while (mode > AUTOPILOT_ADVISE && !slice_equal_str(name, autopilot_mode_name((int)mode)))
        mode--;
    return mode;
}

bool autopilot_paused(const struct image *img)
{
    return !slice_is_null(private_state_get(img, PRIVATE_AUTOPILOT, SLICE_LIT("paused")));
}

bool autopilot_engaged(const struct image *img)
{
    return autopilot_mode(img) != AUTOPILOT_ADVISE && !autopilot_paused(img) && !cluster_runs_kafka(img);
}

bool autopilot_keeps_notes(const struct image *img)
{
    return autopilot_mode(img) != AUTOPILOT_ADVISE || autopilot_number(img, "since") >= 0;
}

// Apache Kafka would lose unclean epochs. Operators pause the cleanup while they doubt the metadata.
bool autopilot_knows_elections(const struct image *img)
{
    bool paused = false;
    struct slice value =
        image_config_value(img, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(CLEANUP_PAUSED_KEY));
    return !(value.len > 0 && config_read_bool(value, &paused) && paused) && !cluster_runs_kafka(img);
}

bool autopilot_pinned(const struct image *img, struct uuid topic)
{
    char key[UUID_TEXT_BYTES];
    uuid_format(topic, key);
    return !slice_is_null(private_state_get(img, PRIVATE_PINNED, slice_str(key)));
}

static bool lists_node(const struct image *img, enum private_kind kind, node_id id)
{
    char key[12];
    (void)snprintf(key, sizeof key, "%d", id);
    return !slice_is_null(private_state_get(img, kind, slice_str(key)));
}

bool autopilot_confirmed(const struct image *img, broker_id id)
{
    return lists_node(img, PRIVATE_CONFIRMED, id);
}

bool autopilot_replaces_voter(const struct image *img, node_id id)
{
    return lists_node(img, PRIVATE_VOTERS, id);
}

int64_t autopilot_voters_before(const struct image *img, node_id id)
{
    char key[12];
    (void)snprintf(key, sizeof key, "%d", id);
    return number_of(private_state_get(img, PRIVATE_VOTERS, slice_str(key)));
}

bool autopilot_next_replaced(const struct image *img, int32_t *cursor, node_id *out)
{
    const struct image_config *notes = private_state_section(img, PRIVATE_VOTERS);
    while (*cursor < notes->entries_count) {
        int64_t id = number_of(notes->entries[(*cursor)++].key);
        if (id >= 0 && id <= INT32_MAX) {
            *out = (node_id)id;
            return true;
        }
    }
    return false;
}

const char *autopilot_goal_name(enum autopilot_goal goal)
{
    static const char *const names[AUTOPILOT_GOALS] = {
        [AUTOPILOT_NO_GOAL] = "nothing",          [AUTOPILOT_REPLACE] = "replace lost replicas",
        [AUTOPILOT_RELIEVE] = "relieve disks",    [AUTOPILOT_RETURN] = "give replicas back",
        [AUTOPILOT_RACKS] = "spread over racks",  [AUTOPILOT_FILL] = "fill brokers",
        [AUTOPILOT_TRAFFIC] = "even out traffic", [AUTOPILOT_GROW] = "add replicas"};
    return names[goal];
}

enum autopilot_goal autopilot_goal_of(struct slice plan_goal)
{
    if (!autopilot_is_own_goal(plan_goal))
        return AUTOPILOT_NO_GOAL;
    size_t prefix = sizeof AUTOPILOT_GOAL_PREFIX - 1;
    struct slice name = slice_of(plan_goal.data + prefix, plan_goal.len - prefix);
    enum autopilot_goal goal = AUTOPILOT_GOALS - 1;
    while (goal > AUTOPILOT_NO_GOAL && !slice_equal_str(name, autopilot_goal_name(goal)))
        goal--;
    return goal;
}

static enum autopilot_goal first_goal(const struct image *img, bool *alone)
{
    const struct image_config *goals = private_state_section(img, PRIVATE_PLAN_GOALS);
    enum autopilot_goal first = AUTOPILOT_NO_GOAL;
    *alone = true;
    for (int32_t i = 0; i < goals->entries_count; i++) {
        enum autopilot_goal goal = autopilot_goal_of(goals->entries[i].key);
        if (!goal)
            *alone = false;
        else if (!first || goal < first)
            first = goal;
    }
    return first;
}

enum autopilot_goal autopilot_sole_goal(const struct image *img)
{
    bool alone;
    enum autopilot_goal goal = first_goal(img, &alone);
    return alone ? goal : AUTOPILOT_NO_GOAL;
}

struct slice autopilot_running_goal(const struct image *img)
{
    bool alone;
    enum autopilot_goal goal = first_goal(img, &alone);
    return goal && controller_plan_active(img) ? slice_str(autopilot_goal_name(goal)) : SLICE_NULL;
}

int64_t autopilot_number(const struct image *img, const char *key)
{
    return number_of(private_state_get(img, PRIVATE_AUTOPILOT, slice_str(key)));
}

void autopilot_set(const struct image *img, enum private_kind kind, struct slice key, struct slice value,
                   struct record_list *records)
{
    if (!slice_equal(private_state_get(img, kind, key), value))
        private_state_set(records, kind, key, value);
}

void autopilot_set_number(const struct image *img, const char *key, int64_t value,
                          struct record_list *records)
{
    autopilot_set(img, PRIVATE_AUTOPILOT, slice_str(key),
                  value < 0 ? SLICE_NULL : slice_str(arena_printf(records->arena, "%lld", (long long)value)),
                  records);
}

void autopilot_set_for_node(const struct image *img, enum private_kind kind, node_id id, bool on,
                            struct record_list *records)
{
    autopilot_set(img, kind, slice_str(arena_printf(records->arena, "%d", id)),
                  on ? SLICE_LIT("true") : SLICE_NULL, records);
}

void autopilot_note_return(struct controller *c, broker_id id, struct record_list *records)
{
    struct slice key = slice_str(arena_printf(c->arena, "%d", id));
    struct slice note = private_state_get(c->image, PRIVATE_ABSENT, key);
    if (slice_is_null(note))
        return;
    bool was_away = private_state_take_number(&note) == 0;
    long long missed_ms = private_state_take_number(&note);
    const char *returned = arena_printf(c->arena, "%d %lld 0", AUTOPILOT_RETURNED, missed_ms);
    private_state_set(records, PRIVATE_ABSENT, key, was_away ? slice_str(returned) : SLICE_NULL);
}

void autopilot_set_replacement(const struct image *img, node_id id, int32_t voters,
                               struct record_list *records)
{
    const char *value = voters > 0 ? arena_printf(records->arena, "%d", voters) : NULL;
    autopilot_set(img, PRIVATE_VOTERS, slice_str(arena_printf(records->arena, "%d", id)), slice_str(value),
                  records);
}

void autopilot_set_for_topic(const struct image *img, enum private_kind kind, struct uuid topic,
                             struct slice value, struct record_list *records)
{
    char key[UUID_TEXT_BYTES];
    uuid_format(topic, key);
    autopilot_set(img, kind, slice_str(key), value, records);
}

void autopilot_remember(struct controller *c, const char *text, struct record_list *records)
{
    const struct image_config *history = private_state_section(c->image, PRIVATE_HISTORY);
    for (int32_t i = 0; i <= history->entries_count - HISTORY_MAX; i++)
        private_state_set(records, PRIVATE_HISTORY, history->entries[i].key, SLICE_NULL);
    private_state_set(records, PRIVATE_HISTORY,
                      slice_str(arena_printf(c->arena, "%019lld", (long long)c->next_offset)),
                      slice_str(arena_printf(c->arena, "%lld %.1000s", (long long)c->wall, text)));
}

void autopilot_sweep(const struct controller *c, struct record_list *records)
{
    const struct image *img = c->image;
    if (!autopilot_knows_elections(img))
        autopilot_set_number(img, "since", -1, records);
    else if (autopilot_mode(img) != AUTOPILOT_ADVISE && autopilot_number(img, "since") < 0)
        autopilot_set_number(img, "since", c->wall, records);
    const struct image_config *pins = private_state_section(img, PRIVATE_PINNED);
    for (int32_t i = 0; i < pins->entries_count && records->count < SWEEP_RECORDS_MAX; i++) {
        struct uuid id;
        if (!uuid_parse(pins->entries[i].key, &id) || !image_topic(img, id))
            private_state_set(records, PRIVATE_PINNED, pins->entries[i].key, SLICE_NULL);
    }
    const struct image_config *confirmed = private_state_section(img, PRIVATE_CONFIRMED);
    for (int32_t i = 0; i < confirmed->entries_count; i++) {
        const struct image_broker *b = image_broker(img, (broker_id)number_of(confirmed->entries[i].key));
        if (!b || !b->fenced)
            private_state_set(records, PRIVATE_CONFIRMED, confirmed->entries[i].key, SLICE_NULL);
    }
}
