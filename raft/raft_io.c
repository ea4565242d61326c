// SPDX-License-Identifier: Apache-2.0
// libraft's plug for disk, network and time: every callback of struct raft_io over the metadata log and the
// transport.
//
// No callback answers an error, because the library then skips the rest of its event or frees twice (rule 2):
// what fails is done again, or stops the node. append and snapshot_put call back from a later turn, send and
// snapshot_get inside (rule 3).
#include <limits.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"

static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    (void)io;
    (void)id;
    (void)address;
    return 0;
}

// The library's time stands still while this member does not run. It could hear nobody then, and members that
// are resumed together would otherwise all time out at once.
static raft_time io_time(struct raft_io *io)
{
    struct quorum *q = quorum_of_io(io);
    mono_us now = node_clock(q->opts.node), step_max = (mono_us)q->tick_ms * RAFT_CLOCK_STEP_TICKS * 1000;
    if (q->clock_read_at != 0 && now - q->clock_read_at > step_max)
        q->paused += now - q->clock_read_at - step_max;
    q->clock_read_at = now;
    return (now - q->paused) / 1000;
}

static int io_random(struct raft_io *io, int min, int max)
{
    uint64_t span = (uint64_t)((int64_t)max - min) + 1;
    return min + (int)(node_random_u64(quorum_of_io(io)->opts.node) % span);
}

// ---- term and vote (rule 24)
// -------------------------------------------------------------------------------------
static int io_set_term(struct raft_io *io, raft_term term)
{
    struct quorum *q = quorum_of_io(io);
    MUST(q->term_to_store == 0 && term >= (raft_term)q->state.term && term <= INT_MAX);
    q->term_to_store = term;
    return 0;
}

// Who a vote is for, as the file names him.
static void vote_identity(struct quorum *q, raft_id id, struct quorum_state *s)
{
    const struct quorum_server *v = voter_set_find(quorum__voters(q), id);
    const struct peer *p = transport_peer(q, id);
    s->voted = -1;
    s->voted_directory = UUID_ZERO;
    if (id == 0)
        return;
    if (id == q->self) {
        s->voted = q->opts.id;
        s->voted_directory = q->opts.directory_id;
    } else if (v) {
        s->voted = v->voter.id;
        s->voted_directory = v->voter.directory_id;
    } else {
        MUST(p != NULL); // its request came over a link that shook hands
        s->voted = p->node_id;
        s->voted_directory = p->directory;
    }
    if (!q->dynamic && id == quorum_raft_id(s->voted, UUID_ZERO, false))
        s->voted_directory = UUID_ZERO;
}

int quorum__write_state(struct quorum *q, const struct quorum_state *s, struct errmsg *msg)
{
    // A voter that has missed the upgrade can vote for one that was added after it.
    bool dynamic = q->dynamic || !uuid_is_zero(s->voted_directory);
    q->deleted_files.had_state = true;
    q->leadership_prepared = false;
    return quorum_state_write(q->opts.fs, q->dir, dynamic, q->cluster_id, quorum__voters(q), s, msg);
}

void quorum__store_state(struct quorum *q, const struct quorum_state *s)
{
    struct errmsg msg = {{0}};
    if (quorum__write_state(q, s, &msg) != 0)
        node_stop(q->opts.node, "term and vote could not be written: %s", msg.text);
    q->state = *s;
}

static struct quorum_state state_as_leader(const struct quorum *q)
{
    struct quorum_state s = q->state;
    s.voted = q->opts.id;
    s.voted_directory = q->dynamic ? q->opts.directory_id : UUID_ZERO;
    s.elected = true;
    return s;
}

// Kafka would take a vote for itself as a candidacy, and could lead the term a second time. This is stored
// before the term's first entry is written or leaves the node.
void quorum__store_leadership(struct quorum *q)
{
    if (q->raft.state != RAFT_LEADER || q->state.elected)
        return;
    struct quorum_state s = state_as_leader(q);
    struct errmsg msg = {{0}};
    int err = q->leadership_prepared ? quorum_state_commit(q->opts.fs, q->dir, &msg) : ERR_NOTFOUND;
    if (err == ERR_NOTFOUND || err == ERR_NOSPACE)
        err = quorum__write_state(q, &s, &msg);
    if (err)
        node_stop(q->opts.node, "term and vote could not be written: %s", msg.text);
    q->leadership_prepared = false;
    q->state = s;
}

// A candidate's requests have left by now. While the voters store their votes, it does the first of the two
// syncs that it needs if it wins.
static void vote_timer_cb(struct node_timer *t)
{
    struct quorum *q = LIST_ENTRY(t, struct quorum, vote_timer);
    q->vote_ended = node_clock(q->opts.node);
    if (q->closing || q->raft.state != RAFT_CANDIDATE ||
        q->vote_ended - q->vote_began < RAFT_VOTE_MS_SLOW * 1000ULL)
        return;
    struct quorum_state s = state_as_leader(q);
    q->leadership_prepared =
        quorum_state_prepare(q->opts.fs, q->dir, q->dynamic, q->cluster_id, quorum__voters(q), &s, NULL) == 0;
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct quorum *q = quorum_of_io(io);
    MUST(q->term_to_store != 0);
    struct quorum_state s = {
        .term = (leader_epoch)q->term_to_store, .imported = q->state.imported, .lost = q->state.lost};
    vote_identity(q, id, &s);
    q->term_to_store = 0;
    q->vote_began = q->vote_ended = node_clock(q->opts.node);
    q->vote_timer.fire = vote_timer_cb;
    if (!q->closing)
        node_timer_start(q->opts.loop, &q->vote_timer, 0);
    quorum__store_state(q, &s);
    return 0;
}

// ---- the log (rules 2, 3, 6)
// -------------------------------------------------------------------------------------
static int io_truncate(struct raft_io *io, raft_index index)
{
    struct quorum *q = quorum_of_io(io);
    MUST(index > q->raft.last_applied && index <= mlog_last_index(q->log_store) + 1);
    mlog_cut(q->log_store, index);
    quorum__sets_cut(q, index);
    return 0;
}

static bool is_own_control(const struct raft_entry *e)
{
    if (e->type == RAFT_BARRIER)
        return e->buf.len == 8;
    return e->type == RAFT_CHANGE && entry_configuration_bytes(e->buf.base, e->buf.len) == e->buf.len;
}

static void origin_of(struct quorum *q, const struct raft_entry *e, struct entry_origin *o)
{
    log_offset end = q->log_store->end;
    *o = (struct entry_origin){.base = end,
                               .epoch = (leader_epoch)e->term,
                               .now = node_wall(q->opts.node),
                               .leader = q->opts.id,
                               .voters = quorum__voters(q),
                               .first_of_term = mlog_last_epoch(q->log_store) < (leader_epoch)e->term,
                               .first_of_log = q->dynamic && end == 0};
}

// The batch of an entry that the library made itself.
static void append_own(struct quorum *q, const struct raft_entry *e)
{
    struct entry_origin o;
    struct voter_set *set = NULL;
    struct entry_batch batch;
    struct errmsg msg;
    size_t size;
    uint8_t *bytes;
    origin_of(q, e, &o);
    if (e->type == RAFT_CHANGE) {
        struct raft_configuration conf;
        MUST(raft_configuration_decode(&e->buf, &conf) == 0);
        set = voter_set_from_configuration(&conf, o.voters, &q->change.server);
        raft_configuration_close(&conf);
        o.voters = set;
        bytes = entry_make_change(&o, &size);
    } else {
        bytes = entry_make_barrier(&o, &size);
    }
    MUST(entry_batch_parse(slice_of(bytes, size), &batch, &msg) == 0 && batch.type == e->type);
    mlog_append(q->log_store, &batch, bytes);
    if (batch.voters)
        quorum__sets_push(q, mlog_last_index(q->log_store), true, batch.voters);
    voter_set_unref(batch.voters);
    voter_set_unref(set);
}

// A batch that was proposed here or received: its checks were made before the library saw it.
static void append_batch(struct quorum *q, const struct raft_entry *e)
{
    struct entry_batch batch;
    struct errmsg msg;
    const uint8_t *p = e->buf.base;
    size_t skip = e->type == RAFT_COMMAND   ? 0
                  : e->type == RAFT_BARRIER ? 8
                                            : entry_configuration_bytes(p, e->buf.len);
    MUST(entry_batch_parse(slice_of(p + skip, e->buf.len - skip), &batch, &msg) == 0);
    MUST(batch.type == e->type && batch.epoch == (leader_epoch)e->term);
    quorum__name_self(q, batch.voters);
    mlog_append(q->log_store, &batch, NULL);
    if (batch.voters)
        quorum__sets_push(q, mlog_last_index(q->log_store), batch.type == RAFT_CHANGE, batch.voters);
    voter_set_unref(batch.voters);
}

static int io_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[],
                     unsigned n, raft_io_append_cb cb)
{
    struct quorum *q = quorum_of_io(io);
    struct pending_append *a = mem_zalloc(sizeof *a);
    a->q = q;
    a->req = req;
    a->cb = cb;
    list_add_tail(&q->appends, &a->link);
    for (unsigned i = 0; i < n; i++) {
        if (is_own_control(&entries[i]))
            append_own(q, &entries[i]);
        else
            append_batch(q, &entries[i]);
    }
    mlog_append_done(q->log_store, quorum__append_done, a);
    return 0;
}

// ---- sending (rule 11)
// ------------------------------------------------------------------------------------------- The batch of an
// entry: own control entries are in the log's table, everything else carries its batch.
static struct slice batch_of(struct quorum *q, raft_index index, const struct raft_entry *e)
{
    const struct mlog_entry *m = mlog_entry_at(q->log_store, index);
    MUST(!m || (m->type == e->type && m->epoch == (leader_epoch)e->term));
    if (m && m->own)
        return slice_of(m->own, m->bytes);
    const uint8_t *p = e->buf.base;
    size_t skip = e->type == RAFT_COMMAND   ? 0
                  : e->type == RAFT_BARRIER ? 8
                                            : entry_configuration_bytes(p, e->buf.len);
    MUST(skip < e->buf.len);
    return slice_of(p + skip, e->buf.len - skip);
}

// While the library probes a peer, it sends all unacknowledged entries again at each tick. On a narrow link
// those copies pile up, new entries wait behind them, and the voter never catches up. So entries that have
// left are skipped. If the peer lacks them after all, it rejects what follows, and they are sent again.
static unsigned entries_under_way(const struct peer *p, const struct raft_append_entries *a)
{
    if (p->sent_term != a->term || p->sent_index <= a->prev_log_index)
        return 0;
    raft_index count = p->sent_index - a->prev_log_index;
    return count < a->n_entries ? (unsigned)count : a->n_entries;
}

static void send_append(struct quorum *q, struct peer *p, const struct raft_append_entries *a)
{
    struct slice batches[64];
    struct wire_append w = {.term = a->term, .leader_commit = a->leader_commit};
    unsigned i = entries_under_way(p, a);
    size_t most = q->opts.append_bytes ? q->opts.append_bytes : RAFT_APPEND_BYTES_MAX;
    if (!quorum__watch_may_append(q, p))
        return;
    do {
        size_t bytes = 0;
        w.prev_index = a->prev_log_index + i;
        w.prev_term = i > 0 ? a->entries[i - 1].term : a->prev_log_term;
        w.count = 0;
        while (i < a->n_entries && w.count < 64) {
            struct slice b = batch_of(q, a->prev_log_index + 1 + i, &a->entries[i]);
            if (w.count > 0 && bytes + b.len > most)
                break;
            batches[w.count++] = b;
            bytes += b.len;
            i++;
        }
        struct wire_append sent = w;
        if (p->by_position && !quorum__append_to_positions(q, &sent))
            return;
        struct rope frame;
        rope_init(&frame);
        wire_put_append(&frame, &sent, batches);
        if (!transport_send(p, &frame))
            return; // the rest would only be rejected
        if (w.count > 0) {
            p->sent_term = a->term;
            p->sent_index = a->prev_log_index + i;
        }
    } while (i < a->n_entries);
}

// The library sends the commit index only with the next entry or heartbeat, which would delay every metadata
// change on combined nodes. Followers that have acknowledged the whole log get an extra heartbeat instead.
void quorum__announce_commit(struct quorum *q)
{
    raft_index last = raft_last_index(&q->raft);
    if (q->closing || q->raft.state != RAFT_LEADER || q->raft.commit_index != last)
        return;
    const struct mlog_entry *entry = mlog_entry_at(q->log_store, last);
    if (!entry)
        return;
    struct raft_append_entries heartbeat = {.term = q->raft.current_term,
                                            .prev_log_index = last,
                                            .prev_log_term = (raft_term)entry->epoch,
                                            .leader_commit = last};
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        raft_index match = 0;
        if (p->commit_sent == last || raft_match_index(&q->raft, p->id, &match) != 0 || match != last)
            continue;
        p->commit_sent = last;
        send_append(q, p, &heartbeat);
    }
}

static void send_install(struct quorum *q, struct peer *p, const struct raft_install_snapshot *s)
{
    struct wire_install w = {
        .term = s->term, .last_term = s->last_term, .last_index = s->last_index, .conf_index = s->conf_index};
    struct rope frame;
    MUST(manifest_decode(slice_of(s->data.base, s->data.len), &w.manifest));
    if (p->by_position)
        w.last_index = w.conf_index = checkpoint_index_for(w.manifest.end_offset);
    w.voters = voter_set_from_configuration(&s->conf, q->current_set, NULL);
    rope_init(&frame);
    wire_put_install(&frame, &w);
    if (transport_send(p, &frame) && p->snapshot_sent_at == 0)
        p->snapshot_sent_at = node_clock(q->opts.node);
    voter_set_unref(w.voters);
}

static void send_small(struct quorum *q, struct peer *p, const struct raft_message *m)
{
    struct raft_message copy = *m;
    struct rope frame;
    if (m->type == RAFT_REQUEST_VOTE && m->request_vote.pre_vote && quorum__holds_back(q))
        return;
    if (m->type == RAFT_REQUEST_VOTE_RESULT && m->request_vote_result.pre_vote &&
        !m->request_vote_result.vote_granted && m->request_vote_result.term < q->raft.current_term)
        copy.request_vote_result.term =
            q->raft.current_term; // else a longer log in a lower term is never elected
    if (m->type == RAFT_APPEND_ENTRIES_RESULT && m->append_entries_result.rejected != 0) {
        // The library leaves the hint unset when it rejects for the term alone: what it means is this.
        raft_index last = raft_last_index(&q->raft), below = m->append_entries_result.rejected - 1;
        copy.append_entries_result.last_log_index = last < below ? last : below;
    }
    if (p->by_position && !quorum__small_to_positions(q, &copy))
        return;
    rope_init(&frame);
    wire_put_small(&frame, &copy);
    if (m->type == RAFT_APPEND_ENTRIES_RESULT || m->type == RAFT_REQUEST_VOTE_RESULT)
        transport_answer(p, &frame);
    else
        (void)transport_send(p, &frame);
}

// The library tells the transferee to stand at its first answer, whatever that acknowledges; one that has not
// yet stored everything ignores it, and nothing could be proposed until the transfer times out. So it is told
// when it has everything.
static bool has_everything(struct quorum *q, raft_id id)
{
    raft_index match = 0;
    return raft_match_index(&q->raft, id, &match) == 0 && match == raft_last_index(&q->raft);
}

static void send_timeout_now(struct quorum *q, struct peer *p)
{
    struct raft_message m = {.type = RAFT_TIMEOUT_NOW};
    m.timeout_now.term = q->raft.current_term;
    m.timeout_now.last_log_index = raft_last_index(&q->raft);
    m.timeout_now.last_log_term = (raft_term)mlog_last_epoch(q->log_store);
    send_small(q, p, &m);
}

void quorum__timeout_now_settle(struct quorum *q)
{
    raft_id id = q->timeout_now_to;
    if (id == 0)
        return;
    if (q->raft.state != RAFT_LEADER || raft_transferee(&q->raft) != id) {
        q->timeout_now_to = 0;
        return;
    }
    struct peer *p = transport_peer(q, id);
    if (!p || !has_everything(q, id))
        return;
    q->timeout_now_to = 0;
    send_timeout_now(q, p);
}

// A leader may be handing over because its own link is slow. If answers then take longer than a transfer may,
// every transfer would time out. So in its second half each tick tells the transferee anyway, which knows
// whether it has everything.
static void remind_transferee(struct quorum *q)
{
    raft_id id = q->raft.state == RAFT_LEADER ? raft_transferee(&q->raft) : 0;
    struct peer *p = id != 0 ? transport_peer(q, id) : NULL;
    if (p && ++q->transfer_ticks >= RAFT_TRANSFER_REMIND_TICKS && transport_connected(p))
        send_timeout_now(q, p);
}

static int io_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *m,
                   raft_io_send_cb cb)
{
    struct quorum *q = quorum_of_io(io);
    struct peer *p = transport_peer(q, m->server_id);
    if (p && transport_connected(p) && !q->close_begun) {
        if (m->type == RAFT_APPEND_ENTRIES)
            send_append(q, p, &m->append_entries);
        else if (m->type == RAFT_INSTALL_SNAPSHOT)
            send_install(q, p, &m->install_snapshot);
        else if (m->type == RAFT_TIMEOUT_NOW && !has_everything(q, p->id))
            q->timeout_now_to = p->id;
        else
            send_small(q, p, m);
    }
    if (cb)
        cb(req, 0);
    return 0;
}

// ---- snapshots (rules 14, 16)
// ------------------------------------------------------------------------------------
static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb);

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb)
{
    struct quorum *q = quorum_of_io(io);
    struct raft_snapshot *s = raft_malloc(sizeof *s);
    MUST(s != NULL && q->current_set != NULL);
    MUST(q->current.index == q->raft.trail.snapshot.index);
    s->index = q->current.index;
    s->term = q->current.term;
    s->configuration_index = q->current_conf_index;
    voter_set_to_configuration(q->current_set, &s->configuration);
    s->n_bufs = 1;
    s->bufs = raft_malloc(sizeof *s->bufs);
    MUST(s->bufs != NULL);
    s->bufs[0].len = MANIFEST_BYTES;
    s->bufs[0].base = raft_malloc(MANIFEST_BYTES);
    MUST(s->bufs[0].base != NULL);
    manifest_encode(&q->current.manifest, s->bufs[0].base);
    cb(req, s, 0);
    return 0;
}

static void install_done(void *data)
{
    struct quorum *q = data;
    struct raft_io_snapshot_put *req = q->install_request;
    raft_io_snapshot_put_cb cb = q->install_cb;
    if (q->closing) { // called back as canceled at the close
        quorum__close_settle(q);
        return;
    }
    q->install_request = NULL;
    quorum__enter(q);
    cb(req, 0);
    quorum__leave(q);
}

static void put_install(struct quorum *q, struct raft_io_snapshot_put *req,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct manifest m;
    MUST(manifest_decode(slice_of(snapshot->bufs[0].base, snapshot->bufs[0].len), &m));
    q->install_request = req;
    q->install_cb = cb;
    MUST(q->install_image && q->install_info.index == snapshot->index);
    struct snapshot_file f = {m, snapshot->index, snapshot->term, node_wall(q->opts.node)};
    struct mlog_base base = {snapshot->index, (leader_epoch)snapshot->term, m.end_offset};
    q->current = f;
    voter_set_unref(q->current_set);
    q->current_set = voter_set_ref(q->install_info.voters);
    q->current_conf_index = snapshot->configuration_index;
    quorum__snapshots_add(q, &f);
    quorum__sets_reset(q, snapshot->configuration_index, q->install_info.voters);
    mlog_reset(q->log_store, &base, install_done, q);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct quorum *q = quorum_of_io(io);
    (void)trailing;
    if (q->raft.legacy.snapshot_install) {
        put_install(q, req, snapshot, cb);
        return 0;
    }
    MUST(q->take.request == NULL && q->take.image != NULL);
    q->take.request = req;
    q->take.cb = cb;
    q->take.info.index = snapshot->index;
    q->take.info.term = snapshot->term;
    q->take.info.conf_index = snapshot->configuration_index;
    const struct set_at *known =
        quorum__set_at(q, snapshot->index); // a later change may have taken members out
    q->take.info.voters =
        voter_set_from_configuration(&snapshot->configuration, known ? known->set : quorum__voters(q), NULL);
    q->take.info.dynamic = voter_set_is_dynamic(q->take.info.voters);
    quorum__snapshot_start(q);
    return 0;
}

// ---- start, load, close
// ------------------------------------------------------------------------------------------
static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                   raft_index *start_index, struct raft_entry *entries[], size_t *n_entries)
{
    struct quorum *q = quorum_of_io(io);
    *term = (raft_term)q->state.term;
    *voted_for = q->state.voted < 0 ? 0 : quorum__id_of(q, q->state.voted, q->state.voted_directory);
    *snapshot = NULL;
    *start_index = 1;
    *entries = q->load_entries;
    *n_entries = q->load_count;
    q->load_entries = NULL;
    if (q->current.index == 0)
        return 0;
    struct raft_snapshot *s = raft_malloc(sizeof *s);
    MUST(s != NULL);
    s->index = q->current.index;
    s->term = q->current.term;
    s->configuration_index = q->current_conf_index;
    voter_set_to_configuration(q->current_set, &s->configuration);
    s->n_bufs = 1;
    s->bufs = raft_malloc(sizeof *s->bufs);
    MUST(s->bufs != NULL);
    s->bufs[0].len = MANIFEST_BYTES;
    s->bufs[0].base = raft_malloc(MANIFEST_BYTES);
    MUST(s->bufs[0].base != NULL);
    manifest_encode(&q->current.manifest, s->bufs[0].base);
    *snapshot = s;
    *start_index = s->index + 1;
    return 0;
}

// Rule 11: the library asks for pre-votes once, then takes a new term with each election that nobody wins.
// One that cannot win, as it lacks entries or was removed, would unseat every leader that hears of its terms.
static void ask_before_next_term(struct quorum *q)
{
    struct raft *r = &q->raft;
    if (r->state != RAFT_CANDIDATE ||
        q->io.time(&q->io) - r->election_timer_start <
            r->candidate_state.randomized_election_timeout + quorum__vote_allowance_ms(q, q->watch.leader))
        return;
    r->candidate_state.in_pre_vote = r->pre_vote;
    r->candidate_state.disrupt_leader = false; // a transfer is over by now
}

// The election timeout is longer for this tick, unless it was set to 0 in order to stand. A follower that
// must not stand yet does not reach it.
void quorum__tick(struct quorum *q)
{
    struct raft *r = &q->raft;
    int state = r->state;
    if (state != RAFT_FOLLOWER && state != RAFT_CANDIDATE) {
        q->tick(&q->io);
        return;
    }
    unsigned *timeout_ms = state == RAFT_FOLLOWER ? &r->follower_state.randomized_election_timeout
                                                  : &r->candidate_state.randomized_election_timeout;
    unsigned before_ms = *timeout_ms;
    unsigned longer_ms = before_ms > 0 ? before_ms + quorum__vote_allowance_ms(q, q->watch.leader) : 0;
    if (state == RAFT_FOLLOWER && !returning_may_stand(q))
        longer_ms = UINT_MAX;
    *timeout_ms = longer_ms;
    q->tick(&q->io);
    if (r->state == state && *timeout_ms == longer_ms)
        *timeout_ms = before_ms;
}

// Rule 12: with the heartbeat timeout at 1 every tick sends one, so that idle peers are not put back to
// probing.
static void tick_fire(struct node_timer *t)
{
    struct quorum *q = LIST_ENTRY(t, struct quorum, tick_timer);
    node_timer_start(q->opts.loop, t, q->tick_ms);
    quorum__note_space(q);
    if (q->closing && q->close_begun)
        return;
    returning_report(q);
    remind_transferee(q);
    quorum__hand_over_tick(q);
    quorum__deleted_files_tick(q);
    quorum__snapshot_poll(q);
    voter_search_report(q);
    clone_check_tick(q);
    kafka_voters_tick(q);
    bool promotee_is_away = quorum__promotee_is_away(q);
    quorum__enter(q);
    raft_set_heartbeat_timeout(&q->raft, 1);
    unsigned round_ms = q->raft.max_catch_up_round_duration;
    if (promotee_is_away)
        raft_set_max_catch_up_round_duration(&q->raft, 0); // the library ends the promotion
    ask_before_next_term(q);
    quorum__tick(q);
    raft_set_max_catch_up_round_duration(&q->raft, round_ms);
    raft_set_heartbeat_timeout(&q->raft, q->tick_ms);
    quorum__leave(q);
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    struct quorum *q = quorum_of_io(io);
    q->tick_ms = msecs;
    q->tick = tick;
    q->recv = recv;
    q->tick_timer.fire = tick_fire;
    node_timer_start(q->opts.loop, &q->tick_timer, msecs);
    return 0;
}

// Rule 25. The log thread is idle by now: nothing of the library's memory is in use any more.
static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct quorum *q = quorum_of_io(io);
    node_timer_stop(q->opts.loop, &q->tick_timer);
    node_timer_stop(q->opts.loop, &q->vote_timer);
    for (struct list_node *n; (n = list_pop(&q->appends)) != NULL;) {
        struct pending_append *a = LIST_ENTRY(n, struct pending_append, link);
        a->cb(a->req, RAFT_CANCELED);
        mem_free(a);
    }
    if (q->take.request) {
        struct raft_io_snapshot_put *req = q->take.request;
        q->take.request = NULL;
        q->take.cb(req, RAFT_CANCELED);
    }
    if (q->install_request) {
        struct raft_io_snapshot_put *req = q->install_request;
        q->install_request = NULL;
        q->install_cb(req, RAFT_CANCELED);
    }
    if (cb)
        cb(io);
}

void quorum__io_init(struct quorum *q)
{
    q->io = (struct raft_io){.version = 1,
                             .capacity = USHRT_MAX,
                             .impl = q,
                             .init = io_init,
                             .close = io_close,
                             .load = io_load,
                             .start = io_start,
                             .set_term = io_set_term,
                             .set_vote = io_set_vote,
                             .send = io_send,
                             .append = io_append,
                             .truncate = io_truncate,
                             .snapshot_put = io_snapshot_put,
                             .snapshot_get = io_snapshot_get,
                             .time = io_time,
                             .random = io_random};
}
