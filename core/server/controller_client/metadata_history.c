// SPDX-License-Identifier: Apache-2.0
// The checks of a broker's metadata history, and the job that writes its marks.
#include "core/base/logline.h"
#include "core/config/server_config.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/controller_client/metadata_history.h"

#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/metadata/delta.h"
#include "core/recovery/metadata_copy.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_unknown.h"

#define ACCEPT_KEY "kraft.metadata.accept.older"
#define APPLIED_PAUSE_MS 1000       // between two writes of the applied mark
#define REPORT_PERIOD_US 60000000ul // between two lines about the same divergence

struct metadata_history {
    struct metadata_history_opts opts;
    struct history_marks marks;    // as they are to be on disk
    struct image *seen;            // newest admitted image; NULL none
    leader_epoch refused;          // a generation that does not cover `seen`; 0 none
    bool accepts_older;            // ACCEPT_KEY
    bool reconciled;               // a recovery has taken `marks.applied` into account
    bool started;                  // the partitions have been given an image
    bool diverged;                 // see the header
    bool stopped;                  // no more jobs
    struct log_limit report_limit; // of the error about it

    struct node_job job;                 // writes the marks
    struct history_marks writing;        // what it writes; a field that is none is skipped
    int write_error;                     // 0: some directory has taken the fence
    bool lacks_fence;                    // some directory has not taken it, so the next job tries again
    bool busy;                           // the job is under way
    bool fence_due, applied_due;         // changed since the last job began
    bool copy_synced;                    // the job's: the name of the metadata log's directory is durable
    struct node_timer pause;             // runs after a write of the applied mark
    void (*stored)(void *data, int err); // waits for the fence; NULL none
    void *stored_data;                   // its first argument
};

// ---- the marks ------------------------------------------------------------------------------------------
// Directory `i` of the usable ones, the metadata directory last; NULL for one that is skipped.
static const char *mark_dir(const struct metadata_history_opts *s, uint32_t i)
{
    const struct server_config *c = s->config;
    if (i < c->log_dirs_count)
        return replica_manager_dir_is_online(s->replicas, i) ? c->log_dirs[i] : NULL;
    for (uint32_t k = 0; k < c->log_dirs_count; k++)
        if (strcmp(c->log_dirs[k], c->metadata_log_dir) == 0)
            return NULL;
    return c->metadata_log_dir;
}

static void write_marks(struct node_job *job)
{
    struct metadata_history *h = LIST_ENTRY(job, struct metadata_history, job);
    const struct metadata_history_opts *s = &h->opts;
    struct vfs *fs = s->fs;
    // An applied mark without a metadata log must mean that somebody removed the log, not a power failure.
    if (!h->copy_synced)
        h->copy_synced = s->config->is_controller || fs->ops->sync_dir(fs, s->config->metadata_log_dir) == 0;
    h->write_error = ERR_OFFLINE;
    h->lacks_fence = false;
    for (uint32_t i = 0; i <= s->config->log_dirs_count; i++) {
        const char *dir = mark_dir(s, i);
        if (dir && h->writing.fence > 0) {
            int err = history_marks_write_fence(fs, dir, h->writing.fence, NULL);
            h->write_error = h->write_error == 0 ? 0 : err;
            h->lacks_fence |= err != 0;
            if (err != 0) // with an applied mark, it would pass for a directory that knows the fence
                continue;
        }
        if (dir && h->writing.applied.end > 0 && h->copy_synced && i < s->config->log_dirs_count)
            (void)history_marks_write_applied(fs, dir, h->writing.applied,
                                              NULL); // the older mark still holds
    }
}

static void start_writing(struct metadata_history *h)
{
    bool applied = h->applied_due && !node_timer_running(&h->pause);
    if (h->busy || h->stopped || !(applied || h->fence_due))
        return;
    h->writing = HISTORY_MARKS_NONE;
    if (h->fence_due || h->lacks_fence)
        h->writing.fence = h->marks.fence;
    if (applied) {
        h->writing.applied = h->marks.applied;
        h->applied_due = false;
        node_timer_start(h->job.loop, &h->pause, APPLIED_PAUSE_MS);
    }
    h->fence_due = false;
    h->busy = true;
    node_pool_run(h->opts.pool, &h->job);
}

static void written_cb(struct node_job *job)
{
    struct metadata_history *h = LIST_ENTRY(job, struct metadata_history, job);
    h->busy = false;
    if (h->writing.fence > 0 && h->write_error != 0)
        log_error(h->opts.log, "metadata", "the quorum fence cannot be stored", "term=%d reason=%s",
                  h->writing.fence, err_text(h->write_error));
    void (*stored)(void *, int) = h->fence_due ? NULL : h->stored;
    if (stored) {
        h->stored = NULL;
        stored(h->stored_data, h->write_error);
    }
    start_writing(h);
}

static void pause_cb(struct node_timer *timer)
{
    start_writing(LIST_ENTRY(timer, struct metadata_history, pause));
}

void metadata_history_applied(struct metadata_history *h, const struct image_delta *delta)
{
    bool concerns_broker = image_offset(delta->from) < 0;
    for (int64_t i = 0; i < delta->partitions_count && !concerns_broker; i++)
        concerns_broker = delta_partition_role(&delta->partitions[i], h->opts.config->id) != DELTA_ROLE_NONE;
    if (!concerns_broker)
        return;
    h->marks.applied = history_position_of(delta->to);
    h->applied_due = true;
    start_writing(h);
}

// ---- the lines to the controller ------------------------------------------------------------------------
void metadata_history_guard(const struct metadata_history *h, struct controller_channel *channel)
{
    if (channel)
        controller_channel_require_term(channel, h->marks.fence);
}

static void raise_fence(struct metadata_history *h, leader_epoch term)
{
    const struct metadata_history_opts *s = &h->opts;
    if (term <= h->marks.fence)
        return;
    h->marks.fence = term;
    h->fence_due = true;
    log_warn(s->log, "metadata", "the quorum is recovered; controllers from before that are refused",
             "term=%d", term);
    metadata_history_guard(h, *s->heartbeats);
    metadata_history_guard(h, *s->forwards);
    metadata_history_guard(h, *s->isr_changes);
    metadata_history_guard(h, *s->metadata);
}

void metadata_history_fence(struct metadata_history *h, leader_epoch term, void *data,
                            void (*stored)(void *data, int err))
{
    if (h->stopped) {
        stored(data, ERR_CANCELED);
        return;
    }
    raise_fence(h, term);
    h->fence_due = true;
    h->stored = stored;
    h->stored_data = data;
    start_writing(h);
}

static void set_diverged(struct metadata_history *h, bool diverged)
{
    h->diverged = diverged;
    controller_channel_hold(*h->opts.heartbeats, diverged);
    controller_channel_hold(*h->opts.forwards, diverged);
    controller_channel_hold(*h->opts.isr_changes, diverged);
}

// ---- divergence -----------------------------------------------------------------------------------------
static __attribute__((noreturn)) void refuse_to_start(const struct metadata_history *h,
                                                      const char *difference, const char *before_consent)
{
    node_stop(h->opts.node,
              "the quorum lost committed records that this broker has acted on: %s. To keep them, see "
              "kraft-format recover and restore in docs/repair/recovery.md. To give them up and set their "
              "topics' logs aside, %sstart once with --override " ACCEPT_KEY "=true",
              difference, before_consent);
}

// A healthy quorum is the likelier case: the topic was deleted while this broker's disk was being replaced.
static __attribute__((noreturn)) void refuse_unknown_topic(const struct metadata_history *h,
                                                           const char *difference)
{
    node_stop(h->opts.node,
              "%s, and this broker cannot tell whether it was deleted. If it was, start once with "
              "--override " ACCEPT_KEY
              "=true, which sets the logs of all unknown topics aside. If not, the quorum lost committed "
              "records: see docs/repair/recovery.md",
              difference);
}

static void report(struct metadata_history *h, const char *difference)
{
    if (!h->diverged)
        set_diverged(h, true);
    if (log_limit_allow(&h->report_limit, node_now(h->job.loop), REPORT_PERIOD_US, 1, NULL))
        log_error(
            h->opts.log, "metadata",
            "the quorum lost committed records that this broker has acted on, so it refuses the controller",
            "reason=\"%s\" advice=\"stop the controllers and run kraft-format recover\"", difference);
}

void metadata_history_compared(struct metadata_history *h, const char *difference)
{
    if (difference && !h->started)
        refuse_to_start(h, difference, "move __cluster_metadata-0 out of the broker's directory and ");
    if (difference) {
        report(h, difference);
    } else if (h->diverged) {
        log_info(h->opts.log, "metadata", "the controller has this broker's metadata again", "offset=%lld",
                 (long long)image_offset(h->seen));
        h->report_limit = (struct log_limit){0};
        set_diverged(h, false);
    }
}

// Whether the recoveries that `image` records knew of all that this broker has acted on.
static bool is_covered(const struct metadata_history *h, const struct image *image, leader_epoch generation)
{
    const struct image *own = h->seen && image_epoch(h->seen) < generation ? h->seen : NULL;
    if (own && !generation_covers(image, history_position_of(own), own))
        return false;
    if (h->started || h->reconciled || h->marks.applied.end == 0)
        return true;
    if (own && history_is_ahead(h->marks.applied, history_position_of(own)))
        own = NULL;
    return generation_covers(image, h->marks.applied, own);
}

static bool admits_generation(struct metadata_history *h, const struct image *image, leader_epoch generation)
{
    static const char difference[] = "the quorum was recovered without this broker, whose metadata is newer";
    bool covered = generation != h->refused && is_covered(h, image, generation);
    if (!covered && h->started) {
        h->refused = generation;
        report(h, difference);
        return false;
    }
    if (!covered && !h->accepts_older)
        refuse_to_start(h, difference, "");
    h->reconciled = h->reconciled || (h->marks.applied.end > 0 && h->marks.applied.epoch < generation);
    raise_fence(h, generation);
    start_writing(h);
    metadata_history_compared(h, NULL);
    return true;
}

bool metadata_history_admits(struct metadata_history *h, const struct image *image)
{
    if (h->stopped)
        return false;
    // Only the old voter of a combined node gives such images, apart from the disk at the start.
    bool fenced = h->marks.fence > 0 && image_epoch(image) < h->marks.fence;
    if (fenced && h->started)
        return false;
    leader_epoch generation = generation_of(image);
    bool is_new = generation > 0 && (!h->seen || generation > generation_of(h->seen));
    if (is_new && !fenced && !admits_generation(h, image, generation))
        return false;
    if (h->diverged) // only a recovery or the follower's comparison ends that
        return false;
    struct image *before = h->seen;
    h->seen = image_ref(image);
    image_unref(before);
    return !fenced;
}

// Blocks, which a broker that serves nobody yet can afford. A directory that fails here has others beside it,
// or takes the broker down soon.
static void set_doubt(struct metadata_history *h, enum history_doubt doubt)
{
    const struct metadata_history_opts *s = &h->opts;
    for (uint32_t i = 0; doubt != h->marks.doubt && i < s->config->log_dirs_count; i++)
        if (mark_dir(s, i))
            (void)history_marks_write_doubt(s->fs, mark_dir(s, i), doubt, NULL);
    h->marks.doubt = doubt;
}

void metadata_history_note_no_copy(struct metadata_history *h)
{
    if (h->marks.applied.end > 0 && h->marks.doubt == HISTORY_DOUBT_NONE)
        set_doubt(h, HISTORY_DOUBT_NO_COPY);
}

enum start_verdict { START_FINE, START_OLDER_THAN_LOGS, START_UNKNOWN_TOPIC };

// `image` is the first with this process's registration, which must come after all that the logs have seen.
static enum start_verdict compare_with_logs(const struct metadata_history *h, const struct image *image,
                                            struct errmsg *why)
{
    const struct metadata_history_opts *s = &h->opts;
    struct history_position applied = h->marks.applied;
    broker_epoch registered = image_broker(image, s->config->id)->epoch;
    const char *example = NULL;
    if (applied.end == 0 || h->reconciled)
        return START_FINE;
    if (registered < applied.end || image_epoch(image) < applied.epoch)
        return err_set(why, START_OLDER_THAN_LOGS,
                       "its logs have seen offset %lld in epoch %d, and the quorum is at %lld in %d",
                       (long long)applied.end - 1, applied.epoch, (long long)registered, image_epoch(image));
    if (h->marks.doubt != HISTORY_DOUBT_NONE && replica_count_unknown(s->replicas, image, &example) > 0)
        return err_set(why, START_UNKNOWN_TOPIC, "the quorum does not know the topic of %.80s", example);
    if (h->marks.doubt == HISTORY_DOUBT_REFUSED)
        return err_set(why, START_OLDER_THAN_LOGS, "an earlier start has found that");
    return START_FINE;
}

void metadata_history_check_start(struct metadata_history *h, const struct image *image)
{
    if (h->started)
        return;
    struct errmsg why;
    enum start_verdict verdict = compare_with_logs(h, image, &why);
    if (verdict != START_FINE && !h->accepts_older) {
        set_doubt(h, HISTORY_DOUBT_REFUSED);
        if (verdict == START_UNKNOWN_TOPIC)
            refuse_unknown_topic(h, why.text);
        refuse_to_start(h, why.text, "");
    }
    if (verdict != START_FINE)
        log_warn(h->opts.log, "metadata", "accepting metadata that is older than this broker's logs",
                 "reason=\"%s\"", why.text);
    set_doubt(h, HISTORY_DOUBT_NONE);
    h->started = true;
}

// ---- life -----------------------------------------------------------------------------------------------
// Without its fence, the broker would follow the controllers from before a recovery. So a directory that
// cannot be read is passed over only beside one that has marks, which a new disk has not. A new disk gets the
// fence before any other mark.
static int read_marks(struct metadata_history *h, struct errmsg *msg)
{
    const struct metadata_history_opts *s = &h->opts;
    struct errmsg why = {""};
    int err = 0;
    bool has_marks = false;
    leader_epoch lowest_fence = INT32_MAX;
    for (uint32_t i = 0; i <= s->config->log_dirs_count; i++) {
        const char *dir = mark_dir(s, i);
        if (!dir)
            continue;
        struct history_marks found = HISTORY_MARKS_NONE;
        int failure = history_marks_read(s->fs, dir, &found, &why);
        history_marks_raise(&h->marks, &found);
        if (failure != 0) {
            err = failure;
            continue;
        }
        has_marks |= found.fence > 0 || found.applied.end > 0;
        if (found.fence < lowest_fence)
            lowest_fence = found.fence;
    }
    if (err != 0 && !has_marks)
        return err_set(msg, err, "%s; check the disk, the file's permissions and the limit of open files",
                       why.text);
    h->fence_due = lowest_fence < h->marks.fence;
    return 0;
}

int metadata_history_open(const struct metadata_history_opts *s, struct metadata_history **out,
                          struct errmsg *msg)
{
    struct metadata_history *h = mem_alloc(sizeof *h);
    struct config_chain chain = {.file = &s->config->values};
    *h = (struct metadata_history){.opts = *s,
                                   .marks = HISTORY_MARKS_NONE,
                                   .accepts_older =
                                       config_resolve_bool(&chain, CONFIG_KIND_BROKER, ACCEPT_KEY),
                                   .job = {.work = write_marks, .done = written_cb, .loop = s->loop},
                                   .pause = {.fire = pause_cb}};
    int err = read_marks(h, msg);
    if (err != 0) {
        mem_free(h);
        return err;
    }
    *out = h;
    return 0;
}

const struct image *metadata_history_image(const struct metadata_history *h)
{
    return h->seen;
}

void metadata_history_describe(const struct metadata_history *h, struct metadata_copy *copy)
{
    if (h->seen)
        metadata_copy_set_image(copy, h->seen);
    metadata_copy_set_marks(copy, &h->marks);
    copy->header.serving = h->started;
    copy->header.diverged = h->diverged;
}

void metadata_history_stop(struct metadata_history *h)
{
    node_timer_stop(h->job.loop, &h->pause); // so that a mark that is due is written now
    start_writing(h);
    node_timer_stop(h->job.loop, &h->pause);
    h->stopped = true;
}

void metadata_history_free(struct metadata_history *h)
{
    if (!h)
        return;
    image_unref(h->seen);
    mem_free(h);
}
