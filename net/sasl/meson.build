# SPDX-License-Identifier: Apache-2.0
# cjose is loaded at run time, so only its headers are used here.
sasl_headers = [dependency('cjose').partial_dependency(compile_args: true)]
sasl_deps = [http_client_dep, library_dep, security_dep, threads_dep, tls_dep]
sasl_lib = static_library('sasl', files('posix.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: sasl_deps + sasl_headers)
sasl_dep = declare_dependency(link_with: sasl_lib, include_directories: root_inc, dependencies: sasl_deps)
