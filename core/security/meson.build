# SPDX-License-Identifier: Apache-2.0
# Principals, the authorizer and audit lines; the SASL mechanisms.
security_lib = static_library('security', files(
    'acl.c',
    'audit.c',
    'authorize.c',
    'authorizer.c',
    'delegation_token.c',
    'jaas.c',
    'jwk.c',
    'jwt.c',
    'kerberos.c',
    'kerberos_tickets.c',
    'oauth_client.c',
    'oauth_source.c',
    'oauth_validator.c',
    'principal.c',
    'quota.c',
    'quota_usage.c',
    'sasl_client.c',
    'sasl_config.c',
    'sasl_server.c',
    'scram.c',
    'scram_exchange.c',
    'void_rules.c',
  ),
  include_directories: root_inc, dependencies: [base_dep, protocol_dep, metadata_dep, config_dep, crypto_dep, jansson_dep])
security_dep = declare_dependency(link_with: security_lib, include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, metadata_dep, config_dep, crypto_dep, jansson_dep])
