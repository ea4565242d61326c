// SPDX-License-Identifier: Apache-2.0
// The metadata follower: one fetch at a time, the local log, replay; snapshots are in
// metadata_follower_snapshot.c.
//
// Any Kraft controller serves the log, in any epoch, and only what is committed. Of Kafka's controllers only
// the leader does, to a fetch that names its epoch, and it includes uncommitted batches.
#include "core/server/controller_client/metadata_follower_priv.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/metadata/replay.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "core/record/builder.h"
#include "core/replica_rules/follower.h"
#include "core/server/controller_client/kafka_probe.h"
#include "raft/broker_copy.h"
#include "storage/repair/log_verify.h"

#define FETCH_WAIT_MS 500         // long poll, as Kafka's observers
#define FETCH_BYTES (1024 * 1024) // of one answer (a larger batch comes whole)
#define FETCH_TIMEOUT_MS 10000    // longest wait for an answer
#define RETRY_MS 100              // after a fetch that gave nothing of use
#define STALE_ANSWERS_MAX 20      // ten seconds of long polls; a deposed leader steps down sooner
#define AHEAD_BYTES                                                                                          \
    (256 * 1024) // allocated beyond the log end: a broker on a full disk must learn who leads now
#define READ_BYTES (1024 * 1024) // of one read while replaying the local log

#define FROM(ptr, field)                                                                                     \
    ((struct metadata_follower *)(void *)((char *)(ptr)-offsetof(struct metadata_follower, field)))

// ---- replay ---------------------------------------------------------------------------------------------
static void apply_error(struct metadata_follower *mf, log_offset offset, const char *why)
{
    mf->apply_errors++;
    log_error(mf->opts.log, "metadata", "a record of the metadata log could not be applied",
              "offset=%lld errors=%llu reason=%s", (long long)offset, (unsigned long long)mf->apply_errors,
              why);
}

uint64_t metadata_follower_errors(const struct metadata_follower *mf)
{
    return mf->apply_errors;
}

const struct voter_set *metadata_follower_voters(const struct metadata_follower *mf)
{
    return mf->voters;
}

// Kafka needs the voters in a snapshot to find the controllers, should it run on this directory again.
static void note_voters(struct metadata_follower *mf, const uint8_t *batch)
{
    struct record_iter it;
    struct record r;
    record_iter_init(&it, batch, NULL, NULL);
    while (record_iter_next(&it, &r, NULL) == 0) {
        bool configuration;
        struct voter_set *voters = control_type_of(r.key) == CONTROL_KRAFT_VOTERS
                                       ? voter_set_decode_record(r.value, &configuration)
                                       : NULL;
        if (!voters)
            continue;
        voter_set_unref(mf->voters);
        mf->voters = voters;
    }
    record_iter_fini(&it);
}

static void replay_batch(struct metadata_follower *mf, struct image_builder *b, const uint8_t *batch,
                         struct arena *arena)
{
    leader_epoch epoch = batch_leader_epoch(batch);
    mf->last = (struct follower_last_batch){.known = true,
                                            .base = batch_base_offset(batch),
                                            .epoch = epoch,
                                            .epoch_before = image_epoch(image_builder_peek(b)),
                                            .crc = batch_crc(batch)};
    if (batch_is_control(batch)) {
        note_voters(mf, batch);
        image_replay_offset(b, batch_last_offset(batch), epoch);
        return;
    }
    struct record_iter it;
    struct record r;
    struct errmsg msg = {.text = ""};
    record_iter_init(&it, batch, NULL, NULL);
    while (record_iter_next(&it, &r, &msg) == 0) {
        struct metadata_record m;
        int err = metadata_record_decode(&m, r.value, arena, &msg);
        if (err == 0)
            err = image_replay(b, &m, r.offset, epoch, &msg);
        if (err != 0) {
            apply_error(mf, r.offset, msg.text);
            image_replay_offset(b, r.offset, epoch);
        }
    }
    if (it.err != 0 && it.err != ERR_NOTFOUND)
        apply_error(mf, batch_base_offset(batch), msg.text);
    record_iter_fini(&it);
    image_replay_offset(b, batch_last_offset(batch), epoch);
}

// Replays whole batches on the image; `bytes` hold nothing else.
void metadata_follower__replay(struct metadata_follower *mf, struct slice bytes)
{
    struct image_builder *b = image_builder_create(mf->image);
    struct arena arena;
    arena_init(&arena);
    for (struct batch_iter it = batch_iter_of(bytes); batch_iter_next(&it);) {
        replay_batch(mf, b, it.batch, &arena);
        arena_reset(&arena);
    }
    arena_fini(&arena);
    struct image *next = image_builder_finish(b);
    image_unref(mf->image);
    mf->image = next;
    mf->bytes_since_snapshot += bytes.len;
}

void metadata_follower__publish(struct metadata_follower *mf)
{
    mf->opts.on_image(mf->opts.data, mf->image, image_offset(mf->image));
}

// Offsets are dense in this log, unlike in others: the first batch holds `at`, and each one begins where the
// one before ends.
static bool is_dense(struct slice batches, log_offset at)
{
    if (batches.len == 0 || batch_base_offset(batches.data) > at)
        return false;
    log_offset next = batch_base_offset(batches.data);
    for (struct batch_iter it = batch_iter_of(batches); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) != next)
            return false;
        next = batch_next_offset(it.batch);
    }
    return true;
}

static int replay_log(struct metadata_follower *mf, struct errmsg *msg)
{
    int loaded = plog_load(mf->plog, msg); // until then the end is the manifest's, which may be older
    if (loaded != 0)
        return loaded;
    log_offset at = image_offset(mf->image) + 1, end = plog_end_offset(mf->plog);
    if (at < plog_start_offset(mf->plog))
        return err_set(msg, ERR_CORRUPT,
                       "it begins at offset %lld and no snapshot covers the earlier offsets",
                       (long long)plog_start_offset(mf->plog));
    while (at < end) {
        struct slice batches;
        struct plog_read_args args = {.offset = at, .bound = end, .max_bytes = READ_BYTES, .min_one = true};
        int err = plog_read_verified(mf->plog, &args, NULL, &batches, msg);
        if (err != 0)
            return err;
        bool whole = is_dense(batches, at);
        if (whole)
            metadata_follower__replay(mf, batches);
        mem_free((void *)(uintptr_t)batches.data);
        if (!whole)
            return err_set(msg, ERR_CORRUPT, "it is damaged at offset %lld or after it", (long long)at);
        at = image_offset(mf->image) + 1;
    }
    return 0;
}

// ---- a log that Kafka or this node's controller wrote last ----------------------------------------------
// The sign of the first is Kafka's quorum-state file, which Kraft's brokers do not write.
static bool is_kafkas(const struct metadata_follower *mf)
{
    struct vfs_stat st;
    char *path = path_join(mf->path, "quorum-state");
    bool exists = mf->opts.fs->ops->stat(mf->opts.fs, path, &st) == 0;
    mem_free(path);
    return exists && quorum_state_is_kafkas(mf->opts.fs, mf->path);
}

int metadata_follower__claim(struct metadata_follower *mf, struct errmsg *msg)
{
    bool unclaimed = mf->unconfirmed && broker_copy_is_unclaimed(mf->opts.fs, mf->path);
    return unclaimed ? broker_copy_claim(mf->opts.fs, mf->path, msg) : 0;
}

void metadata_follower__confirm(struct metadata_follower *mf)
{
    bool kafkas = mf->unconfirmed && is_kafkas(mf);
    mf->unconfirmed = false;
    if (!kafkas)
        return;
    char *path = path_join(mf->path, "quorum-state");
    (void)mf->opts.fs->ops->unlink(mf->opts.fs, path); // if it stays, the next start confirms the log again
    mem_free(path);
}

// A controller of Kraft reports no divergence beyond its high watermark, but a later epoch shows it there.
static bool lacks_our_end(const struct metadata_follower *mf,
                          const struct kp_fetch_response_partition_data *p)
{
    return p->snapshot_id.end_offset >= 0 || p->diverging_epoch.end_offset >= 0 ||
           (p->high_watermark >= 0 && p->high_watermark < metadata_follower_end(mf) &&
            p->current_leader.leader_id >= 0 && p->current_leader.leader_epoch > image_epoch(mf->image));
}

static int begin_anew(struct metadata_follower *mf, const char *name, struct errmsg *msg);

#define STRAY_NAME_BYTES 17

static void make_stray_name(const struct metadata_follower *mf, char name[STRAY_NAME_BYTES])
{
    (void)snprintf(name, STRAY_NAME_BYTES, "%016llx", (unsigned long long)node_random_u64(mf->opts.node));
}

// No image of it has reached the partitions: the first that does holds this process's registration.
static void drop_uncommitted(struct metadata_follower *mf)
{
    char name[STRAY_NAME_BYTES];
    struct errmsg msg = {.text = ""};
    make_stray_name(mf, name);
    log_warn(mf->opts.log, "metadata",
             is_kafkas(mf)
                 ? "Apache Kafka left metadata here that was never committed, fetching all of it again"
                 : "this node's controller left metadata that was never committed, fetching all of it again",
             "dir=%s kept_as=__cluster_metadata-0.%s-stray", log_dir_path(mf->opts.dir), name);
    if (begin_anew(mf, name, &msg) != 0)
        node_stop(mf->opts.node, "the metadata log in %s cannot be replaced: %s", mf->path, msg.text);
}

// ---- comparing logs -------------------------------------------------------------------------------------
void metadata_follower__diverge(struct metadata_follower *mf, const char *what)
{
    struct errmsg difference;
    if (!mf->plog) // the log is the quorum member's, which reports this itself
        return;
    mf->diverged = true;
    (void)err_set(&difference, 0, "its metadata ends at offset %lld in epoch %d, and the controller %s",
                  (long long)metadata_follower_end(mf), image_epoch(mf->image), what);
    if (mf->opts.on_compared)
        mf->opts.on_compared(mf->opts.data, difference.text);
}

static bool must_compare(const struct metadata_follower *mf)
{
    return mf->plog && mf->last.known && !mf->unconfirmed && !controller_channel_is_kafka(mf->opts.channel) &&
           mf->compared_on != controller_channel_connection(mf->opts.channel);
}

// Takes the answer to a fetch of the last batch. False: wait before the next attempt.
static bool compare_last_batch(struct metadata_follower *mf, const struct kp_fetch_response_partition_data *p)
{
    struct batch_iter it = batch_iter_of(p->records.bytes);
    if (p->error_code != KE_NONE || p->snapshot_id.end_offset >= 0) { // it has not kept that batch
        mf->compared_on = controller_channel_connection(mf->opts.channel);
        return true;
    }
    if (p->diverging_epoch.end_offset >= 0) {
        metadata_follower__diverge(mf, "has no such record");
        return false;
    }
    if (!batch_iter_next(&it) || batch_check_crc(it.batch, NULL) != 0)
        return false;
    if (batch_base_offset(it.batch) != mf->last.base || batch_leader_epoch(it.batch) != mf->last.epoch ||
        batch_crc(it.batch) != mf->last.crc) {
        metadata_follower__diverge(mf, "has another record there");
        return false;
    }
    mf->compared_on = controller_channel_connection(mf->opts.channel);
    if (mf->diverged && mf->opts.on_compared)
        mf->opts.on_compared(mf->opts.data, NULL);
    mf->diverged = false;
    return true;
}

// A deposed leader answers like this for a moment, and a controller that was put back in time for good.
static void note_leader_term(struct metadata_follower *mf, const struct kp_fetch_response_partition_data *p)
{
    bool stale = p->current_leader.leader_id >= 0 && p->current_leader.leader_epoch < image_epoch(mf->image);
    mf->stale_answers = stale && !mf->unconfirmed ? mf->stale_answers + 1 : 0;
    if (mf->stale_answers == STALE_ANSWERS_MAX)
        log_error(
            mf->opts.log, "metadata",
            "the controller's term is below the epoch of this broker's metadata; if it was restored from a "
            "copy, stop it and run kraft-format recover",
            "controller=%d term=%d epoch=%d", p->current_leader.leader_id, p->current_leader.leader_epoch,
            image_epoch(mf->image));
}

// ---- fetching -------------------------------------------------------------------------------------------
log_offset metadata_follower_end(const struct metadata_follower *mf)
{
    return mf->plog ? plog_end_offset(mf->plog) : image_offset(mf->image) + 1;
}

node_id metadata_follower__replica_id(const struct metadata_follower *mf)
{
    return !mf->plog && controller_channel_is_kafka(mf->opts.channel) ? -1 : mf->opts.id;
}

static int encode_fetch(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct metadata_follower *mf = FROM(r, request);
    if (!controller_channel_is_kafka(mf->opts.channel))
        mf->quorum_epoch = -1; // the quorum may just have moved to Kraft
    struct kp_fetch_request q;
    struct kp_fetch_request_fetch_topic topic;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&q);
    kp_fetch_request_fetch_topic_init(&topic);
    kp_fetch_request_fetch_partition_init(&p);
    q.cluster_id = slice_str(mf->opts.cluster_id);
    q.replica_state.replica_id = metadata_follower__replica_id(mf);
    q.max_wait_ms = FETCH_WAIT_MS;
    q.max_bytes = must_compare(mf) ? 1 : FETCH_BYTES;
    q.topics = &topic;
    q.topics_count = 1;
    topic.topic_id = UUID_METADATA_TOPIC;
    topic.partitions = &p;
    topic.partitions_count = 1;
    p.current_leader_epoch = mf->quorum_epoch;
    mf->comparing = must_compare(mf);
    leader_epoch epoch_before = mf->comparing ? mf->last.epoch_before : image_epoch(mf->image);
    p.fetch_offset = mf->comparing ? mf->last.base : metadata_follower_end(mf);
    p.last_fetched_epoch = epoch_before > 0 ? epoch_before : 0;
    if (version >= 17 && q.replica_state.replica_id >= 0)
        p.replica_directory_id = mf->opts.directory_id;
    if (version >= 18)
        p.high_watermark = metadata_follower_end(mf); // all that we have is committed
    return kp_fetch_request_encode(&q, out, version);
}

#define APPEND_BATCHES_MAX 256 // of one call to the log
#define WAIT_LOG_US 10000000

// Appends the gathered batches and replays them. False: no space or no descriptor, to be tried again.
static bool append_run(struct metadata_follower *mf, const struct slice *batches, unsigned count)
{
    struct plog_append_result result;
    struct errmsg msg = {.text = ""};
    int err = metadata_follower__claim(mf, &msg);
    if (err == 0 && mf->plog)
        err = plog_append(mf->plog, batches, count, PLOG_AS_FOLLOWER | PLOG_NO_PRODUCERS,
                          node_wall(mf->opts.node), &result, &msg);
    if (err == ERR_NOSPACE || err == ERR_BUSY) {
        if (log_limit_allow(&mf->waits, node_clock(mf->opts.node), WAIT_LOG_US, 1, NULL))
            log_error(mf->opts.log, "metadata",
                      err == ERR_BUSY ? "no file descriptor for the metadata log, waiting"
                                      : "no space for the metadata log, waiting",
                      "dir=%s", log_dir_path(mf->opts.dir));
        return false;
    }
    if (err != 0)
        node_stop(mf->opts.node, "the metadata log cannot be written: %s", msg.text);
    if (mf->plog)
        (void)plog_reserve(mf->plog, AHEAD_BYTES, NULL);
    const struct slice *last = &batches[count - 1];
    struct slice run = slice_of(batches[0].data, (size_t)(last->data + last->len - batches[0].data));
    metadata_follower__replay(mf, run);
    if (mf->opts.on_clock)
        mf->opts.on_clock(mf->opts.data, batch_max_timestamp(last->data));
    return true;
}

// Checks the batches and appends those that go on where we are. False: nothing of use was there.
static bool append(struct metadata_follower *mf, struct slice bytes)
{
    struct slice batches[APPEND_BATCHES_MAX];
    unsigned count = 0;
    bool any = false, told = false;
    log_offset next = metadata_follower_end(mf);
    for (struct batch_iter it = batch_iter_of(bytes); batch_iter_next(&it);) {
        struct errmsg msg = {.text = ""};
        if (batch_base_offset(it.batch) < next)
            continue; // the batch that holds the fetch offset begins before it: we have it
        if (batch_check_crc(it.batch, &msg) != 0 || batch_base_offset(it.batch) > next) {
            log_warn(mf->opts.log, "metadata", "discarded a fetched metadata batch",
                     "expected=%lld got=%lld reason=%s", (long long)next,
                     (long long)batch_base_offset(it.batch),
                     msg.text[0] ? msg.text : "does not start at the log end offset");
            told = true;
            break;
        }
        next = batch_next_offset(it.batch);
        batches[count++] = slice_of(it.batch, it.size);
        if (count == APPEND_BATCHES_MAX) {
            if (!append_run(mf, batches, count))
                return any;
            any = true;
            count = 0;
        }
    }
    if (count > 0 && append_run(mf, batches, count))
        any = true;
    // An answer holds at least one whole batch: bytes that are none would be asked for again and again
    // unseen.
    if (bytes.len > 0 && !told && !any && count == 0)
        log_warn(mf->opts.log, "metadata", "discarded a fetch response without a usable batch",
                 "expected=%lld bytes=%zu", (long long)next, bytes.len);
    return any;
}

static struct slice committed_part(struct slice bytes, log_offset high_watermark)
{
    for (struct batch_iter it = batch_iter_of(bytes); batch_iter_next(&it);)
        if (batch_base_offset(it.batch) >= high_watermark)
            return slice_of(bytes.data, (size_t)(it.batch - bytes.data));
    return bytes;
}

// True: the refusal came from a controller of Kafka and brought a new epoch to ask in.
static bool learn_quorum_leader(struct metadata_follower *mf,
                                const struct kp_fetch_response_partition_data *p)
{
    if (mf->quorum_epoch < 0 && p->error_code != KE_INVALID_REQUEST)
        return false;
    leader_epoch epoch = p->current_leader.leader_epoch;
    if (p->current_leader.leader_id < 0 || epoch < image_epoch(mf->image))
        return false; // a voter without a majority may be in any epoch
    controller_channel_follow(mf->opts.channel, p->current_leader.leader_id);
    if (epoch < 0 || epoch == mf->quorum_epoch)
        return false;
    mf->quorum_epoch = epoch;
    return true;
}

static void log_refusal(const struct metadata_follower *mf, int16_t error)
{
    log_warn(
        mf->opts.log, "metadata", "fetch was refused", "error=%s%s", kafka_error_name(error),
        error == KE_CLUSTER_AUTHORIZATION_FAILED
            ? " next=\"put this node's principal in super.users, or grant it ClusterAction on the cluster\""
            : "");
}

static bool take_partition(struct metadata_follower *mf, const struct kp_fetch_response_partition_data *p)
{
    note_leader_term(mf, p);
    if (mf->comparing)
        return compare_last_batch(mf, p);
    if (!mf->diverged) // whatever this connection brings is of the controller's own log
        mf->compared_on = controller_channel_connection(mf->opts.channel);
    if (p->error_code != KE_NONE && learn_quorum_leader(mf, p))
        return true;
    if (p->error_code != KE_NONE) {
        log_refusal(mf, p->error_code);
        return false;
    }
    if (p->snapshot_id.end_offset > metadata_follower_end(mf)) {
        metadata_follower__fetch_snapshot(mf, p->snapshot_id.end_offset, p->snapshot_id.epoch);
        return true;
    }
    if (mf->unconfirmed && lacks_our_end(mf, p)) {
        drop_uncommitted(mf);
        return true;
    }
    log_offset theirs = p->snapshot_id.end_offset; // of an epoch older than all that they have
    if (theirs < 0)
        theirs = p->diverging_epoch.end_offset;
    if (theirs >= 0) {
        metadata_follower__diverge(mf, "has no such record");
        return false;
    }
    if (mf->diverged) // there was no batch to compare, and epochs can agree by chance
        return false;
    if (p->records.bytes.data == NULL || p->records.bytes.len == 0)
        return true;
    struct slice records =
        mf->quorum_epoch < 0 ? p->records.bytes : committed_part(p->records.bytes, p->high_watermark);
    if (records.len > 0)
        mf->commit_polls = 0;
    else if (mf->commit_polls == 0)
        mf->commit_polls = 1;
    if (!append(mf, records))
        return false;
    metadata_follower__confirm(mf);
    metadata_follower__publish(mf);
    metadata_follower__maybe_snapshot(mf);
    return true;
}

// This controller does not lead, or the majority has left it behind.
static bool is_deposed(const struct metadata_follower *mf, const struct kp_fetch_response_partition_data *p)
{
    if (!controller_channel_is_kafka(mf->opts.channel) || p->error_code == KE_NONE)
        return false;
    return p->error_code == KE_NOT_LEADER_OR_FOLLOWER || p->current_leader.leader_id < 0 ||
           p->current_leader.leader_epoch < image_epoch(mf->image);
}

static uint32_t next_pause_ms(struct metadata_follower *mf)
{
    if (mf->diverged)
        return FOLLOWER_DIVERGED_RETRY_MS;
    return mf->commit_polls > 0 ? follower_backoff_ms(mf->commit_polls++, RETRY_MS) : RETRY_MS;
}

static enum channel_verdict fetch_answer(struct channel_request *r, int err, const void *response,
                                         struct slice body)
{
    struct metadata_follower *mf = FROM(r, request);
    mf->in_flight = false;
    if (mf->stopping || err == ERR_CANCELED)
        return CHANNEL_DONE;
    bool good = false, deposed = false;
    const struct kp_fetch_response *a = response;
    if (err == 0) {
        if (!a)
            log_warn(mf->opts.log, "metadata", "the fetch response is malformed", "bytes=%zu", body.len);
        else if (a->error_code == KE_INCONSISTENT_CLUSTER_ID)
            node_stop(mf->opts.node, "the controllers belong to another cluster than %s (cluster id %s)",
                      mf->path, mf->opts.cluster_id);
        else if (a->error_code != KE_NONE)
            log_refusal(mf, a->error_code);
        else if (a->responses_count == 1 && a->responses[0].partitions_count == 1) {
            deposed = is_deposed(mf, &a->responses[0].partitions[0]);
            good = !deposed && take_partition(mf, &a->responses[0].partitions[0]);
        }
    } else if (err == ERR_UNSUPPORTED) {
        log_warn(mf->opts.log, "metadata", "the controller is too old; Kraft needs Apache Kafka 3.7 or later",
                 "fetch_version=%d", METADATA_FETCH_VERSION_MIN);
    }
    if (deposed) {
        mf->in_flight = true;
        return CHANNEL_ELSEWHERE;
    }
    if (good)
        metadata_follower__fetch(mf);
    else
        node_timer_start(mf->opts.loop, &mf->timer, next_pause_ms(mf));
    return CHANNEL_DONE;
}

void metadata_follower__fetch(struct metadata_follower *mf)
{
    if (mf->in_flight || mf->stopping || mf->snapshot.active)
        return;
    memset(&mf->request, 0, sizeof mf->request);
    mf->request.api = KP_API_FETCH;
    mf->request.version_min = METADATA_FETCH_VERSION_MIN;
    mf->request.version_max = METADATA_FETCH_VERSION_MAX;
    mf->request.timeout_ms = FETCH_TIMEOUT_MS;
    mf->request.encode = encode_fetch;
    mf->request.answer = fetch_answer;
    mf->in_flight = true;
    controller_channel_send(mf->opts.channel, &mf->request);
}

static void timer_cb(struct node_timer *t)
{
    metadata_follower__fetch(FROM(t, timer));
}

// ---- life -----------------------------------------------------------------------------------------------
static int open_log(struct metadata_follower *mf, struct errmsg *msg)
{
    struct log_config defaults;
    log_config_defaults(&defaults);
    defaults.segment_bytes = mf->opts.segment_bytes;
    defaults.retention_bytes = defaults.retention_ms = -1; // goes by snapshots
    defaults.cleanup_delete = false;
    struct log_config *config = log_config_new(&defaults);
    struct plog_recovery report = {.scanned = false};
    struct plog_open_args args = {.topic = "__cluster_metadata",
                                  .topic_id = UUID_METADATA_TOPIC,
                                  .config = config,
                                  .existing = mf->opts.existing,
                                  .clean = mf->opts.clean,
                                  .intact_below = -1,
                                  .report = &report};
    int err = plog_open(mf->opts.dir, &args, &mf->plog, msg);
    log_config_unref(config);
    if (err == 0 && report.cut)
        log_warn(mf->opts.log, "metadata", "truncated the torn tail of the metadata log",
                 "end_offset=%lld kept_as=%s", (long long)report.end_offset, report.kept_as);
    return err;
}

static int load(struct metadata_follower *mf, struct errmsg *msg)
{
    int err = open_log(mf, msg);
    if (err == 0)
        err = metadata_follower__load_snapshot(mf, msg);
    if (err == 0)
        err = replay_log(mf, msg);
    return err;
}

// Keeps the log as a stray one under this name, and opens an empty one.
static int begin_anew(struct metadata_follower *mf, const char *name, struct errmsg *msg)
{
    struct quorum_state state;
    bool has_vote = quorum_state_read(mf->opts.fs, mf->path, &state, NULL, NULL) == 0 && !state.kafkas;
    int err = plog_set_stray(mf->plog, name, msg);
    mf->plog = NULL;
    image_unref(mf->image);
    mf->image = image_empty();
    voter_set_unref(mf->voters);
    mf->voters = NULL;
    mf->opts.existing = mf->opts.clean = mf->unconfirmed = mf->last.known = false;
    err = err ? err : load(mf, msg);
    // Without its directory, a broker from ZooKeeper days would look as if it had never been migrated.
    err = err ? err : plog_materialize(mf->plog, node_wall(mf->opts.node), msg);
    return err || !has_vote ? err : broker_copy_keep_vote(mf->opts.fs, mf->path, state, msg);
}

// What is here is a copy of what the controllers have: a damaged one is kept, and fetched anew.
static int drop_damaged(struct metadata_follower *mf, struct errmsg *msg)
{
    char name[STRAY_NAME_BYTES];
    make_stray_name(mf, name);
    log_error(mf->opts.log, "metadata", "the metadata log is damaged, fetching all of it again",
              "dir=%s kept_as=__cluster_metadata-0.%s-stray reason=%s", log_dir_path(mf->opts.dir), name,
              msg->text);
    return begin_anew(mf, name, msg);
}

static struct metadata_follower *create(const struct metadata_follower_opts *opts, const char *dir,
                                        struct image *owned)
{
    MUST(node_loop_is_current(opts->loop));
    struct metadata_follower *mf = mem_zalloc(sizeof *mf);
    mf->opts = *opts;
    mf->quorum_epoch = -1;
    mf->image = owned;
    mf->timer.fire = timer_cb;
    mf->path = path_join(dir, "__cluster_metadata-0");
    return mf;
}

struct metadata_follower *metadata_follower_start_in_memory(const struct metadata_follower_opts *opts,
                                                            const char *dir, const struct image *from)
{
    struct metadata_follower *mf = create(opts, dir, from ? image_ref(from) : image_empty());
    metadata_follower__fetch(mf);
    return mf;
}

int metadata_follower_start(const struct metadata_follower_opts *opts, struct metadata_follower **out,
                            struct errmsg *msg)
{
    struct metadata_follower *mf = create(opts, log_dir_path(opts->dir), image_empty());
    vfs_make_private(opts->fs, mf->path); // an older release left it open to all
    bool is_controllers = broker_copy_is_unclaimed(opts->fs, mf->path);
    mf->unconfirmed = is_controllers || is_kafkas(mf);
    mf->opts.clean &= !is_controllers;
    int err = is_controllers ? broker_copy_forget_epochs(opts->fs, mf->path, msg) : 0;
    if (err == 0)
        err = load(mf, msg);
    if (err == ERR_CORRUPT && mf->plog)
        err = drop_damaged(mf, msg);
    if (err != 0) {
        if (mf->plog)
            plog_drop(mf->plog);
        voter_set_unref(mf->voters);
        image_unref(mf->image);
        mem_free(mf->path);
        mem_free(mf);
        return err;
    }
    if (image_offset(mf->image) >= 0)
        log_info(opts->log, "metadata", "replayed the metadata log from disk", "end_offset=%lld",
                 (long long)image_offset(mf->image) + 1);
    metadata_follower__publish(mf);
    metadata_follower__fetch(mf);
    *out = mf;
    return 0;
}

int metadata_follower_stop(struct metadata_follower *mf, struct errmsg *msg)
{
    mf->stopping = true;
    if (mf->in_flight)
        controller_channel_cancel(mf->opts.channel, &mf->request);
    node_timer_stop(mf->opts.loop, &mf->timer);
    metadata_follower__drop_fetched(mf);
    int err = mf->plog ? plog_close(mf->plog, msg) : 0;
    image_unref(mf->image);
    mf->image = NULL;
    voter_set_unref(mf->voters);
    mf->voters = NULL;
    if (mf->writing) // its `done` frees
        return err;
    mem_free(mf->path);
    mem_free(mf);
    return err;
}
