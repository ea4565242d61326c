// SPDX-License-Identifier: Apache-2.0
// Reading and writing of offset checkpoint files.
#include "storage/format/checkpoint.h"
#include "core/record/crc32c.h"
#include "storage/format/text_scan.h"

#define CHECKSUM_TOPIC "#crc32c" // no topic can have this name
#define EPOCH_PREFIX "#epoch-"

static bool parse_entry(struct slice line, struct checkpoint_entry *e)
{
    int64_t partition, offset;
    struct slice more;
    if (!text_word(&line, &e->topic) || !text_word_number(&line, &partition) ||
        !text_word_number(&line, &offset) || text_word(&line, &more))
        return false;
    if (partition < 0 || partition > INT32_MAX || offset < 0)
        return false;
    e->partition = (partition_id)partition;
    e->offset = offset;
    return true;
}

// Without `each`, only verifies the text.
static int walk(struct slice text, int (*each)(void *, const struct checkpoint_entry *), void *data,
                struct errmsg *msg)
{
    struct slice line;
    int64_t version, count;
    if (!text_line(&text, &line) || !text_number(line, &version))
        return err_set(msg, ERR_CORRUPT, "line 1 is not a version");
    if (version != 0)
        return err_set(msg, ERR_CORRUPT, "version %lld is not known", (long long)version);
    if (!text_line(&text, &line) || !text_number(line, &count) || count < 0)
        return err_set(msg, ERR_CORRUPT, "line 2 is not an entry count");
    int64_t seen = 0;
    while (text_line(&text, &line)) {
        struct checkpoint_entry e;
        seen++;
        if (!parse_entry(line, &e))
            return err_set(msg, ERR_CORRUPT, "line %lld is not \"topic partition offset\"",
                           (long long)seen + 2);
        bool is_checksum = slice_equal(e.topic, SLICE_LIT(CHECKSUM_TOPIC));
        if (is_checksum && !each && e.offset != crc32c(text.data, text.len))
            return err_set(msg, ERR_CORRUPT, "the entries do not match their checksum");
        int rc = each && !is_checksum ? each(data, &e) : 0;
        if (rc)
            return rc;
    }
    if (seen != count)
        return err_set(msg, ERR_CORRUPT, "found %lld entries, but expected %lld", (long long)seen,
                       (long long)count);
    return 0;
}

int checkpoint_parse(struct slice text, int (*each)(void *, const struct checkpoint_entry *), void *data,
                     struct errmsg *msg)
{
    int rc = walk(text, NULL, NULL, msg);
    return rc ? rc : walk(text, each, data, msg);
}

bool checkpoint_is_valid(struct slice text)
{
    return walk(text, NULL, NULL, NULL) == 0;
}

leader_epoch checkpoint_take_epoch(struct slice *topic)
{
    size_t from = sizeof EPOCH_PREFIX - 1;
    if (topic->len < from || memcmp(topic->data, EPOCH_PREFIX, from) != 0)
        return -1;
    const uint8_t *colon = memchr(topic->data, ':', topic->len);
    size_t to = colon ? (size_t)(colon - topic->data) : from;
    int64_t epoch;
    if (!text_number(slice_of(topic->data + from, to - from), &epoch) || epoch < 0 || epoch > INT32_MAX)
        return -1;
    *topic = slice_of(topic->data + to + 1, topic->len - to - 1);
    return (leader_epoch)epoch;
}

static bool parse_first_entry(struct slice text, struct checkpoint_entry *e)
{
    struct slice version, count, first;
    return text_line(&text, &version) && text_line(&text, &count) && text_line(&text, &first) &&
           parse_entry(first, e);
}

// Release 0.4.0 tells its checkpoints from those of 0.3.0 by the lowest bit.
static partition_id partition_of_checksum(uint32_t crc)
{
    return (partition_id)((crc / 2) ^ 1);
}

enum checkpoint_author checkpoint_author_of(struct slice text)
{
    struct checkpoint_entry e;
    if (!parse_first_entry(text, &e))
        return CHECKPOINT_BY_UNKNOWN;
    return slice_equal(e.topic, SLICE_LIT(CHECKSUM_TOPIC)) ? CHECKPOINT_BY_KRAFT : CHECKPOINT_BY_OTHER;
}

void checkpoint_begin(struct checkpoint_writer *w)
{
    strbuf_init(&w->lines);
    w->count = 0;
    w->sum_if_empty = false;
}

// Writes a space and the number in front of `end`, and returns where they begin.
static char *prepend_number(char *end, int64_t number)
{
    uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
    do {
        *--end = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0)
        *--end = '-';
    *--end = ' ';
    return end;
}

// Every log has a line every few seconds, and printf would be most of their cost.
void checkpoint_add(struct checkpoint_writer *w, const char *topic, partition_id partition, log_offset offset)
{
    char numbers[48], *end = numbers + sizeof numbers;
    end[-1] = '\n';
    char *first = prepend_number(prepend_number(end - 1, offset), partition);
    strbuf_add_str(&w->lines, topic);
    strbuf_add(&w->lines, first, (size_t)(end - first));
    w->count++;
}

void checkpoint_add_epoch(struct checkpoint_writer *w, const char *topic, partition_id partition,
                          leader_epoch epoch)
{
    strbuf_printf(&w->lines, EPOCH_PREFIX "%d:", epoch);
    checkpoint_add(w, topic, partition, 0);
}

void checkpoint_end(struct checkpoint_writer *w, struct strbuf *out)
{
    strbuf_init(out);
    bool has_sum = w->count > 0 || w->sum_if_empty;
    strbuf_printf(out, "0\n%u\n", w->count + has_sum);
    uint32_t crc = crc32c(w->lines.data, w->lines.len);
    if (has_sum)
        strbuf_printf(out, CHECKSUM_TOPIC " %d %u\n", (int)partition_of_checksum(crc), crc);
    strbuf_add_slice(out, strbuf_slice(&w->lines));
    strbuf_fini(&w->lines);
}
