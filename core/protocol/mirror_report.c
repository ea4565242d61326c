// SPDX-License-Identifier: Apache-2.0
// A partition is taken from the broker that both responses name as its leader.
#include "core/protocol/mirror_report.h"

mirror_report *mirror_report_find(const mirrors_report *r, struct slice name)
{
    for (int32_t i = 0; i < r->mirrors_count; i++)
        if (slice_equal(r->mirrors[i].name, name))
            return &r->mirrors[i];
    return NULL;
}

struct slice mirror_report_setting(const mirror_report *m, const char *name)
{
    for (int32_t i = 0; i < m->settings_count; i++)
        if (slice_equal_str(m->settings[i].name, name))
            return m->settings[i].value;
    return SLICE_NULL;
}

// 0.3.0 promotes only whole mirrors, and does not say how.
bool mirror_report_is_promoted(const mirror_report *m, const mirror_topic_report *t)
{
    if (t->promotion.len > 0 || slice_equal_str(m->state, "promoted"))
        return true;
    for (int32_t i = 0; i < t->partitions_count; i++)
        if (t->partitions[i].fork_offset < 0 && !t->partitions[i].waited)
            return false;
    return true;
}

bool mirror_report_is_drill(const mirror_topic_report *t)
{
    return slice_equal_str(t->promotion, "drill");
}

bool mirror_report_is_switching(const mirror_report *m)
{
    return m->switch_id >= 0 && !slice_equal_str(m->switch_phase, "done") &&
           !slice_equal_str(m->switch_phase, "undone");
}

enum writers_check mirror_report_writers_check(const mirror_report *m)
{
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (t->waits || (mirror_report_is_promoted(m, t) && !mirror_report_is_drill(t)))
            return (enum writers_check)m->writers_check;
    return WRITERS_CHECKED;
}

// Brokers list topics in the same order, so the search begins behind the last match.
static const mirror_topic_report *find_topic(const mirror_report *m, struct uuid id, int32_t *next)
{
    for (int32_t tried = 0; tried < m->topics_count; tried++) {
        const mirror_topic_report *t = &m->topics[*next];
        *next = (*next + 1) % m->topics_count;
        if (uuid_equal(t->topic_id, id))
            return t;
    }
    return NULL;
}

static void merge_mirror(mirror_report *into, int32_t broker, const mirror_report *from)
{
    if (from->sync_broker == broker) {
        into->sync_age_ms = from->sync_age_ms;
        into->offsets_age_ms = from->offsets_age_ms;
        into->not_copied = from->not_copied;
        into->not_copied_count = from->not_copied_count;
        into->problems = from->problems;
        into->problems_count = from->problems_count;
        into->missing_users = from->missing_users;
        into->missing_users_count = from->missing_users_count;
        into->source_ahead = from->source_ahead;
        into->writable_twice = from->writable_twice;
        into->writable_twice_count = from->writable_twice_count;
        into->writable_nowhere = from->writable_nowhere;
        into->writable_nowhere_count = from->writable_nowhere_count;
        into->writers_check = from->writers_check;
        into->uncut_topics = from->uncut_topics;
        into->promoted_later = from->promoted_later;
        into->promoted_later_count = from->promoted_later_count;
    }
    for (int32_t t = 0, next = 0; t < into->topics_count; t++) {
        const mirror_topic_report *own = &into->topics[t], *other = find_topic(from, own->topic_id, &next);
        for (int32_t i = 0; other && i < own->partitions_count && i < other->partitions_count; i++)
            if (own->partitions[i].leader_id == broker && other->partitions[i].leader_id == broker)
                own->partitions[i] = other->partitions[i];
    }
}

void mirror_report_merge(mirrors_report *into, int32_t broker, const mirrors_report *from)
{
    for (int32_t i = 0; i < into->mirrors_count; i++) {
        const mirror_report *other = mirror_report_find(from, into->mirrors[i].name);
        if (other)
            merge_mirror(&into->mirrors[i], broker, other);
    }
}

// A source can claim any offset.
static int64_t add_saturating(int64_t sum, int64_t value)
{
    return value < 0 ? sum : sum > INT64_MAX - value ? INT64_MAX : sum + value;
}

void mirror_sum_add(struct mirror_sum *sum, const mirror_partition_report *p)
{
    bool copying = slice_equal_str(p->state, "copying"), retrying = slice_equal_str(p->state, "retrying");
    sum->partitions++;
    sum->skipped_records = add_saturating(sum->skipped_records, p->skipped_records);
    sum->copied_bytes = add_saturating(sum->copied_bytes, p->copied_bytes);
    if (slice_equal_str(p->state, "promoted")) {
        sum->promoted++;
        return;
    }
    sum->copying += copying;
    sum->retrying += retrying;
    sum->stopped += slice_equal_str(p->state, "stopped");
    sum->waiting += slice_equal_str(p->state, "waiting");
    sum->late += (copying || retrying) && p->lag_ms > MIRROR_LATE_MS;
    sum->unmeasured += p->lag_records < 0;
    sum->lag_records = add_saturating(sum->lag_records, p->lag_records);
    sum->lag_ms = p->lag_ms > sum->lag_ms ? p->lag_ms : sum->lag_ms;
}

static void add_topic(struct mirror_sum *sum, const mirror_topic_report *t)
{
    sum->unmeasured += mirror_report_is_drill(t); // the source goes on meanwhile
    for (int32_t i = 0; i < t->partitions_count; i++)
        mirror_sum_add(sum, &t->partitions[i]);
}

struct mirror_sum mirror_sum_of_topic(const mirror_topic_report *t)
{
    struct mirror_sum sum = {0};
    add_topic(&sum, t);
    return sum;
}

struct mirror_sum mirror_sum_of(const mirror_report *m)
{
    struct mirror_sum sum = {0};
    for (int32_t i = 0; i < m->topics_count; i++)
        add_topic(&sum, &m->topics[i]);
    return sum;
}
