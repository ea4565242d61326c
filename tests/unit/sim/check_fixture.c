// SPDX-License-Identifier: Apache-2.0
// Made-up nodes for the checkers' tests, and the functions that they ask.
#include "tests/unit/sim/check_fixture.h"

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/metadata_record.h"
#include "core/record/builder.h"
#include "tests/sim/check/reference.h"

static struct check_fixture *running; // sim_fail has no other way to its fixture

void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
{
    struct check_fixture *f = running;
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(f->reason, sizeof f->reason, fmt, args);
    va_end(args);
    (void)snprintf(f->failed, sizeof f->failed, "%s", checker);
    if (!f->armed)
        fail_msg("%s: %s", checker, f->reason);
    longjmp(f->escape, 1);
}

void sim_note(struct sim *s, const struct sim_note *n)
{
    sim_checks_note(s->checks, n);
}

void sim_trace(struct sim *s, const char *who, const char *fmt, ...) {}

const struct image *sim_node_image(struct sim_node *n)
{
    return running->image[n->index];
}

struct quorum *sim_node_quorum(struct sim_node *n)
{
    return n->server ? running->quorum[n->index] : NULL;
}

unsigned sim_cluster_count(const struct sim_cluster *c)
{
    return FIXTURE_NODES;
}

struct sim_node *sim_cluster_node(struct sim_cluster *c, unsigned i)
{
    return &running->node[i];
}

struct sim_node *sim_cluster_active(struct sim_cluster *c)
{
    return &running->node[running->active];
}

bool sim_cluster_member_dir(struct sim_cluster *c, node_id id, struct uuid *dir)
{
    *dir = running->node[id - 1].dirs[0];
    return true;
}

const char *sim_node_neglects(struct sim_node *n, uint64_t patience_ms, const struct image *earlier)
{
    return NULL;
}

unsigned sim_node_segments(const struct sim_node *n)
{
    return 0;
}

void check_fixture_init(struct check_fixture *f, const struct sim_checker *checker)
{
    memset(f, 0, sizeof *f);
    running = f;
    f->plan.controllers = FIXTURE_NODES;
    f->sim = (struct sim){.plan = &f->plan, .world = world_new(1)};
    for (unsigned i = 0; i < FIXTURE_NODES; i++) {
        char name[8];
        (void)snprintf(name, sizeof name, "n%u", i);
        struct quorum *q = f->quorum[i] = calloc(1, sizeof *q);
        assert_non_null(q);
        q->raft_live = true;
        q->dir = mem_strdup("/data0/__cluster_metadata-0");
        q->log_store = &f->log[i];
        q->high_watermark = f->log[i].synced_end = -1;
        q->self = i + 2u; // as in a static quorum
        f->node[i] = (struct sim_node){.sim = &f->sim,
                                       .index = i,
                                       .id = (node_id)i + 1,
                                       .roles = SIM_CONTROLLER | SIM_BROKER,
                                       .dirs_count = 1,
                                       .host = world_host_new(f->sim.world, name),
                                       .server = calloc(1, sizeof(struct server)),
                                       .life = 1};
    }
    f->table[0] = checker;
    f->sim.checks = sim_checks_new_of(&f->sim, f->table);
}

void check_fixture_fini(struct check_fixture *f)
{
    sim_checks_free(f->sim.checks);
    for (unsigned i = 0; i < FIXTURE_NODES; i++) {
        mem_free(f->quorum[i]->dir);
        free(f->quorum[i]);
        free(f->node[i].server);
        image_unref(f->image[i]);
    }
    world_free(f->sim.world);
}

void check_event(struct check_fixture *f, unsigned node)
{
    sim_checks_after_event(f->sim.checks, &f->node[node]);
}

void check_note(struct check_fixture *f, const struct sim_note *n)
{
    sim_checks_note(f->sim.checks, n);
}

void check_write(struct check_fixture *f, unsigned node, const char *path, struct slice bytes, bool durable)
{
    struct vfs *fs = vfs_faulty_fs(world_host_disk(f->node[node].host));
    char dir[256];
    (void)snprintf(dir, sizeof dir, "%s", path);
    for (char *p = strchr(dir + 1, '/'); p; p = strchr(p + 1, '/')) {
        *p = 0;
        int err = fs->ops->mkdir(fs, dir);
        assert_true(err == 0 || err == ERR_EXISTS);
        *p = '/';
    }
    struct vfs_file *file;
    struct iovec iov = {(void *)(uintptr_t)bytes.data, bytes.len};
    assert_int_equal(fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file, NULL), 0);
    assert_int_equal(fs->ops->pwritev(file, &iov, 1, 0), 0);
    vfs_file_unref(file);
    if (durable)
        assert_int_equal(fs->ops->sync_fs(fs, "/"), 0);
}

// ---- what clients see -----------------------------------------------------------------------------------
struct slice check_batch(int client, int32_t partition, uint64_t first, uint32_t count, log_offset base,
                         leader_epoch epoch)
{
    struct builder b;
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    o.base_offset = base;
    o.epoch = epoch;
    builder_init(&b, &o);
    for (uint32_t i = 0; i < count; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "c%d p%d n%llu xxxx", client, partition,
                       (unsigned long long)(first + i));
        builder_append(&b, 1, SLICE_NULL, slice_str(text), NULL, 0);
    }
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    uint8_t *copy = malloc(out.len);
    memcpy(copy, out.data, out.len);
    builder_fini(&b);
    return slice_of(copy, out.len);
}

static struct sim_note topic_note(enum sim_note_kind kind, int client)
{
    return (struct sim_note){.kind = kind,
                             .client = client,
                             .topic = "t",
                             .topic_id = CHECK_TOPIC,
                             .producer_id = -1,
                             .sequence = -1,
                             .acks = 1};
}

void check_sent(struct check_fixture *f, int client, uint64_t first, uint32_t count)
{
    struct sim_note n = topic_note(NOTE_PRODUCE_SENT, client);
    n.first = first;
    n.count = count;
    check_note(f, &n);
}

void check_acked(struct check_fixture *f, int client, uint64_t first, uint32_t count, log_offset at,
                 bool flushed)
{
    struct sim_note n = topic_note(NOTE_PRODUCE_ANSWER, client);
    n.first = first;
    n.count = count;
    n.offset = at;
    n.flushed = flushed;
    check_note(f, &n);
}

void check_read(struct check_fixture *f, int reader, int client, uint64_t first, uint32_t count,
                log_offset at, leader_epoch epoch)
{
    struct sim_note n = topic_note(NOTE_READ, reader);
    n.bytes = check_batch(client, 0, first, count, at, epoch);
    n.offset = at;
    n.count = count;
    n.high_watermark = at + count;
    check_note(f, &n);
    free((void *)(uintptr_t)n.bytes.data);
}

void check_down(struct check_fixture *f, unsigned node, enum sim_cause cause)
{
    struct sim_note n = {.kind = NOTE_NODE_DOWN, .node = &f->node[node], .client = -1, .cause = cause};
    check_note(f, &n);
}

void check_end(struct check_fixture *f)
{
    sim_checks_at_end(f->sim.checks);
}

// ---- committed metadata ---------------------------------------------------------------------------------
void check_commit(struct check_fixture *f, leader_epoch epoch, const struct metadata_record *records,
                  unsigned count)
{
    struct sim_reference *r = sim_checks_reference(f->sim.checks);
    struct builder b;
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    o.base_offset = sim_reference_end(r);
    o.epoch = epoch;
    builder_init(&b, &o);
    for (unsigned i = 0; i < count; i++) {
        uint8_t bytes[1024];
        assert_true(metadata_record_size(&records[i]) <= sizeof bytes);
        assert_int_equal(metadata_record_encode_into(&records[i], bytes), 0);
        builder_append(&b, 1, SLICE_NULL, slice_of(bytes, metadata_record_size(&records[i])), NULL, 0);
    }
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    sim_reference_add(r, out);
    builder_fini(&b);
}

void check_commit_topic(struct check_fixture *f)
{
    check_commit_named_topic(f, "t");
}

void check_commit_named_topic(struct check_fixture *f, const char *name)
{
    static const int32_t replicas[] = {1};
    struct metadata_record r[2];
    metadata_record_init(&r[0], METADATA_TOPIC, 0);
    r[0].body.topic.name = slice_str(name);
    r[0].body.topic.topic_id = CHECK_TOPIC;
    metadata_record_init(&r[1], METADATA_PARTITION, 0);
    r[1].body.partition.topic_id = CHECK_TOPIC;
    r[1].body.partition.partition_id = 0;
    r[1].body.partition.leader = 1;
    r[1].body.partition.replicas = (int32_t *)(uintptr_t)replicas;
    r[1].body.partition.replicas_count = 1;
    r[1].body.partition.isr = (int32_t *)(uintptr_t)replicas;
    r[1].body.partition.isr_count = 1;
    check_commit(f, 1, r, 2);
}
