# SPDX-License-Identifier: Apache-2.0
library_lib = static_library('library', files('library.c'), include_directories: root_inc, implicit_include_directories: false)
library_dep = declare_dependency(link_with: library_lib, dependencies: base_dep)
whole_file_lib = static_library('whole_file', files('whole_file.c'), include_directories: root_inc, implicit_include_directories: false)
whole_file_dep = declare_dependency(link_with: whole_file_lib, dependencies: base_dep)
# libcurl is loaded at run time, so only its headers are used here.
http_client_deps = [library_dep, ssl_dep, crypto_dep, threads_dep]
http_client_lib = static_library('http_client', files('curl_library.c', 'http_authorities.c', 'http_client.c', 'http_session.c'),
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: http_client_deps + [dependency('libcurl').partial_dependency(compile_args: true)])
http_client_dep = declare_dependency(link_with: http_client_lib, dependencies: http_client_deps)
subdir('tls')
subdir('sasl')
subdir('s3')
schema_registry_deps = [http_client_dep, tls_dep, decode_dep]
schema_registry_lib = static_library('schema_registry', files('schema_registry.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: schema_registry_deps)
schema_registry_dep = declare_dependency(link_with: schema_registry_lib, dependencies: schema_registry_deps)

net_lib = static_library('net', files(
    'certificates.c',
    'cgroup.c',
    'conn.c',
    'conn_read.c',
    'conn_write.c',
    'dial.c',
    'handshakes.c',
    'http_server.c',
    'http_stores.c',
    'http_tls.c',
    'listen.c',
    'loop.c',
    'node.c',
    'open_listener.c',
    'pool.c',
    'known_names.c',
    'resolver.c',
    'transport_plain.c',
    'transport_tls.c',
    'wheel.c',
  ), include_directories: root_inc, implicit_include_directories: false, dependencies: [library_dep, tls_dep, base_dep, uv_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, include_directories: root_inc, dependencies: [library_dep, tls_dep, base_dep, uv_dep, threads_dep])
