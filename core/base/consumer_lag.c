// SPDX-License-Identifier: Apache-2.0
// Judges each partition by the group's own commit interval, and the group by its worst partition.
//
// A group that reads every record at once and commits once a minute has up to a minute of lag. Compared with
// a fixed time, it would look stuck for most of that minute. So a partition counts as behind only by what its
// last commit has left, and as stalled only after several of its intervals. Between what is surely fine and
// what is surely not, there is no outlook.
#include "core/base/consumer_lag.h"

#define HOUR_MS 3600000.0
#define CLOSE_MS 10000      // of traffic, which a commit may leave behind
#define INTERVALS_LATE 1.5  // until then, the next commit is on time
#define INTERVALS_STALLED 3 // without an advance
#define NOISE 1.05          // rates within this factor count as equal
#define TURNS_NOISE 2       // the same for a sum of rates that were measured at different times
#define FIGURE_MAX 1e15     // clients can commit any offset

static double larger(double a, double b)
{
    return a > b ? a : b;
}

static double smaller(double a, double b)
{
    return a < b ? a : b;
}

// A timestamp in the future has the age 0, which would hide a stopped group from the alert.
int64_t consumer_lag_time(int64_t age_ms, int64_t waited_ms)
{
    return age_ms >= 0 && waited_ms > age_ms ? waited_ms : age_ms;
}

// Estimates for how long the first unread record has waited. Producers choose the timestamps, so a record
// that has just come can look old; and after a burst, the rate of writing overstates the wait too. Both err
// upwards, so the smaller counts. A time lag of 0 is that of a timestamp in the future, and says nothing.
static double wait_of(const struct partition_lag *p)
{
    if (p->written_per_hour <= 0)
        return p->lag_ms > 0 ? (double)p->lag_ms : -1;
    double by_rate = (double)p->lag * HOUR_MS / (double)p->written_per_hour;
    return p->lag_ms > 0 ? smaller(by_rate, (double)p->lag_ms) : by_rate;
}

// Many clients commit only after they have read something. With one record a day, such a group seems to
// commit daily, and could hang for days unnoticed. So a long interval is shortened by the time after the last
// commit in which there was nothing to read.
static double interval_of(const struct partition_lag *p, double wait_ms)
{
    if (p->commit_interval_ms < 0)
        return LONG_COMMIT_INTERVAL_MS;
    double interval = (double)p->commit_interval_ms;
    double quiet_ms = larger((double)p->commit_age_ms - wait_ms, 0);
    return larger(interval - quiet_ms, smaller(interval, LONG_COMMIT_INTERVAL_MS));
}

static double patience_of(double interval_ms)
{
    return larger(STANDSTILL_MS, INTERVALS_STALLED * interval_ms);
}

// A rate of 0 has one of two reasons: the commits repeat an offset, or they have stopped. In the second case,
// the group may have been working off old records until its last commit.
static bool is_stalled(const struct partition_lag *p)
{
    double wait_ms = (double)p->waited_ms;
    double interval_ms = interval_of(p, wait_ms);
    double age_ms = (double)p->commit_age_ms;
    bool still_commits = age_ms <= larger(STANDSTILL_MS, INTERVALS_LATE * interval_ms);
    return p->read_per_hour == 0 &&
           (still_commits ? wait_ms : smaller(wait_ms, age_ms)) >= patience_of(interval_ms);
}

// Whether the last commit has left little: little traffic, and little work at the group's own rate.
static bool is_close(const struct partition_lag *p, double wait_ms, double left_ms)
{
    if (left_ms <= 0 || p->read_per_hour == 0)
        return left_ms <= CLOSE_MS;
    double left = (double)p->lag * left_ms / wait_ms;
    return larger(left_ms, left * HOUR_MS / (double)p->read_per_hour) <= CLOSE_MS;
}

static bool is_current(const struct partition_lag *p)
{
    double wait_ms = larger(wait_of(p), (double)p->waited_ms);
    double left_ms = wait_ms - larger((double)p->commit_age_ms, 0); // by the last commit
    double due_ms = p->commit_interval_ms < 0 ? 0 : INTERVALS_LATE * interval_of(p, wait_ms);
    return wait_of(p) >= 0 && is_close(p, wait_ms, left_ms) && wait_ms <= due_ms + CLOSE_MS;
}

static bool is_behind(const struct partition_lag *p)
{
    double wait_ms = (double)p->waited_ms;
    double left_ms = wait_ms - larger((double)p->commit_age_ms, 0);
    return p->read_per_hour > 0 && left_ms > larger(STANDSTILL_MS, interval_of(p, wait_ms));
}

// An estimate that errs upwards can clear a group. Only the wait that the leader has seen counts against it.
static enum lag_pace pace_of(const struct partition_lag *p)
{
    if (p->lag == 0 || p->position == LAG_AT_MARKERS)
        return PACE_DONE;
    if (p->read_per_hour < 0)
        return PACE_UNCLEAR;
    if (is_current(p))
        return PACE_CURRENT;
    if (is_stalled(p))
        return PACE_STALLED;
    return is_behind(p) ? PACE_BEHIND : PACE_UNCLEAR;
}

// librdkafka works off a backlog one partition after the other. As long as the group is busy with one, the
// others may only wait for their turn.
bool consumer_lag_is_stuck(const struct lag_sum *sum, const struct partition_lag *p, int64_t expired)
{
    return sum->moving > 0 && sum->busy == 0 && p->lag > 0 && p->position == LAG_MEASURED && expired <= 0 &&
           is_stalled(p);
}

// Unknown if either is.
static int64_t add_figure(int64_t a, int64_t b)
{
    if (a < 0 || b < 0)
        return -1;
    return a > INT64_MAX - b ? INT64_MAX : a + b;
}

static void add_to_part(struct lag_part *part, const struct partition_lag *p)
{
    part->partitions++;
    part->lag = add_figure(part->lag, p->lag);
    part->read_per_hour = add_figure(part->read_per_hour, p->read_per_hour);
    part->written_per_hour = add_figure(part->written_per_hour, p->written_per_hour);
}

// The earliest that the next commit may follow. Intervals are rounded up to seconds, and vary a little.
static double earliest_commit_ms(int64_t interval_ms)
{
    return larger((double)interval_ms - 1500, 1000);
}

static void add_lagging(struct lag_sum *sum, const struct partition_lag *p)
{
    int64_t longest_ms = p->commit_age_ms > p->commit_interval_ms ? p->commit_age_ms : p->commit_interval_ms;
    if (sum->lagging.partitions == 0 || p->commit_interval_ms < sum->turns.shortest_ms)
        sum->turns.shortest_ms = p->commit_interval_ms;
    if (longest_ms > sum->turns.longest_ms)
        sum->turns.longest_ms = longest_ms;
    if (p->read_per_hour > sum->turns.fastest_per_hour)
        sum->turns.fastest_per_hour = p->read_per_hour;
    if ((double)p->commit_age_ms < earliest_commit_ms(p->commit_interval_ms))
        sum->turns.fresh_per_hour = add_figure(sum->turns.fresh_per_hour, p->read_per_hour);
    if (sum->lagging.partitions == 0 || p->commit_age_ms < sum->turns.newest_ms)
        sum->turns.newest_ms = p->commit_age_ms;
    if (p->commit_age_ms > sum->turns.oldest_ms)
        sum->turns.oldest_ms = p->commit_age_ms;
    add_to_part(&sum->lagging, p);
}

static void add_measured(struct lag_sum *sum, const struct partition_lag *p)
{
    enum lag_pace pace = pace_of(p);
    add_to_part(&sum->measured, p);
    if (pace >= PACE_UNCLEAR)
        add_lagging(sum, p);
    sum->moving += pace <= PACE_CURRENT && p->read_per_hour > 0;
    sum->busy += pace >= PACE_UNCLEAR && p->read_per_hour != 0;
    sum->worst = pace > sum->worst ? pace : sum->worst;
    sum->timed += p->lag_ms >= 0;
    sum->lag_ms = p->lag_ms > sum->lag_ms ? p->lag_ms : sum->lag_ms;
}

// Stream processors are assigned their changelog topics and never commit there. So a partition without a
// commit is missing from the sum only if the group commits elsewhere in its topic.
void consumer_lag_add(struct lag_sum *sum, const struct partition_lag *p)
{
    if (!slice_equal(sum->topic.name, p->topic)) {
        sum->topic.name = p->topic;
        sum->topic.committed = sum->topic.uncommitted = sum->topic.written_per_hour = 0;
    }
    switch (p->position) {
    case LAG_MEASURED:
    case LAG_AT_MARKERS:
        sum->topic.committed++;
        add_measured(sum, p);
        break;
    case LAG_UNANSWERED:
        sum->topic.committed++;
        sum->unanswered++;
        break;
    case LAG_UNCOMMITTED:
        sum->topic.uncommitted++;
        sum->topic.written_per_hour = add_figure(sum->topic.written_per_hour, p->written_per_hour);
        sum->uncommitted++;
        break;
    case LAG_ABANDONED:
        sum->abandoned++;
        break;
    case LAG_UNUSED:
        break;
    }
    sum->has_gaps |= sum->topic.committed > 0 && sum->topic.uncommitted > 0;
    if (sum->topic.committed > 0) {
        sum->gaps_written_per_hour = add_figure(sum->gaps_written_per_hour, sum->topic.written_per_hour);
        sum->topic.written_per_hour = 0;
    }
}

// A partition's rate runs from one of its commits to another. If a consumer takes the partitions in turn,
// those are different times, and the rates do not add up. Their commits then do not come in step.
static bool reads_in_turn(const struct lag_sum *sum)
{
    return sum->lagging.partitions > 1 && sum->lagging.read_per_hour > 0 &&
           (double)sum->turns.longest_ms > larger(2 * (double)sum->turns.shortest_ms, CLOSE_MS);
}

// The rates that are least in the group's favour. One that reads in turn does at least what it has done in
// one partition, and that must do for the writes to all of them.
static struct lag_part least_gain(const struct lag_sum *sum)
{
    struct lag_part part = sum->lagging;
    if (reads_in_turn(sum)) {
        part.read_per_hour = sum->turns.fastest_per_hour;
        part.written_per_hour = sum->measured.written_per_hour;
    } else if ((double)sum->turns.oldest_ms - (double)sum->turns.newest_ms >=
               earliest_commit_ms(sum->turns.shortest_ms)) {
        // A commit has passed a partition by, so the consumer may just have left it.
        part.read_per_hour = sum->turns.fresh_per_hour > sum->turns.fastest_per_hour
                                 ? sum->turns.fresh_per_hour
                                 : sum->turns.fastest_per_hour;
    }
    part.written_per_hour = add_figure(part.written_per_hour, sum->gaps_written_per_hour);
    return part;
}

// Only the partitions that lag are compared, so that busy ones which keep up do not drown them.
static enum outlook outlook_of(const struct lag_sum *sum)
{
    double read = (double)sum->lagging.read_per_hour;
    double written = (double)sum->lagging.written_per_hour;
    if (sum->measured.partitions == 0 || sum->unanswered > 0)
        return OUTLOOK_UNKNOWN;
    if (sum->worst <= PACE_CURRENT)
        return sum->worst == PACE_DONE ? OUTLOOK_CAUGHT_UP : OUTLOOK_KEEPING_UP;
    if (sum->worst == PACE_STALLED && sum->measured.read_per_hour == 0)
        return OUTLOOK_NOT_READING;
    if (read < 0 || written < 0)
        return OUTLOOK_UNKNOWN;
    const struct lag_part least = least_gain(sum);
    if (least.written_per_hour >= 0 && (double)least.read_per_hour > (double)least.written_per_hour * NOISE)
        return OUTLOOK_CATCHING_UP;
    if (sum->worst == PACE_UNCLEAR || read > written * NOISE)
        return OUTLOOK_UNKNOWN;
    if (reads_in_turn(sum))
        return written > read * TURNS_NOISE ? OUTLOOK_FALLING_BEHIND : OUTLOOK_UNKNOWN;
    return written > read * NOISE ? OUTLOOK_FALLING_BEHIND : OUTLOOK_NOT_GAINING;
}

static int64_t catch_up_ms(const struct lag_sum *sum, enum outlook outlook)
{
    if (outlook != OUTLOOK_CATCHING_UP)
        return outlook == OUTLOOK_CAUGHT_UP || outlook == OUTLOOK_KEEPING_UP ? 0 : -1;
    const struct lag_part least = least_gain(sum);
    double gain = (double)(least.read_per_hour - least.written_per_hour);
    return (int64_t)smaller((double)sum->lagging.lag * HOUR_MS / gain + 0.5, FIGURE_MAX);
}

// Where the rates do not add up, this is the bound that has decided the outlook, if one has.
static int64_t read_per_hour(const struct lag_sum *sum, enum outlook outlook)
{
    int64_t fastest = sum->turns.fastest_per_hour;
    if (!reads_in_turn(sum) || fastest == sum->measured.read_per_hour || outlook == OUTLOOK_FALLING_BEHIND)
        return sum->measured.read_per_hour;
    return outlook == OUTLOOK_CATCHING_UP ? fastest : -1;
}

struct consumer_lag consumer_lag_judge(const struct lag_sum *sum)
{
    bool is_measured = sum->measured.partitions > 0;
    bool has_rates = is_measured && sum->unanswered == 0;
    enum outlook outlook = outlook_of(sum);
    return (struct consumer_lag){.lag = is_measured ? sum->measured.lag : -1,
                                 .lag_ms = sum->timed > 0 ? sum->lag_ms : -1,
                                 .partial = sum->unanswered > 0 || sum->has_gaps,
                                 .unanswered = sum->unanswered,
                                 .uncommitted = sum->uncommitted,
                                 .abandoned = sum->abandoned,
                                 .read_per_hour = has_rates ? read_per_hour(sum, outlook) : -1,
                                 .written_per_hour = has_rates ? sum->measured.written_per_hour : -1,
                                 .outlook = outlook,
                                 .catch_up_ms = catch_up_ms(sum, outlook)};
}

const char *outlook_name(enum outlook outlook)
{
    static const char *const names[] = {
        [OUTLOOK_CAUGHT_UP] = "caught up",           [OUTLOOK_KEEPING_UP] = "keeping up",
        [OUTLOOK_CATCHING_UP] = "catching up",       [OUTLOOK_NOT_GAINING] = "not gaining",
        [OUTLOOK_FALLING_BEHIND] = "falling behind", [OUTLOOK_NOT_READING] = "not reading"};
    return names[outlook];
}
