# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_versions.c',
  'cluster_view.c',
  'request_table.c',
)
subdir('data')
subdir('group')
subdir('txn')
subdir('share')
subdir('config')
subdir('security')
subdir('topic')
subdir('cluster')
subdir('quorum')
subdir('moves')
subdir('tier')
subdir('mirror')
subdir('undo')
