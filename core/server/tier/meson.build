# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'tier.c',
  'tier_branch.c',
  'tier_commits.c',
  'tier_cut.c',
  'tier_figures.c',
  'tier_garbage.c',
  'tier_lease.c',
  'tier_retention.c',
  'tier_step.c',
  'tier_upload.c',
)
