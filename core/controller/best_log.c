// SPDX-License-Identifier: Apache-2.0
// Compares the logs of a partition's replicas and decides how long to wait for the missing ones.
//
// Once every replica has answered, the best log leads. Until then the election waits, for at most
// opts->recovery_wait_ms. After that the usual candidate leads, or a better log in its place.
#include "core/controller/best_log.h"

#include "core/base/broker_list.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/loss/restores.h"

// What is known about the replicas at this moment.
struct tally {
    const struct partition_change *b; // the partition
    const struct log_survey *survey;  // its answers
    broker_id last_leader;            // LEADER_NONE if unknown
    const struct log_answer *best;    // of the replicas that can lead now; NULL none
    const struct log_answer *ahead;   // of a replica that cannot lead now and is ahead of `best`; NULL none
    struct broker_list silent;        // replicas without a usable answer
    mono_us running_until;            // end of the wait for those of them that run; 0 none
    mono_us absent_until;             // end of the wait for the others; 0 none
};

static broker_id last_leader_of(const struct image_partition *p)
{
    if (p->isr_count == 1)
        return partition_isr(p)[0];
    return p->last_elr_count == 1 ? partition_last_elr(p)[0] : LEADER_NONE;
}

static bool is_lost(const struct partition_change *b, broker_id id)
{
    return lost_log(b->c->image, b->topic, b->index, id);
}

static bool find_diverged(const struct partition_change *b, broker_id id, struct restore *out)
{
    return restore_find_diverged(b->c->image, topic_id(b->topic), b->index, id, out);
}

// Whether the broker has a copy and no notes of a former log, as when the files were rescued to a new disk.
static bool lacks_notes(const struct partition_change *b, broker_id id)
{
    struct restore r;
    return find_diverged(b, id, &r) && r.state == RESTORE_WAITING && r.log.replaced_end == 0;
}

// Whether the replica's offsets and epochs may be of another history, and so say nothing about this one. If
// the last leader has no notes, such copies may be all that is left of the newest records.
static bool is_foreign(const struct partition_change *b, broker_id id)
{
    if (lacks_notes(b, id) && lacks_notes(b, last_leader_of(b->p)))
        return false;
    struct restore r;
    return find_diverged(b, id, &r) && (r.state == RESTORE_REPLACED || r.log.end != r.log.replaced_end);
}

static bool can_answer(const struct partition_change *b, broker_id id)
{
    const struct image_broker *broker = image_broker(b->c->image, id);
    return broker && release_broker_can(broker, CAPABILITY_REPAIR);
}

// Whether some replica, running or not, is known to hold every committed record.
static bool has_heir(const struct partition_change *b)
{
    for (int32_t i = 0; i < b->elr_count; i++)
        if (!is_lost(b, b->elr[i]))
            return true;
    // Without ELR the last member stays in the ISR, whatever this change has removed.
    bool stays = b->isr_count == 0 && !controller__elr_enabled(b->c->image);
    struct broker_list isr = stays ? PARTITION_LIST(b->p, isr) : broker_list_of(b->isr, b->isr_count);
    for (int32_t i = 0; i < isr.count; i++)
        if (log_mark_of(b->c->image, b->topic, b->index, isr.ids[i]) == LOG_MARK_NONE)
            return true;
    return false;
}

// ---- comparing two logs ---------------------------------------------------------------------------------
// The offset from which `newer`, whose last epoch is higher, differs from `older`. At or above the end of
// `older` if it continues that log, or if its answer does not reach back far enough to tell.
static log_offset divergence(const struct log_answer *newer, const struct log_answer *older)
{
    for (int32_t n = 1; n < newer->epochs_count; n++)
        for (int32_t o = 0; o < older->epochs_count; o++)
            if (newer->epochs[n].epoch == older->epochs[o].epoch) {
                log_offset left = newer->epochs[n - 1].start;
                log_offset right = o > 0 ? older->epochs[o - 1].start : older->end;
                return left < right ? left : right;
            }
    bool complete = older->epochs_count > 0 && older->epochs[older->epochs_count - 1].start == 0 &&
                    newer->epochs[newer->epochs_count - 1].start == 0;
    return complete ? 0 : older->end;
}

static bool led_last(const struct tally *t, const struct log_answer *a)
{
    return a->broker == t->last_leader && !is_lost(t->b, a->broker);
}

static bool has_epoch(const struct log_answer *a, leader_epoch epoch)
{
    for (int32_t i = 0; i < a->epochs_count; i++)
        if (a->epochs[i].epoch == epoch)
            return true;
    return false;
}

// Whether the partition went on along the branch on which `a` leaves `older` at `fork`. Any log on that
// branch can show it.
static bool is_branch_taken(const struct tally *t, const struct log_answer *a, const struct log_answer *older,
                            log_offset fork)
{
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *witness = &t->survey->answers[i];
        leader_epoch last = log_answer_last_epoch(witness);
        bool is_on_branch = witness == a || (!witness->unreadable && !is_foreign(t->b, witness->broker) &&
                                             last > log_answer_last_epoch(older) && has_epoch(a, last));
        if (is_on_branch && (led_last(t, witness) || witness->high_watermark > fork))
            return true;
    }
    return false;
}

// A leader that writes nothing leaves no epoch in the logs, yet it commits the records that it has. So the
// highest epoch can belong to a deposed leader's uncommitted records, and must not win then.
static bool is_superseded(const struct tally *t, const struct log_answer *a)
{
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *other = &t->survey->answers[i];
        if (other->unreadable || log_answer_last_epoch(other) >= log_answer_last_epoch(a) ||
            is_foreign(t->b, other->broker))
            continue;
        log_offset fork = divergence(a, other);
        if (fork < other->end && !is_branch_taken(t, a, other, fork) &&
            (led_last(t, other) || other->high_watermark > fork))
            return true;
    }
    return false;
}

static int sign(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

// Above 0 if `a` reaches further than `b`. A log that retention has emptied has only its end to show. The
// partition's own records go before a copy.
static int compare_position(const struct tally *t, const struct log_answer *a, const struct log_answer *b)
{
    int order = sign(a->end > 0 && !is_foreign(t->b, a->broker), b->end > 0 && !is_foreign(t->b, b->broker));
    if (order == 0)
        order = sign(is_superseded(t, b), is_superseded(t, a));
    if (order == 0 && a->epochs_count > 0 && b->epochs_count > 0)
        order = sign(log_answer_last_epoch(a), log_answer_last_epoch(b));
    return order != 0 ? order : sign(a->end, b->end);
}

// Damage counts only between equal ends, because a damaged range can be copied from a shorter log.
static bool is_better(const struct tally *t, const struct log_answer *a, const struct log_answer *b)
{
    int order = compare_position(t, a, b);
    if (order == 0)
        order = sign(b->damaged, a->damaged);
    if (order == 0)
        order = sign(is_lost(t->b, b->broker), is_lost(t->b, a->broker));
    return order != 0 ? order > 0 : a->broker == t->last_leader;
}

// ---- who has answered -----------------------------------------------------------------------------------
// The answer of the broker's current process; NULL none.
static const struct log_answer *current_answer(const struct tally *t, broker_id id)
{
    const struct image_broker *broker = image_broker(t->b->c->image, id);
    const struct log_answer *a = log_survey_answer(t->survey, id);
    return a && broker && a->registration == broker->epoch ? a : NULL;
}

static const struct log_answer *readable_answer(const struct tally *t, broker_id id)
{
    const struct log_answer *a = current_answer(t, id);
    return a && !a->unreadable ? a : NULL;
}

static mono_us later(mono_us a, mono_us b)
{
    return a > b ? a : b;
}

// A running broker may have thousands of logs to read, so each answer that it gives renews its time.
static void count_silent(struct tally *t, broker_id id)
{
    struct controller *c = t->b->c;
    mono_us wait = (mono_us)c->opts->recovery_wait_ms * 1000;
    t->silent.ids[t->silent.count++] = id;
    if (!can_answer(t->b, id))
        return;
    if (current_answer(t, id) || !partition_change__acceptable(t->b, id)) {
        t->absent_until = t->survey->started + wait;
        return;
    }
    const struct controller_session *s =
        controller_session_of(c->sessions, id, image_broker(c->image, id)->epoch);
    mono_us since = id == t->b->added ? c->now : later(t->survey->started, later(s->unfenced, s->answered));
    t->running_until = later(t->running_until, since + wait);
}

static struct tally tally_of(const struct partition_change *b, const struct log_survey *survey)
{
    struct tally t = {.b = b,
                      .survey = survey,
                      .last_leader = last_leader_of(b->p),
                      .silent = broker_list_create(b->c->arena, b->replicas_count)};
    for (int32_t i = 0; i < b->replicas_count; i++) {
        const struct log_answer *a = current_answer(&t, b->replicas[i]);
        if (!a || a->unreadable)
            count_silent(&t, b->replicas[i]);
        else if (partition_change__acceptable(b, a->broker) && (!t.best || is_better(&t, a, t.best)))
            t.best = a;
    }
    // What an earlier process has said still shows that the others are behind.
    for (int32_t i = 0; i < b->replicas_count && t.best; i++) {
        const struct log_answer *a = log_survey_answer(survey, b->replicas[i]);
        if (!a || a->unreadable || a == t.best)
            continue;
        if (compare_position(&t, a, t.ahead ? t.ahead : t.best) > 0)
            t.ahead = a;
        if (is_better(&t, a, t.best)) // brokers answer just before they are unfenced
            t.absent_until = survey->started + (mono_us)b->c->opts->recovery_wait_ms * 1000;
    }
    return t;
}

// ---- the decision ---------------------------------------------------------------------------------------
// An unclean election does not wait for an absent heir, and a requested one for nobody who is absent.
static mono_us waits_until(const struct tally *t)
{
    bool for_absent = !t->b->requested && !has_heir(t->b);
    return later(t->running_until, for_absent ? t->absent_until : 0);
}

// The last leader has lost records, and the best log reaches the end that it is known to have had.
static bool makes_up_for_loss(const struct tally *t)
{
    const struct log_answer *last = current_answer(t, t->last_leader);
    return t->best && last && last->loss.kind == LOG_LOSS_SHORTENED &&
           t->best->end >= last->loss.former_end && is_lost(t->b, t->last_leader);
}

static broker_id choose(const struct tally *t, broker_id usual)
{
    bool unclean = t->b->election == ELECTION_UNCLEAN;
    if (t->ahead && !unclean)
        return LEADER_NONE;
    const struct log_answer *of_usual = current_answer(t, usual);
    if (usual != LEADER_NONE && !of_usual)
        return usual; // not known to be behind
    if (t->best &&
        (unclean || t->silent.count == 0 || (of_usual && !of_usual->unreadable) || makes_up_for_loss(t)))
        return t->best->broker;
    return unclean ? usual : LEADER_NONE;
}

static bool may_compare(const struct partition_change *b)
{
    return b->c->opts->recovery_wait_ms > 0 && b->replicas_count > 1;
}

static bool compares_logs(const struct partition_change *b)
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
    if (!b->requested && !has_heir(b))
        return able > 1;
    return b->election == ELECTION_UNCLEAN && running > 1;
}

// A leader that goes now raises the epoch.
static leader_epoch survey_epoch(const struct partition_change *b)
{
    return b->p->epoch + (b->p->leader != LEADER_NONE);
}

static struct log_survey *start_survey(const struct partition_change *b)
{
    return log_survey_start(&b->c->sessions->surveys, topic_id(b->topic), b->index, survey_epoch(b),
                            b->c->now);
}

broker_id best_log_elect(const struct partition_change *b, broker_id usual)
{
    if (!compares_logs(b))
        return usual;
    struct tally t = tally_of(b, start_survey(b));
    mono_us until = waits_until(&t);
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
        log_mark_uncompared(records, b->topic, b->index, survey_epoch(b));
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

// A second log is enough to show a snapshot up. One that was out of sync is not, while an eligible one is
// absent.
static bool is_alone(const struct tally *t)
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

static mono_us checks_until(const struct tally *t)
{
    bool for_absent = !t->b->requested && (is_alone(t) || t->ahead);
    return later(t->running_until, for_absent ? t->absent_until : 0);
}

// Whether `a` has every record of `b` that can have been committed, and more. A damaged log can be mended
// from a shorter one, but its end counts only as far as it is committed.
static bool continues(const struct tally *t, const struct log_answer *a, const struct log_answer *b)
{
    if (is_lost(t->b, a->broker) || is_foreign(t->b, a->broker) || compare_position(t, a, b) <= 0)
        return false;
    leader_epoch last = log_answer_last_epoch(b);
    if (log_answer_last_epoch(a) < last)
        return false;
    log_offset fork = last >= 0 && log_answer_last_epoch(a) > last ? divergence(a, b) : b->end;
    return a->high_watermark > fork ||
           (a->damaged == 0 && fork >= b->end && (last < 0 || has_epoch(a, last)));
}

broker_id best_log_confirm(const struct partition_change *b)
{
    broker_id eligible = b->candidate;
    const struct log_survey *survey = survey_of_flags(b, eligible);
    if (!survey)
        return eligible;
    struct tally t = tally_of(b, survey);
    if (b->c->now < checks_until(&t)) {
        log_surveys_wake_at(&b->c->sessions->surveys, checks_until(&t));
        return LEADER_NONE;
    }
    const struct log_answer *best = readable_answer(&t, eligible);
    for (int32_t i = 0; best && i < b->replicas_count; i++) {
        const struct log_answer *a = readable_answer(&t, b->replicas[i]);
        if (a && partition_change__acceptable(b, a->broker) && continues(&t, a, best))
            best = a;
    }
    return best ? best->broker : eligible;
}

enum log_standing best_log_standing(const struct partition_change *b, broker_id leader, broker_id replica)
{
    const struct log_survey *survey = survey_of_flags(b, b->candidate);
    if (!survey || replica == leader || !can_answer(b, replica))
        return LOG_NOT_IN_DOUBT;
    const struct tally t = {.b = b, .survey = survey, .last_leader = last_leader_of(b->p)};
    const struct log_answer *own = readable_answer(&t, leader), *other = readable_answer(&t, replica);
    if (!own)
        return LOG_NOT_IN_DOUBT;
    if (other && other->end < own->high_watermark)
        return LOG_LACKING;
    return !other || compare_position(&t, own, other) > 0 ? LOG_UNCONFIRMED : LOG_NOT_IN_DOUBT;
}

bool best_log_leaves_doubt(const struct partition_change *b, broker_id leader, struct record_loss *out)
{
    const struct log_survey *survey = survey_of_flags(b, b->candidate);
    const struct log_answer *own = survey ? log_survey_answer(survey, leader) : NULL;
    if (!own || own->unreadable || !log_loss_reaches_beyond(own->loss, own->end))
        return false;
    *out = controller__loss(b->topic, b->index, LOSS_UNCLEAN_SHUTDOWN, leader);
    out->from = own->end;
    return true;
}

static bool checks_a_running_heir(const struct partition_change *b)
{
    struct broker_list heirs = b->isr_count > 0 ? BROKER_LIST(b, isr) : BROKER_LIST(b, elr);
    for (int32_t i = 0; i < heirs.count; i++)
        if (partition_change__acceptable(b, heirs.ids[i]) && survey_of_flags(b, heirs.ids[i]))
            return true;
    return false;
}

bool best_log_ask(const struct partition_change *b)
{
    bool asks = compares_logs(b) || survey_of_flags(b, LEADER_NONE) || checks_a_running_heir(b);
    return asks && b->c->now < tally_of(b, start_survey(b)).running_until;
}

// ---- what an election costs -----------------------------------------------------------------------------
// The offset that the committed records are known to have reached.
static log_offset known_end(const struct tally *t)
{
    const struct log_answer *last = readable_answer(t, t->last_leader);
    log_offset end = last ? last->loss.former_end : 0;
    for (int32_t i = 0; i < t->survey->answers_count; i++) {
        const struct log_answer *a = &t->survey->answers[i];
        if (!a->unreadable && a->high_watermark > end && !is_foreign(t->b, a->broker))
            end = a->high_watermark;
    }
    return end;
}

// NULL if the leader is known to have every committed record.
static const char *cause_of_loss(const struct tally *t, broker_id leader)
{
    const struct partition_change *b = t->b;
    const struct log_answer *own = readable_answer(t, leader);
    const struct log_answer *last = readable_answer(t, t->last_leader);
    bool is_short = own && own->end < known_end(t);
    if (logs_are_restored(b->c->image, b->topic, b->index))
        return t->silent.count == 0 && !is_short ? NULL : LOSS_UNCLEAN_ELECTION;
    if (has_heir(b) || t->last_leader == LEADER_NONE)
        return LOSS_UNCLEAN_ELECTION;
    struct restore replaced; // the last leader knows where its log ended before it got a copy
    bool knows_end = !lacks_notes(b, t->last_leader) || lacks_notes(b, leader);
    if (own && !is_short && find_diverged(b, t->last_leader, &replaced) &&
        replaced.state == RESTORE_WAITING && knows_end && own->end >= replaced.log.replaced_end &&
        t->silent.count == 0)
        return NULL;
    if (is_lost(b, t->last_leader) && (!own || !last || !makes_up_for_loss(t) || is_short))
        return LOSS_LOG_LOST;
    if (is_lost(b, t->last_leader) && last->is_loss_exact)
        return NULL;
    return leader != t->last_leader && !last ? LOSS_UNCLEAN_ELECTION : LOSS_UNCLEAN_SHUTDOWN;
}

bool best_log_may_lose(const struct partition_change *b, broker_id leader, struct record_loss *out)
{
    static const struct log_survey unasked;
    const struct log_survey *survey =
        log_survey_find(&b->c->sessions->surveys, topic_id(b->topic), b->index, survey_epoch(b));
    struct tally t = tally_of(b, survey ? survey : &unasked);
    const char *cause = cause_of_loss(&t, leader);
    if (!cause)
        return false;
    bool by_election = strcmp(cause, LOSS_UNCLEAN_ELECTION) == 0;
    *out = controller__loss(b->topic, b->index, cause, by_election ? leader : t.last_leader);
    const struct log_answer *own = readable_answer(&t, leader);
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

static const char *name_wait(const struct tally *t, mono_us until)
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
    struct tally t = tally_of(b, survey);
    if (!compares_logs(b)) {
        bool checks = checks_a_running_heir(b) && c->now < checks_until(&t);
        return checks && t.silent.count > 0 ? name_wait(&t, checks_until(&t)) : NULL;
    }
    const char *silent = name_brokers(c->arena, t.silent);
    mono_us until = waits_until(&t);
    // The end of the wait brings a leader only if the last one has answered, or in an unclean election.
    const struct log_answer *last = current_answer(&t, t.last_leader);
    bool ends = b->election == ELECTION_UNCLEAN ||
                (last && !last->unreadable && (!is_lost(b, t.last_leader) || makes_up_for_loss(&t)));
    if (c->now < until && t.silent.count > 0 && ends)
        return name_wait(&t, until);
    if (t.ahead)
        return arena_printf(c->arena, "it waits for broker %d, which has the best log (end offset %lld)",
                            t.ahead->broker, (long long)t.ahead->end);
    if (t.silent.count == 0)
        return "it waits for the replica with the best log to become available";
    if (broker_list_has(t.silent, t.last_leader) && !is_lost(b, t.last_leader))
        return arena_printf(c->arena, "it waits for its last leader, broker %d", t.last_leader);
    return arena_printf(c->arena, "no replica is known to have every record, so it waits for %s", silent);
}
