#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what the tests need, builds Kraft and runs its tests. Safe to run again.
#
#   tests/run.sh                      shows that each part works: quick unit tests, the simulator, and clusters of real processes
#   tests/run.sh --quick              the same unit tests, and one node with kcat
#   tests/run.sh --all                what CI runs: also most process tests, fixed seeds, lints, sanitizers and an upgrade from the last release
#   tests/run.sh --nightly [PART]...  all that CI leaves out, or these parts of it:
#       models      the long unit tests, and many more seeds of the models
#       seeds       the simulator's long stored plans, and its other fixed seeds
#       processes   the other slow tests on real processes
#       upgrades    the refusal of releases before 0.7.0, and the longest tests on real processes
#       sanitizers  the slow unit tests and some process tests under ASan, and the simulator's trace under gcc, ASan and Clang
#       fuzz        each fuzzer for 15 seconds
#       planted     every planted bug
#       kafka       Apache Kafka's own integration tests
#       optional    client matrices, Docker, Apache Kafka and object stores
#   tests/run.sh --extended           the parts models, optional and planted, and the lints
#   tests/run.sh --fresh MINUTES      only the simulator, with random seeds: half of the minutes combine its features, and its modes share the rest (KRAFT_SEED sets the first seed)
#
# Each stage prints its result and its seconds. The full output is in build/test-logs/STAGE.log.
set -u
cd "$(dirname "$0")/.." || exit 1
logs=$PWD/build/test-logs
python=$PWD/build/test-venv/bin/python
sim=tests/sim/runner/sim_run
nightly_parts=(models seeds processes upgrades sanitizers fuzz planted kafka optional)
[ ! -d ../shared/vectors ] || export KRAFT_SHARED=${KRAFT_SHARED:-$PWD/../shared}

# shellcheck source=tests/sim/modes.sh
. tests/sim/modes.sh

# Without an option, the unmarked tests of these files run: one or two for each part of the product.
first_tests=(
    tests/cluster/controllers/test_{forming,static_voters}.py
    tests/cluster/topics/test_{replication,scaling,compaction}.py
    tests/cluster/failover/test_failover.py
    tests/cluster/upgrading/test_upgrade.py
    tests/cluster/groups/test_{group_coordinator,transactions,share_fetch}.py
    tests/cluster/disks/test_repair.py
    tests/cluster/security/test_{acls,tls_cluster}.py
    tests/cluster/undo/test_history.py
    tests/cluster/admin/test_{backup,snapshots}.py
    tests/cluster/mirror/test_mirror_kinds.py
    tests/cluster/tier/test_tier_uploads.py
    tests/cluster/monitoring/test_{metrics,console_cluster}.py
    tests/clients/test_{smoke,confluent}.py
)

# CI runs the slow tests of these folders and files, and the nightly run those of all others.
slow_in_ci=(
    tests/cluster/{disks,groups,health,manual,undo}
    tests/cluster/failover/test_{closed_ports,failure_detector,network,one_broker_per_id,silent_nodes}.py
    tests/cluster/topics/test_{autopilot,scaling,uneven_brokers}.py
    tests/cluster/admin/test_snapshots.py
    tests/cluster/limits/test_scale.py
    tests/clients/test_exactly_once.py
    tests/cluster/upgrading/test_upgrade.py
)

mode=${1:-default}
case $#:$mode in
0:default | 1:--quick | 1:--all | 1:--extended) ;;
2:--fresh) [[ $2 =~ ^[1-9][0-9]*$ ]] || { echo "tests: --fresh needs a whole number of minutes" >&2; exit 2; } ;;
*:--nightly)
    for part in "${@:2}"; do
        printf '%s\n' "${nightly_parts[@]}" | grep -qxFe "$part" ||
            { echo "tests: --nightly has no part '$part'; choose from: ${nightly_parts[*]}" >&2; exit 2; }
    done
    [ $# -eq 1 ] || nightly_parts=("${@:2}")
    ;;
1:-h | 1:--help) sed -n '3,/^set /s/^# \{0,1\}//p' tests/run.sh; exit 0 ;;
*) echo "tests: cannot understand '$*'; see tests/run.sh --help" >&2; exit 2 ;;
esac

# ---- packages, and a parent that kills whatever this script leaves behind

if [ -z "${TEST_REAPER:-}" ]; then
    case $mode:${nightly_parts[*]} in
    --extended:* | --nightly:*optional*) deploy/setup.sh extended ;;
    --all:* | --nightly:*) deploy/setup.sh test ;;
    *) deploy/setup.sh basic-test ;;
    esac || exit 1
    TEST_REAPER=yes exec /usr/bin/python3 tests/lib/reaper.py tests/run.sh "$@"
fi
unset TEST_REAPER

# ---- stages and their results

# counts LOG STATUS: "passed failed skipped" from a meson or pytest summary. Any other command counts as one test.
counts() {
    awk -v status="$2" '
        /^Ok: +[0-9]/ { ok = $NF; bad = skip = 0 }
        /^(Fail|Timeout|Unexpected Pass): +[0-9]/ { bad += $NF }
        /^Skipped: +[0-9]/ { skip = $NF }
        /^Skipped case: / { skip++ }
        /^[0-9]+ (passed|failed|skipped|error).* in [0-9.]+s/ {
            ok = bad = skip = 0
            for (i = 2; i <= NF; i++) {
                if ($i ~ /^passed/) ok += $(i - 1)
                if ($i ~ /^(failed|error)/) bad += $(i - 1)
                if ($i ~ /^skipped/) skip += $(i - 1)
            }
        }
        END { print (status == 0 && ok + skip == 0 ? 1 : ok + 0), (status != 0 && !bad ? 1 : bad + 0), skip + 0 }' "$1"
}

# stage NAME COMMAND...: runs the command, records its result and shows the end of its output if it fails.
stage() {
    local name=$1 began=$SECONDS status=0 ok bad skipped processor TIMEFORMAT='%0U %0S'
    shift
    touch "$logs/running/$name"
    { time "$@" >"$logs/$name.log" 2>&1; } 2>"$logs/running/$name" || status=$?
    processor=$(awk 'END { printf "%d", $1 + $2 }' "$logs/running/$name")
    rm "$logs/running/$name"
    read -r ok bad skipped < <(counts "$logs/$name.log" "$status")
    [ "$bad" -eq 0 ] || grep -vE '^\[[0-9]+/|^ *[0-9]+/[0-9]+ .* OK ' "$logs/$name.log" | tail -150 | cut -c1-400
    printf '%-16s %5d s, %4d s of CPU  %4d ok, %d failed, %d skipped\n' "$name" $((SECONDS - began)) "$processor" "$ok" "$bad" "$skipped"
    echo "$name $ok $bad $skipped" >>"$logs/results"
    return "$status"
}

# show_progress SECONDS: at this interval, a line with the running stages and the last count that ninja, meson or pytest has printed.
show_progress() {
    local name count line
    while sleep "$1"; do
        line=
        for name in "$logs"/running/*; do
            [ -e "$name" ] || continue
            name=${name##*/}
            count=$(grep -soE '^\[? *[0-9]+/[0-9]+|[0-9]+%\]$' "$logs/$name.log" | tail -1 | tr -d '[] ')
            line+="${line:+, }$name${count:+ $count}"
        done
        printf '  %d:%02d  %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$line"
    done
}

finish() {
    printf '%-16s %5d s\n' total "$SECONDS"
    awk '$3 { print "failed: " $1 } { ok += $2; bad += $3; skip += $4 }
         END { printf "%d passed, %d failed, %d skipped\n", ok, bad, skip; exit bad > 0 || ok == 0 }' "$logs/results"
    exit
}

# ---- builds

# Meson uses ccache where it is installed, but only for the default compiler.
export CCACHE_DEPEND=1
clang="$(command -v ccache) clang"

configure() { [ -f "$1/build.ninja" ] || CFLAGS="-g1 ${CFLAGS:-}" meson setup "$@"; } # line numbers alone compile faster
configure_sanitized() { configure "$@" -Db_lundef=false -Dwerror=false -Ddebug=false --optimization=g; }

build_programs() {
    configure build || return
    # The quickstart may have set it up before zstd was installed, and so without the tests of the fuzzers' seeds.
    grep -q corpus.stamp build/build.ninja || meson setup --reconfigure build || return
    ninja -C build tools/kraft-{server,format,admin,dump,peers} tests/bench/lock_counter.so
}

build_fuzzers() { CC=$clang configure_sanitized build-fuzz -Dfuzzing=true -Db_sanitize=address,undefined && ninja -C build-fuzz fuzzers; }
build_clang_sim() { CC=$clang configure build-clang -Dwerror=false -Ddebug=false --optimization=1 && ninja -C build-clang "$sim"; }

build_asan() { # checks that never return compile faster
    configure_sanitized build-asan -Dc_args='-g1 -fno-sanitize-recover=all' -Db_sanitize=address,undefined && ninja -C build-asan meson-test-prereq "$@"
}

build_tsan() { # only the server and the programs of the suite "threads"
    configure_sanitized build-tsan -Db_sanitize=thread && ninja -C build-tsan build.ninja || return
    meson introspect build-tsan --tests | "$python" -c 'import json, os, sys
for t in json.load(sys.stdin):
    if "kraft:threads" in t["suite"]: print(os.path.relpath(t["cmd"][0], "build-tsan"))' | xargs ninja -C build-tsan tools/kraft-server
}

python_packages() { # python_packages REQUIREMENTS-FILE
    local installed=build/test-venv/${1//\//-}
    cmp -s "$1" "$installed" && return
    [ -x build/test-venv/bin/pip ] || /usr/bin/python3 -m venv build/test-venv || return
    "$python" -m pip install -q --no-compile --disable-pip-version-check -r "$1" && cp "$1" "$installed"
}

# MinIO and Garage are not in Debian. Without micromamba, their tests use those on the PATH or are skipped.
s3_servers() {
    [ ! -x build/s3-servers/bin/garage ] && command -v micromamba || return 0
    micromamba create --quiet --yes --prefix "$PWD/build/s3-servers" --override-channels --channel conda-forge minio-server garage
}

# ---- tests

# unit BUILD OPTION...: meson counts a program as passed even if it skips cases, so those are listed after its summary.
unit() {
    local status=0
    meson test -C "$@" --no-rebuild --print-errorlogs --timeout-multiplier 10 || status=$?
    awk '/^\[ RUN +\] / { name = $NF } /^\[  SKIPPED \] / && $NF == name { print "Skipped case: " name; name = "" }' "$1/meson-logs/testlog.txt"
    return "$status"
}

sanitized() {
    ASAN_OPTIONS=detect_leaks=1:abort_on_error=1 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 TSAN_OPTIONS=halt_on_error=1 "$@"
}

check_format() { git ls-files '*.c' '*.h' | xargs build/test-venv/bin/clang-format --dry-run -Werror; }

pytest() {
    KRAFT_BUILD=$PWD/${programs:-build} KRAFT_SEED=${KRAFT_SEED:-7} "$python" -m pytest -q --no-header -p no:cacheprovider -rfEs --durations=40 "$@"
}

# processes WORKERS MARKERS PATH...: a file stays with one worker, because its tests may share a node or fixed ports.
processes() { pytest -n "$1" --dist loadfile -m "$2" "${@:3}"; }
unmarked='not slow and not nightly and not extended'
slow='slow and not nightly and not extended'

fuzz() { # fuzz NAME
    local dirs=("build-fuzz/corpus/$1" "build-fuzz/tests/fuzz/corpus/$1")
    mkdir -p "${dirs[@]}"
    "build-fuzz/tests/fuzz/fuzz_$1" -seed=1 -max_total_time=15 -rss_limit_mb=1024 -timeout=30 -verbosity=0 \
        -print_final_stats=1 -artifact_prefix="$logs/fuzz-$1-" "${dirs[@]}"
}

fuzz_all() {
    export -f fuzz
    basename -s .c tests/fuzz/fuzz_*.c | sed 's/^fuzz_//' | logs=$logs xargs -n 1 -P "$(nproc)" bash -c 'fuzz "$0"'
}

sim_fixed_seeds() { # sim_fixed_seeds ci|nightly
    local row words range
    for row in "${sim_modes[@]}"; do
        read -ra words <<<"$row"
        range=(--first 1 --seeds "${words[1]}")
        [ "$1" = ci ] || range=(--first $((words[1] + 1)) --seeds $((words[2] - words[1])))
        stage "${words[0]}" timeout 1800 "build/$sim" --quiet "${words[@]:3}" "${range[@]}"
    done
}

sim_fresh_seeds() { # sim_fresh_seeds FIRST-SEED MINUTES
    local row words plans minutes
    for row in "${sim_modes[@]}"; do
        read -ra words <<<"$row"
        # The row without options combines the features, and gets half of the time.
        minutes=$(LC_ALL=C awk "BEGIN { print $2 / 2 / (${#words[@]} == 3 ? 1 : ${#sim_modes[@]} - 1) }")
        plans=$logs/${words[0]}-plans
        mkdir -p "$plans"
        stage "${words[0]}" "build/$sim" --quiet "${words[@]:3}" --first "$1" --minutes "$minutes" --shrink=60 --out "$plans"
    done
}

# ---- the first level and CI

# The stages that keep the processor busy. They yield it to the process tests, which mostly wait for clocks.
processor_stages() {
    # The lowest priority would starve a newcomer's run beside other programs.
    renice -n "$([ "$mode" = --all ] && echo 19 || echo 5)" -p "$BASHPID" >/dev/null
    stage build-tests ninja -C build || return 0
    MALLOC_PERTURB_=165 stage unit unit build --suite quick
    [ "$mode" = --all ] || return 0
    stage format check_format
    stage site tools/site/build.sh --check
    stage planted-rows "$python" tests/planted/run.py --check
    MALLOC_PERTURB_=165 stage unit-slow unit build --suite slow
    MALLOC_PERTURB_=0 stage sim-corpus unit build --suite corpus
    sim_fixed_seeds ci
    stage lint-new-files "$python" tools/lint/new_files.py
    stage build-asan build_asan && stage asan sanitized unit build-asan --suite quick
    stage build-tsan build_tsan && stage tsan sanitized unit build-tsan --suite threads
    return 0
}

process_stages() {
    case $mode in
    --quick) stage processes pytest tests/clients/test_smoke.py ;;
    default) stage processes processes 3 "$unmarked" "${first_tests[@]}" ;;
    --all) # the release is built afterwards, so that an unmarked test which needs it fails here too
        stage processes processes 4 "$unmarked" tests/cluster tests/clients
        stage last-release "$python" tests/lib/releases.py --last
        stage processes-slow processes 2 "$slow" "${slow_in_ci[@]}"
        ;;
    esac
    return 0
}

side_by_side() { # each side records its own failures, and fails only if it is killed
    process_stages &
    (processor_stages) || stage processor-side false
    wait $! || stage process-side false
}

# ---- the parts of the nightly run

nightly_models() { MALLOC_PERTURB_=0 stage unit-long unit build --suite long --suite extended; } # filling freed memory would double the time
nightly_fuzz() { stage build-fuzzers build_fuzzers && stage fuzz sanitized fuzz_all; }
nightly_planted() { stage planted-bugs "$python" tests/planted/run.py; }
nightly_kafka() { KRAFT_BUILD=$PWD/build stage kafka "$python" tests/kafka/run.py; }

nightly_seeds() {
    stage sim-long-plans "build/$sim" --quiet --corpus tests/sim/corpus/long
    sim_fixed_seeds nightly
}

nightly_processes() {
    stage last-release "$python" tests/lib/releases.py --last
    stage processes-slow processes 3 "$slow" tests/cluster tests/clients "${slow_in_ci[@]/#/--ignore=}"
}

nightly_upgrades() {
    stage releases "$python" tests/lib/releases.py
    stage upgrades processes 2 'nightly and not extended' tests/cluster tests/clients
}

nightly_sanitizers() {
    stage build-asan build_asan tools/kraft-{server,format,admin,dump,peers} || return
    stage asan-slow sanitized unit build-asan --suite slow --no-suite lint
    # These folders reach the code that the simulator does not run. The tools leave their memory to the exit.
    ASAN_OPTIONS=detect_leaks=0 programs=build-asan stage asan-processes processes 4 "$unmarked" tests/cluster/{admin,monitoring,security,undo}
    stage build-clang build_clang_sim && stage same-trace timeout 900 tests/sim/same_trace.sh --brief build build build-asan build-clang
}

nightly_optional() {
    stage last-release "$python" tests/lib/releases.py --last
    stage s3-servers s3_servers
    stage extended pytest tests/cluster tests/clients -m extended
}

nightly() { # nightly PART...
    local part
    stage build-tests ninja -C build || return
    for part; do "nightly_$part"; done
}

# ---- the run

rm -rf "$logs/running"
mkdir -p "$logs/running"
: >"$logs/results"
echo "Building and testing. The logs are in build/test-logs."
case $mode in default | --quick) show_progress 15 & ;; *) show_progress 60 & ;; esac
stage python-packages python_packages tests/requirements.txt || finish
case $mode in --all | --extended) stage lint-packages python_packages tools/lint/requirements.txt || finish ;; esac
stage build build_programs || finish

case $mode in
--quick | default) side_by_side ;;
--all)
    side_by_side
    KRAFT_TSAN_SERVER=$PWD/build-tsan/tools/kraft-server stage tsan-cluster pytest tests/cluster/limits/test_races.py
    stage request-cost "$python" tests/bench/guard.py
    ;;
--nightly) nightly "${nightly_parts[@]}" ;;
--extended)
    stage lint-new-files "$python" tools/lint/new_files.py
    nightly models optional planted
    ;;
--fresh)
    seed=${KRAFT_SEED:-$((RANDOM * 32768 + RANDOM + 100000))}
    echo "Seeds start at $seed."
    stage build-tests ninja -C build "$sim" tests/unit/raft/test_raft || finish
    stage raft-random build/tests/unit/raft/test_raft random all "$seed" 3
    sim_fresh_seeds "$seed" "$2"
    ;;
esac
finish
