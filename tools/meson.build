# SPDX-License-Identifier: Apache-2.0
# The programs, each in its folder; declared here so that they lie side by side in the build folder.
subdir('lint')

cli_lib = static_library('cli',
  files('cli/args.c', 'cli/client_properties.c', 'cli/completion.c', 'cli/config_providers.c', 'cli/help.c',
        'cli/load_config.c', 'cli/man_page.c', 'cli/named_file.c', 'cli/operands.c', 'cli/quantity.c', 'cli/suggestion.c',
        'cli/terminal.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [config_dep, base_dep])
cli_dep = declare_dependency(link_with: cli_lib, dependencies: [config_dep, base_dep])

kraft_dump = executable('kraft-dump',
  files('kraft-dump/decode.c', 'kraft-dump/file.c', 'kraft-dump/indexes.c', 'kraft-dump/log.c', 'kraft-dump/main.c',
        'kraft-dump/metadata.c', 'kraft-dump/segment.c', 'kraft-dump/wire.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, decode_dep, metadata_dep, record_dep, protocol_dep, base_dep, jansson_dep],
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

subdir('kraft-admin')
kraft_admin = executable('kraft-admin', admin_sources,
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, latency_dep, migration_dep, store_dep, controller_dep, group_dep, record_dep, protocol_dep, base_dep, jansson_dep,
                 schema_registry_dep, dependency('yaml-0.1')],
  install: true)

kraft_server = executable('kraft-server',
  files('kraft-server/health.c', 'kraft-server/health_http.c', 'kraft-server/http.c', 'kraft-server/join.c', 'kraft-server/listener_names.c', 'kraft-server/log_lines.c', 'kraft-server/main.c', 'kraft-server/options.c', 'kraft-server/permissions.c', 'kraft-server/systemd.c', 'kraft-server/tiering.c', 'kraft-server/unformatted.c'),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [cli_dep, kclient_dep, net_dep, store_dep, schema_registry_dep, monitor_dep, server_dep, base_dep],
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

pools_manual = executable('pools-manual', files('generate/pools_manual.c'),
  include_directories: root_inc, dependencies: [config_dep])
config_manual = executable('config-manual', files('generate/config_manual.c'),
  include_directories: root_inc, dependencies: [config_dep, base_dep])
