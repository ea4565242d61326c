# SPDX-License-Identifier: Apache-2.0
# Principals, the authorizer and audit lines; the arithmetic of SCRAM.
security_lib = static_library('security', files(
    'acl.c',
    'audit.c',
    'authorize.c',
    'authorizer.c',
    'principal.c',
    'scram.c',
  ),
  include_directories: root_inc, dependencies: [base_dep, protocol_dep, metadata_dep, crypto_dep])
security_dep = declare_dependency(link_with: security_lib, include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, metadata_dep, crypto_dep])
