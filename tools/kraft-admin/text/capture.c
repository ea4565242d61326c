// SPDX-License-Identifier: Apache-2.0
// Replaces a standard stream with one in memory.
#include "tools/kraft-admin/text/capture.h"

void capture_begin(struct capture *c, FILE **stream)
{
    *c = (struct capture){.original = *stream};
    FILE *memory = open_memstream(&c->text, &c->len);
    *stream = memory ? memory : *stream;
}

void capture_end(struct capture *c, FILE **stream)
{
    if (*stream != c->original)
        (void)fclose(*stream);
    *stream = c->original;
}
