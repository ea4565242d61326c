// SPDX-License-Identifier: Apache-2.0
// The models of the program log_model.
#include "tests/sim/log/lm_run.h"

const struct lm_model *const lm_models[] = {
    &lm_log,      &lm_log_turns,   &lm_log_rot,     &lm_files,      &lm_files_turns, &lm_files_reads,
    &lm_log_lost, &lm_log_markers, &lm_log_flushes, &lm_log_synced, &lm_log_journal, NULL};
