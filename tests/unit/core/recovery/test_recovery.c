// SPDX-License-Identifier: Apache-2.0
// Copies of the metadata, the choice among them, and the first image of a recovered or restored quorum.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/loss/lost_logs.h"
#include "core/metadata/metadata_version.h"
#include "core/metadata/replay.h"
#include "core/metadata/snapshot.h"
#include "core/recovery/restore.h"
#include "tests/unit/test_group.h"

#define NODES 5
#define LOGS_MAX 8
#define BACKUP_MS 1000

static struct {
    struct metadata_copy nodes[NODES]; // 0 is the source, the others are the brokers with these ids
    const struct metadata_copy *list[NODES];
    copy_log logs[NODES][LOGS_MAX];
    struct strbuf notes;
    struct image *founded;
} w;

static struct uuid id_of(uint8_t n)
{
    return (struct uuid){{7, n}};
}

// Appends a record to a node's copy, in this epoch.
static void apply(int node, leader_epoch epoch, const struct metadata_record *r)
{
    struct image_builder *b = image_builder_create(w.nodes[node].image);
    assert_int_equal(image_replay(b, r, w.nodes[node].header.end_offset, epoch, NULL), 0);
    struct image *next = image_builder_finish(b);
    metadata_copy_set_image(&w.nodes[node], next);
    image_unref(next);
}

static void no_op(int node, leader_epoch epoch)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_NO_OP, 0);
    apply(node, epoch, &r);
}

// One partition on the brokers 1, 2 and 3, which 1 leads in epoch 5.
static void add_topic(int node, const char *name, uint8_t id)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_TOPIC, 0);
    r.body.topic = (struct kp_topic_record){.name = slice_str(name), .topic_id = id_of(id)};
    apply(node, 1, &r);
    int32_t replicas[] = {1, 2, 3};
    metadata_record_init(&r, METADATA_PARTITION, 0);
    r.body.partition = (struct kp_partition_record){.topic_id = id_of(id),
                                                    .replicas = replicas,
                                                    .replicas_count = 3,
                                                    .isr = replicas,
                                                    .isr_count = 3,
                                                    .leader = 1,
                                                    .leader_epoch = 5};
    apply(node, 1, &r);
}

static void add_log(int broker, const char *topic, uint8_t id, partition_id partition, leader_epoch epoch,
                    time_ms created)
{
    struct kp_metadata_copy_header *h = &w.nodes[broker].header;
    h->logs[h->logs_count++] = (copy_log){.topic = slice_str(topic),
                                          .topic_id = id ? id_of(id) : UUID_ZERO,
                                          .partition = partition,
                                          .directory_id = id_of((uint8_t)(100 + broker)),
                                          .leader_epoch = epoch,
                                          .created_ms = created};
}

static void share_source_with(int node)
{
    metadata_copy_set_image(&w.nodes[node], w.nodes[0].image);
}

static int try_found(bool restore, bool brokers_missing)
{
    struct founding f = {.copies = w.list,
                         .count = NODES,
                         .source = &w.nodes[0],
                         .brokers_missing = brokers_missing,
                         .restore = restore,
                         .notes = &w.notes};
    image_unref(w.founded);
    w.founded = NULL;
    int err = founding_generation(w.list, NODES, &f.generation, NULL);
    return err ? err : founding_image(&f, &w.founded, NULL);
}

static void found(bool restore, bool brokers_missing)
{
    assert_int_equal(try_found(restore, brokers_missing), 0);
}

static const struct image_partition *founded(const char *topic, partition_id index)
{
    const struct image_topic *t = image_topic_named(w.founded, slice_str(topic));
    assert_non_null(t);
    return topic_partition(t, index);
}

static void assert_replicas(const struct image_partition *p, const char *ids)
{
    char text[16] = "";
    for (uint32_t i = 0; i < p->replicas_count; i++)
        text[i] = (char)('0' + partition_replicas(p)[i]);
    assert_string_equal(text, ids);
}

static int set_up(void **state)
{
    for (int i = 0; i < NODES; i++) {
        metadata_copy_init(&w.nodes[i]);
        w.list[i] = &w.nodes[i];
        w.nodes[i].header.node_id = i > 0 ? i : -1;
        w.nodes[i].header.is_broker = w.nodes[i].header.logs_listed = i > 0;
        w.nodes[i].header.logs = w.logs[i];
    }
    w.nodes[0].header.time_ms = BACKUP_MS;
    struct metadata_record r;
    metadata_record_init(&r, METADATA_FEATURE_LEVEL, 0);
    r.body.feature_level.name = SLICE_LIT(FEATURE_METADATA_VERSION);
    r.body.feature_level.feature_level = METADATA_VERSION_MAX;
    apply(0, 1, &r);
    add_topic(0, "t", 1);
    return 0;
}

static int tear_down(void **state)
{
    for (int i = 0; i < NODES; i++)
        metadata_copy_fini(&w.nodes[i]);
    strbuf_fini(&w.notes);
    image_unref(w.founded);
    w.founded = NULL;
    return 0;
}

static int decode(struct slice bytes, struct image_hash *hash)
{
    struct metadata_copy copy;
    metadata_copy_init(&copy);
    int err = metadata_copy_decode(&copy, bytes, NULL);
    *hash = image_hash_of(copy.image);
    assert_true(err != 0 || image_offset(copy.image) == image_offset(w.nodes[0].image));
    metadata_copy_fini(&copy);
    return err;
}

// No checksum covers a batch's epoch, which a copy does not use.
static void a_damaged_copy_is_refused_or_unchanged(void **state)
{
    struct strbuf bytes;
    struct image_hash expected = image_hash_of(w.nodes[0].image), hash;
    strbuf_init(&bytes);
    assert_int_equal(metadata_copy_encode(&w.nodes[0], true, &bytes, NULL), 0);
    assert_int_equal(decode(strbuf_slice(&bytes), &hash), 0);
    assert_memory_equal(&hash, &expected, sizeof hash);
    for (size_t i = 0; i < bytes.len; i++) {
        assert_int_not_equal(decode(slice_of(bytes.data, i), &hash), 0);
        bytes.data[i] ^= 4;
        if (decode(strbuf_slice(&bytes), &hash) == 0)
            assert_memory_equal(&hash, &expected, sizeof hash);
        bytes.data[i] ^= 4;
    }
    strbuf_fini(&bytes);
}

static void the_epoch_counts_before_the_end_offset(void **state)
{
    share_source_with(1);
    share_source_with(2);
    assert_ptr_equal(founding_best(w.list, NODES), &w.nodes[0]);
    no_op(1, 1);
    no_op(1, 1);
    assert_ptr_equal(founding_best(w.list, NODES), &w.nodes[1]);
    no_op(2, 2);
    assert_ptr_equal(founding_best(w.list, NODES), &w.nodes[2]);
    assert_null(founding_best(w.list + 3, 2));
}

static void a_broker_that_knows_more_conflicts_with_a_longer_copy(void **state)
{
    for (int i = 1; i < NODES; i++)
        share_source_with(i);
    add_topic(2, "other", 2);
    struct metadata_record change;
    metadata_record_init(&change, METADATA_PARTITION_CHANGE, 0);
    change.body.partition_change.topic_id = id_of(1);
    change.body.partition_change.partition_id = 0;
    apply(3, 1, &change);
    metadata_copy_set_marks(&w.nodes[4], &(struct history_marks){.applied = {3, 1}});
    no_op(0, 2);
    for (int i = 1; i < NODES; i++)
        assert_int_equal(founding_conflicts(&w.nodes[0], &w.nodes[i], NULL), i > 1);
}

static void counters_jump_past_every_copy(void **state)
{
    metadata_copy_set_marks(&w.nodes[1], &(struct history_marks){.fence = 70, .applied = {1, 2}});
    found(false, false);
    assert_int_equal(generation_of(w.founded), 70 + FOUNDING_TERM_JUMP);
    assert_int_equal(image_epoch(w.founded), generation_of(w.founded));
    assert_true(image_offset(w.founded) > FOUNDING_OFFSET_JUMP);
    assert_int_equal(founded("t", 0)->epoch, 5);
    found(false, true);
    assert_int_equal(founded("t", 0)->epoch, 5 + FOUNDING_EPOCH_JUMP);
    assert_int_equal(founded("t", 0)->leader, 1);
    w.nodes[1].header.term = INT32_MAX - 5;
    assert_int_equal(try_found(false, false), ERR_RANGE);
}

static void restoring_one_backup_twice_repeats_nothing(void **state)
{
    found(true, false);
    struct history_marks marks = {.fence = generation_of(w.founded),
                                  .applied = history_position_of(w.founded)};
    int64_t producer_id = image_next_producer_id(w.founded);
    leader_epoch epoch = founded("t", 0)->epoch;
    metadata_copy_set_marks(&w.nodes[1], &marks);
    add_log(1, "t", 1, 0, epoch + 1, 0);
    found(true, false);
    assert_true(generation_of(w.founded) >= marks.fence + FOUNDING_TERM_JUMP);
    assert_true(image_offset(w.founded) > marks.applied.end);
    assert_true(image_next_producer_id(w.founded) > producer_id + INT32_MAX);
    assert_true(founded("t", 0)->epoch > epoch + 1);
}

static void a_generation_covers_what_was_compared_and_no_ops(void **state)
{
    found(false, false);
    share_source_with(1);
    assert_true(generation_covers(w.founded, metadata_copy_position(&w.nodes[1]), NULL));
    no_op(1, 1);
    assert_false(generation_covers(w.founded, metadata_copy_position(&w.nodes[1]), NULL));
    assert_true(generation_covers(w.founded, metadata_copy_position(&w.nodes[1]), w.nodes[1].image));
    add_topic(1, "late", 2);
    struct history_position ahead = metadata_copy_position(&w.nodes[1]);
    assert_false(generation_covers(w.founded, ahead, w.nodes[1].image));

    // A second recovery without that broker does not make up for the first.
    struct history_position in_first = history_position_of(w.founded);
    metadata_copy_set_image(&w.nodes[0], w.founded);
    share_source_with(1); // its own copy is not among those that are compared
    found(false, false);
    assert_false(generation_covers(w.founded, ahead, NULL));
    assert_true(generation_covers(w.founded, in_first, NULL));
}

static void a_second_recovery_covers_the_brokers_that_it_has_compared(void **state)
{
    found(false, false);
    share_source_with(1);
    add_topic(1, "late", 2);
    struct history_position ahead = metadata_copy_position(&w.nodes[1]),
                            further = {ahead.epoch, ahead.end + 1};
    metadata_copy_set_marks(&w.nodes[2], &(struct history_marks){.applied = {ahead.epoch, ahead.end - 1}});
    metadata_copy_set_image(&w.nodes[0], w.founded);
    for (int restore = 0; restore < 2; restore++) {
        found(restore, false);
        assert_true(generation_covers(w.founded, ahead, NULL));
        assert_false(generation_covers(w.founded, further, NULL));
    }
}

static void a_recovery_from_a_broker_that_was_left_out_repeats_no_epoch(void **state)
{
    found(false, true);
    leader_epoch first = founded("t", 0)->epoch;
    metadata_copy_set_image(&w.nodes[1], w.founded);
    found(false, false);
    assert_int_equal(founded("t", 0)->epoch, first + FOUNDING_EPOCH_JUMP);
}

static void a_broker_that_an_earlier_recovery_left_out_conflicts(void **state)
{
    found(false, false);
    share_source_with(1);
    share_source_with(2);
    no_op(1, 1);
    struct metadata_record config;
    metadata_record_init(&config, METADATA_CONFIG, 0);
    config.body.config = (struct kp_config_record){.resource_type = CONFIG_RESOURCE_TOPIC,
                                                   .resource_name = SLICE_LIT("t"),
                                                   .name = SLICE_LIT("retention.ms"),
                                                   .value = SLICE_LIT("-1")};
    apply(2, 1, &config);
    metadata_copy_set_image(&w.nodes[0], w.founded);
    for (int i = 1; i < NODES; i++)
        assert_int_equal(founding_conflicts(&w.nodes[0], &w.nodes[i], NULL), i == 2);
}

static void restored_replicas_are_where_the_logs_are(void **state)
{
    add_log(2, "t", 1, 0, 9, 0);
    add_log(4, "t", 1, 0, 8, 0);
    add_log(4, "t", 1, 0, 7, 0); // in a second directory
    w.nodes[3].header.logs_listed = false;
    found(true, true);
    const struct image_partition *p = founded("t", 0);
    assert_replicas(p, "234");
    assert_true(uuid_equal(partition_directory_of(p, 4), id_of(104)));
    assert_int_equal(p->epoch, 9 + FOUNDING_EPOCH_JUMP);
    assert_int_equal(p->leader, LEADER_NONE);
    assert_int_equal(p->isr_count, 1);
    assert_true(lost_log(w.founded, image_topic(w.founded, id_of(1)), 0, partition_isr(p)[0]));
}

static void a_wiped_replica_stays_if_nobody_took_its_place(void **state)
{
    add_log(2, "t", 0, 0, 5, 0); // without partition.metadata
    found(true, false);
    assert_replicas(founded("t", 0), "123");
    assert_string_equal(strbuf_text(&w.notes), "");
}

// The backup was taken while the replica on broker 3 moved to broker 4.
static void a_move_that_has_ended_since_leaves_no_replica_too_many(void **state)
{
    struct metadata_record r;
    int32_t replicas[] = {1, 2, 4, 3};
    metadata_record_init(&r, METADATA_PARTITION, 0);
    r.body.partition = (struct kp_partition_record){.topic_id = id_of(1),
                                                    .replicas = replicas,
                                                    .replicas_count = 4,
                                                    .isr = replicas,
                                                    .isr_count = 2,
                                                    .adding_replicas = replicas + 2,
                                                    .adding_replicas_count = 1,
                                                    .removing_replicas = replicas + 3,
                                                    .removing_replicas_count = 1,
                                                    .leader = 1,
                                                    .leader_epoch = 5};
    apply(0, 1, &r);
    for (int i = 0; i < 3; i++)
        add_log(replicas[i], "t", 1, 0, 5, 0);
    found(true, false);
    assert_replicas(founded("t", 0), "124");
}

static void unknown_topics_are_adopted_without_retention(void **state)
{
    add_log(4, "young", 2, 2, 0, 0);
    add_log(4, "nameless", 0, 0, 0, 0);
    add_log(4, "huge", 3, RESTORE_PARTITIONS_MAX, 0, 0);
    found(true, false);
    for (partition_id i = 0; i < 3; i++)
        assert_replicas(founded("young", i), "4");
    assert_int_equal(image_topic_count(w.founded), 2);
    assert_true(slice_equal_str(
        image_config_value(w.founded, CONFIG_RESOURCE_TOPIC, SLICE_LIT("young"), SLICE_LIT("retention.ms")),
        "-1"));
    assert_non_null(strstr(strbuf_text(&w.notes), "nameless-0 on broker 4"));
}

static void adopted_share_state_has_all_its_partitions_and_is_not_compacted(void **state)
{
    struct slice name = SLICE_LIT("__share_group_state");
    add_log(4, "__share_group_state", 2, 2, 0, 0);
    w.nodes[4].header.share_partitions = 7;
    found(true, false);
    assert_int_equal(topic_partition_count(image_topic_named(w.founded, name)), 7);
    assert_true(slice_equal_str(
        image_config_value(w.founded, CONFIG_RESOURCE_TOPIC, name, SLICE_LIT("cleanup.policy")), "delete"));
    assert_true(slice_equal_str(
        image_config_value(w.founded, CONFIG_RESOURCE_TOPIC, name, SLICE_LIT("retention.ms")), "-1"));
}

static void the_newest_topic_of_a_name_wins(void **state)
{
    add_log(1, "t", 2, 0, 0, BACKUP_MS - 1);
    found(true, false);
    assert_non_null(image_topic(w.founded, id_of(1)));
    assert_non_null(strstr(strbuf_text(&w.notes), "kept as strays"));
    add_log(2, "t", 3, 0, 0, BACKUP_MS + 1);
    found(true, false);
    assert_non_null(image_topic(w.founded, id_of(3)));
    assert_int_equal(image_topic_count(w.founded), 1);
}

static void set_config(int node, int8_t type, const char *name, const char *key, const char *value)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_CONFIG, 0);
    r.body.config = (struct kp_config_record){.resource_type = type,
                                              .resource_name = slice_str(name),
                                              .name = slice_str(key),
                                              .value = slice_str(value)};
    apply(node, 1, &r);
}

static bool is_paused(void)
{
    return slice_equal_str(image_config_value(w.founded, CONFIG_RESOURCE_BROKER, SLICE_LIT(""),
                                              SLICE_LIT("kraft.log.cleanup.paused")),
                           "true");
}

static void cleanup_is_paused_whenever_newer_configs_may_be_lost(void **state)
{
    found(false, false);
    assert_false(is_paused());
    found(false, true);
    assert_true(is_paused());
    found(true, false);
    assert_true(is_paused());
    share_source_with(1);
    set_config(1, CONFIG_RESOURCE_TOPIC, "t", "retention.ms", "-1");
    found(false, false);
    assert_true(is_paused());
}

static void a_newer_copy_gives_partition_counts_and_its_differences_are_named(void **state)
{
    set_config(0, CONFIG_RESOURCE_TOPIC, "t", "cleanup.policy", "compact");
    share_source_with(1);
    add_topic(0, "gone", 3);
    set_config(1, CONFIG_RESOURCE_TOPIC, "t", "cleanup.policy", "delete");
    set_config(1, CONFIG_RESOURCE_BROKER, "", "ssl.key.password", "secret");
    add_topic(1, "young", 2);
    struct metadata_record r;
    metadata_record_init(&r, METADATA_PARTITION, 0);
    for (uint8_t topic = 1; topic <= 2; topic++) {
        int32_t replica = 3;
        r.body.partition = (struct kp_partition_record){.topic_id = id_of(topic),
                                                        .partition_id = 1,
                                                        .replicas = &replica,
                                                        .replicas_count = 1,
                                                        .isr = &replica,
                                                        .isr_count = 1,
                                                        .leader = replica};
        apply(1, 1, &r);
    }
    add_log(1, "young", 2, 0, 0, 0);
    found(true, false);
    assert_replicas(founded("t", 1), "3");
    assert_replicas(founded("young", 1), "3");
    const char *notes = strbuf_text(&w.notes);
    assert_non_null(strstr(notes, "t: has grown from 1 to 2 partitions"));
    assert_non_null(
        strstr(notes, "t: cleanup.policy will be compact, but is delete in the newer copy of node 1"));
    assert_non_null(strstr(notes, "gone: not in the newer copy"));
    assert_true(strstr(notes, "all brokers: ssl.key.password differs") && !strstr(notes, "secret"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("recovery")
{
    const struct CMUnitTest tests[] = {
        TEST(a_damaged_copy_is_refused_or_unchanged),
        TEST(the_epoch_counts_before_the_end_offset),
        TEST(a_broker_that_knows_more_conflicts_with_a_longer_copy),
        TEST(counters_jump_past_every_copy),
        TEST(restoring_one_backup_twice_repeats_nothing),
        TEST(a_generation_covers_what_was_compared_and_no_ops),
        TEST(a_second_recovery_covers_the_brokers_that_it_has_compared),
        TEST(a_recovery_from_a_broker_that_was_left_out_repeats_no_epoch),
        TEST(a_broker_that_an_earlier_recovery_left_out_conflicts),
        TEST(restored_replicas_are_where_the_logs_are),
        TEST(a_wiped_replica_stays_if_nobody_took_its_place),
        TEST(a_move_that_has_ended_since_leaves_no_replica_too_many),
        TEST(unknown_topics_are_adopted_without_retention),
        TEST(adopted_share_state_has_all_its_partitions_and_is_not_compacted),
        TEST(the_newest_topic_of_a_name_wins),
        TEST(cleanup_is_paused_whenever_newer_configs_may_be_lost),
        TEST(a_newer_copy_gives_partition_counts_and_its_differences_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
