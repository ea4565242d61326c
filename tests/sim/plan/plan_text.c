// SPDX-License-Identifier: Apache-2.0
// A plan as text: one line a setting, a client or an event, and comments; what a line leaves out is default.
//
//     kraft-plan 1
//     # what this plan has shown
//     controllers 3
//     client producer pace=20 batch=10 value=100 in-flight=1 acks=-1
//     event 1 at=1200 for=800 power node=active
#include "tests/sim/plan/plan.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include "core/base/assert.h"

#define LINE_BYTES 512 // longest line

struct setting {
    const char *word;  // in text
    size_t offset;     // of the field in struct plan
    uint64_t min, max; // that are accepted
    bool wide, flag;   // uint64_t; bool; else uint32_t
};
#define NUMBER(w, f, lo, hi)                                                                                 \
    {                                                                                                        \
        .word = w, .offset = offsetof(struct plan, f), .min = lo, .max = hi                                  \
    }
#define WIDE(w, f, lo, hi)                                                                                   \
    {                                                                                                        \
        .word = w, .offset = offsetof(struct plan, f), .min = lo, .max = hi, .wide = true                    \
    }
#define FLAG(w, f)                                                                                           \
    {                                                                                                        \
        .word = w, .offset = offsetof(struct plan, f), .max = 1, .flag = true                                \
    }
static const struct setting settings[] = {
    WIDE("seed", seed, 0, UINT64_MAX),
    FLAG("keeps-promises", keeps_promises),
    NUMBER("controllers", controllers, 1, 5),
    NUMBER("observers", observers, 0, 2),
    NUMBER("brokers", brokers, 0, 7),
    FLAG("combined", combined),
    FLAG("dynamic", dynamic),
    NUMBER("topics", topics, 0, PLAN_TOPICS_MAX),
    NUMBER("flushed-topics", flushed_topics, 0, PLAN_TOPICS_MAX),
    FLAG("syncs", syncs),
    NUMBER("syncs-from-ms", syncs_from_ms, 0, 600000),
    FLAG("blackouts", blackouts),
    FLAG("proves", proves),
    NUMBER("name-bytes", name_bytes, 0, PLAN_NAME_BYTES - 1),
    NUMBER("name-digit", name_digit, 0, PLAN_NAME_BYTES - 2),
    NUMBER("replicas", replicas, 1, 5),
    NUMBER("min-isr", min_isr, 1, 5),
    NUMBER("lag-ms", lag_ms, 0, 600000),
    NUMBER("balance-s", balance_s, 0, 3600),
    NUMBER("autopilot-ms", autopilot_ms, 0, 600000),
    NUMBER("dead-after-ms", dead_after_ms, 0, 3600000),
    FLAG("has-grace", has_grace),
    FLAG("balances", balances),
    FLAG("uneven", uneven),
    FLAG("crowded", crowded),
    FLAG("forgets", forgets),
    FLAG("backfills", backfills),
    FLAG("retries-jobs", retries_jobs),
    FLAG("mistakes", mistakes),
    FLAG("grows", grows),
    FLAG("elr", elr),
    FLAG("tiered", tiered),
    NUMBER("local-ms", local_ms, 0, 3600000),
    FLAG("mirror", mirror),
    FLAG("keeps", keeps),
    NUMBER("throttle", throttle, 0, UINT32_MAX),
    NUMBER("purge-ms", purge_ms, 0, 3600000),
    NUMBER("transaction-version", transaction_version, 0, 2),
    NUMBER("latency-ms", latency_ms, 0, 600000),
    NUMBER("mild-ms", mild_ms, 0, 600000),
    FLAG("keeps-leaders", keeps_leaders),
    NUMBER("lone-broker", lone_broker, 0, PLAN_NODES_MAX),
    FLAG("appends-block", appends_block),
    NUMBER("pause-ms", pause_ms, 0, 600000),
    NUMBER("named-ms", named_ms, 0, 600000),
    NUMBER("controller-place", controller_place, 0, PLAN_CONTROLLER_AWAY),
    FLAG("leader-returns", leader_returns),
    NUMBER("log-dirs", log_dirs, 1, 3),
    NUMBER("data-loops", data_loops, 1, 8),
    WIDE("faults-ms", faults_ms, 1, 24 * 3600 * 1000),
    WIDE("settle-ms", settle_ms, 1, 3600 * 1000),
    WIDE("calm-ms", calm_ms, 0, 3600 * 1000),
    NUMBER("net-us-min", net_us_min, 1, 10000000),
    NUMBER("net-us-max", net_us_max, 1, 10000000),
    NUMBER("zone-us", zone_us, 0, 10000000),
    FLAG("large-zones", large_zones),
    NUMBER("disk-us-min", disk_us_min, 1, 10000000),
    NUMBER("disk-us-max", disk_us_max, 1, 10000000),
    NUMBER("election-ms", election_ms, 0, 60000),
    NUMBER("snapshot-bytes", snapshot_bytes, 0, UINT32_MAX),
    NUMBER("snapshot-ms", snapshot_ms, 0, UINT32_MAX),
    NUMBER("segment-bytes", segment_bytes, 0, UINT32_MAX),
    NUMBER("metadata-segment-bytes", metadata_segment_bytes, 0, UINT32_MAX),
    NUMBER("session-ms", session_ms, 0, 600000),
    NUMBER("heartbeat-ms", heartbeat_ms, 0, 600000),
};
#define SETTINGS_COUNT (sizeof settings / sizeof *settings)

static const char *const client_words[] = {[PLAN_PRODUCER] = "producer",
                                           [PLAN_IDEMPOTENT_PRODUCER] = "idempotent-producer",
                                           [PLAN_CONSUMER] = "consumer",
                                           [PLAN_ADMIN] = "admin",
                                           [PLAN_GHOST] = "ghost",
                                           [PLAN_CLASSIC_MEMBER] = "classic-member",
                                           [PLAN_CONSUMER_MEMBER] = "consumer-member",
                                           [PLAN_TXN_PRODUCER] = "txn-producer",
                                           [PLAN_TXN_PRODUCER_V1] = "txn-producer-v1",
                                           [PLAN_TXN_CONSUMER] = "txn-consumer",
                                           [PLAN_SHARE_DISPATCHER] = "share-dispatcher",
                                           [PLAN_SHARE_WORKER] = "share-worker",
                                           [PLAN_STREAMS_MEMBER] = "streams-member"};

static const char *const role_words[] = {
    [-PLAN_NODE_ACTIVE] = "active",           [-PLAN_NODE_MOVE_SOURCE] = "move-source",
    [-PLAN_NODE_MOVE_TARGET] = "move-target", [-PLAN_NODE_MOVE_CONTROLLER] = "move-controller",
    [-PLAN_NODE_LEADER] = "leader",           [-PLAN_NODE_FOLLOWER] = "follower"};

// The PLAN_NODE_ constant of this word; 0: none.
static int role_of(const char *word)
{
    for (int role = PLAN_NODE_FOLLOWER; role <= PLAN_NODE_ACTIVE; role++)
        if (strcmp(word, role_words[-role]) == 0)
            return role;
    return 0;
}

static uint64_t get(const struct plan *p, const struct setting *s)
{
    const char *at = (const char *)p + s->offset;
    if (s->flag)
        return *(const bool *)at;
    return s->wide ? *(const uint64_t *)(const void *)at : *(const uint32_t *)(const void *)at;
}

static void put(struct plan *p, const struct setting *s, uint64_t value)
{
    char *at = (char *)p + s->offset;
    if (s->flag)
        *(bool *)at = value != 0;
    else if (s->wide)
        *(uint64_t *)(void *)at = value;
    else
        *(uint32_t *)(void *)at = (uint32_t)value;
}

// ---- writing --------------------------------------------------------------------------------------------
static void write_node(FILE *to, const char *word, int node)
{
    if (node <= PLAN_NODE_ACTIVE)
        fprintf(to, " %s=%s", word, role_words[-node]);
    else if (node >= 0)
        fprintf(to, " %s=%d", word, node);
}

void plan_print(const struct plan *p, FILE *to)
{
    fprintf(to, "kraft-plan 1\nmode %s\n", p->mode == PLAN_BREAK ? "break" : "survive");
    for (size_t i = 0; i < SETTINGS_COUNT; i++)
        fprintf(to, "%s %" PRIu64 "\n", settings[i].word, get(p, &settings[i]));
    for (uint32_t i = 0; i < p->clients_count; i++) {
        const struct plan_client *c = &p->clients[i];
        fprintf(to, "client %s pace=%u batch=%u value=%u in-flight=%u acks=%d%s%s", client_words[c->kind],
                c->pace_ms, c->batch, c->value_bytes, c->in_flight, c->acks,
                c->compressed ? " compressed=1" : "", c->site ? " site=1" : "");
        if (c->library)
            fprintf(to, " library=%d", (int)c->library);
        fputs(c->steady ? " steady=1" : "", to);
        if (c->topic > 0)
            fprintf(to, " topic=%u", c->topic);
        fputs(c->impatient ? " impatient=1" : "", to);
        if (c->epochs > 0)
            fprintf(to, " epochs=%u", c->epochs);
        fputc('\n', to);
    }
    for (size_t i = 0; i < p->events_count; i++) {
        const struct plan_event *e = &p->events[i];
        fprintf(to, "event %u at=%" PRIu64, e->id, e->at_ms);
        if (e->for_ms > 0)
            fprintf(to, " for=%" PRIu64, e->for_ms);
        fprintf(to, " %s", plan_kind_word(e->kind));
        fputs(e->site ? " site=1" : "", to);
        write_node(to, "node", e->node);
        write_node(to, "other", e->other);
        if (e->a != 0)
            fprintf(to, " a=%" PRId64, e->a);
        if (e->b != 0)
            fprintf(to, " b=%" PRId64, e->b);
        fputc('\n', to);
    }
}

// ---- reading --------------------------------------------------------------------------------------------
struct reader {
    struct plan *plan;  // what is read
    const char *name;   // of the file
    unsigned line;      // number
    char *rest;         // of it
    size_t capacity;    // of plan->events
    struct errmsg *msg; // the caller's
};

static int bad(struct reader *r, const char *what, const char *word)
{
    return err_set(r->msg, ERR_MALFORMED, "%s line %u: %s%s%s%s", r->name, r->line, what, word ? " '" : "",
                   word ? word : "", word ? "'" : "");
}

static char *next_word(struct reader *r)
{
    char *at = r->rest + strspn(r->rest, " \t\r\n");
    if (*at == '\0' || *at == '#')
        return NULL;
    char *end = at + strcspn(at, " \t\r\n");
    r->rest = *end == '\0' ? end : end + 1;
    *end = '\0';
    return at;
}

static bool parse(const char *text, int64_t min, int64_t max, int64_t *out)
{
    if (text == NULL || *text == '\0')
        return false;
    char *end;
    long long n = strtoll(text, &end, 10);
    *out = n;
    return *end == '\0' && n >= min && n <= max;
}

static bool parse_unsigned(const char *text, uint64_t *out)
{
    if (text == NULL || *text < '0' || *text > '9')
        return false;
    char *end;
    *out = strtoull(text, &end, 10);
    return *end == '\0';
}

static int read_setting(struct reader *r, const char *word)
{
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        if (strcmp(word, settings[i].word) != 0)
            continue;
        uint64_t n;
        if (!parse_unsigned(next_word(r), &n) || n < settings[i].min || n > settings[i].max)
            return bad(r, "not a number, or out of range:", word);
        put(r->plan, &settings[i], n);
        return 0;
    }
    return bad(r, "unknown setting", word);
}

static int read_client(struct reader *r)
{
    struct plan *p = r->plan;
    if (p->clients_count == PLAN_CLIENTS_MAX)
        return bad(r, "too many clients", NULL);
    const char *word = next_word(r);
    struct plan_client c = {.pace_ms = 100, .batch = 1, .value_bytes = 64, .in_flight = 1, .acks = -1};
    size_t kind = 0, kinds = sizeof client_words / sizeof *client_words;
    while (word && kind < kinds && strcmp(word, client_words[kind]) != 0)
        kind++;
    if (!word || kind == kinds)
        return bad(r, "unknown client", word);
    c.kind = (enum plan_client_kind)kind;
    while ((word = next_word(r)) != NULL) {
        char *value = strchr(word, '=');
        if (value)
            *value++ = '\0';
        int64_t n;
        if (!parse(value, -1, 1000000, &n))
            return bad(r, "not a number, or out of range:", word);
        if (strcmp(word, "acks") == 0 && n <= 1)
            c.acks = (int32_t)n;
        else if (n < 0)
            return bad(r, "out of range:", word);
        else if (strcmp(word, "pace") == 0)
            c.pace_ms = (uint32_t)n;
        else if (strcmp(word, "batch") == 0 && n >= 1)
            c.batch = (uint32_t)n;
        else if (strcmp(word, "value") == 0)
            c.value_bytes = (uint32_t)n;
        else if (strcmp(word, "in-flight") == 0 && n >= 1)
            c.in_flight = (uint32_t)n;
        else if (strcmp(word, "epochs") == 0 && n < INT16_MAX)
            c.epochs = (uint32_t)n;
        else if (strcmp(word, "compressed") == 0)
            c.compressed = n != 0;
        else if (strcmp(word, "steady") == 0)
            c.steady = n != 0;
        else if (strcmp(word, "topic") == 0 && n < PLAN_TOPICS_MAX)
            c.topic = (uint32_t)n;
        else if (strcmp(word, "impatient") == 0)
            c.impatient = n != 0;
        else if (strcmp(word, "site") == 0 && n <= 1)
            c.site = (unsigned)n;
        else if (strcmp(word, "library") == 0 && n <= PLAN_LIBRARY_RDKAFKA)
            c.library = (enum plan_library)n;
        else
            return bad(r, "unknown, or out of range:", word);
    }
    p->clients[p->clients_count++] = c;
    return 0;
}

static void add_event(struct reader *r, const struct plan_event *e)
{
    struct plan *p = r->plan;
    if (p->events_count == r->capacity) {
        r->capacity = r->capacity ? 2 * r->capacity : 64;
        p->events = realloc(p->events, r->capacity * sizeof *p->events);
        MUST(p->events != NULL);
    }
    p->events[p->events_count++] = *e;
}

static int read_event(struct reader *r)
{
    struct plan_event e = {.node = -1, .other = -1};
    int64_t n;
    int kind = -1;
    if (r->plan->events_count == PLAN_EVENTS_MAX)
        return bad(r, "too many events", NULL);
    if (!parse(next_word(r), 1, INT32_MAX, &n))
        return bad(r, "an event begins with its number", NULL);
    e.id = (unsigned)n;
    for (char *word = next_word(r); word != NULL; word = next_word(r)) {
        char *value = strchr(word, '=');
        if (value == NULL) {
            kind = plan_kind_of(slice_str(word));
            if (kind < 0)
                return bad(r, "unknown kind", word);
            e.kind = (enum plan_kind)kind;
            continue;
        }
        *value++ = '\0';
        bool is_node = strcmp(word, "node") == 0;
        if (is_node && role_of(value) != 0) {
            e.node = role_of(value);
            continue;
        }
        if (strcmp(word, "other") == 0 && role_of(value) <= PLAN_NODE_LEADER) {
            e.other = role_of(value);
            continue;
        }
        if (!parse(value, INT64_MIN, INT64_MAX, &n))
            return bad(r, "not a number:", word);
        if (is_node && n >= -1 && n < PLAN_NODES_MAX)
            e.node = (int)n;
        else if (strcmp(word, "other") == 0 && n >= -1 && n < PLAN_NODES_MAX)
            e.other = (int)n;
        else if (strcmp(word, "at") == 0 && n >= 0)
            e.at_ms = (uint64_t)n;
        else if (strcmp(word, "for") == 0 && n >= 0)
            e.for_ms = (uint64_t)n;
        else if (strcmp(word, "site") == 0 && n >= 0 && n <= 1)
            e.site = (unsigned)n;
        else if (strcmp(word, "a") == 0)
            e.a = n;
        else if (strcmp(word, "b") == 0)
            e.b = n;
        else
            return bad(r, "unknown, or out of range:", word);
    }
    if (kind < 0)
        return bad(r, "an event without a kind", NULL);
    add_event(r, &e);
    return 0;
}

static int read_line(struct reader *r, bool *seen_head)
{
    char *word = next_word(r);
    if (word == NULL)
        return 0;
    if (!*seen_head) {
        const char *version = strcmp(word, "kraft-plan") == 0 ? next_word(r) : NULL;
        if (version == NULL || strcmp(version, "1") != 0)
            return bad(r, "a plan begins with 'kraft-plan 1'", NULL);
        *seen_head = true;
        return 0;
    }
    if (strcmp(word, "client") == 0)
        return read_client(r);
    if (strcmp(word, "event") == 0)
        return read_event(r);
    if (strcmp(word, "mode") != 0)
        return read_setting(r, word);
    word = next_word(r);
    if (word == NULL || (strcmp(word, "survive") != 0 && strcmp(word, "break") != 0))
        return bad(r, "mode is 'survive' or 'break'", NULL);
    r->plan->mode = *word == 'b' ? PLAN_BREAK : PLAN_SURVIVE;
    return 0;
}

static int by_time(const void *a, const void *b)
{
    const struct plan_event *x = a, *y = b;
    if (x->at_ms != y->at_ms)
        return x->at_ms < y->at_ms ? -1 : 1;
    return x->id < y->id ? -1 : x->id > y->id;
}

// What is wrong with the plan as a whole; NULL: nothing.
static const char *whole(const struct plan *p)
{
    if (plan_nodes(p) > PLAN_NODES_MAX)
        return "too many nodes";
    if (p->brokers == 0 && !p->combined)
        return "no broker";
    if (p->replicas > plan_brokers(p))
        return "more replicas than brokers";
    if (p->net_us_min > p->net_us_max || p->disk_us_min > p->disk_us_max)
        return "a range that ends before it begins";
    if (p->mirror && !plan_is_replicated(p))
        return "a mirror without replicas";
    if (p->flushed_topics > p->topics)
        return "more flushed topics than topics";
    for (size_t i = 0; i < p->events_count; i++) {
        const struct plan_event *e = &p->events[i];
        if (e->node >= (int)plan_nodes(p) || e->other >= (int)plan_nodes(p))
            return "an event of a node that is not there";
        if ((e->node <= PLAN_NODE_LEADER || e->other <= PLAN_NODE_LEADER) &&
            !(p->pause_ms && plan_kind_is_fault(e->kind)))
            return "a leader or follower is named outside of the rounds of pause-ms";
        if ((e->kind == PLAN_JOIN || e->kind == PLAN_LEAVE) &&
            !(p->grows && e->node >= 0 && !plan_is_controller(p, e->node)))
            return "only a broker that is no controller joins or leaves, and only in a plan that grows";
        if (!p->mirror && (e->site || e->kind == PLAN_SITE_LINK || e->kind == PLAN_MIRROR))
            return "an event of a second cluster that is not there";
        if (i > 0 && e->at_ms == e[-1].at_ms && e->id == e[-1].id)
            return "two events of one number";
    }
    return NULL;
}

int plan_load_from(struct plan *p, FILE *from, const char *name, struct errmsg *msg)
{
    plan_init(p);
    struct reader r = {.plan = p, .name = name, .msg = msg};
    char line[LINE_BYTES];
    bool seen_head = false;
    int err = 0;
    while (err == 0 && fgets(line, sizeof line, from) != NULL) {
        r.line++;
        r.rest = line;
        size_t len = strlen(line);
        bool whole_line = len == 0 || line[len - 1] == '\n' || feof(from);
        char *first = line + strspn(line, " \t");
        if (!whole_line && *first != '#') {
            err = bad(&r, "too long", NULL);
            break;
        }
        while (!whole_line) { // the rest of a long comment
            int c = fgetc(from);
            whole_line = c == '\n' || c == EOF;
        }
        err = read_line(&r, &seen_head);
    }
    if (err == 0 && ferror(from))
        err = err_set(msg, ERR_IO, "%s cannot be read", name);
    if (err == 0 && !seen_head)
        err = err_set(msg, ERR_MALFORMED, "%s: a plan begins with 'kraft-plan 1'", name);
    if (err == 0 && p->events_count > 1)
        qsort(p->events, p->events_count, sizeof *p->events, by_time);
    const char *why = err == 0 ? whole(p) : NULL;
    if (why)
        err = err_set(msg, ERR_MALFORMED, "%s: %s", name, why);
    if (err != 0)
        plan_free(p);
    return err;
}

int plan_load(struct plan *p, const char *path, struct errmsg *msg)
{
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return err_set(msg, ERR_IO, "%s cannot be opened", path);
    int err = plan_load_from(p, f, path, msg);
    fclose(f);
    return err;
}
