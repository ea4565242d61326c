// SPDX-License-Identifier: Apache-2.0
// A ring of gets, and the place in the series at which it goes on.
#include "tools/kraft-admin/backup/read_ahead.h"

#include <sys/resource.h>

#include "core/base/mem.h"

#define BYTES_MAX (TRANSFERS * TRANSFER_BYTES) // unless one file is larger
#define GETS_MAX 256                           // at 100 ms each, half the rate that S3 grants a prefix
#define DESCRIPTORS_PER_GET 4                  // its connection, libcurl's own, and one left to the brokers

struct place {
    size_t position; // of the series in `order`; `order_count` if it is not there
    const struct series *series;
    partition_id index;
    size_t file;
};

struct slot {
    const struct series_file *file;
    struct transfer transfer;
    int err; // of the transfer, which tells it only once
};

struct read_ahead {
    struct object_store *store;
    struct series *const *order;
    size_t order_count;
    struct place next; // to get
    struct slot ring[GETS_MAX];
    size_t first, count, count_max;
    size_t bytes;          // of the files in the ring
    struct transfer spare; // only its buffer, which saves a large file the page faults of a new one
};

struct read_ahead *read_ahead_open(struct object_store *store, struct series *const *order, size_t count)
{
    struct read_ahead *r = mem_zalloc(sizeof *r);
    struct rlimit descriptors;
    r->store = store;
    r->order = order;
    r->order_count = count;
    r->count_max = GETS_MAX;
    if (getrlimit(RLIMIT_NOFILE, &descriptors) == 0 && descriptors.rlim_cur / DESCRIPTORS_PER_GET < GETS_MAX)
        r->count_max = descriptors.rlim_cur / DESCRIPTORS_PER_GET + 1;
    return r;
}

static bool is_large(size_t bytes)
{
    return bytes > TRANSFER_BYTES / 2;
}

static int outcome_of(struct slot *slot)
{
    slot->err = slot->err != 0 ? slot->err : transfer_wait(&slot->transfer, NULL);
    return slot->err;
}

static void drop_first(struct read_ahead *r)
{
    struct slot *slot = &r->ring[r->first];
    (void)outcome_of(slot);
    if (is_large(slot->file->bytes) && !r->spare.data)
        r->spare = (struct transfer){.data = slot->transfer.data, .room = slot->transfer.room};
    else
        transfer_fini(&slot->transfer);
    r->bytes -= slot->file->bytes;
    r->first = (r->first + 1) % GETS_MAX;
    r->count--;
}

void read_ahead_close(struct read_ahead *r)
{
    if (!r)
        return;
    while (r->count > 0)
        drop_first(r);
    transfer_fini(&r->spare);
    mem_free(r);
}

// Moves on to the next file, unless the place is at one. NULL: there is none.
static const struct series_file *find_next(struct read_ahead *r)
{
    struct place *at = &r->next;
    for (;;) {
        for (; at->series && at->index < at->series->partitions_count; at->index++, at->file = 0)
            if (at->file < at->series->partitions[at->index].files_count)
                return &at->series->partitions[at->index].files[at->file];
        if (at->position + 1 >= r->order_count)
            return NULL;
        *at = (struct place){.position = at->position + 1, .series = r->order[at->position + 1]};
    }
}

static void start(struct read_ahead *r, const struct series_file *file)
{
    struct slot *slot = &r->ring[(r->first + r->count++) % GETS_MAX];
    *slot = (struct slot){.file = file};
    if (is_large(file->bytes)) {
        slot->transfer = r->spare;
        r->spare = (struct transfer){0};
    } else { // a transfer would reserve the room of the largest file
        slot->transfer = (struct transfer){.data = mem_alloc(file->bytes + 1), .room = file->bytes};
    }
    r->bytes += file->bytes;
    transfer_start_get(&slot->transfer, r->store, series_file_key(r->next.series, r->next.index, file),
                       *file);
    r->next.file++;
}

static size_t position_of(const struct read_ahead *r, const struct series *s)
{
    size_t position = 0;
    while (position < r->order_count && r->order[position] != s)
        position++;
    return position;
}

static void fill(struct read_ahead *r)
{
    for (const struct series_file *next; r->count < r->count_max && (next = find_next(r));) {
        if (r->count > 0 && r->bytes + next->bytes > BYTES_MAX)
            break;
        start(r, next);
    }
}

void read_ahead_begin(struct read_ahead *r, const struct series *s)
{
    if (r->count > 0)
        return;
    r->next = (struct place){.position = position_of(r, s), .series = s};
    fill(r);
}

bool read_ahead_seek(struct read_ahead *r, const struct series *s, partition_id index,
                     const struct series_file *file)
{
    while (r->count > 0 && r->ring[r->first].file != file)
        drop_first(r);
    if (r->count == 0)
        r->next = (struct place){position_of(r, s), s, index, (size_t)(file - s->partitions[index].files)};
    fill(r);
    struct slot *present = &r->ring[r->first];
    return !transfer_is_running(&present->transfer) && outcome_of(present) == 0;
}

int read_ahead_wait(struct read_ahead *r, uint8_t **bytes, size_t *len, struct errmsg *why)
{
    struct slot *present = &r->ring[r->first];
    int err = outcome_of(present);
    *bytes = present->transfer.data;
    *len = present->transfer.len;
    return err == 0 ? 0 : err_set(why, err, "%s", present->transfer.why.text);
}
