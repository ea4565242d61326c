// SPDX-License-Identifier: Apache-2.0
// advice-does-no-harm: the replays that are offered for a loss have no batch that the leader has, and none
// twice.
//
// It reads the disks by itself, and shares only the choice of the offers with kraft-admin.
#include <stdlib.h>
#include "core/record/batch.h"
#include "core/recovery/replay_offers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define PATH_BYTES 256
#define SOURCES_MAX 256

// Each cutoff file, and each segment of a stray, is a source of its own.
struct search {
    const struct ledger_partition *p;
    const struct partition *leader;
    const struct vfs_faulty *disk;
    const char *root, *folder;
    bool is_stray;
    struct replay_source sources[SOURCES_MAX];
    struct slice files[SOURCES_MAX];
    struct aside_epoch epochs[SOURCES_MAX][ASIDE_EPOCHS_MAX];
    size_t count;
};

// Takes the first intact batch off `rest`; NULL none.
static const uint8_t *next_batch(struct slice *rest)
{
    for (size_t size; rest->len > 0; *rest = slice_of(rest->data + 1, rest->len - 1)) {
        const uint8_t *batch = rest->data;
        if (batch_parse(*rest, &size, NULL) == 0 && batch_check_crc(batch, NULL) == 0) {
            *rest = slice_of(batch + size, rest->len - size);
            return batch;
        }
    }
    return NULL;
}

static bool ask_leader(void *data, leader_epoch epoch, struct aside_epoch *answer)
{
    const struct search *s = data;
    return plog_end_of_epoch(s->leader->log, epoch, &answer->epoch, &answer->end);
}

static void add_file(void *data, const char *name)
{
    struct search *s = data;
    struct cutoff_name cutoff = {.offset = strtoll(name, NULL, 10), .reason = ASIDE_STRAY};
    bool counts =
        s->is_stray ? strcmp(name + strcspn(name, "."), ".log") == 0 : cutoff_name_parse(name, &cutoff);
    if (!counts || s->count == SOURCES_MAX)
        return;
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s/%s", s->root, s->folder, name);
    struct slice rest = s->files[s->count] = vfs_faulty_peek(s->disk, path, false);
    struct aside_epoch *epochs = s->epochs[s->count];
    struct replay_source *source = &s->sources[s->count++];
    *source = (struct replay_source){
        .reason = cutoff.reason, .time = cutoff.time, .first = cutoff.offset, .epochs = epochs};
    for (const uint8_t *batch; (batch = next_batch(&rest)) != NULL;) {
        leader_epoch epoch = batch_leader_epoch(batch);
        source->end = batch_next_offset(batch);
        if (epoch < 0)
            continue;
        if (source->epochs_count == 0 || epochs[source->epochs_count - 1].epoch != epoch)
            source->epochs_count++;
        MUST(source->epochs_count <= ASIDE_EPOCHS_MAX);
        epochs[source->epochs_count - 1] = (struct aside_epoch){epoch, source->end};
    }
    source->fork = replay_find_fork(source, ask_leader, s);
}

static void add_folder(void *data, const char *name)
{
    struct search *s = data;
    char topic[250], path[PATH_BYTES];
    partition_id index;
    enum log_dir_kind kind;
    if (!log_dir_parse_name(name, topic, &index, &kind) || strcmp(topic, s->p->topic) != 0 ||
        index != s->p->partition || (kind != LOG_DIR_PARTITION && kind != LOG_DIR_STRAY))
        return;
    s->folder = name;
    s->is_stray = kind == LOG_DIR_STRAY;
    (void)snprintf(path, sizeof path, "%s/%s", s->root, name);
    vfs_faulty_peek_names(s->disk, path, false, add_file, s);
}

static void check_offer(struct run *r, const struct search *s, size_t i, struct hmap *offered)
{
    const struct sim_node *n = sim_broker(&r->sim, s->leader->state.self);
    struct disk_log_cursor cursor = {0};
    char dir[PATH_BYTES];
    bool has_dir = disk_log_dir(n, s->p, dir, sizeof dir);
    struct slice rest = s->files[i];
    for (const uint8_t *batch; (batch = next_batch(&rest)) != NULL;) {
        log_offset base = batch_base_offset(batch);
        if (base < s->sources[i].from || base >= s->sources[i].to)
            continue;
        struct slice bytes = slice_of(batch, batch_size(batch));
        bool is_held = has_dir && base >= plog_start_offset(s->leader->log) &&
                       slice_equal(bytes, disk_log_find(world_host_disk(n->host), dir, base, false, &cursor));
        if (is_held || hmap_put(offered, bytes, offered))
            sim_fail(&r->sim, "advice-does-no-harm",
                     "%s-%d: the replay of a %s file would store offset %lld twice; %s", s->p->topic,
                     s->p->partition, aside_reason_name(s->sources[i].reason), (long long)base,
                     is_held ? "the leader has it" : "another has it too");
    }
}

void run_replays_check(struct run *r, const struct ledger_partition *p)
{
    static struct search s;
    s = (struct search){.p = p, .leader = sim_leader_of(&r->sim, p)};
    if (!s.leader || !plog_is_loaded(s.leader->log))
        return;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        const struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        s.disk = world_host_disk(n->host);
        for (unsigned dir = 0; n->running && dir < n->dirs_count; dir++) {
            s.root = format_dir_path(dir);
            vfs_faulty_peek_names(s.disk, s.root, false, add_folder, &s);
        }
    }
    struct arena arena;
    arena_init(&arena);
    int32_t all = 0;
    size_t count = 0;
    struct record_loss *losses =
        losses_list(sim_node_image(sim_cluster_active(r->sim.cluster)), &arena, &all);
    for (int32_t i = 0; i < all; i++)
        if (uuid_equal(losses[i].topic_id, p->topic_id) && losses[i].partition == p->partition)
            losses[count++] = losses[i];
    replay_offers_make(losses, count, s.leader->state.log_start, s.sources, s.count);
    struct hmap offered;
    hmap_init(&offered, HMAP_SLICE);
    for (size_t i = 0; i < s.count; i++)
        check_offer(r, &s, i, &offered);
    hmap_fini(&offered);
    arena_fini(&arena);
}
