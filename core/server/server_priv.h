// SPDX-License-Identifier: Apache-2.0
// The assembly's state; private to server*.c, except that core/monitor reads it.
//
// Threads: fields of the broker half belong to the broker loop, those of the controller half to the
// controller loop; what is set before the loops begin to work is constant afterwards; atomics and the mailbox
// cross.
#ifndef KRAFT_SERVER_SERVER_PRIV_H
#define KRAFT_SERVER_SERVER_PRIV_H

#include <stdatomic.h>
#include "core/base/budget.h"
#include "core/base/logline.h"
#include "core/base/mutex.h"
#include "core/config/server_config.h"
#include "core/controller/security/node_logins.h"
#include "core/replica_rules/liveness.h"
#include "core/security/authorizer.h"
#include "core/security/oauth_source.h"
#include "core/server/api/config/tls_config.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/coordinator/txn_service.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/image_applier.h"
#include "core/server/controller_client/broker_lifecycle.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/controller_client/controller_membership.h"
#include "core/server/active/controller_node.h"
#include "core/server/controller_client/controller_registration.h"
#include "core/server/controller_client/dir_assignments.h"
#include "core/server/controller_client/load_reports.h"
#include "core/server/controller_client/log_reports.h"
#include "core/server/controller_client/login_reports.h"
#include "core/server/controller_client/forward.h"
#include "core/server/isr/isr_proposals.h"
#include "core/server/controller_client/metadata_follower.h"
#include "core/server/controller_client/producer_ids.h"
#include "core/server/liveness/liveness_check_client.h"
#include "core/server/controller_client/voter_directory.h"
#include "core/server/isr/latency_meter.h"
#include "core/server/fetcher/replica_fetchers.h"
#include "core/server/health/problem_watch.h"
#include "core/server/liveness/reach.h"
#include "core/server/liveness/suspects.h"
#include "core/server/request/admission.h"
#include "core/server/server.h"
#include "core/server/watchdog.h"
#include "storage/file_cache.h"
#include "storage/vfs.h"

#define SERVER_ENDPOINTS_MAX 40 // places to look for controllers: voters, bootstrap servers, this node

// Of the broker or of the controller.
struct server_quotas {
    struct quota_ledger *ledger;
    struct admission *admission;
};

// A listener and what its connections are handed.
struct server_listener {
    struct request_listener request;      // first member: what request_accept gets
    struct server *server;                // whose
    const struct config_endpoint *config; // name, host, port
    struct node_listener *socket;         // NULL until it is open
    struct request_loop **loops;          // of its connections
};

struct server {
    struct server_opts opts;            // as given, with copies
    const struct server_config *config; // opts.config
    char *cluster_id;                   // copy
    struct uuid *log_dir_ids;           // copy
    struct node *node;                  // opts.node
    struct log_sink *log;               // opts.log
    struct budget budget;               // of memory
    struct watchdog *watchdog;          // of the disks and loops; opts.fs goes through it

    // loops, pools, listeners
    struct node_loop **data_loops;                           // of broker listeners
    unsigned data_loops_count;                               // of them
    struct node_loop *broker_loop;                           // lifecycle and metadata; NULL without the role
    struct node_loop *controller_loop;                       // NULL without the role
    struct node_pool *pool_short, *pool_long;                // jobs that may block
    struct node_pool *pool_raft;                             // log of the quorum
    struct server_listener *listeners;                       // of config->listeners
    uint32_t listeners_count;                                // of them
    struct server_quotas broker_quotas, controller_quotas;   // of their listeners
    atomic_bool broker_accepts;                              // unfenced for the first time
    atomic_bool controller_accepts;                          // the quorum runs
    struct image *tls_image;                                 // whose config the certificates have seen
    struct vfs_file *metadata_lock;                          // of a metadata directory that no log_dir locks
    struct controller_endpoint places[SERVER_ENDPOINTS_MAX]; // where controllers may be
    unsigned places_count;                                   // of them
    struct dial_security to_brokers, to_controllers;         // of outgoing connections
    struct voter_directory *voters;                          // as this node last knew them
    struct server_sasl *sasl;                                // logins in both directions
    struct server_copies *copies;                            // of the metadata, for backups and recoveries

    // broker half
    struct broker broker;                                        // the data path
    bool broker_ready;                                           // broker_init has succeeded
    struct controller_channel *heartbeats, *forwards, *metadata; // lines to the active controller
    struct metadata_history *history;                            // which controllers it may follow
    struct forwarder *forwarder;                                 // admin requests
    struct producer_ids *producer_ids;                           // blocks
    struct dir_assignments *dirs;                                // which replica is where
    struct controller_channel *isr_changes;                      // never waits behind admin requests
    struct log_reports *log_reports;                             // losses, and logs for elections
    struct load_reports *load_reports;                           // for the autopilot
    struct latency_meter *latency_meter;                         // of the partitions it leads
    bool was_slow;                                               // by the last latency report
    struct isr_proposals *proposals;                             // of the partitions it leads
    struct node_job stop_job;                                    // reviews its leaders while it stops
    struct stop_review *stop_review;                             // owned; NULL before the first
    struct replica_fetchers *fetchers;                           // of the partitions it follows
    struct broker_lifecycle *lifecycle;                          // registration and heartbeats
    struct metadata_follower *follower; // without the controller role, or while `cut_off` or `under_kafka`
    struct log_dir *metadata_dir;       // of the follower; the server's own when `metadata_dir_owned`
    bool metadata_dir_owned;            // it is no entry of log.dirs
    struct file_cache *metadata_files;  // of an owned one
    struct config_endpoint *advertised; // with the ports that were got
    struct image_applier *applier;      // applies images to the partitions
    struct image *published;            // by broker_publish; NULL before the first one
    broker_epoch *lifecycle_epochs;     // in the clean marks of `lifecycle_dirs`
    bool registration_in_doubt;         // the broker stopped without the answer to it
    struct uuid *lifecycle_dirs;        // ids of the directories that were online at the start
    struct uuid incarnation;            // of this process's broker; zero without the role
    struct connection_watch *connection_watch; // connections to the other brokers; NULL when turned off
    struct suspects suspects;                  // what they have shown
    struct server_isolation *isolation;        // NULL without a failure detector
    atomic_bool turns_away;                    // it is isolated, and refuses connections for a while
    int64_t min_isr_seen;                      // dynamic min.insync.replicas in the last image; 0 none
    bool leaving;                              // the controlled shutdown has begun
    struct uuid offline_dirs[64];              // that failed before the lifecycle began
    uint32_t offline_dirs_count;               // of them

    // images on their way from the controller loop
    struct mutex mail_lock;     // guards `mail`
    struct image *mail;         // newest; NULL: taken
    struct node_task mail_task; // to the broker loop
    atomic_bool mail_posted;    // it is under way

    struct node_task leader_task; // another leader: to the broker loop
    atomic_bool leader_posted;    // it is under way
    _Atomic uint64_t leader;      // the newest one: epoch in the high half, node id in the low one

    struct reach *reach;                          // which nodes cannot connect to which
    struct liveness_check_client *liveness_check; // NULL when quick failover is off
    struct image *newest;                         // broker loop of a combined node: from either source
    atomic_bool cut_off;                          // no leader sends the log to the quorum member
    atomic_bool under_kafka;                      // the heartbeats go to a controller of Apache Kafka
    struct node_task cut_off_task;                // tells the broker loop
    atomic_bool cut_off_posted;                   // it is under way

    // controller half
    struct controller_opts controller_opts;           // decider's
    struct config_validator *validator;               // of config changes
    struct request_loop controller_requests;          // connections of the controller listener
    struct request_loop *controller_requests_list[1]; // the same as a list
    struct controller_node *controller;               // quorum and queue
    struct controller_channel *registrations;         // on the controller loop
    struct controller_registration *registration;     // this controller's
    struct controller_membership *membership;         // its place in a dynamic quorum
    struct server_observer *observer;                 // follows the quorum while this controller is no voter
    struct quorum_search *search;                     // for controllers of other quorums
    struct config_endpoint
        *controller_endpoints; // config->controller_advertised, with the ports that were got

    struct listener_check *listener_check;               // on the signal loop
    struct problem_watch broker_watch, controller_watch; // each on the loop of its half

    // access control
    struct authorizer authorizer; // in use if config->authorizer
    struct image *peer_acls; // controller loop: the ACLs that admitted a quorum peer who is no super user
    char **peer_users;       // controller loop: the SCRAM users as which quorum peers have logged in
    uint32_t peer_users_count;
    struct scram_login own_logins[NODE_LISTENER_KINDS]; // constant after server_sasl_start
    struct login_reports *login_reports; // on the broker loop if there is one, else on the controller loop

    // start and stop
    struct node_task space_task;   // a log directory is full or has room again: to the broker loop
    atomic_bool space_task_posted; // it is under way
    struct node_task start_broker, start_controller, stop_broker, stop_controller; // the steps
    _Atomic node_id active_controller;                                             // as last seen; -1
    bool controller_announced; // `running` was called for a controller-only node
};

void server_budget_loop(struct server *s, struct request_loop *loop); // after request_loop_init
void server_init_authorizer(struct server *s);
void server_guard_listener(struct server *s, struct request_listener *listener);
// Whether a connection may carry Raft messages. `peer` is NULL if it has not logged in.
bool server_admits_peer(struct server *s, const struct request_context *peer);
// Makes peers connect again if the ACLs that admitted them have changed, or one's user is gone.
void server_recheck_peers(struct server *s, const struct image *image);
void server_forget_peers(struct server *s); // after the loops have ended
// Call before the listener is opened. It starts with the limits in the node's file.
void server_quotas_add_listener(struct server *s, struct server_listener *l);
uint32_t server_quotas_accept_delay(void *listener, unsigned pending); // for node_listen_opts
// Applies dynamic limits to the broker. The controller keeps those of the file, so that a wrong value can
// neither break the quorum nor block its own correction.
void server_quotas_update(struct server *s, const struct image *image);
void server_quotas_fini(struct server_quotas *q);

// server_hand_over.c; on the broker loop
void server_review_leaders(void *server, int64_t waited_ms); // broker_lifecycle_opts.review_leaders

// server_latency.c; on the broker loop
void server_latency_measured(void *server);
void server_latency_tag(void *server, struct kp_unknown_tags *tags, struct arena *arena); // for heartbeats
void server_latency_answered(void *server, const struct kp_unknown_tags *tags);           // likewise

// server_failover.c; on the broker loop, except for the last two
void server_failover_start(struct server *s);
void server_failover_image(struct server *s, const struct image *image);     // after brokers have changed
uint32_t server_failover_missed(void *server, broker_id *ids, uint32_t max); // for heartbeats
void server_failover_served(void *server, mono_us since);                    // likewise
void server_failover_stop(struct server *s);
struct follower_standing server_failover_standing(struct broker *b, broker_id id); // for broker_ops
void server_failover_free(struct server *s);

// server_copies.c
struct server_copies *server_copies_create(struct server *s); // before the listeners are prepared
struct copy_source *server_copies_source(struct server_copies *c);
void server_copies_free(struct server_copies *c); // after the loops have ended; NULL is allowed

// On the broker loop: the broker begins to wait for a controller, and it serves or stops.
void server_copies_begin_waiting(struct server_copies *c);
void server_copies_end_waiting(struct server_copies *c);
// Takes a connection to a broker that does not serve, or refuses it with ERR_STATE. On a data loop.
int server_copies_accept(struct server_copies *c, const struct server_listener *listener,
                         struct node_conn *conn);

// server_isolation.c; on the broker loop
struct server_isolation *server_isolation_start(struct server *s);
void server_isolation_note(struct server_isolation *w,
                           enum peer_state state); // a peer has entered this state
// The active controller has answered a request on the heartbeats' channel.
void server_isolation_answered(struct server_isolation *w);
void server_isolation_stop(struct server_isolation *w); // before the controller channels are closed
void server_isolation_free(struct server_isolation *w); // after the loops have ended; NULL is allowed

// server_metadata.c
struct reach *server_create_reach(const struct server *s);
void server_metadata_init(struct server *s);                               // before either half starts
void server_note_leader(void *server, node_id leader, leader_epoch epoch); // any thread
void server_note_cut_off(void *server, bool cut_off);                      // any thread
void server_note_kafka(struct server *s, bool leads);                      // on the broker loop
leader_epoch server_known_epoch(void *server); // any thread; of the newest leader that Kraft has named
void server_take_quorum_image(struct server *s, struct image *image); // on the broker loop

// server_voters.c
void server_voters_init(struct server *s);    // once the listeners are open, before either half starts
void server_voters_from_quorum(void *server); // on the controller loop
// On the follower's loop; `follower` may be NULL while it starts.
void server_voters_from_follower(struct server *s, const struct metadata_follower *follower,
                                 const struct image *image);
void server_set_kraft_version(struct server *s, int16_t level); // any thread
int16_t server_kraft_version(const struct server *s);           // any thread

// server_observer.c; on the controller loop, except for the last one
void server_observer_start(struct server *s);
bool server_observer_may_join(void *server); // for controller_membership_opts
void server_observer_stop(struct server *s); // before the channel `registrations` is closed
void server_observer_free(struct server *s); // after the loops have ended

// server_sasl.c
int server_sasl_create(struct server *s, struct errmsg *msg); // checks the settings; blocks
struct login_listener *server_sasl_listener(struct server *s,
                                            const struct config_endpoint *listener); // or NULL
// The key set of config->listeners[listener]; NULL if it has none. Any thread.
struct oauth_source *server_key_set(const struct server *s, uint32_t listener);
void server_sasl_start(struct server *s);            // before the first outgoing connection
void server_sasl_load_credentials(struct server *s); // on the controller loop, before it accepts connections
bool server_sasl_is_own_user(const struct server *s, struct slice name); // it logs in to brokers as that
// Starts login_reports, on the loop of the channel.
void server_report_logins(struct server *s, struct node_loop *loop, struct controller_channel *channel);
void server_sasl_stop(struct server *s);
void server_sasl_free(struct server *s);

// Steps on their loops.
void server_broker_start(struct server *s);
void server_broker_stop(struct server *s); // then server_controller_stop or `stopped`
void server_controller_start(struct server *s);
void server_controller_stop(struct server *s);                        // then `stopped`
void server_broker_follow(struct server *s, node_id active);          // on the broker loop
void server_broker_image(struct server *s, struct image *image);      // on the broker loop
struct metadata_follower_opts server_follower_opts(struct server *s); // opens the channel `metadata`
const struct broker_ops *server_broker_ops(void);
broker_epoch server_previous_epoch(struct server *s); // of the last clean stop; -1 none
void server_teach_controllers(struct controller_channel *channel, const struct image *image);
// `found`: see controller_channel.h; its data is the server.
struct controller_channel *server_open_channel(struct server *s, struct node_loop *loop, const char *name,
                                               uint32_t answer_ms, void (*found)(void *data, node_id active));

// ---- server_identity.c ----
void server_identity_check(const struct server *s); // stops a node whose id is known to be another machine's
bool server_identity_reclaim(const struct server *s); // true: the operator wants the id back; call it once
void server_identity_give_up(void *server, const char *reason); // marks the directories and stops the node

#endif
