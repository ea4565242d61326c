# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'access.c',
  'api_alter_client_quotas.c',
  'api_alter_user_scram_credentials.c',
  'api_create_acls.c',
  'api_create_delegation_token.c',
  'api_delete_acls.c',
  'api_describe_acls.c',
  'api_describe_client_quotas.c',
  'api_describe_delegation_token.c',
  'api_describe_login.c',
  'api_describe_user_scram_credentials.c',
  'api_expire_delegation_token.c',
  'api_renew_delegation_token.c',
  'api_report_logins.c',
  'api_try_access_changes.c',
  'token_request.c',
)
