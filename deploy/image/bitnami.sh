# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The variables and files of Bitnami's image: KAFKA_CFG_*, logins, certificates, client properties and init scripts.
BITNAMI_CONFIG=${BITNAMI_CONFIG:-/opt/bitnami/kafka/config} # where the image keeps its files; /bitnami/kafka/config is for mounts
users=() passwords=() scram_options=()
client_variables=(KAFKA_CLIENT_{USERS,PASSWORDS} KAFKA_{CLIENT,BROKER}_{USER,PASSWORD})

may_be_empty() { # may_be_empty KEY
    local said
    said=$(env -i "$(command -v kraft-server)" --check-config /dev/null --override={node.id=1,process.roles=broker,log.dirs=/data,listeners=PLAINTEXT://:9092} \
        --override={controller.listener.names=CONTROLLER,controller.quorum.voters=2@localhost:9093,"$1="} 2>&1) && [[ $said != *"key $1 "* ]]
}

collect_bitnami_variables() {
    local name key general names
    for name in KAFKA_{CLIENT_{USERS,PASSWORDS},{INTER_BROKER,CONTROLLER}_{USER,PASSWORD},CERTIFICATE_PASSWORD,KRAFT_CLUSTER_ID}_FILE; do
        [ -n "${!name:-}" ] || continue
        [ -r "${!name}" ] || die "cannot read ${!name}, which $name names"
        export "${name%_FILE}=$(tr -d '\r' <"${!name}" | sed "1s/^"$'\xef\xbb\xbf'"//")"
        unset "$name"
    done
    for name in "${!KAFKA_CFG_@}"; do
        key=$(key_of "${name#KAFKA_CFG_}")
        general=$key
        [[ ! $key =~ ^listener\.name\..*\.((ssl|sasl)\..*)$ ]] || general=${BASH_REMATCH[1]}
        if [ -z "${!name}" ] && ! may_be_empty "$general"; then
            warn "ignoring $name, which is empty"
        elif [[ $key == listener.name.* ]]; then # only the server can tell where the listener's name ends
            variables_of "$key"
            is_any_set "${names[@]}" || export "KAFKA_${name#KAFKA_CFG_}=${!name}"
        else
            put "$key" "${!name}"
        fi
        unset "$name"
    done
}

bitnami_file() { # bitnami_file NAME...: the path of the first that exists
    local name dir
    for name; do
        for dir in /bitnami/kafka/config "$BITNAMI_CONFIG"; do
            [ ! -f "$dir/$name" ] || { echo "$dir/$name" && return; }
        done
    done
    return 1
}

collect_bitnami_certificates() {
    local store trust
    store=$(bitnami_file certs/kafka.keystore.{jks,pem}) || return 0
    [[ ${KAFKA_TLS_TYPE:-} != @(PEM|pem) ]] || store=$(bitnami_file certs/kafka.keystore.{pem,jks})
    ! has ssl.keystore.location && ! has ssl.keystore.key || return 0
    spend KAFKA_TLS_TYPE KAFKA_TLS_TRUSTSTORE_FILE KAFKA_CERTIFICATE_PASSWORD
    trust=${KAFKA_TLS_TRUSTSTORE_FILE:-$(bitnami_file "certs/kafka.truststore.${store##*.}" || true)}
    if [[ $store == *.pem ]]; then
        put ssl.keystore.type PEM
        put ssl.keystore.certificate.chain "$(<"$store")"
        put ssl.keystore.key "$(<"${store%.pem}.key")"
    else
        put ssl.keystore.location "$store"
    fi
    [ -z "$trust" ] || default ssl.truststore.location "$trust"
    if [ -n "${KAFKA_CERTIFICATE_PASSWORD:-}" ]; then
        default ssl.key.password "$KAFKA_CERTIFICATE_PASSWORD"
        [[ $store == *.pem ]] || default ssl.keystore.password "$KAFKA_CERTIFICATE_PASSWORD"
        [[ $trust != *.jks ]] || default ssl.truststore.password "$KAFKA_CERTIFICATE_PASSWORD"
    fi
    default ssl.client.auth required
}

# They hold wherever the certificates come from. One that a key contradicts is left for the server to name.
collect_bitnami_client_auth() {
    local name key value
    for name in "${!KAFKA_TLS_@}"; do
        [[ $name =~ ^KAFKA_TLS_((.+)_)?CLIENT_AUTH$ ]] || continue
        key=${BASH_REMATCH[2]:+listener.name.${BASH_REMATCH[2],,}.}ssl.client.auth value=${!name}
        [ -z "$value" ] || default "$key" "$value"
        [[ -n $value && $(get "$key") != "$value" ]] || spend "$name"
    done
}

has_jaas_file() { jaas_file >/dev/null; }

add_scram_user() { # add_scram_user MECHANISM USER PASSWORD: takes effect when the node is formatted
    local quote='"' option
    [[ $1 == SCRAM-* ]] || return 0
    [[ $3 != *\"* ]] || quote=''
    option="--add-scram=$1=[name=$2,password=$quote$3$quote]"
    [[ ${scram_options[*]} == *"=$1=[name=$2,"* ]] || scram_options+=("$option")
}

# add_logins LISTENER MECHANISM CLIENTS [USER PASSWORD]: lets in the clients' users if CLIENTS is yes, and the user that nodes log in as.
add_logins() {
    local key=listener.name.${1,,}.${2,,}.sasl.jaas.config jaas i
    [[ $2 == @(PLAIN|SCRAM-*) ]] || return 0
    jaas=$(jaas_module "$2")
    if [ $# -gt 3 ]; then
        jaas+=$(jaas_option username "$4")$(jaas_option password "$5")
        [ "$2" != PLAIN ] || jaas+=$(jaas_option "user_$4" "$5")
        add_scram_user "$2" "$4" "$5"
    fi
    for i in "${!users[@]}"; do
        [[ $3 == yes && ${users[i]} != "${4:-}" ]] || continue
        [ "$2" != PLAIN ] || jaas+=$(jaas_option "user_${users[i]}" "${passwords[i]}")
        add_scram_user "$2" "${users[i]}" "${passwords[i]}"
    done
    [[ $2 != SCRAM-* ]] && { has_jaas_file || has "$key"; } && return # then these logins have no effect
    has_jaas_file || default "$key" "$jaas;"
    spend "${login_variables[@]}"
    [ "$3" != yes ] || spend "${client_variables[@]}"
}

# Bitnami's image falls back on a published password. Here a node without a login of its own uses the first client's.
node_login() { # node_login INTER_BROKER|CONTROLLER DEFAULT-USER: sets `login`, and `login_variables` to its source
    local user=KAFKA_$1_USER password=KAFKA_$1_PASSWORD
    if [ -n "${!password:-}" ]; then
        login=("${!user:-$2}" "${!password}") login_variables=("$user" "$password")
    elif [[ -z ${!user:-} && ${#users[@]} -gt 0 ]]; then
        login=("${users[0]}" "${passwords[0]}") login_variables=("${client_variables[@]}")
    else
        die "set $password: this image has no default password"
    fi
}

first_mechanism() { items sasl.enabled.mechanisms | head -1; }

configure_listener_logins() { # configure_listener_logins LISTENER
    local mechanism login=() login_variables=()
    if [ "$1" = "$(controller_listener)" ]; then
        ! has "listener.name.${1,,}.plain.sasl.jaas.config" || return 0
        default sasl.mechanism.controller.protocol PLAIN
        mechanism=$(get sasl.mechanism.controller.protocol)
        default "listener.name.${1,,}.sasl.enabled.mechanisms" "$mechanism"
        node_login CONTROLLER controller_user
        add_logins "$1" "$mechanism" no "${login[@]}"
        return
    fi
    if [ "$1" = "$(inter_broker_listener)" ]; then
        default sasl.mechanism.inter.broker.protocol "$(first_mechanism)"
        node_login INTER_BROKER user
    fi
    for mechanism in $(of_listener "$1" sasl.enabled.mechanisms | tr , ' '); do add_logins "$1" "$mechanism" yes "${login[@]}"; done
}

collect_bitnami_logins() {
    local file listener names secrets
    if file=$(bitnami_file kafka_jaas.conf) && ! has_jaas_file; then put kraft.sasl.jaas.file "$file"; fi
    names=$(printenv_first KAFKA_CLIENT_USERS KAFKA_CLIENT_USER KAFKA_BROKER_USER || true)
    secrets=$(printenv_first KAFKA_CLIENT_PASSWORDS KAFKA_CLIENT_PASSWORD KAFKA_BROKER_PASSWORD || true)
    [ -n "$names$secrets${KAFKA_INTER_BROKER_PASSWORD:-}${KAFKA_CONTROLLER_PASSWORD:-}" ] || return 0
    read -ra passwords <<<"${secrets//[,;$'\n']/ }"
    names=${names:-${secrets:+user}}
    read -ra users <<<"${names//[,;$'\n']/ }"
    # A node also connects to listeners that it does not have: a broker to the controllers', and a controller to the brokers'.
    for listener in $({ listener_names && controller_listener && inter_broker_listener && items listener.security.protocol.map; } | cut -d: -f1 | sort -u); do
        [[ $(protocol_of "$listener") == SASL_* ]] || continue
        is_controller && ! is_broker || [[ -n $(listener_address "$listener") || $listener == "$(controller_listener)" ]] || continue
        [ ${#users[@]} = ${#passwords[@]} ] ||
            die "KAFKA_CLIENT_USERS has ${#users[@]} names, but KAFKA_CLIENT_PASSWORDS has ${#passwords[@]} passwords. This image has no default password."
        default sasl.enabled.mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
        configure_listener_logins "$listener"
    done
    is_controller || scram_options=()
}

# Health checks pass these files to Kafka's scripts. Mounted ones stay as they are.
write_bitnami_client_properties() {
    local listener=${KAFKA_CLIENT_LISTENER_NAME:-CLIENT} mechanism protocol file
    [ -w "$BITNAMI_CONFIG" ] || return 0
    spend KAFKA_CLIENT_LISTENER_NAME KAFKA_CLIENT_SASL_MECHANISM
    [[ -n ${KAFKA_CLIENT_LISTENER_NAME:-} || -n $(listener_address CLIENT) ]] || listener=$(listener_names | grep -vx "$(controller_listener)" | head -1)
    protocol=$(protocol_of "$listener") mechanism=${KAFKA_CLIENT_SASL_MECHANISM:-$(first_mechanism)}
    for file in "$BITNAMI_CONFIG"/{producer,consumer}.properties; do
        [[ ! -e $file || $(head -1 "$file") == '# Written at each start.' ]] || continue
        (
            umask 077
            exec >"$file"
            echo '# Written at each start.'
            entry security.protocol "$protocol"
            [[ $protocol != *SSL ]] || client_tls_properties "$listener"
            [[ $protocol != *SSL ]] || ! is_emptied ssl.endpoint.identification.algorithm || entry ssl.endpoint.identification.algorithm ''
            [[ $protocol == SASL_* && ${#passwords[@]} -gt 0 ]] || exit 0
            entry sasl.mechanism "$mechanism"
            entry sasl.jaas.config "$(jaas_module "$mechanism")$(jaas_option username "${users[0]}")$(jaas_option password "${passwords[0]}");"
        ) || warn "cannot write $file"
    done
}

# As in Bitnami's image they run once for a volume, before the node starts, so a script that needs the broker must wait in the background.
run_init_scripts() {
    local scripts=("${BITNAMI_INIT_SCRIPTS:-/docker-entrypoint-initdb.d}"/*.sh) script mark
    mark=$(data_directories | head -1)/.init-scripts-done
    [[ -f ${scripts[0]} && ! -e $mark && ! -e /bitnami/kafka/.user_scripts_initialized ]] || return 0
    for script in "${scripts[@]}"; do bash "$script" || die "$script failed"; done
    : >"$mark"
}
