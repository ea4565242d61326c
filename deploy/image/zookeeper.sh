# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Turns the settings of a broker that used ZooKeeper into those of a KRaft node.
#
# A lone broker becomes a combined node. Several brokers need controller.quorum.voters to become one cluster; without it
# each would found its own, so they refuse to start.
MANUAL='See "Files that name ZooKeeper" in docs/start/docker.md.'

# wurstmeister's image takes some values from the output of commands.
run_value_commands() {
    local command value name
    for command in HOSTNAME_COMMAND PORT_COMMAND BROKER_ID_COMMAND RACK_COMMAND; do
        [ -n "${!command:-}" ] || continue
        value=$(bash -c "${!command}") || die "$command failed: ${!command}"
        for name in "${!KAFKA_@}"; do export "$name=${!name//"_{$command}"/"$value"}"; done
        case $command in
        HOSTNAME_COMMAND) default advertised.host.name "$value" ;;
        BROKER_ID_COMMAND) default broker.id "$value" ;;
        RACK_COMMAND) default broker.rack "$value" ;;
        esac
    done
}

# Before Kafka 3.0, four keys could stand for the listeners.
convert_host_and_port() {
    local port advertised_port key
    port=$(get port) advertised_port=$(get advertised.port)
    [[ $port =~ ^[0-9]+$ ]] || port=9092 # Docker's links and Kubernetes put a URL in KAFKA_PORT
    if ! has advertised.listeners; then
        default listeners "PLAINTEXT://$(get host.name):$port"
        port=$(listener_address PLAINTEXT) port=${port##*:}
        if [ "$(listener_names)" = PLAINTEXT ] && { has advertised.host.name || has advertised.port; }; then
            force advertised.listeners "PLAINTEXT://$(get advertised.host.name):${advertised_port:-$port}"
        fi
    fi
    default listeners "$(get advertised.listeners | sed -E 's#://[^,]*:([0-9]+)#://:\1#g')"
    for key in port host.name advertised.port advertised.host.name; do drop "$key"; done
}

refuse_zookeeper_data() {
    local file
    while read -r file; do
        [[ -r $file && $(property "$file" version) == 0 ]] || continue
        die "${file%/*} holds the data of a broker that used ZooKeeper, which Kraft cannot start on. Nothing was changed." \
            "To keep the data, migrate to KRaft with Kafka 3.9 first. To start empty, use a new volume. $MANUAL"
    done < <(data_directories | sed 's|$|/meta.properties|' && printf '%s\n' /kafka/kafka-logs-*/meta.properties)
}

refuse_several_brokers() { # refuse_several_brokers REASON
    die "this broker is set up for ZooKeeper and is not alone: $1. Kraft has no ZooKeeper, so each broker would become a cluster of its own." \
        "To make one cluster, give every broker its own KAFKA_BROKER_ID and the same KAFKA_CONTROLLER_QUORUM_VOTERS, such as" \
        "1@kafka1:19099,2@kafka2:19099,3@kafka3:19099, and give a broker that has already run alone a new volume; the old one has its records." \
        "If this broker is meant to run alone, set KRAFT_SINGLE_NODE=true. $MANUAL"
}

check_lone_broker() { # check_lone_broker ZOOKEEPER
    local key port peer status=0
    for key in default.replication.factor offsets.topic.replication.factor min.insync.replicas; do
        [[ ! $(get "$key") =~ ^([2-9]|[1-9][0-9]+)$ ]] || refuse_several_brokers "$key is $(get "$key")"
    done
    ((most_replicas < 2)) || refuse_several_brokers "KAFKA_CREATE_TOPICS asks for $most_replicas replicas"
    [[ -z ${KUBERNETES_SERVICE_HOST:-} || ! ${HOSTNAME%%.*} =~ -[1-9][0-9]?$ ]] || refuse_several_brokers "$HOSTNAME is not the first pod of its set"
    port=$(listener_address "$(inter_broker_listener)")
    peer=$(kraft-peers claim "$1" "${port##*:}" $$) || status=$?
    [ "$status" != 1 ] || refuse_several_brokers "the broker at $peer also names $1"
    [ "$status" = 0 ] || warn "could not look for other brokers that name $1"
}

unused_port() { # the first one after the first listener's
    local port
    port=$(items listeners | head -1) port=${port##*:}
    [[ $port =~ ^[0-9]+$ ]] || die "cannot read the listeners: $(get listeners)"
    while ((++port)) && { [[ $(get listeners), == *":$port,"* ]] || grep -qs "^[^:]*: [0-9A-F]*:$(printf %04X "$port") " /proc/net/tcp{,6}; }; do :; done
    echo "$port"
}

add_controller_listener() { # add_controller_listener PROTOCOL [ADDRESS]
    local name=CONTROLLER listener map=''
    while [ -n "$(listener_address "$name")" ]; do name=KRAFT$name; done
    for listener in $(listener_names); do map+=$listener:$(protocol_of "$listener"),; done
    force listener.security.protocol.map "$map$name:$1"
    force controller.listener.names "$name"
    [ -z "${2:-}" ] || force listeners "$(items listeners | tr '\n' ,)$name://$2"
}

# With ACLs, nodes need rights on the controllers. Giving them to ANONYMOUS would give them to clients too.
add_controller_login() { # add_controller_login PASSWORD
    local prefix
    prefix=listener.name.$(controller_listener)
    force sasl.mechanism.controller.protocol PLAIN
    force "${prefix,,}.sasl.enabled.mechanisms" PLAIN
    force "${prefix,,}.plain.sasl.jaas.config" \
        "$(jaas_module PLAIN)$(jaas_option username kraft-node)$(jaas_option password "$1")$(jaas_option user_kraft-node "$1");"
    force super.users "$(get super.users | sed 's/;*$/;/; s/^;//')User:kraft-node"
}

become_single_node() { # become_single_node ZOOKEEPER
    local address
    is_on KRAFT_SINGLE_NODE || check_lone_broker "$1"
    single_node=yes
    default node.id 1
    address=127.0.0.1:$(unused_port)
    force process.roles broker,controller
    force controller.quorum.voters "$(get node.id)@$address"
    if has authorizer.class.name; then
        add_controller_listener SASL_PLAINTEXT "$address"
        add_controller_login "$(kraft-format random-uuid)"
    else
        add_controller_listener PLAINTEXT "$address"
    fi
    warn "Kraft needs no ZooKeeper and does not use $1. This broker runs as a single combined node: a cluster of its own, with a built-in" \
        "controller. Several brokers need KAFKA_CONTROLLER_QUORUM_VOTERS to form one cluster. $MANUAL"
}

join_voters() { # join_voters ZOOKEEPER
    local voter address protocol
    has node.id || die "KAFKA_CONTROLLER_QUORUM_VOTERS is set, so each broker needs its own KAFKA_BROKER_ID. $MANUAL"
    voter=$(items controller.quorum.voters | sed -n "s/^$(get node.id)@//p")
    address=$(listener_address CONTROLLER)
    if [[ -n $voter && $address == *":${voter##*:}" ]] && ! items advertised.listeners | grep -qi ^CONTROLLER:; then
        # Testcontainers for .NET has the controller's listener in both of its modes. It is added again below.
        force listeners "$(items listeners | grep -vi ^CONTROLLER: | tr '\n' , | sed 's/,$//')"
    else
        address=${voter:+:${voter##*:}}
    fi
    [[ -z $voter || $(get listeners), != *":${voter##*:},"* ]] || die "port ${voter##*:} of KAFKA_CONTROLLER_QUORUM_VOTERS is taken by a listener; choose another"
    protocol=$(protocol_of CONTROLLER)
    force process.roles "broker${voter:+,controller}"
    if [[ $protocol == PLAINTEXT && -n ${KAFKA_CONTROLLER_PASSWORD:-} ]]; then
        add_controller_listener SASL_PLAINTEXT "$address"
        add_controller_login "$KAFKA_CONTROLLER_PASSWORD"
        unset KAFKA_CONTROLLER_PASSWORD
    elif [[ $protocol == PLAINTEXT && $(get super.users) != *User:ANONYMOUS* ]] && has authorizer.class.name; then
        die "this cluster has ACLs, so its nodes must log in to the controllers. Give every broker the same KAFKA_CONTROLLER_PASSWORD. $MANUAL"
    else
        add_controller_listener "$protocol" "$address"
    fi
    warn "Kraft needs no ZooKeeper and does not use $1. This node runs as $(get process.roles) with the voters $(get controller.quorum.voters)."
}

add_early_users() { # those that kafka-configs was asked to store in ZooKeeper before the start
    local mechanism user password
    [ -r "$config.scram" ] && is_controller || return 0
    while read -r mechanism user password; do add_scram_user "$mechanism" "$user" "$password"; done <"$config.scram"
}

replace_zookeeper() {
    local zookeeper key
    has zookeeper.connect && ! has process.roles || return 0
    zookeeper=$(get zookeeper.connect)
    refuse_zookeeper_data
    convert_host_and_port
    [[ ! $(get broker.id) =~ ^[0-9]+$ ]] || default node.id "$(get broker.id)"
    for key in "${!settings[@]}" broker.id; do
        [[ $key != @(zookeeper.*|broker.id) ]] || drop "$key"
    done
    unset "${!KAFKA_ZOOKEEPER_@}" "${!KRAFT_ZOOKEEPER_@}"
    [[ $(get authorizer.class.name) != kafka.security.*AclAuthorizer ]] ||
        force authorizer.class.name org.apache.kafka.metadata.authorizer.StandardAuthorizer
    if has controller.quorum.voters; then join_voters "$zookeeper"; else become_single_node "$zookeeper"; fi
    add_early_users
    own_address >"$config.address" # for scripts that are given --zookeeper
}
