// SPDX-License-Identifier: Apache-2.0
// kraft-admin bench: options, signals, and the order of creating, loading and deleting the topic.
#include <unistd.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/bench/bench.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/text/units.h"

#define DEFAULT_RATE 10000
#define SECONDS_MAX 86400 // of a phase; also bounds the intervals in the JSON
#define BATCH_OPTION_MAX (16 << 20)
#define CONTROL_TIMEOUT_MS 3000 // for one metadata or delete request, so a hung broker is soon passed over
#define REPEATED_SIGNAL_MS 1000 // shells and timeout(1) can deliver one interrupt twice
#define EXIT_SIGNAL_BASE 128

volatile sig_atomic_t bench_signal;

// A later signal ends the process without waiting for the topic's deletion.
static void note_signal(int number)
{
    static _Atomic int64_t first_ms;
    int64_t none = 0, now = kclient_now_ms();
    if (atomic_compare_exchange_strong(&first_ms, &none, now))
        bench_signal = number;
    else if (now - first_ms > REPEATED_SIGNAL_MS)
        _exit(EXIT_SIGNAL_BASE + number);
}

static void handle_signals(void)
{
    struct sigaction action = {.sa_handler = note_signal, .sa_flags = SA_RESTART}, hangup;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) // respects nohup
        sigaction(SIGHUP, &action, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
}

static bool read_rate(const char *text, struct bench_options *o)
{
    if (!text || strcmp(text, "max") == 0) {
        o->rate = text || o->load == BENCH_CONSUME ? 0 : DEFAULT_RATE;
        return true;
    }
    if (!units_parse_rate(text, &o->rate))
        return false;
    if (strchr(text, 'B'))
        o->rate /= o->record_bytes + (o->keys ? BENCH_KEY_BYTES : 0);
    return o->rate >= 1 && o->rate <= SCHEDULE_RATE_MAX;
}

static bool read_numbers(struct args *args, struct bench_options *o)
{
    return args_number(args, "duration", 1, SECONDS_MAX, 10, &o->duration_s) &&
           args_number(args, "warmup", 0, SECONDS_MAX, 2, &o->warmup_s) &&
           args_number(args, "interval", 1, SECONDS_MAX, 1, &o->interval_s) &&
           args_number(args, "record-bytes", sizeof(struct bench_stamp), BATCH_OPTION_MAX, 1000,
                       &o->record_bytes) &&
           args_number(args, "batch-bytes", 1, BATCH_OPTION_MAX, 256 << 10, &o->batch_bytes) &&
           args_number(args, "linger", 0, 500, 0, &o->linger_ms) &&
           args_number(args, "keys", 1, BENCH_KEYS_MAX, 0, &o->keys) &&
           args_number(args, "partitions", 1, BENCH_PARTITIONS_MAX, 0, &o->partitions) &&
           args_number(args, "replication-factor", 1, INT16_MAX, 0, &o->replicas) &&
           args_number(args, "connections", 1, BENCH_WORKERS_MAX / BENCH_ROLES, 1, &o->connections) &&
           args_number(args, "in-flight", 1, BENCH_IN_FLIGHT_MAX, 5, &o->in_flight);
}

static int read_options(struct admin *a, struct bench_options *o)
{
    static const char *const of_new_topic[] = {"topic", "partitions", "replication-factor", "config", "fill"};
    struct args *args = &a->args;
    const char *acks = args_value(args, "acks"), *codec = args_value(args, "compression");
    const char *fill = args_value(args, "fill");
    if (!read_numbers(args, o))
        return admin_usage(a, "%s", args->error);
    if (!read_rate(args_value(args, "rate"), o))
        return admin_usage(a, "--rate must be records per second (5000), bytes per second (50MB) or max, and "
                              "from 1 to 1000000000 records");
    if (!units_parse_rate(fill ? fill : "256MB", &o->fill_bytes) || o->fill_bytes == 0)
        return admin_usage(a, "--fill must be a size, such as 500MB");
    if (codec && !codec_from_name(slice_str(codec), &o->codec))
        return admin_usage(a, "--compression must be none, gzip, snappy, lz4 or zstd");
    if (acks && strcmp(acks, "1") != 0 && strcmp(acks, "all") != 0 && strcmp(acks, "-1") != 0)
        return admin_usage(a,
                           "--acks must be 1 or all; without an acknowledgement there is nothing to measure");
    o->acks = args_is(args, "acks", "1") ? 1 : -1;
    o->quiet = args_flag(args, "quiet");
    o->existing = args_flag(args, "existing-topic");
    for (size_t i = 0; o->existing && i < sizeof of_new_topic / sizeof *of_new_topic; i++)
        if (args_flag(args, of_new_topic[i]))
            return admin_usage(a, "--%s is for a new topic and cannot be used with --existing-topic",
                               of_new_topic[i]);
    if (args_is(args, "topic", "") || args_is(args, "existing-topic", ""))
        return admin_usage(a, "the topic name is empty");
    return ADMIN_OK;
}

static void shorten_timeout(struct kclient *client)
{
    if (client->opts.timeout_ms > CONTROL_TIMEOUT_MS)
        client->opts.timeout_ms = CONTROL_TIMEOUT_MS;
    if (client->first)
        client->first->opts.timeout_ms = client->opts.timeout_ms;
}

static void announce(const struct bench *b)
{
    (void)fprintf(stderr, "%s topic %s; ", b->created ? "Created" : "Using", b->topic);
    if (b->o.rate)
        (void)fprintf(stderr, "open loop at %lld records/s", (long long)b->o.rate);
    else
        (void)fputs("closed loop at the highest rate", stderr);
    (void)fprintf(stderr, " for %s\n", units_duration(b->o.duration_s * 1000).text);
}

static int measure(struct bench *b)
{
    handle_signals();
    int status = b->o.existing ? ADMIN_OK : bench_topic_create(b);
    shorten_timeout(b->a->client);
    if (status == ADMIN_OK && !b->o.quiet)
        announce(b);
    if (status == ADMIN_OK)
        status = bench_run(b);
    // Before the result, which may block on a pipe.
    int deleted = b->created ? bench_topic_delete(b) : ADMIN_OK;
    if (b->intervals)
        bench_report(b, status);
    return status ? status : deleted ? deleted : bench_signal ? EXIT_SIGNAL_BASE + bench_signal : ADMIN_OK;
}

static int preview(struct bench *b)
{
    int status = b->o.existing ? admin_report(b->a, admin_metadata(b->a, ADMIN_NEEDED, b->topic,
                                                                   &(struct kp_metadata_response){0}))
                               : bench_topic_create(b);
    if (status != ADMIN_OK)
        return status;
    struct units_text time = units_duration((b->o.warmup_s + b->o.duration_s) * 1000);
    if (b->o.existing)
        return dry_run_would(b->a, "%s topic %s for %s",
                             b->o.load == BENCH_CONSUME ? "read" : "add test records to", b->topic,
                             time.text);
    return dry_run_would(b->a, "create topic %s with %s, load it for %s, and delete it", b->topic,
                         units_count(b->o.partitions, "partition").text, time.text);
}

static int bench(struct admin *a, enum bench_load load)
{
    struct bench_options o = {.load = load};
    uint64_t random[2]; // the second is the run's stamp, which other clients cannot derive from the name
    char name[sizeof "kraft-bench-" + 16];
    int status = read_options(a, &o);
    if (status)
        return status;
    if (getentropy(random, sizeof random) != 0)
        return admin_refused(a, "the system provides no random numbers");
    (void)snprintf(name, sizeof name, "kraft-bench-%016llx", (unsigned long long)random[0]);
    const char *named = args_value(&a->args, o.existing ? "existing-topic" : "topic");
    struct bench *b = mem_zalloc(sizeof *b);
    b->a = a;
    b->o = o;
    b->topic = named ? named : name;
    b->run = random[1];
    b->client = a->client->opts;
    pthread_mutex_init(&b->lock, NULL);
    status = admin_is_dry(a) ? preview(b) : measure(b);
    pthread_mutex_destroy(&b->lock);
    for (int32_t i = 0; i < b->partitions_count; i++)
        mem_free(b->partitions[i].retries);
    mem_free(b->partitions);
    mem_free(b->keys);
    mem_free(b->cluster_id);
    json_decref(b->intervals);
    mem_free(b);
    return status;
}

static int end_to_end(struct admin *a)
{
    return bench(a, BENCH_END_TO_END);
}

static int produce(struct admin *a)
{
    return bench(a, BENCH_PRODUCE);
}

static int consume(struct admin *a)
{
    return bench(a, BENCH_CONSUME);
}

// clang-format off
#define COMMON_OPTIONS \
    {"duration", "SECONDS", "how long to measure (default: 10)"}, \
    {"warmup", "SECONDS", "how long to run before measuring (default: 2)"}, \
    {"record-bytes", "BYTES", "size of a record's value, at least 16 (default: 1000)"}, \
    {"batch-bytes", "BYTES", "maximum batch size before compression (default: 262144)"}, \
    {"keys", "N", "write records with about N different keys of 10 bytes (default: no keys)"}, \
    {"acks", "ACKS", "1 or all (default)"}, \
    {"compression", "CODEC", "none (default), gzip, snappy, lz4 or zstd"}, \
    {"connections", "N", "producers and consumers per broker, each with a thread (default: 1)"}, \
    {"in-flight", "N", "unanswered produce requests per connection (default: 5)"}, \
    {"topic", "NAME", "name of the topic to create and delete (default: kraft-bench- and a random suffix)"}, \
    {"partitions", "N", "its partitions (default: two per broker)"}, \
    {"replication-factor", "N", "its replicas (default: 3, or the number of brokers if lower)"}, \
    {"config", "KEY=VALUE", "set one of its configs; repeatable"}, \
    {"interval", "SECONDS", "time between progress lines (default: 1)"}, \
    {"quiet", NULL, "do not print progress"}
// clang-format on

static const struct args_option writing_options[] = {
    {"rate", "RATE", "records per second, bytes per second such as 50MB, or max (default: 10000)"},
    {"linger", "MS", "how long a record may wait for its batch to fill (default: 0)"},
    COMMON_OPTIONS,
    {"existing-topic", "NAME", "write to this topic instead; it is not deleted, and the records stay in it"},
    {0},
};
static const struct args_option reading_options[] = {
    {"rate", "RATE", "records per second, bytes per second such as 50MB, or max (default)"},
    {"fill", "SIZE", "how much to write before reading (default: 256MB)"},
    COMMON_OPTIONS,
    {"existing-topic", "NAME", "read this topic instead; it is neither written to nor deleted"},
    {0},
};

#define DETAILS                                                                                              \
    "The topic is deleted at the end, also after an error or Ctrl-C. At a fixed rate, latency counts from "  \
    "when a record was due, so a stall shows in full. With --rate max it counts from sending."

const struct admin_verb bench_verbs[] = {
    {{.name = "bench",
      .flags = ADMIN_CHANGES,
      .purpose = "measure throughput and latency; short for bench end-to-end",
      .options = writing_options,
      .example = "kraft-admin bench --bootstrap-server localhost:9092",
      .details = DETAILS},
     end_to_end},
    {{.name = "bench end-to-end",
      .flags = ADMIN_CHANGES,
      .purpose = "measure how long a record takes from producer to consumer",
      .options = writing_options,
      .example = "kraft-admin bench end-to-end --rate 50MB --duration 60 --output json",
      .details = DETAILS},
     end_to_end},
    {{.name = "bench produce",
      .flags = ADMIN_CHANGES,
      .purpose = "measure write throughput and the time to the acknowledgement",
      .options = writing_options,
      .example = "kraft-admin bench produce --rate max --partitions 12",
      .details = DETAILS},
     produce},
    {{.name = "bench consume",
      .flags = ADMIN_CHANGES,
      .purpose = "measure read throughput and the time of a fetch",
      .options = reading_options,
      .example = "kraft-admin bench consume --fill 2GB\nkraft-admin bench consume --existing-topic orders",
      .details = DETAILS},
     consume},
    {.run = NULL},
};
