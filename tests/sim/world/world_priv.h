// SPDX-License-Identifier: Apache-2.0
// The simulated world from inside: events, executors, connections, heaps.
#ifndef KRAFT_SIM_WORLD_PRIV_H
#define KRAFT_SIM_WORLD_PRIV_H

#include <setjmp.h>
#include "core/base/mem.h"
#include "tests/sim/world/world.h"

#define WORLD_HOSTS_MAX 48
#define WORLD_FILES_MAX 16384 // that a process may hold
#define WORLD_TEXT 256
#define WORLD_NEVER UINT64_MAX

enum world_event_kind {
    EVENT_TASK,    // a posted task
    EVENT_TIMER,   // a timer is due
    EVENT_JOB,     // a pool runs a job
    EVENT_DONE,    // and its loop hears of it
    EVENT_FREE,    // its thread has returned from its calls
    EVENT_WAKE,    // a loop that was busy goes on
    EVENT_BYTES,   // bytes reach an end of a connection
    EVENT_RETRY,   // they could not: once more
    EVENT_ACK,     // acknowledgements of bytes may have arrived
    EVENT_DRAINED, // the output of an end has left
    EVENT_RESUME,  // an end takes frames again
    EVENT_CLOSED,  // an end is told that it is over
    EVENT_RESET,   // a RST arrives
    EVENT_LOST,    // an end whose peer vanished sends into the void
    EVENT_CONNECT, // a dial reaches its target
    EVENT_ACCEPT,  // a listener gets a connection
    EVENT_DIALLED, // a dial has its outcome
    EVENT_CALL,    // somebody's callback outside of every node
    EVENT_KINDS,
};

struct world_event {
    mono_us at;             // due
    uint64_t seq;           // order among equals
    struct node *node;      // in whose context; counted; NULL: the world's own
    struct node_loop *loop; // on which of its loops; NULL: on none (jobs)
    void *data;             // owned by the world's heap
    enum world_event_kind kind;
};

// What runs an event and what drops it when its node is dead; both give `data` back.
struct world_event_ops {
    const char *name; // in traces
    void (*run)(struct world *w, struct world_event *e);
    void (*drop)(struct world *w, void *data);
};
extern const struct world_event_ops world_event_ops[EVENT_KINDS];

struct node_loop {
    struct node *node;       // owner
    struct node_loop *next;  // in node.loops
    char name[32];           // for people
    mono_us last_post;       // tasks keep their order
    mono_us busy_until;      // a call on the disk keeps it; WORLD_NEVER: until the disk heals
    unsigned held;           // events that wait for it in node.held
    bool is_waking;          // an EVENT_WAKE is under way
    struct node_hook *hooks; // turn-end hooks, in order
    atomic_int users;        // claims only: connections go to the loops in turn
};
struct node_pool {
    struct node *node;      // owner
    struct node_pool *next; // in node.pools
    char name[32];          // for people
    unsigned threads;       // workers
    mono_us free_at[8];     // when each worker is free
    mono_us queued_since;   // when a job last found a free worker
    unsigned busy;          // workers whose calls wait
};
struct node_listener {
    struct node *node;          // owner
    struct node_listener *next; // in node.listeners
    struct node_listen_opts opts;
    uint16_t port;
    bool closed;
    unsigned turn; // of its loops
};

// Bytes on their way to an end of a connection.
struct parcel {
    struct parcel *next;    // in the order of sending
    struct node_conn *from; // counted
    mono_us at, since;      // due; when it was sent
    mono_us leaves;         // the loop that sent it may be busy until then
    size_t passed;          // of its bytes, through a narrow link
    bool end;               // no bytes: the other end is gone
    int reason;             // and why
    size_t len;
    uint8_t bytes[];
};

// One end of a connection. Lives until its owner is through with it and no event speaks of it.
struct node_conn {
    struct world *w;
    uint64_t id;            // of the connection, the same at both ends
    bool dialer;            // the end that dialled
    uint32_t magic;         // of the dial
    unsigned refs;          // events, parcels, and one of the owner's
    struct node *node;      // owner; NULL once it has died
    struct node_loop *loop; // for life
    struct node_conn *peer; // other end; NULL when that is gone
    struct world_host *host, *peer_host;
    uint16_t port; // of the listener
    struct node_conn_ops ops;
    bool has_ops;
    void *data;
    struct node_conn_limits limits;
    uint8_t *in; // received, not yet a frame
    size_t in_pos, in_len, in_cap;
    struct parcel *wire, *wire_last; // to this end, oldest first
    mono_us last_arrival;            // of what was sent to this end: order is kept
    bool retrying;                   // an EVENT_RETRY is under way
    size_t unacked;                  // bytes that arrived here of which the sender does not know
    mono_us unacked_since;           // when that began
    size_t queued;                   // bytes sent from this end and not acknowledged
    bool above_low;                  // `drained` is owed
    bool lost;                       // the peer vanished without a word
    mono_us lost_since;              // when this end first sent into the void; 0: not yet
    unsigned paused;                 // nested
    bool doomed;                     // a RST is on its way
    bool closed;                     // `closed` was or will be called
    struct node_conn *next_of, **of; // in node.conns
};

struct heap_block {
    struct heap_block *prev, *next; // of the same owner; NULL owner: no list
    struct node *owner;             // NULL: the world or the test
    size_t size;                    // of the user's part
    void *base;                     // what libc gave: before the block where an alignment was asked for
    uint64_t magic;                 // HEAP_MAGIC while in use
};

#define WORLD_LONG_CALLS 256
struct world_long_call {
    enum world_disk_call kind;
    char dir[12]; // the first folder of its path
    mono_us since, until;
};

struct node {
    struct world *w;
    struct world_host *host;
    bool dead;
    uint64_t events; // that speak of it; a dead node goes with the last one
    struct node_loop *loops;
    struct node_pool *pools;
    unsigned jobs; // queued, or waiting for their `done`
    struct node_listener *listeners;
    struct node_conn *conns;
    unsigned conns_count;
    struct heap_block *blocks; // its memory
    uint64_t heap_bytes, heap_peak;
    unsigned blocks_count;    // of them
    uint64_t rng;             // its own random numbers
    struct world_event *held; // due, but it is paused, its loop is busy or its disk is stuck; in order
    size_t held_count, held_cap;
    struct world_event *outbox; // made by a loop after a call that hangs: they come when that returns
    size_t outbox_count, outbox_cap;
    uint64_t known_names;                                // hosts, as bits by number
    struct world_long_call long_calls[WORLD_LONG_CALLS]; // on its disk
};

struct world_disk_fs {
    struct vfs fs; // wrapper
    struct world_host *host;
};
struct world_pipe {
    uint32_t rate; // bytes a second; 0: no limit
    mono_us free_at;
};
struct world_host {
    struct world *w;
    char name[64];
    unsigned number;
    unsigned zone; // 0 none
    struct vfs_faulty *disk;
    struct world_disk_fs fs;
    struct node *node; // running; NULL: down
    uint64_t boots;
    enum world_death death;   // of the last process
    char stopped[WORLD_TEXT]; // reason of node_stop; empty: none
    bool off;                 // without power
    bool paused;
    uint64_t crash_in;                  // changing calls until a crash; 0: none
    bool crash_machine;                 // and of which kind
    uint64_t disk_calls;                // changing ones by its nodes
    uint32_t disk_us_min, disk_us_max;  // 0: the world's
    mono_us disk_heals_at;              // from then on it is as the world's
    uint32_t job_us_min, job_us_max;    // 0: the disk's
    bool stuck;                         // disk answers nothing
    const char *stuck_dir;              // in this folder; NULL: in any
    uint32_t disk_rate;                 // bytes a second; 0: no limit
    mono_us written_back;               // when it will have written all appends so far
    mono_us stamped;                    // when an append last waited for the file system's journal
    struct world_pipe in, out;          // its link
    uint32_t cpu_run_us, cpu_period_us; // it runs for the first part of each period; 0: always
    bool lookups_fail;
    struct vfs_file *open[WORLD_FILES_MAX];
    unsigned open_count;
    struct world_memory *memories; // that outlive its processes
    mono_us clock_at, clock_base;  // its clock said `base` at world time `at` ...
    int32_t clock_ppm;             // ... and has run that much faster since
    mono_us mono_origin;           // what its clock said when the machine started
    int64_t wall_jump_ms;          // sum of the jumps
};

#define WORLD_CLOSED_PORTS_MAX 2 // on one link: a node has no more listeners

struct world_closed_port {
    uint16_t port;
    uint8_t rule; // enum world_port_rule
};

struct world_link {
    struct world_closed_port closed[WORLD_CLOSED_PORTS_MAX]; // at the far end
    bool cut;                                                // bytes are lost
    uint32_t us_min, us_max;                                 // extra delay
    uint32_t loss;                                           // per million
};

struct world {
    uint64_t rng;
    mono_us now;
    uint64_t seq, conn_ids, events;
    struct world_event *heap; // binary heap by (at, seq)
    size_t heap_count, heap_cap;
    struct world_times times;
    struct world_host *hosts[WORLD_HOSTS_MAX];
    unsigned hosts_count;
    struct world_link links[WORLD_HOSTS_MAX][WORLD_HOSTS_MAX]; // [from][to]
    struct node *current;                                      // whose code runs; memory is booked to it
    struct node_loop *loop;                                    // on which loop; NULL: a pool job
    enum world_disks disks;
    mono_us job_until;      // as a loop's busy_until, of a job whose calls wait; else 0
    mono_us job_extra_us;   // see world_prolong_job
    jmp_buf *escape;        // where a death goes
    enum world_death dying; // why
    struct mem_hooks hooks;
    uint8_t fresh_byte;  // what fresh memory is filled with
    uint64_t memory_rng; // where blocks lie; 0: as they come
    uint64_t hash;       // of all that happened
    void (*trace)(void *data, mono_us now, const char *host, const char *text);
    void *trace_data;
    void (*observer)(void *data, struct world_host *h);
    void *observer_data;
    bool observing; // not again inside of it
    void (*send)(void *data, struct world_host *from, struct world_host *to, uint64_t conn,
                 const uint8_t *bytes, size_t len);
    void *send_data;
    void (*death)(void *data, struct world_host *h, enum world_death how);
    void *death_data;
    void (*discard)(void *data, struct world_host *h, const char *path, uint64_t from);
    void *discard_data;
};

// ---- events
void world_schedule(struct world *w, mono_us at, enum world_event_kind kind, struct node *node,
                    struct node_loop *loop, void *data);
void world_push(struct world *w, const struct world_event *e); // as it is: time and order kept
void world_release_held(struct node *n);                       // everything held is looked at again
void world_release_outbox(struct node *n);                     // it leaves now
// The time at which what runs now can be seen from outside: its loop may be busy. WORLD_NEVER: not yet known.
mono_us world_leaves_at(const struct world *w);

// ---- memory of the world itself, whoever runs
void *world_alloc(struct world *w, size_t size);
void world_release(struct world *w, void *p);
// Books memory to nobody until world_leave (the disk's, the connections').
struct node *world_enter_none(struct world *w);
void world_leave(struct world *w, struct node *was);
void world_heap_init(struct world *w);
void world_heap_drop(struct node *n);

// ---- nodes
// Runs fn in a node's context on a loop (or none); false: it died inside.
bool world_in_context(struct world *w, struct node *n, struct node_loop *loop, void (*fn)(void *),
                      void *data);
// The process of `h` dies here, in the middle of what it does. `w->current` is its node.
void world_die(struct world_host *h, enum world_death how) __attribute__((noreturn));
void world_turn_end(struct node_loop *loop);
void world_conns_drop(struct node *n, bool silent); // silent: no peer learns of it
void world_wire_unstick(struct node_conn *c);       // what the other end's loop could not send leaves now
// A process of `h`, or the machine, ends: what it could not send yet is lost with it. Before
// world_conns_drop.
void world_wires_abandon(struct world_host *h, bool machine, bool silent);
void world_conn_reset(struct node_conn *c); // both ends, see world_reset_links
void world_host_end(struct world_host *h, enum world_death how, bool machine, bool silent);
void world_disk_init(struct world_host *h);
// The thread that runs waits for this call. `bytes`: of an append.
void world_disk_wait(struct world_host *h, enum world_disk_call kind, const char *path, size_t bytes);
bool world_job_must_wait(const struct world_event *e);
mono_us world_disk_us(struct world_host *h, mono_us at); // how long its disk takes for a sync then; drawn
mono_us world_job_us(struct world_host *h, mono_us at);  // and a pool for a job
void world_disk_forget_memories(struct world_host *h);   // the machine has stopped
void world_disk_drop(struct world_host *h);              // gives back what the dead node held open

// ---- links and clocks
enum world_port_rule world_port_rule(const struct world *w, const struct world_host *dialer,
                                     const struct world_host *listener, uint16_t port);
struct world_link *world_link(struct world *w, const struct world_host *from, const struct world_host *to);
mono_us world_net_delay(struct world *w, const struct world_host *from, const struct world_host *to);
mono_us world_host_clock(const struct world_host *h);          // its clock, drift included
mono_us world_until(const struct world_host *h, mono_us mono); // world time at which it says so

// ---- what happened: goes into the hash, and into the trace where there is one. `what` and `name` are words.
void world_mark(struct world *w, const struct world_host *h, const char *what, const char *name, uint64_t a,
                uint64_t b);

// ---- what the table of events is made of
void world_task_event(struct world *w, struct world_event *e);
void world_timer_event(struct world *w, struct world_event *e);
void world_job_event(struct world *w, struct world_event *e);
void world_done_event(struct world *w, struct world_event *e);
void world_free_event(struct world *w, struct world_event *e);
void world_wake_event(struct world *w, struct world_event *e);
void world_bytes_event(struct world *w, struct world_event *e);
void world_retry_event(struct world *w, struct world_event *e);
void world_ack_event(struct world *w, struct world_event *e);
void world_drained_event(struct world *w, struct world_event *e);
void world_resume_event(struct world *w, struct world_event *e);
void world_closed_event(struct world *w, struct world_event *e);
void world_reset_event(struct world *w, struct world_event *e);
void world_lost_event(struct world *w, struct world_event *e);
void world_connect_event(struct world *w, struct world_event *e);
void world_accept_event(struct world *w, struct world_event *e);
void world_dialled_event(struct world *w, struct world_event *e);
void world_conn_drop(struct world *w, void *data);    // data: a counted end
void world_closing_drop(struct world *w, void *data); // data: struct closing
void world_accept_drop(struct world *w, void *data);  // data: struct accepting
void world_dialing_drop(struct world *w, void *data); // data: struct dialing

#endif
