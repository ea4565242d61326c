// SPDX-License-Identifier: Apache-2.0
// readers-reach-the-end: a reader that stops where Fetch says that the log ends has every committed record.
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"

#define NAME "readers-reach-the-end"

static void *make(struct sim *s)
{
    return s;
}

// A deposed leader cannot know what its successor has committed, so only the newest leader's answers count.
static void note(void *state, const struct sim_note *n)
{
    struct sim *s = state;
    if (n->kind != NOTE_READ_END || n->high_watermark < 0)
        return;
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
    if (!p || n->asked_epoch < p->committed_in || n->high_watermark >= p->committed)
        return;
    uint64_t committed_ms = p->commits[n->high_watermark].at_ms;
    if (committed_ms >= n->asked_us / 1000)
        return;
    const struct ledger_loss *loss = sim_ledger_loss_since(p, n->high_watermark, committed_ms);
    if (!(loss && sim_excused(s, loss->why)))
        sim_fail(s, NAME,
                 "%s-%d: client %d was told that the log ends at %lld, which was committed before it asked",
                 n->topic, n->partition, n->client, (long long)n->high_watermark);
}

const struct sim_checker check_told_end = {
    .name = NAME,
    .what = "no reader is told that a log ends before a record that was committed when it asked",
    .make = make,
    .note = note,
};
