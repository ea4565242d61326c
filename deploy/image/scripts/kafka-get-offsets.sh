# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-get-offsets: the offsets of the topics and partitions that match, at their start, their end or a time.
parse 'exclude-internal-topics' 'topic partitions topic-partitions time' '' -- "$@"
arguments=() field=offset
case ${option[time]:-latest} in
-1 | latest) field=end_offset ;;
-2 | earliest) field=start_offset ;;
-3 | max-timestamp) arguments=(--at=max-timestamp) ;;
+([0-9])) arguments=("--at=@${option[time]}") ;;
*) unsupported "--time ${option[time]}" 'kraft-admin tier status' ;;
esac
! has topic-partitions || { ! has topic && ! has partitions; } || { say "--topic-partitions takes the place of --topic and --partitions"; exit 2; }

# Each selection is TOPIC-PATTERN:PARTITION or TOPIC-PATTERN:FROM-TO, without TO itself. Every part may be missing.
IFS=, read -ra selections <<<"${option[topic-partitions]:-${option[partitions]:--}}"
has topic-partitions || selections=("${selections[@]/#/"${option[topic]:-}:"}")
export SELECTIONS
SELECTIONS=$(printf '%s\n' "${selections[@]}")
SELECT='def selections($topic): env.SELECTIONS | split("\n")[] | capture("^(?<name>.*?)(:(?<from>[0-9]*)(?<dash>-?)(?<to>[0-9]*))?$")
        | select(.name as $name | $name == "" or ($topic | test("^(?:\($name))$")));
    def selected: .partition as $p | any(selections(.topic); ((.from // "") as $from | ($from == "" or $p >= ($from | tonumber))
        and (if .dash == "-" then .to == "" or $p < (.to | tonumber) else $from == "" or $p == ($from | tonumber) end)));'

connect
list=(topics list)
has exclude-internal-topics || list+=(--internal)
topics=$(query "$SELECT"'[.[].topic | select(any(selections(.); true))] | sort[]' "${list[@]}")
[ -n "$topics" ] || fail "Could not match any topic-partitions with the specified filters"
for topic in $topics; do
    show "$SELECT"'.[] | select(selected and .'$field' >= 0) | "\(.topic):\(.partition):\(.'$field')"' topics offsets --topic="$topic" "${arguments[@]}"
done
