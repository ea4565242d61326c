# SPDX-License-Identifier: Apache-2.0
admin_sources = files('completion.c', 'main.c')

# What all commands use.
subdir('text')
subdir('session')

# The commands, in the order of --help.
subdir('cluster')
subdir('topics')
subdir('records')
subdir('apply')
subdir('groups')
subdir('access')
subdir('brokers')
subdir('storage')
subdir('mirror')
subdir('controllers')
subdir('bench')
