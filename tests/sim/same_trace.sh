#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that two commits, or two builds, behave alike in the simulator.
#
#   tests/sim/same_trace.sh [--brief] COMMIT-OR-BUILD-DIR COMMIT-OR-BUILD-DIR...
#
# A trace covers every byte that a node sends or writes, and every line that it logs. The script compares the traces of
# all stored plans of the working tree, and of the first seeds of every mode. --brief compares 12 seeds of the default mode.
#
#   tests/sim/same_trace.sh HEAD~1 HEAD                  shows that the last commit has changed no behaviour
#   tests/sim/same_trace.sh HEAD build                   shows the same for uncommitted work, once it is built
#   tests/sim/same_trace.sh --brief build build-clang    shows that no trace depends on the compiler
#
# A commit is built in build/same-trace, and its traces are kept there for the next comparison.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/sim/modes.sh
. "$top/tests/sim/modes.sh"
sim=tests/sim/runner/sim_run
kept=$top/build/same-trace

extent=whole
[ "${1:-}" != --brief ] || { extent=brief; shift; }
[ $# -ge 2 ] || { sed -n '3,/^set /s/^# \{0,1\}//p' "$0" >&2; exit 2; }
for name; do
    [ -x "$name/$sim" ] || git -C "$top" rev-parse --quiet --verify "$name^{commit}" >/dev/null ||
        { echo "same_trace.sh: '$name' is neither a commit nor a build directory that has $sim" >&2; exit 2; }
done

# run_all PROGRAM LABEL RUNS OPTION...: prints a line for each run. A plan may fail in a commit from before its bug
# was mended. Such a run prints no trace, so its step, time and checker stand for it.
run_all() {
    local lines
    lines=$(cd "$top" && { "$1" --hashes --go-on --repeat 0 "${@:4}" || true; } | sed -En "/ trace [0-9a-f]+\$|^FAILED seed /s/^/$2: /p" | sort)
    [ "$(grep -c . <<<"$lines")" -eq "$3" ] || { echo "same_trace.sh: not every run of '$2' gave a trace with $1" >&2; exit 1; }
    echo "$lines"
}

traces_of_program() {
    local row words seeds plans=("$top"/tests/sim/corpus/*.plan)
    [ $extent = whole ] || { run_all "$1" sim 12 --seeds 12; return; }
    run_all "$1" plans ${#plans[@]} --corpus tests/sim/corpus
    for row in "${sim_modes[@]}"; do
        read -ra words <<<"$row"
        seeds=$((words[1] / 5 + 2)) # about a fifth of the seeds of CI
        run_all "$1" "${words[0]}" $seeds "${words[@]:3}" --seeds $seeds
    done
}

# Every commit is built in the same folder, so that the compiler's cache serves the files that it has not changed.
build_commit() {
    rm -rf "$kept/source"
    mkdir -p "$kept/source"
    git -C "$top" archive "$1" | tar -x -C "$kept/source"
    (cd "$kept/source" && meson setup build -Ddebug=false && ninja -C build "$sim") >"$kept/build.log" 2>&1 ||
        { echo "same_trace.sh: commit $1 does not build; see $kept/build.log" >&2; exit 1; }
}

traces_of_commit() {
    local inputs file
    inputs=$(cat "$top"/tests/sim/{same_trace.sh,modes.sh,corpus/*.plan} | cksum)
    file=$kept/$1-$extent-${inputs%% *}
    if [ ! -f "$file" ]; then
        build_commit "$1"
        traces_of_program "$kept/source/build/$sim" >"$file.new"
        mv "$file.new" "$file"
    fi
    cat "$file"
}

traces() {
    if [ -x "$1/$sim" ]; then
        traces_of_program "$(realpath "$1/$sim")"
    else
        traces_of_commit "$(git -C "$top" rev-parse "$1^{commit}")"
    fi
}

shopt -s inherit_errexit
first=$(traces "$1")
for name in "${@:2}"; do
    other=$(traces "$name")
    diff <(echo "$first") <(echo "$other") || { echo "The traces of $1 and $name differ. Run one of these with --trace in both."; exit 1; }
done
echo "$(grep -c . <<<"$first") runs give the same traces in $*"
