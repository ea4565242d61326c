// SPDX-License-Identifier: Apache-2.0
// Every problem that a cluster can have, the worst first. Define PROBLEM, then include this file.
//
// PROBLEM(ID, code, severity, table, one, many, next step)
//
// code       Scripts and alerts depend on it, so it never changes.
// severity   CRITICAL: it stops reads or writes, has lost records, or will do so at the next restart.
//            FAILING: a warning that fails `kraft-admin health`. WARNING: one that does not. Scripts rely on
//            that exit status, so a new problem is CRITICAL or a WARNING.
// table      The console's table that shows more.
// one, many  The sentence for a count of one, and for more. Findings of one node are added up, unless `one`
//            has {detail}.
// next step  Its commands, in single quotes, must work whenever the problem is listed, and destroy nothing.
//
// The texts may have {count}, {node}, {topic}, {partition}, {replicas} and {mirror}; `many` the first.
// docs/repair/problems.md is generated from this file, and each row needs a case in tests/cluster/health/.

// clang-format off
PROBLEM(NO_CONTROLLER, "no_controller", CRITICAL, "quorum",
    "no active controller answers", "no active controller answers",
    "start voters until a majority runs; 'kraft-admin quorum describe' shows which of them answer")
PROBLEM(FOREIGN_QUORUM, "foreign_quorum", CRITICAL, "quorum",
    "controller {node} has this cluster's id, but belongs to another quorum",
    "{count} controllers have this cluster's id, but belong to other quorums",
    "choose the quorum to keep; 'kraft-admin quorum describe' has the voters of this one. Stop the other "
    "quorum's nodes, whose disks have records of their own. Those nodes can join on new directories, "
    "formatted with --no-initial-controllers")
PROBLEM(OFFLINE_PARTITIONS, "offline_partitions", CRITICAL, "partitions",
    "1 partition is offline", "{count} partitions are offline",
    "start the broker that 'kraft-admin partitions explain {topic} {partition}' names")
PROBLEM(UNDER_MIN_ISR, "under_min_isr_partitions", CRITICAL, "partitions",
    "1 partition has too few in-sync replicas for acks=all",
    "{count} partitions have too few in-sync replicas for acks=all",
    "bring a replica back; 'kraft-admin partitions explain {topic} {partition}' says what each one needs")
PROBLEM(WRITES_STALLED, "writes_stalled", CRITICAL, "brokers",
    "writes to 1 broker have been waiting for seconds", "writes to {count} brokers have been waiting for seconds",
    "repair the broker that is listed as slow, or else lower the load; 'kraft-admin brokers list' shows "
    "whether a demoted broker is still in an ISR")
PROBLEM(DEMOTED_BROKER_BEHIND, "demoted_broker_behind", CRITICAL, "brokers",
    "{detail}", "{count} demoted brokers are so far behind that another failure would stop writes for long",
    "restart no other broker. Repair the demoted one, or lower the load until it has caught up; "
    "'kraft-admin brokers list' shows what it still serves")
PROBLEM(WRONG_LISTENERS, "wrong_listeners", CRITICAL, "brokers",
    "{detail}", "clients cannot reach {count} brokers",
    "give each broker the listener that the clients use, with an address of its own in "
    "advertised.listeners, and restart it; 'kraft-admin cluster' shows the addresses that clients of your "
    "bootstrap server get")
PROBLEM(UNREADABLE_RECORDS, "unreadable_records", CRITICAL, "brokers",
    "a replica on broker {node} is damaged and has no good copy",
    "{count} replicas are damaged and have no good copy",
    "do not delete the damaged files. Start every replica of the partition; if the records are gone for "
    "good, run 'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(RECORDS_LOST, "records_lost", CRITICAL, "partitions",
    "1 partition has, or may have, lost records", "{count} partitions have, or may have, lost records",
    "'kraft-admin history' says what happened. Bring back what is kept with kraft-admin undo ID, then close the "
    "entry with kraft-admin accept ID")
PROBLEM(FILES_DELETED, "files_deleted", CRITICAL, "disks",
    "a replica on broker {node} has deleted files, whose records last only until a restart",
    "{count} replicas have deleted files, whose records last only until a restart",
    "do not restart the broker; it writes the files back once their disk is mounted and has room, which "
    "'kraft-admin log-dirs --broker {node}' shows")
PROBLEM(DIRECTORY_GONE, "directory_gone", CRITICAL, "disks",
    "the directory of a replica on broker {node} is gone", "the directories of {count} replicas are gone",
    "put it back. If it is gone for good, restart the broker, which then copies the replica again or lists the "
    "loss; 'kraft-admin partitions explain {topic} {partition}' shows the other replicas")
PROBLEM(METADATA_FILES_DAMAGED, "metadata_files_damaged", CRITICAL, "quorum",
    "files of the metadata log of controller {node} are deleted or damaged",
    "files of the metadata log of {count} controllers are deleted or damaged",
    "do not restart the controller; it writes them anew from its memory once their disk is mounted and has room")
PROBLEM(NEXT_START_FAILS, "next_start_fails", CRITICAL, "brokers",
    "node {node} would fail at its next start", "{count} nodes would fail at their next start",
    "correct the file before the node restarts; the node checks it again by itself")
PROBLEM(BATCH_LIMIT_TOO_LOW, "batch_limit_too_low", CRITICAL, "partitions",
    "1 topic refuses every write, because no batch fits its max.message.bytes",
    "{count} topics refuse every write, because no batch fits their max.message.bytes",
    "raise or delete that config, or message.max.bytes of the brokers; both are in bytes, and "
    "'kraft-admin configs describe {topic} --all --key max.message.bytes' shows where it is set")
PROBLEM(HIDDEN_PROBLEMS, "hidden_problems", CRITICAL, "brokers",
    "there are critical problems that this user may not see", "there are critical problems that this user may not see",
    "have a user with Describe on the cluster check its health")
PROBLEM(LOG_DIR_OFFLINE, "log_dir_offline", CRITICAL, "disks",
    "a disk of broker {node} has failed", "{count} disks have failed",
    "repair or replace the disk, then run 'kraft-admin log-dirs retry --broker {node}'")
PROBLEM(LOG_DIR_MISSING, "log_dir_missing", CRITICAL, "disks",
    "a log directory of broker {node} is gone or not mounted", "{count} log directories are gone or not mounted",
    "mount its disk or put it back before the broker restarts, or the broker takes the empty path for a new "
    "disk; 'kraft-admin log-dirs --broker {node}' shows how much it held")
PROBLEM(OUT_OF_DESCRIPTORS, "out_of_descriptors", CRITICAL, "brokers",
    "broker {node} has no file descriptors left for its logs", "{count} brokers have no file descriptors left for their logs",
    "raise its limit of open files (LimitNOFILE, ulimit -n), or that of the machine (fs.file-max)")
PROBLEM(MEMORY_FULL, "memory_full", CRITICAL, "brokers",
    "a share of the memory budget of node {node} is full, and clients are refused",
    "{count} shares of memory budgets are full, and clients are refused",
    "stop the client that fills it, or restart the node with more memory or a higher kraft.memory.budget.bytes. "
    "'kraft-admin groups list' and 'kraft-admin txn list' show what is kept; delete unused groups, or lower "
    "offsets.retention.minutes or transactional.id.expiration.ms. For requests, the node's log names the client")
PROBLEM(LOG_DIR_FULL, "log_dir_full", CRITICAL, "disks",
    "a disk of broker {node} is full", "{count} disks are full",
    "free space on it or enlarge it; 'kraft-admin log-dirs --broker {node}' shows its largest topics")
PROBLEM(METADATA_DISK_FULL, "metadata_disk_full", CRITICAL, "quorum",
    "the disk of controller {node}, or those of most voters, are full, so no leader can be elected",
    "the disks of the controllers are full, so no leader can be elected",
    "free some space on the disk of the metadata log, but delete none of that log's files")
PROBLEM(CERTIFICATE_EXPIRED, "certificate_expired", CRITICAL, "brokers",
    "a certificate of node {node} has expired", "{count} certificates have expired",
    "put a new one in the key store, which the node reloads by itself")
PROBLEM(KEY_STORE_REFUSED, "key_store_refused", CRITICAL, "brokers",
    "node {node} cannot load new TLS stores, and keeps the old ones only until it restarts",
    "{count} listeners cannot load new TLS stores, and keep the old ones only until a restart",
    "correct the files; the log of the node says what is wrong with them")
PROBLEM(STORE_FAILING, "store_failing", CRITICAL, "tiers",
    "broker {node} cannot use the object store", "{count} brokers cannot use the object store",
    "give the broker the store of this cluster; 'kraft-admin tier status' shows what each broker finds")
PROBLEM(REMOTE_SEGMENTS_MISSING, "remote_segments_missing", CRITICAL, "tiers",
    "the object store has lost segments of 1 partition",
    "the object store has lost segments of {count} partitions",
    "put the objects back, or give their records up as the guide to tiered storage says; "
    "'kraft-admin tier status {topic}' has the partitions")
PROBLEM(REMOTE_READS_FAILING, "remote_reads_failing", CRITICAL, "tiers",
    "readers of 1 partition get nothing from the object store",
    "readers of {count} partitions get nothing from the object store",
    "repair the store, or the object that the broker's log names; 'kraft-admin tier status {topic}' shows the "
    "store's last error")
PROBLEM(LEADER_NOT_SERVING, "leader_not_serving", CRITICAL, "partitions",
    "the leader of 1 partition serves nobody", "the leaders of {count} partitions serve nobody",
    "remove the cause that the broker's log names, or start another replica; "
    "'kraft-admin partitions explain {topic} {partition}' lists them")
PROBLEM(COORDINATOR_NOT_LOADING, "coordinator_not_loading", CRITICAL, "partitions",
    "a coordinator on broker {node} cannot load its partition", "{count} coordinators cannot load their partitions",
    "start every replica of the partition; if it has damaged records that are gone for good, run "
    "'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(INTERNAL_TOPIC_MISSING, "internal_topic_missing", CRITICAL, "brokers",
    "{detail}", "{count} internal topics cannot be created",
    "remove the cause that health names, and the next client creates the topic; 'kraft-admin brokers list' "
    "has the brokers")
PROBLEM(TRANSACTION_HANGING, "transaction_hanging", CRITICAL, "transactions",
    "a transaction has outlived every timeout and blocks readers of 1 partition",
    "transactions have outlived every timeout and block readers of {count} partitions",
    "abort the producer that 'kraft-admin txn blockers --topic {topic}:{partition}' shows as Hanging")
PROBLEM(MIRROR_WRITABLE_TWICE, "mirror_writable_twice", CRITICAL, "mirrors",
    "1 topic can be written both here and at its old source",
    "{count} topics can be written both here and at their old source",
    "send all clients to one cluster. If that is this one, 'kraft-admin mirror reverse {mirror} --dry-run' shows "
    "what the old source would set aside to follow it. If it is the old source, begin with "
    "'kraft-admin mirror discard {mirror} --force --dry-run'")
PROBLEM(MIRROR_WRITABLE_NOWHERE, "mirror_writable_nowhere", CRITICAL, "mirrors",
    "1 topic is read-only here, and the other cluster is not known to take its writes",
    "{count} topics are read-only here, and the other cluster is not known to take their writes",
    "remove the cause that 'kraft-admin mirror status {mirror}' names; if the other cluster is lost, promote "
    "the mirror by force")
PROBLEM(DEAD_LETTERS_BLOCKED, "dead_letters_blocked", CRITICAL, "shares",
    "the dead letters of a share partition cannot be written",
    "the dead letters of {count} share partitions cannot be written",
    "create or repair the dead letter topic of that group; 'kraft-admin groups list' has the groups")
PROBLEM(SHARE_STATE_MISSING, "share_state_missing", CRITICAL, "shares",
    "a share group has no state for 1 partition, so its members get nothing from it",
    "share groups have no state for {count} partitions, so their members get nothing from them",
    "stop the members of that group, choose where it goes on with kraft-admin groups reset-offsets, and start "
    "them again; 'kraft-admin topics offsets {topic}' shows the choices")
PROBLEM(NODE_LOGIN_LOST, "node_login_lost", CRITICAL, "brokers",
    "node {node} could not log in again", "{count} logins of nodes would fail",
    "before any node restarts, use kraft-admin users set to give the node's user the password in the node's "
    "file. If the passwords match already, or the file is wrong, start the node with the right password")
PROBLEM(NODE_RIGHT_LOST, "node_right_lost", CRITICAL, "brokers",
    "node {node} may not act as a node", "{count} logins of nodes may not act as nodes",
    "use kraft-admin acls add or remove to allow its principal cluster-action on the cluster, with a "
    "controller's listener as the bootstrap server; or put the principal in super.users on every node")
PROBLEM(VOTER_NOT_SUPER_USER, "voter_not_super_user", CRITICAL, "quorum",
    "voter {node} is no super user, so the quorum cannot form after a full restart",
    "{count} voters are no super users, so the quorum cannot form after a full restart",
    "put its principal in super.users on every controller, and restart them one by one")
PROBLEM(QUORUM_SHRUNK, "quorum_shrunk", CRITICAL, "quorum",
    "voter {node} is missing from the quorum", "{count} voters are missing from the quorum",
    "start controller {node}, which then becomes a voter again, or use kraft-admin quorum add for another "
    "one; 'kraft-admin quorum describe' has the voters. To keep the smaller quorum, use kraft-admin quorum "
    "remove {node}")
PROBLEM(CLONED_CONTROLLER, "cloned_controller", CRITICAL, "quorum",
    "two processes connect as controller {node}", "{count} controllers have two processes each",
    "stop the one that runs on a copy of the disk; 'kraft-admin quorum describe' has the address of the other")

PROBLEM(BROKER_DOWN, "broker_down", FAILING, "brokers",
    "broker {node} is down", "{count} brokers are down",
    "start it; 'kraft-admin brokers list' says why it left. If it is gone for good, use kraft-admin brokers "
    "drain {node}, and then kraft-admin brokers unregister {node}")
PROBLEM(BROKER_UNREACHABLE, "broker_unreachable", FAILING, "brokers",
    "broker {node} does not answer", "{count} brokers do not answer",
    "check its process, and that the address in 'kraft-admin cluster' can be reached from here")
PROBLEM(TOO_FEW_BROKERS, "too_few_brokers", FAILING, "brokers",
    "{detail}", "fewer brokers are up than --brokers asks for",
    "start the missing ones; 'kraft-admin brokers list' has those that have registered")
PROBLEM(VOTER_BEHIND, "voter_behind", FAILING, "quorum",
    "voter {node} is down or behind", "{count} voters are down or behind",
    "start it, with the controller role; 'kraft-admin quorum describe' shows how far it is. In a static "
    "quorum, start it once with --disk-replaced on a new disk. In a dynamic one, run 'kraft-admin quorum replace "
    "{node}' if it runs on a new disk, or use kraft-admin quorum remove {node} if it is gone for good")
PROBLEM(TOO_FEW_VOTERS, "too_few_voters", FAILING, "quorum",
    "the recovered quorum survives no failure, while controller {node} runs without a vote",
    "the recovered quorum survives no failure, while {count} controllers run without a vote",
    "run 'kraft-admin quorum add {node}'")
PROBLEM(BROKEN_LINK, "broken_link", FAILING, "brokers",
    "node {node} cannot connect to {detail}", "{count} links between nodes are broken",
    "open that port in the firewall, or correct the address that the node advertises; the log says if its "
    "name does not resolve")
PROBLEM(UNDER_REPLICATED, "under_replicated_partitions", FAILING, "partitions",
    "1 partition is under-replicated", "{count} partitions are under-replicated",
    "restart no other broker; 'kraft-admin partitions explain {topic} {partition}' says what each replica "
    "needs")
PROBLEM(TIER_FAILING, "tier_failing", FAILING, "tiers",
    "tiered storage fails for 1 partition", "tiered storage fails for {count} partitions",
    "remove the cause that 'kraft-admin tier status {topic}' names; the broker keeps trying")
PROBLEM(MIRROR_STOPPED, "mirror_stopped", FAILING, "mirrors",
    "the mirror of 1 partition has stopped", "the mirrors of {count} partitions have stopped",
    "if the source has created the topic again, save the copy's records and delete the topic here; "
    "otherwise run 'kraft-admin mirror recopy {mirror} {topic} -p {partition}', which sets those records "
    "aside")
PROBLEM(CLEANUP_PAUSED, "cleanup_paused", FAILING, "brokers",
    "retention and compaction are paused on broker {node}",
    "retention and compaction are paused on {count} brokers",
    "check the retention of the topics, which a restore may have changed, then run "
    "'kraft-admin cleanup resume'")

PROBLEM(LOADING, "loading", WARNING, "brokers",
    "this node is loading its logs", "this node is loading its logs",
    "wait; the log of the node shows the progress")
PROBLEM(UNCLEAN_SHUTDOWN, "unclean_shutdown", WARNING, "partitions",
    "a crash may have cost 1 partition its unsynced records", "a crash may have cost {count} partitions their unsynced records",
    "no loss was detected. This warning ends a day after the crash, whose time 'kraft-admin history' shows. "
    "With log.flush.interval.messages=1, a crash costs no record")
PROBLEM(RESTORE_SET_ASIDE, "restore_set_aside", WARNING, "partitions",
    "a restored copy was set aside, because another replica kept the partition's log",
    "{count} restored copies were set aside, because other replicas kept their partitions' logs",
    "'kraft-admin history' lists the restore; stop all brokers of the partition and put the same copy on "
    "each, or else use kraft-admin accept ID")
PROBLEM(FILES_REPLACED, "files_replaced", WARNING, "disks",
    "broker {node} kept its log and set aside files that were copied in while it ran",
    "{count} brokers kept their logs and set aside files that were copied in while they ran",
    "'kraft-admin history' lists them. To restore a backup, stop all brokers of the partition "
    "and copy it in again; otherwise erase them with kraft-admin accept ID")
PROBLEM(RESTORE_UNCONFIRMED, "restore_unconfirmed", WARNING, "partitions",
    "1 partition was restored, and nothing expires from its topic",
    "{count} partitions were restored, and nothing expires from their topics",
    "'kraft-admin history' lists the restore. Let retention resume with kraft-admin accept ID, whose "
    "--dry-run shows what retention would now delete")
PROBLEM(COMMIT_BEYOND_END, "commit_beyond_end", WARNING, "groups",
    "a group has committed an offset beyond the end of a log, and can skip new records",
    "groups have committed {count} offsets beyond the ends of logs, and can skip new records",
    "before producers write there, stop that group and reset its offset to the end, which "
    "'kraft-admin topics offsets {topic}' shows; kraft-admin groups describe prints the options for that")
PROBLEM(RESTORE_UNFINISHED, "restore_unfinished", WARNING, "partitions",
    "1 topic is read-only and incomplete, because its restore from a backup has not finished",
    "{count} topics are read-only and incomplete, because their restores from backups have not finished",
    "unless kraft-admin backup restore is still running, run it again, and it goes on where it has stopped; "
    "'kraft-admin topics offsets {topic}' shows how far it is. To abandon the restore, delete the topic")
PROBLEM(GIVE_UP_UNFINISHED, "give_up_unfinished", WARNING, "partitions",
    "1 partition has given-up records that a replica may still hold",
    "{count} partitions have given-up records that a replica may still hold",
    "start every replica of the partition, then run 'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(DAMAGED_REPLICAS, "damaged_replicas", WARNING, "brokers",
    "a replica on broker {node} is damaged and awaits repair", "{count} replicas are damaged and await repair",
    "do not delete the damaged files. Keep the other replicas running until it is repaired, and check "
    "the disk")
PROBLEM(JOURNAL_DAMAGED, "journal_damaged", WARNING, "disks",
    "a journal of broker {node} was damaged or deleted", "{count} journals were damaged or deleted",
    "'kraft-admin history' lists what is known or feared to be lost. Check the disk and what deletes files on it; "
    "the warning ends when the broker restarts")
PROBLEM(JOURNAL_NOT_REPLAYED, "journal_not_replayed", WARNING, "disks",
    "a journal of broker {node} had records that do not continue their logs",
    "{count} journals had records that do not continue their logs",
    "'kraft-admin history' lists what was set aside, and kraft-admin undo ID puts it back. Check the offsets of your "
    "groups; the warning ends with kraft-admin accept ID, or when the broker restarts")
PROBLEM(CONTROLLER_WITHOUT_VOTE, "controller_without_vote", WARNING, "quorum",
    "controller {node} has no vote, and the quorum survives no failure",
    "{count} controllers have no vote, and the quorum survives no failure",
    "run 'kraft-admin quorum add {node}'")
PROBLEM(LISTENERS_DIFFER, "listeners_differ", WARNING, "brokers",
    "broker {node} {detail}", "the listeners of {count} brokers differ from those of others",
    "clients of the listener that differs cannot use the broker's partitions. Unless you intend that, "
    "correct the broker's listeners and restart it before it gets replicas; 'kraft-admin brokers describe "
    "{node}' counts those")
PROBLEM(DEFAULTS_DIFFER, "defaults_differ", WARNING, "brokers",
    "1 default of topics differs between the cluster and a broker's file",
    "{count} defaults of topics differ between the cluster and the brokers' files",
    "write the same value into the file of every broker, and restart those that you change; 'kraft-admin configs describe "
    "--broker {node}' shows what applies there. If the files are equal already, set the value with "
    "kraft-admin configs alter --all-brokers, which takes times in ms, as in log.retention.ms")
PROBLEM(INTERNAL_TOPIC_POLICY, "internal_topic_policy", WARNING, "topics",
    "the configs of 1 internal topic delete state that is still in use",
    "the configs of {count} internal topics delete state that is still in use",
    "give the topic the config that health names, with kraft-admin configs alter; 'kraft-admin configs describe {topic}' shows "
    "those that it has")
PROBLEM(TWO_VOTERS, "two_voters", WARNING, "quorum",
    "the quorum has two voters, and stops if either is down", "the quorum has two voters, and stops if either is down",
    "add a third controller; 'kraft-admin quorum describe' shows the voters")
PROBLEM(SHARED_NODE_ID, "shared_node_id", WARNING, "brokers",
    "a broker and a separate controller both have the id {node}",
    "{count} ids belong both to a broker and to a separate controller",
    "start a broker with a new node.id, and use kraft-admin brokers drain {node} before you stop this one; "
    "'kraft-admin quorum describe' has the ids of the controllers")
PROBLEM(RACK_LOSS, "rack_loss", WARNING, "brokers",
    "the loss of {detail}", "the loss of one of {count} racks would stop writes or the quorum",
    "spread the brokers and the voters over three racks, and give topics more replicas than their "
    "min.insync.replicas; 'kraft-admin rebalance --plan' then shows the moves that spread the replicas")
PROBLEM(BROKER_RIGHT_MISSING, "broker_right_missing", WARNING, "brokers",
    "broker {node} lacks a right for part of its work", "{count} logins of brokers lack a right for part of their work",
    "use kraft-admin acls add or remove to allow that operation, or put the principal in super.users on "
    "every node; 'kraft-admin acls list' has the rules")
PROBLEM(NO_ADMINISTRATOR, "no_administrator", WARNING, "quorum",
    "no user can grant rights on the cluster or manage other users",
    "no user can grant rights on the cluster or manage other users",
    "put an administrator in super.users on every node, and restart them one by one")
PROBLEM(LOG_DIR_REPLACED, "log_dir_replaced", WARNING, "disks",
    "broker {node} uses a new log directory in place of a former one",
    "{count} new log directories are in place of former ones",
    "if the former disk is only unmounted, stop the broker, move the new directory's files away, mount the disk "
    "and start the broker; 'kraft-admin history' lists what only that disk has. If you have replaced the disk, "
    "close its entry there with kraft-admin accept ID")
PROBLEM(LOG_DIR_LOW, "log_dir_low", WARNING, "disks",
    "a disk of broker {node} is almost full", "{count} disks are almost full",
    "free space on it or enlarge it; 'kraft-admin log-dirs --broker {node}' shows its largest topics")
PROBLEM(DRAINED_DIR_IN_USE, "drained_dir_in_use", WARNING, "disks",
    "a drained disk of broker {node} has got replicas", "{count} drained disks have got replicas",
    "do not remove it yet; 'kraft-admin log-dirs --broker {node}' shows what it holds. Empty it again with "
    "kraft-admin log-dirs drain, or keep it with kraft-admin log-dirs undrain")
PROBLEM(MOVE_LACKS_ROOM, "move_lacks_room", WARNING, "disks",
    "a move waits for room on a disk of broker {node}", "moves wait for room on {count} disks",
    "free space on it, or cancel the move; 'kraft-admin log-dirs --broker {node}' shows what fills it")
PROBLEM(MOVE_STALLED, "move_stalled", WARNING, "partitions",
    "the move of 1 partition is not gaining on its leader", "the moves of {count} partitions are not gaining on their leaders",
    "raise the throttle, or cancel the move; 'kraft-admin rebalance --status' shows what holds it")
PROBLEM(MEMORY_LOW, "memory_low", WARNING, "brokers",
    "a share of the memory budget of node {node} is filling up", "{count} shares of memory budgets are filling up",
    "before clients are refused, restart the node with more memory or a higher kraft.memory.budget.bytes, or add a "
    "broker. 'kraft-admin groups list' and 'kraft-admin txn list' show what is kept; delete unused groups, or "
    "lower offsets.retention.minutes or transactional.id.expiration.ms")
PROBLEM(FORGOTTEN_EARLY, "forgotten_early", WARNING, "brokers",
    "broker {node} is short of memory, and expires an application's transactional ids or groups early",
    "{count} or more applications have transactional ids or groups that expire early",
    "if the application needs them for longer, as for a savepoint, let it reuse its ids, or restart the "
    "broker with a higher kraft.memory.budget.bytes")
PROBLEM(EXPIRED_ON_ARRIVAL, "expired_on_arrival", WARNING, "topics",
    "records of 1 topic had expired on arrival, and were deleted",
    "records of {count} topics had expired on arrival, and were deleted",
    "correct the producers' timestamps, which are in milliseconds, or give the topic a longer retention.ms or "
    "message.timestamp.type=LogAppendTime; 'kraft-admin configs describe {topic} --all --key retention.ms' shows "
    "the limit. Then send the records again. This warning ends an hour after the last such deletion")
PROBLEM(STANDBY_DISK_FULL, "standby_disk_full", WARNING, "quorum",
    "the disk of standby controller {node} is full, so it cannot take over",
    "the disks of {count} standby controllers are full, so they cannot take over",
    "free some space on the disk of the metadata log, but delete none of that log's files")
PROBLEM(CERTIFICATE_EXPIRING, "certificate_expiring", WARNING, "brokers",
    "a certificate of node {node} expires within two weeks", "{count} certificates expire within two weeks",
    "put a new one in the key store, which the node reloads by itself")
PROBLEM(CLOCK_AHEAD, "clock_ahead", WARNING, "brokers",
    "the clock of broker {node} is ahead of the others", "the clocks of {count} brokers are ahead",
    "set the clocks right, before records or offsets expire early")
PROBLEM(AUTOPILOT_BLOCKED, "autopilot_blocked", WARNING, "autopilot",
    "the autopilot is blocked: {detail}", "the autopilot is blocked",
    "remove the cause that health names; 'kraft-admin autopilot' shows all that it waits for")
PROBLEM(AUTOPILOT_PAUSED, "autopilot_paused", WARNING, "autopilot",
    "the autopilot is paused, so no lost replica is replaced",
    "the autopilot is paused, so no lost replica is replaced",
    "when the maintenance is over, run 'kraft-admin autopilot resume'")
PROBLEM(SLOW_BROKER, "slow_broker", WARNING, "brokers",
    "{detail}", "{count} brokers are slow",
    "check the resource that health names. A demoted broker returns by itself once it keeps pace; "
    "'kraft-admin brokers list' shows what it still serves")
PROBLEM(BROKER_DEMOTED, "broker_demoted", WARNING, "brokers",
    "broker {node} is demoted for maintenance", "{count} brokers are demoted for maintenance",
    "when the work is done, run 'kraft-admin brokers demote {node} --end'")
PROBLEM(TINY_THROTTLE, "tiny_throttle", WARNING, "brokers",
    "broker {node} copies throttled replicas at under 1 kB/s", "{count} brokers copy throttled replicas at under 1 kB/s",
    "raise or remove its replication throttle, which is in bytes per second; "
    "'kraft-admin configs describe --broker {node}' shows where it is set, unless it is the --throttle of a plan")
PROBLEM(TRANSACTION_BLOCKING, "transaction_blocking", WARNING, "transactions",
    "transaction {detail}", "{count} transactions have been open for long, and block readers",
    "have the producer end its transaction, or wait for its timeout; 'kraft-admin txn blockers' has the partitions")
PROBLEM(STORE_ERRORS, "store_errors", WARNING, "tiers",
    "broker {node} gets errors from the object store", "{count} brokers get errors from the object store",
    "remove the cause that 'kraft-admin tier status' names; the broker keeps trying")
PROBLEM(TIER_LATE, "tier_late", WARNING, "tiers",
    "1 partition is behind with its uploads", "{count} partitions are behind with their uploads",
    "check the store and the limit of the upload rate; 'kraft-admin tier status {topic}' shows what waits")
PROBLEM(UNMET_NEED, "unmet_need", WARNING, "brokers",
    "broker {node} cannot do what a topic's configs ask for",
    "{count} brokers cannot do what a topic's configs ask for",
    "give the broker what it lacks and restart it, or change the configs of the topic")
PROBLEM(MIRROR_SOURCE_AHEAD, "mirror_source_ahead", WARNING, "mirrors",
    "the old source has {detail} that this cluster lacks",
    "the old sources of {count} promoted mirrors have records that this cluster lacks",
    "stop the producers of the old source, then see 'kraft-admin mirror reverse --help'")
PROBLEM(MIRROR_DRILL, "mirror_drill", WARNING, "mirrors",
    "1 topic is in a drill, and is not copied meanwhile", "{count} topics are in a drill, and are not copied meanwhile",
    "end the drill soon; 'kraft-admin mirror discard {mirror} --dry-run' shows what that drops")
PROBLEM(MIRROR_RETRYING, "mirror_retrying", WARNING, "mirrors",
    "1 partition cannot be copied from its source", "{count} partitions cannot be copied from their sources",
    "remove the cause that 'kraft-admin mirror status {mirror} {topic}' names; the mirror keeps trying")
PROBLEM(MIRROR_SYNC, "mirror_sync", WARNING, "mirrors",
    "{detail}", "mirrors have {count} errors in following their sources",
    "remove the cause that health names; 'kraft-admin mirror status {mirror}' shows the mirror, which keeps "
    "trying")
PROBLEM(MIRROR_UNREPORTED, "mirror_unreported", WARNING, "mirrors",
    "the state of 1 mirrored partition is unknown", "the state of {count} mirrored partitions is unknown",
    "start the broker that 'kraft-admin partitions explain {topic} {partition}' names")
PROBLEM(MIRROR_LAGGING, "mirror_lagging", WARNING, "mirrors",
    "1 mirror is over a minute behind", "{count} mirrors are over a minute behind",
    "check the link to the source and the rate limit in 'kraft-admin mirror status {mirror}'")
PROBLEM(SINGLE_REPLICA, "single_replica", WARNING, "partitions",
    "1 partition has only one replica", "{count} partitions have only one replica",
    "run 'kraft-admin topics alter {topic} --replication-factor {replicas}'")
PROBLEM(NO_SPARE_REPLICA, "no_spare_replica", WARNING, "partitions",
    "1 partition refuses acks=all as soon as one replica is down",
    "{count} partitions refuse acks=all as soon as one replica is down",
    "give the topic more replicas than its min.insync.replicas, or lower that; 'kraft-admin topics describe {topic}' "
    "shows the replicas")
PROBLEM(ELR_OFF, "elr_off", WARNING, "partitions",
    "eligible leader replicas are off, so after an outage 1 partition can wait for a broker that it does not need",
    "eligible leader replicas are off, so after an outage {count} partitions can wait for a broker that they do not need",
    "turn them on with kraft-admin features set --feature eligible.leader.replicas.version=1. If "
    "'kraft-admin features describe' shows a metadata.version below 23 (4.0-IV1), add --feature "
    "metadata.version=23, which cannot be undone")
PROBLEM(MIXED_RELEASES, "mixed_releases", WARNING, "brokers",
    "1 node runs an older release than others", "{count} nodes run an older release than others",
    "finish the upgrade; 'kraft-admin cluster' lists the brokers, and 'kraft-admin quorum describe' the "
    "controllers. If one is gone for good, use kraft-admin brokers unregister for a broker, kraft-admin "
    "quorum remove for a voter of a dynamic quorum and kraft-admin quorum unregister for another controller. "
    "Start a static voter once with --disk-replaced on a new disk")
// clang-format on
