# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# KAFKA_CREATE_TOPICS of wurstmeister's image: NAME:PARTITIONS:REPLICAS[:CLEANUP-POLICY], separated by commas.
# Also KRAFT_APPLY, which names a file or folder for kraft-admin apply.
apply_file='' topics=() most_replicas=0

read_topics() {
    local entries topic
    IFS=${KAFKA_CREATE_TOPICS_SEPARATOR:-,} read -rd '' -a entries <<<"${KAFKA_CREATE_TOPICS:-}" || true
    for topic in "${entries[@]}"; do
        read -rd '' topic <<<"${topic//\"/}" || true # trims it
        [ -n "$topic" ] || continue
        [[ $topic =~ ^[A-Za-z0-9._-]+(:[0-9]{1,9}(:([0-9]{1,4})(:.*)?)?)?$ ]] ||
            die "KAFKA_CREATE_TOPICS: '$topic' is not of the form NAME:PARTITIONS:REPLICAS, such as orders:3:1 or prices:1:1:compact"
        ((10#${BASH_REMATCH[3]:-0} <= most_replicas)) || most_replicas=$((10#${BASH_REMATCH[3]}))
        topics+=("$topic")
    done
    unset KAFKA_CREATE_TOPICS KAFKA_CREATE_TOPICS_SEPARATOR
}

read_apply_file() {
    apply_file=${KRAFT_APPLY:-}
    [[ -z $apply_file || -r $apply_file ]] || die "KRAFT_APPLY: cannot read the file $apply_file"
    unset KRAFT_APPLY
}

# Other brokers may still be starting, or applying the same file.
apply() {
    local output status said=''
    while kill -0 $$ 2>/dev/null; do
        status=0
        output=$(kraft-admin apply "$apply_file" --bootstrap-server "$(own_address)" --command-config "$config.client" 2>&1 </dev/null) || status=$?
        [[ $status != [02] ]] && ((SECONDS < ${START_TIMEOUT:-600})) || break
        if [ "$output" != "$said" ] && ((SECONDS > 15)); then warn "KRAFT_APPLY: trying again: $output" && said=$output; fi
        sleep 1
    done
    warn "KRAFT_APPLY: ${output:-}"
}

create_topic() { # create_topic ENTRY
    local name partitions replicas rest more output status
    IFS=: read -r name partitions replicas rest <<<"$1"
    read -ra more <<<"${rest:+--config=cleanup.policy=$rest}" # further options may follow the policy
    while kill -0 $$ 2>/dev/null; do
        status=0
        output=$(kraft-admin topics create --bootstrap-server "$(own_address)" --command-config "$config.client" --if-not-exists --topic="$name" \
            ${partitions:+--partitions="$partitions"} ${replicas:+--replication-factor="$replicas"} "${more[@]}" 2>&1) || status=$?
        [[ $status == 3 || $output == *INVALID_REPLICATION_FACTOR* ]] && ((SECONDS < ${START_TIMEOUT:-600})) || break
        sleep 0.5 # the other brokers are still starting
    done
    [ -z "${output:-}" ] || warn "KAFKA_CREATE_TOPICS: $output"
}

create_topics_when_ready() {
    local topic
    [[ ${#topics[@]} -gt 0 || -n $apply_file ]] || return 0
    is_broker || { warn "ignoring KAFKA_CREATE_TOPICS and KRAFT_APPLY: this node is only a controller" && return; }
    (
        until kraft-server --health "$config" 2>/dev/null; do kill -0 $$ 2>/dev/null && sleep 0.1 || exit 0; done
        for topic in "${topics[@]}"; do create_topic "$topic"; done
        [ -z "$apply_file" ] || apply
    ) &
}
