// SPDX-License-Identifier: Apache-2.0
// Small files against a register each: what was written with success is read after any stop, and nothing else
// but what a failed write may have left. quorum-state, meta.properties, partition.metadata, the synced mark,
// checkpoints of offsets, the manifest, raft snapshots.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "core/base/mem.h"
#include "raft/checkpoint.h"
#include "raft/quorum_state.h"
#include "storage/format/checkpoint.h"
#include "storage/layout.h"
#include "storage/format/manifest.h"
#include "storage/format/mark.h"
#include "storage/format/meta_properties.h"
#include "storage/format/partition_metadata.h"
#include "storage/small_file.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/sim/log/lm_run.h"

#define DIR "/data"
#define MAYBE_MAX 64
#define SNAPSHOT_RECORDS 40u // of metadata in a raft snapshot

enum { QUORUM_STATE, META_PROPERTIES, PARTITION_METADATA, MARK, OFFSETS, MANIFEST, SNAPSHOT, SLOTS };
static const char *const slot_names[SLOTS] = {
    "quorum-state", "meta.properties", "partition.metadata", "mark", "checkpoint", "manifest", "snapshot"};

// What a file may hold. Values are numbers that rise; 0: there is none.
struct slot {
    uint64_t sure;             // written with success (the mark: synced)
    uint64_t newest;           // what is read while the process lives; MARK: written, perhaps not synced
    uint64_t maybe[MAYBE_MAX]; // written since without
    unsigned maybe_count;
};
struct files {
    struct lm_run *run;
    struct vfs_faulty *disk;
    struct vfs *fs;
    struct slot slots[SLOTS];
    struct mark mark; // open while the process lives
    uint64_t value;   // the last one given out
    uint64_t failed_before;
    bool fatal, faults, crashes;
};

static struct uuid id_of(uint64_t value)
{
    struct uuid id;
    memset(&id, 0x51, sizeof(id));
    memcpy(id.b + 8, &value, sizeof(value));
    return id;
}

static uint64_t value_of(struct uuid id)
{
    uint64_t value;
    memcpy(&value, id.b + 8, sizeof(value));
    return value;
}

// ---- the files --------------------------------------------------------------------------------------------
static int write_manifest(struct files *f, uint64_t v, struct errmsg *msg)
{
    struct manifest_writer w;
    struct strbuf text;
    struct manifest_sums sums = {1, 2, 3};
    manifest_begin(&w);
    for (int i = 0; i < 3; i++)
        manifest_add(&w, &(struct manifest_entry){.topic = slice_str("t"),
                                                  .partition = i,
                                                  .topic_id = id_of(v),
                                                  .end = (log_offset)v + i,
                                                  .last_epoch = -1});
    manifest_end(&w, &sums, &text);
    int rc = small_file_replace(f->fs, DIR "/" MANIFEST_NAME, strbuf_slice(&text), true, msg);
    strbuf_fini(&text);
    return rc;
}

static int write_offsets(struct files *f, uint64_t v, struct errmsg *msg)
{
    struct checkpoint_writer w;
    struct strbuf text;
    checkpoint_begin(&w);
    for (int i = 0; i < 40; i++)
        checkpoint_add(&w, "a-topic-with-a-name", i, (log_offset)v + i);
    checkpoint_end(&w, &text);
    int rc = small_file_replace(f->fs, DIR "/" CHECKPOINT_RECOVERY_POINT, strbuf_slice(&text), true, msg);
    strbuf_fini(&text);
    return rc;
}

static int write_snapshot(struct files *f, uint64_t v, struct errmsg *msg)
{
    struct slice values[SNAPSHOT_RECORDS];
    uint8_t bytes[SNAPSHOT_RECORDS][100];
    for (unsigned i = 0; i < SNAPSHOT_RECORDS; i++) {
        memset(bytes[i], (int)(v + i), sizeof(bytes[i]));
        values[i] = slice_of(bytes[i], sizeof(bytes[i]));
    }
    struct checkpoint_info info = {
        .end_offset = (log_offset)v, .epoch = 1, .index = v, .term = 1, .conf_index = 1, .dynamic = true};
    return checkpoint_write(f->fs, DIR, &info, NULL, values, SNAPSHOT_RECORDS, msg);
}

static int write_slot(struct files *f, unsigned k, uint64_t v, struct errmsg *msg)
{
    struct quorum_state state = {
        .term = (leader_epoch)v, .voted = (node_id)(v % 1000), .voted_directory = id_of(v)};
    struct meta_properties props = {.cluster_id = "cluster", .id = (node_id)v, .directory_id = id_of(v)};
    switch (k) {
    case QUORUM_STATE:
        return quorum_state_write(f->fs, DIR, true, "cluster", NULL, &state, msg);
    case META_PROPERTIES:
        return meta_properties_write(f->fs, DIR, &props, msg);
    case PARTITION_METADATA:
        return partition_metadata_write(f->fs, DIR, id_of(v), true, msg);
    case OFFSETS:
        return write_offsets(f, v, msg);
    case MANIFEST:
        return write_manifest(f, v, msg);
    case SNAPSHOT:
        return write_snapshot(f, v, msg);
    default:
        return mark_write(&f->mark, (log_offset)v, msg);
    }
}

// ---- reading them -----------------------------------------------------------------------------------------
static int note_offset(void *data, const struct checkpoint_entry *e)
{
    uint64_t *v = data, is = (uint64_t)(e->offset - e->partition);
    if (*v && *v != is)
        return ERR_CORRUPT;
    *v = is;
    return 0;
}

static int note_manifest(void *data, const struct manifest_entry *e)
{
    uint64_t *v = data, is = value_of(e->topic_id);
    if ((*v && *v != is) || e->end != (log_offset)is + e->partition)
        return ERR_CORRUPT;
    *v = is;
    return 0;
}

static int newest_snapshot(void *data, const char *name, bool is_dir)
{
    log_offset *best = data, end;
    leader_epoch epoch;
    if (!is_dir && checkpoint_parse_name(name, &end, &epoch) && end > *best)
        *best = end;
    return 0;
}

static int count_value(void *data, struct slice value, struct errmsg *msg)
{
    unsigned *count = data;
    ++*count;
    return 0;
}

static int read_snapshot(struct files *f, uint64_t *v, struct errmsg *msg)
{
    log_offset best = -1;
    char name[CHECKPOINT_NAME_BYTES], path[LAYOUT_PATH_BYTES];
    struct checkpoint_info info;
    unsigned count = 0;
    int rc = f->fs->ops->list(f->fs, DIR, newest_snapshot, &best);
    if (rc || best < 0)
        return rc ? rc : ERR_NOTFOUND;
    checkpoint_name(best, 1, "", name);
    (void)snprintf(path, sizeof(path), DIR "/%s", name);
    rc = checkpoint_read(f->fs, path, &info, count_value, &count, msg);
    if (rc)
        return rc;
    voter_set_unref(info.voters);
    *v = info.index == (raft_index)best && count == SNAPSHOT_RECORDS ? (uint64_t)best : 0;
    return 0;
}

static int read_text(struct files *f, unsigned k, uint64_t *v, struct errmsg *msg)
{
    char *text;
    size_t len;
    struct manifest_sums sums = {1, 2, 3};
    int rc = small_file_read(f->fs, k == OFFSETS ? DIR "/" CHECKPOINT_RECOVERY_POINT : DIR "/" MANIFEST_NAME,
                             &text, &len, msg);
    if (rc)
        return rc;
    rc = k == OFFSETS ? checkpoint_parse(slice_of(text, len), note_offset, v, msg)
                      : manifest_parse(slice_of(text, len), &sums, note_manifest, v, msg);
    mem_free(text);
    return rc;
}

static int read_slot(struct files *f, unsigned k, uint64_t *v, struct errmsg *msg)
{
    struct quorum_state state;
    struct meta_properties props;
    struct uuid id;
    int rc;
    *v = 0;
    switch (k) {
    case QUORUM_STATE:
        rc = quorum_state_read(f->fs, DIR, &state, NULL, msg);
        *v = rc || value_of(state.voted_directory) != (uint64_t)state.term ? 0 : (uint64_t)state.term;
        return rc;
    case META_PROPERTIES:
        rc = meta_properties_read(f->fs, DIR, &props, msg);
        *v = rc || value_of(props.directory_id) != (uint64_t)props.id ? 0 : (uint64_t)props.id;
        return rc;
    case PARTITION_METADATA:
        rc = partition_metadata_read(f->fs, DIR, &id, msg);
        *v = rc ? 0 : value_of(id);
        return rc;
    case MARK:
        *v = (uint64_t)f->mark.end;
        return *v ? 0 : ERR_NOTFOUND;
    case SNAPSHOT:
        return read_snapshot(f, v, msg);
    default:
        return read_text(f, k, v, msg);
    }
}

// ---- steps ------------------------------------------------------------------------------------------------
static void add_maybe(struct files *f, struct slot *s, uint64_t v)
{
    LM_CHECK(f->run, "model", s->maybe_count < MAYBE_MAX, "too many values");
    s->maybe[s->maybe_count++] = v;
}

static void check_slot(struct files *f, unsigned k)
{
    struct slot *s = &f->slots[k];
    struct errmsg msg = {""};
    uint64_t v;
    int rc = read_slot(f, k, &v, &msg);
    bool known = rc == 0 && v == s->sure;
    for (unsigned i = 0; i < s->maybe_count && rc == 0; i++)
        known = known || s->maybe[i] == v;
    LM_CHECK(f->run, "acked-is-durable", rc == ERR_NOTFOUND ? s->sure == 0 : known,
             "%s: %llu was written, it now has %llu (%s %s)", slot_names[k], (unsigned long long)s->sure,
             (unsigned long long)v, err_text(rc), msg.text);
    s->newest = v;
}

static void open_mark(struct files *f)
{
    bool found;
    struct errmsg msg = {""};
    int rc = mark_open(&f->mark, f->fs, DIR "/raft-mark", &found, &msg);
    if (rc == 0)
        rc = f->fs->ops->sync_dir(f->fs, DIR); // as the metadata log does
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0, "%s", msg.text);
}

static void stop(struct files *f)
{
    unsigned how = (unsigned)lm_random(f->run, f->crashes ? 3 : 1);
    static const char *const names[] = {"kill", "the machine stops",
                                        "the machine stops, nothing unsynced is left"};
    uint64_t seed = lm_random(f->run, UINT64_MAX);
    lm_note(f->run, "%s", names[how]);
    f->run->told->stops++;
    mark_close(&f->mark);
    vfs_faulty_heal(f->disk);
    f->fatal = false;
    if (how == 0)
        vfs_faulty_kill(f->disk);
    else if (how == 1)
        vfs_faulty_crash(f->disk, seed);
    else
        vfs_faulty_crash_hard(f->disk);
    open_mark(f);
    for (unsigned k = 0; k < SLOTS; k++) {
        struct slot *s = &f->slots[k];
        check_slot(f, k);
        if (how == 0) // what is read may be in the page cache only
            continue;
        s->sure = s->newest;
        s->maybe_count = 0;
    }
}

static void write_one(struct files *f, unsigned k)
{
    struct slot *s = &f->slots[k];
    struct errmsg msg = {""};
    uint64_t v = ++f->value, before = vfs_faulty_failed(f->disk);
    lm_note(f->run, "write %s %llu", slot_names[k], (unsigned long long)v);
    int rc = write_slot(f, k, v, &msg);
    bool synced = k != MARK;
    if (rc == 0 && k == MARK && lm_one_in(f->run, 2)) {
        rc = mark_sync(&f->mark, &msg);
        synced = rc == 0;
        lm_outcome(f->run, " and sync: %s", err_text(rc));
    }
    bool failed = vfs_faulty_failed(f->disk) > before;
    lm_outcome(f->run, " %s%s", rc ? err_text(rc) : "", failed ? ", a call failed" : "");
    LM_CHECK(f->run, "no-error-without-a-cause", rc == 0 || failed, "%s: %s", slot_names[k], msg.text);
    LM_CHECK(f->run, "an-error-is-answered", rc || !failed || f->fatal || k == SNAPSHOT,
             "%s: a call failed, and the write is answered as done", slot_names[k]);
    if (rc == 0 && synced && !(failed && f->fatal)) {
        s->sure = s->newest = v;
        s->maybe_count = 0;
    } else {
        add_maybe(f, s, v);
    }
    if (rc && k == SNAPSHOT)
        f->value++; // the next one has another name
    if (rc || failed)
        stop(f); // a node that could not write stops
    else if (k != MARK)
        check_slot(f, k);
}

static void arm(struct files *f)
{
    static const int errs[] = {ERR_IO, ERR_NOSPACE, ERR_NOSPACE};
    unsigned kind = (unsigned)lm_random(f->run, 3); // an error, a full disk, the end of the process
    uint64_t n = 1 + lm_random(f->run, 8);
    bool partial = lm_one_in(f->run, 2);
    if (!f->faults || !lm_one_in(f->run, 3))
        return;
    f->fatal = kind == 2;
    vfs_faulty_fail(f->disk, VFS_CALL_ANY, n, errs[kind], f->fatal, partial);
}

static void begin(struct files *f, struct lm_run *r)
{
    *f = (struct files){.run = r, .faults = true, .crashes = true};
    f->disk = vfs_faulty_new(lm_random(r, UINT64_MAX));
    f->fs = vfs_faulty_fs(f->disk);
    struct errmsg msg;
    int rc = f->fs->ops->mkdir(f->fs, DIR);
    if (rc == 0)
        rc = f->fs->ops->sync_dir(f->fs, "/");
    LM_CHECK(r, "model", rc == 0, "no directory");
    (void)msg;
    open_mark(f);
}

static void end(struct files *f)
{
    mark_close(&f->mark);
    f->run->told->faults += vfs_faulty_failed(f->disk);
    LM_CHECK(f->run, "descriptors-and-memory-bounded", vfs_faulty_open_files(f->disk) == 0,
             "files are left open");
    vfs_faulty_free(f->disk);
    LM_CHECK(f->run, "descriptors-and-memory-bounded", lm_blocks() == 0, "%ld blocks of memory are lost",
             lm_blocks());
}

static void run_files(struct lm_run *r)
{
    struct files f;
    begin(&f, r);
    f.faults = lm_one_in(r, 2);
    f.crashes = !lm_one_in(r, 4);
    unsigned steps = 10 + (unsigned)lm_random(r, 100);
    for (unsigned i = 0; i < steps; i++) {
        r->told->step++;
        arm(&f);
        if (lm_one_in(r, 6))
            stop(&f);
        else
            write_one(&f, (unsigned)lm_random(r, SLOTS));
        vfs_faulty_heal(f.disk);
        f.fatal = false;
    }
    stop(&f);
    end(&f);
}
const struct lm_model lm_files = {"files", run_files};

// Each file is written over; each time the next call fails, or ends the process.
static void run_turns(struct lm_run *r)
{
    static const int errs[] = {ERR_IO, ERR_NOSPACE, ERR_NOSPACE, ERR_NOSPACE};
    unsigned mode = (unsigned)(r->seed % 4), k = (unsigned)(r->seed / 4 % SLOTS);
    for (uint64_t n = 1;; n++) {
        struct files f;
        r->told->lines = 0;
        r->told->step = n;
        begin(&f, r);
        f.faults = false;
        f.crashes = mode == 3;
        write_one(&f, k);
        f.fatal = mode >= 2;
        vfs_faulty_fail(f.disk, VFS_CALL_ANY, n, errs[mode], f.fatal, n & 1);
        write_one(&f, k);
        bool reached = vfs_faulty_failed(f.disk) > 0;
        vfs_faulty_heal(f.disk);
        f.fatal = false;
        write_one(&f, k);
        stop(&f);
        end(&f);
        if (!reached)
            break;
    }
}
const struct lm_model lm_files_turns = {"files-turns", run_turns};

// Each file is written, then read again and again; each time the next call that only reads fails. That is
// told as what it is: not as a file that is missing or damaged, which a node would replace.
static int read_again(struct files *f, unsigned k, uint64_t *v, struct errmsg *msg)
{
    bool found;
    if (k == MARK) {
        mark_close(&f->mark);
        int rc = mark_open(&f->mark, f->fs, DIR "/raft-mark", &found, msg);
        if (rc)
            return rc;
    }
    return read_slot(f, k, v, msg);
}

static void run_reads(struct lm_run *r)
{
    static const enum vfs_call kinds[] = {VFS_CALL_OPEN, VFS_CALL_READ, VFS_CALL_STAT, VFS_CALL_LIST};
    struct files f;
    begin(&f, r);
    f.faults = f.crashes = false;
    for (unsigned k = 0; k < SLOTS; k++)
        for (uint64_t i = lm_random(r, 3); i < 3; i++)
            write_one(&f, k);
    for (unsigned i = 0; i < 4 * SLOTS; i++) {
        bool reached = true;
        for (uint64_t n = 1; reached; n++) {
            unsigned k = i / 4;
            uint64_t v = 0, before = vfs_faulty_failed(f.disk);
            uint64_t has = k == MARK ? (uint64_t)f.mark.end : f.slots[k].newest;
            struct errmsg msg = {""};
            r->told->step++;
            vfs_faulty_fail(f.disk, kinds[i % 4], n, ERR_IO, false, false);
            int rc = read_again(&f, k, &v, &msg);
            reached = vfs_faulty_failed(f.disk) > before;
            vfs_faulty_heal(f.disk);
            lm_note(r, "read %s, call %llu of kind %d fails: %s %s", slot_names[k], (unsigned long long)n,
                    (int)kinds[i % 4], err_text(rc), msg.text);
            LM_CHECK(r, "a-failed-read-is-told", rc == 0 ? v == has : reached && rc == ERR_IO,
                     "%s: %s, and it has %llu", slot_names[k], err_text(rc), (unsigned long long)has);
            if (rc && k == MARK)
                open_mark(&f);
        }
    }
    stop(&f);
    end(&f);
}
const struct lm_model lm_files_reads = {"files-reads", run_reads};
