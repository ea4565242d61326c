# SPDX-License-Identifier: Apache-2.0
# The programs, each in its folder; declared here so that they lie side by side in the build folder.
subdir('lint')

cli_lib = static_library('cli',
  files('cli/args.c', 'cli/client_properties.c', 'cli/completion.c', 'cli/config_providers.c', 'cli/help.c',
        'cli/load_config.c', 'cli/man_page.c', 'cli/operands.c', 'cli/quantity.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [config_dep, base_dep])
cli_dep = declare_dependency(link_with: cli_lib, dependencies: [config_dep, base_dep])

kraft_dump = executable('kraft-dump',
  files('kraft-dump/decode.c', 'kraft-dump/file.c', 'kraft-dump/indexes.c', 'kraft-dump/log.c', 'kraft-dump/main.c',
        'kraft-dump/metadata.c', 'kraft-dump/segment.c', 'kraft-dump/wire.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, metadata_dep, record_dep, protocol_dep, base_dep, jansson_dep],
  install: true)

kclient_lib = static_library('kclient',
  files('client/cluster.c', 'client/conn.c', 'client/copy_file.c', 'client/login.c', 'client/security.c'),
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
  dependencies: [security_dep, config_dep, base_dep])
migration_dep = declare_dependency(link_with: migration_lib, dependencies: [security_dep, config_dep, base_dep])

kraft_admin = executable('kraft-admin',
  files(
    'kraft-admin/acls.c',
    'kraft-admin/acls_explain.c',
    'kraft-admin/acls_options.c',
    'kraft-admin/admin.c',
    'kraft-admin/batch_files.c',
    'kraft-admin/bench/command.c',
    'kraft-admin/bench/consume.c',
    'kraft-admin/bench/leaders.c',
    'kraft-admin/bench/produce.c',
    'kraft-admin/bench/report.c',
    'kraft-admin/bench/run.c',
    'kraft-admin/bench/topic.c',
    'kraft-admin/bench/worker.c',
    'kraft-admin/brokers.c',
    'kraft-admin/brokers_restart.c',
    'kraft-admin/brokers_roll.c',
    'kraft-admin/cluster.c',
    'kraft-admin/configs.c',
    'kraft-admin/consume.c',
    'kraft-admin/consumer.c',
    'kraft-admin/consumer_seek.c',
    'kraft-admin/disk_moves.c',
    'kraft-admin/elect_preview.c',
    'kraft-admin/features.c',
    'kraft-admin/inventory.c',
    'kraft-admin/group_client.c',
    'kraft-admin/group_member.c',
    'kraft-admin/group_rows.c',
    'kraft-admin/groups.c',
    'kraft-admin/groups_describe.c',
    'kraft-admin/groups_reset.c',
    'kraft-admin/groups_share.c',
    'kraft-admin/share_consumer.c',
    'kraft-admin/health.c',
    'kraft-admin/lines.c',
    'kraft-admin/log_dirs_aside.c',
    'kraft-admin/log_dirs_drain.c',
    'kraft-admin/log_dirs_retry.c',
    'kraft-admin/main.c',
    'kraft-admin/migrate.c',
    'kraft-admin/migrate_steps.c',
    'kraft-admin/migrate_survey.c',
    'kraft-admin/moves.c',
    'kraft-admin/moves_plan.c',
    'kraft-admin/moves_progress.c',
    'kraft-admin/no_quorum.c',
    'kraft-admin/node_command.c',
    'kraft-admin/offsets.c',
    'kraft-admin/partitions.c',
    'kraft-admin/partitions_explain.c',
    'kraft-admin/partitions_move.c',
    'kraft-admin/partitions_verify.c',
    'kraft-admin/produce.c',
    'kraft-admin/producer.c',
    'kraft-admin/profile.c',
    'kraft-admin/progress.c',
    'kraft-admin/quorum.c',
    'kraft-admin/quorum_backup.c',
    'kraft-admin/quorum_describe.c',
    'kraft-admin/quorum_replace.c',
    'kraft-admin/quorum_transfer.c',
    'kraft-admin/quotas.c',
    'kraft-admin/record_text.c',
    'kraft-admin/replay.c',
    'kraft-admin/session.c',
    'kraft-admin/table.c',
    'kraft-admin/tier_check.c',
    'kraft-admin/tier_restore.c',
    'kraft-admin/tier_status.c',
    'kraft-admin/time_text.c',
    'kraft-admin/topics.c',
    'kraft-admin/topics_describe.c',
    'kraft-admin/topics_list.c',
    'kraft-admin/topics_trim.c',
    'kraft-admin/txn.c',
    'kraft-admin/txn_blockers.c',
    'kraft-admin/units.c',
    'kraft-admin/users.c',
    'kraft-admin/verify.c',
    'kraft-admin/verify_calls.c',
    'kraft-admin/view.c',
    'kraft-admin/waiting.c',
  ),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, latency_dep, migration_dep, store_dep, controller_dep, record_dep, protocol_dep, base_dep, jansson_dep],
  install: true)

kraft_server = executable('kraft-server',
  files('kraft-server/health.c', 'kraft-server/health_http.c', 'kraft-server/http.c', 'kraft-server/join.c', 'kraft-server/listener_names.c', 'kraft-server/log_lines.c', 'kraft-server/main.c', 'kraft-server/options.c', 'kraft-server/permissions.c', 'kraft-server/systemd.c', 'kraft-server/tiering.c', 'kraft-server/unformatted.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, net_dep, store_dep, monitor_dep, server_dep, base_dep],
  install: true)

kraft_format = executable('kraft-format',
  files('kraft-format/adopt.c', 'kraft-format/adopt_directories.c',
        'kraft-format/files.c', 'kraft-format/info.c', 'kraft-format/main.c', 'kraft-format/new_quorum.c', 'kraft-format/records.c', 'kraft-format/run.c',
        'kraft-format/export.c', 'kraft-format/local_node.c', 'kraft-format/recover.c', 'kraft-format/rejoin.c',
        'kraft-format/survey.c', 'kraft-format/survey_network.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, migration_dep, raft_room_dep, storage_dep, metadata_dep, security_dep, config_dep, record_dep, protocol_dep, base_dep],
  install: true)

# Only the image installs it.
executable('kraft-peers', files('kraft-peers/main.c'))

config_manual = executable('config-manual', files('generate/config_manual.c'),
  include_directories: root_inc, dependencies: [config_dep, base_dep])
