# SPDX-License-Identifier: Apache-2.0
# The wire protocol: schema files, the code generated from them, and the engine that runs it.
subdir('schema')
subdir('gen')

protocol_lib = static_library('protocol',
  files(
    'activity.c',
    'api.c',
    'client_tally.c',
    'mirror_report.c',
    'codec_decode.c',
    'codec_encode.c',
    'codec_init.c',
    'codec_size.c',
    'copied_change.c',
    'copied_offset.c',
    'group_positions.c',
    'lag_tags.c',
    'header.c',
    'json_read.c',
    'json_write.c',
    'kraft_tags.c',
    'metadata_record.c',
    'remote_head.c',
  ),
  gen_headers, gen_tables,
  include_directories: root_inc,
  dependencies: [base_dep, jansson_dep])
protocol_dep = declare_dependency(
  link_with: protocol_lib,
  sources: gen_headers,
  include_directories: root_inc,
  dependencies: [base_dep, jansson_dep])
