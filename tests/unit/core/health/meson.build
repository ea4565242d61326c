# SPDX-License-Identifier: Apache-2.0
test_health = executable('test_health', 'test_backups.c', 'test_problems.c', 'test_survival.c', override_options: test_options,
  dependencies: [test_group_dep, health_dep, jansson_dep])
test('health_backups', test_health, args: 'backups', suite: 'quick')
test('health_problems', test_health, args: 'problems', suite: 'quick')
test('health_survival', test_health, args: 'survival', suite: 'quick')
