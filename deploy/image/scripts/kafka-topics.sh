# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-topics: --list, --describe, --create, --alter and --delete.
parse 'list describe create alter delete if-exists if-not-exists exclude-internal under-replicated-partitions unavailable-partitions
    under-min-isr-partitions at-min-isr-partitions topics-with-overrides disable-rack-aware force' \
    'topic partitions replication-factor replica-assignment config delete-config' '' -- "$@"
BROKERS_WAIT_S=15 # Java's tool starts slowly enough for the other brokers to register; this one has to wait for them
arguments=()

# Sets `names` to the topics that --topic selects. It is a pattern, in which a comma separates alternatives.
select_topics() {
    local all list=(topics list)
    has exclude-internal || list+=(--internal)
    all=$(admin "${list[@]}" --output json)
    all=$(jq -r --arg wanted "${option[topic]:-.*}" --arg verb "$1" '[.[].topic] | sort
        | if $verb != "list" and any(. == $wanted) then $wanted
          else .[] | select(test("^(?:" + ($wanted | gsub("[ \"]"; "") | gsub(","; "|")) + ")$")) end' <<<"$all") ||
        fail "--topic ${option[topic]} is not a valid pattern"
    read -rd '' -a names <<<"$all" || true
    [ "$1" = list ] || [ ${#names[@]} -gt 0 ] || ! has topic || has if-exists || fail "Topic '${option[topic]}' does not exist as expected"
}

create() {
    local output status end=''
    need topic
    pass topic partitions replication-factor replica-assignment config if-not-exists
    while status=0 && output=$(show '.[] | "Created topic \(.topic)."' topics create "${arguments[@]}" 2>&1) || status=$?; do
        end=${end:-$((SECONDS + (WAIT_MS / 1000 < BROKERS_WAIT_S ? WAIT_MS / 1000 : BROKERS_WAIT_S)))}
        [[ $status != 0 && $output == *INVALID_REPLICATION_FACTOR* ]] && ((SECONDS < end)) || break
        sleep 0.25
    done
    [ "$status" = 0 ] || { printf '%s\n' "$output" >&2; exit "$status"; }
    [ -z "$output" ] || printf '%s\n' "$output"
}

describe() {
    local name minimum filters=() all
    select_topics describe
    [ ${#names[@]} -gt 0 ] || return 0
    [ ${#names[@]} != 1 ] || arguments=(--topic="${names[0]}")
    ! has output || become_admin topics describe "${arguments[@]}" --output "${option[output]}"
    ! has under-replicated-partitions || filters+=('(.isr | length) < (.replicas | length)')
    ! has unavailable-partitions || filters+=('.leader < 0')
    ! has under-min-isr-partitions || filters+=('.leader < 0 or (.isr | length) < $minimum[$topic]')
    ! has at-min-isr-partitions || filters+=('(.isr | length) == $minimum[$topic]')
    minimum='{}'
    if [[ ${filters[*]} == *minimum* ]]; then
        minimum=$(for name in "${names[@]}"; do
            query ".[0] | {\"$name\": (.value | tonumber)}" configs describe --topic="$name" --all --key min.insync.replicas || exit
        done | jq -s add)
    fi
    all=$(admin topics describe "${arguments[@]}" "${extra[@]}" --output json)
    local header=true rows=true wanted=true
    [ ${#filters[@]} = 0 ] || header=false wanted=$(printf '(%s) or ' "${filters[@]}")false
    ! has topics-with-overrides || header='(.configs | length > 0)' rows=false
    jq -r --argjson minimum "$minimum" --rawfile names <(printf '%s\n' "${names[@]}") '
        ($names | split("\n") | map({(.): true}) | add) as $selected | sort_by(.topic)[] | select($selected[.topic]) | .topic as $topic
        | (select('"$header"') | "Topic: \(.topic)\tTopicId: \(.topic_id)\tPartitionCount: \(.partition_count)"
            + "\tReplicationFactor: \(.partitions[0].replicas | length)\tConfigs: \(.configs | to_entries | map("\(.key)=\(.value)") | join(","))"),
          (.partitions[] | .replicas as $replicas | select('"$rows and ($wanted)"') | "\tTopic: \($topic)\tPartition: \(.partition)"
            + "\tLeader: \(if .leader < 0 then "none" else .leader end)\tReplicas: \(.replicas | join(","))\tIsr: \(.isr | join(","))"
            + (if (.isr | length) < ($replicas | length) then "N/A" else "" end | "\tElr: \(.)\tLastKnownElr: \(.)"))' <<<"$all"
}

change() { # change alter|delete
    local name values pattern selected=()
    need topic
    each topic
    for pattern in "${values[@]}"; do
        option[topic]=$pattern
        select_topics "$1"
        selected+=("${names[@]}")
    done
    pass partitions replication-factor replica-assignment config delete-config
    for name in $(printf '%s\n' "${selected[@]}" | sort -u); do show empty topics "$1" --topic="$name" "${arguments[@]}" </dev/null; done
}

has list || has describe || has create || has alter || has delete || { say "give one of --list, --describe, --create, --alter and --delete"; exit 2; }
[ ${#extra[@]} = 0 ] || ! has list || [ "${extra[*]}" = --internal ] || unsupported "${extra[0]}" 'kraft-admin topics list'
connect
if has create; then
    create
elif has list; then
    select_topics list
    [ ${#names[@]} = 0 ] || printf '%s\n' "${names[@]}"
elif has describe; then
    describe
elif has alter; then
    change alter
else
    change delete
fi
