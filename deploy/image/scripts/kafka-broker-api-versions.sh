# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-broker-api-versions: every live broker, each with the versions of the one that was asked.
parse '' '' '' -- "$@"
connect
! has output || become_admin apis --output "${option[output]}"
versions=$(show 'map("\t\(.api)(\(.key)): \(.min_version) to \(.max_version) [usable: \(.max_version)]") | join(",\n")' apis)
VERSIONS=$versions query '.nodes[] | select(.fenced | not) | "\(.host):\(.port) (id: \(.node) rack: \(.rack) isFenced: false) -> (\n\(env.VERSIONS)\n)"' cluster
