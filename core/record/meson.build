# SPDX-License-Identifier: Apache-2.0
record_lib = static_library('record', files('batch.c', 'builder.c', 'codec.c', 'codec_read.c', 'codec_write.c', 'crc32c.c', 'deflate_block.c',
    'filter.c', 'keys.c', 'legacy_convert.c', 'legacy_message.c', 'records.c', 'rewrite.c', 'source.c', 'validate.c'),
  include_directories: root_inc, dependencies: [base_dep, lz4_dep, zstd_dep, zlib_dep, snappy_dep, isal_dep, xxhash_dep])
record_dep = declare_dependency(link_with: record_lib, include_directories: root_inc,
  dependencies: [base_dep, lz4_dep, zstd_dep, zlib_dep, snappy_dep, isal_dep])
