// SPDX-License-Identifier: Apache-2.0
// Fuzz target: mapping rules, then a NUL byte, then a subject to apply them to.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "net/tls/mapping_rules.h"
#include "tests/fuzz/fuzz.h"

#define INPUT_BYTES_MAX 256 // longer ones only make slow patterns slower

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > INPUT_BYTES_MAX)
        return 0;
    char *text = slice_dup_str(slice_of(data, size));
    struct slice subject = slice_str(strlen(text) < size ? text + strlen(text) + 1 : "");
    struct mapping_rules *rules = NULL;
    struct strbuf name = {0};
    if (mapping_rules_parse(text, &rules, NULL) == 0 && mapping_rules_apply(rules, subject, &name))
        MUST(strlen(strbuf_text(&name)) == name.len);
    strbuf_fini(&name);
    mapping_rules_free(rules);
    mem_free(text);
    return 0;
}
