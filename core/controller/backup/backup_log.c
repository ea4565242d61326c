// SPDX-License-Identifier: Apache-2.0
// Reads and writes the entries of locations, and joins them into schedules.
#include "core/controller/backup/backup_log.h"

#include <stdlib.h>

#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/controller/backup/rhythm.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"

#define WHOLE "whole "
#define PARTIAL "partial "
#define LOCATIONS_MAX 64               // the one that was used longest ago makes room
#define SKEW_MS ((time_ms)3600 * 1000) // between the clocks of two controllers
#define SECONDS_MAX ((int64_t)1 << 40) // so that no sum of milliseconds overflows
#define MINUTE_MS ((time_ms)60 * 1000)

struct location {
    struct slice key, name;
    bool is_whole;
    log_offset id;
    int64_t took_ms;
    time_ms first;
    time_ms *times; // the newest first
    size_t count;
    const struct location *before; // in its schedule; NULL: none
    bool is_continued;             // by another location
};

struct locations {
    struct location *items; // by their first backups
    size_t count;
};

// ---- entries

// A time that has not come yet was stored by a wrong clock. It would pass for a fresh backup until then, so
// it is left out.
static void read_times(struct location *l, struct slice text, time_ms now, struct arena *arena)
{
    l->times = arena_alloc(arena, (text.len / 2 + 1) * sizeof *l->times);
    int64_t seconds = private_state_take_number(&text);
    while (seconds > 0 && seconds < SECONDS_MAX) {
        if (seconds * 1000 <= now + SKEW_MS)
            l->times[l->count++] = seconds * 1000;
        int64_t gap = private_state_take_number(&text);
        seconds = gap < 0 ? 0 : seconds - gap;
    }
}

static struct location read_location(struct slice key, struct slice text, time_ms now, struct arena *arena)
{
    struct location l = {.key = key, .name = key};
    l.is_whole = private_state_take_prefix(&l.name, SLICE_LIT(WHOLE));
    if (!l.is_whole)
        (void)private_state_take_word(&l.name);
    l.id = private_state_take_number(&text);
    l.took_ms = private_state_take_number(&text);
    int64_t first = private_state_take_number(&text);
    read_times(&l, text, now, arena);
    l.first = l.count > 0 ? l.times[l.count - 1] : now;
    if (first >= 0 && first < l.first / 1000)
        l.first = first * 1000;
    if (l.took_ms < 0 || l.took_ms > now)
        l.took_ms = 0;
    return l;
}

// `newest` comes before the location's own times.
static void write_location(struct record_list *records, const struct location *l, time_ms newest)
{
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld %lld %lld %lld", (long long)l->id, (long long)l->took_ms,
                  (long long)(l->first / 1000), (long long)(newest / 1000));
    for (size_t i = 0; i < l->count && i + 1 < RHYTHM_TIMES_MAX; newest = l->times[i++])
        strbuf_printf(&text, " %lld", (long long)(newest / 1000 - l->times[i] / 1000));
    private_state_set(records, PRIVATE_BACKUPS, l->key, strbuf_slice(&text));
    strbuf_fini(&text);
}

// ---- schedules

static int compare_firsts(const void *left, const void *right)
{
    const struct location *a = left, *b = right;
    return a->first != b->first ? (a->first > b->first) - (a->first < b->first)
                                : (a->id > b->id) - (a->id < b->id);
}

static size_t shared_prefix(struct slice a, struct slice b)
{
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    return len;
}

// A schedule may move to a new location, even with every run, and nobody must be called for the old one. So a
// location continues one that has had no backup since it began: that with the most similar name, or else the
// later one. Partial snapshots are no substitute for whole ones.
static void find_predecessor(struct location *all, struct location *l)
{
    struct location *best = NULL;
    for (struct location *other = all; other < l; other++)
        if (!other->is_continued && other->times[0] <= l->first && (l->is_whole || !other->is_whole) &&
            (!best || shared_prefix(other->name, l->name) >= shared_prefix(best->name, l->name)))
            best = other;
    l->before = best;
    if (best)
        best->is_continued = true;
}

static struct locations read_locations(const struct image *image, time_ms now, struct arena *arena)
{
    const struct image_config *section = private_state_section(image, PRIVATE_BACKUPS);
    struct locations all = {.items =
                                arena_alloc(arena, ((size_t)section->entries_count + 1) * sizeof *all.items)};
    for (int32_t i = 0; i < section->entries_count; i++) {
        all.items[all.count] = read_location(section->entries[i].key, section->entries[i].value, now, arena);
        all.count += all.items[all.count].count > 0;
    }
    qsort(all.items, all.count, sizeof *all.items, compare_firsts);
    for (size_t i = 0; i < all.count; i++)
        find_predecessor(all.items, &all.items[i]);
    return all;
}

static struct rhythm rhythm_of_schedule(const struct location *last)
{
    time_ms times[RHYTHM_TIMES_MAX];
    time_ms took_ms = last->took_ms;
    size_t count = 0;
    for (const struct location *l = last; l; l = l->before)
        for (size_t i = 0; i < l->count && count < RHYTHM_TIMES_MAX; i++)
            times[count++] = l->times[i];
    struct rhythm rhythm = rhythm_of(times, count);
    rhythm.overdue_at += took_ms; // a run reports at its end
    return rhythm;
}

static bool was_used_once(const struct location *l)
{
    return l->times[0] - l->times[l->count - 1] < RHYTHM_GAP_MS_MIN;
}

static struct slice name_before(const struct location *l, struct slice later, struct arena *arena)
{
    return slice_str(
        arena_printf(arena, SLICE_FMT " and then " SLICE_FMT, SLICE_ARG(l->name), SLICE_ARG(later)));
}

// One backup by hand to another place continues a dead schedule just as a move would, and its name alone
// would send a person to the wrong job. So a location that was used once is named with its predecessor, and
// with the last one that was used more often.
static struct slice name_of_schedule(const struct location *last, struct arena *arena)
{
    struct slice name = arena_dup_slice(arena, last->name);
    if (!last->before || !was_used_once(last))
        return name;
    if (!slice_equal(last->before->name, last->name))
        name = name_before(last->before, name, arena);
    const struct location *regular = last->before;
    while (regular && was_used_once(regular))
        regular = regular->before;
    return regular && regular != last->before ? name_before(regular, name, arena) : name;
}

static struct stopped_schedule describe_stop(const struct location *l, struct rhythm rhythm, time_ms now,
                                             struct arena *arena)
{
    time_ms period = (rhythm.period_ms + MINUTE_MS / 2) / MINUTE_MS * MINUTE_MS;
    return (struct stopped_schedule){
        .id = l->id,
        .location = name_of_schedule(l, arena),
        .overdue_at = rhythm.overdue_at,
        .evidence = arena_printf(arena, "%s every %s, the last %s ago", l->is_whole ? "whole" : "partial",
                                 units_period(period).text, units_period(now - l->times[0]).text)};
}

struct backup_state backup_state_of(const struct image *image, time_ms now, struct arena *arena)
{
    struct backup_state state = {0};
    if (!cluster_is_upgraded(image))
        return state;
    struct locations all = read_locations(image, now, arena);
    state.stopped = arena_alloc(arena, (all.count + 1) * sizeof *state.stopped);
    for (const struct location *l = all.items; l < all.items + all.count; l++) {
        time_ms taken = l->times[0];
        if (l->is_whole && (state.last.location.len == 0 || taken >= state.last.taken))
            state.last =
                (struct last_backup){arena_dup_slice(arena, l->name), taken, taken < now ? now - taken : 0};
        struct rhythm rhythm = l->is_continued ? (struct rhythm){0} : rhythm_of_schedule(l);
        if (rhythm.period_ms > 0 && now >= rhythm.overdue_at)
            state.stopped[state.stopped_count++] = describe_stop(l, rhythm, now, arena);
    }
    return state;
}

// ---- changes

static void make_room(struct record_list *records, const struct image *image)
{
    const struct image_config *section = private_state_section(image, PRIVATE_BACKUPS);
    if (section->entries_count < LOCATIONS_MAX)
        return;
    struct slice oldest = SLICE_NULL;
    log_offset lowest = INT64_MAX;
    for (int32_t i = 0; i < section->entries_count; i++) {
        struct slice text = section->entries[i].value;
        log_offset id = private_state_take_number(&text);
        oldest = id <= lowest ? section->entries[i].key : oldest;
        lowest = id <= lowest ? id : lowest;
    }
    private_state_set(records, PRIVATE_BACKUPS, oldest, SLICE_NULL);
}

static void drop_newest(struct location *l)
{
    l->times++;
    l->count--;
}

void backup_log_add(struct record_list *records, const struct image *image, struct backup_report report,
                    time_ms now)
{
    struct slice key = slice_str(arena_printf(records->arena, "%s" SLICE_FMT,
                                              report.is_whole ? WHOLE : PARTIAL, SLICE_ARG(report.location)));
    struct slice stored = private_state_get(image, PRIVATE_BACKUPS, key);
    struct location l = read_location(key, stored, now, records->arena);
    while (l.count > 0 && l.times[0] > now)
        drop_newest(&l);
    time_ms taken = now - report.took_ms;
    if (l.count > 0 && l.times[0] > taken) // a later run has ended first
        return;
    if (l.count > 1 && l.times[0] - l.times[1] < RHYTHM_GAP_MS_MIN)
        drop_newest(&l);
    l.id = report.id;
    l.took_ms = report.took_ms;
    l.first = l.first < taken ? l.first : taken;
    write_location(records, &l, taken);
    if (slice_is_null(stored))
        make_room(records, image);
}

void backup_log_end_schedule(struct record_list *records, const struct image *image, log_offset id,
                             time_ms now)
{
    struct locations all = read_locations(image, now, records->arena);
    for (struct location *l = all.items; l < all.items + all.count; l++) {
        if (l->id != id)
            continue;
        for (const struct location *earlier = l->before; earlier; earlier = earlier->before)
            private_state_set(records, PRIVATE_BACKUPS, earlier->key, SLICE_NULL);
        l->count = 0;
        write_location(records, l, l->times[0]);
    }
}
