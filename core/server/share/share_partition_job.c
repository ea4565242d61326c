// SPDX-License-Identifier: Apache-2.0
// What a share partition leaves to a pool: loading the log, reading ahead and searching by time.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_search.h"
#include "core/server/share/share_partition_priv.h"

struct share_job {
    struct node_job job;
    struct share_partition *owner;
    void (*finish)(struct share_job *j, struct wake_list *wl); // under the owner's lock
    log_offset offset;                                         // in a search, the log's end
    size_t bytes;
    bool committed;
    struct partition_read cold;
    struct plog_verified verified;
    struct partition_search search;
    bool search_ended; // else it waits for a download
};

static void done(struct node_job *job)
{
    struct share_job *j = LIST_ENTRY(job, struct share_job, job);
    struct share_partition *sp = j->owner;
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    sp->job = NULL;
    j->finish(j, &wl);
    share_partition__wake_loading(sp, &wl);
    share_partition__kick(sp);
    share_partition__unlock(sp, &wl);
    share_partition__free_job(j);
}

static void start(struct share_partition *sp, struct node_pool *pool, const struct share_job *job)
{
    MUST(!sp->job);
    sp->job = mem_dup(job, sizeof *job);
    sp->job->owner = sp;
    sp->job->job.done = done;
    sp->job->job.loop = share_partition__loop(sp);
    node_pool_run(pool, &sp->job->job);
}

void share_partition__free_job(struct share_job *job)
{
    if (job) {
        plog_range_release(&job->cold.range);
        plog_verified_release(&job->verified);
    }
    mem_free(job);
}

// ---- loading

static void load_work(struct node_job *job)
{
    (void)partition_load(
        LIST_ENTRY(job, struct share_job, job)->owner->partition); // the next look sees the error
}

static void loaded(struct share_job *j, struct wake_list *wl)
{
    if (j->owner->phase == SHARE_NEW)
        j->owner->phase = SHARE_LOADED;
}

void share_partition__load_log(struct share_partition *sp)
{
    start(sp, sp->leader->broker->pool_failover,
          &(struct share_job){.job.work = load_work, .finish = loaded});
}

// ---- reading ahead

static void read_work(struct node_job *job)
{
    struct share_job *j = LIST_ENTRY(job, struct share_job, job);
    partition_read_ahead(j->owner->partition, j->bytes, j->committed,
                         node_wall(j->owner->leader->broker->node), &j->cold, &j->verified);
}

static void was_read(struct share_job *j, struct wake_list *wl)
{
    plog_verified_release(&j->owner->verified);
    j->owner->verified = j->verified;
    j->verified.file = NULL;
}

void share_partition__read_ahead(struct share_partition *sp, size_t bytes, struct partition_read *cold)
{
    start(sp, sp->leader->broker->pool_read,
          &(struct share_job){.job.work = read_work,
                              .finish = was_read,
                              .bytes = bytes,
                              .committed = sp->committed,
                              .cold = *cold});
    cold->range.file = NULL;
}

// ---- searching

void share_partition__start_at(struct share_partition *sp, log_offset offset)
{
    window_load(&sp->window, offset, NULL, 0, &sp->rules);
    sp->window.unwritten = true;
    sp->phase = SHARE_RUNNING;
}

static void search_work(struct node_job *job)
{
    struct share_job *j = LIST_ENTRY(job, struct share_job, job);
    j->search_ended = partition_search_run(j->owner->partition, &j->search);
}

// If every record is older, the group starts at the end.
static void searched(struct share_job *j, struct wake_list *wl)
{
    struct share_partition *sp = j->owner;
    log_offset found = j->search.found.offset;
    if (!j->search_ended) {
        sp->search_from = j->search.from;
        sp->retry_at = node_now(share_partition__loop(sp)) + (mono_us)PARTITION_SEARCH_RETRY_MS * 1000;
    } else if (j->search.error != KE_NONE) {
        share_partition__retire(sp, j->search.error, NULL, wl);
    } else {
        share_partition__start_at(sp, found >= 0 ? found : j->offset);
    }
}

void share_partition__search(struct share_partition *sp, time_ms timestamp)
{
    struct partition_search search = {.timestamp = timestamp,
                                      .from = sp->search_from,
                                      .current_epoch = -1,
                                      .leader_only = true,
                                      .consumer = true};
    start(sp, sp->leader->broker->pool_read,
          &(struct share_job){
              .job.work = search_work, .finish = searched, .offset = sp->high_watermark, .search = search});
}
