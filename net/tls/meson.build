# SPDX-License-Identifier: Apache-2.0
# TLS without an event loop, shared by the server and the tools.
tls_deps = [config_dep, base_dep, ssl_dep, crypto_dep, pcre2_dep]
tls_lib = static_library('tls', files(
    'chain.c',
    'checks.c',
    'context.c',
    'keystore.c',
    'keystore_jks.c',
    'mapping_rules.c',
    'settings.c',
    'stream.c',
    'subject.c',
    'verify.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: tls_deps)
tls_dep = declare_dependency(link_with: tls_lib, include_directories: root_inc, dependencies: tls_deps)
