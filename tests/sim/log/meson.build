# SPDX-License-Identifier: Apache-2.0
# The storage code against simple models: fixed seeds in every run, many more in the extended suite.
model_runner_lib = static_library('model_runner', files('lm_run.c', 'log_model.c'), # for the models in tests/unit, too
  include_directories: root_inc, implicit_include_directories: false, dependencies: [base_dep])
model_caught_lib = static_library('model_caught', files('lm_caught.c'), # for those of them that need cmocka
  include_directories: root_inc, implicit_include_directories: false, dependencies: [base_dep, cmocka_dep])
log_model = executable('log_model',
  files('lm_book.c', 'lm_check.c', 'lm_damage.c', 'lm_disk.c', 'lm_files.c', 'lm_life.c', 'lm_lost.c', 'lm_models.c', 'lm_ops.c', 'lm_stop.c'),
  include_directories: root_inc, implicit_include_directories: false, link_with: model_runner_lib,
  dependencies: [raft_room_dep, faulty_disk_dep, record_dep, base_dep])
slow = ['log-turns', 'log-journal']
foreach m : [['log', '120', '2000'], ['log-turns', '8', '80'], ['log-rot', '300', '5000'], ['files', '200', '6000'], ['files-turns', '56', '560'],
    ['files-reads', '20', '200'], ['log-lost', '60', '1000'], ['log-markers', '60', '1000'], ['log-flushes', '60', '1000'],
    ['log-synced', '300', '5000'], ['log-journal', '200', '500']]
  test('log_model ' + m[0], log_model, args: ['--model', m[0], '--seeds', m[1]], suite: m[0] in slow ? 'slow' : 'quick')
  test('log_model ' + m[0] + ' long', log_model, args: ['--model', m[0], '--seeds', m[2], '--first', '1000'],
    suite: 'extended', timeout: 600)
endforeach
