#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that a seed gives the same trace in every build, whatever the compiler and its options.
#
#   tests/sim/same_trace.sh BUILD-DIR BUILD-DIR...     (each with sim_run built; name one twice to compare two runs)
set -euo pipefail
seeds=12
[ $# -ge 2 ] || { echo "usage: tests/sim/same_trace.sh BUILD-DIR BUILD-DIR..." >&2; exit 2; }

hashes() { "$1/tests/sim/runner/sim_run" --hashes --go-on --first 1 --seeds "$seeds" | sort; }

first=$(hashes "$1")
[ "$(grep -c '^seed' <<<"$first")" -eq "$seeds" ] || { echo "not every seed ran in $1: $first"; exit 1; }
for other in "${@:2}"; do
    diff <(echo "$first") <(hashes "$other") || { echo "the traces of $1 and $other differ"; exit 1; }
done
echo "$seeds seeds give the same traces in $*"
