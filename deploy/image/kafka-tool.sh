#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Installed under the names of Kafka's scripts: maps the calls that health checks and init containers make to kraft-admin.
set -euo pipefail
tool=$(basename "$0" .sh) verb='' options=()

while [ $# -gt 0 ]; do
    case $1 in
    --list | --create | --describe | --delete | --alter) verb=${1#--} ;;
    cluster-id | describe) verb=$1 ;;
    --status | --replication) ;;
    --broker-list | --bootstrap-controller) options+=(--bootstrap-server) ;;
    --timeout-ms) options+=(--idle-timeout) ;;
    --topic | --group) options+=("$1" "${2:-}") && shift ;;
    *) options+=("$1") ;;
    esac
    shift || break
done

field() { sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/${2:-}\1/p"; } # field KEY [LABEL]: its string values in JSON

case $tool:$verb in
kafka-topics:list) kraft-admin topics list --output json "${options[@]}" | field topic ;;
kafka-topics:?*) exec kraft-admin topics "$verb" "${options[@]}" ;;
kafka-broker-api-versions:) exec kraft-admin apis "${options[@]}" ;;
kafka-cluster:cluster-id) kraft-admin cluster --output json "${options[@]}" | field cluster_id 'Cluster ID: ' ;;
kafka-metadata-quorum:describe) exec kraft-admin quorum describe "${options[@]}" ;;
kafka-console-producer:) exec kraft-admin produce "${options[@]}" ;;
kafka-console-consumer:) exec kraft-admin consume "${options[@]}" ;;
*)
    echo "$tool: this image supports only the common calls of Kafka's scripts. Use kraft-admin (see kraft-admin --help)." >&2
    exit 2
    ;;
esac
