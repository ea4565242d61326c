#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# What the pods run around a node. It comes from a ConfigMap, so it also works with the previous release's image.
# The Helm chart and deploy/kubernetes both use this file.
#
#   start-controller   starts a controller, which founds the quorum, joins it or replaces its lost self
#   start-broker       starts a broker
#   read-zone DIR FILE writes the label ZONE_LABEL of the host HOST_NAME to FILE; DIR has the API server's ca.crt and a token.
#   wait-to-stop       returns when this node can stop without an outage
#
# A node's rack is the zone that read-zone has found.
# A pod does not start its node while /etc/kraft-hold has a file of its name.
# BROKERS is the address of the brokers' headless Service. NODE_MECHANISM is the SCRAM mechanism of the nodes, if the chart has chosen it.
set -eu
shopt -s extglob
run=/etc/kafka/docker/run
properties=/mnt/shared/config/server.properties
given_properties=$properties
volume=/var/lib/kafka/data
zone_file=/etc/kraft-zone/zone
client=$KRAFT_HEALTH_PROPERTIES.client
[ ! -e "$zone_file" ] || { KAFKA_BROKER_RACK=$(<"$zone_file") && export KAFKA_BROKER_RACK; }

say() { printf 'kraft: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }
say_once() { [ "$1" = "${said:-}" ] || say "$1"; said=$1; }
admin() { kraft-admin --command-config "$client" --bootstrap-server "$BROKERS" "$@"; }

# The start script writes the node's whole configuration, and the client properties with which tools act as the node. It changes no volume.
configure() { KRAFT_ADOPT=false $run --config="$properties" --format-only --format-option={--dry-run,--no-initial-controllers} 2>&1; }

log_in() {
    local output
    output=$(configure) || [ -e "$client" ] || die "$output"
}

# DNS answers, but does not know the name: its pod or its Service is gone.
is_gone() { ! getent hosts "$1" >/dev/null && getent hosts kubernetes.default >/dev/null; }

is_held() { [ -e "/etc/kraft-hold/${HOSTNAME%%.*}" ]; }

has_data() { [ -n "$(find "$volume" -maxdepth 3 -name meta.properties 2>/dev/null)" ]; }

# Sets `servers` to the addresses of the controllers, and `others` to those that are not this pod.
list_controllers() {
    local ordinal=${HOSTNAME%%.*}
    IFS=, read -ra servers < <(sed -n 's/^controller\.quorum\.bootstrap\.servers=//p' "$given_properties" | tail -1)
    others=("${servers[@]}")
    [ "$KAFKA_PROCESS_ROLES" != controller ] || unset "others[${ordinal##*-}]"
}

# ---- the nodes' logins
#
# Without TLS, PLAIN sends the super user's password in clear, so nodes use SCRAM. But the controllers of the chart of 0.7.0 accept only PLAIN,
# and all its nodes send that. A pod that simply used SCRAM would be cut off from them. So each pod is in one of these states:
#
#   plain   sends PLAIN, and accepts both. Its next start is in `both` once every controller accepts SCRAM.
#   both    sends SCRAM, and accepts both. Its next start is in `scram` once no node sends PLAIN, or in `plain` if a node refuses SCRAM.
#   scram   has the file as the chart wrote it. A new cluster begins here.
#
# An empty file on the volume names the state of the next start. A volume with data and without that file is from the older chart.
stored_state() {
    local state
    for state in scram both; do [ ! -e "$volume/.logins-$state" ] || { echo "$state" && return; }; done
}

# A full volume must not keep the node from starting.
store_state() {
    local state
    [ "$1" = plain ] || touch "$volume/.logins-$1" || return 0
    for state in scram both; do [ "$state" = "$1" ] || rm -f "$volume/.logins-$state" || true; done
}

# mechanisms_of ADDRESS...: a line for each listener that answers, with its mechanisms. It sends only a SaslHandshake, which has no secret.
mechanisms_of() {
    local address
    for address; do
        # shellcheck disable=SC2016
        timeout 3 bash -c 'exec 3<>"/dev/tcp/$1/$2" && printf "$3" >&3 && exec dd bs=512 count=1 <&3' - "${address%:*}" "${address##*:}" \
            '\x00\x00\x00\x19\x00\x11\x00\x01\x00\x00\x00\x00\xff\xff\x00\x0dSCRAM-SHA-512' 2>/dev/null | tr -c 'A-Z0-9-' ' ' | grep -E 'PLAIN|SCRAM' || true
    done
}

# jaas_entry MODULE OPTION...: as the value of a properties file. The options are those that take the nodes' password.
jaas_entry() {
    local option password=${KAFKA_INTER_BROKER_PASSWORD//\\/\\\\\\\\}
    password=${password//\"/\\\\\"} password=${password//$'\n'/\\n}
    printf 'org.apache.kafka.common.security.%sLoginModule required username="%s"' "$1" "$KAFKA_INTER_BROKER_USER"
    for option in "${@:2}"; do printf ' %s="%s"' "$option" "$password"; done
    echo ';'
}

# with_scram ADDRESS COMMAND...
with_scram() {
    local client=$KRAFT_HEALTH_PROPERTIES.scram-client
    [ -e "$client" ] || (umask 077 && printf '%s\n' security.protocol=SASL_PLAINTEXT "sasl.mechanism=$NODE_MECHANISM" \
        "sasl.jaas.config=$(jaas_entry scram.Scram password)" >"$client")
    BROKERS=$1 admin --timeout 5 "${@:2}"
}

# refuses_scram ADDRESS...: one of them answers, and does not take the nodes' password.
refuses_scram() {
    local address
    for address; do [[ $(with_scram "$address" quorum describe 2>&1) != *SASL_AUTHENTICATION_FAILED* ]] || return 0; done
    return 1
}

# A follower's refusal comes after the login.
accept_scram() {
    local address answer
    for address; do answer=$(with_scram "$address" quorum describe 2>&1) || [[ $answer == *NOT_LEADER_OR_FOLLOWER* ]] || return; done
}

# Every node must answer, since one that is down may come back as it was.
none_sends_plain() {
    local id nodes=() node
    id=$(with_scram "$BROKERS" brokers list --output json | jq -e '.[].broker') || return
    for id in $id; do nodes+=("$id@$BROKERS"); done
    for id in "${!servers[@]}"; do nodes+=("$id@${servers[id]}"); done
    for node in "${nodes[@]}"; do
        with_scram "${node#*@}" configs describe --broker "${node%@*}" --all --output json |
            jq -e 'any(.key == "sasl.mechanism.controller.protocol" and .value != "PLAIN")' >/dev/null || return
    done
}

# Prints the state of this start, or nothing if it is too early to tell. What the others do counts more than the volume, which may be
# new, or may have been through a rollback. An address may be stale, and a node that is down is no reason to send the password in clear.
find_state() {
    local offers stored asked=("${others[@]}")
    offers=$(mechanisms_of "${asked[@]}") stored=$(stored_state)
    [ -n "$offers" ] || asked=("$BROKERS")
    [ -n "$offers$stored" ] || has_data || offers=$(mechanisms_of "$BROKERS")
    if [ -n "$offers" ] && grep -qv PLAIN <<<"$offers"; then
        echo scram
    elif [ -n "$offers" ] && grep -qv SCRAM <<<"$offers"; then
        echo plain
    elif [ "$stored" = scram ]; then
        echo scram
    elif [ -z "$stored" ] && has_data; then
        echo plain
    elif [ -n "$offers$stored" ]; then
        if refuses_scram "${asked[@]}"; then echo plain; else echo both; fi
    elif [ "$KAFKA_PROCESS_ROLES" = controller ] || is_held; then
        echo scram
    fi
}

# use_logins STATE: replaces the chart's own lines, which stand before those of `config`.
use_logins() {
    local text scram=SCRAM-SHA-256,SCRAM-SHA-512 prefix=listener.name.controller line=$'\n'
    properties=$given_properties
    export KAFKA_CONTROLLER_{USER,PASSWORD}
    [ "$1" != scram ] || return 0
    export -n KAFKA_CONTROLLER_{USER,PASSWORD} # the start script would make an entry for only one mechanism
    text=$(<"$properties")
    [[ ${text#*"${line}sasl.enabled.mechanisms="} == PLAIN* ]] || text=${text/"${line}sasl.enabled.mechanisms="/${line}sasl.enabled.mechanisms=PLAIN,}
    text=${text/"$prefix.sasl.enabled.mechanisms=$scram"/$prefix.sasl.enabled.mechanisms=PLAIN,$scram}
    if [ "$1" = plain ]; then
        text=${text/"${line}sasl.mechanism.inter.broker.protocol=$NODE_MECHANISM"/}
        text=${text/"sasl.mechanism.controller.protocol=$NODE_MECHANISM"/sasl.mechanism.controller.protocol=PLAIN}
    fi
    properties=$KRAFT_HEALTH_PROPERTIES.given
    (umask 077 && printf '%s\n' "$text" "$prefix.plain.sasl.jaas.config=$(jaas_entry plain.Plain password "user_$KAFKA_INTER_BROKER_USER")" \
        "$prefix.${NODE_MECHANISM,,}.sasl.jaas.config=$(jaas_entry scram.Scram password)" >"$properties")
}

# Runs beside the node. The credential is missing or outdated if logins were turned on, or the Secret was changed, after the first start.
prepare_next_state() {
    local is_set=''
    while sleep 10 && kill -0 $$ 2>/dev/null; do
        if [ "$1" = both ]; then
            none_sends_plain 2>/dev/null || continue
            store_state scram
            return
        fi
        if [ -z "$is_set" ] && refuses_scram "$BROKERS"; then
            admin --timeout 10 users set --user "$KAFKA_INTER_BROKER_USER" <<<"$KAFKA_INTER_BROKER_PASSWORD" >&2 && is_set=yes
        fi
        accept_scram "${servers[@]}" "$BROKERS" || continue
        store_state both
        say "all controllers accept SCRAM now. Restart this pod, so that it no longer sends the nodes' password in clear"
        return
    done
}

choose_logins() {
    local state
    [ -n "${NODE_MECHANISM:-}" ] || return 0
    list_controllers
    until state=$(find_state) && [ -n "$state" ]; do
        say_once "the volume is empty; waiting for a controller, to learn how the nodes log in"
        sleep 1
    done
    store_state "$state"
    use_logins "$state"
    if [ "$state" != scram ] && ! is_held; then prepare_next_state "$state" & fi
}

# ---- starting and stopping

wait_while_held() {
    trap 'exit 0' TERM
    is_held || return 0
    choose_logins
    configure >/dev/null || true # the fault may be what is to be repaired
    say "this pod is held, and its node is stopped. For a shell: kubectl exec -it $HOSTNAME -- bash. The node's file is $KRAFT_HEALTH_PROPERTIES"
    while is_held; do sleep 1; done
}

# survey ADDRESS...: prints `dynamic` or `static` if the other controllers have a leader, `new` if none of them knows any voter, or nothing.
survey() {
    local address answer new=new
    for address; do
        if answer=$(kraft-admin --command-config "$client" --bootstrap-server "$address" --timeout 3 quorum describe --output json 2>&1); then
            grep -v ^kraft-admin <<<"$answer" | jq -r 'if any(.replicas[]; .role == "leader" and .directory == null) then "static" else "dynamic" end'
            return
        fi
        [[ $answer == *NOT_LEADER_OR_FOLLOWER* ]] || new='' # a follower says this too, but then kraft-format refuses to found a quorum
    done
    echo "$new"
}

# Only the first controller founds a quorum, and only when all others have shown that they belong to none and no broker serves.
start_controller() {
    local ordinal=${HOSTNAME%%.*} kind=dynamic voters='' id
    ordinal=${ordinal##*-}
    wait_while_held
    choose_logins
    ! grep -q '^controller\.quorum\.voters=' "$properties" || exec $run --config="$properties"
    list_controllers
    if has_data; then
        ! grep -qs '"data_version":0' "$volume"/{,*/}__cluster_metadata-0/quorum-state || kind=static
    else
        log_in
        until kind=$(survey "${others[@]}") && [[ -n $kind || $ordinal != 0 ]]; do
            say_once "the volume is empty; waiting for the other controllers, to learn whether the cluster exists"
            sleep 1
        done
        while [[ $ordinal-$kind == 0-new ]] && admin --timeout 3 topics list &>/dev/null; do
            say_once "all controllers are empty, but the brokers have a cluster: recover its quorum (docs/repair/container-repairs.md)"
            sleep 5
        done
        [ "$kind" != static ] || export KRAFT_DISK_REPLACED=true
    fi
    case $ordinal-$kind in
    *-static) # as earlier releases installed it
        for id in "${!servers[@]}"; do voters+=${voters:+,}$id@${servers[id]}; done
        KAFKA_CONTROLLER_QUORUM_VOTERS=$voters exec $run --config="$properties"
        ;;
    0-new)
        id=${KAFKA_CFG_ADVERTISED_LISTENERS#*://}
        exec $run --config="$properties" --format-option=--initial-controllers="0@${id//"{ordinal}"/0}:$(kraft-format random-uuid)"
        ;;
    esac
    # After a lost volume, the quorum still counts the old directory as this voter.
    (while sleep 5 && kill -0 $$ && ! kraft-server --health "$KRAFT_HEALTH_PROPERTIES"; do admin --timeout 10 quorum replace "$ordinal" || true; done 2>/dev/null) &
    KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true exec $run --config="$properties" --format-option=--no-initial-controllers
}

start_broker() {
    wait_while_held
    choose_logins
    exec $run --config="$properties"
}

# ask_api_server DIR PATH [JSON-TO-POST]: its whole answer. The token is sent only once the certificate is verified.
ask_api_server() {
    local address=$KUBERNETES_SERVICE_HOST body=${3:-} method=GET
    [ -z "$body" ] || method=POST
    [[ $address != *:* ]] || address=[$address]
    printf '%s\r\n' "$method /api/v1/$2 HTTP/1.0" 'Host: kubernetes.default.svc' "Authorization: Bearer $(<"$1/token")" \
        'Content-Type: application/json' "Content-Length: ${#body}" '' | { cat && printf %s "$body"; } |
        timeout 20 openssl s_client -quiet -connect "$address:$KUBERNETES_SERVICE_PORT" -CAfile "$1/ca.crt" -no-CApath -no-CAstore \
            -servername kubernetes.default.svc -verify_hostname kubernetes.default.svc -verify_return_error -verify_quiet
}

zone_of() { jq -r --arg name "$ZONE_LABEL" '.metadata.labels[$name] // ""'; }

# A broker without its rack would take replicas that belong in another zone. So this fails, and the kubelet tries again.
read_zone() {
    local answer body zone
    answer=$(ask_api_server "$1" "nodes/$HOST_NAME") || true
    body=${answer#*$'\r\n\r\n'}
    case $answer in
    HTTP/1.?" 200 "*) ;;
    HTTP/1.?" 403 "*) die "the pod's service account may not get nodes: grant that, or set zones.createClusterRole=true" ;;
    '') die "cannot read host $HOST_NAME: no answer from a verified API server at $KUBERNETES_SERVICE_HOST, port $KUBERNETES_SERVICE_PORT" ;;
    *) die "cannot read host $HOST_NAME: ${answer%%$'\r'*}" ;;
    esac
    zone=$(zone_of <<<"$body")
    [ -n "$zone" ] || die "host $HOST_NAME has no zone: run 'kubectl label node $HOST_NAME $ZONE_LABEL=ZONE', or correct zones.label"
    echo "$zone" >"$2"
    say "host $HOST_NAME is in zone $zone"
}

# It does not wait for a node that serves nobody or is to be held, or while the cluster is being deleted.
wait_to_stop() {
    local ordinal=${HOSTNAME%%.*} unready=0 answer own=$BROKERS
    [[ $KAFKA_PROCESS_ROLES != *broker* ]] || own=localhost:9092
    until is_held || answer=$(BROKERS=$own admin --timeout 5 brokers can-restart $((NODE_ID_OFFSET + ${ordinal##*-})) 2>&1); do
        if kraft-server --health "$KRAFT_HEALTH_PROPERTIES" 2>/dev/null; then unready=0; else unready=$((unready + 1)); fi
        ((unready < 10)) && ! is_gone "${BROKERS%:*}" || return 0
        say_once "waiting to stop; 'kubectl exec $HOSTNAME -- kill 1' stops the node now. $answer" 2>>"/proc/1/fd/2" || true
        sleep 1
    done
    # The start script ignores SIGTERM.
    for _ in {1..20}; do [[ $(cat /proc/1/comm) == @(run|run.sh) ]] || break; sleep 0.5; done
}

case ${1:-} in
start-controller | start-broker | read-zone | wait-to-stop) "${1//-/_}" "${@:2}" ;;
*) [ "$0" = hooks.sh ] || die "usage: lifecycle.sh start-controller|start-broker|read-zone|wait-to-stop" ;; # the chart's jobs go on in that file
esac
