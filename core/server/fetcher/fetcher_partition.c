// SPDX-License-Identifier: Apache-2.0
// Moves a fetcher's partitions between their states; fetcher.h has the diagram.
#include "core/base/broker_list.h"
#include "core/base/disk_room.h"
#include "core/controller/undo/kept_topic.h"
#include "core/metadata/topic_name.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/fetcher/fetcher.h"

#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/image.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/server/broker/data_plane.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/dir/log_dir.h"

#define IDLE_LOG_BYTES (16 << 10) // a usual batch
#define REJECT_PAUSE_MS 5000      // asking a faulty leader again is unlikely to help soon
#define COPY_PAUSE_MS 10          // until the disk tasks have written some of their records
#define HUNG_PAUSE_MS 500         // the watchdog looks at a hung directory no more often
#define QUIET_FAILURES 8          // about 250 ms for a new leader to learn of its election
#define MOVE_WAITS "the move waits for room on the disk"

static void end_waits(struct followed *e)
{
    node_timer_stop(e->fetcher->loop, &e->timer);
    if (e->task)
        followed__abandon_task(e);
}

// A replica that has reached the high watermark is about to join the ISR, and producers wait for it.
static bool is_throttled(const struct followed *e)
{
    return e->at.throttled && e->behind;
}

// Kafka cannot be asked to end a long poll, so a partition would fall behind again while it crosses.
static enum fetcher_kind kind_of(const struct followed *e)
{
    if (e->fetcher->stock_leader)
        return FETCHER_PLAIN;
    if (!e->at.in_isr && (e->behind || e->is_stale))
        return FETCHER_CATCH_UP;
    if (node_now(e->fetcher->loop) < e->bulk_until)
        return FETCHER_BULK;
    enum fetcher_kind usual = e->at.synced ? FETCHER_SYNCED : FETCHER_PLAIN;
    // A large response can take seconds on a narrow link. A partition that crossed meanwhile would wait for
    // all of it, and its writes too, so it stays with the small responses of the catch-up.
    bool stays = e->fetcher->kind == FETCHER_CATCH_UP && fetcher__is_overdue(&e->fetcher->set[usual]);
    return stays ? FETCHER_CATCH_UP : usual;
}

static bool catches_up(const struct followed *e)
{
    return e->fetcher->kind == FETCHER_CATCH_UP;
}

static bool is_misplaced(const struct followed *e)
{
    return kind_of(e) != e->fetcher->kind;
}

static void mark_changed(struct followed *e)
{
    if (!list_is_linked(&e->change_link))
        list_add_tail(&e->fetcher->changed, &e->change_link);
}

// Also from FETCHING to FETCHING, when the position has moved. Only a partition that has appended what it was
// sent, and stays in the session, can use the responses that are on their way.
static void enter(struct followed *e, enum followed_state state)
{
    struct fetcher *f = e->fetcher;
    end_waits(e);
    e->state = (uint8_t)state;
    e->asked = false;
    list_remove(&e->link);
    list_add_tail(&f->in_state[state], &e->link);
    if (!followed__is_fetched(e) || !follower_cursor_is_at(&e->cursor, e->at.log_end))
        follower_cursor_reset(&e->cursor, f->serial + 1);
    if (state == FOLLOWED_FETCHING)
        e->synced = (struct epoch_end){e->at.last_epoch, e->at.log_end};
    if (state != FOLLOWED_SYNCING)
        mark_changed(e);
    if (state == FOLLOWED_FETCHING || state == FOLLOWED_ASKING_START || state == FOLLOWED_CROSSING)
        f->pending.outdated = true;
    list_remove(&e->throttle_link);
    if (followed__is_fetched(e) && is_throttled(e))
        list_add_tail(&f->throttled, &e->throttle_link);
    if (state == FOLLOWED_FETCHING)
        followed__note_need(e);
}

static void warn(struct followed *e, const char *reason)
{
    struct fetcher *f = e->fetcher;
    const struct image_topic *topic = image_topic(f->home->image, e->key.topic_id);
    if (topic && fetcher__may_log(f))
        log_warn(f->broker->log, "replica", "cannot replicate the partition, retrying",
                 "log=" SLICE_FMT "-%d leader=%d epoch=%d offset=%lld reason=%s",
                 SLICE_ARG(topic_name(topic)), e->key.index, f->leader, e->at.epoch, (long long)e->at.log_end,
                 reason);
}

static void delay(struct followed *e, uint32_t ms)
{
    enter(e, FOLLOWED_DELAYED);
    node_timer_start(e->fetcher->loop, &e->timer, ms);
}

// A first failure is not logged: it is ordinary while a topic is being deleted. On a full disk it is followed
// by a fetch at once, which tells the leader not to wait for this replica.
static void retry(struct followed *e, const char *reason, bool disk_full)
{
    e->disk_full = e->accepted && disk_full;
    uint32_t backoff_ms = (uint32_t)e->fetcher->broker->config->replica_fetch_backoff_ms;
    if (e->failures < UINT8_MAX)
        e->failures++;
    if (e->failures > (e->accepted ? 1 : QUIET_FAILURES))
        warn(e, reason);
    if (e->disk_full && e->failures == 1)
        delay(e, 0);
    else
        delay(e, e->accepted ? backoff_ms : follower_backoff_ms(e->failures, backoff_ms));
}

void followed__retry(struct followed *e, const char *reason)
{
    struct log_dir *dir = atomic_load(&e->partition->dir);
    retry(e, reason, dir != NULL && log_dir_is_full(dir));
}

static void resync_from_tier(struct followed *e)
{
    enter(e, FOLLOWED_ON_DISK);
    followed__start_tier_resync(e);
}

static void flush_on_disk(struct followed *e)
{
    enter(e, FOLLOWED_ON_DISK);
    followed__want_flush(e);
}

static void keep_syncing(struct followed *e)
{
    if (e->state != FOLLOWED_SYNCING)
        enter(e, FOLLOWED_SYNCING);
    if (synced_follower_report(&e->synced, &e->at))
        mark_changed(e);
    followed__want_flush(e);
}

static bool needs_tier_resync(const struct followed *e)
{
    return e->at.restart == REMOTE_RESTART_REQUIRED ||
           (e->at.restart == REMOTE_RESTART_PREFERRED && node_now(e->fetcher->loop) >= e->tier_resync_after);
}

// core/replica_rules/synced_writes.h has the three ways in which a partition goes on while a sync is due.
static void proceed(struct followed *e, enum follow_result result, const struct errmsg *why)
{
    if (result == FOLLOW_UNFLUSHED && catches_up(e) && synced_report_is_harmless(&e->at, e->leader_mark))
        result = FOLLOW_READY;
    bool syncs = result == FOLLOW_UNFLUSHED && follower_cursor_is_at(&e->cursor, e->at.log_end);
    bool is_ready = result == FOLLOW_READY || syncs;
    if (is_ready && e->at.start_unchecked) {
        enter(e, FOLLOWED_ASKING_START); // a fetch could make it join the ISR
    } else if (is_ready && followed__avoids_hung_dir(e)) {
        delay(e, HUNG_PAUSE_MS);
    } else if (is_ready && needs_tier_resync(e)) {
        resync_from_tier(e);
    } else if (is_ready && is_misplaced(e)) {
        enter(e, FOLLOWED_CROSSING);
    } else if (is_ready && write_behind_congestion(e->partition, catches_up(e)) > 0) {
        delay(e, WRITE_BEHIND_RETRY_MS);
    } else if (is_ready) {
        if (e->at.log_start > e->saved_start) // the fetch that reports it acknowledges DeleteRecords
            followed__save_start(e);
        else
            e->saved_start = e->at.log_start;
        if (!syncs)
            enter(e, FOLLOWED_FETCHING);
        else
            keep_syncing(e);
    } else if (result == FOLLOW_UNFLUSHED) {
        flush_on_disk(e);
    } else if (result == FOLLOW_FAILED) {
        followed__retry(e, why->text);
    } else {
        enter(e, FOLLOWED_STOPPED);
    }
}

static void go_on(struct followed *e)
{
    struct errmsg why = {""};
    proceed(e, partition_follow_position(e->partition, &e->at, &why), &why);
}

void followed__resume(struct followed *e)
{
    follower_cursor_reset(&e->cursor, e->fetcher->serial + 1);
    go_on(e);
}

void followed__synced(struct followed *e)
{
    go_on(e);
}

void fetcher__end_syncing(struct fetcher *f)
{
    while (fetcher__has(f, FOLLOWED_SYNCING))
        followed__resume(LIST_ENTRY(list_first(&f->in_state[FOLLOWED_SYNCING]), struct followed, link));
}

// A response that is too large for the link never arrives, so no partition learns that it is behind, and the
// next response would be larger still. Those that have left the ISR meanwhile go on to catch up.
void fetcher__mark_behind(struct fetcher *f)
{
    struct list fetching;
    list_init(&fetching);
    list_splice_tail(&fetching, &f->in_state[FOLLOWED_FETCHING]);
    list_splice_tail(&fetching, &f->in_state[FOLLOWED_SYNCING]);
    while (!list_is_empty(&fetching)) {
        struct followed *e = LIST_ENTRY(list_first(&fetching), struct followed, link);
        e->behind = true;
        followed__resume(e);
    }
}

// While responses queue for seconds, a partition that none of them names can fall far behind unseen. One
// response would then bring all of that, and hold up the others for as long as the link needs for it.
void fetcher__mark_stale(struct fetcher *f)
{
    LIST_FOR_EACH(node, &f->in_state[FOLLOWED_FETCHING])
    {
        struct followed *e = LIST_ENTRY(node, struct followed, link);
        e->is_stale |= !e->at.in_isr;
    }
    fetcher__find_misplaced(f);
}

// The response in flight stays valid: the leader would not repeat the high watermark that it carries.
void followed__report_start(struct followed *e)
{
    mark_changed(e);
    e->fetcher->pending.outdated = true;
    if (e->at.log_start > e->saved_start)
        followed__save_start(e);
}

static void delay_cb(struct node_timer *t)
{
    struct followed *e = LIST_ENTRY(t, struct followed, timer);
    followed__resume(e);
    fetcher_advance(e->fetcher);
}

static void throttle_cb(struct node_timer *t)
{
    struct fetcher *f = LIST_ENTRY(t, struct fetcher, throttle_timer);
    LIST_FOR_EACH_SAFE(node, &f->in_state[FOLLOWED_THROTTLED])
    {
        followed__resume(LIST_ENTRY(node, struct followed, link));
    }
    fetcher_advance(f);
}

// Deals one throttle's grant out to its partitions. Returns how long they must wait instead; 0 not.
static int32_t apply_throttle(struct fetcher *f, enum throttle_kind kind)
{
    int32_t count = 0;
    LIST_FOR_EACH(node, &f->throttled)
    {
        count += LIST_ENTRY(node, struct followed, throttle_link)->at.throttle == kind;
    }
    if (count == 0)
        return 0;
    struct throttle_grant grant = throttle_ask(&f->broker->env.throttles[kind], node_now(f->loop));
    LIST_FOR_EACH_SAFE(node, &f->throttled)
    {
        struct followed *e = LIST_ENTRY(node, struct followed, throttle_link);
        if (e->at.throttle != kind)
            continue;
        e->granted_bytes = grant.bytes > count ? grant.bytes / count : 1;
        if (grant.wait_ms > 0)
            enter(e, FOLLOWED_THROTTLED);
    }
    return grant.wait_ms;
}

void fetcher__apply_throttle(struct fetcher *f)
{
    int32_t ms = apply_throttle(f, THROTTLE_FOLLOWER), plan_ms = apply_throttle(f, THROTTLE_PLAN_FOLLOWER);
    ms = ms == 0 || (plan_ms > 0 && plan_ms < ms) ? plan_ms : ms;
    f->throttle_timer.fire = throttle_cb;
    if (ms > 0)
        node_timer_start(f->loop, &f->throttle_timer, (uint64_t)ms);
}

int32_t followed__bytes_max(const struct followed *e)
{
    const struct fetcher *f = e->fetcher;
    int32_t allowed =
        catches_up(e) ? f->catch_up.partition_bytes_max : f->broker->config->replica_fetch_max_bytes;
    // The first records for an idle log only start its load, and are fetched again (fetcher_disk.c).
    if (catches_up(e) && e->at.is_idle && allowed > IDLE_LOG_BYTES)
        allowed = IDLE_LOG_BYTES;
    return list_is_linked(&e->throttle_link) && e->granted_bytes < allowed ? e->granted_bytes : allowed;
}

void followed__hold(struct followed *e, bool held)
{
    if (e->held != held)
        mark_changed(e);
    e->held = held;
}

static void change_log(struct followed *e, const struct follower_action *a, struct errmsg *why)
{
    struct wake_list wl = {.count = 0};
    struct follower_position before = e->at;
    enum follow_result result =
        partition_follow(e->partition, &e->at, a, data_plane_wall(e->fetcher->home->data), &wl, why);
    wake_list_send(&wl);
    if (!catches_up(e) && a->records.len > 0)
        e->fetcher->home->data->awaited_at = node_now(e->fetcher->loop);
    if (list_is_linked(&e->throttle_link))
        throttle_charge(&e->fetcher->broker->env.throttles[before.throttle], (int64_t)a->records.len);
    e->leader_mark = a->step == FOLLOWER_APPEND ? a->high_watermark : 0;
    e->behind = a->step != FOLLOWER_APPEND || e->at.log_end < a->high_watermark;
    e->is_stale = !catches_up(e) && a->records.len > 0 && fetcher__response_is_stale(e->fetcher);
    if (result == FOLLOW_READY || result == FOLLOW_UNFLUSHED)
        e->failures = 0;
    if (result == FOLLOW_WOULD_BLOCK && !followed__can_copy(e, a)) {
        delay(e, COPY_PAUSE_MS);
    } else if (result == FOLLOW_WOULD_BLOCK) {
        enter(e, FOLLOWED_ON_DISK);
        followed__start_blocking(e, a);
    } else if (result != FOLLOW_READY || e->at.log_end != before.log_end ||
               e->at.log_start != before.log_start || e->at.diverged || needs_tier_resync(e) ||
               is_misplaced(e) || is_throttled(e) != list_is_linked(&e->throttle_link)) {
        proceed(e, result, why);
    }
}

// A mirror's copy leaves part of each disk to the other topics, and so does the restore of a backup.
static bool is_copy_without_room(const struct followed *e, size_t bytes)
{
    const struct image *image = e->fetcher->home->image;
    struct mirrored_topic origin;
    bool may_be_copy = mirror_count(image) > 0 || e->at.is_from_backup; // saves the others a lookup
    if (bytes == 0 || !may_be_copy || !mirrored_topic_of(image, e->key.topic_id, &origin) || origin.promoted)
        return false;
    struct log_dir *dir = atomic_load(&e->partition->dir);
    uint64_t free_bytes, total;
    bool lacks = dir != NULL && !log_dir_is_offline(dir) && log_dir_room(dir, &free_bytes, &total) == 0 &&
                 free_bytes < bytes + (uint64_t)disk_left_by_copies(total, true);
    if (lacks)
        replica_dir_of(e->partition->env, dir)->copy_lacks_room = true;
    if (lacks && backup_restore_is_source(&origin))
        copy_room_note_restore(e->partition->env, replica_dir_of(e->partition->env, dir));
    return lacks;
}

// An internal topic gets its further replicas regardless.
static bool is_added_by_move(const struct followed *e, const struct image *image,
                             const struct image_partition *p)
{
    return broker_list_has(PARTITION_LIST(p, adding), e->fetcher->broker->settings.id) &&
           (p->removing_count > 0 ||
            !topic_name_is_internal(topic_name(image_topic(image, e->key.topic_id))));
}

static bool are_undone(const struct followed *e, const struct image *image, struct slice records)
{
    struct topic_origin origin;
    return records.len >= BATCH_HEADER_BYTES && batch_leader_epoch(records.data) < e->at.epoch &&
           topic_origin_find(image, e->key.topic_id, &origin) &&
           batch_leader_epoch(records.data) < origin.epoch;
}

// The new replica of a move or an undo, which nobody waits for yet.
static bool is_move_without_room(const struct followed *e, struct slice records)
{
    const struct image *image = e->fetcher->home->image;
    bool is_undo = are_undone(e, image, records);
    if (records.len == 0 || (!is_undo && image_reassigning_count(image) == 0))
        return false;
    const struct image_partition *p = image_partition(image, e->key.topic_id, e->key.index);
    return p && !partition_in_isr(p, e->fetcher->broker->settings.id) &&
           (is_undo || is_added_by_move(e, image, p)) &&
           !copy_room_admits(e->partition->env, atomic_load(&e->partition->dir), records.len);
}

// The leader's log start is still taken over, since it may make room.
static void refuse_records(struct followed *e, const struct follower_action *a, const char *reason,
                           struct errmsg *why)
{
    struct follower_action offsets = *a;
    uint8_t failures = e->failures;
    offsets.records.len = 0;
    change_log(e, &offsets, why);
    e->failures = failures;
    if (followed__is_fetched(e))
        retry(e, reason, true);
}

void followed__act(struct followed *e, const struct follower_action *a, struct errmsg *why)
{
    // The fetch may have been sent before the directory hung. The next one brings the same response again.
    if ((a->step != FOLLOWER_APPEND || a->records.len > 0) && followed__avoids_hung_dir(e)) {
        delay(e, HUNG_PAUSE_MS);
        return;
    }
    switch (a->step) {
    case FOLLOWER_APPEND:
        if (is_copy_without_room(e, a->records.len))
            refuse_records(e, a, "the disk is nearly full, and a mirror or a restore fills the partition",
                           why);
        else if (is_move_without_room(e, a->records))
            refuse_records(e, a, MOVE_WAITS, why);
        else
            change_log(e, a, why);
        break;
    case FOLLOWER_RESTART:
    case FOLLOWER_TRUNCATE: // may bring the batch that begins below the log start
        if (is_move_without_room(e, a->records))
            retry(e, MOVE_WAITS, true);
        else
            change_log(e, a, why);
        break;
    case FOLLOWER_ASK_END:
        enter(e, FOLLOWED_ASKING_END);
        break;
    case FOLLOWER_ASK_START:
        enter(e, FOLLOWED_ASKING_START);
        break;
    case FOLLOWER_ASK_UNEXPIRED:
        e->at.leader_start = a->offset;
        enter(e, FOLLOWED_ASKING_UNEXPIRED);
        break;
    case FOLLOWER_ACCEPT_START:
        partition_follow_accept_start(e->partition);
        followed__resume(e);
        break;
    case FOLLOWER_FULL_RESYNC:
        partition_request_full_resync(e->partition, e->at.epoch, a);
        followed__retry(e, FOLLOW_AWAITS_RESYNC);
        break;
    case FOLLOWER_TIER_RESYNC:
        resync_from_tier(e);
        break;
    case FOLLOWER_RETRY:
        followed__retry(e, why->text);
        break;
    case FOLLOWER_REJECT:
        warn(e, why->text);
        delay(e, REJECT_PAUSE_MS);
        break;
    case FOLLOWER_STOP:
        enter(e, FOLLOWED_STOPPED);
        break;
    }
}

struct followed *fetcher__find(struct fetcher *f, struct uuid topic_id, partition_id index)
{
    struct partition_key key = {topic_id, index};
    return hmap_get(&f->partitions, partition_key_bytes(&key));
}

// An idle partition would not notice that its directory failed or that a load has cut its log, and its
// fetches would keep it in the ISR.
static void check_health(struct followed *e)
{
    struct errmsg why = {""};
    struct follower_position at = e->at;
    if (e->state != FOLLOWED_FETCHING)
        return;
    if (partition_follow_position(e->partition, &at, &why) == FOLLOW_FAILED)
        followed__retry(e, why.text);
    else if (at.log_end != e->at.log_end || (at.in_isr && catches_up(e)))
        followed__resume(e);
    else
        e->at.need = at.need;
    followed__note_need(e);
}

static struct followed *find_or_add(struct fetcher *f, const struct partition *p)
{
    struct followed *e = fetcher__find(f, p->topic_id, p->index);
    if (!e) {
        e = mem_alloc(sizeof *e);
        *e = (struct followed){.key = {p->topic_id, p->index},
                               .fetcher = f,
                               .cursor.sent_end = -1,
                               .saved_start = INT64_MAX,
                               .timer.fire = delay_cb};
        (void)hmap_put(&f->partitions, partition_key_bytes(&e->key), e);
    }
    return e;
}

struct fetcher *fetcher_of_set(struct fetcher *f, const struct partition_key *key)
{
    for (unsigned kind = 1; kind < FETCHER_KINDS; kind++) {
        const struct followed *e = fetcher__find(&f[kind], key->topic_id, key->index);
        if (e && e->state != FOLLOWED_REMOVED)
            return &f[kind];
    }
    return f;
}

static struct followed_luggage leave(struct followed *e)
{
    struct followed_luggage luggage = {.partition = partition_ref(e->partition),
                                       .at = e->at,
                                       .source = e->source,
                                       .saved_start = e->saved_start,
                                       .tier_resync_after = e->tier_resync_after,
                                       .bulk_until = e->bulk_until,
                                       .failures = e->failures,
                                       .behind = e->behind,
                                       .is_stale = e->is_stale,
                                       .accepted = e->accepted,
                                       .disk_full = e->disk_full};
    struct partition_key key = e->key;
    fetcher_unfollow(e->fetcher, &key);
    return luggage;
}

struct followed_luggage followed_leave(struct followed *e)
{
    MUST(e->fetcher->pending.count == 0);
    return leave(e);
}

void fetcher_take_over(struct fetcher *f, const struct followed_luggage *luggage)
{
    struct followed *e = find_or_add(f, luggage->partition);
    MUST(e->partition == NULL);
    f->count++;
    e->partition = luggage->partition;
    e->at = luggage->at;
    e->source = luggage->source;
    e->saved_start = luggage->saved_start;
    e->tier_resync_after = luggage->tier_resync_after;
    e->bulk_until = luggage->bulk_until;
    e->failures = luggage->failures;
    e->behind = luggage->behind;
    e->is_stale = luggage->is_stale;
    e->accepted = luggage->accepted;
    e->disk_full = luggage->disk_full;
    followed__resume(e);
}

void fetcher__find_misplaced(struct fetcher *f)
{
    LIST_FOR_EACH_SAFE(node, &f->in_state[FOLLOWED_FETCHING])
    {
        struct followed *e = LIST_ENTRY(node, struct followed, link);
        if (is_misplaced(e))
            enter(e, FOLLOWED_CROSSING);
    }
}

void fetcher__cross(struct fetcher *f)
{
    while (fetcher__has(f, FOLLOWED_CROSSING)) {
        struct followed *from =
            LIST_ENTRY(list_first(&f->in_state[FOLLOWED_CROSSING]), struct followed, link);
        if (!is_misplaced(from)) { // its time as bulk has ended, or the leader's release has changed
            followed__resume(from);
            continue;
        }
        struct fetcher *to = &f->set[kind_of(from)];
        struct followed_luggage luggage = followed_leave(from);
        fetcher_take_over(to, &luggage);
    }
}

void fetcher_follow(struct fetcher *f, struct partition *p, leader_epoch epoch)
{
    bool is_new = fetcher__find(f, p->topic_id, p->index) == NULL;
    struct followed *e = find_or_add(f, p);
    if (e->partition == p && e->at.epoch == epoch) {
        check_health(e);
        return;
    }
    f->count += e->partition == NULL;
    if (e->partition != p)
        followed__abandon_saving(e);
    partition_unref(e->partition);
    e->partition = partition_ref(p);
    e->at.epoch = epoch;
    e->leader_mark = 0;
    e->failures = 0;
    e->accepted = false;
    e->behind = true;
    followed__resume(e);
    f->failures = 0; // a broker that was just elected is probably reachable
    node_timer_stop(f->loop, &f->backoff);
    // On a narrow link a response can take seconds, while a partition that has just changed its leader may
    // refuse writes until this replica is in sync. No fetch in flight names a new one, so it need not wait.
    if (is_new && e->state == FOLLOWED_CROSSING) {
        struct fetcher *to = &f->set[kind_of(e)];
        struct followed_luggage luggage = leave(e);
        fetcher_take_over(to, &luggage);
    }
}

void fetcher_unfollow(struct fetcher *f, const struct partition_key *key)
{
    struct followed *e = fetcher__find(f, key->topic_id, key->index);
    if (!e || e->state == FOLLOWED_REMOVED)
        return;
    enter(e, FOLLOWED_REMOVED);
    followed__abandon_saving(e);
    partition_unref(e->partition);
    e->partition = NULL;
    f->count--;
    if (!e->in_session)
        followed__free(e);
}

void followed__free(struct followed *e)
{
    end_waits(e);
    followed__abandon_saving(e);
    list_remove(&e->link);
    list_remove(&e->change_link);
    list_remove(&e->throttle_link);
    (void)hmap_remove(&e->fetcher->partitions, partition_key_bytes(&e->key));
    partition_unref(e->partition);
    mem_free(e);
}
