// SPDX-License-Identifier: Apache-2.0
// Damages single files of a broker's replicas, and follows each damaged batch until it is whole again.
//
// A segment is damaged only where another replica has the same batches on its disk, and that disk is not
// taken away before the repair. So nothing excuses a loss, and the cluster must heal without an operator.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/layout.h"
#include "storage/log/log_impl.h"
#include "tests/sim/check/disk_journal.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define STALE_MS 2500 // age of a stale file
#define FILES_MAX 512 // of a directory, to draw from
#define PATH_BYTES 160
#define BLOCK_BYTES 4096U

// Whether a broker takes a block of another log for its own.
enum block_passes { PASSES_NEVER, PASSES_IF_UNSYNCED, PASSES_ALWAYS };

// A file that an event has chosen.
struct run_damage {
    struct run_damage *next;
    const struct plan_event *event;
    struct sim_node *node;
    struct ledger_partition *partition; // NULL: a file of the log directory
    char path[PATH_BYTES];
    uint8_t *old;     // the stale contents; malloc'd
    size_t old_len;   // of them
    size_t pos;       // of the last damaged batch
    bool due;         // is to be done before the node's next start
    bool unsynced;    // the damaged bytes were above the checkpointed recovery point
    bool ends_file;   // the damaged bytes reach past the end of the file
    log_offset first; // first and last offset that it made unreadable; -1: none
    log_offset last;
    enum block_passes passes;           // of a foreign block
    bool looks_restored;                // until its broker has adopted the log, and that is decided
    bool was_adopted;                   // the broker has said so
    bool was_healed;                    // when it was last looked at
    bool in_header;                     // a bit has flipped where no checksum covers it
    bool raises_epoch;                  // and the epoch is then above that of the partition
    uint8_t header[BATCH_HEADER_BYTES]; // as it is since then
};

// ---- choosing a file --------------------------------------------------------------------------------------
struct names {
    char list[FILES_MAX][64];
    unsigned count;
    bool segments; // collect only segments, or only the other files
};

// A log without its topic id is set aside as a whole, which is the fault `wipe` on a small scale.
static void collect(void *data, const char *name)
{
    struct names *n = data;
    struct layout_name what = layout_parse(name);
    bool is_segment = what.kind == LAYOUT_LOG && what.state == LAYOUT_PLAIN;
    if (n->count < FILES_MAX && strlen(name) < sizeof *n->list && is_segment == n->segments &&
        what.state == LAYOUT_PLAIN && !strstr(name, "cutoff") && strcmp(name, "partition.metadata") != 0)
        (void)snprintf(n->list[n->count++], sizeof *n->list, "%s", name);
}

static const struct image_partition *partition_of(struct run *r, const struct ledger_partition *p)
{
    return image_partition(sim_reference_image(sim_checks_reference(r->sim.checks)), p->topic_id,
                           p->partition);
}

static struct ledger_partition *draw_partition(struct run *r, const struct run_damage *d)
{
    struct sim_ledger *ledger = sim_checks_ledger(r->sim.checks);
    size_t count = sim_ledger_count(ledger);
    // Events that come at the same time choose the same partition if they can.
    uint64_t first = hash_u64(r->sim.plan->seed + d->event->at_ms);
    for (size_t i = 0; i < count; i++) {
        struct ledger_partition *p = sim_ledger_at(ledger, (first + i) % count);
        const struct image_partition *ip = partition_of(r, p);
        char dir[PATH_BYTES];
        if (ip && partition_has_replica(ip, d->node->id) && disk_log_dir(d->node, p, dir, sizeof dir))
            return p;
    }
    return NULL;
}

// Leaves `path` as it is if the directory has no such file.
static void draw_file(struct run *r, const struct sim_node *n, const char *dir, bool segment,
                      char path[PATH_BYTES])
{
    struct names *names = calloc(1, sizeof *names);
    MUST(names != NULL);
    names->segments = segment;
    vfs_faulty_peek_names(world_host_disk(n->host), dir, false, collect, names);
    if (names->count)
        (void)snprintf(path, PATH_BYTES, "%.80s/%s", dir,
                       names->list[plan_between(&r->random, 0, names->count - 1)]);
    free(names);
}

static bool choose_file(struct run *r, struct run_damage *d)
{
    static const char *const of_directory[] = {"recovery-point-offset-checkpoint",
                                               "replication-offset-checkpoint", "cleaner-offset-checkpoint",
                                               ".kraft-manifest"};
    bool running = d->event->b == PLAN_DAMAGE_RUNNING;
    char dir[PATH_BYTES / 2];
    if (!running && plan_chance(&r->random, 10)) {
        const char *root = format_dir_path((unsigned)plan_between(&r->random, 0, d->node->dirs_count - 1));
        (void)snprintf(d->path, sizeof d->path, "%s/%s", root, of_directory[plan_between(&r->random, 0, 3)]);
        return true;
    }
    d->partition = draw_partition(r, d);
    if (!d->partition || !disk_log_dir(d->node, d->partition, dir, sizeof dir))
        return false;
    draw_file(r, d->node, dir, running || plan_chance(&r->random, 65), d->path);
    return d->path[0] != 0;
}

static struct run_damage *damage_of(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_damage *d = r->damages;
    while (d && d->event != e)
        d = d->next;
    if (d)
        return d;
    d = malloc(sizeof *d);
    MUST(d != NULL);
    *d = (struct run_damage){.next = r->damages, .event = e, .node = n, .first = -1};
    return r->damages = d;
}

static void on_remember(struct run *r, void *data, uint64_t number)
{
    struct run_damage *d = damage_of(r, data, sim_cluster_node(r->sim.cluster, (unsigned)number));
    struct slice now =
        choose_file(r, d) ? vfs_faulty_peek(world_host_disk(d->node->host), d->path, false) : SLICE_NULL;
    if (slice_is_null(now))
        return;
    d->old = malloc(now.len + 1);
    MUST(d->old != NULL);
    memcpy(d->old, now.data, now.len);
    d->old_len = now.len;
}

void run_damage_prepare(struct run *r, const struct plan_event *e)
{
    if (e->a == PLAN_DAMAGE_STALE && e->b != PLAN_DAMAGE_JOURNAL && e->node >= 0 && e->at_ms > STALE_MS)
        run_after(r, e->at_ms - STALE_MS, on_remember, (void *)(uintptr_t)e, (uint64_t)e->node);
}

// ---- the copies on other replicas -------------------------------------------------------------------------
// Also finds a batch behind damage.
static struct slice batch_on(struct sim_node *n, const struct ledger_partition *p, log_offset offset)
{
    char dir[PATH_BYTES];
    struct disk_log_cursor cursor = {0};
    if (!disk_log_dir(n, p, dir, sizeof dir))
        return SLICE_NULL;
    struct slice batch = disk_log_find(world_host_disk(n->host), dir, offset, false, &cursor);
    return slice_is_null(batch) ? disk_log_search(world_host_disk(n->host), dir, offset, &cursor) : batch;
}

// After a power failure, recovery may cut the log in front of the copy. A reassignment deletes it.
static bool keeps_its_log(struct run *r, const struct sim_node *n, const struct image_partition *ip)
{
    return !n->lost_power && !run_node_of(r, n)->new_disk && !run_node_of(r, n)->replace &&
           !broker_list_has(PARTITION_LIST(ip, removing), n->id);
}

static log_offset first_unhealed(struct run *r, const struct run_damage *d);

// What is appended to an unreadable block looks intact from outside, but the node cannot read it either. And
// recovery cuts a log at damage above its recovery point, with all that follows.
static bool is_behind_damage(struct run *r, const struct sim_node *n, const struct ledger_partition *p,
                             log_offset offset)
{
    for (const struct run_damage *o = r->damages; o; o = o->next)
        if (o->node == n && o->partition == p && offset > o->last &&
            (o->unsynced || (o->event->a == PLAN_DAMAGE_UNREADABLE && o->ends_file)) &&
            first_unhealed(r, o) >= 0)
            return true;
    return false;
}

// The other replicas' page caches are written back, as the kernel would do in a while. Only committed batches
// are patched, so any other must be on all replicas: then none of them has to fetch it.
static bool has_copy(struct run *r, const struct run_damage *d, struct slice batch)
{
    const struct image_partition *ip = partition_of(r, d->partition);
    // A power cut may undo a trim on this replica alone. The others then keep the file, but do not serve it.
    if (batch_base_offset(batch.data) < d->partition->committed_start)
        return false;
    int32_t copies = 0;
    bool committed = false;
    for (int32_t i = 0; ip && i < ip->replicas_count; i++) {
        struct sim_node *n = sim_broker(&r->sim, partition_replicas(ip)[i]);
        const struct partition *p = sim_node_replica(n, d->partition->topic_id, d->partition->partition);
        committed |= p && p->state.high_watermark >= batch_next_offset(batch.data);
        if (n == d->node || !keeps_its_log(r, n, ip) ||
            is_behind_damage(r, n, d->partition, batch_base_offset(batch.data)) ||
            !slice_equal(batch_on(n, d->partition, batch_base_offset(batch.data)), batch))
            continue;
        vfs_faulty_write_back(world_host_disk(n->host));
        copies++;
    }
    return copies > 0 && (committed || copies == ip->replicas_count - 1);
}

// Whether a cut of the log at `offset` would take what another replica's repair needs.
static bool cuts_a_source(struct run *r, const struct run_damage *d, log_offset offset)
{
    for (const struct run_damage *o = r->damages; o; o = o->next)
        if (o->node != d->node && o->partition == d->partition && o->last > offset &&
            first_unhealed(r, o) >= 0)
            return true;
    return false;
}

// Without its bytes, a replica cannot tell that it had compacted an offset away. If another is damaged there,
// that offset may have no copy left.
static bool hides_a_damaged_gap(struct run *r, const struct run_damage *d, log_offset known_below)
{
    for (const struct run_damage *o = r->damages; o; o = o->next) {
        log_offset at = o->node != d->node && o->partition == d->partition ? first_unhealed(r, o) : -1;
        if (at >= known_below && slice_is_null(batch_on(d->node, d->partition, at)))
            return true;
    }
    return false;
}

// Whether the bytes [from, to) of a segment may be destroyed. Notes which offsets they hold.
static bool is_expendable(struct run *r, struct run_damage *d, struct slice file, size_t from, size_t to)
{
    struct batch_iter it = batch_iter_of(file);
    log_offset first = -1, last = -1, known_below = 0;
    while (batch_iter_next(&it)) {
        size_t pos = (size_t)(it.batch - file.data);
        if (pos >= to || pos + it.size <= from)
            continue;
        if (!has_copy(r, d, slice_of(it.batch, it.size)))
            return false;
        if (from >= pos + BATCH_CRC_START)
            known_below = batch_base_offset(it.batch);
        first = first < 0 ? batch_base_offset(it.batch) : first;
        last = batch_last_offset(it.batch);
        d->pos = pos;
    }
    // Recovery cuts a log at damage above its recovery point.
    const struct partition *p = sim_node_replica(d->node, d->partition->topic_id, d->partition->partition);
    bool synced = p && p->log && first < p->log->recovery_on_disk;
    if (it.err != 0 || (first >= 0 && !synced && cuts_a_source(r, d, first)))
        return false;
    bool is_only_batch = first >= 0 && d->pos == 0 && batch_size(file.data) == file.len;
    if ((d->event->a != PLAN_DAMAGE_FLIP || is_only_batch) &&
        sim_topic_is_compacted(&r->sim, d->partition->topic) &&
        hides_a_damaged_gap(r, d, is_only_batch ? 0 : known_below))
        return false;
    d->ends_file = to > file.len;
    d->unsynced = d->event->a != PLAN_DAMAGE_FLIP && !synced;
    d->first = first;
    d->last = last;
    return true;
}

// Without its recovery points, a node takes all damage on its disk for unfinished writes, and the batches
// of a foreign block for its own.
static bool may_lose_recovery_points(struct run *r, const struct sim_node *n)
{
    for (const struct run_damage *o = r->damages; o; o = o->next)
        if (o->node == n && first_unhealed(r, o) >= 0 &&
            (o->event->a == PLAN_DAMAGE_FOREIGN || cuts_a_source(r, o, o->first)))
            return false;
    for (struct run_damage *o = r->damages; o; o = o->next)
        o->unsynced |= o->node == n;
    return true;
}

// ---- the damage -------------------------------------------------------------------------------------------
static bool was_damaged(const struct run *r, const struct run_damage *d, const char *path)
{
    for (const struct run_damage *o = r->damages; o; o = o->next)
        if (o != d && o->node == d->node && strcmp(o->path, path) == 0)
            return true;
    return false;
}

// A block of any undamaged segment on the same disk, which has intact batches of another place.
static void draw_foreign_block(struct run *r, const struct run_damage *d, uint8_t block[BLOCK_BYTES])
{
    struct sim_ledger *ledger = sim_checks_ledger(r->sim.checks);
    size_t count = sim_ledger_count(ledger), first = (size_t)plan_between(&r->random, 0, count);
    char dir[PATH_BYTES], path[PATH_BYTES] = "";
    for (size_t i = 0; i < count && !path[0]; i++)
        if (disk_log_dir(d->node, sim_ledger_at(ledger, (first + i) % count), dir, sizeof dir))
            draw_file(r, d->node, dir, true, path);
    struct slice file = path[0] ? vfs_faulty_peek(world_host_disk(d->node->host), path, false) : SLICE_NULL;
    if (file.len == 0 || was_damaged(r, d, path))
        return;
    size_t from = (size_t)plan_between(&r->random, 0, (file.len - 1) / BLOCK_BYTES) * BLOCK_BYTES;
    memcpy(block, file.data + from, file.len - from < BLOCK_BYTES ? file.len - from : BLOCK_BYTES);
}

// Without its file `checksums`, a load does not know that the segment was synced.
static bool seems_unsynced(const struct run *r, const struct run_damage *d)
{
    char list[PATH_BYTES];
    (void)snprintf(list, sizeof list, "%.*s/checksums", (int)(strrchr(d->path, '/') - d->path), d->path);
    return d->unsynced || was_damaged(r, d, list);
}

// When the block at `pos` is one that docs/internals/storage.md lists as passing for valid data.
static enum block_passes passes_for_own(struct run *r, const struct run_damage *d, struct slice file,
                                        size_t pos, const uint8_t block[BLOCK_BYTES])
{
    const uint8_t *own = NULL;
    log_offset expected = layout_parse(strrchr(d->path, '/') + 1).offset;
    for (struct batch_iter it = batch_iter_of(file); own != file.data + pos && batch_iter_next(&it);) {
        expected = own ? batch_next_offset(own) : expected;
        own = it.batch;
    }
    if (own != file.data + pos)
        return PASSES_NEVER;
    size_t rest = file.len - pos, replaced = rest < BLOCK_BYTES ? rest : BLOCK_BYTES, intact = 0;
    uint8_t *bytes = mem_dup(own, rest);
    memcpy(bytes, block, replaced);
    struct batch_iter it = batch_iter_of(slice_of(bytes, rest));
    while (intact < replaced && batch_iter_next(&it) && batch_check_crc(it.batch, NULL) == 0)
        intact += it.size;
    mem_free(bytes);
    log_offset gap = intact > 0 ? batch_base_offset(block) - expected : -1;
    if (gap < 0 || (gap > 0 && !sim_topic_is_compacted(&r->sim, d->partition->topic)))
        return PASSES_NEVER;
    if (intact >= replaced)
        return PASSES_ALWAYS;
    return rest <= BLOCK_BYTES || block[BLOCK_BYTES - 1] == 0 ? PASSES_IF_UNSYNCED : PASSES_NEVER;
}

static void spoil_block(struct run *r, struct run_damage *d, size_t pos)
{
    struct vfs_faulty *disk = world_host_disk(d->node->host);
    uint8_t block[BLOCK_BYTES] = {0};
    for (size_t i = 0; d->event->a == PLAN_DAMAGE_GARBAGE && i < sizeof block; i++)
        block[i] = (uint8_t)plan_between(&r->random, 0, UINT8_MAX);
    if (d->event->a == PLAN_DAMAGE_FOREIGN)
        draw_foreign_block(r, d, block);
    if (d->event->a == PLAN_DAMAGE_FOREIGN && d->first >= 0)
        d->passes = passes_for_own(r, d, vfs_faulty_peek(disk, d->path, false), pos, block);
    if (d->passes == PASSES_ALWAYS || (d->passes == PASSES_IF_UNSYNCED && seems_unsynced(r, d))) {
        memset(block, 0, sizeof block);
        d->passes = PASSES_NEVER;
    }
    if (d->event->a == PLAN_DAMAGE_UNREADABLE)
        (void)vfs_faulty_lose_block(disk, d->path, pos);
    else if (d->event->a == PLAN_DAMAGE_FOREIGN)
        (void)vfs_faulty_misdirect(disk, d->path, pos, slice_of(block, sizeof block));
    else
        (void)vfs_faulty_overwrite(disk, d->path, pos, slice_of(block, sizeof block));
}

// Two signs of docs/internals/adoption.md: `checksums` is gone or another one, or a log ends below its start.
static bool looks_like_a_restore(const struct run_damage *d, bool is_segment)
{
    int64_t how = d->event->a;
    if (is_segment)
        return how == PLAN_DAMAGE_CUT || how == PLAN_DAMAGE_STALE;
    return strstr(d->path, "/checksums") &&
           (how == PLAN_DAMAGE_DELETE || how == PLAN_DAMAGE_STALE || how == PLAN_DAMAGE_FOREIGN);
}

static const char *inflict(struct run *r, struct run_damage *d)
{
    struct vfs_faulty *disk = world_host_disk(d->node->host);
    int64_t how = d->event->a;
    if (how == PLAN_DAMAGE_STALE ? !d->old : !choose_file(r, d))
        return "there is no such file";
    struct slice file = vfs_faulty_peek(disk, d->path, false);
    if (file.len == 0 || (d->partition && !partition_of(r, d->partition)))
        return "the file is empty or gone";
    size_t from = how == PLAN_DAMAGE_DELETE ? 0 : (size_t)plan_between(&r->random, 0, file.len - 1);
    bool is_segment = layout_parse(strrchr(d->path, '/') + 1).kind == LAYOUT_LOG;
    if (how == PLAN_DAMAGE_STALE) {
        from = d->old_len;
        if (is_segment && (from >= file.len || memcmp(file.data, d->old, from) != 0))
            return "the segment has not just grown";
    }
    size_t to = how == PLAN_DAMAGE_FLIP ? from + 1 : file.len;
    if (how >= PLAN_DAMAGE_ZEROS) {
        from -= from % BLOCK_BYTES;
        to = from + BLOCK_BYTES;
    }
    if (is_segment ? !is_expendable(r, d, file, from, to)
                   : strstr(d->path, "recovery-point") && !may_lose_recovery_points(r, d->node))
        return "no other replica has these batches";
    sim_trace(&r->sim, "damage", "n%u %s: kind %d at byte %zu of %zu, offsets %lld to %lld", d->node->index,
              d->path, (int)how, from, file.len, (long long)d->first, (long long)d->last);
    run_node_of(r, d->node)->disturbed = true;
    d->looks_restored = looks_like_a_restore(d, is_segment);
    if (d->partition)
        d->partition->damaged_ms = world_now(r->sim.world) / 1000;
    if (is_segment && d->event->b != PLAN_DAMAGE_RUNNING) // the log may end earlier now
        replica_set_damage(&d->partition->replicas, sim_reference_image(sim_checks_reference(r->sim.checks)),
                           d->node->id, DAMAGE_OLD_DISK);
    if (d->event->b == PLAN_DAMAGE_RUNNING) { // it is the disk that fails, not the memory
        vfs_faulty_write_back(disk);
        vfs_faulty_evict_block(disk, d->path, from);
    }
    if (how == PLAN_DAMAGE_FLIP)
        (void)vfs_faulty_corrupt(disk, d->path, from, (uint8_t)(1U << plan_between(&r->random, 0, 7)));
    else if (how >= PLAN_DAMAGE_ZEROS)
        spoil_block(r, d, from);
    else if (how == PLAN_DAMAGE_STALE)
        vfs_faulty_replace(disk, d->path, slice_of(d->old, d->old_len));
    else
        vfs_faulty_replace(disk, d->path, how == PLAN_DAMAGE_DELETE ? SLICE_NULL : slice_of(file.data, from));
    d->in_header = how == PLAN_DAMAGE_FLIP && d->first >= 0 && from < d->pos + BATCH_CRC_START;
    if (d->in_header)
        memcpy(d->header, vfs_faulty_peek(disk, d->path, false).data + d->pos, sizeof d->header);
    d->raises_epoch =
        d->in_header && d->partition && batch_leader_epoch(d->header) > partition_of(r, d->partition)->epoch;
    return NULL;
}

static void inflict_or_skip(struct run *r, struct run_damage *d)
{
    const char *why = inflict(r, d);
    if (why)
        sim_trace(&r->sim, "skipped", "%u damage: %s", d->event->id, why);
}

void run_damage(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_damage *d = damage_of(r, e, n);
    d->due = e->b != PLAN_DAMAGE_RUNNING;
    if (!d->due)
        inflict_or_skip(r, d);
}

void run_damage_before_start(struct run *r, struct sim_node *n)
{
    for (struct run_damage *d = r->damages; d; d = d->next) {
        if (d->node == n && d->due && !r->faults_over)
            inflict_or_skip(r, d);
        // Recovery may end the log at what was damaged while the broker ran.
        if (d->node == n && d->event->b == PLAN_DAMAGE_RUNNING && first_unhealed(r, d) >= 0)
            replica_set_damage(&d->partition->replicas,
                               sim_reference_image(sim_checks_reference(r->sim.checks)), n->id,
                               DAMAGE_OLD_DISK);
        d->due = d->due && d->node != n;
    }
}

// ---- the journal ------------------------------------------------------------------------------------------
// Only while no other node is damaged: then the other replicas have all that was acknowledged.
void run_damage_journal(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct vfs_faulty *disk = world_host_disk(n->host);
    struct sim_ledger *ledger = sim_checks_ledger(r->sim.checks);
    const char *root = format_dir_path((unsigned)plan_between(&r->random, 0, n->dirs_count - 1));
    struct run_damage d = {.event = e, .node = n, .first = -1};
    size_t pos = 0;
    bool is_alone = !run_damage_needs_disk(r, n);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        is_alone &= !partition_of(r, p) || !replica_set_lost_a_disk(&p->replicas);
    }
    if (!is_alone || !disk_journal_draw_byte(disk, root, plan_draw(&r->random), &pos)) {
        sim_trace(&r->sim, "skipped", "%u damage: %s", e->id,
                  is_alone ? "no journal" : "another replica is damaged");
        return;
    }
    (void)snprintf(d.path, sizeof d.path, "%s/" JOURNAL_NAME, root);
    sim_trace(&r->sim, "damage", "n%u %s: kind %d at byte %zu", n->index, d.path, (int)e->a, pos);
    if (e->a == PLAN_DAMAGE_CUT)
        vfs_faulty_replace(disk, d.path, slice_of(vfs_faulty_peek(disk, d.path, false).data, pos));
    else if (e->a == PLAN_DAMAGE_DELETE)
        vfs_faulty_replace(disk, d.path, SLICE_NULL);
    else if (e->a >= PLAN_DAMAGE_ZEROS)
        spoil_block(r, &d, pos - pos % BLOCK_BYTES);
    else
        (void)vfs_faulty_corrupt(disk, d.path, pos, 1);
    run_node_of(r, n)->journal_hit = true;
    run_node_of(r, n)->journal_unreported |= disk_journal_is_broken(disk, root);
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        struct ledger_partition *p = sim_ledger_at(ledger, i);
        if (partition_of(r, p) && partition_has_replica(partition_of(r, p), n->id))
            replica_set_damage(&p->replicas, sim_reference_image(sim_checks_reference(r->sim.checks)), n->id,
                               DAMAGE_OLD_DISK);
    }
}

// ---- afterwards -------------------------------------------------------------------------------------------
// After a power failure nothing may contradict a flipped epoch in the last batch. The controller then goes on
// above it, and the other replicas copy the batch, whose records are intact.
static bool has_become_the_epoch(struct run *r, const struct run_damage *d, const struct image_partition *ip)
{
    return d->raises_epoch && d->partition->was_leaderless && ip->epoch > batch_leader_epoch(d->header) &&
           sim_excused(&r->sim, EXCUSE_FLIPPED_EPOCH);
}

// The first damaged offset that the replica still lacks; -1 if there is none.
static log_offset first_unhealed(struct run *r, const struct run_damage *d)
{
    const struct image_partition *ip = d->first < 0 ? NULL : partition_of(r, d->partition);
    if (!ip || !partition_has_replica(ip, d->node->id) || has_become_the_epoch(r, d, ip))
        return -1;
    const struct partition *p = sim_node_replica(d->node, d->partition->topic_id, d->partition->partition);
    log_offset at = p && plog_start_offset(p->log) > d->first ? plog_start_offset(p->log) : d->first;
    while (at <= d->last) {
        struct slice batch = batch_on(d->node, d->partition, at);
        if (slice_is_null(batch) || (d->in_header && memcmp(batch.data, d->header, sizeof d->header) == 0))
            return at;
        at = batch_next_offset(batch.data);
    }
    return -1;
}

bool run_damage_needs_disk(struct run *r, const struct sim_node *n)
{
    for (const struct run_damage *d = r->damages; d; d = d->next)
        if (d->node != n && first_unhealed(r, d) >= 0)
            return true;
    return false;
}

bool run_damage_explains_possible_loss(struct run *r, const struct sim_note *line)
{
    for (const struct run_damage *d = r->damages; d; d = d->next)
        if (d->node == line->node && first_unhealed(r, d) >= 0 &&
            sim_ledger_is_named(d->partition, line->text))
            return true;
    return false;
}

bool run_damage_passes_for_valid(struct run *r)
{
    for (const struct run_damage *d = r->damages; d; d = d->next)
        if (d->passes == PASSES_IF_UNSYNCED && seems_unsynced(r, d) && first_unhealed(r, d) >= 0)
            return true;
    return false;
}

bool run_damage_has_hit_batches(const struct run *r, const struct sim_node *n,
                                const struct ledger_partition *p)
{
    for (const struct run_damage *d = r->damages; d; d = d->next)
        if (d->node == n && d->partition == p && d->first >= 0)
            return true;
    return false;
}

// The batches cannot give back an epoch that compaction has removed whole.
bool run_damage_has_taken_epochs(struct run *r, const struct sim_node *n, const struct ledger_partition *p)
{
    for (const struct run_damage *d = r->damages; d; d = d->next)
        if (d->node == n && d->partition == p && strstr(d->path, "/leader-epoch-checkpoint"))
            return sim_topic_is_compacted(&r->sim, p->topic);
    return false;
}

// Compacted replicas lack offsets anyway; for them it must be enough that no damage is known.
const char *run_damage_open(struct run *r)
{
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++)
        if (run_node_of(r, sim_cluster_node(r->sim.cluster, i))->journal_unreported)
            return "a damaged journal was not reported";
    for (const struct run_damage *d = r->damages; d; d = d->next) {
        const struct partition *p =
            d->first < 0 ? NULL : sim_node_replica(d->node, d->partition->topic_id, d->partition->partition);
        log_offset at = p ? first_unhealed(r, d) : -1;
        bool lacks =
            at >= 0 && at < plog_end_offset(p->log) && !sim_topic_is_compacted(&r->sim, d->partition->topic);
        if (!lacks && !(p && plog_is_damaged(p->log)))
            continue;
        static char text[PATH_BYTES + 80];
        (void)snprintf(text, sizeof text, "the damaged segment %s of n%u is not repaired", d->path,
                       d->node->index);
        return text;
    }
    return NULL;
}

void run_damage_tick(struct run *r)
{
    for (struct run_damage *d = r->damages; d; d = d->next) {
        const struct partition *p =
            d->was_adopted ? sim_node_replica(d->node, d->partition->topic_id, d->partition->partition)
                           : NULL;
        if (p && d->node->running && plog_is_loaded(p->log) && p->report.states[REPORT_COPY] == REPORT_NONE)
            d->looks_restored = false;
        if (d->first < 0 || d->was_healed)
            continue;
        d->partition->damaged_ms = world_now(r->sim.world) / 1000;
        run_node_of(r, d->node)->disturbed = true;
        d->was_healed = first_unhealed(r, d) < 0;
    }
}

bool run_damage_explains_adoption(struct run *r, const struct sim_note *line)
{
    for (struct run_damage *d = r->damages; d; d = d->next) {
        if (d->node != line->node || !d->looks_restored || !sim_ledger_is_named(d->partition, line->text))
            continue;
        d->was_adopted = true;
        return sim_excused(&r->sim, EXCUSE_FALSE_ADOPTION);
    }
    return false;
}

void run_damage_free(struct run *r)
{
    while (r->damages) {
        struct run_damage *d = r->damages;
        r->damages = d->next;
        free(d->old);
        free(d);
    }
}
