// SPDX-License-Identifier: Apache-2.0
// Decides how long an election waits for the replicas' logs, and which of those that have answered leads.
//
// The best log may be on the broker that returns last. An election that took the first answer would erase its
// records, and one that waited for all would never end after the loss of a machine. So the best log leads as
// soon as every replica has answered. Otherwise the election waits for opts->recovery_wait_ms, and then goes
// by the last leader, which had every committed record before its crash:
//
//   the last leader                 who leads after the wait
//   has answered                    the best log of those that have answered
//   runs, but has not answered      the last leader itself, as in Kafka
//   is absent, or cannot read       nobody, until it returns
//   has lost records                the best log if it reaches the last leader's former end; otherwise nobody
//
// If every replica has lost records, the last leader counts as if it had lost none. A log that is known to be
// behind an absent replica's does not lead. An unclean election ignores all these reasons for nobody, but it
// too waits (best_log__waits_until). best_log_rank.c says which log is better.
#include "core/controller/best_log.h"

#include "core/controller/best_log_priv.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"

static bool can_answer(const struct partition_change *b, broker_id id)
{
    const struct image_broker *broker = image_broker(b->c->image, id);
    return broker && !broker_runs_kafka(broker);
}

// Whether some replica, running or not, is known to hold every committed record.
bool best_log__has_whole_replica(const struct partition_change *b)
{
    for (int32_t i = 0; i < b->elr_count; i++)
        if (!best_log__is_lost(b, b->elr[i]))
            return true;
    // Without ELR the last member stays in the ISR, whatever this change has removed.
    bool stays = b->isr_count == 0 && !controller__elr_enabled(b->c->image);
    struct broker_list isr = stays ? PARTITION_LIST(b->p, isr) : broker_list_of(b->isr, b->isr_count);
    for (int32_t i = 0; i < isr.count; i++)
        if (log_mark_of(b->c->image, b->topic, b->index, isr.ids[i]) == LOG_MARK_NONE)
            return true;
    return false;
}

// ---- who has answered -----------------------------------------------------------------------------------
// The answer of the broker's current process; NULL none.
const struct log_answer *best_log__current_answer(const struct log_tally *t, broker_id id)
{
    const struct image_broker *broker = image_broker(t->b->c->image, id);
    const struct log_answer *a = log_survey_answer(t->survey, id);
    return a && broker && a->registration == broker->epoch ? a : NULL;
}

const struct log_answer *best_log__readable_answer(const struct log_tally *t, broker_id id)
{
    const struct log_answer *a = best_log__current_answer(t, id);
    return a && !a->unreadable ? a : NULL;
}

static mono_us later(mono_us a, mono_us b)
{
    return a > b ? a : b;
}

// A running broker may have thousands of logs to read, so each answer that it gives renews its time.
static void count_silent(struct log_tally *t, broker_id id)
{
    struct controller *c = t->b->c;
    mono_us wait = (mono_us)c->opts->recovery_wait_ms * 1000;
    t->silent.ids[t->silent.count++] = id;
    if (!can_answer(t->b, id))
        return;
    if (best_log__current_answer(t, id) || !partition_change__acceptable(t->b, id)) {
        t->absent_until = t->survey->started + wait;
        return;
    }
    const struct controller_session *s =
        controller_session_of(c->sessions, id, image_broker(c->image, id)->epoch);
    mono_us since = id == t->b->added ? c->now : later(t->survey->started, later(s->unfenced, s->answered));
    t->running_until = later(t->running_until, since + wait);
}

struct log_tally best_log__tally(const struct partition_change *b, const struct log_survey *survey)
{
    struct log_tally t = {.b = b,
                          .survey = survey,
                          .last_leader = best_log__last_leader(b->p),
                          .silent = broker_list_create(b->c->arena, b->replicas_count)};
    for (int32_t i = 0; i < b->replicas_count; i++) {
        const struct log_answer *a = best_log__current_answer(&t, b->replicas[i]);
        if (!a || a->unreadable)
            count_silent(&t, b->replicas[i]);
        else if (partition_change__acceptable(b, a->broker) &&
                 (!t.best || best_log__is_better(&t, a, t.best)))
            t.best = a;
    }
    // What an earlier process has said still shows that the others are behind.
    for (int32_t i = 0; i < b->replicas_count && t.best; i++) {
        const struct log_answer *a = log_survey_answer(survey, b->replicas[i]);
        if (!a || a->unreadable || a == t.best)
            continue;
        if (best_log__compare(&t, a, t.ahead ? t.ahead : t.best) > 0)
            t.ahead = a;
        if (best_log__is_better(&t, a, t.best)) // brokers answer just before they are unfenced
            t.absent_until = survey->started + (mono_us)b->c->opts->recovery_wait_ms * 1000;
    }
    return t;
}

// ---- the decision ---------------------------------------------------------------------------------------
// An unclean election does not wait for an absent whole replica, and a requested one for nobody who is
// absent.
mono_us best_log__waits_until(const struct log_tally *t)
{
    bool for_absent = !t->b->requested && !best_log__has_whole_replica(t->b);
    return later(t->running_until, for_absent ? t->absent_until : 0);
}

// The last leader has lost records, and the best log reaches the end that it is known to have had.
bool best_log__makes_up_for_loss(const struct log_tally *t)
{
    const struct log_answer *last = best_log__current_answer(t, t->last_leader);
    return t->best && last && last->loss.kind == LOG_LOSS_SHORTENED &&
           t->best->end >= last->loss.former_end && best_log__is_lost(t->b, t->last_leader);
}

static broker_id choose(const struct log_tally *t, broker_id usual)
{
    bool unclean = t->b->election == ELECTION_UNCLEAN;
    if (t->ahead && !unclean)
        return LEADER_NONE;
    const struct log_answer *of_usual = best_log__current_answer(t, usual);
    if (usual != LEADER_NONE && !of_usual)
        return usual; // not known to be behind
    if (t->best && (unclean || t->silent.count == 0 || (of_usual && !of_usual->unreadable) ||
                    best_log__makes_up_for_loss(t)))
        return t->best->broker;
    return unclean ? usual : LEADER_NONE;
}

static bool may_compare(const struct partition_change *b)
{
    return b->c->opts->recovery_wait_ms > 0 && b->replicas_count > 1;
}

bool best_log__compares_logs(const struct partition_change *b)
{
    if (!may_compare(b))
        return false;
    const struct log_survey *survey =
        log_survey_find(&b->c->sessions->surveys, topic_id(b->topic), b->index, b->p->epoch);
    int32_t able = 0, running = 0;
    for (int32_t i = 0; i < b->replicas_count; i++) {
        // An answer still counts after its broker has been unregistered.
        able += can_answer(b, b->replicas[i]) || (survey && log_survey_answer(survey, b->replicas[i]));
        running += can_answer(b, b->replicas[i]) && partition_change__acceptable(b, b->replicas[i]);
    }
    if (!b->requested && !best_log__has_whole_replica(b))
        return able > 1;
    return b->election == ELECTION_UNCLEAN && running > 1;
}

// A leader that goes now raises the epoch.
leader_epoch best_log__survey_epoch(const struct partition_change *b)
{
    return b->p->epoch + (b->p->leader != LEADER_NONE);
}

static struct log_survey *start_survey(const struct partition_change *b)
{
    return log_survey_start(&b->c->sessions->surveys, topic_id(b->topic), b->index, best_log__survey_epoch(b),
                            b->c->now);
}

broker_id best_log_elect(const struct partition_change *b, broker_id usual)
{
    if (!best_log__compares_logs(b))
        return usual;
    struct log_tally t = best_log__tally(b, start_survey(b));
    mono_us until = best_log__waits_until(&t);
    if (b->c->now >= until)
        return choose(&t, usual);
    log_surveys_wake_at(&b->c->sessions->surveys, until);
    return LEADER_NONE;
}

// ---- durability flags -----------------------------------------------------------------------------------
bool best_log_check_flags(const struct partition_change *b, struct record_list *records)
{
    if (!may_compare(b))
        return false;
    if (!logs_are_uncompared(b->c->image, b->topic, b->index)) {
        log_mark_uncompared(records, b->topic, b->index, best_log__survey_epoch(b));
        start_survey(b)->started = b->c->now;
    }
    return true;
}

// NULL if the election of this replica checks none.
static const struct log_survey *survey_of_flags(const struct partition_change *b, broker_id candidate)
{
    const struct image *img = b->c->image;
    bool checks = logs_are_uncompared(img, b->topic, b->index) ||
                  log_is_unconfirmed(img, b->topic, b->index, candidate);
    return checks && may_compare(b) ? start_survey(b) : NULL;
}

// A snapshot of a disk has a valid durability flag, but lacks what was written after it. Only a second log
// that has those records can expose it, so the election waits while fewer than two have answered. A replica
// that was out of sync may lack them too, so it does not count while an eligible one is absent.
static bool is_alone(const struct log_tally *t)
{
    const struct image_partition *p = t->b->p;
    int32_t absent = 0;
    for (int32_t i = 0; i < t->silent.count; i++)
        absent += partition_in_isr(p, t->silent.ids[i]) ||
                  broker_list_has(PARTITION_LIST(p, elr), t->silent.ids[i]);
    int32_t answers =
        absent > 0 ? p->isr_count + p->elr_count - absent : t->b->replicas_count - t->silent.count;
    return answers < 2;
}

mono_us best_log__checks_until(const struct log_tally *t)
{
    bool for_absent = !t->b->requested && (is_alone(t) || t->ahead);
    return later(t->running_until, for_absent ? t->absent_until : 0);
}

broker_id best_log_confirm(const struct partition_change *b)
{
    broker_id eligible = b->candidate;
    const struct log_survey *survey = survey_of_flags(b, eligible);
    if (!survey)
        return eligible;
    struct log_tally t = best_log__tally(b, survey);
    if (b->c->now < best_log__checks_until(&t)) {
        log_surveys_wake_at(&b->c->sessions->surveys, best_log__checks_until(&t));
        return LEADER_NONE;
    }
    const struct log_answer *best = best_log__readable_answer(&t, eligible);
    for (int32_t i = 0; best && i < b->replicas_count; i++) {
        const struct log_answer *a = best_log__readable_answer(&t, b->replicas[i]);
        if (a && partition_change__acceptable(b, a->broker) && best_log__continues(&t, a, best))
            best = a;
    }
    return best ? best->broker : eligible;
}

enum log_standing best_log_standing(const struct partition_change *b, broker_id leader, broker_id replica)
{
    const struct log_survey *survey = survey_of_flags(b, b->candidate);
    if (!survey || replica == leader || !can_answer(b, replica))
        return LOG_CONFIRMED;
    const struct log_tally t = {.b = b, .survey = survey, .last_leader = best_log__last_leader(b->p)};
    const struct log_answer *own = best_log__readable_answer(&t, leader),
                            *other = best_log__readable_answer(&t, replica);
    if (!own)
        return LOG_CONFIRMED;
    if (other && other->end < own->high_watermark)
        return LOG_LACKING;
    return !other || best_log__compare(&t, own, other) > 0 ? LOG_UNCONFIRMED : LOG_CONFIRMED;
}

bool best_log_leaves_possible_loss(const struct partition_change *b, broker_id leader,
                                   struct record_loss *out)
{
    const struct log_survey *survey = survey_of_flags(b, b->candidate);
    const struct log_answer *own = survey ? log_survey_answer(survey, leader) : NULL;
    if (!own || own->unreadable || !log_loss_reaches_beyond(own->loss, own->end))
        return false;
    *out = controller__loss(b->topic, b->index, LOSS_UNCLEAN_SHUTDOWN, leader);
    out->from = own->end;
    return true;
}

bool best_log__checks_running_candidate(const struct partition_change *b)
{
    struct broker_list eligible = b->isr_count > 0 ? BROKER_LIST(b, isr) : BROKER_LIST(b, elr);
    for (int32_t i = 0; i < eligible.count; i++)
        if (partition_change__acceptable(b, eligible.ids[i]) && survey_of_flags(b, eligible.ids[i]))
            return true;
    return false;
}

bool best_log_ask(const struct partition_change *b)
{
    bool asks = best_log__compares_logs(b) || survey_of_flags(b, LEADER_NONE) ||
                best_log__checks_running_candidate(b);
    return asks && b->c->now < best_log__tally(b, start_survey(b)).running_until;
}
