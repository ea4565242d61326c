# SPDX-License-Identifier: Apache-2.0
test_console = executable('test_console', 'test_day.c', override_options: test_options,
  dependencies: [test_group_dep, monitor_dep, net_dep])
test('console_day', test_console, args: 'day', suite: 'quick')
