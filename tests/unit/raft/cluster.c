// SPDX-License-Identifier: Apache-2.0
// The quorum under test: starts and stops its members, proposes, changes its voters.
//
// Longer than other files because all of these verbs work on the same members.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/metadata/image.h"
#include "core/metadata/snapshot.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"

// ---- hooks
// -----------------------------------------------------------------------------------------------------
static void on_image(void *data, struct image *image, log_offset end, leader_epoch epoch)
{
    struct server *s = data;
    (void)epoch;
    cluster_check_image(s, image, end);
    s->image_end = end;
}

static void on_leadership(void *data, bool active, node_id leader, leader_epoch term)
{
    struct server *s = data;
    struct cluster *c = s->c;
    if (c->loud)
        printf("%8.3f server %u: active=%d leader=%d term=%d\n", (double)world_now(c->w) / 1e6, s->number,
               active, leader, term);
    cluster_check_leader(s, active, leader, term);
    cluster_watch_leader(s, leader, term);
    s->active = active;
    s->leader = leader;
    s->term = term;
}

static void on_stopped(void *data)
{
    struct server *s = data;
    s->stopped = true;
    quorum_destroy(s->q);
    s->q = NULL;
}

// ---- members
// ---------------------------------------------------------------------------------------------------
struct quorum_voter cluster_voter(const struct cluster *c, unsigned i)
{
    struct quorum_voter v = {.id = (node_id)i, .endpoints_count = 1, .kraft_version_max = 1};
    if (c->opts.dynamic)
        v.directory_id = c->servers[i].directory;
    (void)snprintf(v.endpoints[0].name, sizeof v.endpoints[0].name, "CONTROLLER");
    (void)snprintf(v.endpoints[0].host, sizeof v.endpoints[0].host, "c%u", i);
    v.endpoints[0].port = c->servers[i].port ? c->servers[i].port : CLUSTER_PORT;
    return v;
}

static void format(struct server *s)
{
    struct cluster *c = s->c;
    struct quorum_voter voters[CLUSTER_MAX];
    struct errmsg msg = {{0}};
    uint8_t value[64];
    struct metadata_record r;
    metadata_record_init(&r, METADATA_FEATURE_LEVEL, 0);
    r.body.feature_level.name = slice_str("metadata.version");
    r.body.feature_level.feature_level = 27;
    size_t size = metadata_record_size(&r);
    assert_true(size <= sizeof value);
    assert_int_equal(metadata_record_encode_into(&r, value), 0);
    struct slice bootstrap = slice_of(value, size);
    for (unsigned i = 0; i < c->opts.voters; i++)
        voters[i] = cluster_voter(c, i);
    struct raft_format f = {.dynamic = c->opts.dynamic || s->unlisted,
                            .voters = voters,
                            .voters_count =
                                c->opts.dynamic && s->number < c->opts.voters ? c->opts.voters : 0,
                            .values = &bootstrap,
                            .values_count = 1,
                            .now = 1};
    struct vfs *fs = world_host_fs(s->host);
    (void)fs->ops->mkdir(fs, "data");
    int err = raft_format_write(fs, CLUSTER_DIR, &f, &msg);
    if (err)
        fail_msg("format: %s", msg.text);
    assert_int_equal(fs->ops->sync_fs(fs, "data"), 0);
    s->formatted = true;
    s->kept = (struct quorum_state){.voted = -1}; // a new disk
}

static bool is_missing(void *data, node_id leader)
{
    return ((struct server *)data)->misses_leader;
}

static void on_cut_off(void *data, bool cut_off)
{
    ((struct server *)data)->cut_off = cut_off;
}

static int accept_magic(struct node_conn *conn, void *data)
{
    struct server *s = data;
    return s->q ? quorum_accept(s->q, conn) : ERR_STATE;
}

// Members here serve none of Kafka's APIs.
static int request_frame(struct node_conn *conn, uint8_t *data, size_t len)
{
    return ERR_UNSUPPORTED;
}

static void request_closed(struct node_conn *conn, int reason) {}

static int accept_requests(struct node_conn *conn, void *data)
{
    static const struct node_conn_ops ops = {.frame = request_frame, .closed = request_closed};
    node_conn_set_ops(conn, &ops);
    return 0;
}

static void start_inside(void *data)
{
    struct server *s = data;
    struct cluster *c = s->c;
    struct node *n = world_host_node(s->host);
    struct quorum_voter voters[CLUSTER_MAX];
    struct node_listener *l;
    for (unsigned i = 0; i < c->opts.voters; i++)
        voters[i] = cluster_voter(c, i);
    struct quorum_endpoint addresses[CLUSTER_MAX];
    for (unsigned i = 0; i < c->count; i++)
        addresses[i] = cluster_voter(c, i).endpoints[0];
    s->loop = node_loop_create(n, "controller");
    if (!s->formatted)
        format(s);
    struct quorum_opts o = {.node = n,
                            .loop = s->loop,
                            .raft_log = node_pool_create(n, "raft-log", 1),
                            .short_pool = node_pool_create(n, "short", 2),
                            .fs = world_host_fs(s->host),
                            .dir = CLUSTER_DIR,
                            .cluster_id = s->cluster_id ? s->cluster_id : CLUSTER_ID,
                            .disk_replaced = s->disk_replaced,
                            .id = (node_id)s->number,
                            .directory_id = s->directory,
                            .addresses = addresses,
                            .addresses_count = c->opts.search ? c->count : 0,
                            .static_voters = c->opts.dynamic || s->unlisted ? NULL : voters,
                            .static_voters_count = c->opts.voters,
                            .election_timeout_ms = c->opts.election_ms,
                            .silence_ms = c->opts.silence_ms,
                            .snapshot_bytes = c->opts.snapshot_bytes,
                            .snapshot_fetch_bytes = c->opts.fetch_bytes,
                            .retention_bytes = c->opts.retention_bytes,
                            .segment_bytes = c->opts.segment_bytes,
                            .trailing_bytes = c->opts.trailing_bytes,
                            .append_bytes = c->opts.append_bytes,
                            .log = &c->log,
                            .hooks = {.data = s,
                                      .on_image = on_image,
                                      .on_leadership = on_leadership,
                                      .is_missing = is_missing,
                                      .on_cut_off = on_cut_off,
                                      .stopped = on_stopped}};
    o.endpoints[o.endpoints_count++] = cluster_voter(c, s->number).endpoints[0];
    struct quorum *q = NULL;
    s->create_err = quorum_create(&o, &q, &s->why);
    if (s->create_err)
        return;
    s->q = q;
    cluster_check_start(s);
    struct node_listen_opts lo = {.host = "",
                                  .port = o.endpoints[0].port,
                                  .loops = &s->loop,
                                  .loops_count = 1,
                                  .limits = {.frame_bytes_max = QUORUM_FRAME_BYTES_MAX},
                                  .magic = QUORUM_MAGIC,
                                  .accept = accept_requests,
                                  .accept_magic = accept_magic,
                                  .data = s};
    assert_int_equal(node_listen(n, &lo, &l, NULL), 0);
}

void cluster_start(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    world_boot(s->host);
    s->active = false;
    s->image_end = -1;
    s->checked = 0;
    s->high_watermark = -1;
    s->commit = 0;
    s->watch = (struct member_watch){0};
    s->stopped = false;
    s->create_err = 0;
    s->q = NULL;
    if (c->loud)
        printf("%8.3f server %u: start\n", (double)world_now(c->w) / 1e6, i);
    (void)world_call(world_host_node(s->host), start_inside, s);
}

void cluster_start_all(struct cluster *c)
{
    for (unsigned i = 0; i < c->opts.voters; i++) {
        cluster_start(c, i);
        if (c->servers[i].create_err)
            cluster_fail("starts-again", "server %u: %s", i, c->servers[i].why.text);
    }
}

void cluster_crash(struct cluster *c, unsigned i, bool machine)
{
    struct server *s = &c->servers[i];
    if (c->loud)
        printf("%8.3f server %u: crash%s\n", (double)world_now(c->w) / 1e6, i,
               machine ? " of the machine" : "");
    cluster_check_keep(s);
    world_crash(s->host, machine);
    s->q = NULL;
    s->active = false;
}

static void shutdown_inside(void *data)
{
    struct server *s = data;
    quorum_shutdown(s->q);
}

static bool is_stopped(void *data)
{
    return ((struct server *)data)->stopped;
}

void cluster_stop(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    cluster_check_keep(s);
    assert_true(world_call(world_host_node(s->host), shutdown_inside, s));
    if (!world_run_until(c->w, 30000, is_stopped, s))
        cluster_fail("liveness", "server %u does not stop", i);
    s->active = false;
    s->memory_left = world_host_memory(s->host);
    world_crash(s->host, false);
}

// ---- life
// ------------------------------------------------------------------------------------------------------
static void write_log(struct log_sink *sink, const struct log_line *line)
{
    struct cluster *c = LIST_ENTRY(sink, struct cluster, log);
    if (c->loud)
        printf("%8.3f   %s %s\n", (double)world_now(c->w) / 1e6, line->message, line->fields);
    c->no_quorum_warnings += strstr(line->message, "no quorum") != NULL;
    bool stranger = c->stranger && strncmp(line->fields, "node=", 5) == 0 &&
                    strtol(line->fields + 5, NULL, 10) == c->stranger;
    if (strstr(line->message, "malformed message") && !c->malformed_allowed && !stranger)
        cluster_fail("members-understand-each-other", "a message of a member is called malformed: %s",
                     line->fields);
}

static struct server *server_of(struct cluster *c, const struct world_host *h)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (c->servers[i].host == h)
            return &c->servers[i];
    }
    return NULL;
}

static void on_death(void *data, struct world_host *h, enum world_death how)
{
    struct server *s = server_of(data, h);
    if (!s)
        return;
    if (s->c->loud && how == WORLD_CRASHED_AT_CALL)
        printf("%8.3f server %u: crashed at a call of its disk\n", (double)world_now(s->c->w) / 1e6,
               s->number);
    s->q = NULL;
    s->active = false;
}

static void on_send(void *data, struct world_host *from, struct world_host *to, uint64_t conn,
                    const uint8_t *bytes, size_t len)
{
    struct cluster *c = data;
    struct server *s = server_of(c, from), *other = server_of(c, to);
    (void)conn;
    if (!s || !s->q || (len > 4 && bytes[4] == 0)) // the latter is a request of Kafka's protocol
        return;
    c->frame_by_position = s->q->state.imported;
    LIST_FOR_EACH(it, &s->q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (other && p->node_id == (node_id)other->number && transport_connected(p))
            c->frame_by_position = p->by_position;
    }
    cluster_check_frame(s, bytes, len);
    cluster_watch_frame(s, bytes, len);
    cluster_rules_frame(s, other, bytes, len);
    if (c->on_frame && other)
        c->on_frame(c->on_frame_data, s, other, bytes, len);
}

static void on_event(void *data, struct world_host *h)
{
    struct server *s = server_of(data, h);
    if (s)
        cluster_watch(s);
}

struct cluster *cluster_new(uint64_t seed, const struct cluster_opts *o)
{
    struct cluster *c = calloc(1, sizeof *c);
    c->w = world_new(seed);
    world_set_death(c->w, on_death, c);
    world_set_send_observer(c->w, on_send, c);
    world_set_observer(c->w, on_event, c);
    c->opts = *o;
    c->count = o->servers > o->voters ? o->servers : o->voters;
    c->log.write = write_log;
    atomic_init(&c->log.level, LOG_LEVEL_INFO);
    c->loud = getenv("KRAFT_TEST_LOUD") != NULL;
    for (unsigned i = 0; i < c->count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%u", i);
        c->servers[i] = (struct server){.c = c, .number = i, .host = world_host_new(c->w, name)};
        for (unsigned k = 0; k < 16; k++)
            c->servers[i].directory.b[k] = (uint8_t)(17 * (i + 1) + k);
    }
    return c;
}

struct attempt {
    struct attempt *next; // of all; freed with the cluster, since a node that dies answers nothing
    struct cluster *c;
    struct server *s;
    unsigned id;
    size_t bytes;
    int err;
    log_offset expected;
};

void cluster_free(struct cluster *c)
{
    cluster_check_free(c);
    world_free(c->w);
    for (struct attempt *a = c->attempts, *next; a; a = next) {
        next = a->next;
        free(a);
    }
    free(c->acked);
    free(c);
}

static void check_stops(struct cluster *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (!world_host_stopped(c->servers[i].host))
            continue;
        if (c->loud)
            printf("%8.3f server %u: stopped itself: %s\n", (double)world_now(c->w) / 1e6, i,
                   world_host_stopped(c->servers[i].host));
        if (c->stops_allowed) {
            world_host_forget_stop(c->servers[i].host);
            vfs_faulty_heal(world_host_disk(c->servers[i].host));
            c->servers[i].q = NULL; // what it said since the last step is not remembered
            c->servers[i].active = false;
        } else
            cluster_fail("nobody-stops-itself", "server %u stopped itself: %s", i,
                         world_host_stopped(c->servers[i].host));
    }
}

void cluster_run(struct cluster *c, uint64_t ms)
{
    world_run(c->w, ms);
    check_stops(c);
    cluster_check(c);
}

int cluster_active(const struct cluster *c)
{
    int best = -1;
    for (unsigned i = 0; i < c->count; i++) {
        if (c->servers[i].q && c->servers[i].active &&
            (best < 0 || c->servers[i].term > c->servers[best].term))
            best = (int)i;
    }
    return best;
}

static bool has_active(void *data)
{
    return cluster_active(data) >= 0;
}

bool cluster_wait_active(struct cluster *c, uint64_t ms)
{
    bool ok = world_run_until(c->w, ms, has_active, c);
    check_stops(c);
    cluster_check(c);
    return ok;
}

// ---- proposals
// -------------------------------------------------------------------------------------------------

static void proposal_name(unsigned id, char *resource, char *key, size_t size)
{
    (void)snprintf(resource, size, "%u", id % 64);
    (void)snprintf(key, size, "key-%u", id);
}

static void answered(void *data, int err, log_offset base)
{
    struct attempt *a = data;
    struct cluster *c = a->c;
    if (err == 0) {
        if (base != a->expected)
            cluster_fail("answer-at-its-offset", "proposal %u came to another offset", a->id);
        if (a->s->image_end <= base)
            cluster_fail("no-answer-before-commit", "proposal %u is answered before its image is out", a->id);
        if (c->acked_count == c->acked_cap) {
            c->acked_cap = c->acked_cap ? c->acked_cap * 2 : 256;
            c->acked = realloc(c->acked, c->acked_cap * sizeof *c->acked);
        }
        c->acked[c->acked_count++] = (struct acked){a->id, base};
    } else {
        assert_int_equal(err, ERR_CANCELED);
        c->unknown++;
    }
}

static void propose_inside(void *data)
{
    struct attempt *a = data;
    char resource[32], key[32];
    struct metadata_record r;
    char *text = malloc(a->bytes + 1);
    memset(text, 'v', a->bytes);
    proposal_name(a->id, resource, key, sizeof key);
    metadata_record_init(&r, METADATA_CONFIG, 0);
    r.body.config.resource_type = CONFIG_RESOURCE_BROKER;
    r.body.config.resource_name = slice_str(resource);
    r.body.config.name = slice_str(key);
    r.body.config.value = slice_of(text, a->bytes);
    size_t size = metadata_record_size(&r);
    uint8_t *value = malloc(size);
    assert_int_equal(metadata_record_encode_into(&r, value), 0);
    struct slice v[8];
    uint32_t count = a->c->opts.records_max ? 1 + a->id % a->c->opts.records_max : 1;
    assert_true(count <= sizeof v / sizeof v[0]);
    for (uint32_t i = 0; i < count; i++)
        v[i] = slice_of(value, size);
    a->expected = quorum_next_offset(a->s->q);
    a->err = quorum_propose(a->s->q, v, count, answered, a);
    free(value);
    free(text);
}

int cluster_propose_bytes(struct cluster *c, size_t bytes)
{
    int leader = cluster_active(c);
    if (leader < 0)
        return ERR_NOTLEADER;
    struct server *s = &c->servers[leader];
    struct attempt *a = calloc(1, sizeof *a);
    *a = (struct attempt){c->attempts, c, s, c->proposed++, bytes, 0, 0};
    c->attempts = a;
    c->bytes_proposed += bytes;
    (void)world_call(world_host_node(s->host), propose_inside, a);
    int err = a->err;
    if (err)
        c->failed++;
    else if (s->q)
        cluster_rules_proposed(s);
    return err;
}

int cluster_propose(struct cluster *c)
{
    return cluster_propose_bytes(c, (size_t)world_between(c->w, 1, 300));
}

struct goal {
    struct cluster *c;
    size_t acked;
};

static bool goal_reached(void *data)
{
    struct goal *g = data;
    return g->c->acked_count >= g->acked;
}

bool cluster_commit(struct cluster *c, unsigned n, uint64_t ms)
{
    for (unsigned i = 0; i < n; i++) {
        struct goal g = {c, c->acked_count + 1};
        if (!cluster_wait_active(c, ms))
            return false;
        if (cluster_propose(c) != 0 || !world_run_until(c->w, ms, goal_reached, &g))
            return false;
    }
    check_stops(c);
    cluster_check(c);
    return true;
}

void cluster_check_acked(struct cluster *c, unsigned i)
{
    struct image *img = quorum_image(c->servers[i].q);
    for (size_t k = 0; k < c->acked_count; k++) {
        char resource[32], key[32];
        proposal_name(c->acked[k].id, resource, key, sizeof key);
        if (slice_is_null(
                image_config_value(img, CONFIG_RESOURCE_BROKER, slice_str(resource), slice_str(key))))
            cluster_fail("metadata-acked-is-durable",
                         "server %u: acknowledged proposal %u (offset %lld) is lost", i, c->acked[k].id,
                         (long long)c->acked[k].base);
    }
    image_unref(img);
}

static bool all_equal(void *data)
{
    struct cluster *c = data;
    int leader = cluster_active(c);
    if (leader < 0)
        return false;
    struct quorum_description d;
    quorum_describe(c->servers[leader].q, &d);
    log_offset end = quorum_log_end(c->servers[leader].q);
    for (uint32_t i = 0; i < d.members_count; i++) {
        struct server *s = &c->servers[d.members[i].voter.id];
        if (d.members[i].is_voter && s->q &&
            (quorum_log_end(s->q) != end || quorum_high_watermark(s->q) != end))
            return false;
    }
    return true;
}

// Every voter knows the same members, at the same endpoints.
static void check_voters(const struct cluster *c, unsigned leader)
{
    const struct voter_set *want = quorum__voters(c->servers[leader].q);
    for (unsigned i = 0; i < c->count; i++) {
        const struct server *s = &c->servers[i];
        const struct quorum_server *own =
            s->q ? voter_set_find_voter(want, (node_id)i,
                                        voter_set_is_dynamic(want) ? s->directory : UUID_ZERO)
                 : NULL;
        const struct voter_set *has = own && own->role == RAFT_VOTER ? quorum__voters(s->q) : NULL;
        bool same = has && has->count == want->count;
        for (uint32_t k = 0; same && k < want->count; k++) {
            const struct quorum_server *a = &want->servers[k], *b = voter_set_find_node(has, a->voter.id);
            same = b && b->role == a->role && uuid_equal(b->voter.directory_id, a->voter.directory_id) &&
                   b->voter.endpoints_count == a->voter.endpoints_count;
        }
        if (has && !same)
            cluster_fail("voters-equality", "server %u knows other voters than the leader", i);
    }
}

void cluster_settle(struct cluster *c, uint64_t ms)
{
    world_heal(c->w);
    mono_us end = world_now(c->w) + ms * 1000;
    struct goal g = {c, c->acked_count + 1};
    do { // a leader that was cut off may still think that it leads
        if (!cluster_wait_active(c, ms))
            cluster_fail("liveness", "no leader %llu ms after healing", (unsigned long long)ms);
        (void)cluster_propose(c);
    } while (!world_run_until(c->w, 500, goal_reached, &g) && world_now(c->w) < end);
    if (!goal_reached(&g))
        cluster_fail("liveness", "nothing is committed after healing");
    if (!world_run_until(c->w, ms, all_equal, c))
        cluster_fail("liveness", "the members do not become equal");
    check_stops(c);
    cluster_check(c);
    int leader = cluster_active(c);
    struct quorum_description d;
    check_voters(c, (unsigned)leader);
    quorum_describe(c->servers[leader].q, &d);
    for (uint32_t i = 0; i < d.members_count; i++) {
        if (d.members[i].is_voter && c->servers[d.members[i].voter.id].q)
            cluster_check_acked(c, (unsigned)d.members[i].voter.id);
    }
}

// ---- membership
// ------------------------------------------------------------------------------------------------
enum change_kind { ADD_VOTER, REMOVE_VOTER, UPDATE_VOTER, UPGRADE };
struct change_call {
    struct cluster *c;
    unsigned i;
    struct quorum *q;
    enum change_kind kind;
};

static void changed(void *data, int err, const char *why)
{
    struct cluster *c = data;
    c->changes_done++;
    c->change_err = err;
    (void)snprintf(c->change_why, sizeof c->change_why, "%s", why);
    if (c->loud)
        printf("%8.3f change: %s (%s)\n", (double)world_now(c->w) / 1e6, err_text(err), why);
}

static void change_inside(void *data)
{
    struct change_call *x = data;
    struct quorum_voter v = cluster_voter(x->c, x->i);
    v.directory_id = x->c->servers[x->i].directory;
    if (x->kind == UPGRADE) {
        quorum_upgrade(x->q, changed, x->c);
    } else if (x->kind == ADD_VOTER) {
        quorum_add_voter(x->q, &v, changed, x->c);
    } else if (x->kind == REMOVE_VOTER) {
        quorum_remove_voter(x->q, v.id, v.directory_id, changed, x->c);
    } else {
        uint32_t more = x->c->servers[x->i].endpoints_more = !x->c->servers[x->i].endpoints_more;
        for (; v.endpoints_count < 1 + more; v.endpoints_count++) {
            v.endpoints[v.endpoints_count] = v.endpoints[0];
            (void)snprintf(v.endpoints[v.endpoints_count].name, sizeof v.endpoints[0].name, "OTHER");
        }
        quorum_update_voter(x->q, &v, changed, x->c);
    }
}

static void change(struct cluster *c, unsigned i, enum change_kind kind)
{
    int leader = cluster_active(c);
    if (leader < 0)
        return;
    struct change_call x = {c, i, c->servers[leader].q, kind};
    (void)world_call(world_host_node(c->servers[leader].host), change_inside, &x);
}

void cluster_add(struct cluster *c, unsigned i)
{
    change(c, i, ADD_VOTER);
}

void cluster_remove(struct cluster *c, unsigned i)
{
    change(c, i, REMOVE_VOTER);
}

void cluster_update(struct cluster *c, unsigned i)
{
    change(c, i, UPDATE_VOTER);
}

void cluster_upgrade(struct cluster *c)
{
    change(c, 0, UPGRADE);
}

struct change_goal {
    struct cluster *c;
    unsigned done;
};

static bool change_reached(void *data)
{
    struct change_goal *g = data;
    return g->c->changes_done >= g->done;
}

bool cluster_wait_change(struct cluster *c, unsigned done, uint64_t ms)
{
    struct change_goal g = {c, done};
    bool ok = world_run_until(c->w, ms, change_reached, &g);
    check_stops(c);
    cluster_check(c);
    return ok;
}
