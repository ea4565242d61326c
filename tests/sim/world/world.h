// SPDX-License-Identifier: Apache-2.0
// A whole cluster's world in one process: virtual time, loops, pools, connections and disks, all drawn from
// one seed.
//
// It implements the node interface (core/base/node.h) by its link names, so production code runs in it
// unchanged. Everything is an event in one queue; each event runs in the context of one node. A crash drops a
// node whole: its events, its connections and its memory. Call every function here from outside of a node's
// events: the test itself, a world_at callback, the observer. Only what says "anywhere" may also be called
// from a hook that runs inside of a node (send observer, trace, death).
#ifndef KRAFT_SIM_WORLD_H
#define KRAFT_SIM_WORLD_H

#include "core/base/node.h"
#include "tests/sim/disk/vfs_faulty.h"

struct world;
struct world_host; // a machine: a name, a disk, and at most one running node

struct world_times {
    uint32_t net_us_min, net_us_max;   // delay of bytes on a connection
    uint32_t disk_us_min, disk_us_max; // duration of a job on a pool
    uint32_t post_us_max;              // delay of a posted task
    uint32_t zone_us;                  // further delay of bytes between two zones
};

struct world *world_new(uint64_t seed); // takes over the memory hooks until world_free
void world_free(struct world *w);       // crashes what still runs
uint64_t world_random(struct world *w); // from the seed
uint64_t world_between(struct world *w, uint64_t min, uint64_t max); // inclusive
mono_us world_now(const struct world *w);                            // anywhere
void world_set_times(struct world *w, const struct world_times *t);
// Blocks of memory lie elsewhere and hold something else when they are fresh: nothing that happens may hang
// on it. Before the first host.
void world_shake_memory(struct world *w, uint64_t seed);

// ---- running
// ------------------------------------------------------------------------------------------------
bool world_step(struct world *w);             // runs the next event; false: none is left
void world_run(struct world *w, uint64_t ms); // runs all that is due in the next `ms` and moves time there
// Runs until `done` says so, at most `ms`. False: it never did.
bool world_run_until(struct world *w, uint64_t ms, bool (*done)(void *data), void *data);
uint64_t world_events(const struct world *w); // how many events have run; anywhere
// Calls `fn` at that time, outside of every node: plans and clients hang their actions here. Anywhere.
void world_at(struct world *w, mono_us at, void (*fn)(void *data), void *data);

// ---- hosts and nodes
// ----------------------------------------------------------------------------------------
struct world_host *world_host_new(struct world *w, const char *name); // `name` is what others dial
void world_host_set_zone(struct world_host *h, unsigned zone); // from 1; a host without one is near to all
const char *world_host_name(const struct world_host *h);       // anywhere
unsigned world_host_number(const struct world_host *h);        // in order of making, from 0; anywhere
struct vfs_faulty *world_host_disk(struct world_host *h);
struct vfs *world_host_fs(struct world_host *h);    // for the node's code: its memory is not the node's
struct node *world_boot(struct world_host *h);      // starts a process; the host must be down
struct node *world_host_node(struct world_host *h); // NULL: down
// Runs `fn` in the node's context. False: the node died inside (node_stop, or a crash on a vfs call).
bool world_call(struct node *n, void (*fn)(void *data), void *data);
// The same without a turn of a loop around it: for what makes a node's things or takes them down, after which
// the hooks of its loops may be gone.
bool world_call_bare(struct node *n, void (*fn)(void *data), void *data);
uint64_t world_host_memory(const struct world_host *h);      // bytes that the running node holds
uint64_t world_host_memory_peak(const struct world_host *h); // the most it ever held in this life
// Blocks of memory that the running node holds, but for those of its loops, pools and listeners, which are
// the world's.
unsigned world_host_blocks(const struct world_host *h);
unsigned world_open_files(const struct world_host *h); // handles that the running node holds
unsigned world_host_jobs(const struct world_host *h);  // pool jobs that have not finished
uint64_t world_host_boots(const struct world_host *h); // how often it was booted

// ---- deaths
// ------------------------------------------------------------------------------------------------- The
// process dies at once; connections are reset. `machine`: the disk also loses what was not synced, as the
// seed decides, and monotonic time starts anew. A host that is down: the same for its disk.
void world_crash(struct world_host *h, bool machine);
// The machine loses its power: as a machine's crash, but no peer learns of it; dials time out. A peer with
// bytes under way is reset once the machine is up again, or after its patience. Ends at world_boot or
// world_power_on (the kernel is up and refuses dials).
void world_power_off(struct world_host *h);
void world_power_on(struct world_host *h);
// The n-th call from now on that changes the disk (1 = the next) kills the process in the middle of its code:
// before, in the midst of (a torn write), or after the call, as the seed decides. `machine`: the machine's
// crash. 0 takes it back; so does every other death. Only calls of the node count.
void world_crash_at_call(struct world_host *h, uint64_t n, bool machine);
uint64_t world_disk_calls(const struct world_host *h); // changing calls by nodes of this host so far
enum world_death {
    WORLD_LIVES,   // runs, or was never booted
    WORLD_STOPPED, // by node_stop
    WORLD_CRASHED, // by world_crash, world_power_off
    WORLD_CRASHED_AT_CALL,
};
enum world_death world_host_death(const struct world_host *h); // how the last process ended; boot: lives
const char *world_host_stopped(const struct world_host *h);    // reason of node_stop, or NULL
void world_host_forget_stop(struct world_host *h);
// Told of every death, once the dead node is gone: server structs of it are dangling pointers now. From
// inside of events as from world_crash; it may not boot at once (world_at can).
void world_set_death(struct world *w, void (*fn)(void *data, struct world_host *h, enum world_death how),
                     void *data);

// Called before a node truncates a segment (*.log) at byte `from`, or removes it (0). Inside of the node.
void world_set_discard(struct world *w,
                       void (*fn)(void *data, struct world_host *h, const char *path, uint64_t from),
                       void *data);

// ---- pauses and clocks
// --------------------------------------------------------------------------------------
void world_pause(struct world_host *h); // SIGSTOP: nothing of the node runs, the kernel takes bytes and dials
void world_resume(struct world_host *h); // what waited runs at once, in order
bool world_paused(const struct world_host *h);
void world_host_set_cpu(struct world_host *h, uint32_t run_us, uint32_t period_us); // its share; 0, 0: all
void world_clock_jump(struct world_host *h, int64_t ms);                            // the wall clock only
void world_clock_drift(struct world_host *h, int32_t ppm); // of all its clocks and timers, +-500000
time_ms world_host_wall(const struct world_host *h);       // what node_wall says there; anywhere
mono_us world_host_mono(const struct world_host *h);       // what node_clock says there; anywhere

// ---- network
// ------------------------------------------------------------------------------------------------
void world_cut(struct world *w, struct world_host *a, struct world_host *b,
               bool cut);                                            // both ways; bytes wait, dials time out
void world_cut_all(struct world *w, struct world_host *a, bool cut); // every link of a host
// Only what goes from `from` to `to` is lost. The other way bytes arrive, but are not acknowledged: little
// gets through, and the sender gives the connection up in the end.
void world_cut_one_way(struct world *w, struct world_host *from, struct world_host *to, bool cut);
// A firewall's rule for connections that `dialer` makes to a port of `listener`, established ones included.
enum world_port_rule { WORLD_PORT_OPEN, WORLD_PORT_DROPS, WORLD_PORT_REFUSES };
void world_set_port(struct world *w, struct world_host *dialer, struct world_host *listener, uint16_t port,
                    enum world_port_rule rule);
bool world_is_cut(const struct world *w, const struct world_host *from, const struct world_host *to);
// Resets every connection between a and b (NULL: between a and everybody); what is under way is lost, or some
// of it arrives before.
void world_reset_links(struct world *w, struct world_host *a, struct world_host *b);
// Extra delay of what goes from `from` to `to`, drawn for each message; 0, 0 takes it back. Connections
// overtake each other, bytes of one keep their order.
void world_set_link_us(struct world *w, struct world_host *from, struct world_host *to, uint32_t min,
                       uint32_t max);
// Share of messages of which a packet is lost: they and what follows wait for the retransmission.
void world_set_link_loss(struct world *w, struct world_host *from, struct world_host *to,
                         uint32_t per_million);
// Bytes a second that all connections of a host share; 0: no limit.
void world_host_set_link_rates(struct world_host *h, uint32_t in, uint32_t out);
// As in net/dial.c, its process can then dial only the names that it has dialled or kept before.
void world_host_fail_lookups(struct world_host *h, bool fail);
void world_keep_name(struct node_loop *loop, const char *host); // net_keep_name
void world_heal(struct world *w);       // every cut, delay, loss, limit, slow and stuck disk, and every pause
void world_heal_links(struct world *w); // cuts, delays, losses

// Called when a node hands bytes to a connection, before they leave. `conn` names the connection, the same
// for both ends. Anything inside of the sender may be half done: look at the bytes only.
void world_set_send_observer(struct world *w,
                             void (*fn)(void *data, struct world_host *from, struct world_host *to,
                                        uint64_t conn, const uint8_t *bytes, size_t len),
                             void *data);
struct world_conn_info {
    struct world_host *dialer, *listener; // NULL: no such connection
    uint16_t port;                        // of the listener
    uint32_t magic;                       // that the dialer opened with; 0: none
};
struct world_conn_info world_conn(const struct world *w, uint64_t conn); // anywhere
unsigned world_conns(const struct world_host *h);      // connections that the running node holds
unsigned world_conns_lost(const struct world_host *h); // those whose peer vanished without a word

// ---- disks
// -------------------------------------------------------------------------------------------------- More
// faults of one disk: vfs_faulty.h, on world_host_disk.
// A slow disk; 0, 0: as the world's. Jobs of pools take that long, and so does each sync that a loop makes.
void world_host_set_disk_us(struct world_host *h, uint32_t min, uint32_t max);
// Whether every job of such a pool has had to wait for a worker since that time.
bool world_host_has_backlog(struct world_host *h, const char *pool_name, mono_us since);
// From then on it is as the world's again: a loop that syncs many times in one turn comes that far.
void world_host_disk_heals_at(struct world_host *h, mono_us at);
void world_host_set_job_us(struct world_host *h, uint32_t min, uint32_t max); // of the jobs alone
void world_disk_stick(struct world_host *h, bool stuck); // jobs wait; a loop that syncs hangs until it heals
enum world_disks {
    WORLD_JOBS_WAIT,     // a job waits for the disk once, before it runs; node_clock stands still in a turn
    WORLD_CALLS_WAIT,    // each call keeps its loop or its pool's thread, and node_clock shows that
    WORLD_APPENDS_BLOCK, // and as on ext4, some appends wait for the disk too
};
void world_set_disks(struct world *w, enum world_disks disks); // before the first job
// These three need calls that wait. `dir` is a folder of the root, and constant.
void world_host_set_disk_rate(struct world_host *h, uint32_t bytes_per_s); // 0: no limit
void world_disk_stick_dir(struct world_host *h, const char *dir);          // NULL: all
enum world_disk_call { WORLD_APPEND, WORLD_SYNC, WORLD_DIRECT_READ };
mono_us world_disk_call_age(const struct world_host *h, enum world_disk_call kind,
                            const char *dir); // the oldest
// From inside a pool job: it keeps its thread `us` longer, up to `max_us` in all, and is done that much
// later. False on a loop.
bool world_prolong_job(struct world *w, mono_us us, mono_us max_us);
// A disk as a value: what a power cut at this moment would surely leave. The host may run.
struct world_disk;
struct world_disk *world_disk_save(struct world_host *h);
void world_disk_free(struct world *w, struct world_disk *d);
// Puts a saved disk into a host that is down, in the place of its own. The value can be used again.
void world_disk_restore(struct world_host *h, const struct world_disk *d);
void world_disk_copy(struct world_host *from, struct world_host *to); // save and restore
void world_disk_wipe(struct world_host *h);                           // an empty disk; the host is down

// ---- watching
// ----------------------------------------------------------------------------------------------- Called
// after each event that ran and each world_call, with the host concerned (NULL: the world's own).
void world_set_observer(struct world *w, void (*fn)(void *data, struct world_host *h), void *data);
// One line for each event, without pointers: what ran, and what it did to disk and network. NULL: none.
void world_set_trace(struct world *w, void (*fn)(void *data, mono_us now, const char *host, const char *text),
                     void *data);
uint64_t world_trace_hash(const struct world *w); // of all events so far; kept without a trace, too; anywhere
// A line of somebody else's in the trace and in its hash; `h` may be NULL. Anywhere.
void world_note(struct world *w, const struct world_host *h, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
