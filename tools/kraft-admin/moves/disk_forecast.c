// SPDX-License-Identifier: Apache-2.0
// Adds a plan's copies to the sizes that the brokers have told, and subtracts the replicas that leave.
#include "tools/kraft-admin/moves/disk_forecast.h"

#include "core/base/disk_room.h"
#include "core/protocol/kraft_tags.h"

typedef struct kp_describe_log_dirs_response_describe_log_dirs_result log_dir;

// A replica on one of the disks. A walk starts zeroed.
struct replica_walk {
    int32_t dir, topic, next;
    struct forecast_disk *disk;
    const struct inventory_partition *partition;
    int64_t size;
};

static bool next_replica(const struct disk_forecast *f, struct replica_walk *w)
{
    for (; w->dir < f->broker->dirs.results_count; w->dir++, w->topic = 0) {
        const log_dir *dir = &f->broker->dirs.results[w->dir];
        for (w->disk = f->of_dir[w->dir]; w->disk && w->topic < dir->topics_count; w->topic++, w->next = 0) {
            while (w->next < dir->topics[w->topic].partitions_count) {
                const struct kp_describe_log_dirs_response_describe_log_dirs_partition *p =
                    &dir->topics[w->topic].partitions[w->next++];
                w->partition =
                    inventory_partition(f->inventory, dir->topics[w->topic].name, p->partition_index);
                w->size = p->partition_size;
                if (w->partition && !p->is_future_key)
                    return true;
            }
        }
    }
    return false;
}

static void add_dir(struct disk_forecast *f, int32_t index)
{
    const log_dir *dir = &f->broker->dirs.results[index];
    if (dir->usable_bytes < 0 || dir->total_bytes <= 0)
        return;
    int64_t journal = kp_tag_get_journal_bytes(&dir->unknown_tags).due;
    int64_t first = kp_tag_get_same_file_system(&dir->unknown_tags);
    struct forecast_disk *disk = first >= 0 && first < index ? f->of_dir[first] : NULL;
    if (!disk) {
        disk = &f->disks[f->count++];
        *disk = (struct forecast_disk){.path = dir->log_dir,
                                       .fill_percent = kp_tag_get_fill_percent(&dir->unknown_tags),
                                       .capacity = dir->total_bytes};
        int64_t usable = inventory_dir_room(dir);
        disk->used = disk->used_after = dir->total_bytes - usable - journal;
        disk->room = disk_room_for_moves(disk->capacity, usable, disk->fill_percent);
    } else {
        disk->room -= journal;
    }
    disk->journals += journal;
    disk->takes_replicas |= !dir->is_cordoned;
    f->of_dir[index] = disk;
}

static void charge(struct forecast_disk *disk, int64_t size)
{
    disk->room -= size;
    disk->used_after += size + disk->journals;
    disk->journals = 0;
}

void disk_forecast_init(struct disk_forecast *f, const struct inventory *inv,
                        const struct inventory_broker *b, struct arena *arena)
{
    size_t dirs = (size_t)b->dirs.results_count + 1;
    *f = (struct disk_forecast){.inventory = inv,
                                .broker = b,
                                .disks = arena_alloc(arena, dirs * sizeof *f->disks),
                                .of_dir = arena_zalloc(arena, dirs * sizeof(void *))};
    for (int32_t i = 0; i < b->dirs.results_count; i++)
        add_dir(f, i);
    for (struct replica_walk w = {0}; next_replica(f, &w);)
        if (broker_list_has(BROKER_LIST(w.partition->info, adding), b->info.broker_id) &&
            !broker_list_has(BROKER_LIST(w.partition->info, removing), b->info.broker_id))
            charge(w.disk, w.partition->size - w.size);
}

void disk_forecast_add(struct disk_forecast *f, int64_t size)
{
    struct forecast_disk *best = NULL;
    for (struct forecast_disk *disk = f->disks; disk < f->disks + f->count; disk++)
        if (disk->takes_replicas && (!best || disk->room > best->room))
            best = disk;
    if (best)
        charge(best, size);
    if (!best || size == 0 || best->room >= 0)
        f->placed += size;
    else
        f->is_overfull = true;
}

void disk_forecast_release(struct disk_forecast *f, const struct broker_list *targets)
{
    for (struct replica_walk w = {0}; next_replica(f, &w);)
        if (!broker_list_has(targets[w.partition - f->inventory->partitions], f->broker->info.broker_id))
            w.disk->used_after -= w.size < w.disk->used_after ? w.size : w.disk->used_after;
}

json_t *disk_forecast_json(const struct disk_forecast *f)
{
    json_t *rows = json_array();
    for (const struct forecast_disk *disk = f->disks; disk < f->disks + f->count; disk++)
        json_array_append_new(rows, json_pack("{s:o, s:I, s:I, s:I}", "directory", admin_text(disk->path),
                                              "total_bytes", (json_int_t)disk->capacity, "used_bytes",
                                              (json_int_t)disk->used, "used_bytes_after",
                                              (json_int_t)disk->used_after));
    return rows;
}

const char *disk_forecast_text(const struct disk_forecast *f, struct arena *arena)
{
    const char *text = f->count > 0 ? "" : "-";
    for (const struct forecast_disk *disk = f->disks; disk < f->disks + f->count; disk++)
        text = arena_printf(arena, "%s%s%.0f %% -> %.0f %%", text, *text ? ", " : "",
                            100 * (double)disk->used / (double)disk->capacity,
                            100 * (double)disk->used_after / (double)disk->capacity);
    return text;
}
