#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# From a fresh Linux to a running Kraft with lines going through it. Where packages are lacking, it builds in Docker.
#
#   deploy/quickstart.sh                install, build, format, start one node, send a text through it, leave it running
#   deploy/quickstart.sh --cluster      the same with three nodes and three replicas of each partition
#   deploy/quickstart.sh --stop         stop the nodes (their data stays)
#
#   --data DIR    where the nodes keep their data and logs     (data/ in this tree)
#   --port N      first client port; each node takes two ports (9092)
#   --topic T     topic that the lines go through              (quickstart)
#   --file F      text whose lines are sent                    (LICENSE of this tree)
#
# Safe to run again: what is installed, built, formatted or running already is used as it is.
# So is a server.properties that you have edited.
set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
data=$top/data port=9092 topic=quickstart file=$top/LICENSE stop= nodes=1 asked_port= edited=

say() { printf '%s\n' "$*"; }
die() {
    printf 'quickstart: %s\n' "$*" >&2
    exit 1
}
usage() {
    sed -n '3,15s/^# \{0,1\}//p' "$0"
    exit "$1"
}

while [ $# -gt 0 ]; do
    case $1 in
    --stop) stop=yes ;;
    --cluster) nodes=3 ;;
    -h | --help) usage 0 ;;
    --data | --port | --topic | --file)
        [ $# -ge 2 ] || die "$1 needs a value; see --help"
        case $1 in
        --data) mkdir -p "$2" && data=$(cd "$2" && pwd) || die "cannot make the directory $2" ;;
        --port) port=$2 asked_port=$2 ;;
        --topic) topic=$2 ;;
        --file) file=$(realpath -- "$2") ;;
        esac
        shift
        ;;
    *) die "unknown option '$1'; see --help" ;;
    esac
    shift
done
case $port in '' | *[!0-9]*) die "--port $port is not a number" ;; esac
[ "$port" -ge 1 ] && [ "$port" -le $((65536 - 2 * nodes)) ] || die "--port must be from 1 to $((65536 - 2 * nodes))"
[ -r "$file" ] || die "cannot read $file; give a text with --file"

node_dir() { if [ "$nodes" -eq 1 ]; then echo "$data"; else echo "$data/node-$1"; fi; }
config_of() { echo "$(node_dir "$1")/server.properties"; }
written_of() { echo "$(node_dir "$1")/.server.properties.written"; } # a copy, which shows whether the file was edited
is_kept() { [ -n "$edited" ] && [ -f "$(config_of "$1")" ]; } # the files name each other's ports, so all stay if one does
setting() { # setting ID KEY: its value in that node's file
    [ ! -f "$(config_of "$1")" ] || sed -n "s/^[[:space:]]*$2[[:space:]]*=[[:space:]]*//p" "$(config_of "$1")" | tr -d '\r' | tail -1
}
listener_port() { setting "$1" listeners | tr , '\n' | sed -n "s|^ *$2://.*:\([0-9]*\) *$|\1|p"; } # listener_port ID NAME
client_port() { if is_kept "$1"; then listener_port "$1" PLAINTEXT; else echo $((port + 2 * ($1 - 1))); fi; }
controller_port() { if is_kept "$1"; then listener_port "$1" CONTROLLER; else echo $(($(client_port "$1") + 1)); fi; }
cluster_of() { # cluster_of ID: the cluster id of that node, if it is formatted
    local dirs
    dirs=$(setting "$1" log.dirs)
    sed -n 's/^cluster\.id=//p' "$(node_dir "$1")/logs/meta.properties" ${dirs:+"${dirs%%,*}/meta.properties"} 2>/dev/null | tail -1
}
alive() { # does the process run? One that nobody has collected yet does not
    grep -qs '^State:[[:space:]]*[A-WYa-wy]' "/proc/$1/status"
}
running() { # running DIR: the pid of that node, if it runs
    [ -r "$1/kraft.pid" ] || return 1
    local pid
    pid=$(cat "$1/kraft.pid")
    [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = kraft-server ] && alive "$pid" && printf '%s' "$pid"
}

in_use() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

http_port=9403
next_http_port() { # the next free one that is no client or controller port of these nodes
    http_port=$((http_port + 1))
    if ((http_port >= port && http_port < port + 2 * nodes)) || in_use "$http_port"; then next_http_port; fi
}

write_config() { # write_config ID
    local own n voters=
    own=$(client_port "$1")
    for n in $(seq "$nodes"); do voters+=${voters:+,}$n@127.0.0.1:$(controller_port "$n"); done
    cat <<EOF
# A combined node, for trying Kraft. docs/reference/configuration.md has every key.
process.roles=broker,controller
node.id=$1
listeners=PLAINTEXT://127.0.0.1:$own,CONTROLLER://127.0.0.1:$((own + 1))
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=$(node_dir "$1")/logs
http.listener=127.0.0.1:$http_port
kraft.http.records=true
kraft.http.actions=true
EOF
    if [ "$nodes" -eq 1 ]; then
        echo "controller.quorum.bootstrap.servers=${voters#1@}"
    else
        echo "controller.quorum.voters=$voters"
    fi
}

start_node() { # start_node ID
    local dir options=(--standalone)
    dir=$(node_dir "$1")
    [ "$nodes" -eq 1 ] || options=()
    (umask o= && mkdir -p "$dir")
    next_http_port
    if ! is_kept "$1"; then
        write_config "$1" >"$(written_of "$1")"
        cp "$(written_of "$1")" "$dir/server.properties"
    fi
    if [ -z "$(cluster_of "$1")" ]; then
        "$bin/kraft-format" format "${options[@]}" --cluster-id "$cluster_id" --config "$dir/server.properties" >/dev/null
    fi
    setsid "$bin/kraft-server" "$dir/server.properties" >>"$dir/kraft.log" 2>&1 </dev/null &
    printf '%s\n' "$!" >"$dir/kraft.pid"
}

wait_ready() { # wait_ready ID
    local dir pid why end=$((SECONDS + 30))
    dir=$(node_dir "$1") pid=$(cat "$dir/kraft.pid")
    until why=$("$bin/kraft-server" --health "$dir/server.properties" 2>&1); do
        alive "$pid" || { tail -5 "$dir/kraft.log" >&2; die "node $1 did not start (see above)"; }
        [ "$SECONDS" -lt "$end" ] || die "$why; its log is $dir/kraft.log"
        sleep 0.1
    done
    say "   node $1 is ready on port $(client_port "$1") (pid $pid)"
}

show_tenths() { # of ninja's lines, which begin with its percentage
    local line shown=0
    while read -r line; do
        if [[ $line =~ ^([0-9]+)0% ]] && ((BASH_REMATCH[1] > shown)); then
            shown=${BASH_REMATCH[1]}
            say "   ${shown}0 % after $SECONDS s"
        fi
    done
}

compile() {
    NINJA_STATUS='%p ' ninja -C build tools/kraft-{server,format,admin} 2>&1 | tee build/ninja.log | show_tenths
    return "${PIPESTATUS[0]}"
}

build_here() {
    say "2. Build (the first time, about three minutes on two cores)"
    mkdir -p build
    if [ ! -f build/build.ninja ]; then
        CFLAGS="-g1 ${CFLAGS:-}" meson setup build >build/setup.log 2>&1 || { tail -20 build/setup.log >&2; die "meson failed (see above)"; }
    fi
    bin=$top/build/tools
    compile && return
    if grep -q -- -Werror= build/ninja.log; then
        say "   this compiler warns where Debian's does not; building with -Dwerror=false"
        meson configure build -Dwerror=false >>build/setup.log && compile && return
    fi
    grep -E 'error|FAILED' -A4 build/ninja.log | head -40 >&2
    die "the build failed (see above; all of it is in build/ninja.log)"
}

build_in_docker() {
    local tarball
    say "2. Build in Docker instead (a few minutes the first time)"
    mkdir -p build-tarball
    tarball=$(deploy/tarball.sh --docker 2>build-tarball/docker.log) ||
        { tail -20 build-tarball/docker.log >&2; die "the build failed (see above; all of it is in build-tarball/docker.log)"; }
    rm -rf "${tarball%.tar.gz}" # running nodes keep their files
    tar -xzf "$tarball" -C "${tarball%/*}"
    bin=${tarball%.tar.gz}/bin
}

if [ -n "$stop" ]; then
    pids=()
    for dir in "$data" "$data"/node-{1,2,3}; do
        if pid=$(running "$dir"); then pids+=("$pid"); fi
    done
    [ ${#pids[@]} -gt 0 ] || die "no node of $data is running"
    kill "${pids[@]}"
    for pid in "${pids[@]}"; do
        while alive "$pid"; do
            [ "$SECONDS" -lt 30 ] || die "the node with pid $pid did not stop within 30 s; see its kraft.log in $data"
            sleep 0.1
        done
    done
    rm -f "$data"/kraft.pid "$data"/node-{1,2,3}/kraft.pid
    say "Stopped. The data stays in $data; the command that started the nodes starts them again."
    exit 0
fi

cd "$top" # only now: paths on the command line are relative to the caller's directory
say "1. Packages"
if deploy/setup.sh build; then
    build_here
elif docker info >/dev/null 2>&1; then
    build_in_docker
else
    die "install what is listed above, or start Docker and run this again to build there"
fi

say "3. Nodes"
cluster_id=$("$bin/kraft-format" random-uuid) stopped=()
for n in $(seq "$nodes"); do # what exists already decides the cluster id and the ports
    dir=$(node_dir "$n")
    config=$(config_of "$n") known=$(cluster_of "$n")
    cluster_id=${known:-$cluster_id}
    [ ! -f "$config" ] || cmp -s "$config" "$(written_of "$n")" || edited=$config
    if [ "$edited" = "$config" ] || running "$dir" >/dev/null; then
        own=$(listener_port "$n" PLAINTEXT)
        [ -n "$own" ] || die "$config has no listener PLAINTEXT; add one, or start the node yourself with $bin/kraft-server"
        port=$((own - 2 * (n - 1)))
    fi
    running "$dir" >/dev/null || stopped+=("$n")
done
if [ -n "$edited" ]; then
    [ "${asked_port:-$(client_port 1)}" = "$(client_port 1)" ] ||
        die "--port $asked_port contradicts $edited, which is kept; change the ports there, or delete that file"
    say "   keeping $edited as it is"
fi
for n in "${stopped[@]}"; do
    for p in $(client_port "$n") $(controller_port "$n"); do
        if in_use "$p"; then
            die "port $p is in use; choose another one $([ -n "$edited" ] && echo "in $(config_of "$n")" || echo 'with --port'), or end an earlier quickstart with --stop"
        fi
    done
done
for n in "${stopped[@]}"; do start_node "$n"; done
for n in $(seq "$nodes"); do wait_ready "$n"; done
at=$(for n in $(seq "$nodes"); do echo "127.0.0.1:$(client_port "$n")"; done | paste -sd,)

say "4. Topic $topic"
"$bin/kraft-admin" topics create --topic "$topic" --partitions 1 --if-not-exists --bootstrap-server "$at" >/dev/null

lines=$(grep -c '' "$file" || true) # the last one may lack its end
say "5. $lines lines of $file through it"
before=$("$bin/kraft-admin" topics offsets --topic "$topic" --bootstrap-server "$at" --output json | sed -n 's/.*"end_offset": *\([0-9]*\).*/\1/p' | head -1)
"$bin/kraft-admin" produce --binary --topic "$topic" --file "$file" --bootstrap-server "$at"
"$bin/kraft-admin" consume --topic "$topic" --partition 0 --offset "${before:-0}" --exit-eof --bootstrap-server "$at" >"$data/received.txt"
say "   and back:"
grep -v '^ *$' "$data/received.txt" | head -5 | sed 's/^/   | /'
say "   ..."
sed '$a\' "$file" | cmp -s - "$data/received.txt" || die "what came back differs from $file; compare it with $data/received.txt"
say "   all $lines lines came back equal."
console=$(setting 1 http.listener)
cat <<EOF

Kraft runs on $at with its data and logs in $data.
${console:+Its console is at http://$console. }What next:

  export PATH=$(printf %q "$bin"):\$PATH KRAFT_BOOTSTRAP_SERVER=$at
  kraft-admin brokers list
  kraft-admin consume --topic $topic --from-beginning --exit-eof
  echo hello | kcat -b ${at%%,*} -t $topic -P    # any Kafka client works (apt-get install kcat)
  $(printf %q "$0") --stop$([ "$data" = "$top/data" ] || printf ' --data %q' "$data")
EOF
