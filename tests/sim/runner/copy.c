// SPDX-License-Identifier: Apache-2.0
// The operator restores a partition: it stops every replica, and gives each the same copy of the files.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/controller/loss/losses.h"
#include "core/record/batch.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/format/clean_mark.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_files.h"
#include "storage/log/tier/log_prefix.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/copies.h"
#include "tests/sim/runner/runner.h"

#define LOOK_MS 50
#define BACKUP_MS 2500   // between two backups, and before an operation is asked for again
#define PATIENCE_MS 9000 // for the steps of one restore
#define KAFKA_EPOCHS 40  // that Kafka's copy is ahead
#define KAFKA_GAP_EACH 4 // one batch of so many is missing from it
#define PATH_BYTES 200
#define EXTENT_BYTES_MAX 10240 // the largest index.interval.bytes, and one batch of this topic

struct copied_file {
    struct copied_file *next;
    char name[80];
    size_t size;
    uint8_t bytes[];
};

struct run_copies {
    struct sim_copies book;
    struct copied_file *backup, *next_backup; // of a running leader; the first is the older one
    struct copied_file *displaced;            // what the last restore has replaced
    struct copied_file *chosen;               // for the restore that is under way
    const struct plan_event *event;           // of it; NULL: there is none
    struct uuid to_delete;                    // the topic that it deletes first
    bool has_killed;                          // a restore has, and such a broker may not have started since
    int64_t judged_loss;                      // the id of the last one that a forced election has caused
    uint32_t yet_to_notice;                   // an undeclared copy: a bit for each such broker's id
    // The start of each node's log of `to_delete`, until the node has a log of the next topic.
    log_offset deleted_start[PLAN_NODES_MAX];
    uint64_t until_ms, asked_ms, backup_ms;
};

static const struct image *committed(struct run *r)
{
    return sim_reference_image(sim_checks_reference(r->sim.checks));
}

static const struct image_topic *topic_of(struct run *r)
{
    return committed(r) ? image_topic_named(committed(r), SLICE_LIT(PLAN_COPY_TOPIC_NAME)) : NULL;
}

// Where the broker has the partition, or where it would make it.
static void directory_on(struct run *r, const struct sim_node *n, char dir[PATH_BYTES])
{
    const struct image_partition *p = topic_partition(topic_of(r), 0);
    unsigned home = 0;
    for (unsigned i = 0; i < n->dirs_count; i++) {
        (void)snprintf(dir, PATH_BYTES, "%s/%s-0", format_dir_path(i), PLAN_COPY_TOPIC_NAME);
        if (vfs_faulty_exists(world_host_disk(n->host), dir))
            return;
        home = uuid_equal(n->dirs[i], partition_directory_of(p, n->id)) ? i : home;
    }
    (void)snprintf(dir, PATH_BYTES, "%s/%s-0", format_dir_path(home), PLAN_COPY_TOPIC_NAME);
}

// ---- copies -----------------------------------------------------------------------------------------------
static void free_files(struct copied_file **files)
{
    while (*files) {
        struct copied_file *f = *files;
        *files = f->next;
        free(f);
    }
}

// Keeps the list sorted by name, which puts the segments in the order of their offsets.
static void add_file(struct copied_file **files, const char *name, struct slice bytes)
{
    struct copied_file *f = malloc(sizeof *f + bytes.len);
    MUST(f != NULL);
    (void)snprintf(f->name, sizeof f->name, "%s", name);
    f->size = bytes.len;
    if (bytes.len > 0)
        memcpy(f->bytes, bytes.data, bytes.len);
    while (*files && strcmp((*files)->name, name) < 0)
        files = &(*files)->next;
    f->next = *files;
    *files = f;
}

struct taking {
    struct vfs_faulty *disk;
    char dir[PATH_BYTES];
    struct copied_file *files;
};

static void take_file(void *data, const char *name)
{
    struct taking *t = data;
    char path[2 * PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", t->dir, name);
    add_file(&t->files, name, vfs_faulty_peek(t->disk, path, false));
}

static struct copied_file *take_files(struct run *r, const struct sim_node *n)
{
    struct taking t = {.disk = world_host_disk(n->host)};
    directory_on(r, n, t.dir);
    vfs_faulty_peek_names(t.disk, t.dir, false, take_file, &t);
    return t.files;
}

static bool is_segment(const struct copied_file *f)
{
    struct layout_name what = layout_parse(f->name);
    return what.kind == LAYOUT_LOG && what.state == LAYOUT_PLAIN;
}

static bool has_records(const struct copied_file *files)
{
    while (files && !(is_segment(files) && files->size > 0))
        files = files->next;
    return files != NULL;
}

static struct copied_file *duplicate(const struct copied_file *files)
{
    struct copied_file *copy = NULL;
    for (const struct copied_file *f = files; f; f = f->next)
        if (strcmp(f->name, LOG_RESTORED_NAME) != 0)
            add_file(&copy, f->name, slice_of(f->bytes, f->size));
    return copy;
}

// What a follower of Kafka has of a topic that was compacted once: gaps, other epochs and none of Kraft's
// files.
static struct copied_file *as_from_kafka(const struct copied_file *files)
{
    struct copied_file *copy = NULL;
    struct strbuf epochs = {0}, checkpoint = {0};
    leader_epoch last = -1;
    unsigned batches = 0, entries = 0;
    bool sparse = false;
    for (const struct copied_file *f = files; f; f = f->next) {
        if (strcmp(f->name, PARTITION_METADATA_NAME) == 0)
            add_file(&copy, f->name, slice_of(f->bytes, f->size));
        if (!is_segment(f))
            continue;
        uint8_t *kept = malloc(f->size + 1);
        MUST(kept != NULL);
        size_t size = 0;
        for (struct batch_iter it = batch_iter_of(slice_of(f->bytes, f->size)); batch_iter_next(&it);) {
            // Without a gap inside a segment, nothing tells one at the end of a segment from a loss.
            if (++batches % KAFKA_GAP_EACH == 0 && size > 0 && (sparse || it.rest.len > 0)) {
                sparse = true;
                continue;
            }
            leader_epoch epoch = batch_leader_epoch(it.batch) + KAFKA_EPOCHS;
            memcpy(kept + size, it.batch, it.size);
            batch_set_leader_epoch(kept + size, epoch);
            size += it.size;
            if (epoch != last)
                strbuf_printf(&epochs, "%d %lld\n", epoch, (long long)batch_base_offset(it.batch));
            entries += epoch != last;
            last = epoch;
        }
        add_file(&copy, f->name, slice_of(kept, size));
        free(kept);
    }
    strbuf_printf(&checkpoint, "0\n%u\n" SLICE_FMT, entries, SLICE_ARG(strbuf_slice(&epochs)));
    add_file(&copy, "leader-epoch-checkpoint", strbuf_slice(&checkpoint));
    strbuf_fini(&epochs);
    strbuf_fini(&checkpoint);
    return copy;
}

// ---- a restore --------------------------------------------------------------------------------------------
static void put_files(struct run *r, const struct sim_node *n, const struct copied_file *files)
{
    struct vfs_faulty *disk = world_host_disk(n->host);
    char dir[PATH_BYTES], path[2 * PATH_BYTES], id[UUID_TEXT_BYTES], metadata[64];
    directory_on(r, n, dir);
    struct copied_file *old = take_files(r, n);
    for (const struct copied_file *f = old; f; f = f->next) {
        (void)snprintf(path, sizeof path, "%s/%s", dir, f->name);
        vfs_faulty_replace(disk, path, SLICE_NULL);
    }
    free_files(&old);
    uuid_format(r->copies->book.topic_id, id);
    (void)snprintf(metadata, sizeof metadata, "version: 0\ntopic_id: %s", id);
    for (const struct copied_file *f = files; f; f = f->next)
        vfs_faulty_add(disk, dir, f->name,
                       strcmp(f->name, PARTITION_METADATA_NAME) == 0 ? slice_str(metadata)
                                                                     : slice_of(f->bytes, f->size));
    if (!(r->copies->event->b & PLAN_COPY_UNDECLARED))
        vfs_faulty_add(disk, dir, LOG_RESTORED_NAME, SLICE_NULL);
}

static size_t intact_batch_size(const uint8_t *bytes, size_t size)
{
    struct batch_iter it = batch_iter_of(slice_of(bytes, size));
    return batch_iter_next(&it) && batch_check_crc(it.batch, NULL) == 0 ? it.size : 0;
}

// Files that were taken after a power cut may have a hole, which is damage rather than a torn end. A broker
// refuses the whole extent around damage, so the intact batches just before the hole are not owed either.
static size_t owed_bytes(const struct copied_file *segment)
{
    size_t intact = 0, size;
    while ((size = intact_batch_size(segment->bytes + intact, segment->size - intact)) > 0)
        intact += size;
    for (size_t at = intact + 1; at < segment->size; at++)
        if (intact_batch_size(segment->bytes + at, segment->size - at) > 0)
            return intact > EXTENT_BYTES_MAX ? intact - EXTENT_BYTES_MAX : 0;
    return intact;
}

static void owe_files(struct sim_copies *book, const struct copied_file *files)
{
    book->count = book->trimmed = book->served = 0;
    for (const struct copied_file *f = files; f; f = f->next)
        for (struct batch_iter it = batch_iter_of(slice_of(f->bytes, is_segment(f) ? owed_bytes(f) : 0));
             batch_iter_next(&it);) {
            MUST(book->count < COPIES_BATCHES_MAX);
            book->owed[book->count++] = (struct owed_batch){.offset = batch_base_offset(it.batch),
                                                            .next = batch_next_offset(it.batch),
                                                            .crc = batch_crc(it.batch)};
        }
    book->restored = book->count;
}

static bool has_its_only_gap_before_the_last_batch(const struct sim_copies *book)
{
    for (unsigned i = 1; i < book->count; i++)
        if (book->owed[i].offset > book->owed[i - 1].next)
            return i == book->count - 1;
    return false;
}

// A log directory that has failed is left as after a crash, however orderly its broker stops.
static bool has_unclean_directory(struct run *r, const struct image_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct sim_node *n = sim_broker(&r->sim, partition_replicas(p)[i]);
        char dir[PATH_BYTES], mark[2 * PATH_BYTES];
        directory_on(r, n, dir);
        (void)snprintf(mark, sizeof mark, "%.*s/" CLEAN_MARK_NAME, (int)(strrchr(dir, '/') - dir), dir);
        if (!vfs_faulty_exists(world_host_disk(n->host), mark))
            return true;
    }
    return false;
}

// After a crash, a copy that is not declared can look like the broker's own files. These may hold deleted
// records, which must stay deleted. And no checksum covers a batch's base offset, so a gap before the last
// batch of an otherwise dense log is what a damaged one looks like.
static void excuse_undeclared(struct run *r, const struct image_partition *p)
{
    struct sim_copies *book = &r->copies->book;
    book->may_pass_for_own = true;
    if (has_its_only_gap_before_the_last_batch(book) && sim_excused(&r->sim, EXCUSE_UNDECLARED_COPY))
        book->restored = --book->count;
    log_offset below = book->deleted_below;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        log_offset start = r->copies->deleted_start[sim_broker(&r->sim, partition_replicas(p)[i])->index];
        below = start > below ? start : below;
    }
    while (book->trimmed < book->count && book->owed[book->trimmed].offset < below &&
           sim_excused(&r->sim, EXCUSE_UNDECLARED_COPY))
        book->trimmed++;
}

static void judge_undeclared(struct run *r, const struct image_partition *p, bool looks_alike)
{
    struct run_copies *c = r->copies;
    c->has_killed |= (c->event->b & PLAN_COPY_AFTER_KILL) != 0;
    bool is_undeclared = (c->event->b & PLAN_COPY_UNDECLARED) != 0;
    bool crashes = c->has_killed || plan_has_event(r->sim.plan, PLAN_CRASH) || has_unclean_directory(r, p);
    c->book.may_pass_for_own = false;
    c->yet_to_notice = 0;
    if (is_undeclared && (crashes || looks_alike))
        excuse_undeclared(r, p);
    else if (is_undeclared)
        for (int32_t i = 0; i < p->replicas_count; i++)
            c->yet_to_notice |= 1u << partition_replicas(p)[i];
}

// A broker that stops itself before it has loaded the copy has crashed like any other.
void run_copies_note(struct run *r, const struct sim_note *n)
{
    struct run_copies *c = r->copies;
    if (!c || !n->node || !(c->yet_to_notice >> n->node->id & 1))
        return;
    if (n->kind == NOTE_LOG && strstr(n->text, "adopted a log that was copied in log=" PLAN_COPY_TOPIC_NAME))
        c->yet_to_notice &= ~(1u << n->node->id);
    if (n->kind == NOTE_NODE_DOWN && n->cause == CAUSE_STOPPED_ITSELF && topic_of(r)) {
        c->yet_to_notice = 0;
        excuse_undeclared(r, topic_partition(topic_of(r), 0));
    }
}

// Returns whether all are down.
static bool stop_replicas(struct run *r, const struct image_partition *p)
{
    bool down = true;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct sim_node *n = sim_broker(&r->sim, partition_replicas(p)[i]);
        const struct partition *replica = sim_node_replica(n, r->copies->book.topic_id, 0);
        if (replica && replica->log)
            r->copies->deleted_start[n->index] = 0;
        run_node_of(r, n)->held = true;
        if (n->booted && (r->copies->event->b & PLAN_COPY_AFTER_KILL))
            sim_node_crash(n, false);
        else if (n->booted)
            sim_node_stop(n);
        down = down && !n->booted;
    }
    return down;
}

static void end_restore(struct run *r)
{
    // A restore has waited for a recovery that is open, and the nodes that are held are the recovery's.
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster) && !run_recovery_is_open(r); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        if (run_node_of(r, n)->held)
            run_restart_after(r, n, plan_between(&r->random, 0, 500));
        run_node_of(r, n)->held = false;
    }
    free_files(&r->copies->chosen);
    r->copies->event = NULL;
}

static log_offset end_of(const struct copied_file *files)
{
    log_offset end = 0;
    for (const struct copied_file *f = files; f; f = f->next)
        for (struct batch_iter it = batch_iter_of(slice_of(f->bytes, is_segment(f) ? f->size : 0));
             batch_iter_next(&it);)
            end = batch_next_offset(it.batch);
    return end;
}

// Kafka's files have no `checksums`. If they end where a broker's own log does, that broker takes them for
// its own log after some time under Kafka, and keeps its log start.
static bool ends_like_a_replica(struct run *r, const struct image_partition *p,
                                const struct copied_file *files)
{
    bool found = false;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct copied_file *own = take_files(r, sim_broker(&r->sim, partition_replicas(p)[i]));
        found |= end_of(own) == end_of(files);
        free_files(&own);
    }
    return found;
}

static void restore(struct run *r, const struct image_partition *p)
{
    struct run_copies *c = r->copies;
    bool looks_alike = c->event->a == PLAN_COPY_KAFKA && ends_like_a_replica(r, p, c->chosen);
    free_files(&c->displaced);
    c->displaced = take_files(r, sim_broker(&r->sim, partition_replicas(p)[0]));
    for (int32_t i = 0; i < p->replicas_count; i++)
        put_files(r, sim_broker(&r->sim, partition_replicas(p)[i]), c->chosen);
    // Brokers that have not loaded the last copy get their own files back.
    bool undoes_unused_copy =
        c->event->a == PLAN_COPY_NEWER && c->book.restored > 0 && c->book.count == c->book.restored;
    owe_files(&c->book, c->chosen);
    judge_undeclared(r, p, looks_alike || undoes_unused_copy);
    c->book.epoch = p->epoch;
    r->sim.counts[PLAN_COPY]++;
    sim_note(&r->sim, &(struct sim_note){.kind = NOTE_FAULT, .client = -1, .event = c->event});
    sim_trace(&r->sim, "copy", "%s-0 has %u batches from offset %lld to %lld", PLAN_COPY_TOPIC_NAME,
              c->book.count, c->book.count ? (long long)c->book.owed[0].offset : -1,
              (long long)sim_copies_end(&c->book));
    end_restore(r);
}

void run_copy(struct run *r, const struct plan_event *e)
{
    struct run_copies *c = r->copies;
    const struct copied_file *files = e->a == PLAN_COPY_NEWER && c->displaced ? c->displaced : c->backup;
    if (c->event || !has_records(files)) {
        r->sim.skipped[e->kind]++;
        sim_trace(&r->sim, "skipped", "%u copy: %s", e->id, c->event ? "one is under way" : "no backup");
        return;
    }
    c->event = e;
    c->chosen = e->a == PLAN_COPY_KAFKA ? as_from_kafka(files) : duplicate(files);
    c->to_delete = e->b & PLAN_COPY_INTO_NEW_TOPIC ? c->book.topic_id : (struct uuid){0};
    c->until_ms = run_now_ms(r) + PATIENCE_MS;
    c->book.paused = true;
}

// ---- the topic --------------------------------------------------------------------------------------------
static void operate(struct run *r, enum plan_kind kind)
{
    if (run_now_ms(r) < r->copies->asked_ms || r->faults_over)
        return;
    r->copies->asked_ms = run_now_ms(r) + BACKUP_MS;
    sim_load_operate(r->sim.load, &(struct plan_event){
                                      .kind = kind, .node = -1, .other = -1, .a = PLAN_COPY_TOPIC, .b = 1});
}

static void back_up(struct run *r, const struct image_partition *p)
{
    struct run_copies *c = r->copies;
    if (run_now_ms(r) < c->backup_ms || p->leader == LEADER_NONE || c->book.count == 0)
        return;
    // After a power cut, the files have holes until the broker has replayed its journal.
    const struct sim_node *leader = sim_broker(&r->sim, p->leader);
    if (!sim_node_replica(leader, c->book.topic_id, 0))
        return;
    c->backup_ms = run_now_ms(r) + BACKUP_MS;
    free_files(&c->backup);
    c->backup = c->next_backup;
    c->next_backup = take_files(r, leader);
}

// A deletion whose outcome was not known may come at any time.
static void follow_topic(struct run_copies *c, const struct image_topic *t)
{
    struct uuid id = t ? topic_id(t) : (struct uuid){0};
    if (uuid_equal(id, c->book.topic_id))
        return;
    c->book.paused = true;
    if (c->book.asking)
        return;
    c->book.topic_id = id;
    c->book.count = c->book.restored = c->book.trimmed = c->book.served = 0;
    c->book.epoch = 0;
    c->yet_to_notice = 0;
    c->asked_ms = 0;
}

// The index of the first owed batch that neither the broker nor the tier has, or the number of all.
static unsigned first_lacking(struct run *r, const struct sim_node *n)
{
    const struct sim_copies *book = r->sim.copies;
    struct disk_log_cursor cursor = {0};
    struct remote_log remote;
    char dir[PATH_BYTES];
    directory_on(r, n, dir);
    remote_log_open(&remote, &r->sim, book->topic_id, 0);
    unsigned i = book->trimmed;
    for (; i < book->count; i++) {
        struct slice batch =
            disk_log_find(world_host_disk(n->host), dir, book->owed[i].offset, false, &cursor);
        if (slice_is_null(batch)) // it may have been appended behind a hole of the copy
            batch = disk_log_search(world_host_disk(n->host), dir, book->owed[i].offset, &cursor);
        if (slice_is_null(batch))
            batch = remote_log_find(&remote, book->owed[i].offset);
        if (slice_is_null(batch) || batch_crc(batch.data) != book->owed[i].crc)
            break;
    }
    remote_log_close(&remote);
    return i;
}

// A listed loss by an unclean election, whose id is 0 if there is none that is still to be judged.
static struct record_loss new_forced_election(struct run *r)
{
    struct record_loss found = {0};
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(committed(r), &arena, &count);
    for (int32_t i = 0; i < count; i++)
        if (uuid_equal(losses[i].topic_id, r->sim.copies->topic_id) &&
            losses[i].id > r->copies->judged_loss && slice_equal_str(losses[i].cause, LOSS_UNCLEAN_ELECTION))
            found = (struct record_loss){.id = losses[i].id, .broker = losses[i].broker};
    arena_fini(&arena);
    return found;
}

// Only the operator of --mistakes forces an election. What that leader lacks is owed no more.
static void judge_elections(struct run *r, const struct image_partition *p)
{
    struct sim_copies *book = r->sim.copies;
    bool may_force = r->sim.counts[PLAN_ELECT] > 0 && !r->sim.plan->keeps_promises;
    struct record_loss loss = may_force ? new_forced_election(r) : (struct record_loss){0};
    book->paused |= loss.id != 0;
    if (loss.id != 0 && book->asking)
        return;
    book->judged_epoch = p->epoch;
    if (loss.id == 0 || !sim_excused(&r->sim, EXCUSE_LEADER_LACKS))
        return;
    r->copies->judged_loss = loss.id;
    unsigned kept = first_lacking(r, sim_broker(&r->sim, loss.broker));
    book->count = kept > book->trimmed ? kept : 0;
    book->served = book->trimmed = book->count > 0 ? book->trimmed : 0;
    book->restored = book->restored < book->count ? book->restored : book->count;
    book->epoch = p->epoch;
}

// The checkpoints name a log by topic and partition, and a broker forgets a deleted one when it opens the
// next of that name. If it is killed before that, an undeclared copy gets the deleted log's start, which
// tiering may have raised.
static void delete_topic(struct run *r, const struct image_partition *p)
{
    struct run_copies *c = r->copies;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct sim_node *n = sim_broker(&r->sim, partition_replicas(p)[i]);
        const struct partition *replica = sim_node_replica(n, c->to_delete, 0);
        if (replica && replica->log)
            c->deleted_start[n->index] = plog_start_offset(replica->log);
    }
    operate(r, PLAN_TOPIC_DELETE);
}

static void on_look(struct run *r, void *data, uint64_t number)
{
    struct run_copies *c = r->copies;
    if (r->sim.rest)
        return;
    run_after(r, LOOK_MS, on_look, NULL, 0);
    if (c->event && (r->faults_over || run_now_ms(r) >= c->until_ms))
        end_restore(r);
    const struct image_topic *t = topic_of(r);
    c->book.paused = c->event != NULL;
    follow_topic(c, t);
    if (t && r->sim.plan->mistakes)
        judge_elections(r, topic_partition(t, 0));
    if (c->book.paused && c->book.asking)
        return;
    if (!t)
        operate(r, PLAN_TOPIC_CREATE);
    else if (!c->event)
        back_up(r, topic_partition(t, 0));
    else if (uuid_equal(topic_id(t), c->to_delete))
        delete_topic(r, topic_partition(t, 0));
    else if (!run_recovery_is_open(r) && stop_replicas(r, topic_partition(t, 0)))
        restore(r, topic_partition(t, 0));
}

void run_copies_begin(struct run *r)
{
    if (!plan_has_event(r->sim.plan, PLAN_COPY))
        return;
    r->copies = calloc(1, sizeof *r->copies);
    MUST(r->copies != NULL);
    r->sim.copies = &r->copies->book;
    r->sim.copies->judged_epoch = INT32_MAX;
    run_after(r, LOOK_MS, on_look, NULL, 0);
}

// The client has seen only the leader's log.
void run_copies_check_replicas(struct run *r)
{
    const struct image_topic *t = r->copies ? topic_of(r) : NULL;
    const struct sim_copies *book = r->sim.copies;
    const struct image_partition *p = t ? topic_partition(t, 0) : NULL;
    for (int32_t i = 0; p && i < p->isr_count; i++) {
        const struct sim_node *n = sim_broker(&r->sim, partition_isr(p)[i]);
        unsigned lacking = first_lacking(r, n);
        if (lacking < book->count)
            sim_fail(&r->sim, COPIES_CHECKER, "n%u is in sync, but lacks the batch at offset %lld", n->index,
                     (long long)book->owed[lacking].offset);
    }
}

// An undeclared copy may bring the remote prefix of another topic along. Its broker then uploads nothing, and
// advises to give up the offsets in front of the files.
static void give_up_foreign_prefix(struct run *r)
{
    const struct sim_copies *book = &r->copies->book;
    const struct image_topic *t = topic_of(r);
    broker_id id =
        t && book->may_pass_for_own && book->restored > 0 ? topic_partition(t, 0)->leader : LEADER_NONE;
    const struct partition *leader =
        id == LEADER_NONE ? NULL : sim_node_replica(sim_broker(&r->sim, id), topic_id(t), 0);
    if (leader && leader->tier && leader->tier->head.objects == 0 && leader->log &&
        plog_has_prefix(leader->log) && leader->state.log_start < book->owed[0].offset &&
        sim_excused(&r->sim, EXCUSE_UNDECLARED_COPY))
        sim_load_delete_records(r->sim.load, PLAN_COPY_TOPIC_NAME, topic_id(t), book->owed[0].offset);
}

void run_copies_accept(struct run *r)
{
    if (r->sim.counts[PLAN_COPY] == 0)
        return;
    sim_load_confirm_restores(r->sim.load, PLAN_COPY_TOPIC_NAME, image_offset(committed(r)));
    give_up_foreign_prefix(r);
}

bool run_copies_have_replaced(const struct run *r, const struct ledger_partition *p)
{
    return r->copies && r->copies->book.restored > 0 && uuid_equal(r->copies->book.topic_id, p->topic_id);
}

bool run_restore_is_open(const struct run *r)
{
    return r->copies && r->copies->event;
}

void run_copies_free(struct run *r)
{
    if (!r->copies)
        return;
    free_files(&r->copies->backup);
    free_files(&r->copies->next_backup);
    free_files(&r->copies->displaced);
    free_files(&r->copies->chosen);
    free(r->copies);
}
