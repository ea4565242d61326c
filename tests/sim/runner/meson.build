# SPDX-License-Identifier: Apache-2.0
sim_runner_lib = static_library('sim_runner', files('advice.c', 'batch.c', 'capacity.c', 'child.c', 'clone.c', 'closed_port.c', 'copy.c', 'damage.c', 'events.c', 'faulty_nodes.c', 'fetcher_widths.c', 'growth.c', 'health.c', 'hung_disk.c', 'large_zones.c', 'life.c', 'loss.c', 'mild.c', 'mirror.c', 'mirror_advice.c', 'mirror_reversal.c', 'mistakes.c', 'outage.c', 'pauses.c', 'promises.c', 'recovery.c', 'repair.c', 'replays.c', 'second_failure.c', 'service.c', 'shrink.c', 'sim.c', 'slow.c', 'trace.c', 'truth.c', 'voter_damage.c'),
  include_directories: root_inc, implicit_include_directories: false, override_options: test_options,
  dependencies: [sim_cluster_dep, sim_check_dep, sim_load_dep, plan_dep])
sim_runner_dep = declare_dependency(link_with: sim_runner_lib, include_directories: root_inc,
  link_args: ['-Wl,--wrap=broker_stats_examine,--wrap=fetcher_load_review,--wrap=vfs_watch_tick,--undefined=__wrap_fetcher_load_review,--wrap=departures_exceed_batch,--undefined=__wrap_departures_exceed_batch'],
  dependencies: [sim_cluster_dep, sim_check_dep, sim_load_dep, plan_dep])
sim_run = executable('sim_run', 'main.c', include_directories: root_inc, dependencies: [sim_runner_dep])
test('sim seeds', sim_run, args: ['--plain', '--seeds', '8', '--first', '1', '--quiet'], suite: 'quick', timeout: 120)
foreach dropped : [['--break', '--tiered'], ['--tiered', '--fault', 'clone'], ['--pauses', '--faults-ms', '9000']]
  test('sim refuses ' + ' '.join(dropped), sim_run, args: dropped + ['--write-plan'], suite: 'quick', should_fail: true)
endforeach
corpus = meson.project_source_root() / 'tests/sim/corpus'
test('sim corpus', sim_run, args: ['--corpus', corpus], suite: 'corpus', timeout: 240, priority: 1)
# A plan for each part of the product, so that the sanitizers see them all.
foreach plan : ['clones-are-refused', 'copy-of-the-same-size-with-later-epochs', 'drill-over-uncommitted-copies', 'group-changes-protocol',
    'last-copy-is-truncated', 'old-voters-return', 'repairs-that-wait-for-each-other', 'tier-without-a-leader', 'transactions-over-failovers']
  test('sim plan ' + plan, sim_run, args: ['--plan', corpus / plan + '.plan'], suite: 'quick', timeout: 120)
endforeach
