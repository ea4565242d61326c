# SPDX-License-Identifier: Apache-2.0
"""Real processes under faults: each nemesis alone, then several at a time, with histories of metadata operations and of records.

The records go to a topic with three replicas on three or five brokers. Afterwards every ISR must be whole, every acknowledged record
in place, and the replicas' files equal.

KRAFT_NEMESIS_MINUTES: each mixed run takes half of this time (by default, one minute). KRAFT_SEED: repeats the draws of a run;
what threads and the kernel do in between is not repeated. A failed run prints its seed and schedule and keeps its history.
"""
import os
import time

import pytest

import nemeses
import trial

pytestmark = pytest.mark.slow

MINUTES = float(os.environ.get('KRAFT_NEMESIS_MINUTES', '1'))
DISK_MIB = 96 if MINUTES <= 10 else 400 + int(MINUTES * 4)  # what is written, and the metadata log until it is cut


@pytest.fixture
def tell(capsys):
    """Prints past pytest, so that a seed is seen also where all goes well."""
    def line(text):
        with capsys.disabled():
            print(text)
    return line


@pytest.mark.timeout(300)
def test_each_nemesis_alone(tell):
    """Three controllers and three brokers apart; one nemesis after the other, with a pause to recover."""
    with trial.Run(False, trial.seed_of_run(), tell) as run:
        alone = trial.Schedule(run.world, run.history, nemeses.ALL, run.seed, (2.0, 3.0), (1.0, 1.5), each=True)
        run.schedules.append(alone)
        alone.start()
        alone.join()
        run.finish()


@pytest.mark.timeout(300 + int(MINUTES * 60))
@pytest.mark.parametrize('kind', ['apart', 'combined', 'distant'])
def test_several_at_a_time(kind, tell):
    """Two threads of nemeses drawn from the seed, one that changes the voters; the seed also says whether the combined ones are a static quorum."""
    seed = trial.seed_of_run()
    if kind == 'distant' and not (os.geteuid() == 0 and os.path.exists('/dev/net/tun')):
        pytest.skip('a delay between the nodes needs root and /dev/net/tun')
    with trial.Run(kind == 'combined', seed, tell, static=kind == 'combined' and seed % 2 == 1, disk_mib=DISK_MIB, brokers=5,
                   round_trip=0.01 if kind == 'distant' else 0) as run:
        kinds = [k for k in nemeses.ALL if k is not nemeses.ChangeVoters]
        run.schedules += [trial.Schedule(run.world, run.history, kinds, run.seed + i, (0.5, 5.0), (0.2, 2.0), i) for i in range(2)]
        run.schedules.append(trial.Schedule(run.world, run.history, [nemeses.ChangeVoters], run.seed + 2, (0.2, 3.0), (0.5, 4.0), 2))
        for s in run.schedules:
            s.start()
        end = time.monotonic() + MINUTES * 60 / 2
        while time.monotonic() < end and all(s.is_alive() for s in run.schedules):
            time.sleep(0.2)
        run.finish()
