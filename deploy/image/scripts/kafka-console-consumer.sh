# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-console-consumer: prints records, and waits for a topic that does not exist yet.
parse 'from-beginning skip-message-on-error new-consumer' 'topic include whitelist group partition offset max-messages timeout-ms isolation-level
    property formatter-property consumer-property consumer.config formatter key-deserializer value-deserializer' '' -- "$@"
! has include && ! has whitelist || unsupported 'A pattern of topics' '--topic'
[[ ${option[formatter]:-DefaultMessageFormatter} == *DefaultMessageFormatter ]] || unsupported --formatter 'kraft-admin consume --format, or kraft-dump log'
need topic
declare -A print=([value]=true)
arguments=() separator=$'\t' template=''

each property formatter-property key-deserializer value-deserializer
for property in "${values[@]}"; do
    case $property in
    print.@(timestamp|partition|offset|headers|key|value)=*) name=${property%%=*} && print[${name#print.}]=${property#*=} ;;
    key.separator=*) separator=${property#*=} ;;
    *@(String|ByteArray)Deserializer) ;;
    *Deserializer) unsupported "${property#*=}" 'kraft-admin consume --format json' ;;
    *) say "ignoring ${property%%=*}" ;;
    esac
done
separator=${separator//\\/\\\\} separator=${separator//%/%%}
for field in timestamp=CreateTime:%T partition=Partition:%p offset=Offset:%o headers=%h key=%k value=%v; do
    [[ ${print[${field%%=*}]:-} != [tT]rue ]] || template+=${template:+$separator}${field#*=}
done
[ "$template" = %v ] || arguments+=("--format=$template")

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
wait_for_topic
become_admin consume "${arguments[@]}" ${group:+"--group=$group"} ${isolation:+"--isolation-level=$isolation"}
