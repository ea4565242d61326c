# SPDX-License-Identifier: Apache-2.0
metrics_sources = files(
  'exposition.c',
  'metrics_autopilot.c',
  'metrics_backup.c',
  'metrics_damage.c',
  'metrics_failover.c',
  'metrics_groups.c',
  'metrics_mirrors.c',
  'metrics_node.c',
  'metrics_problems.c',
  'metrics_quorum.c',
  'metrics_quotas.c',
  'metrics_replicas.c',
  'metrics_requests.c',
  'metrics_shares.c',
  'metrics_tier.c',
)
