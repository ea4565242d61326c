# SPDX-License-Identifier: Apache-2.0
# The exhaustive search of one partition: the smallest bounds in every run, the others nightly.
core_search = executable('core_search',
  files('bound.c', 'decisions.c', 'main.c', 'properties.c', 'real_image.c', 'real_replica.c', 'reduction.c', 'request.c',
  'search.c', 'state.c', 'steps.c', 'steps_faults.c', 'steps_leader.c', 'steps_pipeline.c', 'steps_planned.c', 'trace.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [controller_dep, replica_dep, cmocka_dep])
foreach bound : ['one-record', 'power-cut']
  test('core_search ' + bound, core_search, args: bound, suite: 'slow')
endforeach
test('core_search planned short', core_search, args: ['planned', '14'], suite: 'slow')
test('core_search pipeline short', core_search, args: ['pipeline', '11'], suite: 'slow')
test('core_search factor short', core_search, args: ['factor-grows', '10'], suite: 'slow')
foreach bound : ['two-records', 'pipeline', 'two-records-cut', 'power-cuts', 'lost-log', 'min-isr', 'synced', 'synced-without-elr',
    'undone-truncation', 'move', 'factor-grows', 'factor-shrinks', 'factor-or-value', 'factor-synced', 'factor-replaces',
    'planned', 'planned-without-elr', 'planned-two-records', 'planned-move']
  test('core_search ' + bound, core_search, args: bound, suite: 'long', timeout: 300)
endforeach
