# SPDX-License-Identifier: Apache-2.0
# What a change would destroy. It is given its facts, so kraft-admin and the console share it.
impact_lib = static_library('impact', files('acl_denials.c', 'acl_removal.c', 'freed_space.c', 'group_reset.c', 'impact.c',
    'undo/undo_outlook.c'),
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: [security_dep, metadata_dep, config_dep, base_dep, jansson_dep])
impact_dep = declare_dependency(link_with: impact_lib, include_directories: root_inc,
  dependencies: [security_dep, metadata_dep, config_dep, base_dep, jansson_dep])
