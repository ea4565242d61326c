// SPDX-License-Identifier: Apache-2.0
// Collects and sorts the base offsets of the .log files.
#include "storage/log/segment_list.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "storage/layout.h"

static int list_cb(void *data, const char *name, bool is_dir)
{
    struct segment_list *l = data;
    struct layout_name file = layout_parse(name);
    if (is_dir || file.kind == LAYOUT_OTHER)
        return 0;
    l->unfinished |= file.state == LAYOUT_CLEANED || file.state == LAYOUT_SWAP;
    if (file.kind != LAYOUT_LOG || file.state != LAYOUT_PLAIN)
        return 0;
    if (l->count == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 16;
        l->bases = mem_realloc(l->bases, l->cap * sizeof *l->bases);
    }
    l->bases[l->count++] = file.offset;
    return 0;
}

static int compare_offsets(const void *a, const void *b)
{
    log_offset x = *(const log_offset *)a, y = *(const log_offset *)b;
    return (x > y) - (x < y);
}

int segment_list_read(struct vfs *fs, const char *dir, struct segment_list *out)
{
    *out = (struct segment_list){0};
    int rc = fs->ops->list(fs, dir, list_cb, out);
    if (out->count > 0)
        qsort(out->bases, out->count, sizeof *out->bases, compare_offsets);
    return rc;
}

void segment_list_fini(struct segment_list *l)
{
    mem_free(l->bases);
}
