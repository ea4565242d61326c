# SPDX-License-Identifier: Apache-2.0
# What brokers and controllers decide and answer against simple models: fixed seeds in every run, many more in the extended suite.
core_model = executable('core_model',
  files('model_answers.c', 'model_brokers.c', 'model_list.c', 'model_observers.c', 'model_produce.c', 'model_replicas.c',
  'model_stops.c', 'replicas.c'),
  include_directories: root_inc, implicit_include_directories: false, link_with: [model_runner_lib, model_caught_lib],
  dependencies: [server_fixture_dep, controller_dep, cmocka_dep])
foreach m : [['brokers', '200', '5000'], ['produce', '100', '1500'], ['answers', '30', '400'], ['stops', '30', '400'],
    ['observers', '30', '400'], ['replicas', '200', '5000']]
  test('core_model ' + m[0], core_model, args: ['--model', m[0], '--seeds', m[1]], suite: 'slow')
  test('core_model ' + m[0] + ' long', core_model, args: ['--model', m[0], '--seeds', m[2], '--first', '1000'],
    suite: 'extended', timeout: 600)
endforeach
