# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-console-producer: sends lines, and lets the broker create the topic.
parse 'sync' 'topic property reader-property producer-property producer.config request-required-acks batch-size
    message-send-max-retries retry-backoff-ms request-timeout-ms metadata-expiry-ms max-block-ms max-memory-bytes max-partition-memory-bytes' \
    'compression-codec' -- "$@"
ignore timeout # Kafka's is the time to fill a batch
need topic
arguments=(--auto-create --quiet) separator=$'\t' keys=false

each property reader-property
for property in "${values[@]}"; do
    case $property in
    parse.key=*) keys=${property#*=} ;;
    key.separator=*) separator=${property#*=} ;;
    parse.headers=true | null.marker=* | ignore.error=true) unsupported "${property%%=*}" 'kraft-admin produce --format json' ;;
    esac
done
[ "${keys,,}" != true ] || arguments+=("--key-separator=$separator")

connect
codec=$(client_property compression.type) acks=$(client_property acks)
! has compression-codec || codec=${option[compression-codec]:-gzip}
acks=${option[request-required-acks]:-$acks}
pass topic
become_admin produce "${arguments[@]}" ${codec:+"--compression=$codec"} ${acks:+"--acks=$acks"}
