#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Starts a node in a container: completes the configuration, formats new directories and executes kraft-server.
#
# It takes the variables and mounts of other Kafka images; docs/start/docker.md lists them. The server reads KAFKA_* and KRAFT_*
# variables itself. Everything else goes into one properties file. `kraft-server --health` reads that file and the
# environment saved beside it.
#
# Arguments are NAME=VALUE, and from Kafka's scripts --config=FILE, --override=KEY=VALUE, --sample, --format-only, --format-option=OPTION,
# --standalone and --cluster-id=ID, which counts only for a new volume.
set -eu
shopt -s extglob
here=$(dirname "$(realpath "$0")")
# shellcheck source=deploy/image/settings.sh
. "$here/settings.sh"
. "$here/bitnami.sh"
. "$here/confluent.sh"
. "$here/create-topics.sh"
. "$here/zookeeper.sh"
sample='' format_only='' standalone='' wanted_id='' format_options=()

collect_settings() {
    local file='' named='' argument
    for argument in /opt/kafka/config/server.properties /bitnami/kafka/config/server.properties /mnt/shared/config/server.properties; do
        [ ! -e "$argument" ] || file=$argument
    done
    for argument; do
        case $argument in
        --config=*) file=${argument#*=} named=yes ;;
        --sample) sample=yes ;;
        --format-only) format_only=yes ;;
        --standalone) standalone=yes ;;
        --cluster-id=*) wanted_id=${argument#*=} ;;
        --format-option=*) format_options+=("${argument#*=}") ;;
        --override=?*=*) ;;
        *)
            [[ $argument =~ ^[A-Z][A-Z0-9_]*= ]] || die "'$argument' is not of the form NAME=VALUE, such as KAFKA_NODE_ID=1"
            export "${argument?}"
            ;;
        esac
    done
    [ -n "$named$sample$format_only" ] || run_confluent_steps
    load "$file"
    collect_bitnami_variables
    run_value_commands
    for argument; do
        [[ ! $argument =~ ^--override=([^=]+)=(.*)$ ]] || force "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
    done
}

# The pods of a StatefulSet differ only in the number at the end of their host name.
apply_pod_ordinal() {
    [ -n "${NODE_ID_OFFSET:-}" ] || return 0
    local ordinal=${HOSTNAME%%.*} advertised key
    ordinal=${ordinal##*-} advertised=$(get advertised.listeners)
    [[ $NODE_ID_OFFSET-$ordinal =~ ^[0-9]+-[0-9]+$ ]] || die "NODE_ID_OFFSET must be a number, and the host name ($HOSTNAME) must end in -NUMBER"
    default node.id $((10#$NODE_ID_OFFSET + 10#$ordinal))
    sed -i "s/{ordinal}/$ordinal/g" "$config"
    for key in "${!settings[@]}"; do settings[$key]=${settings[$key]//"{ordinal}"/$ordinal}; done
    for key in "${!KAFKA_LISTENER_NAME_@}"; do export "$key=${!key//"{ordinal}"/$ordinal}"; done
    # {ordinal+30000} makes a port of its own for each pod.
    while [[ $advertised =~ \{ordinal(\+([0-9]+))?\} ]]; do
        advertised=${advertised//"${BASH_REMATCH[0]}"/$((10#$ordinal + 10#${BASH_REMATCH[2]:-0}))}
    done
    [ -z "$advertised" ] || force advertised.listeners "$advertised"
}

# Apache's and Confluent's images name stores, and files that hold their passwords, under /etc/kafka/secrets.
collect_secrets() {
    local name file key
    for name in KAFKA_SSL_{KEYSTORE,TRUSTSTORE}_FILENAME KAFKA_SSL_{KEY,KEYSTORE,TRUSTSTORE}_CREDENTIALS; do
        [ -n "${!name:-}" ] || continue
        file=/etc/kafka/secrets/${!name} key=${name#KAFKA_}
        if [[ $name == *_FILENAME ]]; then
            put "$(key_of "${key%_*}_LOCATION")" "$file"
        elif [ -r "$file" ]; then
            put "$(key_of "${key%_*}_PASSWORD")" "$(tr -d '\r' <"$file" | sed "1s/^"$'\xef\xbb\xbf'"//")"
        else
            warn "ignoring $name: it must name a readable file in /etc/kafka/secrets"
        fi
        unset "$name"
    done
}

# A node without a role is a combined one, as in Kafka's sample files and in the image confluent-local.
# Scripts that name a sample often override its listeners.
default_to_combined_node() {
    ! has process.roles || return 0
    local controller voters id
    voters=$(items controller.quorum.voters)
    id=$(get node.id) id=${id:-$(get broker.id)}
    [[ -n $id || $voters == *$'\n'* ]] || id=${voters%%@*}
    if [ -z "$sample" ] && { [ -n "$id" ] || has listeners; }; then # it may be one of several nodes
        if [ -n "$voters" ]; then grep -q "^$id@" <<<"$voters" || return 0; else [ "${id:-1}" = 1 ] && ! has controller.quorum.bootstrap.servers || return 0; fi
    fi
    put process.roles broker,controller
    default node.id "${id:-1}"
    if [[ $(get listeners)$(get advertised.listeners) == *PLAINTEXT_HOST://* ]] && ! has listener.security.protocol.map; then
        put listener.security.protocol.map CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
        default listeners PLAINTEXT://:29092,CONTROLLER://:29093,PLAINTEXT_HOST://:9092
    fi
    has listeners || default advertised.listeners PLAINTEXT://localhost:9092
    if [ -n "$sample" ] && has controller.quorum.bootstrap.servers; then return; fi
    controller=$(controller_listener) controller=$(listener_address "${controller:-CONTROLLER}") controller=${controller:-:9093}
    default controller.quorum.voters "$(get node.id)@${controller/#?(0.0.0.0|\[::\]):/localhost:}"
}

default_listeners() {
    local listeners controller
    default controller.listener.names CONTROLLER
    controller=$(controller_listener)
    listeners=$(get advertised.listeners | sed -E 's#://[^,]*:([0-9]+)#://:\1#g')
    if is_broker; then listeners=${listeners:-PLAINTEXT://:9092}; fi
    if is_controller && [[ $listeners != *"$controller://"* ]]; then listeners+=${listeners:+,}$controller://:9093; fi
    default listeners "$listeners"
}

# Apache's image refuses a broker's address on a controller; a shared block of variables often puts one there.
drop_broker_address_of_controller() {
    local advertised=${KAFKA_ADVERTISED_LISTENERS:-}
    if is_controller && ! is_broker && [[ -n $advertised && $advertised != *"$(get controller.listener.names)://"* ]]; then
        warn "ignoring KAFKA_ADVERTISED_LISTENERS: this node is only a controller"
        unset KAFKA_ADVERTISED_LISTENERS
    fi
}

mounted_data_directories() { # where other images keep their data, if there is a volume
    local dir
    if is_mounted /bitnami || is_mounted /bitnami/kafka || is_mounted /bitnami/kafka/data; then echo /bitnami/kafka/data; fi
    for dir in /tmp/kraft-{combined,broker,controller}-logs /tmp/kafka-logs; do
        if is_mounted "$dir"; then echo "$dir"; fi
    done
    if is_mounted /kafka && { has zookeeper.connect || [ -e /kafka/kafka-logs/meta.properties ]; }; then echo /kafka/kafka-logs; fi
    # The image's own anonymous volume hides "data" inside a volume mounted one level higher.
    if is_mounted /var/lib/kafka; then echo /var/lib/kafka/logs; fi
    if [ -n "$sample" ]; then echo /tmp/kraft-combined-logs; fi
    echo /var/lib/kafka/data
}

mounted_data_directory() { # the first that has data, or else the first
    local dirs dir
    mapfile -t dirs < <(mounted_data_directories)
    for dir in "${dirs[@]}"; do
        if [ -e "$dir/meta.properties" ]; then echo "$dir" && return; fi
    done
    echo "${dirs[0]}"
}

check_directory() {
    local dir=$1
    until [ -e "$dir" ]; do dir=$(dirname "$dir"); done
    if [ ! -w "$dir" ] || { [ -e "$1/.lock" ] && [ ! -w "$1/.lock" ]; }; then
        warn "uid $(id -u) cannot write to $dir, which belongs to uid $(stat -c %u "$dir")." \
            "Run 'chown -R $(id -u)' on the mounted directory, or start the container with that owner as its user."
    fi
    case $(stat -f -c %t "$dir") in
    794c7630 | 1021994) warn "$1 is not on a volume: its data is lost when the container is removed. Mount a volume there." ;; # overlay, tmpfs
    esac
}

cluster_id() {
    local dir
    printenv_first CLUSTER_ID KAFKA_KRAFT_CLUSTER_ID KAFKA_CLUSTER_ID && return
    while read -r dir; do
        if [ -r "$dir/meta.properties" ]; then property "$dir/meta.properties" cluster.id && return; fi
    done < <(data_directories)
    echo "${wanted_id:-5L6g3nShT-eMCtK--X86sw}" # the default of Apache's image
}

# The server cannot name these: they have another prefix, or it does not know what the scripts chose.
name_ignored_variables() { # name_ignored_variables CLUSTER-ID
    local name
    for name in KAFKA_KRAFT_CLUSTER_ID KAFKA_CLUSTER_ID; do
        [[ ${!name:-$1} == "$1" ]] || warn "ignoring $name: another variable gives the cluster's id"
    done
    spend KAFKA_KRAFT_CLUSTER_ID
    [[ ${wanted_id:-$1} == "$1" ]] || warn "ignoring the id that kafka-storage was given: the volume or CLUSTER_ID has $1"
    for name in CUSTOM_INIT_SCRIPT EXTRA_ARGS "${!CONFLUENT_@}"; do
        [[ -z ${!name:-} || $name == CONFLUENT_STEPS ]] || warn "ignoring $name: this image does not read it"
    done
}

# A headless service or a network alias has an address for each container.
# Where only loopback has an IPv4 address, getent by default finds none, not even that of localhost.
is_this_container() { # is_this_container HOST
    local addresses address
    mapfile -t addresses < <(getent --no-addrconfig ahostsv4 "$1" | awk '{ print $1 }' | sort -u)
    [[ ${#addresses[@]} == 1 && ${addresses[0]} == 127.* ]] && return
    for address in "${addresses[@]}"; do
        [[ " $(hostname -i) " == *" $address "* ]] || return 1
    done
    [ "${#addresses[@]}" -gt 0 ]
}

# A controller of a dynamic quorum starts a new cluster only if its settings name no other controller.
quorum_option() {
    local servers
    is_controller && ! has controller.quorum.voters || return 0
    servers=$(get controller.quorum.bootstrap.servers)
    if [ -n "${KAFKA_INITIAL_CONTROLLERS:-}" ]; then
        echo "--initial-controllers=$KAFKA_INITIAL_CONTROLLERS"
    elif [ -n "$standalone" ] || { [[ $servers != *,* ]] && is_this_container "${servers%:*}" && [[ $(get listeners), == *":${servers##*:},"* ]]; }; then
        echo --standalone
    else
        warn "this controller joins the quorum at $servers. After a lost volume, run kraft-admin quorum replace." \
            "Only if no cluster exists yet, set KAFKA_CONTROLLER_QUORUM_VOTERS or KAFKA_INITIAL_CONTROLLERS."
        echo --no-initial-controllers
    fi
}

adopt_kafka_data() {
    local dir
    [ -n "$adopt" ] || return 0
    while read -r dir; do
        if [ -e "$dir/meta.properties" ]; then env "${spent[@]}" kraft-format adopt --config "$config" </dev/null; return; fi
    done < <(data_directories)
}

save_for_tools() (
    umask 077
    for name in $(compgen -e); do printf '%s=%s\0' "$name" "${!name}"; done >"$config.environment"
    node_client_properties "$(inter_broker_listener)" >"$config.client"
)

restart_with_plain_names "$@"
collect_settings "$@"
read_topics
read_apply_file
apply_pod_ordinal
collect_secrets
has log.dir || default log.dirs "$(mounted_data_directory)"
replace_zookeeper
default_to_combined_node
drop_broker_address_of_controller
default_listeners
collect_bitnami_client_auth
collect_bitnami_certificates
collect_bitnami_logins
write_bitnami_client_properties
[ -z "${DEFAULT_HTTP_LISTENER:-}" ] || is_emptied http.listener || default http.listener "$DEFAULT_HTTP_LISTENER"
data_directories | while read -r dir; do check_directory "$dir"; done
save_for_tools

# Kafka's images log to standard output, and Testcontainers for Rust reads only that.
options=(--log-file=-) adopt='' quorum='' id=$(cluster_id)
[[ ${KAFKA_LOG4J_ROOT_LOGLEVEL:-} != @(DEBUG|TRACE|debug|trace) ]] || options+=(--debug)
! is_on KRAFT_DISK_REPLACED || options+=(--disk-replaced)
! is_on KRAFT_ADOPT || adopt=yes
has controller.quorum.voters || spend KAFKA_INITIAL_CONTROLLERS
name_ignored_variables "$id"

adopt_kafka_data
[[ ${format_options[*]} == *initial-controllers* ]] || quorum=$(quorum_option)
env "${spent[@]}" kraft-format format --ignore-formatted --config "$config" --cluster-id="$id" ${quorum:+"$quorum"} "${scram_options[@]}" "${format_options[@]}"
[ -z "$format_only" ] || exit 0
run_init_scripts
apply_when_ready
exec env "${spent[@]}" kraft-server "${options[@]}" "$config"
