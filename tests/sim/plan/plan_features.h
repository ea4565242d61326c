// SPDX-License-Identifier: Apache-2.0
// The features that a plan can combine, and which of them a seed draws.
#ifndef KRAFT_SIM_PLAN_FEATURES_H
#define KRAFT_SIM_PLAN_FEATURES_H

#include "tests/sim/plan/plan.h"

const char *plan_feature_word(enum plan_feature feature); // as in its option, or after --fault
// Each has the same chance, whatever the others.
plan_features plan_draw_features(uint64_t seed);
plan_features plan_features_of(const struct plan *p);
// A kind that the filter names although its plans never have it; -1 none.
int plan_filter_dropped_kind(const struct plan_filter *f);

#endif
