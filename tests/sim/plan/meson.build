# SPDX-License-Identifier: Apache-2.0
plan_lib = static_library('plan', files('plan.c', 'plan_blackouts.c', 'plan_combined.c', 'plan_events.c', 'plan_features.c', 'plan_growth.c', 'plan_limits.c', 'plan_make.c', 'plan_mirror.c', 'plan_mistakes.c', 'plan_pauses.c', 'plan_slow.c', 'plan_text.c'),
  include_directories: root_inc, implicit_include_directories: false, override_options: test_options, dependencies: [base_dep])
plan_dep = declare_dependency(link_with: plan_lib, include_directories: root_inc, dependencies: [base_dep])
