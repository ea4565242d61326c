# SPDX-License-Identifier: Apache-2.0
base_lib = static_library('base', files(
    'arena.c',
    'assert.c',
    'base64.c',
    'chunk.c',
    'err.c',
    'hash.c',
    'hmap.c',
    'logline.c',
    'mem.c',
    'metrics.c',
    'page_alloc.c',
    'path.c',
    'pmap.c',
    'properties.c',
    'pvec.c',
    'rope.c',
    'slice.c',
    'strbuf.c',
    'uuid.c',
    'uuid_random.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: [xxhash_dep, threads_dep])
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc, dependencies: [threads_dep])
