# SPDX-License-Identifier: Apache-2.0
# The programs, each in its folder; declared here so that they lie side by side in the build folder.
subdir('lint')

cli_lib = static_library('cli',
  files('cli/args.c', 'cli/client_keys.c', 'cli/client_properties.c', 'cli/completion.c', 'cli/config_providers.c', 'cli/help.c',
        'cli/load_config.c', 'cli/man_page.c', 'cli/named_file.c', 'cli/operands.c', 'cli/reference_pages.c',
        'cli/suggestion.c', 'cli/terminal.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [whole_file_dep, security_dep, config_dep, base_dep])
cli_dep = declare_dependency(link_with: cli_lib, dependencies: [whole_file_dep, security_dep, config_dep, base_dep])

kraft_dump = executable('kraft-dump',
  files('kraft-dump/decode.c', 'kraft-dump/file.c', 'kraft-dump/indexes.c', 'kraft-dump/log.c', 'kraft-dump/main.c',
        'kraft-dump/metadata.c', 'kraft-dump/segment.c', 'kraft-dump/wire.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, decode_dep, metadata_dep, record_dep, protocol_dep, base_dep, jansson_dep],
  install: true)

kclient_lib = static_library('kclient',
  files('client/ask.c', 'client/cluster.c', 'client/conn.c', 'client/copy_file.c', 'client/calls.c',
        'client/list_offsets.c', 'client/login.c', 'client/security.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [sasl_dep, tls_dep, recovery_dep, protocol_dep, base_dep])
kclient_dep = declare_dependency(link_with: kclient_lib, include_directories: root_inc,
  dependencies: [sasl_dep, tls_dep, recovery_dep, protocol_dep, base_dep])

# Latency arithmetic of `kraft-admin bench`, which the generators in tests/bench use too.
latency_lib = static_library('latency', files('kraft-admin/bench/hist.c', 'kraft-admin/bench/schedule.c'),
  include_directories: root_inc,
  implicit_include_directories: false)
latency_dep = declare_dependency(link_with: latency_lib, include_directories: root_inc)

# What `kraft-admin migrate check` and `kraft-format adopt` share.
migration_lib = static_library('migration', files('migration/config_review.c', 'migration/findings.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [security_dep, tls_dep, config_dep, base_dep])
migration_dep = declare_dependency(link_with: migration_lib, dependencies: [security_dep, tls_dep, config_dep, base_dep])

# Listed here because subdir() would put a folder where the program is linked.
admin_sources = files(
  'kraft-admin/completion.c', 'kraft-admin/main.c',
  'kraft-admin/text/json_stream.c', 'kraft-admin/text/lines.c', 'kraft-admin/text/progress.c',
  'kraft-admin/text/table.c', 'kraft-admin/text/units.c', 'kraft-admin/text/view.c',
  'kraft-admin/text/capture.c', 'kraft-admin/text/row_order.c', 'kraft-admin/text/table_layout.c',
  'kraft-admin/session/proxy.c', 'kraft-admin/text/wrap.c',
  'kraft-admin/session/dry_run.c', 'kraft-admin/session/habits.c', 'kraft-admin/session/watch.c',
  'kraft-admin/session/admin.c', 'kraft-admin/session/denial.c', 'kraft-admin/session/group_client.c',
  'kraft-admin/session/group_rows.c', 'kraft-admin/session/inventory.c', 'kraft-admin/session/names.c',
  'kraft-admin/session/replica_pages.c', 'kraft-admin/session/result.c',
  'kraft-admin/session/no_quorum.c', 'kraft-admin/session/profile.c', 'kraft-admin/session/profile_options.c',
  'kraft-admin/session/bulk.c', 'kraft-admin/moves/moves_factors.c', 'kraft-admin/topics/topics_change.c',
  'kraft-admin/session/asking.c', 'kraft-admin/session/group_batch.c', 'kraft-admin/session/impact_report.c',
  'kraft-admin/session/releases.c', 'kraft-admin/session/session.c', 'kraft-admin/session/waiting.c',
  'kraft-admin/cluster/cluster.c', 'kraft-admin/cluster/diagnostics.c', 'kraft-admin/cluster/health.c',
  'kraft-admin/cluster/health_print.c',
  'kraft-admin/topics/configs.c', 'kraft-admin/topics/elect_preview.c', 'kraft-admin/topics/offsets.c',
  'kraft-admin/topics/impact_facts.c', 'kraft-admin/topics/min_isr_order.c',
  'kraft-admin/topics/partitions.c', 'kraft-admin/topics/topics.c', 'kraft-admin/topics/topics_delete.c',
  'kraft-admin/topics/topics_describe.c', 'kraft-admin/topics/topics_list.c', 'kraft-admin/topics/topics_trim.c',
  'kraft-admin/topics/topic_figures.c', 'kraft-admin/topics/topic_moves.c',
  'kraft-admin/records/consume.c', 'kraft-admin/records/consumer.c', 'kraft-admin/records/consumer_seek.c',
  'kraft-admin/records/filter_warnings.c',
  'kraft-admin/records/group_member.c', 'kraft-admin/records/produce.c', 'kraft-admin/records/producer.c',
  'kraft-admin/records/producer_transaction.c',
  'kraft-admin/records/record_decoding.c', 'kraft-admin/records/record_encoding.c', 'kraft-admin/records/record_text.c',
    'kraft-admin/records/registry_properties.c', 'kraft-admin/records/share_consumer.c',
  'kraft-admin/apply/acls.c', 'kraft-admin/apply/command.c', 'kraft-admin/apply/document.c',
  'kraft-admin/apply/entries.c', 'kraft-admin/apply/files.c', 'kraft-admin/apply/kustomization.c', 'kraft-admin/apply/quotas.c',
  'kraft-admin/apply/scalars.c', 'kraft-admin/apply/sources.c', 'kraft-admin/apply/strimzi.c', 'kraft-admin/apply/topics.c',
  'kraft-admin/apply/steps.c', 'kraft-admin/apply/topics_fit.c', 'kraft-admin/apply/users.c',
  'kraft-admin/groups/clients.c', 'kraft-admin/groups/groups.c', 'kraft-admin/groups/groups_describe.c',
  'kraft-admin/groups/groups_health.c', 'kraft-admin/groups/groups_lookup.c',
  'kraft-admin/groups/groups_lag.c', 'kraft-admin/groups/groups_reset.c', 'kraft-admin/groups/groups_share.c',
  'kraft-admin/groups/groups_stuck.c', 'kraft-admin/groups/offsets_file.c',
  'kraft-admin/groups/groups_streams.c', 'kraft-admin/groups/txn.c', 'kraft-admin/groups/txn_blockers.c',
  'kraft-admin/security/acls.c', 'kraft-admin/security/acls_denials.c',
  'kraft-admin/security/acls_explain.c', 'kraft-admin/security/acls_options.c',
  'kraft-admin/security/quotas.c', 'kraft-admin/security/tokens.c', 'kraft-admin/security/trial.c',
  'kraft-admin/security/users.c',
  'kraft-admin/brokers/autopilot.c', 'kraft-admin/brokers/brokers.c', 'kraft-admin/brokers/brokers_restart.c',
  'kraft-admin/brokers/brokers_roll.c', 'kraft-admin/brokers/brokers_demote.c', 'kraft-admin/moves/moves.c', 'kraft-admin/moves/moves_plan.c',
  'kraft-admin/moves/disk_forecast.c', 'kraft-admin/moves/move_advice.c', 'kraft-admin/moves/moves_progress.c', 'kraft-admin/brokers/node_command.c',
  'kraft-admin/brokers/partitions_explain.c', 'kraft-admin/moves/partitions_move.c',
  'kraft-admin/brokers/damage_survey.c', 'kraft-admin/brokers/partitions_give_up.c',
  'kraft-admin/brokers/partitions_verify.c', 'kraft-admin/brokers/verify.c', 'kraft-admin/brokers/verify_calls.c',
  'kraft-admin/storage/batch_files.c', 'kraft-admin/storage/cleanup.c', 'kraft-admin/storage/disk_moves.c',
  'kraft-admin/storage/log_dirs_aside.c', 'kraft-admin/storage/log_dirs_drain.c',
  'kraft-admin/storage/kept_records.c', 'kraft-admin/storage/loss_sources.c',
  'kraft-admin/storage/losses.c',
  'kraft-admin/storage/restores.c',
  'kraft-admin/undo/accept.c', 'kraft-admin/undo/aside_fetch.c', 'kraft-admin/undo/command.c',
  'kraft-admin/undo/survey.c', 'kraft-admin/undo/undo.c', 'kraft-admin/undo/undo_event.c',
  'kraft-admin/undo/undo_many.c', 'kraft-admin/undo/undo_files.c', 'kraft-admin/undo/timeline.c',
  'kraft-admin/storage/log_dirs_retry.c', 'kraft-admin/storage/replay.c', 'kraft-admin/tier/tier_adopt.c',
  'kraft-admin/tier/tier_check.c', 'kraft-admin/tier/tier_restore.c', 'kraft-admin/tier/tier_status.c',
  'kraft-admin/mirror/mirror_drill.c', 'kraft-admin/mirror/mirror_plan.c', 'kraft-admin/mirror/mirror_switch.c',
  'kraft-admin/storage/replay_held.c',
  'kraft-admin/storage/replay_tail.c',
  'kraft-admin/mirror/mirror.c', 'kraft-admin/mirror/mirror_promote.c', 'kraft-admin/mirror/mirror_reverse.c',
  'kraft-admin/mirror/mirror_status.c', 'kraft-admin/mirror/mirror_survey.c', 'kraft-admin/mirror/mirror_takeover.c',
  'kraft-admin/mirror/mirror_recopy.c',
  'kraft-admin/mirror/mirror_plan_shown.c',
  'kraft-admin/controllers/features.c', 'kraft-admin/controllers/migrate.c', 'kraft-admin/controllers/migrate_steps.c',
  'kraft-admin/controllers/migrate_survey.c', 'kraft-admin/controllers/quorum.c',
  'kraft-admin/controllers/quorum_backup.c', 'kraft-admin/controllers/quorum_describe.c',
  'kraft-admin/controllers/quorum_replace.c', 'kraft-admin/controllers/quorum_transfer.c',
  'kraft-admin/backup/coverage.c', 'kraft-admin/backup/expire_files.c', 'kraft-admin/backup/file_list.c',
  'kraft-admin/backup/archived.c', 'kraft-admin/backup/feature_levels.c', 'kraft-admin/backup/report.c',
  'kraft-admin/backup/lapsed_lock.c', 'kraft-admin/backup/prefetch.c',
  'kraft-admin/backup/access.c', 'kraft-admin/backup/access_restore.c', 'kraft-admin/backup/archive.c',
  'kraft-admin/backup/command.c', 'kraft-admin/backup/create.c', 'kraft-admin/backup/create_topic.c',
  'kraft-admin/backup/expire.c', 'kraft-admin/backup/fan_out.c', 'kraft-admin/backup/fetch.c',
  'kraft-admin/backup/inspect.c', 'kraft-admin/backup/live_topic.c', 'kraft-admin/backup/location.c',
  'kraft-admin/backup/messages.c', 'kraft-admin/backup/moment.c', 'kraft-admin/backup/old_producers.c',
  'kraft-admin/backup/patient_store.c', 'kraft-admin/backup/positions.c', 'kraft-admin/backup/restore.c',
  'kraft-admin/backup/read_ahead.c', 'kraft-admin/backup/restore_files.c',
  'kraft-admin/backup/restore_brokers.c', 'kraft-admin/backup/restore_configs.c',
  'kraft-admin/backup/restore_controller.c', 'kraft-admin/backup/send_together.c',
  'kraft-admin/backup/restore_room.c', 'kraft-admin/backup/restore_tier.c',
  'kraft-admin/backup/restore_snapshot.c', 'kraft-admin/backup/restore_topic.c', 'kraft-admin/backup/run_note.c',
  'kraft-admin/backup/send.c', 'kraft-admin/backup/series.c', 'kraft-admin/backup/series_manifest.c',
  'kraft-admin/backup/series_range.c', 'kraft-admin/backup/series_store.c', 'kraft-admin/backup/snapshot.c',
  'kraft-admin/backup/transfer.c',
  'kraft-admin/bench/command.c', 'kraft-admin/bench/consume.c', 'kraft-admin/bench/leaders.c',
  'kraft-admin/bench/produce.c', 'kraft-admin/bench/report.c', 'kraft-admin/bench/run.c', 'kraft-admin/bench/topic.c',
  'kraft-admin/bench/worker.c',
)
kraft_admin = executable('kraft-admin', admin_sources,
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, latency_dep, migration_dep, store_dep, health_dep, controller_dep, group_dep, record_dep, protocol_dep, base_dep, jansson_dep,
                 impact_dep, replica_dep, schema_registry_dep, dependency('yaml-0.1'), dependency('libutf8proc')],
  install: true)

kraft_format = executable('kraft-format',
  files('kraft-format/adopt.c', 'kraft-format/adopt_directories.c',
        'kraft-format/files.c', 'kraft-format/info.c', 'kraft-format/main.c', 'kraft-format/new_quorum.c', 'kraft-format/records.c', 'kraft-format/run.c',
        'kraft-format/export.c', 'kraft-format/identify.c', 'kraft-format/local_node.c', 'kraft-format/recover.c', 'kraft-format/rejoin.c',
        'kraft-format/abandon.c', 'kraft-format/reclaim.c', 'kraft-format/survey.c', 'kraft-format/survey_network.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, migration_dep, raft_room_dep, storage_dep, metadata_dep, security_dep, config_dep, record_dep, protocol_dep, base_dep],
  install: true)

kraft_server = executable('kraft-server',
  files('kraft-server/dev.c', 'kraft-server/dev_data.c', 'kraft-server/dev_nodes.c',
        'kraft-server/address_checks.c', 'kraft-server/health.c', 'kraft-server/health_http.c', 'kraft-server/http.c', 'kraft-server/join.c', 'kraft-server/listener_names.c', 'kraft-server/log_lines.c', 'kraft-server/main.c', 'kraft-server/next_start.c', 'kraft-server/options.c', 'kraft-server/permissions.c', 'kraft-server/start_checks.c', 'kraft-server/systemd.c', 'kraft-server/tiering.c', 'kraft-server/unformatted.c', 'kraft-server/unsupported_peers.c'),
  objects: kraft_format.extract_objects('kraft-format/files.c', 'kraft-format/records.c', 'kraft-format/run.c'), # for --dev
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, net_dep, store_dep, schema_registry_dep, monitor_dep, server_dep, base_dep, jansson_dep],
  install: true)

# Only the image installs it.
executable('kraft-peers', files('kraft-peers/main.c'))

pools_manual = executable('pools-manual', files('generate/pools_manual.c'),
  include_directories: root_inc, dependencies: [config_dep])
restrictions_manual = executable('restrictions-manual', files('generate/restrictions_manual.c'),
  include_directories: root_inc, dependencies: [replica_dep])
config_manual = executable('config-manual', files('generate/config_manual.c'),
  include_directories: root_inc, dependencies: [config_dep, base_dep])
