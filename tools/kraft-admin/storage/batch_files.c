// SPDX-License-Identifier: Apache-2.0
// Maps files of record batches, steps over damage in them, and indexes their transaction markers.
#include "tools/kraft-admin/storage/batch_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/record/builder.h"
#include "tools/cli/named_file.h"

#define OFFSET_MAX (INT64_MAX - 2 * (int64_t)INT32_MAX) // a batch that starts here cannot overflow

struct found_marker {
    int64_t producer_id; // whose
    log_offset offset;   // of the marker
    int64_t breaks;      // of the cursor there
    bool commit;         // or abort
};

int batch_files_add(struct batch_files *f, int fd, const char *path, struct errmsg *msg)
{
    struct stat info;
    int err = 0;
    f->files = mem_realloc(f->files, ((size_t)f->files_count + 1) * sizeof *f->files);
    struct slice *out = &f->files[f->files_count++];
    *out = SLICE_NULL;
    if (fd < 0 || fstat(fd, &info) != 0) {
        err = err_set(msg, ERR_IO, "%s: %s", path, strerror(errno));
    } else if (!S_ISREG(info.st_mode)) {
        err = err_set(msg, ERR_IO, "%s is not a file", path);
    } else if (info.st_size > 0) {
        void *data = mmap(NULL, (size_t)info.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        if (data == MAP_FAILED)
            err = err_set(msg, ERR_IO, "%s: %s", path, strerror(errno));
        else
            *out = slice_of(data, (size_t)info.st_size);
    }
    if (fd >= 0)
        close(fd);
    return err;
}

static bool begins_with_batch(struct slice bytes, size_t *size)
{
    return batch_parse(bytes, size, NULL) == 0 && batch_base_offset(bytes.data) >= 0 &&
           batch_base_offset(bytes.data) <= OFFSET_MAX && batch_check_crc(bytes.data, NULL) == 0;
}

bool batch_files_next(const struct batch_files *f, struct batch_cursor *at)
{
    int64_t skipped = at->skipped;
    for (; at->file < f->files_count; at->file++, at->pos = 0) {
        for (struct slice file = f->files[at->file]; at->pos < file.len; at->pos++, at->skipped++) {
            const uint8_t *batch = file.data + at->pos;
            size_t size;
            if (!begins_with_batch(slice_of(batch, file.len - at->pos), &size))
                continue;
            bool file_missing =
                at->pos == 0 && at->batch && batch_base_offset(batch) != batch_next_offset(at->batch);
            at->breaks += file_missing || at->skipped > skipped;
            at->batch = batch;
            at->pos += size;
            return true;
        }
    }
    return false;
}

static void note_marker(struct batch_files *f, const struct batch_cursor *at, size_t *room)
{
    struct record_iter it;
    struct record r;
    record_iter_init(&it, at->batch, NULL, NULL);
    enum control_type type = record_iter_next(&it, &r, NULL) == 0 ? control_type_of(r.key) : CONTROL_UNKNOWN;
    record_iter_fini(&it);
    if (type != CONTROL_COMMIT && type != CONTROL_ABORT)
        return;
    if (f->ends_count == *room) {
        *room = 2 * *room + 16;
        f->ends = mem_realloc(f->ends, *room * sizeof *f->ends);
    }
    f->ends[f->ends_count++] = (struct found_marker){
        batch_producer_id(at->batch), batch_base_offset(at->batch), at->breaks, type == CONTROL_COMMIT};
}

static int compare_markers(const void *a, const void *b)
{
    const struct found_marker *x = a, *y = b;
    if (x->producer_id != y->producer_id)
        return x->producer_id < y->producer_id ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

// A cut that was interrupted and made again leaves the same batches twice. Empties the shorter file.
static void drop_repetition(struct slice *first, struct slice *second)
{
    struct slice *shorter = first->len <= second->len ? first : second;
    if (shorter->len == 0 || memcmp(first->data, second->data, shorter->len) != 0)
        return;
    munmap((void *)(uintptr_t)shorter->data, shorter->len);
    *second = shorter == first ? *second : *first;
    *first = SLICE_NULL;
}

int batch_files_index(struct batch_files *f, char *const *paths, struct errmsg *msg)
{
    for (int i = 1; i < f->files_count; i++)
        if (strcmp(paths[i - 1], paths[i]) != 0)
            drop_repetition(&f->files[i - 1], &f->files[i]);
    struct batch_cursor at = {0};
    size_t room = 0;
    for (log_offset next = 0; batch_files_next(f, &at); next = batch_next_offset(at.batch)) {
        if (batch_base_offset(at.batch) < next)
            return err_set(msg, ERR_INVALID,
                           "%s goes back to offset %lld: name the files of one truncation, in offset order",
                           paths[at.file], (long long)batch_base_offset(at.batch));
        if (batch_is_control(at.batch))
            note_marker(f, &at, &room);
    }
    f->damaged_bytes = at.skipped;
    if (f->ends_count > 0)
        qsort(f->ends, f->ends_count, sizeof *f->ends, compare_markers);
    return 0;
}

int batch_files_open(struct batch_files *f, char *const *paths, int count, struct errmsg *msg)
{
    int err = 0;
    *f = (struct batch_files){0};
    for (int i = 0; err == 0 && i < count; i++)
        err = batch_files_add(f, named_file_open(paths[i], O_NONBLOCK), paths[i], msg);
    return err ? err : batch_files_index(f, paths, msg);
}

void batch_files_close(struct batch_files *f)
{
    for (int i = 0; i < f->files_count; i++)
        if (f->files[i].len > 0)
            munmap((void *)(uintptr_t)f->files[i].data, f->files[i].len);
    mem_free(f->files);
    mem_free(f->ends);
    *f = (struct batch_files){0};
}

// The producer's next marker ends the transaction, unless an earlier one may be missing in between.
static const struct found_marker *find_marker(const struct batch_files *f, const struct batch_cursor *at)
{
    struct found_marker key = {.producer_id = batch_producer_id(at->batch),
                               .offset = batch_base_offset(at->batch)};
    size_t low = 0, high = f->ends_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_markers(&f->ends[middle], &key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == f->ends_count || f->ends[low].producer_id != key.producer_id ||
        f->ends[low].breaks != at->breaks)
        return NULL;
    return &f->ends[low];
}

enum batch_outcome batch_files_outcome(const struct batch_files *f, const struct batch_cursor *at)
{
    if (!batch_is_transactional(at->batch))
        return BATCH_VISIBLE;
    const struct found_marker *end = find_marker(f, at);
    if (!end)
        return BATCH_UNDECIDED;
    return end->commit ? BATCH_VISIBLE : BATCH_ABORTED;
}

log_offset batch_files_decided_at(const struct batch_files *f, const struct batch_cursor *at)
{
    const struct found_marker *end = batch_is_transactional(at->batch) ? find_marker(f, at) : NULL;
    return end ? end->offset : -1;
}
