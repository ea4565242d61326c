// SPDX-License-Identifier: Apache-2.0
// kraft-admin produce: sends the lines of a file or of standard input as records.
#include <errno.h>
#include <unistd.h>

#include "core/base/time_text.h"
#include "core/config/check.h"
#include "tools/cli/named_file.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/text/json_stream.h"
#include "tools/kraft-admin/text/lines.h"
#include "tools/kraft-admin/session/profile.h"
#include "tools/kraft-admin/records/record_encoding.h"
#include "tools/kraft-admin/records/record_text.h"
#include "tools/kraft-admin/records/registry_properties.h"
#include "tools/kraft-admin/text/units.h"

#define IDLE_MS 20       // a pause in the input after which collected records are sent
#define PROGRESS_MS 1000 // between progress lines
#define SHOWN_BYTES 100  // of a bad line

struct produce {
    struct producer producer;                              // sends the records
    struct lines lines;                                    // the input
    const char *separator;                                 // between key and value; NULL if there are no keys
    struct producer_record common;                         // the key and headers of --key and --header
    struct json_stream objects;                            // of JSON input
    struct record_encoding encoding;                       // by schemas
    struct arena decoded;                                  // the current record
    int64_t early_count;                                   // of those whose timestamp seems to be in seconds
    bool quiet, skip_blank, json, tombstones, repartition; // options
    int64_t blank_count, first_blank;                      // blank lines that were sent as records
    int64_t started_ms, shown_ms;                          // for progress lines
};

static void show_progress(struct produce *c, bool last)
{
    const struct producer *p = &c->producer;
    int64_t now = kclient_now_ms();
    if (c->quiet || p->only_counts || p->records == 0 || (!last && now - c->shown_ms < PROGRESS_MS))
        return;
    double seconds = (double)(now - c->started_ms) / 1000.0 + 0.0005;
    c->shown_ms = now;
    fprintf(stderr, "%s, %s in %.1f s: %.0f records/s, %s/s\n", units_count(p->records, "record").text,
            units_bytes(p->bytes).text, seconds, (double)p->records / seconds,
            units_bytes((int64_t)((double)p->bytes / seconds)).text);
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

// Stores the records before the bad one first.
static int refuse_line(struct produce *c, int64_t number, const char *why)
{
    int status = producer_flush(&c->producer);
    return status ? status : admin_refused(c->producer.a, "line %lld: %s", (long long)number, why);
}

static int add_json(struct produce *c, struct slice line, const struct producer_record *common)
{
    int status = ADMIN_OK;
    while (status == ADMIN_OK && json_stream_next(&c->objects, &line, c->lines.number)) {
        struct producer_record r = *common;
        struct errmsg why;
        arena_reset(&c->decoded);
        struct slice text = strbuf_slice(&c->objects.text);
        int err = c->encoding.registry ? record_encode_line(&c->encoding, text, &c->decoded, &r, &why)
                                       : record_from_json(text, &c->decoded, &r, &why);
        if (err != 0)
            return refuse_line(c, c->objects.line, why.text);
        if (time_text_looks_like_seconds(r.timestamp) && c->early_count++ == 0)
            (void)admin_refused(c->producer.a,
                                "warning: line %lld: timestamps are milliseconds, so %lld is before 1974, "
                                "and retention may delete the record at once",
                                (long long)c->objects.line, (long long)r.timestamp);
        r.partition = c->repartition ? -1 : r.partition;
        status = producer_add(&c->producer, &r, c->objects.line);
    }
    return status;
}

static int add_line(struct produce *c, struct slice line)
{
    bool needs_json = c->json || (c->encoding.parts[DECODER_VALUE].choice && !c->tombstones);
    if ((c->skip_blank || needs_json) && is_blank(line))
        return ADMIN_OK;
    struct producer_record r = c->common;
    r.timestamp = group_wall_ms();
    if (c->json)
        return add_json(c, line, &r);
    r.value = line;
    if (c->separator) {
        size_t width = strlen(c->separator);
        const uint8_t *mark = memmem(line.data, line.len, c->separator, width);
        if (!mark)
            return is_blank(line) ? ADMIN_OK : refuse_keyless(c, line);
        r.key = slice_of(line.data, (size_t)(mark - line.data));
        r.value = slice_of(mark + width, line.len - r.key.len - width);
    }
    if (r.value.len == 0 && c->tombstones)
        r.value = SLICE_NULL;
    else if (line.len == 0 && c->blank_count++ == 0)
        c->first_blank = c->lines.number;
    struct errmsg why;
    arena_reset(&c->decoded);
    if (record_encode(&c->encoding, &c->decoded, &r, &why) != 0)
        return refuse_line(c, c->lines.number, why.text);
    return producer_add(&c->producer, &r, c->lines.number);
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
    if (json_stream_is_open(&c->objects))
        return refuse_line(c, c->objects.line,
                           "the input ends inside the JSON that begins or continues here");
    if (c->blank_count > 0 && !p->only_counts && !c->lines.binary)
        fprintf(stderr,
                "kraft-admin produce: blank lines were sent as empty records (%lld, the first at line %lld); "
                "--skip-blank omits them\n",
                (long long)c->blank_count, (long long)c->first_blank);
    return ADMIN_OK;
}

static bool declines_idempotence(struct admin *a)
{
    return text_equal_fold(config_trim(config_values_get(admin_properties(a), "enable.idempotence")),
                           "false");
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
    p->auto_create = args_flag(args, "auto-create");
    p->only_counts = admin_is_dry(p->a);
    p->opts = BUILDER_OPTIONS_DEFAULT;
    if (!args_number(args, "partition", 0, INT32_MAX, -1, &partition) ||
        !args_number(args, "batch-bytes", 1, 100 << 20, 500000, &batch_bytes))
        return admin_usage(p->a, "%s", args->error);
    p->only = (int32_t)partition;
    p->batch_bytes = (size_t)batch_bytes;
    if (args_is(args, "key-separator", ""))
        return admin_usage(p->a, "--key-separator is empty");
    if (codec && !codec_from_name(slice_str(codec), &p->opts.codec))
        return admin_usage(p->a, "--compression must be none, gzip, snappy, lz4 or zstd");
    if (!acks || strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0)
        p->acks = -1;
    else if (strcmp(acks, "0") == 0 || strcmp(acks, "1") == 0)
        p->acks = (int16_t)(*acks - '0');
    else
        return admin_usage(p->a, "--acks must be 0, 1 or all");
    if (args_flag(args, "idempotent") && p->acks != -1)
        return admin_usage(p->a, "--idempotent needs --acks all");
    p->idempotent = args_flag(args, "idempotent") || (p->acks == -1 && !declines_idempotence(p->a));
    return ADMIN_OK;
}

// Reads the options that say how a line becomes a record. `headers` has room for ARGS_OPTIONS_MAX.
static int read_record_options(struct produce *c, struct record_header *headers)
{
    struct admin *a = c->producer.a;
    c->common = (struct producer_record){
        .key = slice_str(args_value(&a->args, "key")), .headers = headers, .partition = -1};
    int next = 0;
    for (const char *text; (text = args_each(&a->args, "header", &next));) {
        const char *equals = strchr(text, '=');
        if (!equals)
            return admin_usage(a, "--header is KEY=VALUE");
        headers[c->common.headers_count++] =
            (struct record_header){slice_of(text, (size_t)(equals - text)), slice_str(equals + 1)};
    }
    if (c->separator && args_flag(&a->args, "key"))
        return admin_usage(a, "give either --key or --key-separator");
    if (c->json && (c->separator || c->tombstones))
        return admin_usage(
            a, "JSON input has its own keys and tombstones; omit --key-separator and --tombstones");
    return ADMIN_OK;
}

#define PLAIN_SERIALIZERS                                                                                    \
    "org.apache.kafka.common.serialization.StringSerializer|org.apache.kafka.common.serialization."          \
    "ByteArraySerializer"
#define OF_CONSUMERS                                                                                         \
    "auto.offset.reset", "enable.auto.*", "group.*", "isolation.level", "partition.assignment.*",            \
        "*.deserializer"
// clang-format off
#define ACKS(key) {key, "0", "acks", "0", "acks|idempotent"}, {key, "1", "acks", "1", NULL}, {key, "all|-1", NULL, NULL, NULL}
#define CODEC(key, name) {key, name, "compression", name, "compression"}
#define CODECS(key) CODEC(key, "none"), CODEC(key, "gzip"), CODEC(key, "snappy"), CODEC(key, "lz4"), CODEC(key, "zstd")
// clang-format on

static void apply_properties(struct admin *a)
{
    static const struct profile_option table[] = {ACKS("acks"),
                                                  ACKS("request.required.acks"),
                                                  CODECS("compression.type"),
                                                  CODECS("compression.codec"),
                                                  {"enable.idempotence", "true", "idempotent", NULL, "acks"},
                                                  {"enable.idempotence", "false", NULL, NULL, NULL},
                                                  {"partitioner", "murmur2_random", NULL, NULL, "partition"},
                                                  {"key.serializer", PLAIN_SERIALIZERS, NULL, NULL, NULL},
                                                  {"value.serializer", PLAIN_SERIALIZERS, NULL, NULL, NULL},
                                                  {0}};
    static const char *const of_consumers[] = {OF_CONSUMERS, NULL};
    static const char *const with_schemas[] = {OF_CONSUMERS, REGISTRY_PROPERTIES, NULL};
    profile_apply(a, table, record_encoding_is_wanted(a) ? with_schemas : of_consumers);
}

static int produce(struct admin *a)
{
    struct produce c = {.producer.a = a,
                        .separator = args_value(&a->args, "key-separator"),
                        .json = args_is(&a->args, "format", "json"),
                        .tombstones = args_flag(&a->args, "tombstones"),
                        .repartition = args_flag(&a->args, "repartition"),
                        .quiet = args_flag(&a->args, "quiet"),
                        .skip_blank = args_flag(&a->args, "skip-blank")};
    struct producer *p = &c.producer;
    struct record_header headers[ARGS_OPTIONS_MAX];
    const char *file = args_value(&a->args, "file");
    file = file ? file : "-";
    apply_properties(a);
    int status = read_options(p);
    if (status || (status = read_record_options(&c, headers)))
        return status;
    if (p->only_counts && p->auto_create &&
        admin_find_leaders(a, p->topic, &(struct kp_metadata_response){0}) == ERR_NOTFOUND)
        return dry_run_would(a, "ask the broker to create %s, and send it the input, which was not read",
                             p->topic);
    int fd = named_file_open(file, 0);
    if (fd < 0)
        return admin_usage(a, "%s: %s", file, strerror(errno));
    lines_init(&c.lines, fd);
    c.lines.binary = args_flag(&a->args, "binary");
    c.lines.keep_cr = c.lines.binary || args_flag(&a->args, "keep-cr");
    status = record_encoding_open(&c.encoding, a, p->topic, c.json);
    status = status ? status : producer_open(p);
    c.started_ms = c.shown_ms = kclient_now_ms();
    if (status == ADMIN_OK && isatty(fd) && !c.quiet)
        (void)admin_refused(a, "waiting for input: type records for %s, one per line; Ctrl-D ends it",
                            p->topic);
    if (status == ADMIN_OK)
        status = produce_lines(&c);
    show_progress(&c, true);
    if (p->only_counts && (status == ADMIN_OK || p->records > 0))
        (void)dry_run_would(a, "send %s to %s", units_count(p->records, "record").text, p->topic);
    else if (a->json)
        (void)admin_print_json(json_pack("{s:s, s:I, s:I, s:I}", "topic", p->topic, "records",
                                         (json_int_t)p->records, "bytes", (json_int_t)p->bytes,
                                         "milliseconds", (json_int_t)(kclient_now_ms() - c.started_ms)));
    producer_close(p);
    record_encoding_close(&c.encoding);
    lines_fini(&c.lines);
    arena_fini(&c.decoded);
    strbuf_fini(&c.objects.text);
    close(fd);
    return status;
}

static const struct args_option produce_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"file", "FILE", "the input (default: standard input)"},
    {"format", "value|json",
     "json reads the records that consume, rpk or kcat -J prints, also after jq (default: value)"},
    {"key", "KEY", "the key of every record"},
    {"key-separator", "TEXT", "split each line into key and value at the first TEXT"},
    {"header", "KEY=VALUE", "add a header to every record; repeatable"},
    {"tombstones", NULL, "send empty values as null, which deletes the key from a compacted topic"},
    {"schema-registry", "URL",
     "values are JSON, to be written as Avro or Protobuf by a schema of this registry (default for the next "
     "four options: the client property schema.registry.url)"},
    {"value-schema", "SCHEMA",
     "an id, a GUID, a subject, none, or latest (default) for the newest version of TOPIC-value"},
    {"key-schema", "SCHEMA", "the same for keys, with TOPIC-key (default: none)"},
    {"value-message", "NAME", "the Protobuf message of the values (default: the schema's first)"},
    {"key-message", "NAME", "the same for keys"},
    {"partition", "N", "the partition (default: by key hash as in Java clients, else round robin)"},
    {"repartition", NULL, "ignore the partitions that JSON input names"},
    {"auto-create", NULL, "let the broker create the topic if auto.create.topics.enable allows it"},
    {"compression", "CODEC", "none (default), gzip, snappy, lz4 or zstd"},
    {"acks", "ACKS", "0, 1 or all (default); with 0 or 1, a record can be lost or stored twice"},
    {"idempotent", NULL,
     "do not store a record twice when it is retried (default with --acks all, unless the client property "
     "enable.idempotence is false)"},
    {"batch-bytes", "BYTES", "maximum batch size before compression (default: 500000)"},
    {"keep-cr", NULL, "keep the CR of a CRLF line ending"},
    {"skip-blank", NULL, "omit blank lines instead of sending empty records"},
    {"binary", NULL, "split at LF and send all other bytes unchanged"},
    {"quiet", NULL, "do not print progress"},
    {0},
};

const struct admin_verb produce_verbs[] = {
    {{.name = "produce",
      .flags = ADMIN_CHANGES,
      .positional = "TOPIC",
      .purpose = "send each input line as a record",
      .options = produce_options,
      .example = "seq 1000 | kraft-admin produce numbers --compression lz4\n"
                 "echo '{\"id\": 7}' | kraft-admin produce orders --schema-registry http://localhost:8081\n"
                 "kraft-admin consume orders --from-beginning -e -f json | kraft-admin produce copy -f json"},
     produce},
    {.run = NULL},
};
