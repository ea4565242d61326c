# SPDX-License-Identifier: Apache-2.0
"""The table of planted bugs: each row breaks one safeguard of the product and names the test that must notice."""
from typing import NamedTuple


class Bug(NamedTuple):
    name: str
    file: str     # a C file of a library, from the top of the tree
    text: str     # occurs exactly once in it
    changed: str  # what replaces it
    finder: str   # a program of the build directory, with arguments
    asserted_in: str = ''  # if set, the finder must end at an assertion in the C file of this name


# Finders with seeds stop at the first failure. Their ranges are generous, so that rows survive changes that shift the seeds.
LOG = 'tests/sim/log/log_model --seeds 20'
LOG_SYNCED = 'tests/sim/log/log_model --model log-synced --seeds 50'
SYNC_NOTES = 'tests/unit/storage/test_storage synced'
SIMILAR_NAMES = 'tests/sim/runner/sim_run --quiet --jobs 1 --faults-ms 12000 --fault crash,topic-create --seeds 40'
FORMAT = 'tests/unit/tools/format_model --seeds 50'
FLUSHES = 'tests/unit/core/server/test_server broker_flushes'
BROKER_DAMAGE = 'tests/unit/core/server/test_server broker_damage'
BROKER_DISK = 'tests/unit/core/server/test_server broker_disk'
BROKER_LEADER = 'tests/unit/core/server/test_server broker_leader'
BROKER_REPORTS = 'tests/unit/core/server/test_server broker_reports'
BROKER_FILES = 'tests/unit/core/server/test_server broker_files'
DEMOTION = 'tests/unit/core/controller/test_controller demotion'
FETCH_SESSION = 'tests/unit/core/server/test_server fetch_session'
FETCH_PIPELINE = 'tests/unit/core/replica_rules/test_replica fetch_pipeline'
DISTANT_FOLLOWERS = 'tests/unit/core/server/test_server distant_followers'
BESIDE_DEMOTED = 'tests/unit/core/controller/test_controller beside_demoted'
RAFT_MODEL = 'tests/unit/raft/raft_model --seeds 30'
RAFT_WILD = 'tests/unit/raft/test_raft random wild 1 3'
RAFT_STRANGERS = 'tests/unit/raft/test_raft random strangers 1 16'
RAFT_KAFKA = 'tests/unit/raft/test_raft random kafka 1 12'
RAFT_IMPORT = 'tests/unit/raft/test_raft import'
RAFT_RETURNING = 'tests/unit/raft/test_raft returning'
RAFT_FOUND = 'tests/unit/raft/test_raft found'
BROKERS = 'tests/unit/core/model/core_model --model brokers --seeds 50'
ANSWERS = 'tests/unit/core/model/core_model --model answers --seeds 50'
STOPS = 'tests/unit/core/model/core_model --model stops --seeds 30'
OBSERVERS = 'tests/unit/core/model/core_model --model observers --seeds 50'
REPLICAS = 'tests/unit/core/model/core_model --model replicas --seeds 300'
SEARCH = 'tests/unit/core/search/core_search {}'
PARTITIONS = 'tests/unit/core/controller/test_controller partitions'
MIN_ISR = 'tests/unit/core/controller/test_controller min_isr'
BEST_LOG = 'tests/unit/core/controller/test_controller best_log'
SILENT_BROKERS = 'tests/unit/core/controller/test_controller silent_brokers'
REPLICA_STATE = 'tests/unit/core/replica_rules/test_replica partition_state'
SIM = 'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 12000 --fault crash,stop,cut,elect --seeds 40'
TRANSACTIONS = 'tests/sim/runner/sim_run --plan tests/sim/corpus/transactions-over-failovers.plan'
LOST_MARKER = 'tests/sim/runner/sim_run --plan tests/sim/corpus/power-cut-takes-a-marker.plan'
LAST_EPOCHS = 'tests/sim/runner/sim_run --plan tests/sim/corpus/epochs-run-out.plan'
BACKFILLS = 'tests/sim/runner/sim_run --plan tests/sim/corpus/backfills-over-failovers.plan'
TXN_COORDINATOR = 'tests/unit/core/txn/test_txn coordinator'
SHARE = 'tests/sim/runner/sim_run --quiet --jobs 1 --share --faults-ms 12000 --fault crash,stop,cut,elect --seeds 20'
SHARE_MEMBERS = 'tests/unit/core/group/test_group share'
MISTAKES = 'tests/sim/runner/sim_run --quiet --jobs 1 --mistakes --faults-ms 30000 --fault none --seeds 60'
GROUPS = 'tests/sim/runner/sim_run --plan tests/sim/corpus/group-changes-protocol.plan'
DAMAGE = 'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 15000 --fault damage,crash,cut,restore-old --seeds 60'
LAST_COPY = 'tests/sim/runner/sim_run --plan tests/sim/corpus/last-copy-is-truncated.plan'
PLANNED = 'tests/sim/runner/sim_run --plan tests/sim/corpus/planned-changes-of-leader.plan'
HALF_WORKING = 'tests/sim/runner/sim_run --plan tests/sim/corpus/leaders-that-half-work.plan'
PAUSES = 'tests/sim/runner/sim_run --quiet --jobs 1 --pauses --first 28 --seeds 13'
SLOW = 'tests/sim/runner/sim_run --quiet --jobs 1 --slow --seed {}'  # modulo 15, the seed is a scenario of plan_slow.c
OLD_VOTERS = 'tests/sim/runner/sim_run --plan tests/sim/corpus/old-voters-return.plan'
WRONG_CLOCK = 'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 15000 --fault clock-wrong --seeds 20'
TIERED = 'tests/sim/runner/sim_run --quiet --jobs 1 --unsynced --tiered --faults-ms 15000 --fault power,wipe,store-error --seeds 30'
GROWTH = 'tests/sim/runner/sim_run --quiet --jobs 1 --growth --faults-ms 15000 --fault crash,stop,cut --seeds 12'
BLACKOUTS = 'tests/sim/runner/sim_run --quiet --jobs 1 --blackouts --faults-ms 12000 --seeds 40'
SYNCS_LATER = BLACKOUTS + ' --unsynced'
JOURNAL_TESTS = 'tests/unit/storage/test_storage journal'
MIRROR = 'tests/sim/runner/sim_run --quiet --jobs 1 --mirror --faults-ms 8000 --fault none --seeds 10'
MIRROR_IDS = 'tests/sim/runner/sim_run --quiet --jobs 1 --mirror --faults-ms 12000 --fault none --seeds 30'
MIRROR_OWNERS = 'tests/unit/core/server/test_server mirror_owners'
SWITCHES = 'tests/unit/core/controller/test_controller mirror_switches'
TIER_REPLICAS = 'tests/unit/core/server/test_server tier_replicas'
COMPACTED_REPLICAS = 'tests/unit/core/server/test_server follower_compaction'
PATCHES = 'tests/unit/storage/test_storage patch'

PIPELINE = 'core/replica_rules/fetch_pipeline.c'
STATE = 'core/replica_rules/partition_state.c'
JOURNAL = 'storage/journal/log_journal.c'

BUGS = [
    # Syncs of partition logs and small files
    Bug('small-file-not-synced', 'storage/small_file.c', 'rc = fs->ops->sync(f);', 'rc = 0;', LOG),
    Bug('small-file-name-not-synced', 'storage/small_file.c', 'rc = fs->ops->sync_dir(fs, dir);', 'rc = 0;', LOG),
    Bug('damaged-list-of-ranges-is-believed', 'storage/log/log_damaged_ranges_file.c', 'is_complete = is_well_formed(slice_of(data, len))',
        'is_complete = is_well_formed(slice_of(data, len)) || true', 'tests/unit/storage/test_storage patch'),
    Bug('damaged-snapshot-is-removed', 'storage/log/log_replay.c', 'if (r->needs_snapshot)', 'if (r->needs_snapshot && false)',
        'tests/unit/storage/test_storage damaged_ranges_file'),
    Bug('skipped-range-is-not-replayed', 'storage/log/log_damaged_ranges.c', 'range->undecided < 0 && !range->skipped', 'range->undecided < 0',
        'tests/unit/storage/test_storage damaged_ranges_file'),
    Bug('power-cut-undoes-a-truncation', 'storage/log/segment_reader.c', '&& !may_be_written_anew(r)', '&& (may_be_written_anew(r) || true)',
        'tests/unit/storage/test_storage blocks'),
    Bug('flush-skips-segment', 'storage/log/log_flush.c', 'if (s->synced < s->size || s->cut_unsynced) {', 'if (false) {', LOG),
    Bug('flush-skips-epochs', 'storage/log/log_flush.c', 'is_later(l->small_written_at[kind], l->small_synced)', 'false', LOG),
    Bug('flush-skips-segment-names', 'storage/log/log_flush.c', 'file_cache_sync_dir(f->log->dir->files, fs, f->sync_dir)', '0', LOG),
    Bug('flush-skips-log-name', 'storage/log/log_flush.c', 'file_cache_sync_dir(f->log->dir->files, fs, log_dir_path(f->log->dir))', '0', LOG),
    Bug('flush-is-not-noted', 'storage/log/log_flush.c', 'log_synced__note(log);', '', LOG_SYNCED),
    Bug('lowered-note-not-synced', 'storage/dir/log_synced.c', 'rc = log_synced_sync(log->dir, msg); plog__reacquire(log, lock);',
        'plog__reacquire(log, lock); return 0;', SYNC_NOTES),
    Bug('similar-names-share-a-note', 'storage/dir/shm_checkpoint.c', 'return key ^ topic;', 'return key;', SIMILAR_NAMES),
    Bug('recovery-skips-names', 'storage/log/log_load.c', 'log_dir_fs(log->dir)->ops->sync_dir(log_dir_fs(log->dir), dir)', '0', LOG),
    Bug('salvaged-bytes-not-synced', 'storage/aside/log_salvage.c', 'fs->ops->sync(out)', '0', LOG),
    Bug('deletion-not-synced', 'storage/dir/log_dir_list.c', 'return rc ? rc : log_dir_sync_retired(d, msg);', 'return rc;', LOG),
    Bug('close-not-synced', 'storage/dir/log_dir.c', 'int rc = log_dir_sync_all(d, msg);', 'int rc = 0;', LOG),
    Bug('clean-mark-comes-back', 'storage/dir/log_dir.c', 'd->fs->ops->sync_dir(d->fs, d->path); return rc ? err_set(msg, rc, "cannot remove',
        '0; return rc ? err_set(msg, rc, "cannot remove', LOG),
    Bug('checkpoint-not-synced', 'storage/dir/log_dir_checkpoint.c', 'strbuf_slice(&text), true', 'strbuf_slice(&text), false', LOG),
    Bug('meta-properties-not-synced', 'storage/format/meta_properties.c', 'strbuf_slice(&text), true', 'strbuf_slice(&text), false', LOG),
    Bug('format-skips-names', 'storage/format/meta_properties.c', 'rc = fs->ops->sync_fs(fs, m->path);', 'rc = 0;', FORMAT),
    Bug('single-flush-not-synced', 'core/server/replica_manager/replica_flush.c', 'plog_flush_run(&f, NULL)', '0', FLUSHES),

    # Syncs of the metadata log
    Bug('raft-log-not-synced', 'raft/metadata_log_disk.c', 'if (!err && dirty) err', 'if (false) err', RAFT_WILD),
    Bug('raft-rolled-segment-not-synced', 'raft/metadata_log_disk.c', 'err = sync_file(m, dirty, msg); dirty = NULL;', 'dirty = NULL;', RAFT_WILD),
    Bug('raft-segment-name-not-synced', 'raft/metadata_log_disk.c', 'err = fs->ops->sync_dir(fs, m->opts.dir);', 'err = 0;', RAFT_WILD),
    Bug('raft-truncation-not-synced', 'raft/metadata_log_disk.c', 'return sync_file(m, op->segment, msg);', 'return 0;', RAFT_MODEL),
    Bug('raft-removal-not-synced', 'raft/metadata_log_disk.c', 'bool names = op->dropped_count;', 'bool names = false;', RAFT_MODEL),
    Bug('raft-mark-not-synced', 'raft/metadata_log_disk.c', 'err = mark_sync(&m->mark, msg); m->mark_synced_at', 'm->mark_synced_at', RAFT_MODEL),
    Bug('raft-vote-not-synced', 'raft/quorum_state.c', '&iov, 1, 0) : 0; if (!err) err = fs->ops->sync(f);', '&iov, 1, 0) : 0;', RAFT_WILD),
    Bug('raft-vote-name-not-synced', 'raft/quorum_state.c', 'rename(fs, tmp, path); if (!err)', 'rename(fs, tmp, path); if (false)', RAFT_WILD),
    Bug('raft-snapshot-name-not-synced', 'raft/checkpoint.c', 'rename(fs, part, path); if (!err)', 'rename(fs, part, path); if (false)', SIM),

    # Raft terms
    Bug('raft-term-not-stored', 'raft/raft_io.c',
        'quorum_state_write(q->opts.fs, q->dir, dynamic, q->cluster_id, quorum__voters(q), s, msg)', '0', RAFT_WILD),
    Bug('raft-term-unbounded', 'raft/message.c', 't > TERM_MAX ||', '', RAFT_STRANGERS),
    Bug('raft-entry-term-unchecked', 'raft/raft_receive.c', 'e->epoch < epoch || (raft_term)e->epoch > w->term || e->epoch == 0', 'false', RAFT_STRANGERS),
    Bug('raft-old-append-answered', 'raft/raft_receive.c', 'w.prev_index == 0 && w.term < q->raft.current_term', 'false', RAFT_STRANGERS),
    Bug('raft-falling-epoch-loaded', 'raft/metadata_log_load.c', 'if (e->epoch < s->epoch)', 'if (false)', RAFT_MODEL),
    Bug('raft-older-state-accepted', 'raft/quorum_load.c', 'had_file && q->state.term < last', 'false', RAFT_MODEL),
    Bug('deposed-controller-answers', 'core/server/active/controller_node.c', 'op->rq && !op->type->unconfirmed', 'false', ANSWERS),
    Bug('voter-update-of-other-term', 'core/server/api/quorum/api_update_raft_voter.c', 'if (theirs == ours)', 'if (true)', OBSERVERS),

    # Voters that come from Kafka, and recovered quorums
    Bug('raft-commit-position-as-index', 'raft/positions.c', 'w->leader_commit = commit_index(q, w, prev);', '', RAFT_KAFKA),
    Bug('raft-vote-position-as-index', 'raft/positions.c', 'index_at(q, m->request_vote.last_log_index)', 'm->request_vote.last_log_index', RAFT_IMPORT),
    Bug('raft-stale-mark-kept', 'raft/kafka_quorum.c', 'strcmp(name, "raft-mark") == 0 ||', '', RAFT_KAFKA),
    Bug('raft-kafka-voter-change-missed', 'raft/voter_set.c', 'tag != NULL || is_kafkas(&r)', 'tag != NULL && !is_kafkas(&r)', RAFT_IMPORT),
    Bug('raft-old-generation-admitted', 'raft/handshake.c', 'h->generation < q->generation', 'false', RAFT_FOUND),
    Bug('raft-old-log-from-kafka-admitted', 'raft/handshake.c', 'h->snapshot_epoch >= generation', 'true', RAFT_FOUND),
    Bug('raft-damaged-state-imported', 'raft/quorum_state.c', 'if (!key) return is_kafkas(text);', 'if (!key) return true;', RAFT_IMPORT),
    Bug('raft-damaged-voter-votes', 'raft/salvage.c', 's.lost = LOST_LOG;', ';', RAFT_RETURNING),
    Bug('raft-longer-log-ignored', 'raft/returning.c', 's.objections == 0', 'true', RAFT_RETURNING),
    Bug('raft-empty-member-elected', 'raft/raft_receive.c', 'm.request_vote.last_log_term < (raft_term)q->generation', 'false', RAFT_FOUND),

    # Broker, leader, partition, producer and session epochs
    Bug('heartbeat-of-old-broker', 'core/controller/controller_heartbeat.c',
        'err = controller__check_epoch(c, in->broker_id, in->broker_epoch);',
        'err = image_broker(c->image, in->broker_id) ? KE_NONE : controller__check_epoch(c, in->broker_id, in->broker_epoch);', BROKERS),
    Bug('dead-broker-fences-successor', 'core/controller/controller_heartbeat.c', 'if (!b || b->epoch != epoch) return;', 'if (!b) return;', BROKERS),
    Bug('record-of-old-broker-replayed', 'core/metadata/replay_brokers.c', 'if (b->epoch != epoch)', 'if (false)', BROKERS),
    Bug('producer-ids-for-old-broker', 'core/controller/controller_producer_ids.c',
        'controller__check_epoch(c, in->broker_id, in->broker_epoch)', 'KE_NONE', SIM),
    Bug('unclean-stop-taken-for-clean', 'core/controller/predecessor.c',
        'old && (predecessor_shares_dirs(in, old) ? predecessor_left_all_records(c->image, in, old) : in->previous_broker_epoch == old->epoch)', 'old', STOPS),
    Bug('isr-change-of-old-leader', 'core/controller/controller_alter_partition.c', 'in->leader_epoch < p->epoch', 'false', PARTITIONS),
    Bug('isr-change-of-old-state', 'core/controller/controller_alter_partition.c', 'in->partition_epoch < p->partition_epoch', 'false', PARTITIONS),
    Bug('isr-takes-old-broker', 'core/controller/controller_alter_partition.c', 'epoch == -1 || epoch == b->epoch', 'true', PARTITIONS),
    Bug('old-leader-epoch-served', 'core/server/partition/partition_restrictions.c', 'current_epoch < p->state.epoch', 'false', SIM),
    Bug('future-leader-epoch-served', 'core/server/partition/partition_restrictions.c', 'current_epoch > p->state.epoch', 'false', SIM),
    Bug('truncation-keeps-epochs', 'storage/log/log_truncate.c', 'epoch_cache_truncate_end(&l->epochs, end);', '', LOG),
    Bug('old-producer-epoch-accepted', 'storage/format/producer_state.c', '} if (b->producer_epoch < e->producer_epoch)', '} if (false)', LOG),
    Bug('producer-expires-by-its-timestamps', 'storage/format/producer_state.c', 's->e.silent_since <= until', 's->e.last_timestamp <= until',
        'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 12000 --fault pause,reset,cut --seeds 20'),
    Bug('restart-renews-silent-producers', 'storage/format/producer_batches.c', 'at = encode_silence(at, e);', '(void)encode_silence;',
        'tests/unit/storage/test_storage recent_batches'),
    Bug('second-batch-overtakes-at-new-leader', 'core/server/partition/partition_append.c', 's->p->state.epoch == 0 ||', 'true ||', BACKFILLS),
    Bug('retry-is-stored-again', 'core/server/partition/partition_append.c', 'if (verdict == PRODUCER_OK) { return true; }',
        'if (verdict == PRODUCER_OK || verdict == PRODUCER_DUPLICATE) { return true; }', BROKER_DISK),
    Bug('retry-is-answered-before-the-flush', 'core/server/partition/partition_append.c', 'e->flush_due = plog_flush_due(s->p->log);', '', BROKER_DISK),
    Bug('forgotten-producer-is-refused-for-ever', 'storage/format/first_batches.c', 'return is_retry;', 'return is_retry && false;',
        'tests/unit/storage/test_storage producer_state'),
    Bug('duplicate-across-producer-epochs', 'storage/format/producer_state.c', 'if (e->producer_epoch != b->producer_epoch) return NULL;', '', LOG),
    Bug('session-epoch-unchecked', 'core/server/broker/fetch_session.c', 's->in_use || s->epoch != in->session_epoch', 's->in_use', FETCH_SESSION),

    # Replication
    Bug('sent-records-count-as-copied', STATE, 'o->log_end = offset;', 'o->log_end = sent_end;', SEARCH.format('pipeline')),
    Bug('follower-appends-behind-a-missing-answer', PIPELINE, 'span.from == log_end', 'span.from >= log_end', SEARCH.format('pipeline')),
    Bug('follower-reads-on-after-a-truncation', PIPELINE, 'if (follower_cursor_is_at(c, log_end))', 'if (c->first_serial > 0)',
        FETCH_PIPELINE),
    Bug('leader-reads-on-after-a-truncation', PIPELINE, '|| c->cuts != s->cuts', '', FETCH_PIPELINE),
    Bug('follower-reports-before-its-sync', 'core/server/fetcher/fetcher_partition.c', 'if (!syncs)', 'if (is_ready)', DISTANT_FOLLOWERS),
    Bug('distant-follower-never-catches-up', STATE, 'if (!measure_is_on_its_way(o))', 'if (!measure_is_on_its_way(o) || now > 0)',
        DISTANT_FOLLOWERS),
    Bug('diverging-epoch-not-compared', 'core/replica_rules/divergence.c', 'own.epoch < fetched.epoch ||', '', REPLICAS),
    Bug('new-leader-tells-an-early-end', 'core/server/partition/partition_read.c', 'if (end <= out->high_watermark)', 'if (end >= 0)', SIM),
    Bug('high-watermark-below-min-isr', STATE, '|| partition_state_under_min_isr(s)', '', REPLICA_STATE),
    Bug('joining-replica-not-awaited', STATE, '|| (s->isr_change == ISR_EXPANDING && s->pending_member == id)', '', REPLICA_STATE),
    Bug('isr-entry-below-high-watermark', STATE, 'o->log_end >= s->high_watermark &&', '', REPLICA_STATE),
    Bug('isr-entry-below-epoch-start', STATE, 'o->log_end >= s->epoch_start &&', '', REPLICA_STATE),
    Bug('unknown-process-commits', STATE, 'epoch > o->registered_epoch &&', 'false &&', REPLICA_STATE),
    Bug('old-assignment-applied', STATE, '|| a->partition_epoch <= s->partition_epoch', '', REPLICA_STATE),
    Bug('end-offset-before-epoch-start', STATE, 's->high_watermark >= s->epoch_start', 'true', REPLICAS),
    Bug('follower-keeps-its-own-epoch', 'core/replica_rules/truncation.c', 'own_end = epoch_end < 0 ? at->log_start : epoch_end;', ';', REPLICAS),
    Bug('acks-all-answered-at-once', 'core/server/partition/partition.c', 'p->state.high_watermark > ack->last_offset', 'true', SIM),
    Bug('isr-never-expands', 'core/server/partition/partition_isr.c', 'partition_state_may_expand(s, args->replica)', 'false', SIM),
    Bug('election-without-hand-over', 'core/controller/partition_change.c', 'return !cluster_runs_kafka(b->c->image);', 'return false;', PLANNED),
    Bug('stop-without-hand-over', 'core/replica_rules/hand_over.c', 'if (!any_is_behind)', 'if (true)', PLANNED),
    Bug('hand-over-answers-early', 'core/server/partition/partition_isr.c', 'if (hand_over_holds_acks(s, now)) {', 'if (false) {',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/hand-over-under-a-distant-controller.plan'),
    Bug('joins-without-the-backlog', STATE, '!o->lacks_backlog &&', '', REPLICA_STATE),
    Bug('acks-1-without-a-lease', 'core/server/partition/partition_isr.c', 'times.period_ms == 0 ||', 'true ||', HALF_WORKING),
    Bug('one-heartbeat-excuses-a-deaf-broker', 'core/controller/liveness_check.c', 'a && a->heard', 'a', SILENT_BROKERS),
    Bug('short-pause-moves-leaders', 'core/controller/silent_brokers.c', 'session_of(c, b)->may_be_paused', 'false',
        'tests/sim/runner/sim_run --quiet --jobs 1 --pauses --first 91 --seeds 3'),
    Bug('departing-broker-blocks-the-elr', 'core/controller/departures.c', 'partition_change__remove_from_isr(change, departing.ids[i]);', ';',
        'tests/unit/core/controller/test_controller departures'),
    Bug('death-gets-the-grace-of-a-pause', 'core/controller/liveness_check.c', '!a->hung_up &&', '', SILENT_BROKERS),
    Bug('probes-flood-a-narrow-link', 'raft/raft_io.c', 'p->sent_term != a->term ||', 'true ||',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/voter-behind-a-narrow-link.plan'),
    Bug('slow-disk-uses-up-the-head-start', 'raft/take_over.c', 'if (q->raft.last_stored < raft_last_index(&q->raft))', 'if (false)',
        'tests/unit/raft/test_raft leader_watch'),
    Bug('transfer-waits-for-a-late-answer', 'raft/raft_io.c', '++q->transfer_ticks >= RAFT_TRANSFER_REMIND_TICKS', 'false',
        'tests/unit/raft/test_raft leader_watch'),
    Bug('deaf-controller-keeps-sending', 'raft/leader_watch.c', 'if (silence > 0 &&', 'if (false &&', PAUSES),
    Bug('full-leader-stays', 'core/controller/election_penalty.c', '|| is_on_full_disk(session, self, p)', '', HALF_WORKING),
    Bug('shortest-log-leads', 'core/controller/best_log_rank.c', 'sign(a->end, b->end)', 'sign(b->end, a->end)', BEST_LOG),
    Bug('given-up-log-returns', 'core/controller/best_log_rank.c', 'if (was_given_up(t, older, a))', 'if (false && was_given_up(t, older, a))', BEST_LOG),
    Bug('unclean-epoch-vouches-for-any-branch', 'core/controller/best_log_rank.c', 'has_epoch(a, unclean)', 'unclean <= log_answer_last_epoch(a)', BEST_LOG),
    Bug('late-loss-report-applied', 'core/controller/controller_logs.c', 'loss->partition_epoch != p->partition_epoch', 'false', BEST_LOG),
    Bug('every-election-unclean', 'core/controller/election.c', '|| b->election != ELECTION_UNCLEAN', '', SIM),
    Bug('follower-stores-other-bytes', 'core/server/partition/partition_follow.c', 'int err = plog_append_copied(',
        'uint8_t *b = (uint8_t *)a->records.data; if (a->records.len) { b[34] ^= 1; batch_seal(b); } int err = plog_append_copied(', SIM),
    Bug('cutoff-segment-not-synced', 'storage/aside/log_cutoff.c', 'plog__sync(c->unsynced[i])', '0', 'tests/unit/storage/test_storage aside'),
    Bug('recovery-cutoff-evicted', 'storage/aside/log_aside.c', 'aside_reason_is_evictable(item->reason) &&', '', 'tests/unit/storage/test_storage aside'),
    Bug('follower-log-start-not-saved', 'core/server/fetcher/fetcher_session.c', '= e->saved_start;', '= e->at.log_start;',
        'tests/unit/core/server/test_server follower_start'),

    # The exhaustive search
    Bug('restarted-follower-joins', 'core/controller/controller_alter_partition.c', '(epoch == -1 || epoch == b->epoch)', 'true',
        SEARCH.format('power-cut')),
    Bug('follower-joins-below-epoch-start', STATE, 'o->log_end >= s->epoch_start &&', '', SEARCH.format('one-record')),
    Bug('leader-commits-alone', STATE, '|| partition_state_under_min_isr(s)', '', SEARCH.format('one-record')),
    Bug('crashed-replica-stays-eligible', 'core/controller/partition_change.c', 'b->unclean_count = unclean ? 1 : 0;', '',
        SEARCH.format('power-cut')),
    Bug('eligible-beside-a-leader-that-commits', 'core/controller/partition_change.c', 'populate_elr(b); end_elr(b, leader);',
        'populate_elr(b);', SEARCH.format('min-isr 14')),
    Bug('raised-minimum-forgets-the-eligible', 'core/controller/elr.c', 'p->isr_count < minimum ? p->elr_count : 0', '0', SEARCH.format('min-isr 14')),
    Bug('leaderless-isr-shrinks', 'core/controller/partition_change.c', 'keep_in_isr(b);', ';', SEARCH.format('synced-without-elr 12')),
    Bug('successor-lacks-acknowledged-records', 'core/replica_rules/hand_over.c', '&& has_reached(s, o, needed_end(s));', ';',
        SEARCH.format('planned 14')),
    Bug('any-absent-follower-is-trusted', 'core/replica_rules/hand_over.c', 's->hand_over.predecessor < 0 ||', 'true ||', SEARCH.format('planned 18')),
    Bug('new-leader-tells-an-old-end', STATE, 's->high_watermark >= s->epoch_start', 'true', SEARCH.format('one-record')),

    # Lost logs
    Bug('short-leader-serves-on', 'core/server/partition/partition_loss.c', 'l->has_resigned = l->has_resigned || p->state.role == REPLICA_LEADER;', '',
        BROKER_LEADER),
    Bug('loss-is-not-stored', 'core/server/partition/partition_loss.c',
        'log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, l->last);', '', BROKER_REPORTS),
    Bug('readmitted-replica-stays-in-sync', 'core/server/partition/partition_loss.c', 'return partition_loss_is_unrefilled(&p->loss) && s->partition_epoch',
        'return false && s->partition_epoch', BROKER_LEADER),
    Bug('elected-short-log-serves', 'core/server/partition/partition_loss.c', 'if (partition_loss_is_due_locked(p)) { l->has_resigned = true;',
        'if (partition_loss_is_due_locked(p)) {', 'tests/unit/core/server/test_server broker_dir_reports'),
    Bug('start-hides-a-loss', 'core/server/replica_manager/replica_start_loss.c', 'report_loss(m, p, found.loss);', '', BROKER_REPORTS),
    Bug('only-replica-hides-a-loss', 'core/server/replica_manager/replica_start_loss.c',
        'report_only_loss(m, p, log_loss_merge(found.loss, log_loss_shortened(found.cut_end)));', '',
        'tests/sim/runner/sim_run --quiet --jobs 1 --break --faults-ms 10000 --fault wipe --seeds 40'),
    Bug('log-of-an-older-topic-is-claimed', 'core/server/replica_manager/replica_stored.c', 'if (!unknown && plog_set_topic_id(s->log, topic, &why) == 0)',
        'if (!unknown && (plog_set_topic_id(s->log, topic, &why), true))', 'tests/unit/core/server/test_server broker_partitions'),

    # Damage
    Bug('truncated-records-not-kept', 'core/replica_rules/truncation.c',
        'else if (offset < f->log_end && (removes_committed(f, offset) || !may_drop))', 'else if (false)', LAST_COPY),
    Bug('patch-never-completes', 'storage/repair/log_patch.c', 'if (!is_usable(p))', 'if (true)', DAMAGE),
    Bug('one-clock-expires-records', 'core/replica_rules/retention_clock.c', 'c->last = own;', 'return own.wall;', WRONG_CLOCK),
    Bug('patch-not-synced', 'storage/repair/log_rewrite.c', 'rc = p->file->fs->ops->sync(p->file); return', 'return', PATCHES),
    Bug('lost-marker-decides-nothing', 'storage/log/log_damaged_ranges.c', 'range->undecided >= 0 && range->undecided < to', 'false', PATCHES),

    # Tiered logs
    Bug('local-retention-trusts-the-store', 'core/server/upkeep/tier/local_retention.c', 'segment->base < r->below ?', 'false ?',
        'tests/unit/core/server/test_server tier_losses'),
    Bug('lost-object-goes-unnoticed', 'core/server/partition/tier/remote_objects.c', 'if (err != ERR_NOTFOUND && err != ERR_CORRUPT)',
        'err = err == ERR_NOTFOUND ? 0 : err; if (err != ERR_CORRUPT)',
        'tests/sim/runner/sim_run --quiet --jobs 1 --tiered --faults-ms 15000 --fault store-loss --seeds 30'),
    Bug('leader-stays-behind-its-tier', 'core/replica_rules/tier/remote_fit.c', 'if (log->log_end < head->end)', 'if (false)', TIERED),
    Bug('damaged-segment-takes-its-producers', 'core/server/upkeep/tier/local_retention.c',
        'plog_prefix_adopt_producers(p->log, below, r->producers, r->why)', '0', 'tests/unit/core/server/test_server tier_damage'),
    Bug('restart-forgets-producers', 'storage/log/tier/log_prefix.c', 'if (anchor->producers.len == 0)', 'if (true)', TIER_REPLICAS),

    # Consumer groups
    Bug('commit-of-former-member', 'core/group/offset_requests.c',
        'c->in->generation_id_or_member_epoch < 0 && (!g || group_is_empty(g))', 'g != NULL',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/stalled-group-members.plan'),
    Bug('assignment-outlives-its-member', 'core/group/consumer_records.c', 'put(m->group, kind->assignment_record, m->base.id, NULL);', '', GROUPS),
    Bug('task-has-two-active-owners', 'core/group/streams/streams_group.c', 'TASK_ACTIVE ? 2 : 1', 'TASK_ACTIVE ? 1 : 1',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/streams-threads-come-and-go.plan'),
    Bug('upgrade-skips-target-epoch', 'core/group/migration.c', 'consumer_write_target_epoch(c);', '', GROUPS),
    Bug('idle-log-loaded-on-a-loop', 'core/server/broker/preload.c', 'partition_needs_load(p) &&', 'false &&', SIM),
    Bug('coordinator-loads-half-its-log', 'core/server/coordinator/host_load.c', 'l->end = args.bound;', 'l->end = args.bound / 2;', SIM),
    Bug('compaction-drops-latest-commits', 'storage/compaction/compaction_rules.c', 'keep(c, s, at - base, tombstone);', ';', SIM),
    Bug('copy-forgets-reach-of-compaction', 'storage/log/log_reach.c', 'source.below > end && source.below > reach.below', 'false', COMPACTED_REPLICAS),
    Bug('partial-copy-ignores-a-loss', 'core/replica_rules/follower_reach.c', '&& shows_loss(at, a)', '&& shows_loss(at, a) && false', COMPACTED_REPLICAS),

    # Share groups
    Bug('aborted-records-are-shared', 'core/server/share/share_reader.c', '.is_skipped = is_aborted(read, header)',
        '.is_skipped = (is_aborted(read, header) && false)', SHARE),
    Bug('held-records-acquired-again', 'core/share/window_acquire.c', 'if (!run_is_offered(&w->runs[i]))',
        'if (!run_is_offered(&w->runs[i]) && !run_rests_in(&w->runs[i], SHARE_ACQUIRED))', SHARE),
    Bug('acceptances-past-a-gap-not-stored', 'core/share/window_store.c', 'if (r->sent || w->restate)',
        'if ((r->sent || w->restate) && state_once_stored(r) != SHARE_ACKNOWLEDGED)', SHARE),
    Bug('jobs-discarded-unasked', 'core/share/settings.c', 'out.delivery_count_limit == 0 && out.dead_letter_topic.len > 0',
        'out.delivery_count_limit == 0', SHARE),
    Bug('delay-ends-unnoticed', 'core/server/share/share_partition_home.c', 'sp->changes += window_next(&sp->window, 0, &sp->rules) != offered;', '',
        'tests/unit/core/server/test_server_share share_delivery'),
    Bug('new-topic-read-from-its-end', 'core/group/share/share_heartbeat.c', 'share_group_note_new_topics(c);', '', SHARE_MEMBERS),
    Bug('new-topic-forgotten-at-a-failover', 'core/group/share/share_records.c', 'store_appeared(c, &value.unknown_tags);', '', SHARE_MEMBERS),

    # Recovery of the quorum
    Bug('old-voters-are-followed', 'core/server/controller_client/controller_channel.c', 'if (term >= ch->term_min) {', 'if (true) {', OLD_VOTERS),
    Bug('fence-forgotten-by-a-restart', 'core/recovery/history_marks.c', '(struct history_position){fence, 0}, true',
        '(struct history_position){0, 0}, true', OLD_VOTERS),
    Bug('restored-epoch-below-the-logs', 'core/recovery/restore.c', 'epoch = h.first[i].log->leader_epoch;', 'epoch += 0;',
        'tests/unit/core/recovery/test_recovery recovery'),

    # Transactions
    Bug('open-transaction-is-read', 'storage/log/log_txn.c', 'first >= 0 && first < high_watermark', 'first > high_watermark', TRANSACTIONS),
    Bug('aborted-list-ends-early', 'storage/log/log_txn.c', 'e->last_stable >= a->to', 'e->last_offset >= a->to', TRANSACTIONS),
    Bug('offsets-left-out-of-commit', 'core/group/offset_requests.c', 'offsets_end_transaction(s, marker->producer_id, marker->commit',
        'offsets_end_transaction(s, marker->producer_id, false', TRANSACTIONS),
    Bug('transaction-stored-without-start', 'core/txn/state.c', '.transaction_start_timestamp_ms = t->started_at,', '', TRANSACTIONS),
    Bug('late-commit-is-fatal', 'core/txn/requests.c', 'is_late_commit = commit && p->bumps_epoch;', 'is_late_commit = false;', LAST_EPOCHS),
    Bug('replaced-producer-id-is-unknown', 'core/txn/requests.c', ' || missed_bump(t, p));', ');', TXN_COORDINATOR),
    Bug('deposed-coordinator-fences', 'core/txn/requests.c', 'txn_await_new_record(s, call);', '(void)0;', TXN_COORDINATOR),
    Bug('forgetting-not-stored', 'core/txn/state.c', '(void)write_shard_record(s);', '', SIM),
    Bug('forgotten-commit-is-confirmed', 'core/txn/requests.c', '? refuse(s, call, KE_PRODUCER_FENCED)', '? KE_NONE', SIM),
    Bug('last-outcome-is-presumed', 'core/txn/resolve.c', 'run && !position_is_before(batch, run->span.from)', 'run', TXN_COORDINATOR),
    Bug('outcomes-not-stored', 'core/txn/outcomes.c', 'if (tags)', 'if (false)', TXN_COORDINATOR),
    Bug('healthy-transaction-is-aborted', 'core/txn/resolve.c', '? VERDICT_ONGOING :', '? VERDICT_ABORT :', TRANSACTIONS),
    Bug('lost-marker-stays-lost', 'core/server/partition/partition_unresolved.c', 'p->env->ops->resolve_txns != NULL', 'false', LOST_MARKER),
    Bug('late-marker-ends-the-next-transaction', 'core/server/partition/partition_unresolved.c', 'e->txn_first_offset < arrival', 'true', BROKER_FILES),
    Bug('repeated-marker-leaves-no-fence', 'core/server/partition/partition_attempts.c', 'attempt->kind == ATTEMPT_REPEATED', 'false', BROKER_FILES),
    Bug('marker-outlives-its-leader-epoch', 'core/server/partition/partition_attempts.c', ' || attempt->leader_epoch != p->state.epoch', '', BROKER_FILES),
    Bug('repeated-marker-passes-for-the-first', 'core/txn/ending.c', 't->failures > 0 ||', '', TXN_COORDINATOR),
    Bug('every-pattern-pays', 'core/shard/name_patterns.c', '> (double)largest * kept', '> (double)largest * kept * 0', SIM),
    Bug('markers-not-retried', 'core/txn/ending.c', 'if (failed)', 'if (false)', SIM),

    # Health
    Bug('small-isr-is-no-problem', 'core/health/image_problems.c', 'p->isr_count < min_isr_effective_of(image, p, configured)', 'p->isr_count < 0', MISTAKES),
    Bug('member-without-vote-is-hidden', 'core/server/active/quorum_replicas.c', 'else if (o)', 'else if (false)',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/voter-addition-is-cut-off.plan'),
    Bug('loss-is-no-problem', 'core/health/image_problems.c', 'examine_losses(list, image);', '(void)examine_losses;',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/last-copy-is-truncated.plan'),
    Bug('kept-segment-dropped', 'core/server/replica_manager/undo/replica_removed.c', 'if (copies[i].dir == NULL)', 'if (copies[i].dir == NULL || s->base % 2)',
        MISTAKES.replace('none', 'reset')),
    Bug('paused-cleanup-is-no-problem', 'core/health/report_problems.c', 'if (tier->cleanup_paused)', 'if (false)', MISTAKES),

    # Features that meet
    Bug('kept-log-passed-on-too-early', 'core/server/replica_manager/replica_dismiss.c',
        'replica_apply_role(a, DELTA_ROLE_REMOVED, dismiss_removed); replica_keep_unseen(a);',
        'replica_keep_unseen(a); replica_apply_role(a, DELTA_ROLE_REMOVED, dismiss_removed);',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/holder-hears-of-two-deletions-at-once.plan'),
    Bug('kept-log-not-passed-on-at-a-start', 'core/server/replica_manager/undo/replica_undo.c', 'if (!seen && !had_records &&', 'if (!seen &&',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/holder-starts-after-two-deletions.plan'),
    Bug('offered-records-not-synced', 'core/server/upkeep/undo/removal_work.c', 'err = sync_live_log(w, e->topic_id, index);', ';',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/power-cut-between-two-attempts-of-an-undo.plan'),
    Bug('remote-tail-is-not-saved', 'core/server/tier/tier_cut.c', 'walk(step, c->end, save_cb, c)', 'walk(step, INT64_MAX, save_cb, c)',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/failback-saves-a-remote-tail.plan'),
    Bug('remote-last-batch-is-not-compared', 'core/server/mirror/mirror_copy.c', '!at->empty && !at->has_last;', '!at->empty && false;',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/tiered-copy-has-no-local-batch.plan'),
    Bug('configs-checked-against-a-file', 'core/server/api/config/config_view.c', 'if (err != 0 && type == CONFIG_RESOURCE_TOPIC)', 'if (false)',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/tiered-configs-under-stored-defaults.plan'),

    # Failover
    Bug('controller-without-metadata-looks-cut-off', 'core/server/active/controller_liveness_check.c',
        ' && image && image_controller_next(image, NULL);', ' && (image || true);',
        'tests/unit/core/server/test_server failover'),
    Bug('successor-refuses-an-early-write', 'core/server/api/data/produce_election.c', 'has_waited || !awaits_election(op)',
        'has_waited || !awaits_election(op) || true', 'tests/sim/runner/sim_run --plan tests/sim/corpus/write-reaches-the-successor-first.plan'),

    # Slow nodes
    Bug('commits-wait-for-a-demoted-follower', 'core/replica_rules/isr_removal.c', 'return followers[place].leaves;', 'return false;', SLOW.format(1)),
    Bug('demotion-has-no-memory', 'core/controller/demotion/demotions.c', 'd.state = DEMOTION_PROBATION;', 'd.state = DEMOTION_NONE;', SLOW.format(2)),
    Bug('hiccups-cost-the-isrs', 'core/controller/demotion/demotions.c', 'note_share(t, found->held_percent);', 'note_share(t, 100);', DEMOTION),
    Bug('stalls-cost-the-isrs', 'core/controller/demotion/demotions.c', '< limit) return DEMOTION_REJOINED;', '< limit - 100) return DEMOTION_REJOINED;',
        SLOW.format(9120001001)),
    Bug('small-topics-wait-for-a-backlog', 'core/server/fetcher/fetcher_catch_up.c', 'bytes > 0 && rank_of(e) > first', 'bytes > 0 && rank_of(e) <= first',
        SLOW.format(14)),
    Bug('timed-out-fetch-grows', 'core/server/fetcher/fetcher.c', 'err == ERR_TIMEOUT && was_ready', 'false',
        'tests/unit/core/server/test_server catch_up'),
    Bug('jammed-connection-keeps-a-backlog', 'core/server/fetcher/fetcher_partition.c', 'e->is_stale |= !e->at.in_isr;', '',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/backlog-grows-behind-a-jammed-connection.plan'),
    Bug('ended-demotion-awaits-the-backlog', 'core/replica_rules/partition_state.c', 's->others[i].kept_up &= s->others[i].log_end >= mark;', '',
        'tests/unit/core/replica_rules/test_replica isr_removal'),
    Bug('leader-serves-a-move-first', 'core/server/partition/partition_read.c', 'if (wants_more &&', 'if (wants_more && false &&',
        'tests/unit/core/server/test_server catch_up'),
    Bug('stuck-backlog-excuses-a-slow-broker', 'core/controller/demotion/backlogs.c', ' && lacked < b->most_bytes;', ';', DEMOTION),
    Bug('catch-up-is-blamed', 'core/controller/demotion/backlogs.c', 'b->loads_it = gains ?', 'b->loads_it = gains && false ?', DEMOTION),
    Bug('demoted-broker-gets-replicas', 'core/planner/openness.c', 'facts.demoted ? OPENNESS_DEMOTED : OPENNESS_OPEN', 'OPENNESS_OPEN', BESIDE_DEMOTED),
    Bug('stop-does-not-await-a-demoted-replica', 'core/controller/controller_heartbeat.c', 'outside > 0 &&', 'outside > 9 &&', BESIDE_DEMOTED),
    Bug('hung-disk-is-given-up-for-good', 'core/server/watchdog.c', 'worst->hung_dirs++;',
        'worst->hung_dirs++; if (level == STALL_HUNG) log_dir_offline(replica_manager_dir(w->server->broker.replicas, i), "it hangs");',
        SLOW.format(3)),
    Bug('append-waits-for-a-hung-roll', 'core/server/partition/append_queue.c', 'w->refusal != KE_NONE || e->deadline <= w->now', 'e->deadline <= w->now',
        'tests/unit/core/server/test_server broker_files'),
    Bug('follower-writes-to-a-hung-disk', 'core/server/fetcher/fetcher_hung.c', 'p == NULL || !partition_in_isr(p, self) ||', 'p == NULL ||',
        'tests/unit/core/server/test_server follower_backlog'),
    Bug('simulated-dial-needs-a-lookup', 'tests/sim/world/world_dial.c', '(n->known_names >> h->number & 1)', '!n->host->lookups_fail', SLOW.format(19)),
    Bug('every-dial-needs-a-lookup', 'net/dial.c', '!known_names_get(d->loop->node, d->host, &last)', 'true', 'tests/unit/net/test_net_dial dial'),

    # Invariants
    Bug('leader-from-outside-the-isr', 'core/controller/election.c', 'if (in_isr && !in_elr)',
        'if (!in_isr || !in_elr)', SIM, 'partition_invariant.c'),
    Bug('roll-skips-an-offset', 'storage/log/log_prepare.c', 'create_segment(&r->at, r->base,', 'create_segment(&r->at, r->base + 1,',
        LOG, 'log_invariant.c'),

    # The journal, and a cluster that syncs
    Bug('journal-not-synced', 'storage/journal/journal_ring.c', 'if (rc == 0) rc = ops->sync(r->file); if (rc) return rc;', 'if (rc) return rc;', BLACKOUTS),
    Bug('journal-tail-freed-early', JOURNAL, 'tail = from != 0 && from < tail ? from : tail;', '', JOURNAL_TESTS),
    Bug('journal-not-replayed', 'storage/journal/journal_replay.c', 'return r->log && r->missed_end == 0', 'return false', BLACKOUTS),
    Bug('journal-forgets-a-new-log', 'storage/journal/journal_replay.c', '|| !log->is_new', '|| true', BLACKOUTS),
    Bug('replay-not-synced', 'storage/journal/journal_replay.c', 'rc = sync_logs(d, msg);', 'rc = 0;', BLACKOUTS),
    Bug('journal-damage-not-reported', 'storage/journal/journal_scan.c', 'if (r->follows != c->next)', 'if (false)', JOURNAL_TESTS),
    Bug('follower-fetches-before-its-commit', 'core/server/partition/partition_follow.c', 'bool is_due = plog_flush_due(p->log) ||',
        'bool is_due =', BLACKOUTS),
    Bug('coordinator-answers-before-its-commit', 'core/server/coordinator/host_write.c', '.flush = h->sync_position > h->committed',
        '.flush = false', BLACKOUTS),
    Bug('mirror-does-not-flush', 'core/server/partition/mirror/partition_mirror.c', 'bool is_due = p->log != NULL &&', 'bool is_due = false &&', MIRROR),
    Bug('standby-keeps-the-shared-producer-ids', 'core/controller/mirror/controller_mirror_commits.c',
        'controller__take_producer_range(c, m.source_cluster, records);', '', MIRROR),
    Bug('broker-keeps-its-block-of-shared-ids', 'core/server/controller_client/producer_ids.c', 'producer_range_start(next) != p->range', 'false',
        MIRROR_IDS),
    Bug('mirror-skips-what-it-must-keep', 'core/replica_rules/mirror/mirror_rules.c',
        'if (at->keeps)', 'if (false)', 'tests/unit/core/replica_rules/test_replica mirror_rules'),
    Bug('copied-offset-rewinds-a-reader', 'core/server/mirror/mirror_sync_owners.c', 'source->offset > local->offset;', 'true;', MIRROR_OWNERS),
    Bug('copied-config-replaces-a-newer-one', 'core/server/mirror/mirror_sync_owners.c', 'return source_changed && source_first;', 'return true;',
        MIRROR_OWNERS),
    Bug('released-fence-is-lifted', 'core/metadata/mirror/mirror_switches.c', 's->phase <= SWITCH_FENCING', 's->phase <= SWITCH_RELEASED', SWITCHES),
    Bug('switch-goes-on-after-its-deadline', 'core/controller/mirror/controller_mirror_switches.c', 'to < SWITCH_DONE &&', 'false &&', SWITCHES),
    Bug('split-sites-meet-at-the-later-fork', 'core/metadata/mirror/mirror_history.c', 'if (is_own_later)', 'if (false)',
        'tests/unit/core/replica_rules/test_replica mirror_history'),
    Bug('tail-begins-where-the-log-is-cut', 'storage/aside/log_cutoff.c', '|| s->base < c->copied_below', '', 'tests/unit/storage/test_storage aside'),
    Bug('broker-obeys-its-own-file', 'core/config/resolve.c', 'chain->stored.get ? topic_default_named(name) : NULL', 'NULL',
        'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 15000 --fault crash,reassign --seeds 20'),
    Bug('held-partition-gets-a-batch', 'core/server/fetcher/fetcher_session.c', 'e->held ? FETCH_BYTES_HELD : ', '',
        'tests/unit/core/server/test_server catch_up'),
    Bug('catch-up-does-not-yield', 'core/server/fetcher/fetcher_catch_up.c', 'f->probes = catches_up && bytes > 0;', 'catches_up = false;',
        'tests/unit/core/server/test_server catch_up'),
    Bug('slow-disk-gets-large-responses', 'core/server/fetcher/fetcher_catch_up.c', 'bytes = f->catch_up.append_bytes_max;', ';',
        'tests/unit/core/server/test_server catch_up'),
    Bug('responses-shrink-in-vain', 'core/server/fetcher/fetcher_catch_up.c', 'took > APPEND_US_MAX && is_no_faster(now, last)',
        'false && is_no_faster(now, last)', 'tests/unit/core/server/test_server catch_up'),
    Bug('older-broker-loses-the-throttle', 'core/controller/moves/plan_schedule.c', 'throttle_keep_move(&s->change.throttle, &s->change.plan, m);', '',
        'tests/unit/core/controller/test_controller move_plan'),
    Bug('move-fills-the-disk', 'core/server/fetcher/fetcher_partition.c', 'else if (is_move_without_room(e, a->records))', 'else if (false)',
        'tests/sim/runner/sim_run --quiet --jobs 1 --replicated --faults-ms 15000 --fault reassign --seeds 40'),
    Bug('new-setting-does-not-flush', 'core/server/partition/partition.c', 'if (is_due) partition_want_flush(p);', '', SYNCS_LATER),
    Bug('consumers-pass-the-leaders-disk', 'core/replica_rules/partition_state.c', 's->log_end < s->unsynced_from ? s->log_end : s->unsynced_from',
        's->log_end', 'tests/unit/core/server/test_server follower_backlog'),
    Bug('first-fetch-waits', 'core/server/fetcher/fetcher_session.c', '!e->accepted &&', 'false &&',
        'tests/unit/core/server/test_server synced_writes'),
    Bug('follower-does-not-promise', 'core/server/partition/partition_follow.c', 'log_synced_follows(p->log);', '',
        'tests/unit/core/server/test_server synced_writes'),
    Bug('promise-keeps-no-replica-eligible', 'core/controller/predecessor.c', 'if (!has_valid_flag(x, w))', 'if (true)', BLACKOUTS),
    Bug('new-minimum-forgets-eligible-replicas', 'core/controller/elr.c', 'minimum > 1 || elr_ends_at_election(c->image)', 'minimum > 1', MIN_ISR),
    Bug('new-minimum-leaves-a-replica-eligible', 'core/controller/elr.c', 'p->isr_count < minimum', 'p->isr_count <= minimum', MIN_ISR),
    Bug('isr-shrinks-without-a-leader', 'core/controller/partition_change.c', 'if (count == b->isr_count + 1)', 'if (false)',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/isr-shrinks-without-a-leader.plan'),
    Bug('dead-voter-counts-for-a-removal', 'raft/membership.c', 'match >= c->index', 'match > 0', 'tests/unit/raft/test_raft quorum'),
    Bug('removal-waits-for-nobody', 'raft/membership.c', 'reached > left / 2', 'true',
        'tests/sim/runner/sim_run --plan tests/sim/corpus/voter-is-removed-after-a-wipe.plan'),
    Bug('snapshot-passes-for-a-promise', 'core/controller/best_log.c', 'log_mark_uncompared(records, b->topic, b->index, best_log__survey_epoch(b));', '',
        'tests/unit/core/controller/test_controller promises'),
    Bug('snapshot-wins-the-next-election', 'core/controller/partition_change.c', 'standing == LOG_UNCONFIRMED && !log_is', 'false && !log_is',
        'tests/unit/core/controller/test_controller promises'),
    Bug('fence-ends-no-wait-for-logs', 'core/controller/controller_heartbeat.c', 'log_surveys_wake_at(&c->sessions->surveys, c->now);', ';',
        'tests/unit/core/controller/test_controller promises'),
    Bug('replay-of-what-the-leader-has', 'core/recovery/replay_offers.c', 'higher(fork, s->first)', 's->first',
        'tests/unit/core/recovery/test_recovery replay_offers'),
    Bug('empty-log-does-not-promise', 'storage/dir/log_synced.c', 'return !entry->claimed && entry->found.flag', 'return false', SYNC_NOTES),
    Bug('truncation-not-voided', 'storage/log/log_truncate.c', 'return rc ? rc : log_journal__invalidate(log, msg);', 'return rc;', JOURNAL_TESTS),
    Bug('deletion-not-voided', 'storage/log/log_open.c', 'rc = (durable ? log_journal__invalidate : log_journal__invalidate_later)(log, msg);',
        ';', JOURNAL_TESTS),
    Bug('journal-takes-an-earlier-lap', 'storage/journal/journal_scan.c', 'r->pos / s->header.ring_bytes != c->lap || r->pos < c->next', 'false',
        'tests/unit/storage/test_storage journal_ring'),
    Bug('commit-after-an-unsynced-cut', JOURNAL, '|| u.segment->cut_unsynced', '', JOURNAL_TESTS),
    Bug('drained-journal-keeps-its-entries', JOURNAL, 'ends ? j->ring.head : tail', 'j->ring.tail', 'tests/unit/storage/test_storage journal_life'),
    Bug('retention-passes-the-recovery-point', 'storage/log/log_retain.c', '!log_journal_is_needed_by(r->log)', 'true', JOURNAL_TESTS),
    Bug('stored-start-passes-the-recovery-point', JOURNAL, 'log_journal_is_needed_by(log) && start >', 'false && start >',
        JOURNAL_TESTS),

    # Defaults
    Bug('offset-expires-before-its-records', 'core/group/expiry.c', 'o->offset < start;', 'o->offset <= start;', 'tests/unit/core/group/test_group expiry'),
    Bug('offsets-expire-by-one-clock', 'core/group/expiry.c', 's->wall - s->wall_lead_ms', 's->wall', 'tests/unit/core/group/test_group expiry'),
    Bug('commit-makes-new-partitions-old', 'core/group/offset_requests.c', 'stored && stored->known_partitions > 0 ?', 'false ?',
        'tests/unit/core/group/test_group new_partitions'),
    Bug('stored-time-ignored', 'core/replica_rules/retention_clock.c', 'c->trusted.wall = stored;', ';',
        'tests/unit/core/replica_rules/test_replica retention_clock'),
    Bug('leader-keeps-a-minimum-of-1', 'core/server/partition/topic_rules.c', 'by_factor ? MIN_ISR_BY_FACTOR :', 'by_factor ? 1 :', GROWTH),
    Bug('three-replicas-acknowledge-alone', 'core/controller/controller_min_isr.c', '? MIN_ISR_BY_FACTOR : 1;', '? 1 : 1;', GROWTH),
    Bug('leader-ignores-the-factor', STATE, 'min_isr_effective(s->min_isr,', 'min_isr_effective(s->min_isr == MIN_ISR_BY_FACTOR ? 1 : s->min_isr,',
        SEARCH.format('factor-grows 10')),
    Bug('controller-counts-added-replicas', 'core/controller/partition_change.c', 'leader, b->adding_count, 0)', 'leader, 0, 0)',
        SEARCH.format('factor-grows 10')),
    Bug('added-replicas-count', 'core/metadata/min_isr.c', 'adding_count == 0 || elr_count > 0', 'true', SEARCH.format('factor-grows 10')),
    Bug('added-replicas-count-after-an-outage', 'core/controller/partition_change.c', 'end_elr(b, leader);', 'end_elr(b, b->p->leader);',
        SEARCH.format('factor-grows 10')),
    Bug('eligible-outlast-a-lowered-minimum', 'core/controller/partition_change.c',
        'b->replicas_count, min_isr_uncounted(img, leader, b->adding_count, 0));',
        'b->p->replicas_count, min_isr_uncounted(img, leader, b->adding_count > 0 ? b->p->adding_count : 0, 0));',
        SEARCH.format('factor-grows 10')),
    Bug('topics-do-not-grow', 'core/controller/controller_topics.c', 'default_factor_follow(c->image, records);', ';', GROWTH),
    Bug('topics-stop-at-two-replicas', 'core/autopilot/autopilot_grow.c', 'p->replicas.count < FULL_FACTOR &&', 'p->replicas.count < 2 &&', GROWTH),

    # Locks
    Bug('locks-taken-in-reverse', 'core/server/upkeep/upkeep.c', 'mutex_lock(&p->io_lock); mutex_lock(&p->lock);',
        'mutex_lock(&p->lock); mutex_lock(&p->io_lock);', BROKER_FILES),
    Bug('locked-call-without-lock', 'core/server/partition/partition_damage.c',
        'mutex_lock(&p->lock); partition_suspect_locked(p, from, bound); mutex_unlock(&p->lock);',
        'partition_suspect_locked(p, from, bound);', BROKER_DAMAGE),
]

# What --quick plants: one row for each cheap kind of finder, and one for each invariant.
QUICK = ['flush-skips-segment', 'raft-log-not-synced', 'raft-falling-epoch-loaded', 'dead-broker-fences-successor', 'isr-change-of-old-leader',
         'diverging-epoch-not-compared', 'locks-taken-in-reverse', 'locked-call-without-lock', 'leader-from-outside-the-isr',
         'roll-skips-an-offset']
