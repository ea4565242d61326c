// SPDX-License-Identifier: Apache-2.0
// The server-side assignors, on small cases and on those recorded from Apache Kafka.
#include <jansson.h>
#include <stdlib.h>

#include "core/group/assignor.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define NOBODY ASSIGNOR_NO_OWNER

static void range_orders_static_members_first(void **state)
{
    struct fixture *f = *state;
    int32_t owners[] = {0, 0, 0, 0, 0};
    struct assignor_member members[] = {
        {.id = SLICE_LIT("b")}, {.id = SLICE_LIT("a")}, {SLICE_LIT("z"), SLICE_LIT("static")}};
    struct assignor_topic topic = {uuid_number(1), (int32_t[]){0, 1, 2}, 3, owners, 5};
    assignor_range.assign(&(struct assignor_group){members, &topic, 3, 1, true}, &f->metadata.arena);
    assert_memory_equal(owners, ((int32_t[]){2, 2, 1, 1, 0}), sizeof owners);
}

static void uniform_moves_only_the_surplus(void **state)
{
    struct fixture *f = *state;
    int32_t owners[] = {2, 1, 2, 1, 2, 2, NOBODY};
    struct assignor_topic topic = {uuid_number(1), (int32_t[]){0, 1, 2}, 3, owners, 7};
    assignor_uniform.assign(&(struct assignor_group){NULL, &topic, 3, 1, true}, &f->metadata.arena);
    assert_memory_equal(owners, ((int32_t[]){2, 1, 2, 1, 2, 0, 0}), sizeof owners);
}

static void uniform_balances_totals_across_different_subscriptions(void **state)
{
    struct fixture *f = *state;
    int32_t own[] = {NOBODY, NOBODY};
    int32_t shared[] = {0, 0, 0, 0};
    struct assignor_topic topics[] = {{uuid_number(1), (int32_t[]){0}, 1, own, 2},
                                      {uuid_number(2), (int32_t[]){0, 1}, 2, shared, 4}};
    assignor_uniform.assign(&(struct assignor_group){NULL, topics, 2, 2, false}, &f->metadata.arena);
    assert_memory_equal(own, ((int32_t[]){0, 0}), sizeof own);
    assert_memory_equal(shared, ((int32_t[]){0, 1, 1, 1}), sizeof shared);
}

// ---- recorded cases

static int32_t number_at(const json_t *array, size_t i)
{
    return (int32_t)json_integer_value(json_array_get(array, i));
}

static struct slice text_of(const json_t *object, const char *key)
{
    return slice_str(json_string_value(json_object_get(object, key)));
}

static void read_member(struct assignor_topic *t, int32_t place, const json_t *member, int32_t index,
                        const char *field)
{
    size_t i;
    json_t *entry;
    bool subscribes = false;
    json_array_foreach(json_object_get(member, "topics"), i, entry)
    {
        subscribes |= json_integer_value(entry) == place;
    }
    if (!subscribes)
        return;
    t->subscribers[t->subscribers_count++] = index;
    json_array_foreach(json_object_get(member, field), i, entry)
    {
        const json_t *partitions = json_array_get(entry, 1);
        for (size_t p = 0; number_at(entry, 0) == place && p < json_array_size(partitions); p++)
            if (number_at(partitions, p) < t->partitions_count)
                t->owners[number_at(partitions, p)] = index;
    }
}

// The group of a case, with the owners that `field` of its members gives.
static struct assignor_group read_group(const json_t *line, const char *field, struct arena *arena)
{
    const json_t *members = json_object_get(line, "members");
    const json_t *topics = json_object_get(line, "topics");
    struct assignor_group g = {.members = arena_alloc(arena, json_array_size(members) * sizeof *g.members),
                               .topics = arena_alloc(arena, json_array_size(topics) * sizeof *g.topics),
                               .homogeneous = slice_equal_str(text_of(line, "subscriptions"), "homogeneous")};
    size_t i;
    json_t *entry;
    json_array_foreach(members, i, entry)
    {
        g.members[g.members_count++] =
            (struct assignor_member){text_of(entry, "id"), text_of(entry, "instance")};
    }
    json_array_foreach(topics, i, entry)
    {
        size_t size = (size_t)number_at(entry, 1) * sizeof(int32_t);
        struct assignor_topic t = {.subscribers =
                                       arena_alloc(arena, (size_t)g.members_count * sizeof(int32_t)),
                                   .owners = memset(arena_alloc(arena, size), NOBODY, size),
                                   .partitions_count = number_at(entry, 1)};
        assert_true(uuid_parse(slice_str(json_string_value(json_array_get(entry, 0))), &t.id));
        for (int32_t m = 0; m < g.members_count; m++)
            read_member(&t, (int32_t)i, json_array_get(members, (size_t)m), m, field);
        if (t.subscribers_count > 0)
            g.topics[g.topics_count++] = t;
    }
    return g;
}

static bool matches_recording(const json_t *line, struct arena *arena)
{
    struct assignor_group ours = read_group(line, "had", arena);
    struct assignor_group theirs = read_group(line, "gets", arena);
    assignor_find(text_of(line, "assignor"))->assign(&ours, arena);
    for (int32_t i = 0; i < ours.topics_count; i++)
        if (memcmp(ours.topics[i].owners, theirs.topics[i].owners,
                   (size_t)ours.topics[i].partitions_count * sizeof(int32_t)) != 0)
            return false;
    return true;
}

// Cases with an error name unknown topics, which the coordinator never passes to an assignor.
static void assignments_equal_those_of_kafka(void **state)
{
    struct fixture *f = *state;
    const char *shared = getenv("KRAFT_SHARED");
    char path[4096];
    (void)snprintf(path, sizeof path, "%s/vectors/assignors.jsonl", shared ? shared : "$KRAFT_SHARED");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    int number = 0;
    int different = 0;
    for (json_t *line; (line = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)); json_decref(line)) {
        number++;
        if (!json_object_get(line, "error") && !matches_recording(line, &f->shard->scratch)) {
            print_message("line %d differs: " SLICE_FMT " " SLICE_FMT "\n", number,
                          SLICE_ARG(text_of(line, "assignor")), SLICE_ARG(text_of(line, "subscriptions")));
            different++;
        }
        shard_end_step(f->shard);
    }
    assert_true(feof(file) && number > 0);
    (void)fclose(file);
    assert_int_equal(different, 0);
}

TEST_GROUP("assignors")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(range_orders_static_members_first),
        GROUP_TEST(uniform_moves_only_the_surplus),
        GROUP_TEST(uniform_balances_totals_across_different_subscriptions),
        GROUP_TEST(assignments_equal_those_of_kafka),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
