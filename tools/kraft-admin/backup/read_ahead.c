// SPDX-License-Identifier: Apache-2.0
// A ring of gets, and a thread that keeps it full while the caller waits for the cluster.
//
//   first          first + arrived         first + count
//     |-- the caller's --|-- being got, the thread's --|
#include "tools/kraft-admin/backup/read_ahead.h"

#include <pthread.h>
#include <sys/resource.h>

#include "core/base/mem.h"

#define BYTES_MAX (TRANSFERS * TRANSFER_BYTES) // unless one file is larger
#define FILES_MAX 2048                         // being got, or waiting for their turn
#define GETS_MAX 512                           // at 100 ms each, just below the rate that S3 grants a prefix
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
    int err; // once it has arrived
};

struct read_ahead {
    struct object_store *store;
    struct series *const *order;
    size_t order_count;
    size_t gets_max;
    pthread_t thread;
    bool has_thread;      // or the caller takes its steps
    pthread_mutex_t lock; // guards what follows
    pthread_cond_t changed;
    enum { AHEAD_WAITING, AHEAD_READING, AHEAD_CLOSING } state;
    struct place next; // to get
    struct slot ring[FILES_MAX];
    size_t first, arrived, count;
    size_t bytes;          // of the files in the ring
    struct transfer spare; // only its buffer, which saves a large file the page faults of a new one
};

static bool is_large(size_t bytes)
{
    return bytes > TRANSFER_BYTES / 2;
}

static struct slot *slot_at(struct read_ahead *r, size_t place)
{
    return &r->ring[(r->first + place) % FILES_MAX];
}

// ---- the thread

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
    struct slot *slot = slot_at(r, r->count++);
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

// The file to get now, or NULL.
static const struct series_file *find_due(struct read_ahead *r)
{
    bool has_slot = r->state == AHEAD_READING && r->count < FILES_MAX && r->count - r->arrived < r->gets_max;
    const struct series_file *next = has_slot ? find_next(r) : NULL;
    return next && (r->count == 0 || r->bytes + next->bytes <= BYTES_MAX) ? next : NULL;
}

static void start_due(struct read_ahead *r)
{
    for (const struct series_file *due; (due = find_due(r));)
        start(r, due);
}

// Starts what is due, and then waits for the oldest get without the lock. False: none is running.
static bool step(struct read_ahead *r)
{
    start_due(r);
    if (r->arrived == r->count)
        return false;
    struct slot *oldest = slot_at(r, r->arrived);
    (void)pthread_mutex_unlock(&r->lock);
    oldest->err = transfer_wait(&oldest->transfer, NULL);
    (void)pthread_mutex_lock(&r->lock);
    r->arrived++;
    (void)pthread_cond_broadcast(&r->changed);
    return true;
}

static void *run(void *data)
{
    struct read_ahead *r = data;
    (void)pthread_mutex_lock(&r->lock);
    while (r->state != AHEAD_CLOSING)
        if (!step(r))
            (void)pthread_cond_wait(&r->changed, &r->lock);
    (void)pthread_mutex_unlock(&r->lock);
    return NULL;
}

// ---- the caller

// Returns for how many gets they suffice. The usual soft limit of 1,024 would allow only half of GETS_MAX.
static size_t claim_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return GETS_MAX;
    struct rlimit raised = {limit.rlim_max, limit.rlim_max};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0)
        limit = raised;
    size_t gets = limit.rlim_cur / DESCRIPTORS_PER_GET + 1;
    return gets < GETS_MAX ? gets : GETS_MAX;
}

struct read_ahead *read_ahead_open(struct object_store *store, struct series *const *order, size_t count)
{
    struct read_ahead *r = mem_zalloc(sizeof *r);
    r->store = store;
    r->order = order;
    r->order_count = count;
    r->gets_max = claim_descriptors();
    (void)pthread_mutex_init(&r->lock, NULL);
    (void)pthread_cond_init(&r->changed, NULL);
    r->has_thread = pthread_create(&r->thread, NULL, run, r) == 0;
    return r;
}

// The ring must have a file, or one must be due.
static struct slot *await_first(struct read_ahead *r)
{
    while (r->arrived == 0) {
        (void)pthread_cond_broadcast(&r->changed);
        if (r->has_thread)
            (void)pthread_cond_wait(&r->changed, &r->lock);
        else
            (void)step(r);
    }
    return slot_at(r, 0);
}

static void drop_first(struct read_ahead *r)
{
    struct slot *slot = await_first(r);
    if (is_large(slot->file->bytes) && !r->spare.data)
        r->spare = (struct transfer){.data = slot->transfer.data, .room = slot->transfer.room};
    else
        transfer_fini(&slot->transfer);
    r->bytes -= slot->file->bytes;
    r->first = (r->first + 1) % FILES_MAX;
    r->arrived--;
    r->count--;
}

static void unlock_and_wake(struct read_ahead *r)
{
    (void)pthread_cond_broadcast(&r->changed);
    (void)pthread_mutex_unlock(&r->lock);
}

void read_ahead_close(struct read_ahead *r)
{
    if (!r)
        return;
    (void)pthread_mutex_lock(&r->lock);
    r->state = AHEAD_CLOSING;
    unlock_and_wake(r);
    if (r->has_thread)
        (void)pthread_join(r->thread, NULL);
    for (size_t i = 0; i < r->count; i++)
        transfer_fini(&slot_at(r, i)->transfer);
    transfer_fini(&r->spare);
    (void)pthread_cond_destroy(&r->changed);
    (void)pthread_mutex_destroy(&r->lock);
    mem_free(r);
}

static void go_to(struct read_ahead *r, const struct series *s, partition_id index, size_t file)
{
    size_t position = r->order_count;
    for (size_t i = 0; position == r->order_count && i < r->order_count; i++) // it mostly lies just ahead
        if (r->order[(r->next.position + i) % r->order_count] == s)
            position = (r->next.position + i) % r->order_count;
    r->next = (struct place){position, s, index, file};
    r->state = AHEAD_READING;
}

void read_ahead_begin(struct read_ahead *r, const struct series *s)
{
    (void)pthread_mutex_lock(&r->lock);
    if (r->state == AHEAD_WAITING)
        go_to(r, s, 0, 0);
    unlock_and_wake(r);
}

bool read_ahead_seek(struct read_ahead *r, const struct series *s, partition_id index,
                     const struct series_file *file)
{
    size_t in_front = 0;
    (void)pthread_mutex_lock(&r->lock);
    while (in_front < r->count && slot_at(r, in_front)->file != file)
        in_front++;
    if (in_front == r->count)
        go_to(r, s, index, (size_t)(file - s->partitions[index].files));
    while (in_front-- > 0)
        drop_first(r);
    start_due(r); // the thread may be waiting for a slow get
    bool has_arrived = r->arrived > 0 && slot_at(r, 0)->err == 0;
    unlock_and_wake(r);
    return has_arrived;
}

int read_ahead_wait(struct read_ahead *r, uint8_t **bytes, size_t *len, struct errmsg *why)
{
    (void)pthread_mutex_lock(&r->lock);
    struct slot *present = await_first(r);
    (void)pthread_mutex_unlock(&r->lock);
    *bytes = present->transfer.data;
    *len = present->transfer.len;
    return present->err == 0 ? 0 : err_set(why, present->err, "%s", present->transfer.why.text);
}
