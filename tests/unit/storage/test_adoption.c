// SPDX-License-Identifier: Apache-2.0
// Copies that are put in the place of a log, and what must not pass for one.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_unreported.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/repair/log_check.h"
#include "storage/small_file.h"
#include "storage/vfs_memory.h"
#include "tests/unit/storage/compaction_fixture.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define HOME "/data/t-0"
#define FILES_MAX 64
#define PER_SEGMENT 10 // batches of one record

enum stop { STOPPED, KILLED, STOPS };
enum copying { REPLACE, OVERWRITE, REPLACE_LOGS, OVERWRITE_LOGS, COPYINGS };

struct backup {
    unsigned count;
    char names[FILES_MAX][64];
    struct slice files[FILES_MAX];
};

// A broker with one log, and a backup.
struct broker {
    struct store store;
    struct vfs_ops ops;       // the disk's, with `memory`
    struct vfs_memory memory; // outlives the process
    uint64_t words[64];
    struct partition_log *log;
    struct backup backup;
};

static struct vfs *fs_of(struct broker *b)
{
    return vfs_faulty_fs(b->store.disk);
}

static const char *path_of(const char *name)
{
    static char path[100];
    (void)snprintf(path, sizeof path, HOME "/%s", name);
    return path;
}

static const char *segment_name(log_offset base, const char *suffix)
{
    static char name[64];
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)base, suffix);
    return name;
}

static bool grow_memory(struct vfs_memory *memory, size_t bytes)
{
    return bytes <= memory->size;
}

static void clear_memory(struct vfs_memory *memory)
{
    memset(memory->base, 0, memory->size);
}

static struct vfs_memory *open_memory(struct vfs *fs, const char *name, size_t bytes_max)
{
    return &((struct broker *)((uintptr_t)fs->ops - offsetof(struct broker, ops)))->memory;
}

static void begin(struct broker *b)
{
    *b = (struct broker){0};
    store_init(&b->store, 1);
    b->memory = (struct vfs_memory){b->words, sizeof b->words, grow_memory, clear_memory};
    b->ops = *fs_of(b)->ops;
    b->ops.open_memory = open_memory;
    fs_of(b)->ops = &b->ops;
    b->log = store_create(&b->store, "t");
    (void)shm_checkpoint_start(b->store.dir, NULL);
    log_dir_loaded(b->store.dir);
}

static void forget(struct backup *backup)
{
    while (backup->count > 0)
        mem_free((void *)(uintptr_t)backup->files[--backup->count].data);
}

static void end(struct broker *b)
{
    plog_drop(b->log);
    forget(&b->backup);
    store_fini(&b->store);
}

static void stop(struct broker *b, enum stop how)
{
    plog_set_high_watermark(b->log, plog_end_offset(b->log));
    if (how == STOPPED) {
        assert_int_equal(plog_close(b->log, NULL), 0);
        store_close_dir(&b->store);
        return;
    }
    assert_int_equal(log_dir_checkpoint(b->store.dir, NULL), 0);
    uint64_t words[sizeof b->words / sizeof *b->words];
    memcpy(words, b->words, sizeof words);
    plog_drop(b->log);
    store_drop_dir(&b->store);
    vfs_faulty_kill(b->store.disk);
    memcpy(b->words, words, sizeof words);
}

// As the server does it, up to the first use of the log.
static void start(struct broker *b)
{
    struct plog_recovery report;
    store_open_dir(&b->store);
    shm_checkpoint_recall(b->store.dir);
    b->log = store_reopen(&b->store, "t", log_dir_was_clean(b->store.dir), &report);
    log_dir_find_losses(b->store.dir);
    (void)shm_checkpoint_start(b->store.dir, NULL);
    log_dir_loaded(b->store.dir);
    int rc = plog_load(b->log, NULL);
    assert_int_equal(rc == ERR_CORRUPT ? plog_load_damaged(b->log, &report, NULL) : rc, 0);
    if (plog_adoption(b->log).kind == PLOG_COPIED_IN)
        plog_adoption_save(b->log);
    plog_copy_reported(b->log);
}

// Appends every `step`th offset of [from, to), and rolls at each multiple of `per_segment`.
static void write_as(struct broker *b, log_offset from, log_offset to, leader_epoch epoch, int step,
                     int per_segment)
{
    for (log_offset offset = from; offset < to; offset += step) {
        if (offset % per_segment < step)
            assert_int_equal(plog_roll(b->log, b->store.now, NULL), 0);
        store_append_ok(&b->store, b->log, &(struct batch_spec){.base = offset, .epoch = epoch});
    }
}

static void write_up_to(struct broker *b, log_offset to, leader_epoch epoch)
{
    write_as(b, plog_end_offset(b->log), to, epoch, 1, PER_SEGMENT);
}

static void delete_below(struct broker *b, log_offset offset)
{
    struct plog_pending_deletion pending;
    assert_int_equal(plog_advance_start(b->log, offset, NULL), 0);
    if (offset == plog_end_offset(b->log))
        assert_int_equal(plog_roll(b->log, b->store.now, NULL), 0);
    assert_int_equal(plog_drop_below_start(b->log, &pending, NULL), 0);
    plog_pending_deletion_remove(&pending);
}

static void add_name(void *data, const char *name)
{
    struct backup *backup = data;
    assert_true(backup->count < FILES_MAX);
    (void)snprintf(backup->names[backup->count], sizeof backup->names[0], "%s", name);
    backup->files[backup->count++] = (struct slice){0};
}

static void back_up(struct broker *b, struct backup *backup)
{
    forget(backup);
    vfs_faulty_peek_names(b->store.disk, HOME, false, add_name, backup);
    for (unsigned i = 0; i < backup->count; i++) {
        struct slice file = vfs_faulty_peek(b->store.disk, path_of(backup->names[i]), false);
        backup->files[i] = slice_of(file.len ? mem_dup(file.data, file.len) : NULL, file.len);
    }
}

static void remove_file(struct broker *b, const char *name)
{
    assert_int_equal(small_file_remove(fs_of(b), path_of(name), NULL), 0);
}

static void put_back(struct broker *b, enum copying how)
{
    struct backup present = {0};
    (void)fs_of(b)->ops->mkdir(fs_of(b), HOME);
    vfs_faulty_peek_names(b->store.disk, HOME, false, add_name, &present);
    for (unsigned i = 0; i < present.count && (how == REPLACE || how == REPLACE_LOGS); i++)
        remove_file(b, present.names[i]);
    for (unsigned i = 0; i < b->backup.count; i++)
        if (how < REPLACE_LOGS || layout_parse(b->backup.names[i]).kind == LAYOUT_LOG)
            assert_int_equal(
                small_file_write(fs_of(b), path_of(b->backup.names[i]), b->backup.files[i], NULL), 0);
}

static void stop_and_back_up(struct broker *b)
{
    stop(b, STOPPED);
    back_up(b, &b->backup);
    start(b);
}

// The backup becomes that of another broker, whose log `fill` writes.
static void back_up_another(struct broker *b, void (*fill)(struct broker *other))
{
    struct broker other;
    begin(&other);
    fill(&other);
    stop(&other, STOPPED);
    back_up(&other, &b->backup);
    start(&other);
    end(&other);
}

static void find_damage(struct broker *b)
{
    struct log_owner locks;
    struct plog_check_result result = {.next = 0};
    owner_init(&locks, b->log);
    while (result.next < plog_end_offset(b->log)) {
        struct plog_check_args args = {.from = result.next, .bound = INT64_MAX, .max_bytes = 1 << 20};
        assert_int_equal(
            plog_check(&(struct plog_owner){&locks.io_lock, &locks.lock, &locks.log}, &args, &result, NULL),
            0);
    }
}

// Reads and the check agree that the log is whole.
static void assert_serves(struct broker *b, log_offset from, log_offset to, int batches)
{
    assert_int_equal(plog_start_offset(b->log), from);
    assert_int_equal(plog_end_offset(b->log), to);
    assert_int_equal(store_verify(b->log), batches);
    find_damage(b);
    assert_false(plog_is_damaged(b->log));
}

static void assert_adopted(struct broker *b, log_offset from, log_offset to, int batches)
{
    struct plog_adoption adoption = plog_adoption(b->log);
    assert_int_equal(adoption.kind, PLOG_COPIED_IN);
    assert_int_equal(adoption.start, from);
    assert_int_equal(adoption.end, to);
    assert_serves(b, from, to, batches);
    for (enum stop how = STOPS; how-- > STOPPED;) {
        stop(b, how);
        start(b);
        assert_int_equal(plog_adoption(b->log).kind, PLOG_NOT_ADOPTED);
        assert_serves(b, from, to, batches);
    }
}

static void assert_damaged(struct broker *b, log_offset from, log_offset to)
{
    struct plog_damage damage;
    find_damage(b);
    assert_int_equal(plog_damage_list(b->log, &damage, 1), 1);
    assert_int_equal(damage.from, from);
    assert_int_equal(damage.to, to);
}

#define FOR_EACH_WAY(how, copying)                                                                           \
    for (enum stop how = STOPPED; (how) < STOPS; (how)++)                                                    \
        for (enum copying copying = REPLACE; (copying) < COPYINGS; (copying)++)

// ---- copies of the same log
static void a_backup_returns_what_retention_took(void **state)
{
    FOR_EACH_WAY(how, copying)
    {
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        stop_and_back_up(&b);
        write_up_to(&b, 40, 2);
        delete_below(&b, 40);
        stop(&b, how);
        put_back(&b, copying);
        start(&b);
        assert_int_equal(plog_adoption(b.log).highest_epoch, 1);
        assert_adopted(&b, 0, 25, 25);
        end(&b);
    }
}

static void a_backup_lies_in_front_of_newer_segments(void **state)
{
    FOR_EACH_WAY(how, copying)
    {
        if (copying == REPLACE || copying == REPLACE_LOGS)
            continue;
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        stop_and_back_up(&b);
        write_up_to(&b, 55, 2);
        delete_below(&b, 40);
        stop(&b, how);
        put_back(&b, copying);
        start(&b);
        assert_adopted(&b, 0, 55, 40);
        end(&b);
    }
}

static void a_newer_backup_begins_later_than_the_older_one_that_it_replaces(void **state)
{
    for (enum stop how = STOPPED; how < STOPS; how++) {
        struct broker b;
        struct backup newer = {0};
        begin(&b);
        write_up_to(&b, 25, 1);
        stop_and_back_up(&b);
        write_up_to(&b, 45, 2);
        delete_below(&b, 20);
        stop(&b, STOPPED);
        back_up(&b, &newer);
        put_back(&b, REPLACE);
        start(&b);
        stop(&b, how);
        forget(&b.backup);
        b.backup = newer;
        put_back(&b, REPLACE);
        start(&b);
        assert_adopted(&b, 20, 45, 25);
        end(&b);
    }
}

static void a_backup_undoes_a_trim_inside_a_segment(void **state)
{
    FOR_EACH_WAY(how, copying)
    {
        if (copying == OVERWRITE_LOGS) // changes nothing
            continue;
        struct broker b;
        begin(&b);
        write_up_to(&b, 8, 1);
        stop_and_back_up(&b);
        delete_below(&b, 5);
        plog_note_start(b.log, NULL);
        stop(&b, how);
        put_back(&b, copying);
        start(&b);
        assert_adopted(&b, 0, 8, 8);
        end(&b);
    }
}

static void a_backup_serves_all_that_its_segments_hold(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 25, 1);
    delete_below(&b, 13);
    stop_and_back_up(&b);
    delete_below(&b, 25);
    stop(&b, STOPPED);
    put_back(&b, REPLACE);
    start(&b);
    assert_adopted(&b, 10, 25, 15);
    end(&b);
}

static void a_backup_of_a_running_broker_ends_with_its_last_whole_batch(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 25, 1);
    back_up(&b, &b.backup);
    for (unsigned i = 0; i < b.backup.count; i++)
        b.backup.files[i].len -= strcmp(b.backup.names[i], segment_name(20, ".log")) == 0 ? 9 : 0;
    delete_below(&b, 25);
    stop(&b, STOPPED);
    put_back(&b, REPLACE);
    start(&b);
    assert_adopted(&b, 0, 24, 24);
    end(&b);
}

static void crash_machine(struct broker *b)
{
    stop(b, KILLED);
    vfs_faulty_crash_hard(b->store.disk);
    clear_memory(&b->memory);
}

static void a_log_that_has_started_over_lower_is_no_copy(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 25, 1);
    delete_below(&b, 23);
    plog_note_start(b.log, NULL);
    assert_int_equal(log_dir_checkpoint(b.store.dir, NULL), 0);
    assert_int_equal(plog_truncate_fully(b.log, 1, NULL), 0);
    write_up_to(&b, 30, 1);
    assert_int_equal(plog_flush_all(b.log, NULL), 0);
    plog_drop(b.log);
    store_drop_dir(&b.store);
    vfs_faulty_crash_hard(b.store.disk);
    start(&b);
    assert_int_equal(plog_adoption(b.log).kind, PLOG_NOT_ADOPTED);
    assert_serves(&b, 1, 30, 29);
    end(&b);
}

// It writes `checksums` without the start, and may crash before its first checkpoint.
static void an_older_release_undoes_no_trim(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 25, 1);
    assert_int_equal(plog_flush_all(b.log, NULL), 0);
    delete_below(&b, 13);
    plog_note_start(b.log, NULL);
    crash_machine(&b);
    struct checksums listed;
    struct strbuf text;
    assert_true(checksums_parse(&listed, vfs_faulty_peek(b.store.disk, path_of(CHECKSUMS_NAME), false)));
    listed.start = -1;
    checksums_format(&listed, &text);
    assert_int_equal(small_file_write(fs_of(&b), path_of(CHECKSUMS_NAME), strbuf_slice(&text), NULL), 0);
    strbuf_fini(&text);
    checksums_fini(&listed);
    start(&b);
    assert_int_equal(plog_adoption(b.log).kind, PLOG_NOT_ADOPTED);
    assert_serves(&b, 13, 25, 12);
    end(&b);
}

static void a_list_that_has_lost_its_last_bytes_is_not_that_of_a_copy(void **state)
{
    for (size_t lost = 1; lost <= 3; lost++) {
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        delete_below(&b, 13);
        stop(&b, STOPPED);
        struct slice list = vfs_faulty_peek(b.store.disk, path_of(CHECKSUMS_NAME), false);
        vfs_faulty_replace(b.store.disk, path_of(CHECKSUMS_NAME), slice_of(list.data, list.len - lost));
        start(&b);
        assert_int_equal(plog_adoption(b.log).kind, PLOG_NOT_ADOPTED);
        assert_serves(&b, 13, 25, 12);
        end(&b);
    }
}

// ---- copies of other logs
static void three_epochs(struct broker *b)
{
    for (leader_epoch epoch = 0; epoch < 3; epoch++)
        write_up_to(b, 12 * (epoch + 1), epoch);
}

static void a_longer_copy_takes_the_place_of_a_short_log_or_of_none(void **state)
{
    for (log_offset present = 0; present < 2; present++)
        FOR_EACH_WAY(how, copying)
        {
            struct broker b;
            begin(&b);
            back_up_another(&b, three_epochs);
            write_up_to(&b, present, 0);
            stop(&b, how);
            put_back(&b, copying);
            start(&b);
            assert_int_equal(plog_adoption(b.log).highest_epoch, 2);
            assert_adopted(&b, 0, 36, 36);
            end(&b);
        }
}

static void records_of_a_lower_epoch_behind_a_copy_survive_a_kill(void **state)
{
    for (leader_epoch epoch = 0; epoch < 2; epoch++) {
        struct broker b;
        begin(&b);
        three_epochs(&b);
        assert_int_equal(plog_flush_all(b.log, NULL), 0);
        assert_int_equal(plog_assign_epoch(b.log, epoch, 36, NULL), 0);
        assert_int_equal(plog_last_epoch(b.log), 2);
        write_up_to(&b, 45, epoch);
        for (enum stop how = STOPS; how-- > STOPPED;) {
            assert_serves(&b, 0, 45, 45);
            stop(&b, how);
            start(&b);
        }
        assert_serves(&b, 0, 45, 45);
        assert_int_equal(plog_last_epoch(b.log), epoch);
        end(&b);
    }
}

// As a follower of Apache Kafka leaves a topic that was compacted and restored.
static void gaps_and_a_fall(struct broker *b)
{
    write_as(b, 0, 10, 3, 1, PER_SEGMENT);
    write_as(b, 12, 34, 4, 3, PER_SEGMENT);
    write_as(b, 34, 45, 1, 1, PER_SEGMENT);
}

// Kafka names a segment after its first batch, and keeps none of Kraft's files.
static void make_kafkas(struct backup *backup)
{
    for (unsigned i = 0; i < backup->count; i++) {
        char *name = backup->names[i];
        if (layout_parse(name).kind == LAYOUT_LOG)
            (void)snprintf(name, sizeof backup->names[i], "%s",
                           segment_name(batch_base_offset(backup->files[i].data), ".log"));
        else if (strcmp(name, PARTITION_METADATA_NAME) != 0 && strcmp(name, EPOCH_CACHE_NAME) != 0)
            (void)snprintf(name, sizeof backup->names[i], "%s", "unrelated");
        if (strcmp(name, EPOCH_CACHE_NAME) == 0) {
            mem_free((void *)(uintptr_t)backup->files[i].data);
            backup->files[i] = slice_str(mem_strdup("0\n1\n1 34\n"));
        }
    }
}

static void kafkas_copy_may_have_gaps_and_falling_epochs(void **state)
{
    for (log_offset present = 0; present <= 60; present += 60)
        FOR_EACH_WAY(how, copying)
        {
            if (copying != REPLACE && copying != REPLACE_LOGS)
                continue;
            struct broker b;
            begin(&b);
            back_up_another(&b, gaps_and_a_fall);
            make_kafkas(&b.backup);
            write_up_to(&b, present, 0);
            stop(&b, how);
            put_back(&b, copying);
            start(&b);
            assert_int_equal(plog_adoption(b.log).highest_epoch, 4);
            assert_adopted(&b, 0, 45, 29);
            end(&b);
        }
}

static void in_a_later_epoch(struct broker *b)
{
    write_up_to(b, 5, 7);
}

static void a_copy_of_the_same_size_is_known_by_its_epoch(void **state)
{
    struct broker b;
    begin(&b);
    back_up_another(&b, in_a_later_epoch);
    write_up_to(&b, 5, 2);
    stop(&b, STOPPED);
    put_back(&b, REPLACE);
    remove_file(&b, "checksums");
    start(&b);
    assert_int_equal(plog_adoption(b.log).highest_epoch, 7);
    assert_adopted(&b, 0, 5, 5);
    end(&b);
}

static void so_may_a_log_directory_that_is_taken_over(void **state)
{
    for (enum stop how = STOPPED; how < STOPS; how++) {
        struct broker b;
        begin(&b);
        back_up_another(&b, gaps_and_a_fall);
        make_kafkas(&b.backup);
        stop(&b, how);
        put_back(&b, REPLACE);
        assert_int_equal(small_file_write(fs_of(&b), "/data/recovery-point-offset-checkpoint",
                                          SLICE_LIT("0\n1\nt 0 31\n"), NULL),
                         0);
        start(&b);
        assert_int_equal(plog_adoption(b.log).kind, PLOG_TAKEN_OVER);
        assert_serves(&b, 0, 45, 29);
        stop(&b, KILLED);
        start(&b);
        assert_serves(&b, 0, 45, 29);
        end(&b);
    }
}

static void a_checkpoint_without_its_checksum_makes_no_log_a_copy(void **state)
{
    struct broker b;
    struct plog_recovery report;
    begin(&b);
    write_up_to(&b, 25, 1);
    stop(&b, STOPPED);
    assert_int_equal(
        small_file_write(fs_of(&b), "/data/cleaner-offset-checkpoint", SLICE_LIT("0\n1\nt 0 0\n"), NULL), 0);
    store_open_dir(&b.store);
    b.log = store_reopen(&b.store, "t", true, &report); // it stays idle
    (void)shm_checkpoint_start(b.store.dir, NULL);
    log_dir_loaded(b.store.dir);
    log_dir__touch(b.store.dir, false);
    stop(&b, KILLED);
    start(&b);
    assert_int_equal(plog_adoption(b.log).kind, PLOG_NOT_ADOPTED);
    end(&b);
}

static void rolled_differently(struct broker *b)
{
    write_as(b, 0, 32, 1, 1, 16);
}

static void segments_that_overlap_give_each_record_once(void **state)
{
    struct broker b;
    begin(&b);
    back_up_another(&b, rolled_differently);
    write_up_to(&b, 35, 1);
    stop(&b, STOPPED);
    put_back(&b, OVERWRITE);
    start(&b);
    assert_true(plog_adoption(b.log).aside_bytes > 0);
    assert_adopted(&b, 0, 35, 35);
    end(&b);
}

static void an_empty_segment_inside_another_is_removed(void **state)
{
    struct broker b;
    begin(&b);
    store_fill(&b.store, b.log, 1, 100);
    stop(&b, STOPPED);
    assert_int_equal(small_file_write(fs_of(&b), path_of(segment_name(50, ".log")), SLICE_LIT(""), NULL), 0);
    start(&b);
    assert_adopted(&b, 0, 100, 1);
    end(&b);
}

// ---- what is set aside
static const char STRAY_LOG[] = "/data/t-0.000000004041424348494a4b4c4d4e4f-stray/00000000000000000000.log";

static void a_directory_of_another_topic_is_not_served(void **state)
{
    struct broker b;
    begin(&b);
    back_up_another(&b, three_epochs);
    write_up_to(&b, 1, 0);
    stop(&b, STOPPED);
    put_back(&b, REPLACE);
    assert_int_equal(partition_metadata_write(fs_of(&b), HOME, (struct uuid){{7}}, true, NULL), 0);
    start(&b);
    assert_true(vfs_faulty_exists(b.store.disk, STRAY_LOG));
    assert_int_equal(plog_end_offset(b.log), 0);
    write_up_to(&b, 2, 0);
    assert_serves(&b, 0, 2, 2);
    end(&b);
}

static void a_first_append_overwrites_no_copy(void **state)
{
    struct broker b;
    begin(&b);
    back_up_another(&b, three_epochs);
    put_back(&b, REPLACE);
    size_t bytes = vfs_faulty_peek(b.store.disk, path_of(segment_name(0, ".log")), false).len;
    write_up_to(&b, 1, 0);
    assert_int_equal(vfs_faulty_peek(b.store.disk, STRAY_LOG, false).len, bytes);
    assert_serves(&b, 0, 1, 1);
    end(&b);
}

static void a_roll_overwrites_no_copy(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 10, 0);
    assert_int_equal(
        small_file_write(fs_of(&b), path_of(segment_name(10, ".log")), SLICE_LIT("batches"), NULL), 0);
    write_up_to(&b, 11, 0);
    assert_int_equal(vfs_faulty_peek(b.store.disk, path_of(segment_name(10, ".log.cutoff")), false).len, 7);
    assert_serves(&b, 0, 11, 11);
    end(&b);
}

static void deleted_records_stay_deleted_after_a_power_failure_but_are_not_unlinked(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 4, 0);
    assert_int_equal(plog_flush_all(b.log, NULL), 0);
    write_up_to(&b, 8, 0);
    delete_below(&b, 6);
    stop(&b, KILLED);
    vfs_faulty_crash_hard(b.store.disk);
    clear_memory(&b.memory);
    start(&b);
    assert_serves(&b, 6, 6, 0);
    assert_true(vfs_faulty_exists(b.store.disk, path_of(segment_name(0, ".replaced-1700000000000.cutoff"))));
    end(&b);
}

// ---- losses stay losses
static void overwrite_a_longer_segment(bool may_have_gaps)
{
    FOR_EACH_WAY(how, copying)
    {
        if (copying != OVERWRITE && copying != OVERWRITE_LOGS)
            continue;
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        stop_and_back_up(&b);
        write_up_to(&b, 45, 1);
        assert_int_equal(plog_flush_all(b.log, NULL), 0);
        if (may_have_gaps)
            assert_int_equal(plog__gap_limit_write(b.log, 45, true, NULL), 0);
        stop(&b, how);
        put_back(&b, copying);
        start(&b);
        assert_damaged(&b, 25, 30);
        assert_int_equal(plog_end_offset(b.log), 45);
        end(&b);
    }
}

static void a_copy_that_overwrites_a_longer_segment_leaves_a_damaged_range(void **state)
{
    overwrite_a_longer_segment(false);
    overwrite_a_longer_segment(true);
}

static void a_removed_segment_is_noticed_whatever_else_is_gone(void **state)
{
    for (log_offset base = 0; base <= 10; base += 10)
        FOR_EACH_WAY(how, copying)
        {
            struct broker b;
            begin(&b);
            write_up_to(&b, 25, 1);
            stop_and_back_up(&b);
            write_up_to(&b, 26, 2);
            assert_int_equal(plog_flush_all(b.log, NULL), 0);
            stop(&b, how);
            put_back(&b, copying);
            remove_file(&b, segment_name(base, ".log"));
            start(&b);
            assert_damaged(&b, base, base + 10);
            end(&b);
        }
}

static void the_loss_of_checksums_alone_undoes_no_trim(void **state)
{
    for (enum stop how = STOPPED; how < STOPS; how++) {
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        delete_below(&b, 13);
        assert_int_equal(plog_flush_all(b.log, NULL), 0);
        stop(&b, how);
        remove_file(&b, CHECKSUMS_NAME);
        start(&b);
        assert_serves(&b, 13, 25, 12);
        end(&b);
    }
}

// A log is not loaded at a clean start, so its note has no epoch at first.
static void the_loss_of_the_last_segment_undoes_no_trim(void **state)
{
    for (int emptied = 0; emptied < 2; emptied++) {
        struct broker b;
        begin(&b);
        write_up_to(&b, 25, 1);
        plog_set_high_watermark(b.log, 25);
        assert_int_equal(plog_advance_start(b.log, 23, NULL), 0);
        stop(&b, STOPPED);
        vfs_faulty_replace(b.store.disk, path_of(segment_name(20, ".log")),
                           emptied ? SLICE_LIT("") : SLICE_NULL);
        start(&b);
        assert_int_equal(plog_adoption(b.log).kind, PLOG_NOT_ADOPTED);
        assert_int_equal(plog_start_offset(b.log), 23);
        end(&b);
    }
}

static void a_kill_between_the_first_write_and_its_note_is_no_loss(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 5, 1);
    stop(&b, STOPPED);
    start(&b);
    vfs_faulty_fail(b.store.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, false);
    struct batch_spec next = {.base = 5, .epoch = 1};
    assert_int_equal(store_append(&b.store, b.log, &next, NULL), ERR_NOSPACE);
    uint64_t before_the_write[sizeof b.words / sizeof *b.words];
    memcpy(before_the_write, b.words, sizeof b.words);
    write_up_to(&b, 6, 1);
    stop(&b, KILLED);
    memcpy(b.words, before_the_write, sizeof b.words);
    store_open_dir(&b.store);
    shm_checkpoint_recall(b.store.dir);
    b.log = store_reopen(&b.store, "t", false, NULL);
    assert_int_equal(plog_end_offset(b.log), 6);
    assert_int_equal(shm_checkpoint_start(b.store.dir, NULL), 0);
    end(&b);
}

static bool proves_its_logs_after_a_kill(struct broker *b)
{
    shm_checkpoint_set_epoch(b->store.dir, 7);
    stop(b, KILLED);
    start(b);
    return shm_checkpoint_intact_epoch(b->store.dir) == 7;
}

static void only_new_damage_puts_the_logs_in_doubt_after_a_kill(void **state)
{
    struct broker b;
    begin(&b);
    write_up_to(&b, 25, 1);
    assert_int_equal(plog_flush_all(b.log, NULL), 0);
    assert_int_equal(vfs_faulty_corrupt(b.store.disk, path_of(segment_name(0, ".log")), 100, 1), 0);
    find_damage(&b);
    assert_true(plog_is_damaged(b.log));
    assert_true(proves_its_logs_after_a_kill(&b));

    assert_int_equal(small_file_remove(fs_of(&b), path_of(segment_name(10, ".log")), NULL), 0);
    assert_false(proves_its_logs_after_a_kill(&b));
    assert_true(proves_its_logs_after_a_kill(&b));
    assert_true(plog_is_damaged(b.log));
    end(&b);
}

static void new_damage_also_counts_if_the_start_that_finds_it_dies(void **state)
{
    struct broker b;
    struct plog_recovery report;
    begin(&b);
    write_up_to(&b, 25, 1);
    assert_int_equal(plog_flush_all(b.log, NULL), 0);
    shm_checkpoint_set_epoch(b.store.dir, 7);
    stop(&b, KILLED);
    assert_int_equal(small_file_remove(fs_of(&b), path_of(segment_name(10, ".log")), NULL), 0);
    store_open_dir(&b.store);
    shm_checkpoint_recall(b.store.dir);
    b.log = store_reopen(&b.store, "t", false, &report);
    stop(&b, KILLED);
    start(&b);
    assert_int_equal(shm_checkpoint_intact_epoch(b.store.dir), -1);
    end(&b);
}

TEST_GROUP("adoption")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_returns_what_retention_took),
        cmocka_unit_test(a_backup_lies_in_front_of_newer_segments),
        cmocka_unit_test(a_newer_backup_begins_later_than_the_older_one_that_it_replaces),
        cmocka_unit_test(a_backup_undoes_a_trim_inside_a_segment),
        cmocka_unit_test(a_backup_serves_all_that_its_segments_hold),
        cmocka_unit_test(a_backup_of_a_running_broker_ends_with_its_last_whole_batch),
        cmocka_unit_test(a_log_that_has_started_over_lower_is_no_copy),
        cmocka_unit_test(an_older_release_undoes_no_trim),
        cmocka_unit_test(a_list_that_has_lost_its_last_bytes_is_not_that_of_a_copy),
        cmocka_unit_test(a_longer_copy_takes_the_place_of_a_short_log_or_of_none),
        cmocka_unit_test(records_of_a_lower_epoch_behind_a_copy_survive_a_kill),
        cmocka_unit_test(a_copy_of_the_same_size_is_known_by_its_epoch),
        cmocka_unit_test(kafkas_copy_may_have_gaps_and_falling_epochs),
        cmocka_unit_test(a_checkpoint_without_its_checksum_makes_no_log_a_copy),
        cmocka_unit_test(so_may_a_log_directory_that_is_taken_over),
        cmocka_unit_test(segments_that_overlap_give_each_record_once),
        cmocka_unit_test(an_empty_segment_inside_another_is_removed),
        cmocka_unit_test(a_directory_of_another_topic_is_not_served),
        cmocka_unit_test(a_first_append_overwrites_no_copy),
        cmocka_unit_test(a_roll_overwrites_no_copy),
        cmocka_unit_test(deleted_records_stay_deleted_after_a_power_failure_but_are_not_unlinked),
        cmocka_unit_test(a_copy_that_overwrites_a_longer_segment_leaves_a_damaged_range),
        cmocka_unit_test(a_removed_segment_is_noticed_whatever_else_is_gone),
        cmocka_unit_test(the_loss_of_checksums_alone_undoes_no_trim),
        cmocka_unit_test(the_loss_of_the_last_segment_undoes_no_trim),
        cmocka_unit_test(only_new_damage_puts_the_logs_in_doubt_after_a_kill),
        cmocka_unit_test(new_damage_also_counts_if_the_start_that_finds_it_dies),
        cmocka_unit_test(a_kill_between_the_first_write_and_its_note_is_no_loss)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
