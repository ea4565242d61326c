# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_alter_configs.c',
  'api_describe_configs.c',
  'api_list_config_resources.c',
  'config_resource.c',
  'config_view.c',
  'cordon_check.c',
  'tls_config.c',
)
