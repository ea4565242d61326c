# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-console-consumer: prints records, and waits for a topic that does not exist yet.
. "$here/scripts/formatter.sh"
parse 'from-beginning skip-message-on-error new-consumer' 'topic include whitelist group partition offset max-messages timeout-ms isolation-level
    property formatter-property formatter-config consumer-property consumer.config formatter key-deserializer value-deserializer' '' -- "$@"
pattern=${option[include]:-${option[whitelist]:-}} arguments=()
[ -n "$pattern" ] || need topic
add_format

# Everything in a topic that appears now is new.
wait_for_topic() {
    local output status start=$SECONDS limit=${option[timeout-ms]:-}
    while status=0 && output=$(admin topics offsets --topic="${option[topic]}" 2>&1) || status=$?; do
        [ "$status" != 3 ] || { printf '%s\n' "$output" >&2; exit 3; }
        [[ $output == *UNKNOWN_TOPIC_OR_PARTITION* ]] || return 0
        has from-beginning || has offset || arguments+=(--from-beginning) option[from-beginning]=''
        if [[ $limit =~ ^[0-9]+$ ]] && (((SECONDS - start) * 1000 > 10#$limit)); then say "topic ${option[topic]} does not exist" && exit 0; fi
        sleep 0.5
    done
}

connect
group=${option[group]:-$(client_property group.id)} isolation=${option[isolation-level]:-$(client_property isolation.level)}
[ "$(client_property auto.offset.reset)" != earliest ] || has from-beginning || has offset || arguments+=(--from-beginning) option[from-beginning]=''
pass topic from-beginning partition offset max-messages timeout-ms:idle-timeout output
if [ -n "$pattern" ]; then
    say "topics that are created from now on are not read"
    arguments+=(--regex "--topic=${pattern//,/|}")
else
    wait_for_topic
fi
become_admin consume "${arguments[@]}" ${group:+"--group=$group"} ${isolation:+"--isolation-level=$isolation"}
