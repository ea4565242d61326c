# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-storage: kraft-format has the same options. Kafka's sample files stand for the image's own settings.
. "$here/scripts/samples.sh"
arguments=("$@") file='' id='' standalone='' options=()
while [ $# -gt 0 ]; do
    case $1 in
    -c | --config) file=${2:-} ;;
    --config=*) file=${1#*=} ;;
    -t | --cluster-id) id=${2:-} ;;
    --cluster-id=*) id=${1#*=} ;;
    -S | --add-scram) options+=("--add-scram=${2:-}") ;;
    -I | --initial-controllers) options+=("--initial-controllers=${2:-}") ;;
    -r | --release-version) options+=("--release-version=${2:-}") ;;
    -f | --feature) options+=("--feature=${2:-}") ;;
    -s | --standalone) standalone=--standalone ;;
    -N) options+=(--no-initial-controllers) ;;
    --@(add-scram|initial-controllers|release-version|feature)=* | --no-initial-controllers | --dry-run) options+=("$1") ;;
    esac
    shift
done
if [ "${arguments[0]:-}" = format ] && [ -n "$id" ] && is_sample "$file"; then
    # Confluent's image writes this file from the variables, and formats at each start, often with a new random id.
    [[ $file != */kafka/kafka.properties ]] || exec "$here/run.sh" --format-only --cluster-id="$id" $standalone "${options[@]/#/--format-option=}"
    CLUSTER_ID=$id exec "$here/run.sh" --sample --format-only "${options[@]/#/--format-option=}"
fi
for i in "${!arguments[@]}"; do [[ -z $file || ${arguments[i]} != "$file" ]] || arguments[i]=$(in_kafka_home "$file"); done
exec kraft-format "${arguments[@]}"
