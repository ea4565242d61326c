# SPDX-License-Identifier: Apache-2.0
# expat is loaded at run time, so only its headers are used here.
store_deps = [http_client_dep, library_dep, whole_file_dep, storage_dep, config_dep, crypto_dep, jansson_dep, threads_dep]
store_lib = static_library('store', files(
    '../store_open.c',
    'aws_settings.c',
    'credentials.c',
    'credentials_file.c',
    'credentials_lookup.c',
    's3_request.c',
    's3_sessions.c',
    's3_store.c',
    'sigv4.c',
    'xml.c',
  ), include_directories: root_inc, implicit_include_directories: false,
  dependencies: store_deps + [dependency('expat').partial_dependency(compile_args: true)])
store_dep = declare_dependency(link_with: store_lib, include_directories: root_inc, dependencies: store_deps)
