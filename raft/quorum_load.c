// SPDX-License-Identifier: Apache-2.0
// Start: reads a metadata directory into what libraft's load callback hands over once.
//
//   1. quorum-state: term and vote; a file that cannot be read is never taken for a fresh node. Before it an
//   interrupted recovery is completed, and after it a directory that Kafka or a broker wrote last is imported
//   2. leftovers of a crash (`.part`, `.tmp`, `.deleted`) are removed
//   3. the newest snapshot that is complete; a damaged one is reported, and set aside once the start has
//   succeeded without it
//   4. the log from there on: every entry goes to libraft (it never applies past a gap), with a block of its
//   own each (rule 17)
//   5. a sole voter starts with term + 1 and its own vote (rule 18)
//
// A load that fails for damage says so in quorum.damage, for salvage.c.
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/image.h"
#include "core/record/batch.h"
#include "raft/advice.h"
#include "raft/broker_copy.h"
#include "raft/format.h"
#include "raft/found.h"
#include "raft/generation.h"
#include "raft/kafka_quorum.h"
#include "raft/quorum_impl.h"

struct found {
    struct quorum *q;
    struct manifest *names; // snapshots by name, any order
    uint32_t count, cap;
    uint32_t damaged; // how many of `names` could not be read; they are moved to its front
    char **stale;     // names to remove
    uint32_t stale_count, stale_cap;
    struct voter_set *state_voters; // listed in quorum-state; NULL none
    bool brokers;                   // a broker wrote the log last
};

static int damaged(struct quorum *q, enum quorum_damage kind, int err)
{
    q->damage = kind;
    return err;
}

static bool ends_with(const char *name, const char *suffix)
{
    size_t n = strlen(name), m = strlen(suffix);
    return n >= m && strcmp(name + n - m, suffix) == 0;
}

static int found_name(void *data, const char *name, bool is_dir)
{
    struct found *f = data;
    struct manifest m = {0};
    if (is_dir)
        return 0;
    if (checkpoint_parse_name(name, &m.end_offset, &m.epoch)) {
        if (f->count == f->cap) {
            f->cap = f->cap ? f->cap * 2 : 8;
            f->names = mem_realloc(f->names, f->cap * sizeof *f->names);
        }
        f->names[f->count++] = m;
    } else if (ends_with(name, ".tmp") || ends_with(name, ".deleted") || ends_with(name, ".part")) {
        if (f->stale_count == f->stale_cap) {
            f->stale_cap = f->stale_cap ? f->stale_cap * 2 : 8;
            f->stale = mem_realloc(f->stale, f->stale_cap * sizeof(char *));
        }
        f->stale[f->stale_count++] = mem_strdup(name);
    }
    return 0;
}

static int newest_first(const void *a, const void *b)
{
    const struct manifest *x = a, *y = b;
    if (x->end_offset != y->end_offset)
        return x->end_offset < y->end_offset ? 1 : -1;
    return (x->epoch < y->epoch) - (x->epoch > y->epoch);
}

static void remove_stale(struct found *f)
{
    struct vfs *fs = f->q->opts.fs;
    for (uint32_t i = 0; i < f->stale_count; i++) {
        char *path = path_join(f->q->dir, f->stale[i]);
        (void)fs->ops->unlink(fs, path);
        mem_free(path);
        mem_free(f->stale[i]);
    }
    mem_free(f->stale);
}

// ---- snapshots
// -------------------------------------------------------------------------------------------------
static bool is_damage(int err)
{
    return err == ERR_CORRUPT || err == ERR_MALFORMED;
}

static void note_damage(struct found *f, struct manifest m, const char *why)
{
    log_error(f->q->log, "raft", "a snapshot is damaged", "reason=\"%s\"", why);
    f->names[f->damaged++] = m;
}

// Only after a successful start: the read error may be transient, and the file the only copy.
static void set_aside(struct quorum *q, const struct manifest *m)
{
    char from[CHECKPOINT_NAME_BYTES], to[CHECKPOINT_NAME_BYTES];
    checkpoint_name(m->end_offset, m->epoch, "", from);
    checkpoint_name(m->end_offset, m->epoch, ".damaged", to);
    char *a = path_join(q->dir, from), *b = path_join(q->dir, to);
    log_error(q->log, "raft", "set a damaged snapshot aside", "file=%s", b);
    (void)q->opts.fs->ops->rename(q->opts.fs, a, b);
    mem_free(a);
    mem_free(b);
}

// A snapshot's retention goes on across restarts.
static time_ms written_at(struct quorum *q, const char *path)
{
    time_ms now = node_wall(q->opts.node);
    struct vfs_stat st;
    return q->opts.fs->ops->stat(q->opts.fs, path, &st) == 0 && st.mtime < now ? st.mtime : now;
}

static void use_snapshot(struct quorum *q, const struct manifest *m, time_ms written,
                         struct checkpoint_info *info, struct image *image)
{
    q->current =
        (struct snapshot_file){{m->end_offset, m->epoch, info->size}, info->index, info->term, written};
    q->current_set = info->voters;
    q->current_conf_index = info->conf_index;
    image_unref(q->image);
    q->image = image;
}

// The newest one that is whole. Older ones are only listed: they were whole when they were written.
static int load_snapshots(struct quorum *q, struct found *f, struct errmsg *msg)
{
    struct errmsg why = {{0}};
    q->image = image_empty();
    if (f->count)
        qsort(f->names, f->count, sizeof *f->names, newest_first);
    for (uint32_t i = 0; i < f->count; i++) {
        char name[CHECKPOINT_NAME_BYTES];
        struct checkpoint_info info;
        struct image *image = NULL;
        checkpoint_name(f->names[i].end_offset, f->names[i].epoch, "", name);
        char *path = path_join(q->dir, name);
        int err = 0;
        if (q->current.index == 0) {
            err = checkpoint_read_image(q->opts.fs, path, &info, &image, &why);
            if (!err && q->state.imported)
                checkpoint_renumber(&info);
            // Kafka's snapshots of a static quorum name no voters, and a broker's have no index.
            if (!err && info.index > 0 && (info.voters || (q->state.imported && info.end_offset > 0))) {
                use_snapshot(q, &f->names[i], written_at(q, path), &info, image);
                quorum__snapshots_add(q, &q->current);
            } else if (!err) {
                voter_set_unref(info.voters);
                image_unref(image); // formatted to be added later: no configuration yet
            }
        } else if (f->names[i].end_offset > 0) {
            struct snapshot_file older = {f->names[i], 0, 0, written_at(q, path)};
            struct vfs_stat st;
            if (q->opts.fs->ops->stat(q->opts.fs, path, &st) == 0) {
                older.manifest.size = st.size;
                quorum__snapshots_add(q, &older);
            }
        }
        mem_free(path);
        if (err && !is_damage(err) && err != ERR_IO)
            return err_set(msg, err, "%s", why.text);
        if (err)
            note_damage(f, f->names[i], why.text);
    }
    return 0;
}

static int keep_bootstrap(void *data, struct slice value, struct errmsg *msg)
{
    struct quorum *q = data;
    (void)msg;
    q->bootstrap = mem_realloc(q->bootstrap, (q->bootstrap_count + 1) * sizeof *q->bootstrap);
    q->bootstrap[q->bootstrap_count++] = arena_dup_slice(&q->bootstrap_arena, value);
    return 0;
}

// The snapshot that formatting wrote. A damaged one counts as absent if the controller can start without it.
static int read_bootstrap(struct quorum *q, struct found *f, struct checkpoint_info *info, struct errmsg *msg)
{
    char name[CHECKPOINT_NAME_BYTES];
    checkpoint_name(0, 0, "", name);
    const struct manifest *oldest = f->damaged ? &f->names[f->damaged - 1] : NULL;
    if (!oldest || oldest->end_offset > 0 || oldest->epoch > 0) {
        struct errmsg why = {""};
        char *path = path_join(q->dir, name);
        int err = checkpoint_read(q->opts.fs, path, info, keep_bootstrap, q, &why);
        mem_free(path);
        if ((!is_damage(err) && err != ERR_IO) || f->damaged == f->count)
            return err ? err_set(msg, err, "%s", why.text) : 0;
        note_damage(f, (struct manifest){0}, why.text);
        q->bootstrap_count = 0;
    }
    if (q->current.manifest.end_offset > 0 || (q->opts.static_voters && !q->current_set))
        return ERR_NOTFOUND;
    return damaged(
        q, DAMAGED_SNAPSHOTS,
        err_set(msg, ERR_CORRUPT, "%s/%s is damaged, and no other snapshot is intact", q->dir, name));
}

static int load_bootstrap(struct quorum *q, struct found *f, struct errmsg *msg)
{
    struct checkpoint_info info = {0};
    int err = read_bootstrap(q, f, &info, msg);
    if (!err)
        voter_set_unref(info.voters);
    // A quorum that was formatted as static has been upgraded if its snapshot says so.
    bool listed = q->opts.static_voters != NULL, formatted_dynamic = !err && info.dynamic;
    q->dynamic = q->current_set ? voter_set_is_dynamic(q->current_set) : formatted_dynamic;
    if (err && err != ERR_NOTFOUND)
        return err;
    if (err && !listed && q->current.index == 0)
        return damaged(
            q, DAMAGED_SNAPSHOTS,
            err_set(msg, ERR_NOTFOUND, "%s has no metadata log: mount its disk or restore it", q->dir));
    if (q->dynamic && q->current.index > 0 && !q->current_set)
        return damaged(
            q, DAMAGED_SNAPSHOTS,
            err_set(msg, ERR_CORRUPT,
                    "%s was formatted for a dynamic quorum, but its newest snapshot names no voters",
                    q->dir));
    if (q->dynamic && listed && q->state.imported) // Kafka allows the key to stay
        return 0;
    if (formatted_dynamic && listed)
        return err_set(msg, ERR_INVALID,
                       "%s was formatted for a dynamic quorum, but controller.quorum.voters is set: use "
                       "controller.quorum.bootstrap.servers instead",
                       q->dir);
    if (!q->dynamic && !listed && (f->damaged || q->state.lost) && q->known.voters &&
        voter_set_is_dynamic(q->known.voters))
        return damaged(q, DAMAGED_SNAPSHOTS,
                       err_set(msg, ERR_CORRUPT, "%s has no intact snapshot of the dynamic quorum", q->dir));
    if (!q->dynamic && !listed)
        return err_set(msg, ERR_INVALID,
                       "%s was formatted for a static quorum, but controller.quorum.voters is not set: keep "
                       "that key until this controller has run with kraft.version 1",
                       q->dir);
    if (formatted_dynamic && f->state_voters)
        return err_set(
            msg, ERR_INVALID,
            "%s/quorum-state belongs to a static quorum, but the directory was formatted for a dynamic one",
            q->dir);
    return 0;
}

static void add_node_ids(struct strbuf *b, const char *before, const struct voter_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        strbuf_printf(b, "%s%d", i ? "," : before, (int)set->servers[i].voter.id);
}

// New voters could form a majority of their own and overwrite the log, so the list must stay as it is stored.
// `stored` may be NULL.
static int check_same_nodes(struct quorum *q, const struct voter_set *configured,
                            const struct voter_set *stored, struct errmsg *msg)
{
    int err = 0;
    bool same = !stored || stored->count == configured->count;
    for (uint32_t i = 0; stored && same && i < configured->count; i++)
        same = voter_set_find_node(stored, configured->servers[i].voter.id) != NULL;
    if (!same) {
        struct strbuf lists;
        strbuf_init(&lists);
        add_node_ids(&lists, "controller.quorum.voters lists the nodes ", configured);
        add_node_ids(&lists, ", but this metadata log was written by the voters ", stored);
        err = err_set(msg, ERR_INVALID,
                      "%s: a static quorum never changes. Restore the old list on every node (%s). To change "
                      "the voters, first raise kraft.version to 1",
                      strbuf_text(&lists), q->dir);
        strbuf_fini(&lists);
    }
    return err;
}

// Static quorum: the configuration comes from the options, and never changes.
static int static_base(struct quorum *q, const struct found *f, struct errmsg *msg)
{
    struct voter_set *set = voter_set_new(q->opts.static_voters_count);
    bool self = false;
    for (uint32_t i = 0; i < set->count; i++) {
        set->servers[i].voter = q->opts.static_voters[i];
        set->servers[i].id = quorum_raft_id(q->opts.static_voters[i].id, UUID_ZERO, false);
        set->servers[i].role = RAFT_VOTER;
        self = self || set->servers[i].voter.id == q->opts.id;
    }
    for (uint32_t i = 1; i < set->count; i++) { // the same order everywhere, however the option is written
        for (uint32_t k = i; k > 0 && set->servers[k].id < set->servers[k - 1].id; k--) {
            struct quorum_server t = set->servers[k];
            set->servers[k] = set->servers[k - 1];
            set->servers[k - 1] = t;
        }
    }
    if (!self) {
        voter_set_unref(set);
        return err_set(msg, ERR_INVALID, "node %d is not in controller.quorum.voters", (int)q->opts.id);
    }
    // The snapshot records the voters or, before the first snapshot, quorum-state.
    int err = check_same_nodes(q, set, q->current_set ? q->current_set : f->state_voters, msg);
    if (err) {
        voter_set_unref(set);
        return err;
    }
    if (q->current_set) { // the log knows the members; the options know where they are
        struct voter_set *known = q->current_set;
        q->current_set = voter_set_with_endpoints(known, set);
        voter_set_unref(known);
        voter_set_unref(set);
        return 0;
    }
    if (q->current.index == 0) {
        q->current = (struct snapshot_file){{0, 0, 0}, 2, 1, 0};
        q->current_conf_index = 2;
    }
    q->current_set = set;
    return 0;
}

// ---- the log
// ---------------------------------------------------------------------------------------------------
static int take_entry(void *data, raft_index index, const struct entry_batch *e)
{
    struct quorum *q = data;
    if (q->load_count == q->load_cap) {
        q->load_cap = q->load_cap ? q->load_cap * 2 : 64;
        q->load_entries = raft_realloc(q->load_entries, q->load_cap * sizeof *q->load_entries);
        MUST(q->load_entries != NULL);
    }
    quorum__name_self(q, e->voters);
    size_t prefix = entry_prefix_bytes(e);
    uint8_t *block = raft_malloc(prefix + e->bytes.len);
    MUST(block != NULL);
    entry_prefix_write(e, block);
    memcpy(block + prefix, e->bytes.data, e->bytes.len);
    q->load_entries[q->load_count++] = (struct raft_entry){
        .term = (raft_term)e->epoch, .type = e->type, .buf = {block, prefix + e->bytes.len}};
    if (e->voters && !q->dynamic && !q->upgraded_from)
        q->upgraded_from = voter_set_ref(e->voters);
    if (e->voters)
        quorum__sets_push(q, index, e->type == RAFT_CHANGE, e->voters);
    return 0;
}

static void forget_entries(struct quorum *q)
{
    for (size_t i = 0; i < q->load_count; i++)
        raft_free(q->load_entries[i].buf.base);
    raft_free(q->load_entries);
    q->load_entries = NULL;
    q->load_count = 0;
    quorum__sets_cut(q, q->current_conf_index + 1);
}

static int load_log(struct quorum *q, struct errmsg *msg)
{
    struct mlog_opts o = {.node = q->opts.node,
                          .loop = q->opts.loop,
                          .pool = q->opts.raft_log,
                          .fs = q->opts.fs,
                          .dir = q->dir,
                          .segment_bytes = q->opts.segment_bytes ? q->opts.segment_bytes : 1u << 30,
                          .log = q->log,
                          .imported = q->state.imported,
                          .damage = &q->damage_at};
    struct mlog_base base = {q->current.index, (leader_epoch)q->current.term, q->current.manifest.end_offset};
    if (q->current_set)
        quorum__sets_push(q, q->current_conf_index, true, q->current_set);
    q->self = quorum__id_of(q, q->opts.id, q->dynamic ? q->opts.directory_id : UUID_ZERO);
    quorum_raft_address(q->self, q->address);
    int err = mlog_open(&o, &base, take_entry, q, &q->log_store, msg);
    if (err && q->damage_at.segment >= 0)
        q->damage = DAMAGED_LOG;
    if (!err && q->log_store->count == 0 && q->load_count > 0)
        forget_entries(q);        // the log begins anew at the snapshot
    if (!err && q->upgraded_from) // quorum-state no longer lists the voters then
        err = check_same_nodes(q, q->current_set, q->upgraded_from, msg);
    voter_set_unref(q->upgraded_from);
    q->upgraded_from = NULL;
    return err;
}

// ---- term and vote
// ---------------------------------------------------------------------------------------------
static int store_state(struct quorum *q, struct errmsg *msg)
{
    q->deleted_files.had_state = true;
    return quorum_state_write(q->opts.fs, q->dir, q->dynamic, q->cluster_id, quorum__voters(q), &q->state,
                              msg);
}

static int lost_vote(struct quorum *q, struct errmsg *msg)
{
    q->damage = DAMAGED_STATE;
    return err_set(msg, ERR_CORRUPT,
                   "%s/quorum-state is missing beside a log that has entries: this voter has forgotten "
                   "its vote",
                   q->dir);
}

static int finish_import(struct quorum *q, struct errmsg *msg)
{
    q->state.kafkas = false;
    q->roll.imported_term = (raft_term)q->state.term;
    int err = store_state(q, msg);
    if (!err)
        log_info(q->log, "raft", "took over the metadata log of Apache Kafka",
                 "snapshot_end=%lld log_end=%lld epoch=%d kraft_version=%d",
                 (long long)q->current.manifest.end_offset, (long long)q->log_store->end, (int)q->state.term,
                 (int)q->dynamic);
    return err;
}

// The node has given no vote while it was only a broker.
static int finish_role_change(struct quorum *q, leader_epoch last, struct errmsg *msg)
{
    if (q->state.term < last)
        q->state = (struct quorum_state){.term = last, .voted = -1, .imported = true, .lost = q->state.lost};
    int err = store_state(q, msg);
    if (!err)
        err = broker_copy_release(q->opts.fs, q->dir, msg);
    if (!err)
        log_info(q->log, "raft", "took over the metadata log of this node's broker", "log_end=%lld epoch=%d",
                 (long long)q->log_store->end, (int)last);
    return err;
}

static leader_epoch last_epoch(const struct quorum *q)
{
    leader_epoch last = mlog_last_epoch(q->log_store);
    return last < (leader_epoch)q->current.term ? (leader_epoch)q->current.term : last;
}

static int settle_term(struct quorum *q, bool had_file, struct errmsg *msg)
{
    leader_epoch last = last_epoch(q);
    q->deleted_files.had_state |= had_file;
    const struct voter_set *set = quorum__voters(q);
    bool alone = set && voter_set_voters(set) == 1 && voter_set_find(set, q->self) != NULL &&
                 voter_set_find(set, q->self)->role == RAFT_VOTER;
    bool sole = alone && !q->state.lost;
    if (q->state.lost == LOST_VOTE && !q->known.voters &&
        (!set || alone)) // it has nobody to ask for the term
        return err_set(msg, ERR_CORRUPT, "%s has lost both its vote and its list of voters. " ADVICE_REPLACE,
                       q->dir);
    bool may_lag = q->state.lost == LOST_VOTE ||
                   (q->state.kafkas && q->log_store->end == 0); // Kafka's epochs begin at 0
    if (may_lag && q->state.term < last)
        q->state.term = last;
    if (had_file && q->state.term < last) {
        q->damage_at = q->log_store->risen; // if one batch alone has that term, it may be the one at fault
        return damaged(q, DAMAGED_STATE,
                       err_set(msg, ERR_CORRUPT,
                               "%s/quorum-state has term %d, but the log has entries of term %d: the file is "
                               "outdated",
                               q->dir, (int)q->state.term, (int)last));
    }
    if (!had_file && q->log_store->end > 0)
        return lost_vote(q, msg);
    if (q->state.term < last)
        q->state = (struct quorum_state){.term = last, .voted = -1};
    if (!had_file && q->opts.disk_replaced && !q->dynamic && !sole) {
        q->state.lost = LOST_VOTE;
        return store_state(q, msg);
    }
    int err = q->state.kafkas ? finish_import(q, msg) : 0;
    if (err || !sole)
        return err;
    q->state = (struct quorum_state){.term = q->state.term + 1,
                                     .voted = q->opts.id,
                                     .voted_directory = q->dynamic ? q->opts.directory_id : UUID_ZERO,
                                     .elected = true,
                                     .imported = q->state.imported};
    return store_state(q, msg);
}

static int load_state(struct quorum *q, struct found *f, bool *had_file, struct errmsg *msg)
{
    struct vfs *fs = q->opts.fs;
    int err = raft_make_directory(fs, q->dir, msg);
    if (!err)
        err = raft_found_finish(fs, q->dir, msg);
    if (!err)
        err = last_known_load(q, msg);
    if (err)
        return err;
    err = generation_read(fs, q->dir, &q->generation, msg);
    if (err)
        return damaged(q, err == ERR_CORRUPT && q->known.generation ? DAMAGED_GENERATION : DAMAGED_NOTHING,
                       err);
    err = quorum_state_read(fs, q->dir, &q->state, &f->state_voters, msg);
    if (err == ERR_CORRUPT || err == ERR_IO || err == ERR_TOO_LARGE) {
        q->state = (struct quorum_state){.voted = -1};
        return damaged(q, DAMAGED_STATE, err);
    }
    *had_file = err == 0;
    if (!err && q->state.kafkas) {
        voter_set_unref(q->known.voters); // of the time before Kafka
        q->known = (struct last_known){0};
        return kafka_quorum_import(fs, q->dir, node_wall(q->opts.node), msg);
    }
    f->brokers = (!err || err == ERR_NOTFOUND) && broker_copy_exists(fs, q->dir, q->opts.directory_id);
    if (f->brokers) {
        voter_set_unref(q->known.voters); // older than the log
        q->known = (struct last_known){0};
        q->state.imported = *had_file = true;
        return broker_copy_import(fs, q->dir, node_wall(q->opts.node), msg);
    }
    return err == ERR_NOTFOUND ? 0 : err;
}

int quorum__load(struct quorum *q, struct errmsg *msg)
{
    struct found f = {.q = q};
    bool had_state = false;
    q->damage_at.segment = -1;
    int err = load_state(q, &f, &had_state, msg);
    if (!err)
        err = q->opts.fs->ops->list(q->opts.fs, q->dir, found_name, &f);
    if (!err) {
        remove_stale(&f);
        err = load_snapshots(q, &f, msg);
    }
    if (!err && !had_state && q->current.manifest.end_offset > 0) // before a log is judged by its indexes
        err = lost_vote(q, msg);
    if (!err)
        err = load_bootstrap(q, &f, msg);
    if (!err && !q->dynamic)
        err = static_base(q, &f, msg);
    if (!err)
        err = load_log(q, msg);
    if (!err && f.damaged && f.names[0].end_offset > q->log_store->end && !q->state.lost) {
        q->damage_at = (struct mlog_place){INT64_MAX, 0};
        err = damaged(q, DAMAGED_LOG,
                      err_set(msg, ERR_CORRUPT,
                              "%s: the snapshot at offset %lld is damaged, and the log ends before it",
                              q->dir, (long long)f.names[0].end_offset));
    }
    if (!err && f.brokers)
        err = finish_role_change(q, last_epoch(q), msg);
    if (!err)
        err = settle_term(q, had_state, msg);
    for (uint32_t i = 0; !err && i < f.damaged; i++)
        set_aside(q, &f.names[i]);
    mem_free(f.names);
    voter_set_unref(f.state_voters);
    // A majority of voters like this one begins a new log, whatever there was before.
    if (!err && q->log_store->end == 0 && !q->state.lost)
        log_info(q->log, "raft",
                 "the metadata log is empty: new controller or replaced disk (a majority with empty disks "
                 "would start a new cluster)",
                 "dir=%s", q->dir);
    if (!err)
        (void)quorum_state_keep_spare(q->opts.fs, q->dir);
    if (!err)
        q->high_watermark = q->current.index ? q->current.manifest.end_offset : 0;
    return err;
}
