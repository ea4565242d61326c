// SPDX-License-Identifier: Apache-2.0
// Keeps the room of each disk between two load reports.
#include "core/controller/moves/move_room.h"

#include <stdlib.h>

#include "core/base/broker_list.h"
#include "core/base/disk_room.h"
#include "core/base/unit_text.h"
#include "core/controller/moves/reassignment.h"

#define FETCH_BYTES (1 << 20)        // a copy stops at most this far from the limit
#define ROOM_UNKNOWN (INT64_MAX / 2) // of a file system that tells no size

static int64_t *room_of(struct broker_load *load, int32_t dir)
{
    return &load->rooms[load->dirs[dir].disk];
}

// -1 if no directory takes replicas, or there is no report.
static int32_t roomiest_dir(struct broker_load *load)
{
    int32_t best = -1;
    for (int32_t dir = 0; load && dir < load->dirs_count; dir++)
        if (!load->dirs[dir].cordoned && (best < 0 || *room_of(load, dir) > *room_of(load, best)))
            best = dir;
    return best;
}

static struct broker_load *load_of(const struct controller *c, broker_id id)
{
    return broker_load_of(c->sessions, image_broker(c->image, id));
}

int64_t move_room_size(const struct controller *c, struct uuid topic, partition_id index)
{
    const struct image_partition *p = image_partition(c->image, topic, index);
    int64_t size = 0;
    for (int32_t i = 0; p && i < p->isr_count; i++) {
        const replica_load *r = broker_load_replica(load_of(c, partition_isr(p)[i]), topic, index);
        size = r && r->size > size ? r->size : size;
    }
    return size;
}

struct copy {
    const replica_load *report; // NULL: the broker has not begun it
    int64_t size;
    size_t place; // in the image
};

static int larger_first(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    return x->size != y->size ? (x->size < y->size) - (x->size > y->size)
                              : (x->place > y->place) - (x->place < y->place);
}

// The copy or its disk may have grown since it began. Returns the directory to change to; -1 if it stays.
static int32_t charge_begun(struct broker_load *load, const replica_load *r, int64_t size)
{
    int64_t *own = room_of(load, r->moving_to >= 0 ? r->moving_to : r->dir);
    int64_t rest = size > r->size ? size - r->size : 0;
    int32_t other = roomiest_dir(load);
    if (r->moving_to >= 0 || rest == 0 || rest <= *own || other < 0 || *room_of(load, other) < size) {
        *own -= rest;
        return -1;
    }
    *room_of(load, other) -= size;
    return other;
}

static void charge_running(struct controller *c, broker_id id, struct broker_load *load,
                           struct kp_report_load_response *out)
{
    struct copy *copies =
        arena_alloc(c->arena, ((size_t)image_reassigning_count(c->image) + 1) * sizeof *copies);
    size_t count = 0;
    for (struct image_walk w = {0}; image_walk_reassigning(c->image, &w);) {
        if (!reassignment__copies_to(w.partition, id))
            continue;
        copies[count] = (struct copy){broker_load_replica(load, topic_id(w.topic), w.index),
                                      move_room_size(c, topic_id(w.topic), w.index), count};
        count++;
    }
    qsort(copies, count, sizeof *copies, larger_first);
    out->transfers = arena_alloc(c->arena, (count + 1) * sizeof *out->transfers);
    for (const struct copy *copy = copies; copy < copies + count; copy++) {
        const replica_load *r = copy->report;
        int32_t to = r ? charge_begun(load, r, copy->size) : -1;
        if (!r)
            (void)move_room_charge(c, id, copy->size);
        else if (to >= 0)
            out->transfers[out->transfers_count++] = (struct kp_report_load_response_transfer){
                .topic_id = r->topic_id, .partition_index = r->partition_index, .dir = load->dirs[to].id};
    }
}

void move_room_open(struct controller *c, broker_id id, struct broker_load *load, int32_t fill_percent,
                    struct kp_report_load_response *out)
{
    out->fill_percent = load->fill_percent =
        fill_percent < MOVE_FILL_PERCENT_MAX ? fill_percent : MOVE_FILL_PERCENT_MAX;
    for (int32_t i = 0; i < load->dirs_count; i++) {
        const dir_load *d = &load->dirs[i];
        load->rooms[i] =
            d->capacity > 0 ? disk_room_for_moves(d->capacity, d->free, load->fill_percent) : ROOM_UNKNOWN;
    }
    for (const replica_load *r = load->replicas; r < load->replicas + load->replicas_count; r++)
        if (r->moving_to >= 0)
            *room_of(load, r->moving_to) -= r->size;
    charge_running(c, id, load, out);
}

static const char *no_room_for(struct controller *c, const struct broker_load *load, int64_t size)
{
    return arena_printf(c->arena, "has no room for %s: moves fill a disk to %d %%", units_bytes(size).text,
                        load->fill_percent);
}

const char *move_room_obstacle(struct controller *c, broker_id id, int64_t size)
{
    struct broker_load *load = load_of(c, id);
    int32_t dir = roomiest_dir(load);
    if (dir < 0 || size == 0 || size <= *room_of(load, dir))
        return NULL;
    return no_room_for(c, load, size);
}

const char *move_room_stoppage(struct controller *c, broker_id id, struct uuid topic, partition_id index)
{
    const struct broker_load *load = load_of(c, id);
    const replica_load *r = broker_load_replica(load, topic, index);
    if (!r || r->moving_to >= 0)
        return NULL;
    const dir_load *d = &load->dirs[r->dir];
    int64_t rest = move_room_size(c, topic, index) - r->size,
            room = disk_room_for_moves(d->capacity, d->free, load->fill_percent);
    return d->capacity > 0 && rest > 0 && rest > room && room < FETCH_BYTES ? no_room_for(c, load, rest)
                                                                            : NULL;
}

struct uuid move_room_directory(const struct controller *c, broker_id id, int64_t size)
{
    struct broker_load *load = load_of(c, id);
    int32_t dir = roomiest_dir(load);
    bool has_choice = false;
    for (int32_t i = 0; dir >= 0 && i < load->dirs_count; i++)
        has_choice |= load->dirs[i].disk != load->dirs[dir].disk;
    if (!has_choice || size == 0 || !image_broker_dir_online(image_broker(c->image, id), load->dirs[dir].id))
        return UUID_ZERO;
    return load->dirs[dir].id;
}

int64_t *move_room_charge(struct controller *c, broker_id id, int64_t size)
{
    struct broker_load *load = load_of(c, id);
    int32_t dir = roomiest_dir(load);
    if (dir < 0)
        return NULL;
    *room_of(load, dir) -= size;
    return room_of(load, dir);
}
