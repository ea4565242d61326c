# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-server-start FILE [--override KEY=VALUE]...: starts the node as the image does.
. "$here/scripts/samples.sh"
[ "${1:-}" != -daemon ] || unsupported -daemon "'$tool FILE &'"
[[ ${1:--} != -* ]] || { say "usage: $tool server.properties [--override KEY=VALUE]..."; exit 2; }
if is_sample "$1"; then arguments=(--sample); else arguments=("--config=$(in_kafka_home "$1")"); fi
parse '' 'override' '' -- "${@:2}"
[ ${#extra[@]} = 0 ] || { say "cannot understand ${extra[0]}"; exit 2; }
pass override
exec "$here/run.sh" "${arguments[@]}"
