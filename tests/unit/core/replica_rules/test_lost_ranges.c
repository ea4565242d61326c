// SPDX-License-Identifier: Apache-2.0
// Only the damaged offsets that no other copy has intact count as lost.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/replica_rules/lost_ranges.h"
#include "tests/unit/test_group.h"

#define OFFSETS 6
#define ALL ((1U << OFFSETS) - 1)

// Bit i of `damaged` is offset i. Each is a range of its own.
static struct log_copy copy_of(log_offset start, log_offset end, unsigned damaged)
{
    struct log_copy copy = {.held = {start, end}};
    for (log_offset at = 0; at < end; at++)
        if (damaged >> at & 1)
            copy.damage.items[copy.damage.count++] = (struct offset_range){at, at + 1};
    return copy;
}

static unsigned bits_of(log_offset from, log_offset to)
{
    return (1U << to) - (1U << from);
}

static unsigned lost_bits(const struct log_copy *damaged, const struct log_copy *others, int32_t count)
{
    struct offset_ranges lost = lost_ranges(damaged, others, count);
    unsigned bits = 0;
    for (int32_t i = 0; i < lost.count; i++) {
        assert_true(i == 0 || lost.items[i - 1].to < lost.items[i].from);
        bits |= bits_of(lost.items[i].from, lost.items[i].to);
    }
    return bits;
}

static void an_offset_is_lost_if_every_copy_lacks_it_or_is_damaged_there(void **state)
{
    struct log_copy wide = {.held = {1, OFFSETS}, .damage = {.items = {{0, OFFSETS}}, .count = 1}};
    for (unsigned first = 0; first <= ALL; first++) {
        for (unsigned second = 0; second <= ALL; second++) {
            for (log_offset end = 2; end <= OFFSETS; end++) {
                struct log_copy others[] = {copy_of(0, OFFSETS, first), copy_of(2, end, second)};
                unsigned lost = first & ~(bits_of(2, end) & ~second);
                assert_int_equal(lost_bits(&others[0], others, 2), lost);
                assert_int_equal(lost_bits(&wide, others, 2), lost & ~1U);
            }
        }
    }
}

TEST_GROUP("lost_ranges")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_offset_is_lost_if_every_copy_lacks_it_or_is_damaged_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
