// SPDX-License-Identifier: Apache-2.0
// Applies retention.ms, retention.bytes and the log start to the remote segments.
//
// The head with the new start is committed first. Replicas take their log start from it, and the objects are
// deleted file.delete.delay.ms later, when no reader needs them any more.
#include "core/server/tier/tier_priv.h"

#include "core/server/replica_manager/replica_retention.h"
#include "storage/log/log_age.h"

struct expiry {
    const struct tier_view *view;
    time_ms now;        // as far as another node confirms it
    time_ms latest;     // record time that is believed
    int64_t bytes;      // of the partition, each counted once, without the segments that have expired so far
    log_offset dropped; // end of the last of those; 0 none
    const char *rule;   // by which that one has expired
};

static time_ms newest_of(const struct expiry *x, const struct remote_entry *e)
{
    if (x->view->retention_is_default && e->uploaded > e->max_timestamp && e->uploaded <= x->latest)
        return e->uploaded;
    return e->max_timestamp >= 0 && e->max_timestamp <= x->latest ? e->max_timestamp : e->uploaded;
}

// The rule by which the segment has expired; NULL if it has not.
static const char *expired_by(const struct expiry *x, const struct remote_entry *e)
{
    const struct tier_view *v = x->view;
    if (e->end <= v->log_start)
        return "log_start_offset";
    if (v->retention_ms >= 0 && x->now - newest_of(x, e) > v->retention_ms)
        return "retention.ms";
    return v->retention_bytes >= 0 && x->bytes - e->bytes >= v->retention_bytes ? "retention.bytes" : NULL;
}

// False: the leadership has ended.
static bool measure(struct tier_step *step, struct expiry *x)
{
    struct partition *p = step->p;
    const struct remote_head *head = &step->task->head;
    *x = (struct expiry){.view = &step->view,
                         .latest = node_wall(step->tier->broker->node) + RETENTION_AHEAD_MS_MAX,
                         .bytes = head->bytes};
    mutex_lock(&p->lock);
    bool leads = partition_check_locked(p, step->view.epoch, WORK_LEAD) == KE_NONE;
    if (leads) {
        x->now = replica_retention_time_locked(step->tier->broker->replicas, p);
        if (step->view.retention_ms >= 0 && step->task->oldest.objects > 0)
            replica_retention_note_kept_locked(step->tier->broker->replicas, p,
                                               newest_of(x, &step->task->oldest));
        if (step->view.retention_bytes >= 0 && step->view.upload_from < plog_end_offset(p->log))
            x->bytes += (int64_t)plog_size_from(p->log, step->view.upload_from);
    }
    mutex_unlock(&p->lock);
    return leads;
}

static void drop_expired(struct tier_step *step, struct expiry *x, struct remote_manifest *list)
{
    uint32_t count = 0;
    for (const char *rule; count < list->segments_count && (rule = expired_by(x, &list->segments[count]));
         count++) {
        x->rule = rule;
        x->bytes -= list->segments[count].bytes;
        x->dropped = list->segments[count].end;
        tier__drop(step, &list->segments[count].ref, REMOTE_SEGMENT);
    }
    if (count == 0)
        step->task->oldest = list->segments[0];
    list->segments_count -= count;
    memmove(list->segments, list->segments + count, list->segments_count * sizeof *list->segments);
}

// Expires from the oldest page. A page that keeps some segments stays in the store, under a narrower summary.
static int drop_from_page(struct tier_step *step, struct expiry *x, struct remote_manifest *m)
{
    struct remote_manifest page;
    struct remote_ref ref = m->pages[0].ref;
    int rc =
        remote_page_load(step->store, &m->pages[0], step->task->key.index, &page, &step->call, &step->msg);
    if (rc == ERR_NOTFOUND && m->pages[0].end <= x->view->log_start) { // a sweep finds its segments
        x->dropped = m->pages[0].end;
        x->rule = "log_start_offset";
        rc = 0;
    } else if (rc == 0) {
        drop_expired(step, x, &page);
    }
    if (rc)
        return rc;
    m->pages[0] = remote_manifest_summary(&page);
    m->pages[0].ref = ref;
    if (page.segments_count == 0) {
        tier__drop(step, &ref, REMOTE_PAGE);
        memmove(m->pages, m->pages + 1, --m->pages_count * sizeof *m->pages);
    }
    remote_manifest_fini(&page);
    return 0;
}

static log_offset highest_of(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

static void report_expiry(const struct tier_step *step, const struct expiry *x)
{
    const struct image_topic *t = image_topic(step->image, step->p->topic_id);
    if (t)
        log_info(step->tier->broker->log, "tier", "retention is deleting segments from the store",
                 "log=" SLICE_FMT "-%d rule=%s from=%lld to=%lld", SLICE_ARG(topic_name(t)), step->p->index,
                 x->rule, (long long)step->task->head.start, (long long)x->dropped);
}

int tier__expire(struct tier_step *step)
{
    struct tier_task *task = step->task;
    log_offset log_start = step->view.log_start;
    struct expiry x;
    if (task->head.objects == 0 || task->garbage.count >= TIER_GARBAGE_MAX || !measure(step, &x))
        return 0;
    if (log_start <= task->head.start && task->oldest.objects > 0 && !expired_by(&x, &task->oldest))
        return 0;
    struct remote_manifest m;
    int rc = tier__load_manifest(step, &m);
    if (rc)
        return rc;
    if (m.pages_count > 0)
        rc = drop_from_page(step, &x, &m);
    else
        drop_expired(step, &x, &m);
    struct remote_head next = tier__next_head(step);
    if (m.segments_count > 0 && log_start >= next.end) // later commits drop the other pages
        log_start = next.end - 1;
    next.start = highest_of(next.start, highest_of(log_start, x.dropped));
    if (rc == 0 && x.dropped > 0) {
        rc = tier__propose_manifest(step, &next, &m);
        if (rc == 0)
            report_expiry(step, &x);
    } else if (rc == 0 && next.start > task->head.start) {
        rc = tier__check_branch(step, NULL);
        if (rc == 0)
            tier__propose(step, &next);
    }
    remote_manifest_fini(&m);
    return rc;
}
