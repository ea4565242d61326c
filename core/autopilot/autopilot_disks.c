// SPDX-License-Identifier: Apache-2.0
// The disks of the autopilot's model. Directories on one file system are one disk, also across brokers.
#include <stdlib.h>

#include "core/autopilot/autopilot_model.h"
#include "core/base/disk_room.h"

// Machines that were cloned while they ran have the same ids, so the sizes must agree too.
static struct model_disk *find_disk(struct model *m, struct model_broker *b, const dir_load *dir)
{
    for (struct model_disk *disk = m->disks; dir->file_system && disk < m->disks + m->disks_count; disk++) {
        if (disk->file_system == (uint64_t)dir->file_system &&
            llabs(disk->capacity - dir->capacity) <= dir->capacity / 100) {
            disk->shared = disk->shared || disk->owner != b;
            return disk;
        }
    }
    struct model_disk *disk = &m->disks[m->disks_count++];
    *disk = (struct model_disk){.file_system = (uint64_t)dir->file_system, .owner = b};
    return disk;
}

void model_add_disks(struct model *m, struct model_broker *b)
{
    const struct broker_load *load = b->load;
    b->disks = arena_alloc(m->context.arena, ((size_t)load->dirs_count + 1) * sizeof(void *));
    for (int32_t i = 0; i < load->dirs_count; i++) {
        const dir_load *dir = &load->dirs[i];
        struct model_disk *disk = b->disks[i] = dir->disk < i ? b->disks[dir->disk] : find_disk(m, b, dir);
        disk->leaving += dir->releasing;
        if (dir->disk < i || load->received < disk->measured)
            continue;
        disk->measured = load->received;
        disk->capacity = dir->capacity;
        disk->used = dir->capacity - dir->free;
    }
    int32_t landing = model_roomiest_dir(m, b, INT64_MIN, AUTOPILOT_DISK_LIMIT);
    b->landing = landing < 0 ? NULL : b->disks[landing];
    for (const replica_load *r = load->replicas; r < load->replicas + load->replicas_count; r++) {
        if (r->moving_to < 0)
            continue;
        b->disks[r->dir]->leaving += r->size;
        b->disks[r->moving_to]->arriving += r->size;
    }
}

// A move within one disk needs its room only until the old copy is deleted.
void model_set_optional_mark(struct model *m)
{
    m->optional_mark = m->disks_count == 1 && m->disks->shared ? AUTOPILOT_DISK_URGENT : AUTOPILOT_DISK_LOW;
}

int64_t model_disk_room(const struct model *m, const struct model_disk *disk, int32_t mark)
{
    int32_t percent = m->d->settings.high_percent + mark;
    percent = percent < MOVE_FILL_PERCENT_MAX ? percent : MOVE_FILL_PERCENT_MAX;
    return disk->capacity * percent / 100 - disk->used - disk->arriving;
}

int64_t model_disk_excess(const struct model *m, const struct model_disk *disk, int32_t mark)
{
    int64_t excess = disk->used - disk->leaving - disk->capacity * (m->d->settings.high_percent + mark) / 100;
    return excess > 0 ? excess : 0;
}

int32_t model_disk_percent(const struct model_disk *disk)
{
    return disk->capacity > 0 ? (int32_t)(100 * disk->used / disk->capacity) : -1;
}

int32_t model_roomiest_dir(const struct model *m, const struct model_broker *b, int64_t size, int32_t mark)
{
    int32_t best = -1;
    for (int32_t dir = 0; b->disks && dir < b->load->dirs_count; dir++) {
        int64_t room = model_disk_room(m, b->disks[dir], mark);
        if (!b->load->dirs[dir].cordoned && room >= size &&
            (best < 0 || room > model_disk_room(m, b->disks[best], mark)))
            best = dir;
    }
    return best;
}
