// SPDX-License-Identifier: Apache-2.0
// The brokers' room, the topics' claims, and the two ways in which they may not fit.
#include "tools/kraft-admin/backup/restore_room.h"

#include <stdlib.h>

#include "core/base/disk_room.h"
#include "core/base/mem.h"
#include "core/config/tier_config.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/text/units.h"

#define DISK_BYTES_MAX ((int64_t)1 << 50) // bounds a broker's figures, so that their sums cannot overflow
#define AS_TOTAL (-2)                     // of a local retention

typedef struct kp_describe_log_dirs_response_describe_log_dirs_result log_dir;

// A file system, on which one or more of a broker's log directories lie.
struct disk {
    int32_t broker;     // an index below `brokers_count`
    int64_t size, free; // both 0 if it takes no replicas
    json_t *held;       // the bytes of each topic that it has
    int64_t yielded;    // the sum of those that count as room
};

struct claim {
    const char *topic; // NULL: none
    int64_t bytes;     // of one replica of all partitions
    int64_t largest;   // of one partition
    int32_t factor;    // at most `brokers_count`
};

// The claims with one factor.
struct demand {
    int64_t bytes;
    struct claim tallest; // has the largest partition
};

// A restore without a snapshot checks after each topic, so a check must not cost all claims.
struct restore_room {
    struct admin *a;
    struct disk *disks;
    size_t disks_count;
    int32_t brokers_count;  // that run; 0 if the room is not known
    struct demand *demands; // by factor, from 0 to `brokers_count`
    struct claim most;      // takes the most room
    struct {
        struct claim claim, most;
        struct demand demand;
    } last;           // claim, and what it has replaced
    json_t *yielding; // as keys, the topics whose present bytes count as room
};

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t bounded(int64_t bytes)
{
    return bytes < 0 ? 0 : lower(bytes, DISK_BYTES_MAX);
}

// ---- the disks

static void add_held(struct arena *arena, struct disk *disk, const log_dir *dir)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        const char *name = arena_printf(arena, SLICE_FMT, SLICE_ARG(dir->topics[i].name));
        int64_t bytes = json_integer_value(json_object_get(disk->held, name));
        for (int32_t k = 0; k < dir->topics[i].partitions_count; k++)
            bytes = bounded(bytes + bounded(dir->topics[i].partitions[k].partition_size));
        json_object_set_new_nocheck(disk->held, name, json_integer(bytes));
    }
}

static void take_space(struct disk *disk, const log_dir *dir)
{
    disk->size = bounded(dir->total_bytes);
    disk->free = bounded(inventory_dir_room(dir));
}

// False: a directory does not know its space.
static bool add_broker(struct restore_room *room, const struct inventory_broker *b)
{
    int32_t count = b->dirs.results_count, broker = room->brokers_count++;
    room->disks = mem_realloc(room->disks, (room->disks_count + (size_t)count + 1) * sizeof *room->disks);
    struct disk *own = room->disks + room->disks_count;
    for (int32_t i = 0; i < count; i++)
        room->disks[room->disks_count++] = (struct disk){.broker = broker, .held = json_object()};
    for (int32_t i = 0; i < count; i++) {
        const log_dir *dir = &b->dirs.results[i];
        int64_t first = kp_tag_get_same_file_system(&dir->unknown_tags);
        struct disk *disk = &own[first >= 0 && first < i ? first : i];
        if (dir->error_code != KE_NONE)
            continue;
        if (dir->usable_bytes < 0)
            return false;
        add_held(&room->a->arena, disk, dir);
        if (b->info.accepts_replicas && !dir->is_cordoned)
            take_space(disk, dir);
    }
    return count > 0;
}

struct restore_room *restore_room_measure(struct admin *a)
{
    struct restore_room *room = mem_zalloc(sizeof *room);
    struct inventory inventory;
    room->a = a;
    room->yielding = json_object();
    if (admin_report(a, inventory_read_overview(a, ADMIN_NEEDED, &inventory)) != ADMIN_OK) {
        (void)admin_refused(a, "warning: whether the backup fits on the disks is not checked");
        return room;
    }
    inventory_measure(a, ADMIN_NEEDED, &inventory);
    for (int32_t i = 0; i < inventory.brokers_count; i++) {
        const struct inventory_broker *b = &inventory.brokers[i];
        if (b->info.fenced || add_broker(room, b))
            continue;
        (void)admin_refused(a,
                            "warning: broker %d does not tell its free space, so whether the backup fits on "
                            "the disks is not checked",
                            b->info.broker_id);
        room->brokers_count = 0;
        break;
    }
    return room;
}

int32_t restore_room_brokers(const struct restore_room *room)
{
    return room ? room->brokers_count : 0;
}

void restore_room_free(struct restore_room *room)
{
    if (!room)
        return;
    for (size_t i = 0; i < room->disks_count; i++)
        json_decref(room->disks[i].held);
    json_decref(room->yielding);
    mem_free(room->disks);
    mem_free(room->demands);
    mem_free(room);
}

// ---- the claims

static bool uploads(const json_t *configs)
{
    return live_topic_has_flag(configs, TIER_ENABLE_KEY) &&
           !live_topic_has_flag(configs, "remote.log.copy.disable");
}

static int64_t local_limit(const json_t *configs, const char *local_key, const char *total_key)
{
    int64_t limit = json_object_get(configs, local_key) ? live_topic_limit(configs, local_key) : AS_TOTAL;
    return limit == AS_TOTAL ? live_topic_limit(configs, total_key) : limit;
}

// Batches below the start are not sent, and the first file may consist mostly of those.
static int64_t sent_bytes(const struct series_partition *p)
{
    const struct series_file *first = p->files;
    int64_t bytes = series_partition_bytes(p);
    if (p->files_count == 0 || p->start <= first->base || first->end <= first->base)
        return bytes;
    double unsent = (double)(lower(p->start, first->end) - first->base) / (double)(first->end - first->base);
    return bytes - (int64_t)(unsent * first->bytes);
}

// If some records are too old for the disk, the manifest does not tell how many are not.
static int64_t local_bytes(const struct series_partition *p, const json_t *configs)
{
    if (!uploads(configs))
        return sent_bytes(p);
    int64_t ms = local_limit(configs, "local.retention.ms", "retention.ms"),
            bytes = local_limit(configs, "local.retention.bytes", "retention.bytes");
    if (ms >= 0 && (p->oldest < 0 || group_wall_ms() - p->oldest > ms))
        return 0;
    return bytes >= 0 ? lower(bytes, sent_bytes(p)) : sent_bytes(p);
}

static void set_yielding(struct restore_room *room, const char *topic, bool yields)
{
    if (yields == (json_object_get(room->yielding, topic) != NULL))
        return;
    if (yields)
        json_object_set_new(room->yielding, topic, json_true());
    else
        json_object_del(room->yielding, topic);
    for (struct disk *disk = room->disks; disk < room->disks + room->disks_count; disk++) {
        int64_t bytes = json_integer_value(json_object_get(disk->held, topic));
        disk->yielded = bounded(disk->yielded + (yields ? bytes : -bytes));
    }
}

void restore_room_claim(struct restore_room *room, const struct series *s, const char *name,
                        const json_t *configs, int16_t replication_factor)
{
    struct claim claim = {.topic = name,
                          .factor = (int32_t)lower(bounded(replication_factor), room->brokers_count)};
    for (int32_t i = 0; i < s->partitions_count; i++) {
        int64_t bytes = local_bytes(&s->partitions[i], configs);
        claim.bytes += bytes;
        claim.largest = bytes > claim.largest ? bytes : claim.largest;
    }
    if (!room->demands)
        room->demands = mem_calloc((size_t)room->brokers_count + 1, sizeof *room->demands);
    struct demand *demand = &room->demands[claim.factor];
    room->last.claim = claim;
    room->last.most = room->most;
    room->last.demand = *demand;
    demand->bytes += claim.bytes;
    if (!demand->tallest.topic || claim.largest > demand->tallest.largest)
        demand->tallest = claim;
    if (!room->most.topic || claim.bytes * claim.factor > room->most.bytes * room->most.factor)
        room->most = claim;
    set_yielding(room, name, true); // an interrupted restore has a part already
}

void restore_room_note_finished(struct restore_room *room, const char *name, const json_t *configs)
{
    if (uploads(configs))
        set_yielding(room, name, true);
}

void restore_room_withdraw(struct restore_room *room)
{
    room->demands[room->last.claim.factor] = room->last.demand;
    room->most = room->last.most;
    set_yielding(room, room->last.claim.topic, false);
}

// ---- the verdict

// For each broker. Both arrays are sorted by themselves, the most first.
struct figures {
    int64_t *total;   // of all its disks
    int64_t *largest; // of one disk
};

static int compare_descending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x < y) - (x > y);
}

static struct figures figures_of(const struct restore_room *room)
{
    size_t count = (size_t)room->brokers_count;
    struct figures f = {arena_zalloc(&room->a->arena, count * sizeof *f.total),
                        arena_zalloc(&room->a->arena, count * sizeof *f.largest)};
    bool has_followers = false; // they may fill a disk a little further than a leader
    for (int32_t factor = 2; factor <= room->brokers_count; factor++)
        has_followers |= room->demands[factor].tallest.topic != NULL;
    for (const struct disk *disk = room->disks; disk < room->disks + room->disks_count; disk++) {
        int64_t bytes = disk->free + disk->yielded - disk_left_by_copies((uint64_t)disk->size, has_followers);
        f.total[disk->broker] = bounded(f.total[disk->broker] + bounded(bytes));
        f.largest[disk->broker] = bytes > f.largest[disk->broker] ? bytes : f.largest[disk->broker];
    }
    qsort(f.total, count, sizeof *f.total, compare_descending);
    qsort(f.largest, count, sizeof *f.largest, compare_descending);
    return f;
}

// A broker takes one replica of a partition at most. So however much the roomiest `skipped` brokers have, the
// others must hold all further replicas.
static int check_brokers(const struct restore_room *room, const int64_t *total, int32_t skipped)
{
    int64_t needed = 0, available = 0;
    for (int32_t factor = skipped + 1; factor <= room->brokers_count; factor++)
        needed += room->demands[factor].bytes * (factor - skipped);
    for (int32_t i = skipped; i < room->brokers_count; i++)
        available = bounded(available + total[i]);
    if (needed <= available)
        return ADMIN_OK;
    int32_t others = room->brokers_count - skipped;
    const char *where = "the brokers' disks";
    if (skipped > 0)
        where = others == 1 ? "the broker with the least room"
                            : arena_printf(&room->a->arena, "the %d brokers with the least room", others);
    return admin_refused(room->a, "the restore needs at least %s on %s, and may take %s there",
                         units_bytes(needed).text, where, units_bytes(available).text);
}

static int check_partition(const struct restore_room *room, const int64_t *largest, const struct claim *c)
{
    if (c->factor < 1 || c->largest <= largest[c->factor - 1])
        return ADMIN_OK;
    return admin_refused(room->a,
                         "a partition of %s needs at least %s on one disk, and a replica would find %s",
                         c->topic, units_bytes(c->largest).text, units_bytes(largest[c->factor - 1]).text);
}

int restore_room_check(const struct restore_room *room)
{
    if (room->brokers_count == 0 || !room->most.topic)
        return ADMIN_OK;
    struct figures f = figures_of(room);
    const struct claim *most = &room->most;
    int status = ADMIN_OK;
    for (int32_t skipped = 0; status == ADMIN_OK && skipped < room->brokers_count; skipped++)
        status = check_brokers(room, f.total, skipped);
    for (int32_t factor = 1; status == ADMIN_OK && factor <= room->brokers_count; factor++)
        status = check_partition(room, f.largest, &room->demands[factor].tallest);
    if (status != ADMIN_OK)
        (void)admin_refused(room->a,
                            "the topic %s takes the most, with %s for each replica. Add space%s, or name the "
                            "topics that fit. A tiered topic needs only what its local retention keeps",
                            most->topic, units_bytes(most->bytes).text,
                            most->factor > 1 ? ", lower --replication-factor" : "");
    return status;
}
