// SPDX-License-Identifier: Apache-2.0
// Shortens and extends a partition's list of files.
#include "core/base/mem.h"
#include "tools/kraft-admin/backup/series.h"

// The start of a compacted log never rises, so only a new copy gets rid of replaced records. One is made each
// time the files have doubled, which at most triples what is uploaded.
#define COMPACTED_RUNS_MIN 48
// A slow log that keeps its records gets a small file from every run, and a restore reads them all.
#define SMALL_FILES_MAX 1024
#define SMALL_FILE_BYTES (64 << 10)

static void count_listed(struct series_partition *p)
{
    int64_t records = 0;
    for (size_t i = 0; i < p->files_count; i++)
        records += p->files[i].records;
    p->records = records < p->records ? records : p->records;
    p->earlier_bytes = 0;
}

static void empty_at(struct series_partition *p, log_offset offset)
{
    p->start = p->end = p->next = offset;
    p->files_count = p->open_count = 0;
    p->oldest = -1;
    p->transactions_end = 0;
}

void series_trim(struct series_partition *p)
{
    size_t count = 0;
    while (count + 1 < p->files_count && p->files[count].end <= p->live_start)
        p->earlier_bytes += p->files[count++].bytes;
    p->files_count -= count;
    if (count > 0)
        memmove(p->files, p->files + count, p->files_count * sizeof *p->files);
}

static bool is_wasteful(const struct series_partition *p, bool compacted)
{
    int64_t bytes = series_partition_bytes(p), first_copy = 0, later_runs = 0;
    for (size_t i = 0; i < p->files_count; i++) {
        later_runs += i > 0 && p->files[i].run != p->files[i - 1].run;
        first_copy += later_runs == 0 ? p->files[i].bytes : 0;
    }
    return (compacted && later_runs >= COMPACTED_RUNS_MIN && bytes > 2 * first_copy) ||
           (p->files_count > SMALL_FILES_MAX && bytes < (int64_t)p->files_count * SMALL_FILE_BYTES);
}

void series_shed(struct series_partition *p, bool compacted)
{
    if (p->end <= p->live_start || is_wasteful(p, compacted))
        empty_at(p, p->live_start);
    count_listed(p);
}

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

// From here on, the files have all that the log had.
static log_offset listed_start(const struct series_partition *p)
{
    return p->files_count > 0 ? higher(p->start, lower(p->files[0].base, p->live_start)) : p->end;
}

static void prepend_files(struct series_partition *p, const struct series_partition *older, size_t count)
{
    p->start = lower(p->start, older->start);
    p->live_start = lower(p->live_start, older->live_start);
    p->oldest =
        p->oldest < 0 || (older->oldest >= 0 && older->oldest < p->oldest) ? older->oldest : p->oldest;
    if (count == 0)
        return;
    p->files =
        mem_realloc(p->files, 2 * (count + p->files_count) * sizeof *p->files); // as series_add_file expects
    memmove(p->files + count, p->files, p->files_count * sizeof *p->files);
    memcpy(p->files, older->files, count * sizeof *p->files);
    p->files_count += count;
    for (size_t i = count; i-- > 0;) {
        if (p->earlier_bytes >= p->files[i].bytes)
            p->earlier_bytes -= p->files[i].bytes;
        else
            p->records += p->files[i].records;
    }
}

// A gap may hide the end of a transaction or a tombstone, and a file cannot be split.
static bool join(struct series_partition *p, struct series_partition *older, bool compacted)
{
    if (p->files_count == 0) {
        struct series_partition empty = *p;
        *p = *older;
        p->unjoined_start = empty.unjoined_start;
        p->unjoined_end = empty.unjoined_end;
        *older = empty;
        return true;
    }
    size_t count = 0;
    log_offset base = p->files[0].base;
    while (count < older->files_count && older->files[count].end <= base)
        count++;
    bool meets = count < older->files_count ? older->files[count].base == base : older->end == base;
    if (!meets && (count < older->files_count || older->open_count > 0 || compacted))
        return false;
    prepend_files(p, older, count);
    if (meets && p->unjoined_end <= base)
        p->unjoined_end = lower(p->unjoined_end, listed_start(p));
    return true;
}

static void note_unjoined(struct series_partition *p, log_offset start, log_offset end)
{
    if (start >= end)
        return;
    p->unjoined_start = p->unjoined_start < p->unjoined_end ? lower(p->unjoined_start, start) : start;
    p->unjoined_end = higher(p->unjoined_end, end);
}

// 0.5.0 goes on from its own manifest, so it may have missed records that snapshots have taken since.
static void note_gaps(struct series_partition *p, const struct series_partition *older)
{
    for (size_t i = 0; i < p->files_count; i++) {
        log_offset start = p->files[i].end, end = i + 1 < p->files_count ? p->files[i + 1].base : p->next;
        for (size_t k = 0; start < end && k < older->files_count; k++)
            note_unjoined(p, higher(start, older->files[k].base), lower(end, older->files[k].end));
    }
}

void series_extend_back(struct series *s, struct series *older, bool compacted)
{
    for (int32_t i = 0; i < s->partitions_count && i < older->partitions_count; i++) {
        struct series_partition *p = &s->partitions[i], *o = &older->partitions[i];
        if (s->snapshot == 0 && !compacted)
            note_gaps(p, o);
        if (o->files_count > 0 && listed_start(o) < listed_start(p) &&
            !(uuid_equal(s->id, older->id) && join(p, o, compacted)))
            note_unjoined(p, listed_start(o), lower(o->end, listed_start(p)));
    }
}

void series_count_listed(struct series *s)
{
    for (int32_t i = 0; i < s->partitions_count; i++)
        count_listed(&s->partitions[i]);
}

// A manifest limits a group's offset to the end of its records, and an emptied log may have started beyond
// that.
static void raise_positions(const struct series *s, json_t *rows)
{
    json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        const struct series_partition *p =
            &s->partitions[json_integer_value(json_object_get(row, "partition"))];
        if (p->live_start > p->end && json_integer_value(json_object_get(row, "offset")) == p->end)
            json_object_set_new(row, "offset", json_integer(p->live_start));
    }
}

void series_narrow(struct series *s)
{
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it))
        raise_positions(s, json_object_iter_value(it));
    for (int32_t i = 0; i < s->partitions_count; i++) {
        struct series_partition *p = &s->partitions[i];
        series_trim(p);
        p->start = p->live_start > p->start ? p->live_start : p->start;
        if (p->start >= p->end)
            empty_at(p, p->start);
        else if (p->files[0].records > p->files[0].end - p->start)
            p->files[0].records = p->files[0].end - p->start;
        count_listed(p);
    }
}
