// SPDX-License-Identifier: Apache-2.0
// Reads a cutoff file and the log side by side, and compares their batches byte for byte.
#include "core/server/replica_manager/replica_held.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
#include "storage/repair/log_verify.h"
#include "storage/small_file.h"

#define READ_BYTES (256U << 10)

struct comparison {
    struct partition *partition;
    struct slice read; // of the log; mem_alloc
    struct batch_iter at;
    bool has_batches; // the file
};

// ERR_AGAIN: the log cannot show that offset now. ERR_RANGE: it never will.
static int read_log(struct comparison *c, log_offset offset)
{
    struct partition *p = c->partition;
    mem_free((void *)(uintptr_t)c->read.data);
    c->read = SLICE_NULL;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int err =
        p->log && !p->deleted && plog_is_loaded(p->log) && offset < p->state.high_watermark ? 0 : ERR_AGAIN;
    struct plog_read_args args = {
        .offset = offset, .bound = p->state.high_watermark, .max_bytes = READ_BYTES, .min_one = true};
    if (err == 0)
        err = plog_read_verified(p->log, &args, &p->lock, &c->read, NULL);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    c->at = batch_iter_of(c->read);
    return err == 0 && !batch_iter_next(&c->at) ? ERR_AGAIN : err;
}

static int compare_batch(void *data, struct slice batch)
{
    struct comparison *c = data;
    log_offset offset = batch_base_offset(batch.data);
    bool is_read = c->has_batches && batch_iter_next(&c->at) && batch_base_offset(c->at.batch) == offset;
    c->has_batches = true;
    int err = is_read ? 0 : read_log(c, offset);
    return err == 0 && !slice_equal(batch, slice_of(c->at.batch, c->at.size)) ? ERR_RANGE : err;
}

// A torn write has left parts of the batches, and zeros in the place of the others.
static int compare_bytes(struct comparison *c, struct log_dir *dir, const struct aside_item *cutoff)
{
    int err = read_log(c, cutoff->offset);
    if (err != 0 || cutoff->bytes > c->read.len)
        return err != 0 ? err : ERR_RANGE;
    char *path = path_join(log_dir_path(dir), cutoff->name);
    char *bytes = NULL;
    size_t len = 0;
    err = small_file_read(log_dir_fs(dir), path, &bytes, &len, NULL);
    for (size_t i = 0; err == 0 && i < len; i++)
        if (i >= c->read.len || (bytes[i] != 0 && (uint8_t)bytes[i] != c->read.data[i]))
            err = ERR_RANGE;
    mem_free(bytes);
    mem_free(path);
    return err;
}

enum held replica_holds(struct partition *p, struct log_dir *dir, const struct aside_item *cutoff)
{
    struct comparison c = {.partition = p};
    int err = log_aside_each_batch(dir, cutoff, compare_batch, &c);
    if (err == 0 && !c.has_batches)
        err = compare_bytes(&c, dir, cutoff);
    mem_free((void *)(uintptr_t)c.read.data);
    if (err == 0)
        return HELD_WHOLE;
    return err == ERR_RANGE ? HELD_NOT : HELD_NOT_YET;
}
