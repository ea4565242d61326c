// SPDX-License-Identifier: Apache-2.0
// Memory and CPU limits in a fake cgroup tree.
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "net/cgroup.h"
#include "tests/unit/test_group.h"

static void put(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");
    assert_true(f && fputs(text, f) >= 0 && fclose(f) == 0);
}

static uint64_t limit_of(const char *membership)
{
    put("self", membership);
    return cgroup_memory_limit("self", ".");
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    return remove(path);
}

static void the_lowest_limit_on_the_path_counts(void **state)
{
    char root[] = "/tmp/kraft-cgroup-XXXXXX";
    assert_true(mkdtemp(root) && chdir(root) == 0);
    assert_false(mkdir("slice", 0700) || mkdir("slice/unit", 0700) || mkdir("memory", 0700));
    put("slice/unit/memory.max", "max\n");
    assert_int_equal(limit_of("0::/slice/unit\n"), UINT64_MAX);
    put("slice/unit/memory.high", "600\n");
    assert_int_equal(limit_of("0::/slice/unit\n"), 600);
    put("slice/unit/memory.max", "500\n");
    assert_int_equal(limit_of("0::/slice/unit\n"), 500);
    put("slice/unit/memory.high", "450\n");
    assert_int_equal(limit_of("0::/slice/unit\n"), 450);
    put("slice/memory.max", "400\n");
    assert_int_equal(limit_of("0::/slice/unit\n"), 400);
    put("memory.max", "300\n");
    assert_int_equal(limit_of("0::/\n"), 300);
    put("memory/memory.limit_in_bytes", "700\n");
    assert_int_equal(limit_of("5:cpu:/\n4:memory:/docker/abc\n"), 700);
    assert_int_equal(nftw(root, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

static uint64_t cores_of(const char *membership)
{
    put("self", membership);
    return cgroup_cpu_limit("self", ".");
}

static void a_cpu_quota_is_rounded_up_to_cores(void **state)
{
    char root[] = "/tmp/kraft-cgroup-XXXXXX";
    assert_true(mkdtemp(root) && chdir(root) == 0);
    assert_false(mkdir("pod", 0700) || mkdir("pod/app", 0700) || mkdir("cpu", 0700));
    put("pod/app/cpu.max", "max 100000\n");
    assert_int_equal(cores_of("0::/pod/app\n"), UINT64_MAX);
    put("pod/cpu.max", "250000 100000\n");
    assert_int_equal(cores_of("0::/pod/app\n"), 3);
    put("pod/app/cpu.max", "5000 50000\n");
    assert_int_equal(cores_of("0::/pod/app\n"), 1);
    put("pod/app/cpu.max", "5000 0\n");
    assert_int_equal(cores_of("0::/pod/app\n"), 3);
    put("cpu/cpu.cfs_period_us", "100000\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(cores_of("3:cpu,cpuacct:/docker/abc\n"), UINT64_MAX);
    put("cpu/cpu.cfs_quota_us", "400000\n");
    assert_int_equal(cores_of("3:cpu,cpuacct:/docker/abc\n"), 4);
    assert_int_equal(cores_of("3:cpuacct,cpu:/\n"), 4);
    assert_int_equal(cores_of("3:cpuset:/\n2:cpuacct:/\n"), UINT64_MAX);
    assert_int_equal(nftw(root, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TEST_GROUP("cgroup")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_lowest_limit_on_the_path_counts),
                                       cmocka_unit_test(a_cpu_quota_is_rounded_up_to_cores)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
