// SPDX-License-Identifier: Apache-2.0
// A series in memory.
#include "tools/kraft-admin/backup/series.h"

#include <time.h>

#include "core/base/mem.h"
#include "core/base/time_text.h"
#include "core/record/marker.h"

struct series *series_new(const char *topic, int number)
{
    struct series *s = mem_zalloc(sizeof *s);
    s->topic = mem_strdup(topic);
    s->number = number;
    return s;
}

struct series *series_new_damaged(const char *topic, int number, int err, const char *why)
{
    struct series *s = series_new(topic, number);
    s->damage = mem_strdup(why);
    s->damage_err = err;
    s->is_stored = true;
    return s;
}

void series_free(struct series *list)
{
    for (struct series *older; list; list = older) {
        older = list->older;
        for (int32_t i = 0; i < list->partitions_count; i++) {
            mem_free(list->partitions[i].open);
            mem_free(list->partitions[i].files);
        }
        json_decref(list->configs);
        json_decref(list->defaults);
        json_decref(list->groups);
        json_decref(list->lists);
        mem_free(list->partitions);
        mem_free(list->damage);
        mem_free(list->topic);
        mem_free(list);
    }
}

void series_grow(struct series *s, int32_t partitions)
{
    if (partitions > s->partitions_count)
        s->partitions = mem_realloc(s->partitions, (size_t)partitions * sizeof *s->partitions);
    while (s->partitions_count < partitions)
        s->partitions[s->partitions_count++] = (struct series_partition){.oldest = -1};
}

void series_add_file(struct series_partition *p, struct series_file file)
{
    if ((p->files_count & (p->files_count - 1)) == 0) // the room doubles at each power of two
        p->files = mem_realloc(p->files, (2 * p->files_count + 1) * sizeof *p->files);
    p->files[p->files_count++] = file;
}

int64_t series_partition_bytes(const struct series_partition *p)
{
    int64_t bytes = 0;
    for (size_t i = 0; i < p->files_count; i++)
        bytes += p->files[i].bytes;
    return bytes;
}

bool series_is_of_transaction(const uint8_t *batch)
{
    return batch_is_transactional(batch) &&
           !(batch_is_control(batch) && batch_producer_id(batch) == MARKER_FORK_PRODUCER);
}

bool series_has_transactions(const struct series *s)
{
    for (int32_t i = 0; i < s->partitions_count; i++)
        if (s->partitions[i].transactions_end > s->partitions[i].live_start)
            return true;
    return false;
}

json_t *series_time(time_ms ms, bool with_ms)
{
    return ms > 0 ? json_string(time_text_utc(ms, with_ms ? TO_THE_MILLISECOND : TO_THE_SECOND).text)
                  : json_null();
}

json_t *series_row(const struct series *s)
{
    json_t *offsets = json_array(), *groups = json_array();
    int64_t records = 0, bytes = 0;
    for (int32_t i = 0; i < s->partitions_count; i++) {
        const struct series_partition *p = &s->partitions[i];
        records += p->records;
        bytes += p->earlier_bytes + series_partition_bytes(p);
        json_array_append_new(offsets, json_pack("{s:i, s:I, s:I}", "partition", i, "start_offset",
                                                 (json_int_t)p->start, "end_offset", (json_int_t)p->end));
    }
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it))
        json_array_append_new(groups, json_string(json_object_iter_key(it)));
    return json_pack("{s:s, s:i, s:o, s:i, s:I, s:I, s:o, s:O?, s:o}", "topic", s->topic, "series", s->number,
                     "taken", series_time(s->taken, false), "partitions", s->partitions_count, "records",
                     (json_int_t)records, "bytes", (json_int_t)bytes, "groups", groups, "configs", s->configs,
                     "offsets", offsets);
}
