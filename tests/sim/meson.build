# SPDX-License-Identifier: Apache-2.0
subdir('disk')
subdir('world')
subdir('plan')
subdir('cluster')
subdir('load')
subdir('check')
subdir('runner')
subdir('log')
