// SPDX-License-Identifier: Apache-2.0
// Fuzz target: JAAS text, as one entry and as a file.
#include "core/base/assert.h"
#include "core/security/jaas.h"
#include "tests/fuzz/fuzz.h"

static void check_entries(const struct jaas_entry *e)
{
    for (; e; e = e->next) {
        MUST(e->module && e->flag);
        for (const struct jaas_option *o = e->options; o; o = o->next)
            MUST(jaas_option(e, o->key) == o->value);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct jaas_entry *entries;
    struct errmsg msg;
    if (jaas_parse(slice_of(data, size), &arena, &entries, &msg) == 0)
        check_entries(entries);
    if (jaas_parse_file(slice_of(data, size), &arena, &entries, &msg) == 0)
        check_entries(entries);
    arena_fini(&arena);
    return 0;
}
