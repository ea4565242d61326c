// SPDX-License-Identifier: Apache-2.0
// Formats and parses the `remote-prefix` file.
#include "storage/format/remote_prefix.h"

#include "core/record/crc32c.h"
#include "storage/format/text_scan.h"

#define MAGIC "kraft-remote-prefix"
#define VERSION 1

void remote_prefix_format(const struct remote_prefix *prefix, struct strbuf *out)
{
    struct strbuf epochs, body;
    epoch_cache_format(&prefix->epochs, &epochs);
    strbuf_init(&body);
    strbuf_printf(&body, "%lld %lld\n", (long long)prefix->start, (long long)prefix->end);
    strbuf_add_slice(&body, strbuf_slice(&epochs));
    strbuf_init(out);
    strbuf_printf(out, MAGIC " %d %u\n", VERSION, crc32c(body.data, body.len));
    strbuf_add_slice(out, strbuf_slice(&body));
    strbuf_fini(&body);
    strbuf_fini(&epochs);
}

static bool parse_first_line(struct slice *text)
{
    struct slice line, magic;
    int64_t version, crc;
    return text_line(text, &line) && text_word(&line, &magic) && slice_equal_str(magic, MAGIC) &&
           text_word_number(&line, &version) && version == VERSION && text_word_number(&line, &crc) &&
           crc == crc32c(text->data, text->len);
}

bool remote_prefix_parse(struct slice text, struct remote_prefix *out)
{
    struct slice line;
    *out = (struct remote_prefix){0};
    return parse_first_line(&text) && text_line(&text, &line) && text_word_number(&line, &out->start) &&
           text_word_number(&line, &out->end) && out->start >= 0 && out->end >= 0 &&
           epoch_cache_parse(&out->epochs, text, NULL) == 0;
}
