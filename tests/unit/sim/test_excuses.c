// SPDX-License-Identifier: Apache-2.0
// The table of excuses and docs/reference/data-loss.md name the same limits.
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

// Rows of the page for which no checker makes an exception: no plan goes there, or it is checked in full.
static const char *const without_excuse[] = {
    "Data in `/tmp`",
    "Records with old timestamps",
    "Syncing is turned off, all replicas lose", // its cause is that of replicas-unsynced
    "A slow broker is [demoted]",               // no plan loses the disks of both other replicas
    "A [clock is ahead]",
    "An idempotent producer retries",
    "A broker runs Kafka, or Kraft 0.7 or older, and a transactional",
    "Short-lived groups or transactional ids",
    "With four or more voters",
    "A controller or one of the partition's brokers runs",
    "A [config that keeps less]",
    "Cancelling a move",
    "Putting a voter back",
    "A [recovery]",
    "A [restore]",
    "Creating a topic again",
    "Adding partitions to an internal topic",
    "Skipping a step before an [upgrade]",
    "The source deletes records before they are copied",
    "A bucket rule",
    "A cluster's first upload",
    "Tiering is turned off",
    "A clone of the cluster",
    "The source cluster of a [restored topic]",
    "The metadata is restored",
    "A broker dies while a demoted one is behind", // service is due only if it lacked little
};
#define WITHOUT_EXCUSE (sizeof without_excuse / sizeof *without_excuse)

static bool is_row(const char *line, const char *beginning)
{
    return strncmp(line, "| ", 2) == 0 && strncmp(line + 2, beginning, strlen(beginning)) == 0;
}

static void each_excuse_has_its_row_and_each_row_is_accounted_for(void **state)
{
    FILE *page = fopen(DATA_LOSS_PAGE, "re");
    assert_non_null(page);
    unsigned of_excuse[EXCUSES] = {0}, of_others[WITHOUT_EXCUSE] = {0};
    bool in_limits = false, in_table = false;
    for (char line[2048]; fgets(line, sizeof line, page);) {
        in_limits |= strcmp(line, "## Settings\n") == 0;
        in_table = in_table && line[0] == '|';
        bool is_known = !in_limits || !in_table;
        for (int e = EXCUSE_NONE + 1; in_limits && in_table && e < EXCUSES; e++)
            if (is_row(line, excuse_table[e].row))
                is_known = ++of_excuse[e];
        for (size_t i = 0; in_limits && in_table && i < WITHOUT_EXCUSE; i++)
            if (is_row(line, without_excuse[i]))
                is_known = ++of_others[i];
        if (!is_known)
            fail_msg("neither an excuse nor without_excuse has this row: %s", line);
        in_table |= strncmp(line, "|---", 4) == 0;
    }
    (void)fclose(page);
    for (int e = EXCUSE_NONE + 1; e < EXCUSES; e++)
        if (of_excuse[e] != 1)
            fail_msg("%u rows tell of the excuse %s", of_excuse[e], excuse_table[e].name);
    for (size_t i = 0; i < WITHOUT_EXCUSE; i++)
        if (of_others[i] != 1)
            fail_msg("%u rows begin with '%s'", of_others[i], without_excuse[i]);
}

static void each_excuse_is_described_under_a_name_of_its_own(void **state)
{
    for (const struct excuse_row *e = excuse_table + 1; e < excuse_table + EXCUSES; e++) {
        assert_true(e->name && e->cause && e->scope && e->ends && e->row);
        for (const struct excuse_row *earlier = excuse_table + 1; earlier < e; earlier++)
            assert_string_not_equal(e->name, earlier->name);
    }
}

static void the_totals_tell_what_was_checked_and_what_was_excused(void **state)
{
    struct sim s = {.plan = &(struct plan){0}};
    sim_count(&s, SUBJECT_RECORDS, EXCUSE_NONE, 1999);
    assert_false(sim_tally_excuses_data(&s.tally));
    sim_count(&s, SUBJECT_RECORDS, EXCUSE_ACKS_1, 1);
    assert_true(sim_tally_excuses_data(&s.tally));
    char text[512] = "";
    FILE *to = fmemopen(text, sizeof text, "w");
    sim_tally_print(&s.tally, to);
    (void)fclose(to);
    assert_string_equal(text, "checked in full:\n  records              1999 of 2000 (99.9 %)\n"
                              "excused:\n  acks-1                 runs: 1, records: 1\n");
}

static void a_power_cut_excuses_records_only_where_syncing_was_turned_off(void **state)
{
    static const enum excuse of_power_cuts[] = {EXCUSE_ONLY_REPLICA_UNSYNCED, EXCUSE_REPLICAS_UNSYNCED};
    struct sim ordinary = {.plan = &(struct plan){.syncs = true, .topics = 2, .flushed_topics = 2}};
    struct sim unsynced = {.plan = &(struct plan){.topics = 2, .flushed_topics = 1}};
    for (size_t i = 0; i < sizeof of_power_cuts / sizeof *of_power_cuts; i++) {
        assert_false(sim_excused(&ordinary, of_power_cuts[i]));
        assert_true(sim_excused(&unsynced, of_power_cuts[i]));
    }
    assert_true(sim_excused(&ordinary, EXCUSE_ONLY_DISK_LOST));
}

TEST_GROUP("excuses")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_excuse_is_described_under_a_name_of_its_own),
        cmocka_unit_test(each_excuse_has_its_row_and_each_row_is_accounted_for),
        cmocka_unit_test(a_power_cut_excuses_records_only_where_syncing_was_turned_off),
        cmocka_unit_test(the_totals_tell_what_was_checked_and_what_was_excused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
