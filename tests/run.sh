#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what the tests need, builds Kraft and runs its tests. Safe to run again.
#
#   tests/run.sh                  the quick unit, simulator, cluster and client tests; needs no git history
#   tests/run.sh --quick          quick unit tests and one node with kcat
#   tests/run.sh --all            what CI runs: also long tests, upgrades, Java clients, lints, sanitizers and fuzzing
#   tests/run.sh --extended       only the optional tests: client matrices, Docker, stock Kafka, upgrades, more seeds, all planted bugs
#   tests/run.sh --fresh MINUTES  only the simulator, with random seeds: its modes share the minutes (KRAFT_SEED sets the first seed)
#
# Each stage prints its result and its seconds. The full output is in build/test-logs/STAGE.log.
set -u
cd "$(dirname "$0")/.." || exit 1
logs=$PWD/build/test-logs
python=$PWD/build/test-venv/bin/python
sim=tests/sim/runner/sim_run
last_release=6e8dfe0
upgraded_releases=(ba40852 63702d9 fd9a88e "$last_release") # the first release is needed only by --extended
[ ! -d ../shared/vectors ] || export KRAFT_SHARED=${KRAFT_SHARED:-$PWD/../shared}

# The modes of the simulator: the stage's name, its number of fixed seeds in --all, and its options.
sim_modes=(
    'sim            400'
    'sim-break      100 --break'
    'sim-replicated  60 --replicated'
    'sim-share       20 --share --faults-ms 15000'
    'sim-tiered      30 --tiered'
    'sim-autopilot   15 --autopilot --faults-ms 15000'
    'sim-mirror      20 --mirror --faults-ms 15000'
    'sim-mistakes    20 --mistakes --faults-ms 30000'
    'sim-synced      50 --synced --faults-ms 12000'
    'sim-pauses     182 --pauses'
    'sim-recover     20 --fault recover,crash,cut'
    'sim-copy        30 --fault copy,crash,power,cut --faults-ms 20000'
)

mode=${1:-default}
case $#:$mode in
0:default | 1:--quick | 1:--all | 1:--extended) ;;
2:--fresh) [[ $2 =~ ^[1-9][0-9]*$ ]] || { echo "tests: --fresh needs a whole number of minutes" >&2; exit 2; } ;;
1:-h | 1:--help) sed -n '3,11s/^# \{0,1\}//p' tests/run.sh; exit 0 ;;
*) echo "tests: cannot understand '$*'; see tests/run.sh --help" >&2; exit 2 ;;
esac

# ---- packages, and a parent that kills whatever this script leaves behind

if [ -z "${TEST_REAPER:-}" ]; then
    case $mode in
    --extended) deploy/setup.sh extended ;;
    --all) deploy/setup.sh test ;;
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

configure() { [ -f "$1/build.ninja" ] || meson setup "$@"; }
configure_sanitized() { configure "$@" -Db_lundef=false -Dwerror=false -Ddebug=false --optimization=1; }

build_programs() { configure build && ninja -C build tools/kraft-{server,format,admin,dump,peers} tests/bench/lock_counter.so; }
build_fuzzers() { CC=$clang configure_sanitized build-fuzz -Dc_args=-g1 -Dfuzzing=true -Db_sanitize=address,undefined && ninja -C build-fuzz fuzzers; }
build_clang_sim() { CC=$clang configure build-clang -Dwerror=false -Ddebug=false --optimization=1 && ninja -C build-clang "$sim"; }

build_asan() { # checks that never return compile faster
    configure_sanitized build-asan -Dc_args='-g1 -fno-sanitize-recover=all' -Db_sanitize=address,undefined && ninja -C build-asan meson-test-prereq
}

build_tsan() { # only the server and the programs of the suite "threads"
    configure_sanitized build-tsan -Dc_args=-g1 -Db_sanitize=thread && ninja -C build-tsan build.ninja || return
    meson introspect build-tsan --tests | "$python" -c 'import json, os, sys
for t in json.load(sys.stdin):
    if "kraft:threads" in t["suite"]: print(os.path.relpath(t["cmd"][0], "build-tsan"))' | xargs ninja -C build-tsan tools/kraft-server
}

python_packages() { # python_packages REQUIREMENTS-FILE
    local installed=build/test-venv/${1//\//-}
    cmp -s "$1" "$installed" && return
    [ -x build/test-venv/bin/pip ] || /usr/bin/python3 -m venv build/test-venv || return
    "$python" -m pip install -q --disable-pip-version-check -r "$1" && cp "$1" "$installed"
}

# MinIO and Garage are not in Debian. Without micromamba, their tests use those on the PATH or are skipped.
s3_servers() {
    [ ! -x build/s3-servers/bin/garage ] && command -v micromamba || return 0
    micromamba create --quiet --yes --prefix "$PWD/build/s3-servers" --override-channels --channel conda-forge minio-server garage
}

# ---- tests

unit() { meson test -C "$1" --suite "$2" "${@:3}" --no-rebuild --print-errorlogs --timeout-multiplier 10; }
check_format() { git ls-files '*.c' '*.h' | xargs build/test-venv/bin/clang-format --dry-run -Werror; }

pytest() {
    KRAFT_BUILD=$PWD/build KRAFT_SEED=${KRAFT_SEED:-7} "$python" -m pytest -q --no-header -p no:cacheprovider -rfEs --durations=40 "$@"
}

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

sim_fixed_seeds() {
    local row words
    for row in "${sim_modes[@]}"; do
        read -ra words <<<"$row"
        stage "${words[0]}" timeout 1800 "build/$sim" --quiet "${words[@]:2}" --first 1 --seeds "${words[1]}"
    done
}

sim_fresh_seeds() { # sim_fresh_seeds FIRST-SEED MINUTES
    local row words plans minutes
    minutes=$(LC_ALL=C awk "BEGIN { print $2 / ${#sim_modes[@]} }")
    for row in "${sim_modes[@]}"; do
        read -ra words <<<"$row"
        plans=$logs/${words[0]}-plans
        mkdir -p "$plans"
        stage "${words[0]}" "build/$sim" --quiet "${words[@]:2}" --first "$1" --minutes "$minutes" --shrink=60 --out "$plans"
    done
}

# The stages that keep the processor busy. They yield it to the process tests, which mostly wait for clocks.
processor_stages() {
    # The lowest priority would starve a newcomer's run beside other programs.
    renice -n "$([ "$mode" = --all ] && echo 19 || echo 5)" -p "$BASHPID" >/dev/null
    stage build-tests ninja -C build || return 0
    MALLOC_PERTURB_=165 stage unit unit build quick
    [ "$mode" = --all ] || return 0
    stage format check_format
    stage lint-new-files "$python" tools/lint/new_files.py --since "$last_release"
    MALLOC_PERTURB_=0 stage unit-long unit build long # filling freed memory would take up to half of the time
    sim_fixed_seeds
    stage planted-bugs timeout 1800 "$python" tests/planted/run.py --quick
    export ASAN_OPTIONS=detect_leaks=1:abort_on_error=1 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 TSAN_OPTIONS=halt_on_error=1
    stage build-asan build_asan && stage asan unit build-asan quick --no-suite lint
    stage build-tsan build_tsan && stage tsan unit build-tsan threads
    unset ASAN_OPTIONS UBSAN_OPTIONS TSAN_OPTIONS
    stage build-clang build_clang_sim && stage same-trace timeout 900 tests/sim/same_trace.sh build build build-asan build-clang
    stage build-fuzzers build_fuzzers && stage fuzz fuzz_all
    return 0
}

# CI runs a newcomer's tests before it builds the earlier releases, so that one of them which needs a release fails there too.
process_stages() {
    if [ "$mode" = --quick ]; then
        stage processes pytest tests/clients/test_smoke.py
        return 0
    fi
    stage processes pytest tests/cluster tests/clients -n 4 --dist loadfile -m 'not slow and not extended'
    [ "$mode" = --all ] || return 0
    stage releases "$python" tests/lib/releases.py "${upgraded_releases[@]}"
    stage processes-slow pytest tests/cluster tests/clients -n 2 --dist loadfile -m 'slow and not extended'
    return 0
}

side_by_side() { # each side records its own failures, and fails only if it is killed
    process_stages &
    (processor_stages) || stage processor-side false
    wait $! || stage process-side false
}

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
--extended)
    stage build-tests ninja -C build || finish
    MALLOC_PERTURB_=0 stage unit-extended unit build extended
    stage lint-new-files "$python" tools/lint/new_files.py
    stage releases "$python" tests/lib/releases.py
    stage s3-servers s3_servers
    stage extended pytest tests/cluster tests/clients -m extended
    stage planted-bugs "$python" tests/planted/run.py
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
