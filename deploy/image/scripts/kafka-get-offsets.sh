# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-get-offsets: the start or end offsets of one topic, or of all.
parse 'exclude-internal-topics' 'topic partitions time' '' -- "$@"
case ${option[time]:-latest} in
-1 | latest) field=end_offset ;;
-2 | earliest) field=start_offset ;;
*) unsupported "--time ${option[time]}" 'kraft-admin consume, which takes a time range' ;;
esac
connect
list=(topics list)
has exclude-internal-topics || list+=(--internal)
topics=${option[topic]:-$(query '[.[].topic] | sort[]' "${list[@]}")}
for topic in $topics; do
    WANTED=${option[partitions]:-} show '.[] | select(env.WANTED == "" or (.partition | tostring | IN(env.WANTED | split(",")[])))
        | "\(.topic):\(.partition):\(.'$field')"' topics offsets --topic="$topic"
done
