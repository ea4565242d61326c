# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_alter_mirror.c',
  'api_commit_copied.c',
  'api_commit_mirror.c',
  'api_describe_copied.c',
  'api_describe_mirrors.c',
  'api_recopy_mirror.c',
)
