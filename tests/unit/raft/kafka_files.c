// SPDX-License-Identifier: Apache-2.0
// Builds Kafka's control records, snapshots and quorum-state for the tests of the import.
#include "tests/unit/raft/kafka_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/voters_record.h"
#include "core/record/batch.h"
#include "raft/checkpoint.h"
#include "raft/entry_batch.h"
#include "storage/format/mark.h"

#define PATH_BYTES 128

static void begin(struct builder *b, log_offset base, leader_epoch epoch, bool control)
{
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    opts.base_offset = base;
    opts.epoch = epoch;
    opts.control = control;
    builder_init(b, &opts);
}

// Returns the offset after the batch.
static log_offset finish(struct builder *b, struct strbuf *out)
{
    struct slice bytes;
    assert_int_equal(builder_finish(b, &bytes, NULL), 0);
    strbuf_add(out, bytes.data, bytes.len);
    log_offset next = batch_next_offset(bytes.data);
    builder_fini(b);
    return next;
}

// All of these records are a version, then a number or nothing that Kraft reads, and no tags.
static void add_zeros(struct builder *b, enum control_type type, size_t bytes)
{
    static const uint8_t zeros[16];
    builder_append_control(b, 1, type, slice_of(zeros, bytes));
}

static void add_version(struct builder *b)
{
    struct strbuf value;
    strbuf_init(&value);
    entry_kraft_version_value(1, &value);
    builder_append_control(b, 1, CONTROL_KRAFT_VERSION, strbuf_slice(&value));
    strbuf_fini(&value);
}

// Kafka's order of endpoints is arbitrary, so the one that is dialled comes last.
static void add_voters(struct builder *b, const struct quorum_voter *voters, uint32_t count)
{
    struct kp_voters_record r;
    struct kp_voters_record_voter out[CLUSTER_MAX];
    struct kp_voters_record_endpoint endpoints[CLUSTER_MAX][QUORUM_ENDPOINTS_MAX];
    uint8_t bytes[2048];
    kp_voters_record_init(&r);
    r.voters = out;
    r.voters_count = (int32_t)count;
    for (uint32_t i = 0; i < count; i++) {
        kp_voters_record_voter_init(&out[i]);
        out[i].voter_id = voters[i].id;
        out[i].voter_directory_id = voters[i].directory_id;
        out[i].endpoints = endpoints[i];
        out[i].endpoints_count = (int32_t)voters[i].endpoints_count;
        for (uint32_t k = 0; k < voters[i].endpoints_count; k++) {
            const struct quorum_endpoint *e = &voters[i].endpoints[voters[i].endpoints_count - 1 - k];
            kp_voters_record_endpoint_init(&endpoints[i][k]);
            endpoints[i][k].name = slice_str(e->name);
            endpoints[i][k].host = slice_str(e->host);
            endpoints[i][k].port = e->port;
        }
    }
    size_t size = kp_voters_record_size(&r, 0);
    assert_true(size <= sizeof bytes);
    assert_int_equal(kp_message_encode_into(&kp_voters_record_type, &r, bytes, 0), 0);
    builder_append_control(b, 1, CONTROL_KRAFT_VOTERS, slice_of(bytes, size));
}

static void add_servers(struct builder *b, const struct cluster *c, unsigned mask)
{
    struct quorum_voter voters[CLUSTER_MAX];
    uint32_t count = 0;
    for (unsigned i = 0; i < c->count; i++) {
        if (!(mask >> i & 1))
            continue;
        struct quorum_voter *v = &voters[count++];
        *v = cluster_voter(c, i);
        v->directory_id = c->servers[i].directory;
        v->endpoints[v->endpoints_count++] = (struct quorum_endpoint){"UNREACHABLE", "nowhere", 1};
    }
    add_voters(b, voters, count);
}

// ---- the log ----
struct kafka_log kafka_log_new(const struct cluster *c)
{
    struct kafka_log log = {.c = c};
    strbuf_init(&log.bytes);
    return log;
}

struct kafka_log kafka_log_copy(const struct kafka_log *log)
{
    struct kafka_log copy = *log;
    strbuf_init(&copy.bytes);
    strbuf_add(&copy.bytes, log->bytes.data, log->bytes.len);
    return copy;
}

void kafka_log_free(struct kafka_log *log)
{
    strbuf_fini(&log->bytes);
}

void kafka_log_leader_change(struct kafka_log *log, leader_epoch epoch, unsigned voters)
{
    struct builder b;
    log->epoch = epoch;
    begin(&b, log->end, epoch, true);
    add_zeros(&b, CONTROL_LEADER_CHANGE, 9);
    if (voters) {
        add_version(&b);
        add_servers(&b, log->c, log->voters = voters);
    }
    log->end = finish(&b, &log->bytes);
}

void kafka_log_voters(struct kafka_log *log, unsigned voters)
{
    struct builder b;
    begin(&b, log->end, log->epoch, true);
    if (!log->voters) // the upgrade of a static quorum
        add_version(&b);
    add_servers(&b, log->c, log->voters = voters);
    log->end = finish(&b, &log->bytes);
}

static void append_records(struct kafka_log *log, const struct metadata_record *r, unsigned count)
{
    struct builder b;
    uint8_t value[256];
    size_t size = metadata_record_size(r);
    assert_true(size <= sizeof value);
    assert_int_equal(metadata_record_encode_into(r, value), 0);
    begin(&b, log->end, log->epoch, false);
    for (unsigned i = 0; i < count; i++)
        builder_append(&b, 1, SLICE_NULL, slice_of(value, size), NULL, 0);
    log->end = finish(&b, &log->bytes);
}

void kafka_log_record(struct kafka_log *log, const struct metadata_record *r)
{
    append_records(log, r, 1);
}

void kafka_log_settings(struct kafka_log *log, const char *name, unsigned records)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_CONFIG, 0);
    r.body.config.resource_type = CONFIG_RESOURCE_BROKER;
    r.body.config.resource_name = SLICE_LIT("100");
    r.body.config.name = slice_str(name);
    r.body.config.value = SLICE_LIT("set");
    append_records(log, &r, records);
}

bool kafka_has_setting(const struct image *image, const char *name)
{
    return !slice_is_null(
        image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT("100"), slice_str(name)));
}

// ---- files ----
static struct vfs *disk_of(const struct server *s)
{
    return vfs_faulty_fs(world_host_disk(s->host));
}

static void put(const struct server *s, const char *name, struct strbuf *bytes) // frees `bytes`
{
    assert_int_equal(quorum_file_replace(disk_of(s), CLUSTER_DIR, name, strbuf_slice(bytes), NULL), 0);
    strbuf_fini(bytes);
}

static void put_state(const struct server *s, const struct quorum_state *state, node_id leader)
{
    struct strbuf text;
    char directory[UUID_TEXT_BYTES];
    uuid_format(state->voted_directory, directory);
    strbuf_init(&text);
    strbuf_printf(&text, "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,", leader, state->term,
                  state->voted);
    bool dynamic = s->c->opts.dynamic || s->unlisted;
    if (dynamic)
        strbuf_printf(&text, "\"votedDirectoryId\":\"%s\",\"data_version\":1}", directory);
    for (unsigned i = 0; !dynamic && i < s->c->opts.voters; i++)
        strbuf_printf(&text, "%s{\"voterId\":%u}", i ? "," : "\"currentVoters\":[", i);
    if (!dynamic)
        strbuf_add_str(&text, "],\"data_version\":0}");
    put(s, "quorum-state", &text);
}

// The log's records as they are make a valid snapshot, since no test removes anything.
static void put_snapshot(const struct server *s, const struct kafka_log *log, log_offset end)
{
    struct strbuf file;
    struct builder header, b;
    struct slice voters = SLICE_NULL;
    leader_epoch epoch = 0;
    begin(&b, 0, 0, false);
    for (struct batch_iter it = batch_iter_of(strbuf_slice(&log->bytes));
         batch_iter_next(&it) && batch_base_offset(it.batch) < end;) {
        struct record_iter records;
        struct record r;
        epoch = batch_leader_epoch(it.batch);
        record_iter_init(&records, it.batch, NULL, NULL);
        while (record_iter_next(&records, &r, NULL) == 0) {
            if (!batch_is_control(it.batch))
                builder_append(&b, 1, SLICE_NULL, r.value, NULL, 0);
            else if (control_type_of(r.key) == CONTROL_KRAFT_VOTERS)
                voters = r.value;
        }
        record_iter_fini(&records);
    }
    strbuf_init(&file);
    begin(&header, 0, epoch, true);
    add_zeros(&header, CONTROL_SNAPSHOT_HEADER, 11);
    if (!slice_is_null(voters)) {
        add_version(&header);
        builder_append_control(&header, 1, CONTROL_KRAFT_VOTERS, voters);
    }
    log_offset next = finish(&header, &file);
    size_t body = file.len;
    log_offset records = finish(&b, &file);
    batch_set_base_offset((uint8_t *)file.data + body, next);
    begin(&b, next + records, epoch, true);
    add_zeros(&b, CONTROL_SNAPSHOT_FOOTER, 3);
    (void)finish(&b, &file);
    char name[CHECKPOINT_NAME_BYTES];
    checkpoint_name(end, epoch, "", name);
    put(s, name, &file);
}

void kafka_files_write(struct server *s, const struct kafka_log *log, const struct kafka_dir *d)
{
    struct vfs *fs = disk_of(s);
    struct strbuf segment;
    char name[PATH_BYTES];
    assert_int_equal(fs->ops->mkdir(fs, "data"), 0);
    assert_int_equal(fs->ops->mkdir(fs, CLUSTER_DIR), 0);
    if (d->snapshot_end > 0)
        put_snapshot(s, log, d->snapshot_end);
    strbuf_init(&segment);
    for (struct batch_iter it = batch_iter_of(strbuf_slice(&log->bytes)); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) >= d->log_start)
            strbuf_add(&segment, it.batch, it.size);
    }
    (void)snprintf(name, sizeof name, "%020lld.log", (long long)d->log_start);
    put(s, name, &segment);
    struct quorum_state state = {.term = d->term ? d->term : log->epoch, .voted = d->voted};
    if (d->voted >= 0 && s->c->opts.dynamic)
        state.voted_directory = s->c->servers[d->voted].directory;
    put_state(s, &state, d->leader);
    vfs_faulty_write_back(world_host_disk(s->host));
    s->formatted = true;
    s->kept = (struct quorum_state){.voted = -1};
}

// ---- a stay with Kafka ----
static void newest_cb(void *data, const char *name)
{
    log_offset end;
    leader_epoch epoch;
    if (checkpoint_parse_name(name, &end, &epoch) && end > 0 && strcmp(name, data) > 0)
        (void)snprintf(data, CHECKPOINT_NAME_BYTES, "%s", name);
}

// Kafka knows no members without a vote, so a snapshot with one stays as Kraft wrote it.
static void untag_snapshot(const struct server *s, const char *name)
{
    char path[PATH_BYTES];
    struct checkpoint_info info;
    struct quorum_voter voters[CLUSTER_MAX];
    (void)snprintf(path, sizeof path, CLUSTER_DIR "/%s", name);
    assert_int_equal(checkpoint_read(disk_of(s), path, &info, NULL, NULL, NULL), 0);
    uint32_t count = voter_set_voters(info.voters);
    bool only_voters = info.voters && count == info.voters->count;
    for (uint32_t i = 0; only_voters && i < count; i++)
        voters[i] = info.voters->servers[i].voter;
    voter_set_unref(info.voters);
    if (!only_voters)
        return;
    struct slice old = vfs_faulty_peek(world_host_disk(s->host), path, false);
    struct strbuf file;
    struct builder header;
    strbuf_init(&file);
    begin(&header, 0, batch_leader_epoch(old.data), true);
    add_zeros(&header, CONTROL_SNAPSHOT_HEADER, 11);
    if (info.dynamic) {
        add_version(&header);
        add_voters(&header, voters, count);
    }
    (void)finish(&header, &file);
    strbuf_add(&file, old.data + batch_size(old.data), old.len - batch_size(old.data));
    put(s, name, &file);
}

void kafka_files_imitate(struct server *s)
{
    struct quorum_state state;
    struct mark mark;
    bool found;
    char newest[CHECKPOINT_NAME_BYTES] = "";
    if (quorum_state_read(disk_of(s), CLUSTER_DIR, &state, NULL, NULL) != 0)
        return;
    put_state(s, &state, state.elected ? state.voted : -1);
    vfs_faulty_peek_names(world_host_disk(s->host), CLUSTER_DIR, false, newest_cb, newest);
    if (newest[0])
        untag_snapshot(s, newest);
    assert_int_equal(mark_open(&mark, disk_of(s), CLUSTER_DIR "/raft-mark", &found, NULL), 0);
    assert_int_equal(mark_write(&mark, mark.end + 1000, NULL), 0); // as if Kafka had truncated that much
    mark_close(&mark);
    vfs_faulty_write_back(world_host_disk(s->host));
}
