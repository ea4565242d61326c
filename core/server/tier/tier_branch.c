// SPDX-License-Identifier: Apache-2.0
// Keeps each branch to one history of the metadata, although copies of a cluster share all their ids.
//
// A leader begins by committing the head again (the claim) and putting its head copy. It lists the head
// copies after that, and before every commit and deletion. Another head copy at or above its own sequence is
// another history's. It then moves to a new branch and leaves a note, which makes the other move too. From
// then on both only borrow the old objects, and neither deletes them. A deposed leader sees the same as a
// copy would, but the controller refuses its move.
#include "core/server/tier/tier_priv.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/config/cleanup_pause.h"
#include "core/server/partition/image_configs.h"
#include "storage/tier/footer.h"
#include "storage/tier/head_copy.h"

struct counting {
    const struct remote_head *head;
    bool is_deleted_head; // whose claim differs from it only in the sequence
    struct tier_listing *listing;
};

static int count_copy_cb(void *data, const struct store_entry *entry)
{
    const struct counting *c = data;
    struct tier_listing *listing = c->listing;
    struct remote_id id = {0};
    uint64_t branch;
    bool is_note = remote_shared_name_parse(entry->key, &branch);
    if (!is_note && !remote_head_copy_name_parse(entry->key, &id, &branch))
        return 0;
    listing->highest = id.sequence > listing->highest ? id.sequence : listing->highest;
    bool is_own = c->is_deleted_head ? id.nonce == c->head->id.nonce : remote_id_equal(id, c->head->id);
    if (branch != c->head->branch)
        listing->others++;
    else if (is_note || (id.sequence >= c->head->id.sequence && !is_own))
        listing->shared = true;
    else if (listing->head_copies && listing->head_copies->count < TIER_GARBAGE_MAX)
        tier_objects_add(listing->head_copies, id, REMOTE_HEAD_COPY, 0);
    return 0;
}

int tier__list_head_copies(struct tier_step *step, const struct remote_head *head,
                           struct tier_listing *listing)
{
    char directory[REMOTE_KEY_BYTES];
    return store_list(step->store, remote_head_copy_directory(&step->place, step->task->key.index, directory),
                      STORE_ALL, count_copy_cb, &(struct counting){head, step->task->key.deletion, listing},
                      &step->call, &step->msg);
}

// Raises the next sequence above all head copies, because a restore takes the highest.
static void pass_head_copies(struct remote_head *next, int64_t highest)
{
    if (highest >= next->id.sequence && highest < REMOTE_NUMBER_MAX)
        next->id.sequence = highest + 1;
}

static void move_to_new_branch(struct tier_step *step, struct remote_head *next, int64_t highest)
{
    next->parent = next->branch;
    next->branch = node_random_u64(step->tier->broker->node) | 1;
    pass_head_copies(next, highest);
}

int tier__leave_branch(struct tier_step *step, int64_t highest)
{
    struct remote_head next = tier__next_head(step);
    tier__discard_fresh(step);
    step->task->proposal.copied_bytes = step->task->proposal.copied_segments = 0;
    move_to_new_branch(step, &next, highest);
    tier__propose(step, &next);
    return ERR_FENCED;
}

int tier__check_branch(struct tier_step *step, struct tier_objects *head_copies)
{
    struct tier_listing listing = {.head_copies = head_copies};
    int rc = tier__list_head_copies(step, &step->task->head, &listing);
    return rc == 0 && listing.shared ? tier__leave_branch(step, listing.highest) : rc;
}

// ---- the claim ------------------------------------------------------------------------------------------
// Whether this log continues the one that `head` was uploaded from.
static bool continues(struct tier_step *step, const struct remote_head *head)
{
    const struct tier_view *v = &step->view;
    if (v->log_end < head->end || (v->local_start > head->end && v->log_start < v->local_start))
        return false;
    if (head->objects == 0 || v->local_start >= head->end)
        return true;
    struct partition *p = step->p;
    bool loaded = partition_load(p) == KE_NONE;
    mutex_lock(&p->lock);
    restriction_set set = partition_restrictions_locked(p) & ~restriction_if(RESTRICTION_TIER_RESYNC, true);
    bool same = loaded && p->state.epoch == v->epoch && restriction_against(set, WORK_LEAD) == NULL &&
                plog_epoch_of(p->log, head->end - 1) == head->last_epoch;
    mutex_unlock(&p->lock);
    return same;
}

// Loads the latest head copy. Other branches count only if the head's own is gone or leaves a gap.
static int find_lost_head(struct tier_step *step, bool has_gap, struct remote_head_copy *found)
{
    struct remote_place at = step->place;
    partition_id index = step->task->key.index;
    int rc = remote_head_copy_load_latest(step->store, &at, index, found, &step->call, &step->msg);
    if (at.branch == 0 || (rc ? rc != ERR_NOTFOUND : !has_gap || found->head.end >= step->view.local_start))
        return rc;
    at.branch = 0;
    return remote_head_copy_load_latest(step->store, &at, index, found, &step->call, &step->msg);
}

// Claims a head that the store has and rebuilt metadata has lost. If our disks wrote that head, its branch is
// ours again. Otherwise its objects are only borrowed, and only if records would be missing without them:
// those in front of the local log, or those that were uploaded while this replica was behind or away.
static int claim_lost_head(struct tier_step *step, bool has_gap, const struct remote_head *own)
{
    struct remote_head_copy found;
    int rc = find_lost_head(step, has_gap, &found);
    if (rc)
        return rc;
    bool is_lost =
        found.head.generation >= step->task->head.generation && found.head.generation < own->generation;
    bool is_ours = is_lost && continues(step, &found.head);
    bool has_later_records = is_lost && found.head.objects > 0 && found.head.end > own->end;
    if ((!is_ours && !has_gap && !has_later_records) || found.head.id.sequence < own->id.sequence ||
        found.head.start < own->start || found.head.id.sequence == REMOTE_NUMBER_MAX)
        return 0;
    struct remote_head next = found.head;
    next.id = (struct remote_id){found.head.id.sequence + 1, own->id.nonce};
    next.generation = own->generation;
    if (!is_ours)
        move_to_new_branch(step, &next, 0);
    tier__log(step, LOG_LEVEL_WARN, "the store has a newer head than the metadata; adopting it");
    tier__propose(step, &next);
    return 0;
}

int tier__claim(struct tier_step *step)
{
    struct tier_task *task = step->task;
    const struct tier_view *v = &step->view;
    struct remote_head next = tier__next_head(step);
    struct tier_listing listing = {0};
    int rc = tier__list_head_copies(step, &task->head, &listing);
    bool rebuilt = next.generation > task->head.generation;
    bool has_gap = v->local_start > task->head.end && v->log_start < v->local_start;
    if (rc == 0 && (rebuilt || has_gap) && listing.highest > task->head.id.sequence)
        rc = claim_lost_head(step, has_gap, &next);
    if (rc || task->state == TIER_COMMITTING)
        return rc;
    if (!remote_head_is_off(&next)) {
        pass_head_copies(&next, listing.highest);
        if (listing.shared || (rebuilt && has_gap)) // the gap may be a lost commit that has no head copy
            move_to_new_branch(step, &next, listing.highest);
    } else if (!v->config.enabled) {
        task->state = TIER_FINISHED;
        return 0;
    } else if (has_gap && task->head.id.sequence == 0) {
        return err_set(&step->msg, ERR_NOTFOUND,
                       "offsets %lld to %lld are neither on this disk nor in %s: check the store's settings. "
                       "Only if no store or replica has them, "
                       "give them up with DeleteRecords",
                       (long long)v->log_start, (long long)v->local_start - 1, store_location(step->store));
    } else {
        move_to_new_branch(step, &next, listing.highest);
        next.start = next.end = v->local_start > next.start ? v->local_start : next.start;
        next.last_epoch = -1;
    }
    tier__propose(step, &next);
    return 0;
}

int tier__claim_deleted_head(struct tier_step *step, const struct remote_head *last)
{
    struct remote_head_copy head_copy = {*last, node_wall(step->tier->broker->node),
                                         image_next_producer_id(step->image)};
    head_copy.head.id.sequence++;
    return remote_head_copy_put(step->store, &step->place, step->task->key.index, &head_copy, &step->call,
                                &step->msg);
}

// ---- head copies ------------------------------------------------------------------------------------------
// Partition 0 keeps the topic object up to date.
static int publish_topic(struct tier_step *step)
{
    const struct image_topic *t = image_topic(step->image, step->task->key.topic);
    const struct image_config *set = image_config(step->image, CONFIG_RESOURCE_TOPIC, topic_name(t));
    struct remote_topic topic = {.id = topic_id(t),
                                 .name = topic_name(t),
                                 .partitions = topic_partition_count(t),
                                 .replication_factor = topic_partition(t, 0)->replicas_count -
                                                       topic_partition(t, 0)->adding_count,
                                 .configs_count = set ? (uint32_t)set->entries_count : 0};
    struct remote_config *configs = mem_calloc(topic.configs_count + 1, sizeof *configs);
    for (uint32_t i = 0; i < topic.configs_count; i++)
        configs[i] = (struct remote_config){set->entries[i].key, set->entries[i].value};
    topic.configs = configs;
    topic.replication_factor = topic.replication_factor > 0 ? topic.replication_factor : 1;
    struct strbuf bytes;
    strbuf_init(&bytes);
    remote_topic_encode(&topic, &bytes);
    uint64_t hash = hash_bytes(bytes.data, bytes.len) | 1;
    strbuf_fini(&bytes);
    topic.written = node_wall(step->tier->broker->node);
    int rc = hash == step->task->topic_hash
                 ? 0
                 : remote_topic_put(step->store, &step->place, &topic, &step->call, &step->msg);
    step->task->topic_hash = rc == 0 ? hash : 0;
    mem_free(configs);
    return rc;
}

static int announce(struct tier_step *step)
{
    struct tier_task *task = step->task;
    struct remote_place parent = step->place;
    char key[REMOTE_KEY_BYTES];
    parent.branch = task->head.parent;
    int rc = parent.branch == 0
                 ? 0
                 : store_put_bytes(step->store, remote_shared_key(&parent, task->key.index, key),
                                   SLICE_LIT("More than one cluster uses this branch.\n"), &step->call,
                                   &step->msg);
    rc = rc ? rc : tier__check_branch(step, NULL);
    if (rc == 0)
        task->claim = TIER_PUBLISHED;
    if (rc == 0 && parent.branch != 0)
        tier__log(step, LOG_LEVEL_WARN,
                  "older remote objects are shared with another copy of this cluster, and are never deleted");
    return rc;
}

int tier__publish(struct tier_step *step)
{
    struct tier_task *task = step->task;
    struct remote_head_copy head_copy = {task->head, node_wall(step->tier->broker->node),
                                         image_next_producer_id(step->image)};
    int rc = task->key.index == 0 ? publish_topic(step) : 0;
    if (rc == 0 && (task->claim == TIER_CLAIMED || task->claim == TIER_COMMITTED))
        rc = remote_head_copy_put(step->store, &step->place, task->key.index, &head_copy, &step->call,
                                  &step->msg);
    if (rc)
        return rc;
    task->claim =
        task->claim == TIER_CLAIMED || task->claim == TIER_CHECKING ? TIER_CHECKING : TIER_PUBLISHED;
    return task->claim == TIER_CHECKING ? announce(step) : 0;
}

// ---- a manifest that is gone ----------------------------------------------------------------------------
int tier__cut_manifest(struct tier_step *step, struct remote_manifest *m, log_offset end)
{
    m->segments_count = remote_entry_search(m->segments, m->segments_count, end);
    while (m->segments_count == 0 && m->pages_count > 0) {
        const struct remote_entry *last = &m->pages[--m->pages_count];
        struct remote_manifest page;
        if (last->base >= end)
            continue;
        int rc = remote_page_load(step->store, last, step->task->key.index, &page, &step->call, &step->msg);
        if (rc)
            return rc;
        mem_free(m->segments);
        m->segments = page.segments;
        m->segments_count = remote_entry_search(page.segments, page.segments_count, end);
    }
    return 0;
}

// Takes the latest manifest of another history that has deleted ours. That manifest lists our unexpired
// segments too. If the whole tier is deleted, a leader with an empty log goes on without it.
static int replace_manifest(struct tier_step *step)
{
    const struct remote_head *head = &step->task->head;
    struct remote_head_copy latest;
    struct remote_manifest m = {0};
    partition_id index = step->task->key.index;
    int rc = remote_head_copy_load_latest(step->store, &head->manifest.place, index, &latest, &step->call,
                                          &step->msg);
    if (rc == ERR_NOTFOUND && step->view.tier_resyncing && step->view.log_end == step->view.local_start) {
        tier__log(step, LOG_LEVEL_WARN,
                  "the restored remote records have been deleted; going on without them");
        rc = 0;
    } else if (rc == 0) {
        rc = remote_manifest_load(step->store, &latest.head, index, &m, &step->call, &step->msg);
    }
    rc = rc ? rc : tier__cut_manifest(step, &m, head->end);
    struct remote_entry sum = remote_manifest_summary(&m);
    if (rc == 0 && sum.objects > 0 && sum.end != head->end)
        rc = err_set(&step->msg, ERR_NOTFOUND, "its successor does not continue this log");
    if (rc == 0) {
        struct remote_head next = tier__next_head(step);
        log_offset kept = sum.objects > 0 ? latest.head.start : head->end;
        kept = kept < step->view.kept_from ? kept : step->view.kept_from;
        next.start = kept > next.start ? kept : next.start;
        rc = tier__propose_manifest(step, &next, &m);
    }
    remote_manifest_fini(&m);
    if (rc && rc != ERR_FENCED)
        err_prefix(&step->msg, "the borrowed manifest is gone and cannot be replaced");
    return rc ? rc : ERR_FENCED;
}

bool tier__is_cleanup_paused(const struct tier_step *step)
{
    const struct broker_settings *s = &step->tier->broker->settings;
    struct config_chain chain =
        image_configs(step->image, s->config, s->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    return config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY);
}

int tier__load_manifest(struct tier_step *step, struct remote_manifest *out)
{
    const struct remote_head *head = &step->task->head;
    int rc = remote_manifest_load(step->store, head, step->task->key.index, out, &step->call, &step->msg);
    if (rc != ERR_NOTFOUND)
        return rc;
    if (!remote_place_equal(&head->manifest.place, &step->place))
        return replace_manifest(step);
    struct errmsg missing = step->msg;
    rc = tier__check_branch(step, NULL);
    const struct tier_view *v = &step->view;
    if (rc)
        return rc;
    if (v->tier_resyncing || !v->config.enabled || v->config.frozen)
        return err_set(&step->msg, ERR_NOTFOUND, "the store has lost the manifest: %s", missing.text);
    if (tier__is_cleanup_paused(step)) // a new tier deletes the objects of the old one
        return err_set(&step->msg, ERR_NOTFOUND,
                       "the store lacks the manifest. Copy it there before 'kraft-admin cleanup resume': %s",
                       missing.text);
    if (v->local_start > v->log_start)
        return err_set(&step->msg, ERR_NOTFOUND,
                       "the store has lost the manifest. Put it back. Only if no copy of it is left, give up "
                       "the offsets below %lld with 'kraft-admin topics trim': %s",
                       (long long)v->local_start, missing.text);
    tier__log(step, LOG_LEVEL_WARN, "the store has lost the manifest; uploading all records again");
    tier__propose_off(step); // the next step begins a new tier
    return ERR_FENCED;
}
