# SPDX-License-Identifier: Apache-2.0
configure_file(input: 'version.h.in', output: 'version.h', configuration: {'VERSION': meson.project_version()})
base_lib = static_library('base', files(
    'address.c',
    'arena.c',
    'assert.c',
    'base64.c',
    'budget.c',
    'chunk.c',
    'cpu_yield.c',
    'err.c',
    'hash.c',
    'hmap.c',
    'lock_check.c',
    'log_throttle.c',
    'loggers.c',
    'logline.c',
    'mem.c',
    'metrics.c',
    'mutex.c',
    'page_alloc.c',
    'path.c',
    'pmap.c',
    'properties.c',
    'quantity.c',
  'rate_counter.c',
    'rope.c',
    'shell_word.c',
    'slice.c',
    'spelling.c',
    'strbuf.c',
    'thread_slot.c',
    'time_text.c',
    'unicode.c',
    'unit_text.c',
    'uuid.c',
    'uuid_random.c',
    'undo/removed_ranges.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: [xxhash_dep, threads_dep])
# A program with this dependency checks its locks: the simulator always, and every program of a sanitizer build.
lock_check_dep = declare_dependency(link_with: base_lib, link_args: '-Wl,--wrap=mutex_init,--wrap=pthread_mutex_lock,' +
  '--wrap=pthread_mutex_trylock,--wrap=pthread_mutex_timedlock,--wrap=pthread_mutex_unlock')
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc,
  dependencies: [threads_dep] + (check_locks ? [lock_check_dep] : []))
