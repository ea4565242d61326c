// SPDX-License-Identifier: Apache-2.0
// The names, lists and sweep of the private state, and its table in docs/internals/formats.md.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/strbuf.h"
#include "core/metadata/private_state.h"
#include "tests/unit/core/metadata/history.h"
#include "tests/unit/test_group.h"

#define ID "BwAAAAAAAAAAAAAAAAAAAQ" // uuid_number(1)

static const struct row {
    const char *prefix;
    enum private_owner owner;
    const char *end, *entries, *file;
} rows[PRIVATE_KINDS] = {
#define PRIVATE(kind, prefix, owner, end, entries, file) {prefix, OWNER_##owner, #end, entries, file},
#include "core/metadata/private_list.h"
#undef PRIVATE
};

// What follows a prefix: in the manual, and for topic 1, index 3 and the name "dr".
static const struct {
    const char *documented, *example;
} suffixes[] = {[OWNER_CLUSTER] = {"", ""},
                [OWNER_NUMBER] = {"N", "3"},
                [OWNER_NAME] = {"NAME", "dr"},
                [OWNER_TOPIC] = {"TOPIC-ID", ID},
                [OWNER_PARTITION] = {"TOPIC-ID/PARTITION", ID "/3"},
                [OWNER_TOPIC_OR_PARTITION] = {"TOPIC-ID[/PARTITION]", ID "/3"},
                [OWNER_SPAN] = {"TOPIC-ID/N", ID "/3"}};

static struct history h;

static int setup(void **state)
{
    history_init(&h, 1);
    return 0;
}

static int teardown(void **state)
{
    history_fini(&h);
    return 0;
}

static void replay(const struct record_list *records)
{
    for (uint32_t i = 0; i < records->count; i++) {
        h.r = records->items[i];
        assert_int_equal(history_apply(&h), 0);
    }
}

static void store(enum private_kind kind, uint64_t topic, partition_id index, const char *key)
{
    struct record_list records;
    record_list_init(&records, &h.arena);
    private_section_set(&records, partition_section(kind, uuid_number(topic), index), slice_str(key),
                        SLICE_LIT("value"));
    replay(&records);
}

static void create_topic(const char *name, uint64_t id, int32_t partitions)
{
    assert_int_equal(history_topic(&h, name, id), 0);
    for (partition_id i = 0; i < partitions; i++)
        assert_int_equal(history_partition(&h, id, i, (int32_t[]){1}, 1), 0);
}

static void the_name_of_a_section_is_read_as_that_section_and_as_no_other_kind(void **state)
{
    for (enum private_kind kind = 0; kind < PRIVATE_KINDS; kind++) {
        struct private_section s = {kind, uuid_number(1), 3, SLICE_LIT("dr")};
        struct slice name = private_section_name(s, &h.arena);
        assert_true(slice_equal_str(
            name, arena_printf(&h.arena, "%s%s", rows[kind].prefix, suffixes[rows[kind].owner].example)));
        for (enum private_kind other = 0; other < PRIVATE_KINDS; other++)
            assert_int_equal(private_section_parse(other, PRIVATE_STATE_RESOURCE, name, &s), other == kind);
        assert_false(private_section_parse(kind, CONFIG_RESOURCE_TOPIC, name, &s));
        assert_true(private_section_parse(kind, PRIVATE_STATE_RESOURCE, name, &s));
        assert_true(slice_equal(private_section_name(s, &h.arena), name));
    }
}

static void a_malformed_name_is_no_section(void **state)
{
    static const char *const names[] = {"",
                                        "loss/",
                                        "loss/short/1",
                                        "loss/" ID,
                                        "loss/" ID "/",
                                        "loss/" ID "/-1",
                                        "loss/" ID "/2147483648",
                                        "loss/" ID "/1x",
                                        "loss/" ID "x1",
                                        "restore/" ID "/1",
                                        "plan.pending.",
                                        "plans"};
    struct private_section s;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        for (enum private_kind kind = 0; kind < PRIVATE_KINDS; kind++)
            assert_false(private_section_parse(kind, PRIVATE_STATE_RESOURCE, slice_str(names[i]), &s));
}

static void a_list_has_the_partitions_that_exist_by_topic_name_and_index(void **state)
{
    create_topic("b", 1, 11);
    create_topic("a", 2, 1);
    store(PRIVATE_LOSS, 1, 10, "x");
    store(PRIVATE_LOSS, 1, 2, "x");
    store(PRIVATE_LOSS, 1, 2, "y");
    store(PRIVATE_LOSS, 2, 0, "x");
    store(PRIVATE_LOSS, 2, 1, "of no partition");
    store(PRIVATE_LOSS, 3, 0, "of no topic");
    store(PRIVATE_TIER, 1, 0, "of another kind");
    struct private_list list = private_state_list(h.img, PRIVATE_LOSS, &h.arena);
    const char *text = "";
    for (const struct stored_section *s = list.sections; s < list.sections + list.count; s++)
        text =
            arena_printf(&h.arena, "%s" SLICE_FMT "-%d;", text, SLICE_ARG(s->section.name), s->section.index);
    assert_string_equal(text, "a-0;b-2;b-10;");
    assert_int_equal(list.entries_count, 4);
}

static bool is_called_lapsed(struct private_section s, struct image_config_entry e, void *data)
{
    return slice_equal_str(e.key, "lapsed");
}

// The keys that a sweep deletes.
static const char *sweep(uint32_t records_max)
{
    struct record_list records;
    record_list_init(&records, &h.arena);
    private_state_sweep(h.img, &records, records_max, is_called_lapsed, NULL);
    replay(&records);
    const char *keys = "";
    for (uint32_t i = 0; i < records.count; i++)
        keys = arena_printf(&h.arena, "%s" SLICE_FMT ";", keys, SLICE_ARG(records.items[i].body.config.name));
    return keys;
}

static void a_sweep_deletes_what_has_lapsed_or_lost_its_owner_in_bounded_steps(void **state)
{
    create_topic("t", 1, 1);
    store(PRIVATE_LOST_LOG, 2, 0, "mark");
    store(PRIVATE_LOSS, 1, 0, "lapsed");
    store(PRIVATE_LOSS, 1, 0, "stays");
    store(PRIVATE_GIVEN_UP, 1, 1, "range");
    store(PRIVATE_RESTORE, 2, -1, "restore");
    store(PRIVATE_RESTORE, 1, -1, "stays");
    store(PRIVATE_TIER, 2, 0, "stays");
    assert_string_equal(sweep(3), "mark;lapsed;range;");
    assert_string_equal(sweep(3), "restore;");
    assert_string_equal(sweep(3), "");
}

static void the_manual_lists_the_table(void **state)
{
    struct strbuf table = {0}, page = {0};
    strbuf_add_str(&table, "| Section | Entries | Swept | Described in |\n|---|---|---|---|\n");
    for (const struct row *r = rows; r < rows + PRIVATE_KINDS; r++)
        strbuf_printf(&table, "| `%s%s` | `%s` | %s | `core/%s` |\n", r->prefix,
                      suffixes[r->owner].documented, r->entries, strcmp(r->end, "SWEPT") == 0 ? "yes" : "no",
                      r->file);
    strbuf_add_char(&table, '\n');
    FILE *file = fopen(FORMATS_PAGE, "re");
    assert_non_null(file);
    for (char line[1024]; fgets(line, sizeof line, file);)
        strbuf_add_str(&page, line);
    (void)fclose(file);
    bool is_listed = strstr(strbuf_text(&page), strbuf_text(&table)) != NULL;
    if (!is_listed)
        (void)fprintf(stderr, "%s must have this table:\n\n%s", FORMATS_PAGE, strbuf_text(&table));
    strbuf_fini(&table);
    strbuf_fini(&page);
    assert_true(is_listed);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("private_state")
{
    const struct CMUnitTest tests[] = {
        TEST(the_name_of_a_section_is_read_as_that_section_and_as_no_other_kind),
        TEST(a_malformed_name_is_no_section),
        TEST(a_list_has_the_partitions_that_exist_by_topic_name_and_index),
        TEST(a_sweep_deletes_what_has_lapsed_or_lost_its_owner_in_bounded_steps),
        TEST(the_manual_lists_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
