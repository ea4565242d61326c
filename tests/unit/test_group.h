// SPDX-License-Identifier: Apache-2.0
// Makes a test file one group of its folder's program: `PROGRAM GROUP [ARGUMENT]...` runs it.
#ifndef KRAFT_TESTS_TEST_GROUP_H
#define KRAFT_TESTS_TEST_GROUP_H

struct test_group {
    const char *name;
    int (*run)(int argc, char **argv);
    struct test_group *next;
};

void test_group_add(struct test_group *group);

// Stands in test_NAME.c where `int main(int argc, char **argv)` would. argv[0] is the group's name.
#define TEST_GROUP(NAME)                                                                                     \
    static int run_test_group(int argc, char **argv);                                                        \
    __attribute__((constructor)) static void add_test_group(void)                                            \
    {                                                                                                        \
        static struct test_group group = {.name = (NAME), .run = run_test_group};                            \
        test_group_add(&group);                                                                              \
    }                                                                                                        \
    static int run_test_group(int argc, char **argv)

#endif
