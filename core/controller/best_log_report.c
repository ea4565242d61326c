// SPDX-License-Identifier: Apache-2.0
// What a comparison of logs tells the operator: the loss that an election causes, and whom it waits for.
#include "core/controller/best_log.h"

#include "core/controller/best_log_priv.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"

// ---- what an election costs -----------------------------------------------------------------------------
// The offset that the committed records are known to have reached.
static log_offset known_end(const struct log_tally *t)
{
    const struct log_answer *last = best_log__readable_answer(t, t->last_leader);
    log_offset end = last ? last->loss.former_end : 0;
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *a = &t->survey->answers[i];
        if (!a->unreadable && a->high_watermark > end && !best_log__is_foreign(t->b, a->broker))
            end = a->high_watermark;
    }
    return end;
}

// NULL if the leader is known to have every committed record.
static const char *cause_of_loss(const struct log_tally *t, broker_id leader)
{
    const struct partition_change *b = t->b;
    const struct log_answer *own = best_log__readable_answer(t, leader);
    const struct log_answer *last = best_log__readable_answer(t, t->last_leader);
    bool is_short = own && own->end < known_end(t);
    if (logs_are_restored(b->c->image, b->topic, b->index))
        return t->silent.count == 0 && !is_short ? NULL : LOSS_UNCLEAN_ELECTION;
    if (best_log__has_whole_replica(b) || t->last_leader == LEADER_NONE)
        return LOSS_UNCLEAN_ELECTION;
    struct restore replaced; // the last leader knows where its log ended before it got a copy
    bool knows_end = !best_log__lacks_notes(b, t->last_leader) || best_log__lacks_notes(b, leader);
    if (own && !is_short && best_log__find_diverged(b, t->last_leader, &replaced) &&
        replaced.state == RESTORE_WAITING && knows_end && own->end >= replaced.log.replaced_end &&
        t->silent.count == 0)
        return NULL;
    if (best_log__is_lost(b, t->last_leader) &&
        (!own || !last || !best_log__makes_up_for_loss(t) || is_short))
        return LOSS_LOG_LOST;
    if (best_log__is_lost(b, t->last_leader) && last->is_loss_exact)
        return NULL;
    return leader != t->last_leader && !last ? LOSS_UNCLEAN_ELECTION : LOSS_UNCLEAN_SHUTDOWN;
}

bool best_log_may_lose(const struct partition_change *b, broker_id leader, struct record_loss *out)
{
    static const struct log_survey unasked;
    const struct log_survey *survey =
        log_survey_find(&b->c->sessions->surveys, topic_id(b->topic), b->index, best_log__survey_epoch(b));
    struct log_tally t = best_log__tally(b, survey ? survey : &unasked);
    const char *cause = cause_of_loss(&t, leader);
    if (!cause)
        return false;
    bool by_election = strcmp(cause, LOSS_UNCLEAN_ELECTION) == 0;
    *out = controller__loss(b->topic, b->index, cause, by_election ? leader : t.last_leader);
    const struct log_answer *own = best_log__readable_answer(&t, leader);
    if (own) {
        out->from = own->end;
        out->to = known_end(&t) > own->end ? known_end(&t) : -1;
    }
    return true;
}

// ---- what an election waits for -------------------------------------------------------------------------
static const char *name_brokers(struct arena *arena, struct broker_list list)
{
    const char *text = list.count > 1 ? "brokers" : "broker";
    for (int32_t i = 0; i < list.count; i++)
        text = arena_printf(arena, "%s%s %d", text, i > 0 ? "," : "", list.ids[i]);
    return text;
}

static const char *name_wait(const struct log_tally *t, mono_us until)
{
    struct controller *c = t->b->c;
    return arena_printf(
        c->arena, "the controller compares the replicas' logs and waits up to %llu s more for %s",
        (unsigned long long)(until - c->now + 999999) / 1000000, name_brokers(c->arena, t->silent));
}

const char *best_log_waits_for(const struct partition_change *b)
{
    struct controller *c = b->c;
    const struct log_survey *survey =
        log_survey_find(&c->sessions->surveys, topic_id(b->topic), b->index, b->p->epoch);
    if (!survey)
        return NULL;
    struct log_tally t = best_log__tally(b, survey);
    if (!best_log__compares_logs(b)) {
        bool checks = best_log__checks_running_candidate(b) && c->now < best_log__checks_until(&t);
        return checks && t.silent.count > 0 ? name_wait(&t, best_log__checks_until(&t)) : NULL;
    }
    const char *silent = name_brokers(c->arena, t.silent);
    mono_us until = best_log__waits_until(&t);
    // The end of the wait brings a leader only if the last one has answered, or in an unclean election.
    const struct log_answer *last = best_log__current_answer(&t, t.last_leader);
    bool ends = b->election == ELECTION_UNCLEAN ||
                (last && !last->unreadable &&
                 (!best_log__is_lost(b, t.last_leader) || best_log__makes_up_for_loss(&t)));
    if (c->now < until && t.silent.count > 0 && ends)
        return name_wait(&t, until);
    if (t.ahead)
        return arena_printf(c->arena, "it waits for broker %d, which has the best log (end offset %lld)",
                            t.ahead->broker, (long long)t.ahead->end);
    if (t.silent.count == 0)
        return "it waits for the replica with the best log to become available";
    if (broker_list_has(t.silent, t.last_leader) && !best_log__is_lost(b, t.last_leader))
        return arena_printf(c->arena, "it waits for its last leader, broker %d", t.last_leader);
    return arena_printf(c->arena, "no replica is known to have every record, so it waits for %s", silent);
}
