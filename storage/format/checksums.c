// SPDX-License-Identifier: Apache-2.0
// Formats and parses the `checksums` file.
#include "storage/format/checksums.h"
#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/format/text_scan.h"

#define FIRST_LINE "kraft-checksums 1"
#define REACH_WORD "reach"
#define LAST_LINE "end %u\n"
#define LINE_BYTES_MIN 12 // six digits and their separators

void checksums_format(const struct checksums *c, struct strbuf *out)
{
    strbuf_init(out);
    strbuf_printf(out, FIRST_LINE "\n%lld %lld", (long long)c->epochs, (long long)c->purged_below);
    if (c->start >= 0)
        strbuf_printf(out, " %lld", (long long)c->start);
    if (c->start >= 0 && !uuid_is_zero(c->topic_id)) {
        char id[UUID_TEXT_BYTES];
        uuid_format(c->topic_id, id);
        strbuf_printf(out, " %s", id);
        for (unsigned i = 0; i < c->history.count; i++)
            strbuf_printf(out, " %d %lld", c->history.list[i].epoch, (long long)c->history.list[i].start);
    }
    if (c->reach.below > 0)
        strbuf_printf(out, " " REACH_WORD " %lld %d %lld %lld %d", (long long)c->reach.below, c->reach.epoch,
                      (long long)c->reach.purge_below, (long long)c->reach.clean_offset, c->reach.is_partial);
    strbuf_printf(out, "\n");
    for (unsigned i = 0; i < c->count; i++) {
        const struct checksums_segment *s = &c->segments[i];
        strbuf_printf(out, "%lld %lld %llu %lld %lld %lld\n", (long long)s->base, (long long)s->end,
                      (unsigned long long)s->size, (long long)s->indexes[0], (long long)s->indexes[1],
                      (long long)s->indexes[2]);
    }
    strbuf_printf(out, LAST_LINE, crc32c(out->data, out->len));
}

static bool parse_segment(struct slice line, struct checksums_segment *s)
{
    int64_t size = -1;
    bool good = text_word_number(&line, &s->base) && text_word_number(&line, &s->end) &&
                text_word_number(&line, &size);
    for (int i = 0; i < CHECKSUMS_PER_SEGMENT && good; i++)
        good = text_word_number(&line, &s->indexes[i]);
    s->size = (uint64_t)size;
    return good && s->base >= 0 && s->end >= s->base && size >= 0;
}

static struct log_reach parse_reach(struct slice line)
{
    struct slice word;
    while (text_word(&line, &word) && !slice_equal(word, SLICE_LIT(REACH_WORD)))
        continue;
    int64_t below, epoch, purge_below, clean_offset, is_partial;
    if (!text_word_number(&line, &below) || !text_word_number(&line, &epoch) ||
        !text_word_number(&line, &purge_below) || !text_word_number(&line, &clean_offset) ||
        !text_word_number(&line, &is_partial) || below < 0 || epoch < -1 || epoch > INT32_MAX)
        return (struct log_reach){0};
    return (struct log_reach){below, purge_below, clean_offset, (leader_epoch)epoch, is_partial != 0};
}

// Not a byte may differ: a valid file with another checksum of its own would count as that of a restored log.
static bool ends_at(struct slice text, size_t len)
{
    char last[sizeof "end 4294967295\n"];
    int last_len = snprintf(last, sizeof last, LAST_LINE, crc32c(text.data, len));
    return slice_equal(slice_of(text.data + len, text.len - len), slice_of(last, (size_t)last_len));
}

static bool parse(struct checksums *c, struct slice text)
{
    struct slice rest = text, line;
    if (!text_line(&rest, &line) || !slice_equal(line, SLICE_LIT(FIRST_LINE)) || !text_line(&rest, &line) ||
        !text_word_number(&line, &c->epochs) || !text_word_number(&line, &c->purged_below) ||
        c->purged_below < 0)
        return false;
    c->reach = parse_reach(line);
    if (!text_word_number(&line, &c->start))
        c->start = -1;
    struct slice id;
    if (text_word(&line, &id))
        (void)uuid_parse(id, &c->topic_id);
    int64_t epoch, first;
    while (text_word_number(&line, &epoch) && text_word_number(&line, &first) && epoch >= 0 &&
           epoch <= INT32_MAX)
        (void)epoch_cache_assign(&c->history, (leader_epoch)epoch, first);
    c->segments = mem_calloc(rest.len / LINE_BYTES_MIN + 1, sizeof *c->segments);
    while (text_line(&rest, &line)) {
        struct slice words = line, word;
        if (text_word(&words, &word) && slice_equal(word, SLICE_LIT("end")))
            return ends_at(text, (size_t)(line.data - text.data));
        struct checksums_segment s;
        if (!parse_segment(line, &s) || (c->count && s.base <= c->segments[c->count - 1].base))
            return false;
        c->segments[c->count++] = s;
    }
    return false;
}

bool checksums_parse(struct checksums *out, struct slice text)
{
    *out = (struct checksums){0};
    if (parse(out, text))
        return true;
    checksums_fini(out);
    return false;
}

void checksums_fini(struct checksums *c)
{
    mem_free(c->segments);
    epoch_cache_fini(&c->history);
    *c = (struct checksums){.epochs = CHECKSUM_UNKNOWN};
}

static int by_base(const void *a, const void *b)
{
    const struct checksums_segment *x = a, *y = b;
    return (x->base > y->base) - (x->base < y->base);
}

const struct checksums_segment *checksums_find(const struct checksums *c, log_offset base)
{
    struct checksums_segment key = {.base = base};
    return c->count ? bsearch(&key, c->segments, c->count, sizeof key, by_base) : NULL;
}
