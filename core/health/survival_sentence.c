// SPDX-License-Identifier: Apache-2.0
// Says in one sentence what the cluster survives.
//
//   [with NODES down, WRITES, and] the cluster survives A (EXCEPTIONS), but not B (REASONS)[; A RISK]
//
// If all nodes share one machine, as in a test, the loss of that machine says nothing about the cluster. The
// sentence is then about the loss of a node, and says why.
#include "core/health/survival_priv.h"

// One failure in the sentence.
struct verdict {
    bool is_survived; // by some topics at least
    const char *text; // the failure, with its exceptions or reasons
};

static const char *join(struct arena *arena, const char *first, const char *separator, const char *second)
{
    return *first && *second ? arena_printf(arena, "%s%s%s", first, separator, second)
                             : (*first ? first : second);
}

// "topic a", "topics a and b", or "topics a, b, c and 4 more".
static const char *list_text(struct arena *arena, const char *noun, const struct slice *names, int64_t count)
{
    const char *text = arena_printf(arena, "%s%s ", noun, count == 1 ? "" : "s");
    for (int64_t i = 0; i < count && i < SURVIVAL_NAMES_MAX; i++) {
        const char *separator = i + 1 == count ? " and " : ", ";
        text = arena_printf(arena, "%s%s" SLICE_FMT, text, i == 0 ? "" : separator, SLICE_ARG(names[i]));
    }
    if (count > SURVIVAL_NAMES_MAX)
        text = arena_printf(arena, "%s and %lld more", text, (long long)(count - SURVIVAL_NAMES_MAX));
    return text;
}

// The topics with what is said of one or of many; empty without topics.
static const char *topics_clause(struct arena *arena, const struct topic_tally *topics, const char *one,
                                 const char *many)
{
    if (topics->count == 0)
        return "";
    return arena_printf(arena, "%s %s", list_text(arena, "topic", topics->names, topics->count),
                        topics->count == 1 ? one : many);
}

// The same for nodes.
static const char *nodes_clause(struct arena *arena, const char *noun, struct broker_list ids,
                                const char *rest)
{
    struct slice names[SURVIVAL_NAMES_MAX];
    for (int32_t i = 0; i < ids.count && i < SURVIVAL_NAMES_MAX; i++)
        names[i] = slice_str(arena_printf(arena, "%d", ids.ids[i]));
    return ids.count > 0 ? arena_printf(arena, "%s %s", list_text(arena, noun, names, ids.count), rest) : "";
}

static const char *with_remark(struct arena *arena, const char *failure, const char *remark)
{
    return *remark ? arena_printf(arena, "%s (%s)", failure, remark) : failure;
}

static const char *as_exception(struct arena *arena, const char *reasons)
{
    return *reasons ? arena_printf(arena, "except that %s", reasons) : "";
}

static struct verdict power_cut_verdict(const struct survival_facts *f, struct arena *arena)
{
    if (f->power_cut == SURVIVAL_NO)
        return (struct verdict){
            false, f->has_unknown_files ? "a power cut (writes are not known to be synced on every replica)"
                                        : "a power cut (writes are not synced on every replica)"};
    const char *topics =
        f->has_unknown_files
            ? topics_clause(arena, &f->unsynced, "is not known to sync each write",
                            "are not known to sync each write")
            : topics_clause(arena, &f->unsynced, "does not sync each write", "do not sync each write");
    return (struct verdict){true, with_remark(arena, "a power cut", as_exception(arena, topics))};
}

static const char *quorum_reason(const struct survival_facts *f, enum margin margin)
{
    if (margin != MARGIN_NEVER)
        return margin == MARGIN_USED_UP ? "the controller quorum would stop" : "";
    if (f->voters.all.count == 1)
        return "it has only one controller";
    return f->voters.all.count == 2 ? "the controller quorum needs both of its voters"
                                    : "the controller quorum has too many voters on one machine";
}

static const char *topic_reasons(const struct loss_facts *loss, struct arena *arena)
{
    static const char *const words[RISKS][2] = {
        [RISK_LAST_COPY] = {"has no in-sync replica to spare and could lose records",
                            "have no in-sync replica to spare and could lose records"},
        [RISK_WRITES_STOP] = {"would refuse writes with acks=all", "would refuse writes with acks=all"},
        [RISK_ONE_REPLICA] = {"has one replica and would lose records",
                              "have one replica and would lose records"},
        [RISK_NO_SPARE_REPLICA] = {"needs every replica for min.insync.replicas and would refuse writes",
                                   "need every replica for min.insync.replicas and would refuse writes"},
        [RISK_SHARED_MACHINE] = {"has too many replicas on one machine",
                                 "have too many replicas on one machine"},
        [RISK_GROWING] = {"still waits for more replicas", "still wait for more replicas"}};
    const char *text = "";
    for (int risk = 0; risk < RISKS; risk++)
        text = join(arena, text, "; ",
                    topics_clause(arena, &loss->topics[risk], words[risk][0], words[risk][1]));
    return text;
}

// The nodes of the first machine that has several.
static const char *shared_host_reason(const struct machines *m, struct arena *arena)
{
    int32_t second = 0;
    while (second < m->nodes_count && m->nodes[second].machine == second)
        second++;
    struct broker_list ids = broker_list_create(arena, m->nodes_count);
    for (int32_t i = 0; second < m->nodes_count && i < m->nodes_count; i++)
        if (m->nodes[i].machine == m->nodes[second].machine)
            ids.ids[ids.count++] = m->nodes[i].id;
    return nodes_clause(arena, "node", ids, "share a machine");
}

static const char *loss_reasons(const struct survival_facts *f, const struct loss_facts *loss,
                                struct arena *arena)
{
    const struct machines *m = &f->machines;
    if (m->brokers_count == 0)
        return "it has no broker";
    if (m->nodes_count == 1)
        return "it has only one node";
    const char *text = quorum_reason(f, loss->quorum);
    if (loss->brokers == MARGIN_NEVER)
        return join(arena, text, "; ",
                    f->staying_brokers <= 1 ? "it has only one broker" : "all brokers share one machine");
    text = join(arena, text, "; ", loss->brokers == MARGIN_USED_UP ? "no broker would be left" : "");
    text = join(arena, text, "; ", topic_reasons(loss, arena));
    if (loss->topics[RISK_SHARED_MACHINE].count > 0 ||
        (loss->quorum == MARGIN_NEVER && f->voters.all.count > 2))
        text = join(arena, text, "; ", shared_host_reason(m, arena));
    return text;
}

static struct verdict loss_verdict(const struct survival_facts *f, bool is_one_down, struct arena *arena)
{
    bool is_of_node = f->machines.count == 1 && f->machines.nodes_count > 1;
    const struct loss_facts *loss = is_of_node ? &f->node_loss : &f->machine_loss;
    const char *unit = is_of_node ? "node" : "machine", *remark = loss_reasons(f, loss, arena);
    bool is_survived = loss->state == SURVIVAL_YES || loss->state == SURVIVAL_PARTLY ||
                       (loss->state == SURVIVAL_GROWING && loss->topics_at_risk < f->topics_count);
    const char *which = is_one_down ? "another" : "a";
    if (is_survived) {
        which = is_one_down ? "any other" : "any one";
        remark =
            join(arena, as_exception(arena, remark), "; ", is_of_node ? "all nodes share one machine" : "");
    }
    return (struct verdict){
        is_survived, with_remark(arena, arena_printf(arena, "the loss of %s %s", which, unit), remark)};
}

// Empty if no node is down.
static const char *down_text(const struct survival_facts *f, struct arena *arena)
{
    struct broker_list brokers = broker_list_create(arena, f->machines.brokers_count);
    for (int32_t i = 0; i < f->machines.brokers_count; i++)
        if (f->machines.nodes[i].broker->fenced)
            brokers.ids[brokers.count++] = f->machines.nodes[i].id;
    struct broker_list voters = broker_list_minus(arena, f->voters.missing, brokers);
    const char *nodes = join(arena, nodes_clause(arena, "broker", brokers, "down"), " and ",
                             nodes_clause(arena, "voter", voters, "down or behind"));
    return *nodes ? arena_printf(arena, "with %s", nodes) : "";
}

static const char *writes_text(const struct survival_facts *f, bool is_one_down, struct arena *arena)
{
    if (f->refusing.count > 0)
        return arena_printf(arena, "writes with acks=all fail in %lld partition%s of %s",
                            (long long)f->refusing_partitions, f->refusing_partitions == 1 ? "" : "s",
                            list_text(arena, "topic", f->refusing.names, f->refusing.count));
    for (int32_t i = 0; is_one_down && i < f->machines.brokers_count; i++)
        if (!f->machines.nodes[i].broker->fenced)
            return "writes still succeed";
    return is_one_down ? "no broker takes writes" : "";
}

static const char *verdicts_text(struct verdict first, struct verdict second, struct arena *arena)
{
    if (first.is_survived == second.is_survived)
        return arena_printf(arena, "the cluster survives %s%s %s %s", first.is_survived ? "" : "neither ",
                            first.text, first.is_survived ? "and" : "nor", second.text);
    return arena_printf(arena, "the cluster survives %s, but not %s",
                        first.is_survived ? first.text : second.text,
                        first.is_survived ? second.text : first.text);
}

const char *survival__sentence(const struct survival_facts *f, struct arena *arena)
{
    const char *down = down_text(f, arena);
    bool is_one_down = *down != '\0';
    const char *now = join(arena, down, ", ", writes_text(f, is_one_down, arena));
    const char *verdicts =
        verdicts_text(power_cut_verdict(f, arena), loss_verdict(f, is_one_down, arena), arena);
    const char *alone =
        topics_clause(arena, &f->acknowledged_alone,
                      "has min.insync.replicas=1, so one replica can acknowledge a write alone and lose it",
                      "have min.insync.replicas=1, so one replica can acknowledge a write alone and lose it");
    return join(arena, join(arena, now, ", and ", verdicts), "; ", alone);
}
