// SPDX-License-Identifier: Apache-2.0
// Metrics about requests, connections and loops, summed over the loops.
#include "core/metrics/exposition.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/coordinator/coordinator.h"

#define REQUEST_METRICS "kafka_network_requestmetrics_"

static const struct {
    const char *kafka_name, *label, *help;
} stages[REQUEST_STAGES] = {
    [STAGE_TOTAL] = {REQUEST_METRICS "totaltimems", NULL, "From reading a request to sending its response."},
    [STAGE_LOCAL] = {REQUEST_METRICS "localtimems", "local", "Processing on the event loop."},
    [STAGE_REMOTE] = {REQUEST_METRICS "remotetimems", "remote",
                      "Waiting for records, replicas, the disk or another node."},
    [STAGE_RESPONSE_QUEUE] = {REQUEST_METRICS "responsequeuetimems", "response_queue",
                              "Waiting for earlier responses."},
    [STAGE_THROTTLE] = {REQUEST_METRICS "throttletimems", "throttle", "Delay imposed by a quota."},
};

// A kind of request that this node has seen.
struct kind {
    struct kind *next;
    int id;
    const char *name;
    struct slice label;
    int64_t requests, versions[STATS_VERSIONS], errors[STATS_ERRORS];
};

static struct kind *sum_kind(struct exposition *e, int id)
{
    struct kind *k = NULL;
    for (unsigned w = 0; w < e->monitor->watches_count; w++) {
        const struct kind_stats *from = e->monitor->watches[w].stats.kinds[id];
        if (!from)
            continue;
        k = k ? k : arena_zalloc(&e->arena, sizeof *k);
        k->requests += (int64_t)from->stages[STAGE_TOTAL].count;
        for (int i = 0; i < STATS_VERSIONS; i++)
            k->versions[i] += (int64_t)from->versions[i];
        for (int i = 0; i < STATS_ERRORS; i++)
            k->errors[i] += (int64_t)from->errors[i];
    }
    return k;
}

static struct kind *list_kinds(struct exposition *e)
{
    struct kind *first = NULL;
    for (int id = REQUEST_KINDS - 1; id >= 0; id--) {
        struct kind *k = sum_kind(e, id);
        if (!k)
            continue;
        const char *fetch = id == KIND_FETCH_CONSUMER ? "FetchConsumer" : "FetchFollower";
        k->id = id;
        k->name = id < KP_API_SLOTS ? kp_apis[id].name : fetch;
        k->label = LABEL(e, "request", k->name);
        k->next = first;
        first = k;
    }
    return first;
}

// Returns a key that identifies the series.
static const void *sum_stage(const struct monitor *m, const struct kind *k, int stage, struct durations *out)
{
    static const char keys[REQUEST_KINDS][REQUEST_STAGES];
    *out = (struct durations){0};
    for (unsigned w = 0; w < m->watches_count; w++) {
        const struct kind_stats *from = m->watches[w].stats.kinds[k->id];
        if (from)
            durations_add(out, &from->stages[stage]);
    }
    return &keys[k->id][stage];
}

static bool is_data_path(const struct kind *k)
{
    return k->id == KP_API_PRODUCE || k->id >= KIND_FETCH_CONSUMER;
}

static void write_counts(struct exposition *e, const struct kind *kinds)
{
    exposition_family(e, REQUEST_METRICS "requests_total", "Requests that have ended.");
    for (const struct kind *k = kinds; k; k = k->next) {
        int newest = request_table[k->id < REQUEST_APIS_MAX ? k->id : KP_API_FETCH].schema->max_stable;
        for (int v = 0; v < STATS_VERSIONS; v++)
            if (k->versions[v] > 0 || (v == newest && is_data_path(k)))
                exposition_sample(e, exposition_number_label(e, k->label, "version", v), k->versions[v]);
    }
    exposition_family(e, REQUEST_METRICS "errors_total", "Error codes in responses, including NONE.");
    for (const struct kind *k = kinds; k && k->id < REQUEST_APIS_MAX; k = k->next)
        for (int code = KAFKA_ERROR_MIN; code <= KAFKA_ERROR_MAX; code++)
            if (k->errors[code - KAFKA_ERROR_MIN] > 0 || code == KE_NONE)
                exposition_sample(e,
                                  exposition_label(e, k->label, "error", slice_str(kafka_error_name(code))),
                                  k->errors[code - KAFKA_ERROR_MIN]);
}

static void write_refusals(struct exposition *e, const struct kind *produce)
{
    exposition_family(e, "kraft_produce_refused_total", "Produced batches that got an error.");
    for (int code = KAFKA_ERROR_MIN; code <= KAFKA_ERROR_MAX; code++) {
        int64_t count = produce->errors[code - KAFKA_ERROR_MIN];
        bool expected =
            code == KE_NOT_ENOUGH_REPLICAS || code == KE_KAFKA_STORAGE_ERROR || code == KE_MESSAGE_TOO_LARGE;
        if (code != KE_NONE && (count > 0 || expected))
            exposition_sample(e, LABEL(e, "reason", kafka_error_name(code)), count);
    }
}

static void write_quantiles(struct exposition *e, const struct kind *kinds)
{
    struct durations d = {0};
    exposition_family(e, REQUEST_METRICS "requestqueuetimems",
                      "Always 0: the loop that reads a request handles it.");
    for (const struct kind *k = kinds; k; k = k->next)
        if (is_data_path(k) || k->id == KP_API_FETCH)
            exposition_quantiles(e, k->label, &d);
    for (int stage = 0; stage < REQUEST_STAGES; stage++) {
        exposition_family(e, stages[stage].kafka_name, stages[stage].help);
        for (const struct kind *k = kinds; k; k = k->next)
            exposition_quantiles(e, k->label, exposition_recent(e, sum_stage(e->monitor, k, stage, &d), &d));
        exposition_family(e, arena_printf(&e->arena, "%s_count", stages[stage].kafka_name),
                          "Number of measurements.");
        for (const struct kind *k = kinds; k; k = k->next)
            exposition_sample(e, k->label, k->requests);
    }
}

static void write_histograms(struct exposition *e, const struct kind *kinds)
{
    struct durations d;
    exposition_histogram_family(e, "kraft_request_duration_seconds", stages[STAGE_TOTAL].help);
    for (const struct kind *k = kinds; k; k = k->next) {
        (void)sum_stage(e->monitor, k, STAGE_TOTAL, &d);
        exposition_histogram(e, LABEL(e, "api", k->name), &d, 1);
    }
    exposition_histogram_family(e, "kraft_request_stage_duration_seconds",
                                "The stages of produce and fetch requests.");
    for (const struct kind *k = kinds; k; k = k->next) {
        for (int stage = STAGE_LOCAL; is_data_path(k) && stage < REQUEST_STAGES; stage++) {
            (void)sum_stage(e->monitor, k, stage, &d);
            exposition_histogram(
                e, exposition_label(e, LABEL(e, "api", k->name), "stage", slice_str(stages[stage].label)), &d,
                2);
        }
    }
}

// The connections of one listener on one loop: their number, or a sample for each client software.
static void write_listener(struct exposition *e, unsigned loop, const char *listener, bool by_software)
{
    struct request_stats *s = &e->monitor->watches[loop].stats;
    struct slice labels =
        exposition_number_label(e, LABEL(e, "listener", listener), "networkProcessor", loop);
    int64_t total = 0;
    mutex_lock(&s->lock);
    LIST_FOR_EACH(it, &s->software)
    {
        const struct client_software *c = LIST_ENTRY(it, struct client_software, link);
        total += c->listener == listener ? c->connections : 0;
        if (c->listener == listener && by_software) {
            struct slice named = exposition_label(e, labels, "client_software_name", slice_str(c->name));
            exposition_sample(e, exposition_label(e, named, "client_software_version", slice_str(c->version)),
                              c->connections);
        }
    }
    mutex_unlock(&s->lock);
    if (!by_software)
        exposition_sample(e, labels, total);
}

static void write_listeners(struct exposition *e, bool by_software)
{
    const struct monitor *m = e->monitor;
    for (uint32_t i = 0; i < m->server->listeners_count; i++) {
        const struct request_listener *l = &m->server->listeners[i].request;
        for (unsigned w = 0; w < m->watches_count; w++)
            if (m->watches[w].requests && l->controller == (&m->watches[w] == m->controller_watch))
                write_listener(e, w, l->name, by_software);
    }
}

static void write_data_loops(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    struct fetch_sessions *sessions = m->broker->sessions;
    double idle = 0;
    for (unsigned i = 0; i < m->broker->loops_count; i++)
        idle += m->watches[i].busy < 1 ? (1 - m->watches[i].busy) / m->broker->loops_count : 0;
    exposition_single_real(e, "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", idle,
                           "Share of the time, from 0 to 1, in which the data loops use no processor.");
    exposition_single_real(e, "kafka_network_socketserver_networkprocessoravgidle_percent", idle,
                           "The idle share of the data loops, which also do the network I/O.");
    exposition_single(e, "kafka_network_requestchannel_requestqueuesize", 0,
                      "Always 0: there is no such queue.");
    exposition_single(e, "kafka_network_requestchannel_responsequeuesize", 0,
                      "Always 0: there is no such queue.");
    exposition_family(e, "kafka_server_delayedoperationpurgatory_purgatorysize",
                      "Requests that are not answered yet.");
    for (int api = KP_API_PRODUCE; api <= KP_API_FETCH; api++) {
        uint64_t waiting = 0;
        for (unsigned i = 0; i < m->broker->loops_count; i++)
            waiting += m->watches[i].stats.unanswered[api];
        exposition_sample(e, LABEL(e, "delayedoperation", kp_apis[api].name), (int64_t)waiting);
    }
    exposition_single(e, "kafka_server_fetchsessioncache_numincrementalfetchsessions",
                      fetch_sessions_count(sessions), "Fetch sessions.");
    exposition_single(e, "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
                      fetch_sessions_partitions(sessions), "Partitions in fetch sessions.");
    exposition_single(e, "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
                      fetch_sessions_evictions(sessions),
                      "Fetch sessions dropped for lack of slots or memory.");
}

static void write_budget(struct exposition *e)
{
    const struct budget_share *shares = e->monitor->server->budget.shares;
    exposition_family(e, "kraft_memory_limit_bytes", "Shares of the memory budget.");
    for (enum budget_use use = 0; use < BUDGET_USES; use++)
        exposition_sample(e, LABEL(e, "use", budget_use_name(use)), shares[use].limit);
    // The network layer counts frames itself.
    exposition_family(e, "kraft_memory_used_bytes", "Memory charged to each share.");
    for (enum budget_use use = BUDGET_FRAMES + 1; use < BUDGET_USES; use++)
        exposition_sample(e, LABEL(e, "use", budget_use_name(use)), shares[use].used);
    exposition_family(e, "kraft_memory_refusals_total",
                      "Requests refused, connections closed and state dropped at the limit of a share.");
    for (enum budget_use use = BUDGET_FRAMES + 1; use < BUDGET_USES; use++)
        exposition_sample(e, LABEL(e, "use", budget_use_name(use)), shares[use].refusals);
}

static void write_coordinators(struct exposition *e)
{
    const struct budget_share *shares = e->monitor->server->budget.shares;
    exposition_family(e, "kraft_memory_forgotten_total",
                      "Short-lived groups and transactional ids that were forgotten early, to make room.");
    for (enum budget_use use = BUDGET_GROUPS; use <= BUDGET_TRANSACTIONS; use++)
        exposition_sample(e, LABEL(e, "use", budget_use_name(use)), shares[use].forgotten);
    exposition_family(e, "kraft_memory_forgotten_idle_seconds",
                      "For how long the last of them had been unused.");
    for (enum budget_use use = BUDGET_GROUPS; use <= BUDGET_TRANSACTIONS; use++)
        if (shares[use].forgotten > 0)
            exposition_sample(e, LABEL(e, "use", budget_use_name(use)), shares[use].forgotten_idle_ms / 1000);
    exposition_single(e, "kraft_transaction_timeouts_total",
                      coordinator_timeouts(e->monitor->broker->transactions),
                      "Transactions that this coordinator aborted at their timeout.");
}

void metrics_requests(struct exposition *e)
{
    write_budget(e);
    const struct kind *kinds = list_kinds(e);
    write_counts(e, kinds);
    write_quantiles(e, kinds);
    write_histograms(e, kinds);
    if (kinds && kinds->id == KP_API_PRODUCE)
        write_refusals(e, kinds);
    exposition_family(e, "kafka_server_socket_server_metrics_connection_count", "Open connections.");
    e->alias = "kafka_server_socketservermetrics_connection_count";
    write_listeners(e, false);
    exposition_family(e, "kafka_server_socketservermetrics_connections",
                      "Open connections by client software.");
    write_listeners(e, true);
    if (e->monitor->broker) {
        write_data_loops(e);
        write_coordinators(e);
    }
}
