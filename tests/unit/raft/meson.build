# SPDX-License-Identifier: Apache-2.0
raft_cluster_lib = static_library('raft_cluster', files('cluster.c', 'cluster_check.c', 'cluster_watch.c', 'cluster_rules.c', 'raw_peer.c', 'feed.c', 'strangers.c', 'returns.c', 'late.c', 'turns.c', 'kafka_files.c'), include_directories: root_inc,
  dependencies: [raft_room_dep, world_dep, cmocka_dep])
raft_cluster_dep = declare_dependency(link_with: raft_cluster_lib, dependencies: [raft_room_dep, world_dep, cmocka_dep])

groups = [
  'durable',
  'encodings',
  'found',
  'identity',
  'import',
  'kafka_voter',
  'leader_watch',
  'metadata_log',
  'quorum',
  'returning',
  'rules',
  'upgrade',
  'voter_search',
]
sources = ['test_random.c', 'test_repairs.c']
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_raft = executable('test_raft', sources, override_options: test_options,
  dependencies: [test_group_dep, raft_cluster_dep])
slow = ['returning', 'rules']
foreach group : groups
  test('raft ' + group, test_raft, args: group, suite: group in slow ? 'slow' : 'quick')
endforeach
test('raft repairs', test_raft, args: 'repairs', suite: 'long', timeout: 120)

test('raft random', test_raft, args: ['random', 'all', '1', '1'], suite: 'long', timeout: 180)
foreach seed : [['members', '1081'], ['heavy', '886003009'], # a change given up by a leader that hands over kept memory
                ['dynamic3', '1002']] # a snapshot was fetched when the term of its offer was over
  test('raft random ' + seed[0] + ' ' + seed[1], test_raft, args: ['random', seed, '1'], suite: 'slow')
endforeach
test('raft random alone', test_raft, args: ['random', 'alone', '2', '8'], suite: 'slow')
test('raft random strangers', test_raft, args: ['random', 'strangers', '2', '8'], suite: 'slow')
test('raft random returns', test_raft, args: ['random', 'returns', '2', '20'], suite: 'long')
test('raft random late', test_raft, args: ['random', 'late', '2', '8'], suite: 'slow')
test('raft random turns', test_raft, args: ['random', 'turns', '2', '8'], suite: 'long')
test('raft random upgrade', test_raft, args: ['random', 'upgrade', '2', '8'], suite: 'long')
test('raft random kafka', test_raft, args: ['random', 'kafka', '2', '6'], suite: 'long', timeout: 180)
foreach first : ['1000', '1010'] # two halves, side by side
  test('raft random long ' + first, test_raft, args: ['random', 'all', first, '4'], suite: 'extended', timeout: 600)
endforeach

# What a controller keeps on its disk against simple models: fixed seeds in every run, many more in the extended suite.
raft_model = executable('raft_model', files('model_list.c', 'model_log.c', 'model_member.c'), include_directories: root_inc,
  implicit_include_directories: false, link_with: [model_runner_lib, model_caught_lib], dependencies: raft_cluster_dep)
foreach m : [['log', '150', '2500'], ['member', '40', '700']]
  test('raft_model ' + m[0], raft_model, args: ['--model', m[0], '--seeds', m[1]], suite: 'slow')
  test('raft_model ' + m[0] + ' long', raft_model, args: ['--model', m[0], '--seeds', m[2], '--first', '1000'],
    suite: 'extended', timeout: 600)
endforeach
