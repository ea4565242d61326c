// SPDX-License-Identifier: Apache-2.0
// What changes of configs, trims, deletions and moves destroy, also where facts are missing.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/impact/impact.h"
#include "tests/unit/test_group.h"

#define TOPIC CONFIG_SOURCE_TOPIC
#define BROKER CONFIG_SOURCE_DYNAMIC_BROKER
#define CLUSTER CONFIG_SOURCE_DYNAMIC_CLUSTER
#define PAIRS_MAX 8
#define TIERED "remote.storage.enable=true"

// 100 records of 10 bytes. The first 40 lie before the cut, and the first 20 only in the object store.
static const struct impact_partition sample = {.replicas = 3, .offsets = {50, 70, 150, 90}, .bytes = 800};

// "a=1 b": a key without a value is deleted.
static size_t read_pairs(const char *text, struct config_pair *out)
{
    size_t count = 0;
    for (const char *at = text; at && *at; count++) {
        size_t all = strcspn(at, " ");
        size_t name = strcspn(at, "= ");
        out[count] = (struct config_pair){slice_of(at, name),
                                          name < all ? slice_of(at + name + 1, all - name - 1) : SLICE_NULL};
        at += all + (at[all] == ' ');
    }
    return count;
}

struct config_case {
    const char *set[CONFIG_SOURCE_DEFAULT]; // by source
    enum config_source layer;
    const char *edits;
    const char *text; // part of the answer; NULL: there is none
};

static void add_case(const struct config_case *c, struct cleanup_change *change)
{
    struct config_pair pairs[PAIRS_MAX];
    struct config_synonym settings[PAIRS_MAX];
    size_t count = 0;
    for (enum config_source source = TOPIC; source < CONFIG_SOURCE_DEFAULT; source++)
        for (size_t i = read_pairs(c->set[source], pairs); i-- > 0;)
            settings[count++] = (struct config_synonym){pairs[i].name, pairs[i].value, source};
    const struct config_edits edits = {
        .layer = c->layer, .pairs = pairs, .count = read_pairs(c->edits, pairs)};
    if (cleanup_change_is_possible(&edits))
        cleanup_change_add(change, &edits, settings, count);
}

static void expect(struct impact_change change, struct impact_partition p, const char *text)
{
    change.subject = SLICE_LIT("t");
    change.partitions = &p;
    change.partitions_count = 1;
    json_t *answer = impact_assess(&change);
    const char *said = json_string_value(json_object_get(answer, "text"));
    if (text ? !said || !strstr(said, text) : said != NULL)
        fail_msg("expected \"%s\", got \"%s\"", text ? text : "nothing", said ? said : "nothing");
    json_decref(answer);
}

static struct impact_change configs(const struct config_case *c)
{
    struct impact_change change = {.kind = IMPACT_CONFIGS};
    add_case(c, &change.cleanup);
    return change;
}

static void only_configs_that_keep_less_destroy(void **state)
{
    (void)state;
    static const struct config_case cases[] = {
        {{0}, TOPIC, "retention.ms=30", "loses 40 records (about 400 B) older than 30 ms"},
        {{0}, TOPIC, "retention.ms=604800001", NULL},
        {{0}, TOPIC, "retention.ms=604800000", NULL},
        {{0}, TOPIC, "retention.ms=-1 segment.ms=1", NULL},
        {{[TOPIC] = "retention.ms=-1"}, TOPIC, "retention.ms", "older than 7 d"},
        {{[TOPIC] = "retention.ms=1000"}, TOPIC, "retention.ms", NULL},
        {{[TOPIC] = "retention.ms=7200000", [CONFIG_SOURCE_FILE] = "log.retention.hours=1"},
         TOPIC,
         "retention.ms",
         "older than 1 h"},
        {{0}, TOPIC, "retention.bytes=300", "70 records (about 700 B) beyond the limit of 300 B"},
        {{0}, TOPIC, "retention.bytes=1000", NULL},
        {{[TOPIC] = "cleanup.policy=compact"}, TOPIC, "retention.ms=30", NULL},
        {{[TOPIC] = "cleanup.policy=compact"}, TOPIC, "cleanup.policy=compact,delete", "older than 7 d"},
        {{[TOPIC] = "cleanup.policy=compact,delete"}, TOPIC, "cleanup.policy=compact", NULL},
        {{0}, TOPIC, "cleanup.policy=compact", "only the latest of each key"},
        {{[TOPIC] = "cleanup.policy=compact"}, TOPIC, "delete.retention.ms=1", "tombstones sooner"},
        {{0}, TOPIC, "delete.retention.ms=1 local.retention.ms=1", NULL},
        {{[TOPIC] = TIERED}, TOPIC, "local.retention.ms=1", "the object store keeps them"},
        {{[TOPIC] = TIERED},
         TOPIC,
         "remote.storage.enable=false",
         "20 records (about 200 B) that only the object"},
        {{[TOPIC] = TIERED}, TOPIC, "remote.log.copy.disable=true", NULL},
        {{0}, CLUSTER, "log.retention.ms=1000", "older than 1 s"},
        {{0}, BROKER, "log.cleanup.policy=compact", "is compacted"},
        {{[TOPIC] = "retention.ms=5000"}, CLUSTER, "log.retention.ms=1000", NULL},
        {{[BROKER] = "log.retention.ms=5000"}, CLUSTER, "log.retention.ms=1000", NULL},
        {{[BROKER] = "log.retention.ms=5000", [CLUSTER] = "log.retention.ms=1000"},
         BROKER,
         "log.retention.ms",
         "older than 1 s"},
        {{[CLUSTER] = "kraft.log.cleanup.paused=true"},
         CLUSTER,
         "kraft.log.cleanup.paused",
         "older than 7 d"},
        {{0}, CLUSTER, "kraft.log.cleanup.paused", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(configs(&cases[i]), sample, cases[i].text);
}

static void the_strictest_broker_counts(void **state)
{
    (void)state;
    struct config_case c = {
        {[TOPIC] = "retention.ms=9000", [BROKER] = "log.retention.ms=2000"}, TOPIC, "retention.ms", NULL};
    struct impact_change change = configs(&c);
    c.set[BROKER] = "log.retention.ms=5000";
    add_case(&c, &change.cleanup);
    c.set[BROKER] = NULL;
    add_case(&c, &change.cleanup);
    int64_t timestamps[IMPACT_PLACES];
    assert_int_equal(impact_questions(&change, 10000, timestamps), IMPACT_PLACES);
    assert_int_equal(timestamps[IMPACT_CUT], 8000);
}

static void young_records_are_named_and_an_empty_topic_loses_nothing(void **state)
{
    (void)state;
    const struct impact_change change = configs(&(struct config_case){{0}, TOPIC, "retention.ms=3600", NULL});
    expect(change, (struct impact_partition){.offsets = {0, 0, 1, 0}, .bytes = 70},
           "keeps its 1 record (70 B) only until");
    expect(change, (struct impact_partition){.offsets = {0, 0, 2, -1}, .bytes = 70},
           "loses 2 records (70 B)");
    expect(change, (struct impact_partition){.offsets = {5, 5, 5, -1}}, NULL);
}

static void missing_facts_never_look_harmless(void **state)
{
    (void)state;
    const struct impact_change by_size =
        configs(&(struct config_case){{0}, TOPIC, "retention.bytes=5000", NULL});
    struct impact_partition unsized = sample;
    unsized.bytes = IMPACT_UNKNOWN;
    expect(by_size, unsized, "an unknown number of records");
    expect(by_size, impact_partition(0, 1), "an unknown number of records");
    expect((struct impact_change){.kind = IMPACT_TRIM}, unsized, "loses 40 records.");
    expect((struct impact_change){.kind = IMPACT_TRIM}, impact_partition(0, 1), "an unknown number");
    expect((struct impact_change){.kind = IMPACT_CONFIGS, .cleanup.unknown = true}, sample, "cannot be read");
    expect((struct impact_change){.kind = IMPACT_DELETE_TOPIC},
           (struct impact_partition){.offsets = {0, INT64_MAX - 1, INT64_MAX, 0}, .bytes = INT64_MAX},
           "is deleted with");
}

static void a_deletion_names_its_first_readers_once(void **state)
{
    (void)state;
    const struct slice ids[] = {SLICE_LIT("f"), SLICE_LIT("b"), SLICE_LIT(""),  SLICE_LIT("b"),
                                SLICE_LIT("e"), SLICE_LIT("a"), SLICE_LIT("d"), SLICE_LIT("c")};
    expect((struct impact_change){.kind = IMPACT_DELETE_TOPIC, .readers = {ids, 8}}, sample,
           "by a client without an id, a, b, c, d and 2 more.");
    expect((struct impact_change){.kind = IMPACT_TRIM, .readers = {ids, 2}}, sample, "ten minutes, by b, f.");
    expect((struct impact_change){.kind = IMPACT_TRIM, .readers = {ids, 2}},
           (struct impact_partition){.offsets = {5, 5, 5, -1}}, NULL);
}

static void only_fewer_replicas_destroy_copies(void **state)
{
    (void)state;
    expect((struct impact_change){.kind = IMPACT_REPLICAS, .amount = 1}, sample,
           "loses 2 replicas (1.6 kB), which leaves 1 partition with a single copy");
    expect((struct impact_change){.kind = IMPACT_REPLICAS, .amount = 3}, sample, NULL);
    expect((struct impact_change){.kind = IMPACT_REPLICAS, .amount = 4}, sample, NULL);
}

static void a_minimum_above_the_isr_stops_writes(void **state)
{
    (void)state;
    static const struct {
        const char *edits; // the topic has 2, and the cluster 3
        int32_t replicas, uncounted, in_sync;
        const char *text;
    } cases[] = {
        {"min.insync.replicas=3", 3, 0, 2, "refuses writes with acks=all in 1 partition"},
        {"min.insync.replicas", 3, 0, 2, "min.insync.replicas=3"},
        {"min.insync.replicas=9", 3, 0, 3, NULL},
        {"min.insync.replicas=3", 3, 1, 2, NULL}, // the third replica is being added
        {"min.insync.replicas=3", 3, 0, 1, NULL}, // it refuses them already
        {"min.insync.replicas=1", 3, 0, 1, NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct config_case c = {
            {[TOPIC] = "min.insync.replicas=2", [CLUSTER] = "min.insync.replicas=3"},
            TOPIC,
            cases[i].edits,
            NULL};
        struct impact_partition p = impact_partition(0, cases[i].replicas);
        p.uncounted = cases[i].uncounted;
        p.in_sync = cases[i].in_sync;
        struct impact_change change = configs(&c);
        change.cleanup.min_isr.alone = true;
        expect(change, p, cases[i].text);
    }
    const struct impact_change unread = {IMPACT_CONFIGS, .cleanup = {.min_isr.alone = true, .unknown = true}};
    expect(unread, (struct impact_partition){.replicas = 3, .in_sync = 2}, "may refuse writes");
    expect(unread, (struct impact_partition){.replicas = 3, .in_sync = 0}, NULL);
}

static void an_unclean_election_destroys_only_where_a_partition_waits(void **state)
{
    (void)state;
    struct impact_partition waiting = impact_partition(4, 2);
    waiting.leaderless = true;
    struct impact_change enabled = {.kind = IMPACT_CONFIGS};
    add_case(&(struct config_case){.layer = CLUSTER, .edits = "unclean.leader.election.enable=true"},
             &enabled.cleanup);
    expect(enabled, waiting, "may lose an unknown number of records in partition 4:");
    expect(enabled, sample, NULL);
    struct impact_change overridden = {.kind = IMPACT_CONFIGS};
    add_case(&(struct config_case){.set[TOPIC] = "unclean.leader.election.enable=false",
                                   .layer = CLUSTER,
                                   .edits = "unclean.leader.election.enable=true"},
             &overridden.cleanup);
    expect(overridden, waiting, NULL);
    expect((struct impact_change){.kind = IMPACT_UNCLEAN_ELECTION}, waiting, "out of sync");
    expect((struct impact_change){.kind = IMPACT_UNCLEAN_ELECTION}, sample, NULL);
}

static void a_lower_limit_destroys_the_evictable_cutoff_files_beyond_it(void **state)
{
    (void)state;
    static const struct {
        int64_t value, present;
        const char *text;
    } cases[] = {{900, 5000, "loses 100 B"}, {0, 5000, "loses 600 B"},
                 {-1, 5000, "loses 200 B"},  {1000, 5000, NULL},
                 {500, 400, NULL},           {1000, IMPACT_UNKNOWN, "cannot be listed"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(
            (struct impact_change){
                .kind = IMPACT_CUTOFF_LIMIT,
                .amount = cases[i].value,
                .cutoffs = {.limit = cases[i].present, .held = 1000, .evictable = 600, .disk = 8000}},
            sample, cases[i].text);
}

// `ms` is -1 where it must be null.
static void expect_undo(struct impact_change change, struct impact_undo undo, int64_t ms, const char *text)
{
    struct impact_partition p = sample;
    change.subject = SLICE_LIT("t");
    change.partitions = &p;
    change.partitions_count = 1;
    change.undo = undo;
    json_t *answer = impact_assess(&change);
    const json_t *told = json_object_get(answer, "undo_ms");
    const char *said = json_string_value(json_object_get(answer, "undo"));
    if (text ? !said || !strstr(said, text) : said != NULL)
        fail_msg("expected \"%s\", got \"%s\"", text ? text : "nothing", said ? said : "nothing");
    assert_non_null(told);
    assert_int_equal(json_is_null(told) ? -1 : json_integer_value(told), ms);
    json_decref(answer);
}

static void a_preview_says_what_can_be_undone(void **state)
{
    (void)state;
    enum { HOUR = 3600000 };
    static const struct config_case final[] = {
        {{0}, TOPIC, "retention.ms=30 cleanup.policy=compact,delete", "compaction"},
        {{[TOPIC] = TIERED}, TOPIC, "retention.ms=30", "tiered"},
        {{0}, CLUSTER, "log.retention.ms=30", "a lower default"},
        {{0}, TOPIC, "retention.ms=30 " TIERED, "tiered"},
        {{[CLUSTER] = "kraft.log.cleanup.paused=true"},
         CLUSTER,
         "kraft.log.cleanup.paused",
         "ordinary retention"},
        {{[TOPIC] = TIERED}, TOPIC, "local.retention.ms=1", NULL},
    };
    const struct impact_undo on = {.ms = HOUR};
    for (size_t i = 0; i < sizeof final / sizeof *final; i++)
        expect_undo(configs(&final[i]), on, 0, final[i].text);
    expect_undo(configs(&(struct config_case){{0}, TOPIC, "retention.bytes=1", NULL}), on, HOUR,
                "into a new topic for 1 h");
    const struct impact_change deletion = {.kind = IMPACT_DELETE_TOPIC};
    expect_undo(deletion, on, HOUR, "This can be undone for 1 h, or until a disk needs the room: see");
    expect_undo(deletion, (struct impact_undo){.ms = 0}, 0, "kraft.undo.ms is 0");
    expect_undo(deletion, (struct impact_undo){.ms = HOUR, .tiered = true}, 0, "tiered");
    expect_undo(deletion, (struct impact_undo){.ms = HOUR, .copy = true}, 0, "a mirror");
    expect_undo(deletion, (struct impact_undo){.ms = IMPACT_UNKNOWN}, -1, "not known");
    const struct impact_change trim = {.kind = IMPACT_TRIM};
    expect_undo(trim, (struct impact_undo){.ms = HOUR, .copy = true}, 0, "a mirror");
    const struct impact_change offsets = {.kind = IMPACT_OFFSETS, .amount = 1};
    expect_undo(offsets, on, HOUR, "This can be undone for 1 h, or until 1,000 more");
    expect_undo(offsets, (struct impact_undo){.ms = HOUR, .share = true}, 0, "share group");
    expect_undo((struct impact_change){.kind = IMPACT_REPLICAS, .amount = 1}, on, 0, NULL);
}

TEST_GROUP("impact")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_configs_that_keep_less_destroy),
        cmocka_unit_test(the_strictest_broker_counts),
        cmocka_unit_test(a_preview_says_what_can_be_undone),
        cmocka_unit_test(young_records_are_named_and_an_empty_topic_loses_nothing),
        cmocka_unit_test(missing_facts_never_look_harmless),
        cmocka_unit_test(a_deletion_names_its_first_readers_once),
        cmocka_unit_test(only_fewer_replicas_destroy_copies),
        cmocka_unit_test(a_minimum_above_the_isr_stops_writes),
        cmocka_unit_test(an_unclean_election_destroys_only_where_a_partition_waits),
        cmocka_unit_test(a_lower_limit_destroys_the_evictable_cutoff_files_beyond_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
