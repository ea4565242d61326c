# SPDX-License-Identifier: Apache-2.0
faulty_disk_lib = static_library('faulty_disk', files('vfs_faulty.c', 'vfs_faulty_disk.c'),
  include_directories: root_inc, dependencies: storage_dep)
faulty_disk_dep = declare_dependency(link_with: faulty_disk_lib, dependencies: [storage_dep, lock_check_dep])
