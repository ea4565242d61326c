#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Starts a node in a container: completes the configuration, formats new directories and executes kraft-server.
#
# It takes the variables and mounts of Apache's, Confluent's and Bitnami's images; docs/docker.md lists them.
# The server reads KAFKA_* and KRAFT_* variables itself. Everything else goes into one properties file, which
# `kraft-server --health` reads too.
set -eu
config=${KRAFT_HEALTH_PROPERTIES:-/dev/shm/kraft-server.properties}

warn() { printf 'kraft: %s\n' "$*" >&2; }
die() { warn "$*"; exit 1; }

property() { # property FILE KEY
    tr -d '\r' <"$1" | sed -n "1s/^"$'\xef\xbb\xbf'"//; s/[[:space:]]*\$//; s/^[[:space:]]*${2//./\\.}[[:space:]]*[=: ][[:space:]]*//p" | tail -1
}

get() { # get KEY: its value, with the server's order of precedence
    local name=${1//./_}
    printenv_first "KRAFT_${name^^}" "KAFKA_${name^^}" || property "$config" "$1"
}

printenv_first() { # the value of the first of these variables that is set and not empty
    local name
    for name; do [ -z "${!name:-}" ] || { printf '%s\n' "${!name}"; return; }; done
    return 1
}

has() { [ -n "$(get "$1")" ]; }
default() { has "$1" || put "$1" "$2"; }
is_controller() { [[ $(get process.roles) == *controller* ]]; }
is_broker() { [[ $(get process.roles) == *broker* ]]; }
is_mounted() { grep -q "^[^ ]* $1 " /proc/mounts; }

put() { # put KEY VALUE
    local value=${2//\\/\\\\}
    printf '%s=%s\n' "$1" "${value//$'\n'/\\n}" >>"$config"
}

put_variable() { # put_variable NAME-WITHOUT-PREFIX VALUE
    local key=${1,,}
    key=${key//_/.} key=${key//.../-} key=${key//../_}
    put "$key" "$2"
}

collect_settings() {
    local file name argument
    (umask 077 && : >"$config")
    for file in /mnt/shared/config/server.properties /bitnami/kafka/config/server.properties /opt/kafka/config/server.properties; do
        [ ! -e "$file" ] || { cat "$file" >"$config"; printf '\n\n' >>"$config"; break; }
    done
    for name in "${!KAFKA_CFG_@}"; do
        [ -z "${!name}" ] || put_variable "${name#KAFKA_CFG_}" "${!name}"
        unset "$name"
    done
    for argument; do
        [[ $argument =~ ^([A-Z][A-Z0-9_]*)=(.*)$ ]] || die "'$argument' is not of the form NAME=VALUE, such as KAFKA_NODE_ID=1"
        export "${argument?}"
        [[ $argument != KAFKA_* ]] || put_variable "${BASH_REMATCH[1]#KAFKA_}" "${BASH_REMATCH[2]}"
    done
}

# The pods of a StatefulSet differ only in the number at the end of their host name.
apply_pod_ordinal() {
    [ -n "${NODE_ID_OFFSET:-}" ] || return 0
    local ordinal=${HOSTNAME%%.*} advertised
    ordinal=${ordinal##*-} advertised=$(get advertised.listeners)
    [[ $NODE_ID_OFFSET-$ordinal =~ ^[0-9]+-[0-9]+$ ]] || die "NODE_ID_OFFSET must be a number, and the host name ($HOSTNAME) must end in -NUMBER"
    default node.id $((10#$NODE_ID_OFFSET + 10#$ordinal))
    [[ $advertised == *"{ordinal}"* ]] || return 0
    [ -z "${KAFKA_ADVERTISED_LISTENERS:-}${KRAFT_ADVERTISED_LISTENERS:-}" ] || die "{ordinal} works only in server.properties and KAFKA_CFG_* variables"
    sed -i "s/{ordinal}/$ordinal/g" "$config"
}

# Apache's and Confluent's images name stores, and files that hold their passwords, under /etc/kafka/secrets.
collect_secrets() {
    local name file key
    for name in KAFKA_SSL_{KEYSTORE,TRUSTSTORE}_FILENAME KAFKA_SSL_{KEY,KEYSTORE,TRUSTSTORE}_CREDENTIALS; do
        [ -n "${!name:-}" ] || continue
        file=/etc/kafka/secrets/${!name} key=${name#KAFKA_}
        if [[ $name == *_FILENAME ]]; then
            put_variable "${key%_*}_LOCATION" "$file"
        elif [ -r "$file" ]; then
            put_variable "${key%_*}_PASSWORD" "$(tr -d '\r' <"$file" | sed "1s/^"$'\xef\xbb\xbf'"//")"
        else
            warn "ignoring $name: it must name a readable file in /etc/kafka/secrets"
        fi
        unset "$name"
    done
}

default_to_single_node() {
    ! has process.roles && ! has node.id && ! has broker.id && ! has listeners || return 0
    put process.roles broker,controller
    put node.id 1
    default advertised.listeners PLAINTEXT://localhost:9092
    default controller.quorum.voters 1@localhost:9093
}

default_listeners() {
    local listeners controller
    default controller.listener.names CONTROLLER
    controller=$(get controller.listener.names | cut -d, -f1)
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

mounted_data_directory() {
    local dir
    for dir in /bitnami /bitnami/kafka /bitnami/kafka/data; do
        if is_mounted "$dir"; then echo /bitnami/kafka/data && return; fi
    done
    for dir in /tmp/kraft-{combined,broker,controller}-logs /tmp/kafka-logs; do
        if is_mounted "$dir"; then echo "$dir" && return; fi
    done
    # The image's own anonymous volume hides "data" inside a volume mounted one level higher.
    if is_mounted /var/lib/kafka && [ ! -e /var/lib/kafka/data/meta.properties ]; then echo /var/lib/kafka/logs && return; fi
    echo /var/lib/kafka/data
}

data_directories() { # one per line
    { if has log.dirs; then get log.dirs; else get log.dir; fi; get metadata.log.dir; } | tr , '\n' | sed 's/^ *//; s/ *$//; /^$/d'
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
    echo 5L6g3nShT-eMCtK--X86sw # the default of Apache's image
}

is_this_container() { # is_this_container HOST
    local address
    address=$(getent ahostsv4 "$1" | awk '{ print $1; exit }')
    [ -n "$address" ] && [[ $address == 127.* || " $(hostname -i) " == *" $address "* ]]
}

# A controller of a dynamic quorum starts a new cluster only if its settings name no other controller.
quorum_option() {
    local servers
    is_controller && ! has controller.quorum.voters || return 0
    servers=$(get controller.quorum.bootstrap.servers)
    if [ -n "${KAFKA_INITIAL_CONTROLLERS:-}" ]; then
        echo "--initial-controllers=$KAFKA_INITIAL_CONTROLLERS"
    elif [[ $servers != *,* ]] && is_this_container "${servers%:*}" && [[ $(get listeners), == *":${servers##*:},"* ]]; then
        echo --standalone
    else
        warn "this controller joins the quorum at $servers. To start a new one, set KAFKA_CONTROLLER_QUORUM_VOTERS or KAFKA_INITIAL_CONTROLLERS."
        echo --no-initial-controllers
    fi
}

collect_settings "$@"
apply_pod_ordinal
collect_secrets
default_to_single_node
drop_broker_address_of_controller
default_listeners
[ -z "${DEFAULT_HTTP_LISTENER:-}" ] || default http.listener "$DEFAULT_HTTP_LISTENER"
has log.dir || default log.dirs "$(mounted_data_directory)"
data_directories | while read -r dir; do check_directory "$dir"; done

quorum=$(quorum_option)
kraft-format format --ignore-formatted --config "$config" --cluster-id="$(cluster_id)" ${quorum:+"$quorum"}

options=()
[[ ${KAFKA_LOG4J_ROOT_LOGLEVEL:-} != @(DEBUG|TRACE) ]] || options+=(--debug)
[ "${KRAFT_DISK_REPLACED:-}" != true ] || options+=(--disk-replaced)
exec kraft-server "${options[@]}" "$config"
