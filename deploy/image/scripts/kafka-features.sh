# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-features: describe, upgrade, downgrade and disable.
parse 'dry-run unsafe' 'feature metadata release-version' '' -- "$@"
verb=${extra[0]:-} extra=("${extra[@]:1}") arguments=()
[[ $verb == @(describe|upgrade|downgrade|disable) ]] || unsupported "'$verb'" "describe, upgrade, downgrade or disable"
connect
if [ "$verb" = describe ]; then
    show 'def cell($width): tostring | . + " " * ([$width - length, 0] | max + 2); sort_by(.feature)[]
        | "Feature: \(.feature | cell(40))SupportedMinVersion: \(.min_supported_name // .min_supported | cell(15))"
        + "SupportedMaxVersion: \(.max_supported_name // .max_supported | cell(15))"
        + "FinalizedVersionLevel: \(.level_name // .level | cell(15))Epoch: \(.epoch)"' features describe
    exit
fi
each feature
[ "$verb" != disable ] || values=("${values[@]/%/=0}")
arguments=("${values[@]/#/--feature=}" ${option[metadata]:+"--feature=metadata.version=${option[metadata]}"})
[ "$verb" = upgrade ] || arguments+=(--downgrade)
pass release-version dry-run unsafe
! has output || become_admin features set "${arguments[@]}" --output "${option[output]}"
result=$(admin features set "${arguments[@]}" "${extra[@]}" --output json)
# Like Kafka's script it names the level that was asked for. A higher one, which stays, is named on standard error.
jq -r '.levels | to_entries | sort_by(.key)[] | "\(.key) \(.value)"' <<<"$result" | while read -r name level; do
    for asked in "${values[@]}"; do
        [[ $asked != "$name="+([0-9]) || ${asked#*=} == "$level" ]] || { say "$name stays at level $level, which includes ${asked#*=}" && level=${asked#*=}; }
    done
    printf '%s %s %sd%s.\n' "$name" "$(has dry-run && echo 'can be' || echo was)" "$verb" "$([ "$verb" = disable ] || echo " to $level")"
done
