// SPDX-License-Identifier: Apache-2.0
// The table of features, and their draw.
#include "tests/sim/plan/plan_features.h"

#include "tests/sim/plan/plan_random.h"

#define FEATURE_PERCENT 40
#define PROBED_SEEDS 200 // a kind that needs a certain cluster finds one among them

static const char *const words[PLAN_FEATURES_COUNT] = {
    [PLAN_TIERED] = "tiered",    [PLAN_SHARE] = "share",       [PLAN_AUTOPILOT] = "autopilot",
    [PLAN_MIRRORED] = "mirror",  [PLAN_MISTAKES] = "mistakes", [PLAN_BLACKOUTS] = "blackouts",
    [PLAN_RECOVERS] = "recover", [PLAN_COPIES] = "copy"};

const char *plan_feature_word(enum plan_feature feature)
{
    return words[feature];
}

plan_features plan_draw_features(uint64_t seed)
{
    plan_features set = 0;
    struct plan_random r = plan_random_make(seed, "features");
    for (enum plan_feature feature = 0; feature < PLAN_FEATURES_COUNT; feature++)
        set |= plan_chance(&r, FEATURE_PERCENT) ? plan_feature_bit(feature) : 0;
    return set;
}

plan_features plan_features_of(const struct plan *p)
{
    const bool has[PLAN_FEATURES_COUNT] = {[PLAN_TIERED] = p->tiered,
                                           [PLAN_SHARE] = plan_has_share_group(p),
                                           [PLAN_AUTOPILOT] = p->autopilot_ms > 0,
                                           [PLAN_MIRRORED] = p->mirror,
                                           [PLAN_MISTAKES] = p->mistakes,
                                           [PLAN_BLACKOUTS] = p->blackouts,
                                           [PLAN_RECOVERS] = plan_has_event(p, PLAN_RECOVER),
                                           [PLAN_COPIES] = plan_has_event(p, PLAN_COPY)};
    plan_features set = 0;
    for (enum plan_feature feature = 0; feature < PLAN_FEATURES_COUNT; feature++)
        set |= has[feature] ? plan_feature_bit(feature) : 0;
    return set;
}

// It asks the planner, so that no second list of the planner's rules can fall behind.
int plan_filter_dropped_kind(const struct plan_filter *f)
{
    bool was_drawn[PLAN_KINDS_COUNT] = {false};
    int kind = 0;
    for (uint64_t seed = 1; seed <= PROBED_SEEDS && kind < PLAN_KINDS_COUNT; seed++) {
        struct plan p;
        plan_make(&p, seed, f);
        for (size_t i = 0; i < p.events_count; i++)
            was_drawn[p.events[i].kind] = true;
        plan_free(&p);
        while (kind < PLAN_KINDS_COUNT && (!f->kinds[kind] || was_drawn[kind]))
            kind++;
    }
    return kind < PLAN_KINDS_COUNT ? kind : -1;
}
