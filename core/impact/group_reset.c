// SPDX-License-Identifier: Apache-2.0
// The rules of a group's reset.
#include "core/impact/group_reset.h"

#define NAMED_MAX 20 // partitions of a topic; the rest are counted

// Kafka Streams names its topics so. With the classic protocol, nothing else tells that it owns the group.
static bool looks_like_repartition(const char *group, struct slice topic)
{
    static const char *const endings[] = {"-repartition", "-subscription-registration-topic",
                                          "-subscription-response-topic"};
    size_t prefix = strlen(group);
    if (topic.len <= prefix || memcmp(topic.data, group, prefix) != 0 || topic.data[prefix] != '-')
        return false;
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        size_t len = strlen(endings[i]);
        if (topic.len >= prefix + len && memcmp(topic.data + topic.len - len, endings[i], len) == 0)
            return true;
    }
    return false;
}

// Clients such as librdkafka commit only where they have had a record. If a replay moved only those commits,
// the other partitions would start at auto.offset.reset, by default at their end. So a target that every
// partition has applies to all of them.
static bool needs_no_commit(enum reset_target target)
{
    return target == RESET_EARLIEST || target == RESET_LATEST || target == RESET_TIME;
}

// An application fills its repartition topics again from the sources, so a reset of both would process
// records twice.
static enum reset_verdict verdict_of(const struct reset_order *order, const struct reset_facts *f)
{
    if (!order->names_topics && f->is_repartition)
        return RESET_LEAVES_OUT;
    if (!order->names_topics && f->committed < 0 && !needs_no_commit(order->target))
        return RESET_STAYS_UNCOMMITTED;
    if (order->target == RESET_SHIFT && f->committed < 0)
        return RESET_LACKS_COMMIT;
    bool may_go_back = order->target != RESET_CURRENT && order->target != RESET_LATEST;
    return !order->names_topics && may_go_back && looks_like_repartition(order->group, f->topic)
               ? RESET_MOVES_IN_DOUBT
               : RESET_MOVES;
}

static log_offset wanted_offset(const struct reset_order *order, const struct reset_facts *f)
{
    log_offset shifted = 0;
    switch (order->target) {
    case RESET_EARLIEST:
        return f->start;
    case RESET_TIME:
        return f->at_time < 0 ? f->end : f->at_time;
    case RESET_OFFSET:
        return order->number;
    case RESET_SHIFT:
        return __builtin_add_overflow(f->committed, order->number, &shifted) ? INT64_MAX : shifted;
    case RESET_CURRENT:
        return f->committed < 0 ? f->end : f->committed;
    case RESET_LATEST:
        break;
    }
    return f->end;
}

// Consumers and brokers find a truncation by the epoch, so a commit should have one. But librdkafka compares
// epochs before offsets, and commits nothing while it reads records of an earlier epoch than the stored one.
// So it is the epoch of the record before the offset, or none.
static int64_t epoch_of(const struct reset_order *order, const struct reset_facts *f, log_offset offset)
{
    int64_t epoch = offset == f->end ? f->end_epoch : f->record_epoch;
    // An offset that follows from the old one may lie behind a truncation that nobody has noticed yet; any
    // other belongs to the log as it is now.
    bool follows_old =
        (order->target == RESET_CURRENT || order->target == RESET_SHIFT) && offset <= f->committed;
    if (!follows_old || f->committed_epoch < 0)
        return epoch;
    if (epoch < 0 && offset == f->committed)
        return f->committed_epoch;
    return f->committed_epoch < epoch ? f->committed_epoch : epoch;
}

struct reset_decision group_reset_decide(const struct reset_order *order, const struct reset_facts *facts)
{
    struct reset_decision d = {.verdict = verdict_of(order, facts), .wanted = wanted_offset(order, facts)};
    d.offset = d.wanted > facts->end ? facts->end : d.wanted;
    d.offset = d.offset < facts->start ? facts->start : d.offset;
    d.search_from = d.offset > facts->start ? d.offset - 1 : d.offset;
    d.epoch = epoch_of(order, facts, d.offset);
    return d;
}

const char *group_reset_remark(enum reset_verdict verdict, struct slice topic, struct arena *arena)
{
    if (verdict == RESET_LEAVES_OUT)
        return arena_printf(
            arena, SLICE_FMT " is left out: the application fills this repartition topic from its sources",
            SLICE_ARG(topic));
    if (verdict == RESET_MOVES_IN_DOUBT)
        return arena_printf(
            arena,
            SLICE_FMT
            " looks like a repartition topic of Kafka Streams, whose records would be processed twice",
            SLICE_ARG(topic));
    return NULL;
}

const char *group_reset_name_left_out(struct slice topic, const partition_id *partitions, size_t count,
                                      struct arena *arena)
{
    const char *list = "";
    for (size_t i = 0; i < count && i < NAMED_MAX; i++)
        list = arena_printf(arena, "%s%s%d", list, i > 0 ? ", " : "", partitions[i]);
    if (count > NAMED_MAX)
        list = arena_printf(arena, "%s and %zu more", list, count - NAMED_MAX);
    return arena_printf(arena,
                        SLICE_FMT ": %s %s %s left out. The group has no commit there, so its "
                                  "auto.offset.reset applies",
                        SLICE_ARG(topic), count > 1 ? "partitions" : "partition", list,
                        count > 1 ? "are" : "is");
}
