# SPDX-License-Identifier: Apache-2.0
# cjose and MIT Kerberos are loaded at run time, so only their headers are used here.
sasl_headers = [dependency('cjose').partial_dependency(compile_args: true),
  dependency('mit-krb5-gssapi', 'krb5-gssapi', version: '>=1.20', include_type: 'system').partial_dependency(compile_args: true)]
sasl_deps = [http_client_dep, library_dep, whole_file_dep, security_dep, threads_dep, tls_dep]
sasl_lib = static_library('sasl', files('krb5_conf.c', 'mit.c', 'posix.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: sasl_deps + sasl_headers)
sasl_dep = declare_dependency(link_with: sasl_lib, include_directories: root_inc, dependencies: sasl_deps)
