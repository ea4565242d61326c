// SPDX-License-Identifier: Apache-2.0
// Takes every step from all states of one distance, and checks each state that is new.
#include "tests/unit/core/search/search.h"

#include <string.h>

#include "core/base/arena.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "tests/unit/core/search/properties.h"
#include "tests/unit/core/search/reduction.h"
#include "tests/unit/core/search/steps.h"

struct open_state {
    struct state state;
    const struct visit *visit;
};

// The states at one distance from the initial one.
struct level {
    struct open_state *items;
    size_t count;
    size_t capacity;
};

struct search {
    struct hmap visits;              // by fingerprint
    const struct open_state *origin; // whose steps are being taken; NULL before the first
    struct level next;
    struct search_result result;
};

static struct arena visits_arena;

static void level_add(struct level *l, const struct state *s, const struct visit *visit)
{
    if (l->count == l->capacity) {
        l->capacity += l->capacity / 4 + 1024;
        l->items = mem_realloc(l->items, l->capacity * sizeof *l->items);
    }
    l->items[l->count++] = (struct open_state){*s, visit};
}

static void reach(struct search *search, struct state s)
{
    reduction_apply(&s);
    if (search->origin != NULL && memcmp(&s, &search->origin->state, sizeof s) == 0)
        return;
    uint64_t fingerprint = reduction_fingerprint(&s);
    if (hmap_get_u64(&search->visits, fingerprint) != NULL)
        return;
    struct visit *visit = arena_alloc(&visits_arena, sizeof *visit);
    *visit = (struct visit){fingerprint, search->origin != NULL ? search->origin->visit : NULL};
    (void)hmap_put_u64(&search->visits, fingerprint, visit);

    struct search_result *result = &search->result;
    result->states++;
    result->last = visit;
    if (properties_excuse_loss(&s))
        result->excused_losses++;
    else if ((result->violation = properties_violation(&s)) != NULL)
        result->end = SEARCH_VIOLATION;
    else if (result->states > SEARCH_STATES_MAX)
        result->end = SEARCH_TOO_LARGE;
    else
        level_add(&search->next, &s, visit);
}

static void take_step(void *data, const struct state *next, const char *format, va_list args)
{
    struct search *search = data;
    if (search->result.end == SEARCH_COMPLETE)
        reach(search, *next);
}

static void search_next_level(struct search *search)
{
    struct level level = search->next;
    search->next = (struct level){0};
    for (size_t i = 0; i < level.count && search->result.end == SEARCH_COMPLETE; i++) {
        search->origin = &level.items[i];
        steps_each(&search->origin->state, take_step, search);
    }
    mem_free(level.items);
    search->result.steps += search->next.count > 0;
}

struct search_result search_run(void)
{
    struct search search = {.result.end = SEARCH_COMPLETE}; // until something else ends it
    hmap_init(&search.visits, HMAP_U64);
    arena_init(&visits_arena);
    reach(&search, state_initial());
    while (search.next.count > 0 && search.result.end == SEARCH_COMPLETE) {
        if (bound.steps > 0 && search.result.steps == bound.steps)
            search.result.end = SEARCH_LAST_STEP;
        else
            search_next_level(&search);
    }
    mem_free(search.next.items);
    hmap_fini(&search.visits);
    return search.result;
}
