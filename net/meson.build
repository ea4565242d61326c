# SPDX-License-Identifier: Apache-2.0
net_lib = static_library('net', files(
    'cgroup.c',
    'conn.c',
    'conn_read.c',
    'conn_write.c',
    'dial.c',
    'listen.c',
    'loop.c',
    'node.c',
    'pool.c',
    'resolver.c',
    'transport_plain.c',
    'wheel.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: [base_dep, uv_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, include_directories: root_inc, dependencies: [base_dep, uv_dep, threads_dep])
