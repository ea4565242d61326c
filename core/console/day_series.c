// SPDX-License-Identifier: Apache-2.0
// Folds a broker's history into minutes, and hands them to a console.
#include "core/console/day_series.h"

#include "core/base/mem.h"
#include "core/monitor/survey.h"

#define MINUTE_US 60000000ULL

struct day_series {
    uint16_t quiet_minutes; // since its last figure above zero
    bool is_part;
    struct day_track tracks[]; // for each figure
};

static void free_series(enum series_kind kind, struct day_series *s)
{
    for (unsigned i = 0; i < series_kinds[kind].figures; i++)
        day_track_fini(&s->tracks[i]);
    mem_free(s);
}

// False: some found no room.
static bool add_new_series(struct day *d, const struct history *h, enum series_kind kind)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&h->series[kind], &at));) {
        if (hmap_get_uuid(&d->series[kind], slot->key.uuid))
            continue;
        if (hmap_count(&d->series[kind]) >= HISTORY_SERIES_MAX)
            return false;
        (void)hmap_put_uuid(
            &d->series[kind], slot->key.uuid,
            mem_zalloc(sizeof(struct day_series) + series_kinds[kind].figures * sizeof(struct day_track)));
    }
    return true;
}

static void fold_kind(struct day *d, const struct history *h, enum series_kind kind, uint64_t end)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->series[kind], &at));) {
        struct day_series *s = slot->value;
        struct series_fold minute = history_fold(h, kind, slot->key.uuid, d->first_slot, end);
        s->is_part |= minute.is_part;
        s->quiet_minutes++;
        for (unsigned i = 0; i < series_kinds[kind].figures; i++) {
            day_track_add(&s->tracks[i], minute.figures[i]);
            if (minute.figures[i] > 0)
                s->quiet_minutes = 0;
        }
        if (s->quiet_minutes >= DAY_MINUTES)
            free_series(kind, hmap_remove_uuid(&d->series[kind], slot->key.uuid));
    }
}

static int64_t kinds_cut(const struct day *d, const struct history *h)
{
    int64_t cut = 0;
    for (enum series_kind kind = 0; kind < DAY_KINDS; kind++)
        cut |= (int64_t)(h->full_until[kind] > d->first_slot) << kind;
    return cut;
}

// The newest slot may still change, so it is left to the next minute.
static void close_minute(struct day *d, const struct history *h)
{
    uint64_t end = h->count - 1;
    int64_t cut = kinds_cut(d, h);
    for (enum series_kind kind = 0; kind < DAY_KINDS; kind++) {
        cut |= (int64_t)!add_new_series(d, h, kind) << kind;
        fold_kind(d, h, kind, end);
    }
    day_track_add(&d->coverage, end > d->first_slot ? cut : UNKNOWN);
    d->first_slot = end;
}

void day_record(struct day *d, const struct history *h, mono_us now)
{
    if (h->count == 0)
        return;
    if (d->began == 0)
        d->began = now;
    uint64_t minutes = (now - d->began) / MINUTE_US; // several if the process was held up
    d->began += minutes * MINUTE_US;
    for (uint64_t i = 0; i < minutes && i <= DAY_MINUTES; i++)
        close_minute(d, h);
}

void day_export(const struct day *d, const struct history *h, const stats_request *in, struct arena *arena,
                stats_response *out)
{
    static const struct day_track empty;
    int32_t count = in->days_count < DAYS_ASKED_MAX ? in->days_count : DAYS_ASKED_MAX;
    if (count <= 0 || h->count == 0)
        return;
    out->day_coverage = day_track_export(&d->coverage, kinds_cut(d, h), arena, &out->day_coverage_count);
    out->day_tracks = arena_zalloc(arena, (size_t)count * FIGURES_MAX * sizeof *out->day_tracks);
    for (int32_t day = 0; day < count; day++) {
        enum series_kind kind = (uint8_t)in->days[day].kind;
        struct uuid key = in->days[day].key;
        if (kind >= DAY_KINDS)
            continue;
        if (kind == OF_BROKER && uuid_equal(key, UUID_ZERO))
            key = series_key_of_broker(h->of);
        const struct day_series *s = hmap_get_uuid(&d->series[kind], key);
        if (!s && !hmap_get_uuid(&h->series[kind], key))
            continue;
        struct series_fold open = history_fold(h, kind, key, d->first_slot, h->count);
        for (unsigned i = 0; i < series_kinds[kind].figures; i++) {
            struct kp_describe_broker_stats_response_day_track *t = &out->day_tracks[out->day_tracks_count++];
            t->day = day;
            t->figure = (int8_t)i;
            t->is_part = i < series_kinds[kind].rates || open.is_part || (s && s->is_part);
            t->words = day_track_export(s ? &s->tracks[i] : &empty, open.figures[i], arena, &t->words_count);
        }
    }
}

void day_init(struct day *d)
{
    memset(d, 0, sizeof *d);
    for (enum series_kind kind = 0; kind < DAY_KINDS; kind++)
        hmap_init_for_peers(&d->series[kind], HMAP_UUID);
}

void day_fini(struct day *d)
{
    for (enum series_kind kind = 0; kind < DAY_KINDS; kind++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&d->series[kind], &at));)
            free_series(kind, slot->value);
        hmap_fini(&d->series[kind]);
    }
    day_track_fini(&d->coverage);
}
