// SPDX-License-Identifier: Apache-2.0
// kraft-admin produce: sends the lines of a file or of standard input as records.
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "tools/kraft-admin/lines.h"
#include "tools/kraft-admin/producer.h"

#define IDLE_MS 20       // a pause in the input after which collected records are sent
#define PROGRESS_MS 1000 // between progress lines
#define SHOWN_BYTES 100  // of a bad line

struct produce {
    struct producer producer;         // sends the records
    struct lines lines;               // the input
    const char *separator;            // between key and value; NULL if there are no keys
    bool quiet, skip_blank;           // options
    int64_t blank_count, first_blank; // blank lines that were sent as records
    int64_t started_ms, shown_ms;     // for progress lines
};

static void show_progress(struct produce *c, bool last)
{
    const struct producer *p = &c->producer;
    int64_t now = kclient_now_ms();
    if (c->quiet || p->records == 0 || (!last && now - c->shown_ms < PROGRESS_MS))
        return;
    double seconds = (double)(now - c->started_ms) / 1000.0 + 0.0005;
    c->shown_ms = now;
    fprintf(stderr, "%lld records, %.1f MB in %.1f s: %.0f records/s, %.1f MB/s\n", (long long)p->records,
            (double)p->bytes / 1e6, seconds, (double)p->records / seconds, (double)p->bytes / 1e6 / seconds);
}

static int refuse_keyless(struct produce *c, struct slice line)
{
    char shown[SHOWN_BYTES + 1] = "";
    int status = producer_flush(&c->producer);
    if (status)
        return status;
    for (size_t i = 0; i < line.len && i < SHOWN_BYTES; i++)
        shown[i] = (char)(line.data[i] < ' ' ? '?' : line.data[i]);
    return admin_refused(c->producer.a, "line %lld has no %s between key and value: %s",
                         (long long)c->lines.number, c->separator, shown);
}

static bool is_blank(struct slice line)
{
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] != ' ' && line.data[i] != '\t')
            return false;
    return true;
}

static int add_line(struct produce *c, struct slice line)
{
    if (c->skip_blank && is_blank(line))
        return ADMIN_OK;
    if (line.len == 0 && !c->separator && c->blank_count++ == 0)
        c->first_blank = c->lines.number;
    if (!c->separator)
        return producer_add(&c->producer, SLICE_NULL, line, c->lines.number);
    size_t width = strlen(c->separator);
    const uint8_t *mark = memmem(line.data, line.len, c->separator, width);
    if (!mark)
        return is_blank(line) ? ADMIN_OK : refuse_keyless(c, line);
    struct slice key = slice_of(line.data, (size_t)(mark - line.data));
    return producer_add(&c->producer, key, slice_of(mark + width, line.len - key.len - width),
                        c->lines.number);
}

static int produce_lines(struct produce *c)
{
    struct producer *p = &c->producer;
    int status = ADMIN_OK;
    for (struct slice line; status == ADMIN_OK && lines_next(&c->lines, &line);) {
        int64_t before = p->records;
        status = add_line(c, line);
        if (status == ADMIN_OK && lines_would_wait(&c->lines, IDLE_MS))
            status = producer_flush(p);
        if (p->records != before)
            show_progress(c, false);
    }
    if (status || (status = producer_flush(p)))
        return status;
    if (c->lines.wide)
        return admin_refused(
            p->a,
            "the input is UTF-16 or UTF-32 text: save it as UTF-8, or use --binary to send it unchanged");
    if (c->lines.failed)
        return admin_refused(p->a, "the input cannot be read after line %lld: %s", (long long)c->lines.number,
                             strerror(c->lines.failed));
    if (c->blank_count > 0 && !c->lines.binary)
        fprintf(stderr,
                "kraft-admin produce: blank lines were sent as empty records (%lld, the first at line %lld); "
                "--skip-blank omits them\n",
                (long long)c->blank_count, (long long)c->first_blank);
    return ADMIN_OK;
}

// Reads the options. ADMIN_OK or ADMIN_USAGE.
static int read_options(struct producer *p)
{
    struct args *args = &p->a->args;
    int64_t partition, batch_bytes;
    const char *acks = args_value(args, "acks"), *codec = args_value(args, "compression");
    if (!admin_need(p->a, "topic"))
        return ADMIN_USAGE;
    p->topic = args_value(args, "topic");
    p->idempotent = args_flag(args, "idempotent");
    p->opts = BUILDER_OPTIONS_DEFAULT;
    if (!args_number(args, "partition", 0, INT32_MAX, -1, &partition) ||
        !args_number(args, "batch-bytes", 1, 100 << 20, 500000, &batch_bytes))
        return admin_usage(p->a, "%s", args->error);
    p->only = (int32_t)partition;
    p->batch_bytes = (size_t)batch_bytes;
    if (args_is(args, "key-separator", ""))
        return admin_usage(p->a, "--key-separator is empty");
    if (codec && !codec_from_name(slice_str(codec), &p->opts.codec))
        return admin_usage(p->a, "--compression is none, gzip, snappy, lz4 or zstd");
    if (!acks || strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0)
        p->acks = -1;
    else if (strcmp(acks, "0") == 0 || strcmp(acks, "1") == 0)
        p->acks = (int16_t)(*acks - '0');
    else
        return admin_usage(p->a, "--acks is 0, 1 or all");
    if (p->idempotent && p->acks != -1)
        return admin_usage(p->a, "--idempotent needs --acks all");
    return ADMIN_OK;
}

static int produce(struct admin *a)
{
    struct produce c = {.producer.a = a,
                        .separator = args_value(&a->args, "key-separator"),
                        .quiet = args_flag(&a->args, "quiet"),
                        .skip_blank = args_flag(&a->args, "skip-blank")};
    struct producer *p = &c.producer;
    const char *file = args_value(&a->args, "file");
    int status = read_options(p), fd = STDIN_FILENO;
    if (status)
        return status;
    if (file && (fd = open(file, O_RDONLY | O_CLOEXEC)) < 0)
        return admin_usage(a, "%s: %s", file, strerror(errno));
    lines_init(&c.lines, fd);
    c.lines.binary = args_flag(&a->args, "binary");
    c.lines.keep_cr = c.lines.binary || args_flag(&a->args, "keep-cr");
    status = producer_open(p);
    c.started_ms = c.shown_ms = kclient_now_ms();
    if (status == ADMIN_OK)
        status = produce_lines(&c);
    show_progress(&c, true);
    if (a->json)
        (void)admin_print_json(json_pack("{s:s, s:I, s:I, s:I}", "topic", p->topic, "records",
                                         (json_int_t)p->records, "bytes", (json_int_t)p->bytes,
                                         "milliseconds", (json_int_t)(kclient_now_ms() - c.started_ms)));
    producer_close(p);
    lines_fini(&c.lines);
    if (file)
        close(fd);
    return status;
}

static const struct args_option produce_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"file", "FILE", "the input (default: standard input)"},
    {"key-separator", "TEXT", "split each line into key and value at the first TEXT"},
    {"partition", "N", "the partition (default: by key hash as in Java clients, else round robin)"},
    {"compression", "CODEC", "none (default), gzip, snappy, lz4 or zstd"},
    {"acks", "ACKS", "0, 1 or all (default)"},
    {"idempotent", NULL, "do not store a record twice when it is retried"},
    {"batch-bytes", "BYTES", "maximum batch size before compression (default: 500000)"},
    {"keep-cr", NULL, "keep the CR of a CRLF line ending"},
    {"skip-blank", NULL, "omit blank lines instead of sending empty records"},
    {"binary", NULL, "split at LF and send all other bytes unchanged"},
    {"quiet", NULL, "do not print progress"},
    {0},
};

const struct admin_verb produce_verbs[] = {
    {{.name = "produce",
      .positional = "TOPIC",
      .purpose = "send each input line as a record",
      .options = produce_options,
      .example = "seq 1000 | kraft-admin produce numbers --compression lz4"},
     produce},
    {.run = NULL},
};
