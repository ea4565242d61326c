// SPDX-License-Identifier: Apache-2.0
// last-copy-survives: no broker destroys the last intact copy of a committed record.
//
// It watches each truncation and removal of a segment, so no fault and no election excuses anything: a record
// that the leader has lost must stay in another replica's log or in a cutoff file, or be in a committed
// remote segment. A recovery may also cut what its journal is about to put back.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/record/batch.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_journal.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/records.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/format.h"

#define NAME "last-copy-survives"
#define PATH_BYTES 256

struct last_copy {
    struct sim *sim;
    struct hmap committed;      // record_key -> 1 + the leader epoch when it was last seen committed
    struct hmap deleted;        // by place_key: the offset of the last DeleteRecords, plus one
    struct sim_records records; // of the batch that is being looked at
};

static struct last_copy *of_site[2]; // the world has one hook for both clusters

static uint64_t place_key(const char *topic, int32_t partition)
{
    return hash_bytes_seeded(topic, strlen(topic), (uint64_t)partition);
}

static uint64_t record_key(struct uuid topic, int32_t partition, log_offset offset, int32_t client,
                           uint64_t number)
{
    int64_t parts[] = {partition, offset, client, (int64_t)number};
    return hash_bytes_seeded(parts, sizeof parts, uuid_hash(topic));
}

// ---- looking for another copy -----------------------------------------------------------------------------
struct search {
    struct slice batch;            // wanted
    const char *name;              // TOPIC-N
    const struct vfs_faulty *disk; // being searched
    const char *dir;               // being listed
    const char *cut_path;          // path of the file that is being cut, if it is on this disk
    uint64_t cut_from;             // its bytes from here on do not count
    bool found;
};

static void search_file(void *data, const char *name)
{
    struct search *s = data;
    char path[PATH_BYTES];
    size_t len = strlen(name);
    if (s->found || !(strstr(name, "cutoff") || (len > 4 && strcmp(name + len - 4, ".log") == 0)))
        return;
    (void)snprintf(path, sizeof path, "%s/%s", s->dir, name);
    struct slice file = vfs_faulty_peek(s->disk, path, false);
    if (s->cut_path && strcmp(path, s->cut_path) == 0 && file.len > s->cut_from)
        file.len = (size_t)s->cut_from;
    // A batch that its producer sent again has a later epoch, and may have another offset.
    s->found = file.len > 0 && memmem(file.data, file.len, s->batch.data + BATCH_CRC_START,
                                      s->batch.len - BATCH_CRC_START) != NULL;
}

static void search_dir(void *data, const char *name)
{
    struct search *s = data;
    size_t len = strlen(s->name);
    if (s->found || strncmp(name, s->name, len) != 0 || (name[len] && name[len] != '.') ||
        strstr(name, "-delete"))
        return;
    char path[PATH_BYTES];
    const char *root = s->dir;
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    s->dir = path;
    vfs_faulty_peek_names(s->disk, path, false, search_file, s);
    s->dir = root;
}

static bool has_other_copy(struct sim *sim, struct search s, const struct sim_node *owner, const char *path)
{
    for (unsigned i = 0; i < sim_cluster_count(sim->cluster) && !s.found; i++) {
        const struct sim_node *n = sim_cluster_node(sim->cluster, i);
        s.disk = world_host_disk(n->host);
        s.cut_path = n == owner ? path : NULL;
        for (unsigned k = 0; k < n->dirs_count; k++) {
            s.dir = format_dir_path(k);
            vfs_faulty_peek_names(s.disk, s.dir, false, search_dir, &s);
        }
    }
    return s.found;
}

// ---- a segment is about to be cut -------------------------------------------------------------------------
static const struct ledger_partition *partition_at(struct sim *sim, const struct sim_node *n,
                                                   const char *path)
{
    struct sim_ledger *ledger = sim_checks_ledger(sim->checks);
    const struct image *img = sim_reference_image(sim_checks_reference(sim->checks));
    for (size_t i = 0; i < sim_ledger_count(ledger); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        char dir[PATH_BYTES];
        if (strstr(path, p->topic) && image_partition(img, p->topic_id, p->partition) &&
            disk_log_dir(n, p, dir, sizeof dir) && strncmp(path, dir, strlen(dir)) == 0 &&
            path[strlen(dir)] == '/')
            return sim_topic_is_reserved(p->topic) ? NULL : p;
    }
    return NULL;
}

static bool must_survive(struct last_copy *c, const struct ledger_partition *p, struct slice batch)
{
    uintptr_t deleted = (uintptr_t)hmap_get_u64(&c->deleted, place_key(p->topic, p->partition));
    if (batch_check_crc(batch.data, NULL) != 0 || (uint64_t)batch_base_offset(batch.data) + 1 < deleted ||
        sim_batch_is_foreign(c->sim, p, batch) || sim_records_read(&c->records, batch) != 0 ||
        c->records.count == 0)
        return false;
    const struct sim_record *r = &c->records.list[0];
    uintptr_t seen = (uintptr_t)hmap_get_u64(
        &c->committed, record_key(p->topic_id, p->partition, r->offset, r->client, r->number));
    // A mirror copies a lost record again, and that batch is not committed because the first one was.
    bool is_later_copy = c->sim->mirror && batch_leader_epoch(batch.data) >= (int64_t)seen;
    return seen != 0 && !is_later_copy;
}

// A failback cuts a compacted or damaged log below its fork, and copies that part from the other site.
static bool is_copied_anew(struct sim *sim, const struct ledger_partition *p, struct search s)
{
    struct mirror_pair pair;
    return sim->mirror && mirror_pair_named(sim, p->topic, p->partition, &pair) &&
           pair.state.cut_epoch >= 0 && batch_last_offset(s.batch.data) < pair.state.cut_offset &&
           has_other_copy(sim->peer, s, NULL, NULL);
}

static bool is_tiered(const struct remote_log *remote, struct slice batch)
{
    struct slice copy = remote_log_find(remote, batch_base_offset(batch.data));
    return copy.len == batch.len && memcmp(copy.data + BATCH_CRC_START, batch.data + BATCH_CRC_START,
                                           batch.len - BATCH_CRC_START) == 0;
}

// A recovery cuts the log at a torn write, and then appends the synced batches from the journal. That works
// if the journal has them all from `kept_end` on, where the log will end.
static bool is_replayed(const struct sim_node *n, const struct ledger_partition *p, struct slice batch,
                        log_offset kept_end)
{
    struct disk_journal_log log = {p->topic, p->partition, p->topic_id};
    for (unsigned k = 0; k < n->dirs_count && !n->running; k++) {
        struct disk_journal_find j = disk_journal_find(world_host_disk(n->host), format_dir_path(k), log,
                                                       batch_base_offset(batch.data));
        if (j.from <= kept_end && slice_equal(j.batch, batch))
            return true;
    }
    return false;
}

static void on_discard(void *data, struct world_host *h, const char *path, uint64_t from)
{
    struct last_copy *c = of_site[world_host_name(h)[0] == 'm'];
    const struct sim_node *n = NULL;
    for (unsigned i = 0; i < sim_cluster_count(c->sim->cluster); i++)
        if (sim_cluster_node(c->sim->cluster, i)->host == h)
            n = sim_cluster_node(c->sim->cluster, i);
    struct slice file = vfs_faulty_peek(world_host_disk(h), path, false);
    const struct ledger_partition *p = n && file.len > from ? partition_at(c->sim, n, path) : NULL;
    if (!p)
        return;
    char name[64];
    (void)snprintf(name, sizeof name, "%s-%d", p->topic, p->partition);
    struct remote_log remote;
    remote_log_open(&remote, c->sim, p->topic_id, p->partition);
    log_offset kept_end = strtoll(strrchr(path, '/') + 1, NULL, 10);
    for (struct batch_iter it = batch_iter_of(file); batch_iter_next(&it);) {
        struct search s = {.batch = slice_of(it.batch, it.size), .name = name, .cut_from = from};
        if ((uint64_t)(it.batch - file.data) + it.size <= from) {
            kept_end = batch_last_offset(it.batch) + 1;
            continue;
        }
        if (!is_tiered(&remote, s.batch) && must_survive(c, p, s.batch) &&
            !has_other_copy(c->sim, s, n, path) && !is_replayed(n, p, s.batch, kept_end) &&
            !is_copied_anew(c->sim, p, s) &&
            !(vfs_faulty_is_limited(world_host_disk(h)) && sim_excused(c->sim, EXCUSE_NO_ROOM_TO_SET_ASIDE)))
            sim_fail(c->sim, NAME,
                     "broker %d cuts %s at byte %llu, with the last copy of committed offset %lld", n->id,
                     path, (unsigned long long)from, (long long)batch_base_offset(it.batch));
    }
    remote_log_close(&remote);
}

// ---- the checker ------------------------------------------------------------------------------------------
static void *make(struct sim *s)
{
    struct last_copy *c = calloc(1, sizeof *c);
    MUST(c != NULL);
    c->sim = s;
    hmap_init(&c->committed, HMAP_U64);
    hmap_init(&c->deleted, HMAP_U64);
    of_site[s->site] = c;
    if (plan_is_replicated(s->plan))
        world_set_discard(s->world, on_discard, NULL);
    return c;
}

static void note_committed(struct last_copy *c, const struct sim_note *n, int32_t client, uint64_t number)
{
    const struct image_partition *p = image_partition(sim_committed(c->sim), n->topic_id, n->partition);
    uintptr_t next_epoch = p ? (uintptr_t)p->epoch + 1 : INT32_MAX;
    (void)hmap_put_u64(&c->committed, record_key(n->topic_id, n->partition, n->offset, client, number),
                       (void *)next_epoch);
}

// The leader's audit line has the offset, which the request need not name.
static void note_deletion(struct last_copy *c, const char *line)
{
    const char *topic = strstr(line, " topic="), *partition = strstr(line, " partition="),
               *before = strstr(line, " before=");
    MUST(topic && partition && before);
    char name[32];
    (void)snprintf(name, sizeof name, "%.*s", (int)(partition - topic) - 7, topic + 7);
    uint64_t key = place_key(name, (int32_t)strtol(partition + 11, NULL, 10));
    uintptr_t limit = (uintptr_t)strtoll(before + 8, NULL, 10) + 1;
    if (limit > (uintptr_t)hmap_get_u64(&c->deleted, key))
        (void)hmap_put_u64(&c->deleted, key, (void *)limit);
}

static void note(void *state, const struct sim_note *n)
{
    struct last_copy *c = state;
    size_t count;
    const struct sim_record *records = sim_checks_records(c->sim->checks, &count);
    if (!plan_is_replicated(c->sim->plan))
        return;
    if (n->kind == NOTE_PRODUCE_ANSWER && n->error == 0 && n->acks == -1 && n->offset >= 0)
        note_committed(c, n, n->client, n->first);
    else if (n->kind == NOTE_READ && count > 0)
        note_committed(c, n, records[0].client, records[0].number);
    else if (n->kind == NOTE_LOG && strstr(n->text, "audit: records deleted"))
        note_deletion(c, n->text);
}

static void peer_note(void *state, const struct sim_note *n)
{
    if (n->kind == NOTE_LOG)
        note(state, n);
}

static void drop(void *state)
{
    struct last_copy *c = state;
    if (plan_is_replicated(c->sim->plan))
        world_set_discard(c->sim->world, NULL, NULL);
    hmap_fini(&c->committed);
    hmap_fini(&c->deleted);
    free(c->records.list);
    free(c);
}

const struct sim_checker check_last_copy = {
    .name = NAME,
    .what = "no broker truncates or removes the last intact copy of a committed record",
    .make = make,
    .note = note,
    .peer_note = peer_note,
    .drop = drop,
};
