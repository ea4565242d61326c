# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# Confluent's cub: kafka-ready BROKERS SECONDS waits until that many brokers are live.
case ${1:-} in
kafka-ready) shift ;;
zk-ready) say "Kraft needs no ZooKeeper; not waiting for it" && exit 0 ;;
*) unsupported "'${1:-}'" "'$tool kafka-ready -b HOST:PORT BROKERS SECONDS', or nc -z for other services" ;;
esac
words=()
while [ $# -gt 0 ]; do
    case $1 in
    -b | --bootstrap?(_broker_list|-servers)) given+=("bootstrap-server=${2:-}") && shift ;;
    -z | --zookeeper[_-]connect) option[zookeeper]=${2:-} && shift ;;
    -c | --config) given+=("command-config=${2:-}") && shift ;;
    -s | --security?([_-]protocol)) given+=("command-property=security.protocol=${2:-}") && shift ;;
    *) words+=("$1") ;;
    esac
    shift || break
done
[[ ${words[*]} =~ ^([0-9]{1,9})\ ([0-9]{1,6})$ ]] || { say "usage: $tool kafka-ready -b HOST:PORT [-c FILE] BROKERS SECONDS"; exit 2; }
wanted=$((10#${BASH_REMATCH[1]})) seconds=$((10#${BASH_REMATCH[2]})) WAIT_MS=$((seconds * 1000))
connect
connection=("${connection[@]/#--retry-connect=*/--retry-connect=1}" --timeout=5)
until report=$(query '"live: \([.nodes[] | select(.fenced | not)] | length)"' cluster 2>&1) && [[ $report =~ live:\ ([0-9]+) ]] &&
    ((BASH_REMATCH[1] >= wanted)); do
    ((SECONDS <= seconds)) || fail "expected $wanted brokers within $seconds s; $report"
    sleep 0.2
done
