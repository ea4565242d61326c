// SPDX-License-Identifier: Apache-2.0
// kraft-admin partitions verify: its options, its report and its exit status.
#include <stdlib.h>

#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/brokers/verify.h"
#include "tools/kraft-admin/session/dry_run.h"

#define WAIT_SECONDS_DEFAULT 30
#define WAIT_SECONDS_MAX 86400

// From good to bad; a partition has the worst state of its replicas.
enum state { INTACT, REPAIRED, UNCHECKED, DIFFERENT, DAMAGED, STATES };
static const char *const state_names[STATES] = {"intact", "repaired", "unchecked", "different", "damaged"};

static const struct {
    const char *name;   // for scripts
    const char *reason; // for not comparing
} comparisons[COMPARISONS] = {
    [COMPARISON_EQUAL] = {"equal", NULL},
    [COMPARISON_DIFFERENT] = {"different", NULL},
    [COMPARISON_COMPACTED] = {"compacted", "compacted, so replicas may differ"},
    [COMPARISON_SINGLE] = {"single", "fewer than two intact replicas"},
    [COMPARISON_EMPTY] = {"empty", "no committed records in common"},
    [COMPARISON_CHANGED] = {"changed", "trimmed or truncated during the check"},
};

struct report {
    json_t *partitions; // all
    json_t *listed;     // those of the table
    json_t *findings;   // lines below it
    int states[STATES], comparisons[COMPARISONS];
    int64_t bytes;
};

static enum state state_of(const struct verify_replica *r)
{
    if (r->damaged)
        return DAMAGED;
    if (r->problem)
        return UNCHECKED;
    return r->damage_count > 0 ? REPAIRED : INTACT;
}

static json_t *text_or_null(const char *text)
{
    return admin_text(slice_str(text));
}

static json_t *replica_json(struct arena *arena, const struct verify_partition *p,
                            const struct verify_replica *r)
{
    json_t *damage = json_array();
    for (const verify_damage *d = r->damage; d && d < r->damage + r->damage_count; d++)
        json_array_append_new(damage,
                              json_pack("{s:I, s:I, s:s, s:I}", "start_offset", (json_int_t)d->start_offset,
                                        "end_offset", (json_int_t)d->end_offset, "file",
                                        arena_printf(arena, "%020lld.log", (long long)d->segment), "position",
                                        (json_int_t)d->position));
    bool compared = !comparisons[p->comparison].reason && !r->problem && !r->incomplete;
    return json_pack(
        "{s:i, s:s, s:o, s:I, s:s?, s:o}", "broker", r->broker->id, "state", state_names[state_of(r)],
        "problem", text_or_null(r->problem), "bytes", (json_int_t)r->bytes, "digest",
        compared ? arena_printf(arena, "%016llx", (unsigned long long)r->digest) : NULL, "damage", damage);
}

static void add_finding(struct report *out, struct arena *arena, const struct verify_partition *p,
                        const struct verify_replica *r, const char *text)
{
    const char *line = arena_printf(arena, SLICE_FMT "-%d on broker %d: %s", SLICE_ARG(p->topic), p->index,
                                    r->broker->id, text);
    json_array_append_new(out->findings, json_pack("{s:o}", "text", text_or_null(line)));
}

static void add_findings(struct report *out, struct arena *arena, const struct verify_partition *p,
                         const struct verify_replica *r)
{
    for (const verify_damage *d = r->damage; d && d < r->damage + r->damage_count; d++)
        add_finding(out, arena, p, r,
                    arena_printf(arena, "damage at offsets %lld-%lld (%020lld.log, byte %lld), %s",
                                 (long long)d->start_offset, (long long)d->end_offset - 1,
                                 (long long)d->segment, (long long)d->position,
                                 r->damaged ? "not repaired" : "repaired"));
    if (r->problem && r->problem != r->broker->problem)
        add_finding(out, arena, p, r, arena_printf(arena, "not checked: %s", r->problem));
    if (p->comparison == COMPARISON_DIFFERENT && !r->problem && !r->incomplete)
        add_finding(out, arena, p, r, arena_printf(arena, "digest %016llx", (unsigned long long)r->digest));
}

static void add_partition(struct report *out, struct arena *arena, const struct verify_partition *p,
                          bool list)
{
    enum state state = p->comparison == COMPARISON_DIFFERENT ? DIFFERENT : INTACT;
    json_t *replicas = json_array();
    int64_t bytes = 0;
    for (const struct verify_replica *r = p->replicas; r < p->replicas + p->replicas_count; r++) {
        state = state_of(r) > state ? state_of(r) : state;
        bytes += r->bytes;
        json_array_append_new(replicas, replica_json(arena, p, r));
        add_findings(out, arena, p, r);
    }
    const char *reason = comparisons[p->comparison].reason;
    const char *summary = reason ? arena_printf(arena, "no: %s", reason)
                                 : arena_printf(arena, "offsets %lld-%lld: %s", (long long)p->from,
                                                (long long)p->to - 1, comparisons[p->comparison].name);
    json_t *row = json_pack("{s:o, s:i, s:s, s:I, s:s, s:s, s:I, s:I, s:o}", "topic", admin_text(p->topic),
                            "partition", p->index, "state", state_names[state], "bytes", (json_int_t)bytes,
                            "comparison", comparisons[p->comparison].name, "summary", summary, "start_offset",
                            (json_int_t)(reason ? -1 : p->from), "end_offset",
                            (json_int_t)(reason ? -1 : p->to), "replicas", replicas);
    if (list || (state != INTACT && state != UNCHECKED))
        json_array_append(out->listed, row);
    json_array_append_new(out->partitions, row);
    out->states[state]++;
    out->comparisons[p->comparison]++;
    out->bytes += bytes;
}

static void print_text(const struct report *r, json_t *brokers)
{
    static const struct view table = {.columns = {{"TOPIC", "{topic}"},
                                                  {"PARTITION", "{partition}"},
                                                  {"STATE", "{state}"},
                                                  {"READ", "{bytes/size}"},
                                                  {"COMPARED", "{summary}"}}};
    static const struct view finding = {.line = "{text}"};
    static const struct view broker = {.line = "broker {broker} was not checked: {problem}"};
    if (json_array_size(r->listed) > 0) {
        view_print(&table, r->listed, stdout);
        putchar('\n');
    }
    view_print(&finding, r->findings, stdout);
    view_print(&broker, brokers, stdout);
    size_t count = json_array_size(r->partitions);
    printf("Read %s of %zu partition%s: %d intact", units_bytes(r->bytes).text, count, count == 1 ? "" : "s",
           r->states[INTACT]);
    for (int i = INTACT + 1; i < STATES; i++)
        if (r->states[i] > 0)
            printf(", %d %s", r->states[i], state_names[i]);
    printf(".\nCompared the replicas of %d.\n",
           r->comparisons[COMPARISON_EQUAL] + r->comparisons[COMPARISON_DIFFERENT]);
    for (int i = 0; i < COMPARISONS; i++)
        if (comparisons[i].reason && r->comparisons[i] > 0)
            printf("Did not compare %d: %s.\n", r->comparisons[i], comparisons[i].reason);
}

static int report(struct admin *a, const struct verify *v, bool list_all)
{
    struct report r = {.partitions = json_array(), .listed = json_array(), .findings = json_array()};
    json_t *brokers = json_array();
    for (int32_t i = 0; i < v->partitions_count; i++)
        add_partition(&r, &a->arena, &v->partitions[i], list_all);
    for (const struct verify_broker *b = v->brokers; b < v->brokers + v->brokers_count; b++)
        if (b->problem)
            json_array_append_new(
                brokers, json_pack("{s:i, s:o}", "broker", b->id, "problem", text_or_null(b->problem)));
    int bad = v->partitions_count - r.states[INTACT] - r.states[REPAIRED];
    json_t *answer = json_pack("{s:b, s:I, s:o, s:o}", "intact", bad == 0, "bytes", (json_int_t)r.bytes,
                               "unchecked_brokers", brokers, "partitions", r.partitions);
    if (a->json) {
        (void)admin_print_json(answer);
    } else {
        print_text(&r, brokers);
        json_decref(answer);
    }
    json_decref(r.listed);
    json_decref(r.findings);
    (void)fflush(stdout);
    return bad == 0 ? ADMIN_OK
                    : admin_refused(a, "%d partition%s damaged, different or not fully checked", bad,
                                    bad == 1 ? " is" : "s are");
}

static int by_name(const void *a, const void *b)
{
    const struct verify_partition *x = a, *y = b;
    int order = slice_compare(x->topic, y->topic);
    return order ? order : (x->index > y->index) - (x->index < y->index);
}

static int partitions_verify(struct admin *a)
{
    struct verify v = {.admin = a};
    const char *topic = args_value(&a->args, "topic"), *rate = args_value(&a->args, "throttle");
    int64_t only, wait_seconds;
    if (!args_number(&a->args, "partition", 0, INT32_MAX, -1, &only) ||
        !args_number(&a->args, "wait", 0, WAIT_SECONDS_MAX, WAIT_SECONDS_DEFAULT, &wait_seconds))
        return admin_usage(a, "%s", a->args.error);
    if (only >= 0 && !topic)
        return admin_usage(a, "--partition needs --topic");
    if (rate && (!units_parse_rate(rate, &v.throttle) || v.throttle <= 0))
        return admin_usage(a, "--throttle takes a rate such as 50MB, not '%s'", rate);
    v.wait_ms = wait_seconds * 1000;
    struct kp_metadata_response metadata;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, topic, &metadata));
    if (status != ADMIN_OK)
        return status;
    verify_open(&v, &metadata, (partition_id)only);
    qsort(v.partitions, (size_t)v.partitions_count, sizeof *v.partitions, by_name);
    if (!admin_is_dry(a))
        verify_run(&v);
    if (only >= 0 && v.partitions_count == 0)
        status =
            admin_refused(a, "%s has the partitions 0 to %d", topic, metadata.topics[0].partitions_count - 1);
    else if (admin_is_dry(a))
        status = dry_run_would(a, "read every replica of %s, and repair the damaged ones",
                               units_count(v.partitions_count, "partition").text);
    else if (v.denied)
        status = admin_refusal(a, SLICE_LIT("cluster"), KE_CLUSTER_AUTHORIZATION_FAILED,
                               SLICE_LIT("verifying replicas needs Alter on the cluster"));
    else
        status = report(a, &v, topic != NULL);
    verify_close(&v);
    return status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "only this topic (default: all that you may describe)"},
    {"partition", "N", "only this partition of it"},
    {"throttle", "RATE", "most bytes per second that each broker reads, such as 50MB (default: no limit)"},
    ADMIN_WAIT_OPTION("for the repair of damage", "30"),
    {0},
};

const struct admin_verb verify_verbs[] = {
    {{.name = "partitions verify",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "[TOPIC] [PARTITION]",
      .purpose = "check every replica for corrupt data now, and compare the replicas",
      .options = options,
      .example = "kraft-admin partitions verify orders",
      .details =
          "Each broker reads its replicas whole and repairs the damage it finds. Replicas are compared\n"
          "over the offsets that are committed on all of them. Compacted partitions are checked but not\n"
          "compared. The exit status is 0 only if every replica was checked, none is still damaged and\n"
          "none differs."},
     partitions_verify},
    {.run = NULL},
};
