# SPDX-License-Identifier: Apache-2.0
# Load generator and null broker; `run.py` beside them compares Kraft, Apache Kafka and the null broker.
bench_lib = static_library('bench', files('bench_bytes.c', 'bench_tls.c', 'bench_wire.c'),
  include_directories: root_inc, dependencies: [latency_dep, isal_dep, ssl_dep, crypto_dep])
executable('load', files('load.c', 'bench_produce.c', 'bench_fetch.c', 'bench_lz4.c'), link_with: bench_lib,
  include_directories: root_inc, dependencies: [latency_dep, isal_dep, lz4_dep, ssl_dep, crypto_dep])
executable('null_broker', files('null_broker.c', 'null_followers.c'), link_with: bench_lib,
  include_directories: root_inc, dependencies: [latency_dep, isal_dep, ssl_dep, crypto_dep])
executable('bench_quorum', 'bench_quorum.c', include_directories: root_inc, dependencies: [raft_room_dep, net_dep])
executable('fill_keyed', 'fill_keyed.c', dependencies: [kclient_dep, record_dep])
executable('bench_production', files('bench_production.c', 'bench_production_read.c', 'bench_production_send.c'),
  dependencies: [kclient_dep, record_dep, latency_dep])
executable('bench_groups', 'bench_groups.c', link_with: bench_lib, include_directories: root_inc, dependencies: [latency_dep, isal_dep])
executable('bench_share', 'bench_share.c', link_with: bench_lib, include_directories: root_inc, dependencies: [latency_dep, isal_dep])
executable('bench_transactions', 'bench_transactions.c', link_with: bench_lib, include_directories: root_inc, dependencies: [latency_dep, isal_dep])
executable('bench_planner', 'bench_planner.c', include_directories: root_inc, dependencies: [controller_dep])
shared_module('lock_counter', 'lock_counter.c', name_prefix: '', override_options: ['b_sanitize=none'], dependencies: dependency('dl'))
shared_module('sync_delay', 'sync_delay.c', name_prefix: '', override_options: ['b_sanitize=none'])
executable('fill_remote', 'fill_remote.c', link_with: remote_log_builder_lib, include_directories: root_inc,
  dependencies: [storage_dep, record_dep, base_dep])
executable('relay', 'relay.c', dependencies: dependency('threads'))
