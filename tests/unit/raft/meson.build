# SPDX-License-Identifier: Apache-2.0
raft_cluster_lib = static_library('raft_cluster', files('cluster.c', 'cluster_check.c', 'cluster_watch.c', 'cluster_rules.c', 'raw_peer.c', 'feed.c', 'strangers.c', 'returns.c', 'late.c', 'turns.c', 'kafka_files.c'), include_directories: root_inc,
  dependencies: [raft_room_dep, world_dep, cmocka_dep])
raft_cluster_dep = declare_dependency(link_with: raft_cluster_lib, dependencies: [raft_room_dep, world_dep, cmocka_dep])

test('raft quorum', executable('test_raft_quorum', 'test_quorum.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'quick')
test('raft rules', executable('test_raft_rules', 'test_rules.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'quick')
test('raft leader watch', executable('test_raft_leader_watch', 'test_leader_watch.c', include_directories: root_inc,
  dependencies: raft_cluster_dep), suite: 'quick')
test('raft metadata log', executable('test_raft_metadata_log', 'test_metadata_log.c', include_directories: root_inc,
  dependencies: raft_cluster_dep), suite: 'quick')
test('raft encodings', executable('test_raft_encodings', 'test_encodings.c', include_directories: root_inc,
  dependencies: raft_cluster_dep), suite: 'quick')
raft_random = executable('test_raft_random', 'test_random.c', include_directories: root_inc, dependencies: raft_cluster_dep)
test('raft random', raft_random, args: ['all', '1', '1'], suite: 'long', timeout: 180)
foreach seed : [['members', '1081'], ['heavy', '886003009'], # a change given up by a leader that hands over kept memory
                ['dynamic3', '1002']] # a snapshot was fetched when the term of its offer was over
  test('raft random ' + seed[0] + ' ' + seed[1], raft_random, args: seed + ['1'], suite: 'quick')
endforeach
test('raft random strangers', raft_random, args: ['strangers', '2', '8'], suite: 'quick')
test('raft random returns', raft_random, args: ['returns', '2', '20'], suite: 'long')
test('raft random late', raft_random, args: ['late', '2', '8'], suite: 'quick')
test('raft random turns', raft_random, args: ['turns', '2', '8'], suite: 'long')
test('raft random upgrade', raft_random, args: ['upgrade', '2', '8'], suite: 'long')
test('raft random kafka', raft_random, args: ['kafka', '2', '6'], suite: 'long', timeout: 180)
foreach name : ['import', 'kafka_voter', 'found', 'returning']
  test('raft ' + name, executable('test_raft_' + name, 'test_' + name + '.c', include_directories: root_inc,
    dependencies: raft_cluster_dep), suite: 'quick')
endforeach
test('raft upgrade', executable('test_raft_upgrade', 'test_upgrade.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'quick')
test('raft voter search', executable('test_raft_voter_search', 'test_voter_search.c', include_directories: root_inc,
  dependencies: raft_cluster_dep), suite: 'quick')
test('raft random alone', raft_random, args: ['alone', '2', '8'], suite: 'quick')
foreach first : ['1000', '1010'] # two halves, side by side
  test('raft random long ' + first, raft_random, args: ['all', first, '4'], suite: 'extended', timeout: 600)
endforeach
test('raft durable', executable('test_raft_durable', 'test_durable.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'quick')
test('raft identity', executable('test_raft_identity', 'test_identity.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'quick')
test('raft repairs', executable('test_raft_repairs', 'test_repairs.c', include_directories: root_inc, dependencies: raft_cluster_dep),
  suite: 'long', timeout: 120)
# What a controller keeps on its disk against simple models: fixed seeds in every run, many more in the extended suite.
raft_model = executable('raft_model', model_runner, model_caught, files('model_list.c', 'model_log.c', 'model_member.c'), include_directories: root_inc,
  implicit_include_directories: false, dependencies: raft_cluster_dep)
foreach m : [['log', '150', '2500'], ['member', '40', '700']]
  test('raft_model ' + m[0], raft_model, args: ['--model', m[0], '--seeds', m[1]], suite: 'quick')
  test('raft_model ' + m[0] + ' long', raft_model, args: ['--model', m[0], '--seeds', m[2], '--first', '1000'],
    suite: 'extended', timeout: 600)
endforeach
