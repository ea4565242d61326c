# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2034
# The modes of the simulator: the stage's name, the last fixed seed of CI and that of the nightly run, and the options.
sim_modes=(
    'sim              6  60'
    'sim-plain       25 300 --plain'
    'sim-break       25 100 --break'
    'sim-replicated  15  60 --replicated'
    'sim-share        5  20 --share --faults-ms 15000'
    'sim-tiered       8  30 --tiered'
    'sim-autopilot    4  15 --autopilot --faults-ms 15000'
    'sim-mirror       5  20 --mirror --faults-ms 15000'
    'sim-mistakes     5  20 --mistakes --faults-ms 30000'
    'sim-blackouts   13  50 --blackouts --faults-ms 12000'
    'sim-growth       7  40 --growth --faults-ms 15000'
    'sim-unsynced     8  60 --unsynced'
    'sim-pauses      98 196 --pauses'
    'sim-slow        15  45 --slow'
    'sim-recover      5  20 --fault recover,crash,cut'
    'sim-copy         8  30 --fault copy,crash,power,cut --faults-ms 20000'
)
