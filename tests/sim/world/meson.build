# SPDX-License-Identifier: Apache-2.0
world_lib = static_library('world', files('world.c', 'world_dial.c', 'world_disk.c', 'world_disk_time.c', 'world_exec.c',
  'world_fault.c', 'world_heap.c', 'world_net.c', 'world_trace.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [faulty_disk_dep, base_dep])
world_dep = declare_dependency(link_with: world_lib, include_directories: root_inc, dependencies: [faulty_disk_dep, base_dep])
