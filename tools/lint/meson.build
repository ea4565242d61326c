# SPDX-License-Identifier: Apache-2.0
# The lints run with every build and fail it.
custom_target('lint',
  output: 'lint.stamp',
  command: [python, files('lint.py'), '--gen', meson.project_build_root(), '--stamp', '@OUTPUT@'],
  build_by_default: true,
  build_always_stale: true)

# This one reads the whole tree, which takes too long for every build.
test('lint symbols', python, args: files('symbols.py'), suite: ['slow', 'lint'])
