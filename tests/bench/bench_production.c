// SPDX-License-Identifier: Apache-2.0
// Runs the production load. It prints a line when the records begin, and one of JSON as its result.
#include "tests/bench/bench_production.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"

#define COMMIT_NS (5 * NS_PER_S) // auto.commit.interval.ms, and the interval of heartbeats
#define DRAIN_NS (60 * NS_PER_S)
#define POLL_US 20000
#define TIMEOUT_MS 60000

static struct sender senders[PRODUCERS * BROKERS];
static struct member members[GROUPS * MEMBERS];

struct kclient_conn *production_dial(const struct production *load, int broker)
{
    struct kclient_conn *conn;
    struct errmsg err;
    if (kclient_dial(&conn, load->brokers[broker].host, load->brokers[broker].port, &load->options, &err))
        errx(1, "%s", err.text);
    return conn;
}

void production_call(struct kclient_conn *conn, int api, const void *request, void *response,
                     struct arena *arena)
{
    struct errmsg err;
    if (kclient_call(conn, api, -1, request, response, arena, &err))
        errx(1, "%s: %s", kp_api_find(api)->name, err.text);
}

void production_check(int error, const char *what)
{
    if (error)
        errx(1, "%s: %s", what, kafka_error_name(error));
}

static void describe(struct production *load, struct arena *arena)
{
    struct kclient_conn *conn = production_dial(load, 0);
    struct kp_metadata_request_metadata_request_topic topic = {.name = slice_str(load->topic)};
    struct kp_metadata_response r;
    production_call(conn, KP_API_METADATA, &(struct kp_metadata_request){.topics = &topic, .topics_count = 1},
                    &r, arena);
    kclient_hangup(conn);
    production_check(r.topics[0].error_code, load->topic);
    for (int32_t i = 0; i < r.brokers_count; i++) {
        if (r.brokers_count != BROKERS || r.brokers[i].node_id < 1 || r.brokers[i].node_id > BROKERS)
            errx(1, "the brokers must have the ids 1 to %d", BROKERS);
        load->brokers[r.brokers[i].node_id - 1] =
            (struct kclient_broker){.host = "127.0.0.1", .port = (uint16_t)r.brokers[i].port};
    }
    load->topic_id = r.topics[0].topic_id;
    load->partitions = r.topics[0].partitions_count;
    load->leaders = mem_calloc((size_t)load->partitions, sizeof *load->leaders);
    for (int32_t i = 0; i < load->partitions; i++) {
        production_check(r.topics[0].partitions[i].error_code, "a partition");
        load->leaders[r.topics[0].partitions[i].partition_index] = r.topics[0].partitions[i].leader_id - 1;
    }
}

static int64_t new_producer_id(struct kclient_conn *conn, struct arena *arena)
{
    struct kp_init_producer_id_request q;
    struct kp_init_producer_id_response r;
    kp_init_producer_id_request_init(&q);
    q.transactional_id = SLICE_NULL;
    for (int waited_ms = 0;; waited_ms += POLL_US / 1000) {
        production_call(conn, KP_API_INIT_PRODUCER_ID, &q, &r, arena);
        if (!kafka_error_is_retriable(r.error_code) || waited_ms > TIMEOUT_MS)
            break;
        usleep(POLL_US);
    }
    production_check(r.error_code, "InitProducerId");
    return r.producer_id;
}

static void connect_all(struct production *load, struct arena *arena)
{
    for (unsigned i = 0; i < PRODUCERS * BROKERS; i++) {
        struct sender *s = &senders[i];
        *s = (struct sender){.load = load, .number = i, .broker = (int)(i % BROKERS)};
        s->conn = production_dial(load, s->broker);
        s->producer_id = s->broker == 0 ? new_producer_id(s->conn, arena) : s[-1].producer_id;
    }
    for (unsigned i = 0; i < GROUPS * MEMBERS; i++) {
        struct member *m = &members[i];
        m->load = load;
        m->positions = mem_calloc((size_t)load->partitions, sizeof *m->positions);
        (void)snprintf(m->group, sizeof m->group, "readers-%d-%u", (int)getpid(), i / MEMBERS);
        (void)snprintf(m->id, sizeof m->id, "member-%u", i);
    }
    for (struct member *group = members; group < members + (size_t)GROUPS * MEMBERS; group += MEMBERS)
        production_join(group);
    for (unsigned i = 0; i < GROUPS * MEMBERS * BROKERS; i++) {
        struct reader *r = &members[i / BROKERS].readers[i % BROKERS];
        r->member = &members[i / BROKERS];
        r->broker = (int)(i % BROKERS);
        production_seek(r);
    }
}

static struct reader *reader_at(unsigned i)
{
    return &members[i / BROKERS].readers[i % BROKERS];
}

static int64_t consumed(void)
{
    int64_t records = 0;
    for (unsigned i = 0; i < GROUPS * MEMBERS * BROKERS; i++)
        records += reader_at(i)->records;
    return records;
}

// The members commit in turn.
static void commit_until(int64_t end_ns)
{
    for (unsigned turn = 0; kclient_now_ns() < end_ns; turn++) {
        int64_t next_ns = kclient_now_ns() + COMMIT_NS / GROUPS / MEMBERS;
        production_commit(&members[turn % (GROUPS * MEMBERS)]);
        while (kclient_now_ns() < next_ns && kclient_now_ns() < end_ns)
            usleep(POLL_US);
    }
}

static void run(struct production *load, int seconds)
{
    for (unsigned i = 0; i < GROUPS * MEMBERS * BROKERS; i++)
        pthread_create(&reader_at(i)->thread, NULL, production_read, reader_at(i));
    load->start_ns = kclient_now_ns() + NS_PER_S; // the fetch sessions begin meanwhile
    load->end_ns = load->start_ns + seconds * NS_PER_S;
    for (unsigned i = 0; i < PRODUCERS * BROKERS; i++)
        pthread_create(&senders[i].thread, NULL, production_send, &senders[i]);
    commit_until(load->start_ns);
    (void)puts("started");
    (void)fflush(stdout);
    commit_until(load->end_ns);
    for (unsigned i = 0; i < PRODUCERS * BROKERS; i++)
        pthread_join(senders[i].thread, NULL);
    while (consumed() < GROUPS * load->acknowledged && kclient_now_ns() < load->end_ns + DRAIN_NS)
        usleep(POLL_US);
    if (consumed() != GROUPS * load->acknowledged)
        errx(1, "%d groups read %lld records of %lld", GROUPS, (long long)consumed(),
             (long long)load->acknowledged);
}

static void finish(struct production *load)
{
    static struct hist latency;
    double seconds = (double)(kclient_now_ns() - load->start_ns) / NS_PER_S;
    load->stopping = true;
    for (unsigned i = 0; i < GROUPS * MEMBERS * BROKERS; i++) {
        pthread_join(reader_at(i)->thread, NULL);
        hist_merge(&latency, &reader_at(i)->latency);
    }
    printf("{\"records\":%lld,\"requests\":%lld,\"seconds\":%.3f,", (long long)load->acknowledged,
           (long long)load->requests, seconds);
    printf("\"us_p50\":%llu,\"us_p99\":%llu,\"us_p999\":%llu}\n",
           (unsigned long long)hist_quantile(&latency, 0.5),
           (unsigned long long)hist_quantile(&latency, 0.99),
           (unsigned long long)hist_quantile(&latency, 0.999));
    (void)fflush(stdout);
    for (unsigned i = 0; i < GROUPS * MEMBERS; i++)
        production_leave(&members[i]);
}

static int positive(const char *text)
{
    char *end;
    long number = strtol(text, &end, 10);
    if (*end != '\0' || number < 1 || number > INT32_MAX)
        errx(1, "'%s' is no positive number", text);
    return (int)number;
}

int main(int argc, char **argv)
{
    static struct production load;
    static struct config_values properties;
    static struct kclient_security security;
    static struct arena arena;
    struct errmsg err;
    if (argc < 7)
        errx(1, "usage: bench_production PORT TOPIC RATE KEY-RECORDS LINGER-MS SECONDS [PROPERTY=VALUE]...");
    config_values_init(&properties);
    for (int i = 7; i < argc; i++)
        if (config_values_add_override(&properties, argv[i], &err))
            errx(1, "%s", err.text);
    if (kclient_security_of_client(&security, &properties, NULL, &err))
        errx(1, "%s", err.text);
    load.options =
        (struct kclient_options){.client_id = "production", .timeout_ms = TIMEOUT_MS, .security = &security};
    load.brokers[0] = (struct kclient_broker){.host = "127.0.0.1", .port = (uint16_t)positive(argv[1])};
    load.topic = argv[2];
    load.rate = positive(argv[3]);
    load.key_records = positive(argv[4]);
    load.linger_ms = positive(argv[5]);
    arena_init(&arena);
    describe(&load, &arena);
    connect_all(&load, &arena);
    run(&load, positive(argv[6]));
    finish(&load);
    return 0;
}
