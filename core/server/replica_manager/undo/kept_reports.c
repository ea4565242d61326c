// SPDX-License-Identifier: Apache-2.0
// Tells the controller which kept logs this broker lacks, has evicted or has taken, and what they are worth.
#include "core/base/mem.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/server/replica_manager/undo/kept_review.h"
#include "core/server/scheduler/scheduler.h"

#define WORTH_REPORTS_MAX 256 // from one review, since each reads files

void kept_reports_free(struct strbuf *reports)
{
    const struct kept_report *all = (const void *)reports->data;
    for (size_t i = 0; i < reports->len / sizeof *all; i++)
        mem_free(all[i].value);
    strbuf_fini(reports);
}

// What has failed, the next review finds again.
static void send_cb(void *data, int16_t error)
{
    struct kept_sending *s = data;
    struct replica_kept *k = s->k;
    mem_free(s->value);
    *s = (struct kept_sending){0};
    if (error == KE_NONE)
        kept_reports_send(k);
}

// False: none is due.
static bool send_next(struct replica_kept *k, struct kept_sending *s)
{
    const struct broker_env *env = k->manager->env;
    mutex_lock(&k->lock);
    struct kept_report next = {0};
    bool is_due = k->due.len > 0;
    if (is_due) {
        k->due.len -= sizeof next;
        memcpy(&next, k->due.data + k->due.len, sizeof next);
    }
    mutex_unlock(&k->lock);
    if (!is_due)
        return false;
    *s = (struct kept_sending){.k = k,
                               .value = next.value,
                               .detail = {.key = next.key, .value = slice_str(next.value)},
                               .report = {.id = next.id,
                                          .type = slice_str(event_type_name(next.type)),
                                          .topic_id = next.topic_id,
                                          .subject = SLICE_LIT(""),
                                          .principal = SLICE_LIT(""),
                                          .details = &s->detail,
                                          .details_count = 1}};
    env->ops->report_history(env->broker, env->scheduler->loop, &s->report, s, send_cb);
    return true;
}

void kept_reports_send(struct replica_kept *k)
{
    const struct broker_env *env = k->manager->env;
    if (env->ops == NULL || env->ops->report_history == NULL)
        return;
    for (struct kept_sending *s = k->sendings; s < k->sendings + KEPT_SENDINGS_MAX; s++)
        if (s->k == NULL && !send_next(k, s))
            return;
}

static bool add(struct review *r, const struct event *e, struct slice key, const char *value)
{
    struct kept_report report = {e->id, e->type, e->topic_id, key, mem_strdup(value)};
    strbuf_add(&r->due, &report, sizeof report);
    return true;
}

// The marks of KEPT_REPORT_KEY; NULL if no log is missing.
static const char *find_missing(struct review *r, const struct event *e, const struct kept_partition *kept,
                                int32_t count)
{
    char *marks = arena_zalloc(&r->arena, (size_t)count + 1);
    for (partition_id i = 0; i < count; i++)
        marks[i] =
            broker_list_has(kept[i].holders, r->m->env->settings->id) ? KEPT_MISSING : KEPT_NOT_MISSING;
    for (unsigned dir = 0; dir < r->m->dirs_count; dir++) {
        struct kept_span logs = kept_logs_of(&r->k->dirs[dir].logs, e->id);
        for (const struct kept_log *log = logs.first; log != logs.end; log++)
            if (log->name && kept_log_is_of(log, e->id, e->topic_id) && log->partition < count)
                marks[log->partition] = KEPT_NOT_MISSING;
    }
    return strchr(marks, KEPT_MISSING) ? marks : NULL;
}

// Whether the replica has taken its kept log, and the controller knows what that lacks.
static bool is_settled(const struct review *r, struct uuid topic, partition_id index)
{
    struct partition *p = replica_manager_find(r->m, &topic, index);
    const struct image_partition *assigned = image_partition(r->applied, topic, index);
    if (p == NULL)
        return assigned == NULL || !partition_has_replica(assigned, r->m->env->settings->id);
    struct log_dir *dir = p->dir;
    bool settled = dir != NULL && !log_dir_is_offline(dir) && partition_lock_soon(p);
    if (settled) {
        settled = !partition_must_report(p, REPORT_LOSS) && !partition_must_report(p, REPORT_MISSING) &&
                  !partition_must_report(p, REPORT_POSSIBLE_LOSS);
        mutex_unlock(&p->lock);
    }
    partition_unref(p);
    return settled;
}

// An offline directory may have what is missing.
static bool add_for_kept(struct review *r, const struct event *e, const struct kept_partition *kept,
                         int32_t count)
{
    if (!r->is_complete || e->id > r->retired)
        return r->is_complete;
    const char *marks = find_missing(r, e, kept, count);
    if (marks != NULL)
        return add(r, e, KEPT_REPORT_KEY,
                   arena_printf(&r->arena, "%s %s", event_state_name(e->state), marks));
    if (!r->tells_worth || kept_worth_is_told(r->applied, e->id, r->m->env->settings->id))
        return false;
    if (r->due.len >= WORTH_REPORTS_MAX * sizeof(struct kept_report))
        return true;
    struct kept_worth worth = kept_worth_here(r, e);
    return add(r, e, KEPT_WORTH_KEY,
               arena_printf(&r->arena, "%lld %lld", (long long)worth.bytes, (long long)worth.life_ms));
}

bool kept_reports_add(struct review *r, const struct event *e)
{
    broker_id self = r->m->env->settings->id;
    struct keeper keeper;
    if (hmap_get_u64(&r->k->evicted, (uint64_t)e->id)) {
        if (!removal_keeps(r->applied, e) || removal_is_evicted(r->applied, e->id, self))
            (void)hmap_remove_u64(&r->k->evicted, (uint64_t)e->id);
        else if (e->state == EVENT_KEPT)
            return add(r, e, KEPT_REPORT_KEY, event_state_name(e->state));
    }
    if (!event_needs_keepers(r->applied, e) || !keeper_find(r->applied, e->id, self, &keeper))
        return false;
    int32_t count = 0;
    const struct kept_partition *kept = kept_partitions_read(r->applied, e->id, &r->arena, &count);
    if (e->state == EVENT_KEPT)
        return add_for_kept(r, e, kept, count);
    if (e->id > r->retired)
        return true;
    struct uuid topic = event_new_topic(r->applied, e->id);
    // If the new topic was deleted too, an offline directory may have logs that are yet to be passed on to
    // that deletion. After a report, its repair would erase them. So the broker stays their keeper.
    if (!r->is_complete && !image_topic(r->applied, topic))
        return false;
    for (partition_id i = 0; i < count; i++)
        if (broker_list_has(kept[i].holders, self) && !is_settled(r, topic, i))
            return true;
    return add(r, e, KEPT_REPORT_KEY, event_state_name(e->state));
}
