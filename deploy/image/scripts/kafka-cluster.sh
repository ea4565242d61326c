# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-cluster: cluster-id.
parse '' 'config' '' -- "$@"
[ "${extra[0]:-}" = cluster-id ] || unsupported "'${extra[*]}'" 'kraft-admin cluster, or kraft-admin brokers unregister'
extra=("${extra[@]:1}") given=("${given[@]/#config=/command-config=}")
connect
if has bootstrap-controller; then extra+=(--controllers); fi
show '"Cluster ID: \(.cluster_id)"' cluster
