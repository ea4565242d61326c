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
    "start the quorum's voters until a majority of them runs. 'kraft-admin quorum describe' shows which "
    "voters answer")
PROBLEM(FOREIGN_QUORUM, "foreign_quorum", CRITICAL, "quorum",
    "controller {node} has this cluster's id, but belongs to another quorum",
    "{count} controllers have this cluster's id, but belong to other quorums",
    "choose which of the two quorums to keep. 'kraft-admin quorum describe' lists the voters of the quorum "
    "that you are connected to. Stop the nodes of the quorum that you give up, and note that their disks "
    "hold records that the other quorum lacks. The stopped nodes can join on new directories, formatted with "
    "--no-initial-controllers")
PROBLEM(OFFLINE_PARTITIONS, "offline_partitions", CRITICAL, "partitions",
    "1 partition is offline", "{count} partitions are offline",
    "start the broker that 'kraft-admin partitions explain {topic} {partition}' names")
PROBLEM(UNDER_MIN_ISR, "under_min_isr_partitions", CRITICAL, "partitions",
    "1 partition has too few in-sync replicas for acks=all",
    "{count} partitions have too few in-sync replicas for acks=all",
    "bring a replica back into the ISR. 'kraft-admin partitions explain {topic} {partition}' says what each "
    "replica needs")
PROBLEM(WRITES_STALLED, "writes_stalled", CRITICAL, "brokers",
    "writes to 1 broker have been waiting for seconds", "writes to {count} brokers have been waiting for seconds",
    "repair the broker that health lists as slow, or else lower the load. 'kraft-admin brokers list' shows "
    "whether a demoted broker is still in an ISR")
PROBLEM(DEMOTED_BROKER_BEHIND, "demoted_broker_behind", CRITICAL, "brokers",
    "{detail}", "{count} demoted brokers are so far behind that another failure would stop writes for long",
    "restart no other broker. Repair the demoted broker, or lower the load until that broker has caught up. "
    "'kraft-admin brokers list' shows what the demoted broker still serves")
PROBLEM(WRONG_LISTENERS, "wrong_listeners", CRITICAL, "brokers",
    "{detail}", "clients cannot reach {count} brokers",
    "give each broker the listener that the clients use, with an address of its own in "
    "advertised.listeners. Then restart each broker that you have changed. 'kraft-admin cluster' shows the "
    "addresses that your bootstrap server gives to clients")
PROBLEM(UNREADABLE_RECORDS, "unreadable_records", CRITICAL, "brokers",
    "a replica on broker {node} is damaged and has no good copy",
    "{count} replicas are damaged and have no good copy",
    "do not delete the damaged files. Start every replica of the partition. If the damaged records are gone "
    "for good, run 'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(RECORDS_LOST, "records_lost", CRITICAL, "partitions",
    "1 partition has, or may have, lost records", "{count} partitions have, or may have, lost records",
    "'kraft-admin history' lists each loss with an ID. If a broker has saved the lost records, bring them "
    "back with kraft-admin undo ID. Then declare the loss final with kraft-admin accept ID")
PROBLEM(FILES_DELETED, "files_deleted", CRITICAL, "disks",
    "files of a replica on broker {node} were deleted, and their records last only until a restart",
    "files of {count} replicas were deleted, and their records last only until a restart",
    "do not restart the broker. The broker writes the deleted files again once their disk is mounted and "
    "has room. 'kraft-admin log-dirs --broker {node}' shows the state of the disk")
PROBLEM(DIRECTORY_GONE, "directory_gone", CRITICAL, "disks",
    "the directory of a replica on broker {node} is gone", "the directories of {count} replicas are gone",
    "put the directory back. If the directory is gone for good, restart the broker. The broker then copies "
    "the replica again, or else reports the records as lost. 'kraft-admin partitions explain {topic} "
    "{partition}' shows the other replicas")
PROBLEM(METADATA_FILES_DAMAGED, "metadata_files_damaged", CRITICAL, "quorum",
    "files of the metadata log of controller {node} are deleted or damaged",
    "files of the metadata log of {count} controllers are deleted or damaged",
    "do not restart the controller. The controller writes the metadata files anew from its memory once "
    "their disk is mounted and has room")
PROBLEM(NEXT_START_FAILS, "next_start_fails", CRITICAL, "brokers",
    "node {node} would fail at its next start", "{count} nodes would fail at their next start",
    "correct the file that health names, or renew the expired certificate, before the node restarts. The "
    "running node checks the files again by itself")
PROBLEM(BATCH_LIMIT_TOO_LOW, "batch_limit_too_low", CRITICAL, "partitions",
    "1 topic refuses every write, because no batch fits its max.message.bytes",
    "{count} topics refuse every write, because no batch fits their max.message.bytes",
    "raise or delete the topic's max.message.bytes, or the brokers' message.max.bytes. Both limits are in "
    "bytes. 'kraft-admin configs describe {topic} --all --key max.message.bytes' shows where the limit is "
    "set")
PROBLEM(HIDDEN_PROBLEMS, "hidden_problems", CRITICAL, "brokers",
    "there are critical problems that this user may not see", "there are critical problems that this user may not see",
    "have a user with the Describe right on the cluster check the cluster's health")
PROBLEM(LOG_DIR_OFFLINE, "log_dir_offline", CRITICAL, "disks",
    "a disk of broker {node} has failed", "{count} disks have failed",
    "repair or replace the disk, then run 'kraft-admin log-dirs retry --broker {node}'")
PROBLEM(LOG_DIR_MISSING, "log_dir_missing", CRITICAL, "disks",
    "a log directory of broker {node} is gone or not mounted", "{count} log directories are gone or not mounted",
    "mount the disk or put the directory back before the broker restarts. Otherwise the broker treats the "
    "empty path as a new disk. 'kraft-admin log-dirs --broker {node}' shows how much data the directory "
    "held")
PROBLEM(OUT_OF_DESCRIPTORS, "out_of_descriptors", CRITICAL, "brokers",
    "broker {node} has no file descriptors left for its logs", "{count} brokers have no file descriptors left for their logs",
    "raise the broker's limit of open files (LimitNOFILE, ulimit -n), or the machine's limit (fs.file-max)")
PROBLEM(MEMORY_FULL, "memory_full", CRITICAL, "brokers",
    "a share of the memory budget of node {node} is full, and clients are refused",
    "{count} shares of memory budgets are full, and clients are refused",
    "stop the client that uses up the memory, or restart the node with more memory or a higher "
    "kraft.memory.budget.bytes. 'kraft-admin groups list' and 'kraft-admin txn list' show the groups and "
    "transactional ids in memory. Delete unused groups, or lower offsets.retention.minutes or "
    "transactional.id.expiration.ms. If requests fill the memory, the node's log names the client")
PROBLEM(LOG_DIR_FULL, "log_dir_full", CRITICAL, "disks",
    "a disk of broker {node} is full", "{count} disks are full",
    "free space on the disk, or enlarge the disk. 'kraft-admin log-dirs --broker {node}' shows the largest "
    "topics on the disk")
PROBLEM(METADATA_DISK_FULL, "metadata_disk_full", CRITICAL, "quorum",
    "the disk is full on controller {node} or on most voters, so no partition can get a new leader",
    "the disks of the controllers are full, so no leader can be elected",
    "free some space on the disk of the metadata log, but delete none of that log's files")
PROBLEM(CERTIFICATE_EXPIRED, "certificate_expired", CRITICAL, "brokers",
    "a certificate of node {node} has expired", "{count} certificates have expired",
    "put a new certificate in the key store. If health names an authority, renew that one instead, in the "
    "store that health names and wherever it is trusted. The node reloads its stores by itself")
PROBLEM(KEY_STORE_REFUSED, "key_store_refused", CRITICAL, "brokers",
    "node {node} cannot load new TLS stores, and keeps the old ones only until it restarts",
    "{count} listeners cannot load new TLS stores, and keep the old ones only until a restart",
    "correct the files of the key store or trust store. The log of the node says what is wrong with the "
    "files")
PROBLEM(STORE_FAILING, "store_failing", CRITICAL, "tiers",
    "broker {node} cannot use the object store", "{count} brokers cannot use the object store",
    "give the broker access to the object store that belongs to this cluster. 'kraft-admin tier status' "
    "shows which store each broker finds")
PROBLEM(REMOTE_SEGMENTS_MISSING, "remote_segments_missing", CRITICAL, "tiers",
    "the object store has lost segments of 1 partition",
    "the object store has lost segments of {count} partitions",
    "put the missing objects back into the store, or discard their records with kraft-admin topics trim. "
    "'kraft-admin tier status {topic}' lists the affected partitions")
PROBLEM(REMOTE_READS_FAILING, "remote_reads_failing", CRITICAL, "tiers",
    "readers of 1 partition get nothing from the object store",
    "readers of {count} partitions get nothing from the object store",
    "repair the object store, or the object that the broker's log names. 'kraft-admin tier status {topic}' "
    "shows the store's last error")
PROBLEM(LEADER_NOT_SERVING, "leader_not_serving", CRITICAL, "partitions",
    "the leader of 1 partition serves no client", "the leaders of {count} partitions serve no client",
    "remove the cause that the broker's log names, or start another replica. 'kraft-admin partitions "
    "explain {topic} {partition}' lists the replicas")
PROBLEM(COORDINATOR_NOT_LOADING, "coordinator_not_loading", CRITICAL, "partitions",
    "a coordinator on broker {node} cannot load its partition", "{count} coordinators cannot load their partitions",
    "start every replica of the partition. If the partition has damaged records that are gone for good, run "
    "'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(INTERNAL_TOPIC_MISSING, "internal_topic_missing", CRITICAL, "brokers",
    "{detail}", "{count} internal topics cannot be created",
    "remove the cause that health names. The topic is then created when a client next needs it. "
    "'kraft-admin brokers list' shows which brokers are up")
PROBLEM(TRANSACTION_HANGING, "transaction_hanging", CRITICAL, "transactions",
    "a transaction has outlived every timeout and blocks readers of 1 partition",
    "transactions have outlived every timeout and block readers of {count} partitions",
    "abort the transaction that 'kraft-admin txn blockers --topic {topic}:{partition}' shows as Hanging")
PROBLEM(MIRROR_WRITABLE_TWICE, "mirror_writable_twice", CRITICAL, "mirrors",
    "1 topic can be written both here and at its old source",
    "{count} topics can be written both here and at their old source",
    "send all clients to one of the two clusters. If you choose this cluster, 'kraft-admin mirror reverse "
    "{mirror} --dry-run' shows which records the old source would have to set aside. If you choose the old "
    "source, begin with 'kraft-admin mirror discard {mirror} --force --dry-run'")
PROBLEM(MIRROR_WRITABLE_NOWHERE, "mirror_writable_nowhere", CRITICAL, "mirrors",
    "1 topic is read-only here, and the other cluster is not known to take its writes",
    "{count} topics are read-only here, and the other cluster is not known to take their writes",
    "remove the cause that 'kraft-admin mirror status {mirror}' names. If the other cluster is lost, "
    "promote the mirror by force, which makes the topics writable here")
PROBLEM(DEAD_LETTERS_BLOCKED, "dead_letters_blocked", CRITICAL, "shares",
    "the dead letters of a share partition cannot be written",
    "the dead letters of {count} share partitions cannot be written",
    "create or repair the dead letter topic of the share group that health names. 'kraft-admin groups list' "
    "lists the groups")
PROBLEM(SHARE_STATE_MISSING, "share_state_missing", CRITICAL, "shares",
    "a share group has no state for 1 partition, so its members get nothing from it",
    "share groups have no state for {count} partitions, so their members get nothing from them",
    "stop the members of the share group that health names. Set the group's offsets with kraft-admin groups "
    "reset-offsets, and start the members again. 'kraft-admin topics offsets {topic}' shows the offsets "
    "that you can choose from")
PROBLEM(NODE_LOGIN_LOST, "node_login_lost", CRITICAL, "brokers",
    "node {node} would fail its next login to another node", "{count} logins of nodes would fail",
    "before any node restarts, use kraft-admin users set to give the node's SCRAM user the password from "
    "the node's config file. If the two passwords match already, or the file is wrong, start the node with "
    "the right password")
PROBLEM(NODE_RIGHT_LOST, "node_right_lost", CRITICAL, "brokers",
    "node {node} lacks the ClusterAction right that every node needs",
    "{count} logins of nodes lack the ClusterAction right that every node needs",
    "use kraft-admin acls add or remove to allow the node's principal cluster-action on the cluster. For "
    "that command, give a controller's listener as the bootstrap server. Alternatively, put the node's "
    "principal in super.users on every node")
PROBLEM(AUTHORIZER_MISSING, "authorizer_missing", CRITICAL, "brokers",
    "node {node} allows everybody everything, although other nodes enforce ACLs",
    "{count} nodes allow everybody everything, although other nodes enforce ACLs",
    "give the node's file the same authorizer.class.name and super.users as the other nodes have, and restart "
    "the node. If you are turning ACLs off, go on with the other nodes")
PROBLEM(VOTER_NOT_SUPER_USER, "voter_not_super_user", CRITICAL, "quorum",
    "voter {node} is no super user, so the quorum cannot form after a full restart",
    "{count} voters are no super users, so the quorum cannot form after a full restart",
    "put the voter's principal in super.users on every controller, and restart the controllers one by one")
PROBLEM(QUORUM_SHRUNK, "quorum_shrunk", CRITICAL, "quorum",
    "voter {node} is missing from the quorum", "{count} voters are missing from the quorum",
    "start controller {node}, which then becomes a voter again, or add another controller with kraft-admin "
    "quorum add. 'kraft-admin quorum describe' lists the voters. To keep the smaller quorum, use "
    "kraft-admin quorum remove {node}")
PROBLEM(CLONED_CONTROLLER, "cloned_controller", CRITICAL, "quorum",
    "two processes connect as controller {node}", "{count} controllers have two processes each",
    "stop the process that runs on a copy of the controller's disk. 'kraft-admin quorum describe' shows the "
    "address of the process to keep")

PROBLEM(BROKER_DOWN, "broker_down", FAILING, "brokers",
    "broker {node} is down", "{count} brokers are down",
    "start the broker. 'kraft-admin brokers list' says why the broker left. If the broker is gone for good, "
    "use kraft-admin brokers drain {node}, and then kraft-admin brokers unregister {node}")
PROBLEM(BROKER_UNREACHABLE, "broker_unreachable", FAILING, "brokers",
    "broker {node} does not answer", "{count} brokers do not answer",
    "check that the broker's process runs, and that this machine can reach the address that 'kraft-admin "
    "cluster' shows. If TLS or the login has failed, the broker runs: compare its stores and users with this "
    "client's settings")
PROBLEM(TOO_FEW_BROKERS, "too_few_brokers", FAILING, "brokers",
    "{detail}", "fewer brokers are up than --brokers asks for",
    "start the missing brokers. 'kraft-admin brokers list' shows the brokers that have registered")
PROBLEM(VOTER_BEHIND, "voter_behind", FAILING, "quorum",
    "voter {node} is down or behind", "{count} voters are down or behind",
    "start the voter, with the controller role. 'kraft-admin quorum describe' shows how far the voter is "
    "behind. If a voter of a static quorum has a new disk, start the voter once with --disk-replaced. If a "
    "voter of a dynamic quorum has a new disk, run 'kraft-admin quorum replace {node}'. If a voter of a "
    "dynamic quorum is gone for good, use kraft-admin quorum remove {node}")
PROBLEM(TOO_FEW_VOTERS, "too_few_voters", FAILING, "quorum",
    "the recovered quorum survives no failure, while controller {node} runs without a vote",
    "the recovered quorum survives no failure, while {count} controllers run without a vote",
    "run 'kraft-admin quorum add {node}'")
PROBLEM(BROKEN_LINK, "broken_link", FAILING, "brokers",
    "node {node} cannot connect to {detail}", "{count} links between nodes are broken",
    "open the port of the listener that health names in the firewall, or correct the address that the "
    "unreachable node advertises. If a host name does not resolve, or the listener has another security "
    "protocol, the log of the connecting node says so. Nodes with public addresses need logins, or each "
    "other's addresses in kraft.open.listener.networks")
PROBLEM(UNDER_REPLICATED, "under_replicated_partitions", FAILING, "partitions",
    "1 partition is under-replicated", "{count} partitions are under-replicated",
    "restart no other broker. 'kraft-admin partitions explain {topic} {partition}' says what each replica "
    "needs")
PROBLEM(TIER_FAILING, "tier_failing", FAILING, "tiers",
    "tiered storage fails for 1 partition", "tiered storage fails for {count} partitions",
    "remove the cause that 'kraft-admin tier status {topic}' names. The broker keeps trying by itself")
PROBLEM(MIRROR_STOPPED, "mirror_stopped", FAILING, "mirrors",
    "the mirror of 1 partition has stopped", "the mirrors of {count} partitions have stopped",
    "if the topic was deleted and created again in the source cluster, save the records of this cluster's "
    "copy, and then delete the topic here. In other cases, run 'kraft-admin mirror recopy {mirror} {topic} "
    "-p {partition}'. That command sets aside the records that were copied so far, and copies the partition "
    "anew")
PROBLEM(CLEANUP_PAUSED, "cleanup_paused", FAILING, "brokers",
    "retention and compaction are paused on broker {node}",
    "retention and compaction are paused on {count} brokers",
    "check the retention of the topics, which a restore may have changed, then run "
    "'kraft-admin cleanup resume'")

PROBLEM(LOADING, "loading", WARNING, "brokers",
    "this node is loading its logs", "this node is loading its logs",
    "wait until the node has loaded its partitions. The log of the node shows the progress")
PROBLEM(UNCLEAN_SHUTDOWN, "unclean_shutdown", WARNING, "partitions",
    "a crash may have cost 1 partition its unsynced records", "a crash may have cost {count} partitions their unsynced records",
    "no loss was detected. This warning ends a day after the crash, whose time 'kraft-admin history' shows. "
    "A topic that synced each write has lost no acknowledged record, unless its disk is faulty or outdated")
PROBLEM(RESTORE_SET_ASIDE, "restore_set_aside", WARNING, "partitions",
    "a restored copy was set aside, because another replica kept the partition's log",
    "{count} restored copies were set aside, because other replicas kept their partitions' logs",
    "'kraft-admin history' lists the restore with an ID. To repeat the restore, stop all brokers of the "
    "partition, and put the same copy on each broker. To give the restore up, use kraft-admin accept ID")
PROBLEM(FILES_REPLACED, "files_replaced", WARNING, "disks",
    "broker {node} kept its log and set aside files that were copied in while it ran",
    "{count} brokers kept their logs and set aside files that were copied in while they ran",
    "'kraft-admin history' lists the copied files with an ID. To restore a backup, stop all brokers of the "
    "partition, and copy the backup in again. If you do not need the copied files, erase them with "
    "kraft-admin accept ID")
PROBLEM(RESTORE_UNCONFIRMED, "restore_unconfirmed", WARNING, "partitions",
    "1 partition was restored, and nothing expires from its topic",
    "{count} partitions were restored, and nothing expires from their topics",
    "'kraft-admin history' lists the restore with an ID. Let retention resume with kraft-admin accept ID. "
    "With --dry-run, that command shows what retention would now delete")
PROBLEM(COMMIT_BEYOND_END, "commit_beyond_end", WARNING, "groups",
    "a group has committed an offset beyond the end of a log, and can skip new records",
    "groups have committed {count} offsets beyond the ends of logs, and can skip new records",
    "before producers write to the partition, stop the group and reset its offset to the end of the log. "
    "'kraft-admin topics offsets {topic}' shows the end of the log, and kraft-admin groups describe prints "
    "the options for the reset")
PROBLEM(RESTORE_UNFINISHED, "restore_unfinished", WARNING, "partitions",
    "1 topic is read-only and incomplete, because its restore from a backup has not finished",
    "{count} topics are read-only and incomplete, because their restores from backups have not finished",
    "unless kraft-admin backup restore is still running, run that command again. The restore continues "
    "where it has stopped, and 'kraft-admin topics offsets {topic}' shows its progress. To abandon the "
    "restore, delete the topic")
PROBLEM(BACKUPS_STOPPED, "backups_stopped", WARNING, "history",
    "regular backups to 1 location have stopped", "regular backups to {count} locations have stopped",
    "check the machine or the job that runs kraft-admin backup create, and read its log. This warning ends "
    "with the next backup that succeeds. If you have stopped the backups on purpose, end it with kraft-admin "
    "accept ID, for which 'kraft-admin history' has the ID")
PROBLEM(GIVE_UP_UNFINISHED, "give_up_unfinished", WARNING, "partitions",
    "1 partition has damaged records that were given up, but that a replica may still hold",
    "{count} partitions have damaged records that were given up, but that a replica may still hold",
    "start every replica of the partition, then run 'kraft-admin partitions give-up {topic} {partition}'")
PROBLEM(DAMAGED_REPLICAS, "damaged_replicas", WARNING, "brokers",
    "a replica on broker {node} is damaged and awaits repair", "{count} replicas are damaged and await repair",
    "do not delete the damaged files. Keep the other replicas running until the damaged replica is "
    "repaired, and check its disk")
PROBLEM(JOURNAL_DAMAGED, "journal_damaged", WARNING, "disks",
    "a journal of broker {node} was damaged or deleted", "{count} journals were damaged or deleted",
    "'kraft-admin history' lists the records that are lost or may be lost. Check the disk, and find out "
    "whether a program deletes files on it. This warning ends when the broker restarts")
PROBLEM(JOURNAL_NOT_REPLAYED, "journal_not_replayed", WARNING, "disks",
    "a journal of broker {node} had records that do not continue their logs",
    "{count} journals had records that do not continue their logs",
    "'kraft-admin history' lists the records that were set aside, and kraft-admin undo ID puts them back. "
    "Check the offsets of your groups. This warning ends with kraft-admin accept ID, or when the broker "
    "restarts")
PROBLEM(CONTROLLER_WITHOUT_VOTE, "controller_without_vote", WARNING, "quorum",
    "controller {node} has no vote, and the quorum survives no failure",
    "{count} controllers have no vote, and the quorum survives no failure",
    "run 'kraft-admin quorum add {node}'")
PROBLEM(LISTENERS_DIFFER, "listeners_differ", WARNING, "brokers",
    "broker {node} {detail}", "the listeners of {count} brokers differ from those of others",
    "clients of the listener that differs cannot use the broker's partitions. Unless you intend that, "
    "correct the broker's listeners and restart the broker before it gets replicas. 'kraft-admin brokers "
    "describe {node}' shows how many replicas the broker has")
PROBLEM(DEFAULTS_DIFFER, "defaults_differ", WARNING, "brokers",
    "1 default of topics differs between the cluster and a broker's file",
    "{count} defaults of topics differ between the cluster and the brokers' files",
    "write the same value into the config file of every broker, and restart the brokers whose files you "
    "change. 'kraft-admin configs describe --broker {node}' shows the values that apply on that broker. If "
    "the config files are equal already, set the value with kraft-admin configs alter --all-brokers. If "
    "the value is a duration, use the key that counts milliseconds, such as log.retention.ms")
PROBLEM(INTERNAL_TOPIC_POLICY, "internal_topic_policy", WARNING, "topics",
    "the configs of 1 internal topic delete state that is still in use",
    "the configs of {count} internal topics delete state that is still in use",
    "give the topic the config that health names, with kraft-admin configs alter. 'kraft-admin configs "
    "describe {topic}' shows the topic's present configs")
PROBLEM(TWO_VOTERS, "two_voters", WARNING, "quorum",
    "the quorum has two voters, and stops if either is down", "the quorum has two voters, and stops if either is down",
    "add a third controller. 'kraft-admin quorum describe' shows the voters")
PROBLEM(SHARED_NODE_ID, "shared_node_id", WARNING, "brokers",
    "a broker and a separate controller both have the id {node}",
    "{count} ids belong both to a broker and to a separate controller",
    "start a broker with a new node.id. Move the replicas off the old broker with kraft-admin brokers drain "
    "{node}, and then stop the old broker. 'kraft-admin quorum describe' shows the ids that controllers use")
PROBLEM(RACK_LOSS, "rack_loss", WARNING, "brokers",
    "the loss of {detail}", "the loss of one of {count} racks would stop writes or the quorum",
    "spread the brokers and the voters over three racks, and give topics more replicas than their "
    "min.insync.replicas. 'kraft-admin rebalance --plan' then shows the moves that spread the replicas")
PROBLEM(BROKER_RIGHT_MISSING, "broker_right_missing", WARNING, "brokers",
    "broker {node} lacks a right for part of its work", "{count} logins of brokers lack a right for part of their work",
    "use kraft-admin acls add or remove to allow the operation that health names, or put the broker's "
    "principal in super.users on every node. 'kraft-admin acls list' shows the present ACLs")
PROBLEM(NODE_ALLOWS_MORE, "node_allows_more", WARNING, "brokers",
    "node {node} lets in clients that other nodes deny, because its file has {detail}",
    "{count} settings let in clients on some nodes that other nodes deny",
    "remove that setting from the node's file, and restart the node. During a rolling restart that changes the "
    "setting, go on with the other nodes")
PROBLEM(NO_ADMINISTRATOR, "no_administrator", WARNING, "quorum",
    "no user can grant rights on the cluster or manage other users",
    "no user can grant rights on the cluster or manage other users",
    "put an administrator in super.users on every node, and restart the nodes one by one")
PROBLEM(LOG_DIR_REPLACED, "log_dir_replaced", WARNING, "disks",
    "broker {node} uses a new log directory in place of a former one",
    "{count} new log directories are in place of former ones",
    "if the former disk is only unmounted, stop the broker and move the new directory's files away. Then "
    "mount the former disk and start the broker. 'kraft-admin history' lists the data that only the former "
    "disk has, with an ID. If you have replaced the disk on purpose, confirm that with kraft-admin accept "
    "ID")
PROBLEM(LOG_DIR_LOW, "log_dir_low", WARNING, "disks",
    "a disk of broker {node} is almost full", "{count} disks are almost full",
    "free space on the disk, or enlarge the disk. 'kraft-admin log-dirs --broker {node}' shows the largest "
    "topics on the disk")
PROBLEM(DRAINED_DIR_IN_USE, "drained_dir_in_use", WARNING, "disks",
    "a drained disk of broker {node} has got replicas", "{count} drained disks have got replicas",
    "do not remove the disk yet. 'kraft-admin log-dirs --broker {node}' shows what the disk holds. Empty "
    "the disk again with kraft-admin log-dirs drain, or keep it in use with kraft-admin log-dirs undrain")
PROBLEM(MOVE_LACKS_ROOM, "move_lacks_room", WARNING, "disks",
    "a replica move waits for room on a disk of broker {node}", "replica moves wait for room on {count} disks",
    "free space on the disk, or cancel the replica's move. 'kraft-admin log-dirs --broker {node}' shows "
    "what fills the disk")
PROBLEM(MOVE_STALLED, "move_stalled", WARNING, "partitions",
    "the new replicas of 1 moving partition are not catching up with their leader",
    "the new replicas of {count} moving partitions are not catching up with their leaders",
    "raise the replication throttle, or cancel the move. 'kraft-admin rebalance --status' shows what delays "
    "the move")
PROBLEM(MEMORY_LOW, "memory_low", WARNING, "brokers",
    "a share of the memory budget of node {node} is filling up", "{count} shares of memory budgets are filling up",
    "before clients are refused, restart the node with more memory or a higher kraft.memory.budget.bytes, "
    "or add a broker. 'kraft-admin groups list' and 'kraft-admin txn list' show the groups and "
    "transactional ids in memory. Delete unused groups, or lower offsets.retention.minutes or "
    "transactional.id.expiration.ms")
PROBLEM(FORGOTTEN_EARLY, "forgotten_early", WARNING, "brokers",
    "broker {node} is short of memory, and expires an application's transactional ids or groups early",
    "{count} or more applications have transactional ids or groups that expire early",
    "an application may need its old ids, for example to resume from a savepoint. In that case, let the "
    "application reuse its ids instead of making new ids, or restart the broker with a higher "
    "kraft.memory.budget.bytes")
PROBLEM(EXPIRED_ON_ARRIVAL, "expired_on_arrival", WARNING, "topics",
    "records of 1 topic had expired on arrival, and were deleted",
    "records of {count} topics had expired on arrival, and were deleted",
    "correct the producers' timestamps, which are in milliseconds, or give the topic a longer retention.ms "
    "or message.timestamp.type=LogAppendTime. 'kraft-admin configs describe {topic} --all --key "
    "retention.ms' shows the retention time. Then send the deleted records again. This warning ends an hour "
    "after the last deletion of such records")
PROBLEM(STANDBY_DISK_FULL, "standby_disk_full", WARNING, "quorum",
    "the disk of standby controller {node} is full, so it cannot take over",
    "the disks of {count} standby controllers are full, so they cannot take over",
    "free some space on the disk of the metadata log, but delete none of that log's files")
PROBLEM(CERTIFICATE_EXPIRING, "certificate_expiring", WARNING, "brokers",
    "a certificate of node {node} expires within two weeks", "{count} certificates expire within two weeks",
    "put a new certificate in the key store. If health names an authority, renew that one instead, in the "
    "store that health names and wherever it is trusted. The node reloads its stores by itself")
PROBLEM(CLOCK_AHEAD, "clock_ahead", WARNING, "brokers",
    "the clock of broker {node} is ahead of the others", "the clocks of {count} brokers are ahead",
    "set the clocks right, before records or offsets expire early")
PROBLEM(AUTOPILOT_BLOCKED, "autopilot_blocked", WARNING, "autopilot",
    "the autopilot is blocked: {detail}", "the autopilot is blocked",
    "remove the cause that health names. 'kraft-admin autopilot' shows everything that the autopilot waits "
    "for")
PROBLEM(AUTOPILOT_PAUSED, "autopilot_paused", WARNING, "autopilot",
    "the autopilot is paused, so no lost replica is replaced",
    "the autopilot is paused, so no lost replica is replaced",
    "when the maintenance is over, run 'kraft-admin autopilot resume'")
PROBLEM(SLOW_BROKER, "slow_broker", WARNING, "brokers",
    "{detail}", "{count} brokers are slow",
    "check the resource that health names, such as the disk. A demoted broker gets its leaderships back by "
    "itself once it keeps pace with the other brokers. 'kraft-admin brokers list' shows what a demoted "
    "broker still serves")
PROBLEM(BROKER_DEMOTED, "broker_demoted", WARNING, "brokers",
    "broker {node} is demoted for maintenance", "{count} brokers are demoted for maintenance",
    "when the maintenance is over, run 'kraft-admin brokers demote {node} --end'")
PROBLEM(TINY_THROTTLE, "tiny_throttle", WARNING, "brokers",
    "broker {node} copies throttled replicas at under 1 kB/s", "{count} brokers copy throttled replicas at under 1 kB/s",
    "raise or remove the broker's replication throttle, which is in bytes per second. 'kraft-admin configs "
    "describe --broker {node}' shows where the throttle is set. That command does not show a throttle that "
    "you gave to a replica move with --throttle")
PROBLEM(TRANSACTION_BLOCKING, "transaction_blocking", WARNING, "transactions",
    "transaction {detail}", "{count} transactions have been open for long, and block readers",
    "have the producer end its transaction, or wait until the transaction times out. 'kraft-admin txn "
    "blockers' lists the blocked partitions")
PROBLEM(SHARE_RECORD_STUCK, "share_record_stuck", WARNING, "shares",
    "a job keeps failing, and holds back its share group in 1 partition",
    "jobs keep failing, and hold back their share groups in {count} partitions",
    "repair the workers, so that they accept or reject the job. To pass the job and keep it as a dead letter, "
    "run kraft-admin topics create dlq.NAME --config errors.deadletterqueue.group.enable=true, and then "
    "kraft-admin groups alter GROUP --config errors.deadletterqueue.topic.name=dlq.NAME --config "
    "errors.deadletterqueue.copy.record.enable=true. To discard it, set "
    "share.delivery.count.limit=10 in the same way. Either setting also passes every other job that fails "
    "that often. 'kraft-admin groups list --type share --lag' shows how many jobs wait")
PROBLEM(STORE_ERRORS, "store_errors", WARNING, "tiers",
    "broker {node} gets errors from the object store", "{count} brokers get errors from the object store",
    "remove the cause that 'kraft-admin tier status' names. The broker keeps trying by itself")
PROBLEM(TIER_LATE, "tier_late", WARNING, "tiers",
    "1 partition is behind with its uploads", "{count} partitions are behind with their uploads",
    "check the object store and the limit of the upload rate. 'kraft-admin tier status {topic}' shows how "
    "much data waits for its upload")
PROBLEM(UNMET_NEED, "unmet_need", WARNING, "brokers",
    "broker {node} cannot do what a topic's configs ask for",
    "{count} brokers cannot do what a topic's configs ask for",
    "health names what the broker lacks. Add that to the broker and restart the broker, or change the "
    "configs of the topic")
PROBLEM(MIRROR_SOURCE_AHEAD, "mirror_source_ahead", WARNING, "mirrors",
    "the old source has {detail} that this cluster lacks",
    "the old sources of {count} promoted mirrors have records that this cluster lacks",
    "stop the producers of the old source, then see 'kraft-admin mirror reverse --help'")
PROBLEM(MIRROR_DRILL, "mirror_drill", WARNING, "mirrors",
    "1 topic is in a drill, and is not copied meanwhile", "{count} topics are in a drill, and are not copied meanwhile",
    "end the drill soon. 'kraft-admin mirror discard {mirror} --dry-run' shows which writes the end of the "
    "drill would drop")
PROBLEM(MIRROR_RETRYING, "mirror_retrying", WARNING, "mirrors",
    "1 partition cannot be copied from its source", "{count} partitions cannot be copied from their sources",
    "remove the cause that 'kraft-admin mirror status {mirror} {topic}' names. The mirror keeps trying by "
    "itself")
PROBLEM(MIRROR_SYNC, "mirror_sync", WARNING, "mirrors",
    "{detail}", "mirrors have {count} errors in following their source clusters",
    "remove the cause that health names. The mirror keeps trying by itself, and 'kraft-admin mirror status "
    "{mirror}' shows its state")
PROBLEM(MIRROR_UNREPORTED, "mirror_unreported", WARNING, "mirrors",
    "the state of 1 mirrored partition is unknown", "the state of {count} mirrored partitions is unknown",
    "start the broker that 'kraft-admin partitions explain {topic} {partition}' names")
PROBLEM(MIRROR_LAGGING, "mirror_lagging", WARNING, "mirrors",
    "1 mirror is over a minute behind", "{count} mirrors are over a minute behind",
    "check the network link to the source cluster, and the rate limit that 'kraft-admin mirror status "
    "{mirror}' shows")
PROBLEM(SINGLE_REPLICA, "single_replica", WARNING, "partitions",
    "1 partition has only one replica", "{count} partitions have only one replica",
    "run 'kraft-admin topics alter {topic} --replication-factor {replicas}'")
PROBLEM(NO_SPARE_REPLICA, "no_spare_replica", WARNING, "partitions",
    "1 partition refuses acks=all as soon as one replica is down",
    "{count} partitions refuse acks=all as soon as one replica is down",
    "give the topic more replicas than its min.insync.replicas, or lower min.insync.replicas. 'kraft-admin "
    "topics describe {topic}' shows the replicas")
PROBLEM(ELR_OFF, "elr_off", WARNING, "partitions",
    "eligible leader replicas are off, so after an outage 1 partition can wait for a broker that it does not need",
    "eligible leader replicas are off, so after an outage {count} partitions can wait for a broker that they do not need",
    "turn eligible leader replicas on with kraft-admin features set --feature "
    "eligible.leader.replicas.version=1. If 'kraft-admin features describe' shows a metadata.version below "
    "23 (4.0-IV1), add --feature metadata.version=23, which cannot be undone")
PROBLEM(MIXED_RELEASES, "mixed_releases", WARNING, "brokers",
    "1 node runs an older release than others", "{count} nodes run an older release than others",
    "finish the upgrade. 'kraft-admin cluster' lists the brokers, and 'kraft-admin quorum describe' lists "
    "the controllers. If a broker is gone for good, use kraft-admin brokers unregister. If a controller is "
    "gone for good, use kraft-admin quorum remove for a voter of a dynamic quorum, or kraft-admin quorum "
    "unregister for a non-voter. To replace a lost voter of a static quorum, start it once with "
    "--disk-replaced on a new disk")
// clang-format on
