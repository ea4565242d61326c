// SPDX-License-Identifier: Apache-2.0
// The failure detector's verdicts on a peer, and the phases of an isolated broker.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/replica_rules/isolation.h"
#include "core/replica_rules/liveness.h"
#include "tests/unit/test_group.h"

#define PERIOD_MS 250
#define TICK_MS 50
#define NEVER 60000

static struct liveness peer;
static struct isolation isolation;
static mono_us now;

static void pass(unsigned ms)
{
    now += (mono_us)ms * 1000;
}

static void listen_for(unsigned ms)
{
    for (; ms >= TICK_MS; ms -= TICK_MS) {
        pass(TICK_MS);
        liveness_listen(&peer, now);
    }
    pass(ms);
}

static void round_trip(unsigned ms)
{
    liveness_probed(&peer, now);
    listen_for(ms);
    liveness_replied(&peer, now);
}

static unsigned ms_until_missed(void)
{
    unsigned ms = 0;
    for (; ms < NEVER && !peer_is_missed(peer.state); ms += TICK_MS)
        listen_for(TICK_MS);
    return ms;
}

static unsigned ms_from_probe_to_verdict(void)
{
    liveness_probed(&peer, now);
    return ms_until_missed();
}

static unsigned ms_until_one_way(void)
{
    unsigned ms = 0;
    for (; ms < NEVER && peer.state != PEER_ONE_WAY; ms += TICK_MS)
        listen_for(TICK_MS);
    return ms;
}

static bool is_suspected(void)
{
    return liveness_suspicion_us(&peer, false, now) >= 0;
}

static int connect_peer(void **state)
{
    now = 1000000;
    isolation = (struct isolation){.period = PERIOD_MS * 1000ULL};
    liveness_init(&peer, PERIOD_MS);
    liveness_replied(&peer, now);
    round_trip(1);
    return peer.state != PEER_ALIVE;
}

static void an_unanswered_probe_makes_a_peer_silent_within_a_period(void **state)
{
    assert_int_equal(ms_from_probe_to_verdict(), 200);
    assert_int_equal(peer.state, PEER_SILENT);
    liveness_heard(&peer, now); // a peer that receives nothing can still send that
    assert_int_equal(peer.state, PEER_SILENT);
    liveness_fetched(&peer, now);
    assert_int_equal(peer.state, PEER_UNKNOWN);
}

static void a_peer_that_never_replied_is_not_judged(void **state)
{
    liveness_init(&peer, PERIOD_MS);
    assert_false(liveness_probe_is_due(&peer, now, true));
    liveness_replied(&peer, now);
    assert_true(liveness_probe_is_due(&peer, now, false));
    assert_int_equal(ms_from_probe_to_verdict(), NEVER);
}

static void probes_leave_only_when_a_sign_of_life_is_overdue(void **state)
{
    pass(100);
    assert_false(liveness_probe_is_due(&peer, now, true));
    liveness_await_fetch(&peer, now);
    assert_true(liveness_probe_is_due(&peer, now, false));
    liveness_fetched(&peer, now);
    pass(PERIOD_MS - 1);
    assert_false(liveness_probe_is_due(&peer, now, true));
    pass(1);
    assert_true(liveness_probe_is_due(&peer, now, true));
    assert_false(liveness_probe_is_due(&peer, now, false));
    pass(LIVENESS_KEEPALIVE_MS);
    liveness_fetched(&peer, now);
    assert_true(liveness_probe_is_due(&peer, now, false));
}

static void a_slow_follower_that_replies_is_alive_and_stays_watched(void **state)
{
    liveness_await_fetch(&peer, now);
    for (int i = 0; i < 100; i++) {
        pass(TICK_MS);
        assert_true(liveness_probe_is_due(&peer, now, false));
        round_trip(1);
        assert_int_equal(peer.state, PEER_ALIVE);
    }
}

static void fetches_outweigh_a_broken_probe_connection(void **state)
{
    liveness_probed(&peer, now);
    for (int i = 0; i < 5; i++) {
        listen_for(150);
        assert_false(peer_is_missed(peer.state));
        liveness_fetched(&peer, now);
    }
    assert_int_equal(ms_until_missed(), NEVER);
}

static void a_paused_observer_listens_for_a_whole_period_again(void **state)
{
    liveness_probed(&peer, now);
    listen_for(150);
    pass(5000);
    liveness_listen(&peer, now);
    assert_int_equal(peer.state, PEER_ALIVE);
    assert_true(ms_until_missed() >= PERIOD_MS);
    pass(5000);
    liveness_listen(&peer, now);
    assert_int_equal(peer.state, PEER_UNKNOWN);
    assert_in_range(ms_until_missed(), PERIOD_MS, PERIOD_MS + TICK_MS);
}

static void patience_follows_the_recent_round_trips(void **state)
{
    round_trip(100);
    round_trip(1);
    struct liveness slow = peer;
    assert_int_equal(ms_from_probe_to_verdict(), 400);
    peer = slow;
    for (int i = 0; i < 2; i++) {
        pass(10000);
        round_trip(1);
    }
    assert_int_equal(ms_from_probe_to_verdict(), 200);
}

static void an_outage_does_not_raise_the_patience(void **state)
{
    assert_int_equal(ms_from_probe_to_verdict(), 200);
    listen_for(400);
    liveness_fetched(&peer, now);
    liveness_replied(&peer, now);
    round_trip(1);
    assert_int_equal(ms_from_probe_to_verdict(), 200);
}

static void a_probe_that_was_owed_when_the_peer_was_fenced_does_not_raise_the_patience(void **state)
{
    liveness_probed(&peer, now);
    listen_for(150);
    pass(3000);
    liveness_forget(&peer);
    liveness_replied(&peer, now);
    round_trip(1);
    assert_int_equal(ms_from_probe_to_verdict(), 200);
}

static void a_network_that_turns_slow_causes_one_alarm_only(void **state)
{
    round_trip(400);
    assert_int_equal(peer.state, PEER_UNKNOWN);
    for (int i = 0; i < 100; i++) {
        round_trip(400);
        assert_int_equal(peer.state, PEER_ALIVE);
    }
}

static void a_peer_gets_time_to_replace_a_closed_connection(void **state)
{
    liveness_disconnected(&peer, now);
    listen_for(700);
    liveness_replied(&peer, now);
    assert_int_equal(peer.state, PEER_ALIVE);
    liveness_disconnected(&peer, now);
    liveness_fetched(&peer, now); // the last one of a dying process
    assert_int_equal(ms_until_missed(), 800);
    assert_int_equal(peer.state, PEER_SILENT);
}

static void a_refusal_means_death_only_together_with_silence(void **state)
{
    liveness_refused(&peer);
    round_trip(1);
    assert_int_equal(peer.state, PEER_ALIVE);
    liveness_disconnected(&peer, now);
    liveness_refused(&peer);
    assert_int_equal(ms_until_missed(), 200);
    assert_int_equal(peer.state, PEER_DEAD);
}

static void a_peer_that_is_heard_but_never_replies_cannot_reach_the_observer(void **state)
{
    (void)ms_from_probe_to_verdict();
    liveness_heard(&peer, now);
    assert_true(is_suspected());
    assert_int_equal(ms_until_one_way(), PERIOD_MS);
    liveness_heard(&peer, now);
    pass(5000); // a pause of the observer
    listen_for(1000);
    assert_int_equal(peer.state, PEER_ONE_WAY);
    liveness_fetched(&peer, now);
    assert_int_equal(peer.state, PEER_UNKNOWN);
}

static void a_peer_that_wakes_up_is_not_taken_for_one_way(void **state)
{
    (void)ms_from_probe_to_verdict();
    listen_for(2000);
    liveness_heard(&peer, now);
    listen_for(PERIOD_MS - TICK_MS);
    assert_int_not_equal(peer.state, PEER_ONE_WAY);
    liveness_replied(&peer, now);
    round_trip(1);
    assert_false(is_suspected());
    assert_int_equal(ms_until_missed(), NEVER);
}

static void a_peer_that_is_heard_but_never_connects_gets_longer(void **state)
{
    liveness_init(&peer, PERIOD_MS);
    assert_false(is_suspected());
    for (int i = 0; i < 10; i++) { // an idle follower's fetches
        liveness_heard(&peer, now);
        listen_for(500);
        assert_int_equal(peer.state, PEER_UNKNOWN);
        liveness_fetched(&peer, now);
    }
    liveness_heard(&peer, now);
    assert_int_equal(ms_until_missed(), 8 * PERIOD_MS);
    assert_int_equal(peer.state, PEER_ONE_WAY);
}

static void being_heard_does_not_put_off_the_probes_of_a_close_observer(void **state)
{
    pass(4 * PERIOD_MS);
    liveness_heard(&peer, now);
    assert_true(liveness_probe_is_due(&peer, now, true));
    assert_false(liveness_probe_is_due(&peer, now, false));
    liveness_await_fetch(&peer, now);
    assert_true(liveness_probe_is_due(&peer, now, false));
}

static void a_peer_that_is_heard_instead_of_its_reply_gains_half_a_period(void **state)
{
    liveness_probed(&peer, now);
    listen_for(150);
    liveness_heard(&peer, now);
    assert_int_equal(ms_until_missed(), 150);
}

static void a_peer_that_is_heard_must_replace_its_connection_in_the_usual_time(void **state)
{
    liveness_disconnected(&peer, now);
    listen_for(100);
    liveness_heard(&peer, now);
    struct liveness returning = peer;
    assert_int_equal(ms_until_one_way(), 700);
    peer = returning;
    liveness_replied(&peer, now);
    assert_int_equal(ms_until_missed(), NEVER);
}

static void a_suspicion_lasts_from_the_probe_to_the_next_round_trip(void **state)
{
    (void)ms_from_probe_to_verdict();
    assert_int_equal(liveness_suspicion_us(&peer, false, now), 200000);
    listen_for(8800);
    assert_int_equal(liveness_suspicion_us(&peer, false, now), 9000000);
    liveness_replied(&peer, now);
    round_trip(1);
    assert_false(is_suspected());
}

static void a_pause_of_the_observer_starts_a_suspicion_but_is_no_part_of_it(void **state)
{
    liveness_probed(&peer, now);
    pass(60000);
    liveness_listen(&peer, now);
    assert_int_equal(liveness_suspicion_us(&peer, true, now), 0);
    listen_for(1000);
    assert_int_equal(liveness_suspicion_us(&peer, false, now), 1000000);
}

// ---- isolation

static enum isolation_phase after_periods(unsigned count, bool replicas_silent)
{
    for (unsigned i = 0; i < count; i++) {
        pass(PERIOD_MS);
        isolation_step(&isolation, replicas_silent, now);
    }
    return isolation.phase;
}

static void an_isolated_broker_turns_clients_away_once(void **state)
{
    assert_int_equal(after_periods(3, true), ISOLATION_SUSPECTING);
    assert_int_equal(after_periods(1, true), ISOLATION_TURNING_AWAY);
    assert_int_equal(after_periods(7, true), ISOLATION_TURNING_AWAY);
    assert_int_equal(after_periods(1, true), ISOLATION_ALONE);
    assert_int_equal(after_periods(1, false), ISOLATION_ALONE); // its own pause withdraws the verdicts
    assert_int_equal(after_periods(100, true), ISOLATION_ALONE);
    isolation_heard(&isolation);
    assert_int_equal(after_periods(4, true), ISOLATION_TURNING_AWAY);
}

static void a_broker_that_hears_the_controller_or_a_replica_keeps_its_clients(void **state)
{
    assert_int_equal(after_periods(100, false), ISOLATION_CONNECTED);
    assert_int_equal(after_periods(3, true), ISOLATION_SUSPECTING);
    isolation_heard(&isolation);
    assert_int_equal(after_periods(3, true), ISOLATION_SUSPECTING);
    assert_int_equal(after_periods(1, false), ISOLATION_CONNECTED);
}

static void clients_stay_for_as_long_as_the_broker_keeps_its_leaders(void **state)
{
    isolation.grace = 1650000;
    assert_int_equal(after_periods(8, true), ISOLATION_SUSPECTING);
    assert_int_equal(after_periods(1, true), ISOLATION_TURNING_AWAY);
    isolation.grace = 0;
}

static void a_paused_broker_begins_its_suspicion_anew(void **state)
{
    assert_int_equal(after_periods(3, true), ISOLATION_SUSPECTING);
    pass(5000);
    assert_int_equal(after_periods(3, true), ISOLATION_SUSPECTING);
    assert_int_equal(after_periods(1, true), ISOLATION_TURNING_AWAY);
}

TEST_GROUP("liveness")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(an_unanswered_probe_makes_a_peer_silent_within_a_period, connect_peer),
        cmocka_unit_test_setup(a_peer_that_never_replied_is_not_judged, connect_peer),
        cmocka_unit_test_setup(probes_leave_only_when_a_sign_of_life_is_overdue, connect_peer),
        cmocka_unit_test_setup(a_slow_follower_that_replies_is_alive_and_stays_watched, connect_peer),
        cmocka_unit_test_setup(fetches_outweigh_a_broken_probe_connection, connect_peer),
        cmocka_unit_test_setup(a_paused_observer_listens_for_a_whole_period_again, connect_peer),
        cmocka_unit_test_setup(patience_follows_the_recent_round_trips, connect_peer),
        cmocka_unit_test_setup(an_outage_does_not_raise_the_patience, connect_peer),
        cmocka_unit_test_setup(a_probe_that_was_owed_when_the_peer_was_fenced_does_not_raise_the_patience,
                               connect_peer),
        cmocka_unit_test_setup(a_network_that_turns_slow_causes_one_alarm_only, connect_peer),
        cmocka_unit_test_setup(a_peer_gets_time_to_replace_a_closed_connection, connect_peer),
        cmocka_unit_test_setup(a_refusal_means_death_only_together_with_silence, connect_peer),
        cmocka_unit_test_setup(a_peer_that_is_heard_but_never_replies_cannot_reach_the_observer,
                               connect_peer),
        cmocka_unit_test_setup(a_peer_that_wakes_up_is_not_taken_for_one_way, connect_peer),
        cmocka_unit_test_setup(a_peer_that_is_heard_but_never_connects_gets_longer, connect_peer),
        cmocka_unit_test_setup(being_heard_does_not_put_off_the_probes_of_a_close_observer, connect_peer),
        cmocka_unit_test_setup(a_peer_that_is_heard_instead_of_its_reply_gains_half_a_period, connect_peer),
        cmocka_unit_test_setup(a_peer_that_is_heard_must_replace_its_connection_in_the_usual_time,
                               connect_peer),
        cmocka_unit_test_setup(a_suspicion_lasts_from_the_probe_to_the_next_round_trip, connect_peer),
        cmocka_unit_test_setup(a_pause_of_the_observer_starts_a_suspicion_but_is_no_part_of_it, connect_peer),
        cmocka_unit_test_setup(an_isolated_broker_turns_clients_away_once, connect_peer),
        cmocka_unit_test_setup(a_broker_that_hears_the_controller_or_a_replica_keeps_its_clients,
                               connect_peer),
        cmocka_unit_test_setup(a_paused_broker_begins_its_suspicion_anew, connect_peer),
        cmocka_unit_test_setup(clients_stay_for_as_long_as_the_broker_keeps_its_leaders, connect_peer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
