// SPDX-License-Identifier: Apache-2.0
// Checks, keeps and searches load reports.
#include "core/controller/broker_load.h"

#include <stdlib.h>

#include "core/base/mem.h"

// With these limits no sum over a cluster overflows.
#define CAPACITY_MAX (1LL << 53)
#define SIZE_MAX_BYTES (1LL << 46)
#define RATE_MAX (1LL << 36)

static int by_partition(const void *a, const void *b)
{
    const replica_load *x = a, *y = b;
    int order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
    return order ? order
                 : (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

static int64_t within(int64_t value, int64_t most)
{
    return value < 0 ? 0 : value > most ? most : value;
}

static bool indexes_are_valid(const struct kp_report_load_request *in)
{
    bool valid = in->dirs_count >= 0 && in->dirs_count <= SESSION_FULL_DIRS_MAX && in->replicas_count >= 0;
    for (int32_t i = 0; valid && i < in->dirs_count; i++)
        valid = in->dirs[i].disk >= 0 && in->dirs[i].disk <= i;
    for (int32_t i = 0; valid && i < in->replicas_count; i++)
        valid = in->replicas[i].dir >= 0 && in->replicas[i].dir < in->dirs_count &&
                in->replicas[i].moving_to < in->dirs_count;
    return valid;
}

static void copy_dirs(struct broker_load *load, const dir_load *dirs, int32_t limit_percent)
{
    bool counted[SESSION_FULL_DIRS_MAX] = {false};
    load->crowded = load->dirs_count > 0;
    for (int32_t i = 0; i < load->dirs_count; i++) {
        dir_load *d = &load->dirs[i];
        *d = (dir_load){.id = dirs[i].id,
                        .disk = dirs[i].disk,
                        .capacity = within(dirs[i].capacity, CAPACITY_MAX),
                        .releasing = within(dirs[i].releasing, CAPACITY_MAX),
                        .cordoned = dirs[i].cordoned,
                        .file_system = dirs[i].file_system};
        d->free = within(dirs[i].free, d->capacity);
        if (d->cordoned || counted[d->disk])
            continue;
        counted[d->disk] = true;
        load->capacity += d->capacity;
        load->crowded = load->crowded && broker_load_room(load, i, limit_percent) < 0;
    }
}

struct broker_load *broker_load_create(const struct kp_report_load_request *in, mono_us now,
                                       int32_t limit_percent)
{
    if (!indexes_are_valid(in))
        return NULL;
    struct broker_load *load = mem_alloc(sizeof *load);
    *load = (struct broker_load){.epoch = in->broker_epoch,
                                 .received = now,
                                 .offset = in->metadata_offset,
                                 .dirs = mem_calloc((size_t)in->dirs_count + 1, sizeof(dir_load)),
                                 .replicas = mem_calloc((size_t)in->replicas_count + 1, sizeof(replica_load)),
                                 .rooms = mem_calloc((size_t)in->dirs_count + 1, sizeof(int64_t)),
                                 .dirs_count = in->dirs_count,
                                 .replicas_count = in->replicas_count};
    atomic_init(&load->refs, 1);
    copy_dirs(load, in->dirs, limit_percent);
    for (int32_t i = 0; i < in->replicas_count; i++) {
        replica_load *r = &load->replicas[i];
        *r = in->replicas[i];
        r->unknown_tags = (struct kp_unknown_tags){0};
        r->size = within(r->size, SIZE_MAX_BYTES);
        r->bytes_in = within(r->bytes_in, RATE_MAX);
        r->bytes_out = within(r->bytes_out, RATE_MAX);
        load->traffic += r->bytes_in + r->bytes_out;
    }
    qsort(load->replicas, (size_t)load->replicas_count, sizeof(replica_load), by_partition);
    return load;
}

struct broker_load *broker_load_ref(struct broker_load *load)
{
    if (load)
        (void)atomic_fetch_add(&load->refs, 1);
    return load;
}

void broker_load_unref(struct broker_load *load)
{
    if (!load || atomic_fetch_sub(&load->refs, 1) > 1)
        return;
    mem_free(load->dirs);
    mem_free(load->rooms);
    mem_free(load->trends);
    mem_free(load->replicas);
    mem_free(load);
}

struct broker_load *broker_load_of(const struct controller_sessions *s, const struct image_broker *b)
{
    struct broker_load *load = b ? hmap_get_u64(&s->loads, (uint32_t)b->id) : NULL;
    return load && load->epoch == b->epoch ? load : NULL;
}

const replica_load *broker_load_replica(const struct broker_load *load, struct uuid topic, partition_id index)
{
    replica_load key = {.topic_id = topic, .partition_index = index};
    return load ? bsearch(&key, load->replicas, (size_t)load->replicas_count, sizeof key, by_partition)
                : NULL;
}

int64_t broker_load_room(const struct broker_load *load, int32_t dir, int32_t percent)
{
    const dir_load *disk = &load->dirs[load->dirs[dir].disk];
    return disk->capacity * percent / 100 - (disk->capacity - disk->free);
}

int64_t broker_load_traffic(const struct controller *c, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    int64_t traffic = 0;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct broker_load *load =
            broker_load_of(c->sessions, image_broker(c->image, partition_replicas(p)[i]));
        const replica_load *r =
            load && load->traffic > 0 ? broker_load_replica(load, topic_id(t), index) : NULL;
        traffic += r ? r->bytes_in + r->bytes_out : 0;
    }
    return traffic;
}
