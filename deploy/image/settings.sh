# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The node's settings while the image starts: the properties file $config, below the KAFKA_* and KRAFT_* variables.
config=${KRAFT_HEALTH_PROPERTIES:-/dev/shm/kraft-server.properties}
declare -A settings=() # what the file holds
spent=()               # options of env that remove the variables which the scripts have acted on

warn() { printf 'kraft: %s\n' "$*" >&2; }
die() { warn "$*"; exit 1; }

# The server names each KAFKA_ or KRAFT_ variable that sets no key, so it gets all but those that took effect here.
spend() { spent+=("${@/#/-u}"); } # spend NAME...

is_on() { # is_on NAME: the variable is true
    local value=${!1:-}
    spend "$1"
    [[ ${value,,} == ?(true|false) ]] || warn "ignoring $1: write true or false"
    [ "${value,,}" = true ]
}

# Compose files write names such as KAFKA_LISTENER_NAME_INSIDE_SCRAM-SHA-256_SASL_JAAS_CONFIG, which a shell can neither read nor remove.
restart_with_plain_names() { # restart_with_plain_names ARGUMENT...
    local variable name plain odd=()
    while IFS= read -rd '' variable; do
        name=${variable%%=*} plain=${name//-/___} plain=${plain//./_}
        [[ $name != "$plain" && $plain =~ ^(KAFKA|KRAFT)_[A-Za-z0-9_]+$ ]] || continue
        plain=${plain^^}
        if [ -v "$plain" ]; then warn "ignoring $name: $plain is set too"; else export "$plain=${variable#*=}"; fi
        odd+=("-u$name")
    done </proc/self/environ
    [ ${#odd[@]} = 0 ] || exec env "${odd[@]}" "$BASH" "$0" "$@"
}

properties() { # properties FILE: its entries as KEY=VALUE lines, with continued lines joined
    tr -d '\r' <"$1" | sed "1s/^"$'\xef\xbb\xbf'"//" | awk '
        { sub(/^[ \t]+/, "") }
        entry == "" && /^([#!]|$)/ { next }
        { entry = entry $0 }
        match(entry, /\\+$/) && RLENGTH % 2 { sub(/\\$/, "", entry); next }
        { sub(/[ \t]+$/, "", entry); sub(/[ \t]*[=: \t][ \t]*/, "=", entry); print entry; entry = "" }'
}

property() { properties "$1" | sed -n "s/^${2//./\\.}=//p" | tail -1; } # property FILE KEY

load() { # load [FILE]: starts the node's file with a copy of this one
    local entry
    (umask 077 && : >"$config")
    [ -n "${1:-}" ] || return 0
    { cat "$1" && printf '\n\n'; } >"$config"
    while IFS= read -r entry; do
        settings[${entry%%=*}]=${entry#*=}
    done < <(properties "$1" | sed '/^=/d; s/\\\([\\:=]\)/\1/g')
}

printenv_first() { # the value of the first of these variables that is set and not empty
    local name
    for name; do [ -z "${!name:-}" ] || { printf '%s\n' "${!name}"; return; }; done
    return 1
}

is_any_set() { # is_any_set NAME...
    local name
    for name; do [ ! -v "$name" ] || return 0; done
    return 1
}

# As in the server, any run of underscores may stand for the dots, underscores and dashes of a listener's key.
variables_of() { # variables_of KEY: sets `names` to the variables that set it, the stronger first
    local name=${1//_/__} prefix other
    name=${name//-/___} name=${name//[^A-Za-z0-9]/_} name=${name^^} names=()
    for prefix in KRAFT_ KAFKA_; do
        names+=("$prefix$name")
        [[ $1 == listener.name.* ]] || continue
        for other in "${!KRAFT_LISTENER_NAME_@}" "${!KAFKA_LISTENER_NAME_@}"; do
            [[ ${other//+(_)/_} != "$prefix${name//+(_)/_}" ]] || names+=("$other")
        done
    done
}

get() { # get KEY: its value, with the server's order of precedence
    local names
    variables_of "$1"
    printenv_first "${names[@]}" || printf '%s\n' "${settings[$1]:-}"
}

entry() { # entry KEY VALUE: a line of a properties file
    local value=${2//\\/\\\\}
    printf '%s=%s\n' "$1" "${value//$'\n'/\\n}"
}

put() { # put KEY VALUE: a variable still wins
    settings[$1]=$2
    entry "$1" "$2" >>"$config"
}

drop() { # drop KEY
    local names
    variables_of "$1"
    unset "${names[@]}"
    [ -n "${settings[$1]+set}" ] || return 0
    settings[$1]=''
    sed -i "/^[[:space:]]*${1//./\\.}[[:space:]=:]/{ :more; /\\\\"$'\r'"\\{0,1\\}\$/{ N; b more; }; d; }" "$config"
}

has() { [ -n "$(get "$1")" ]; }
is_emptied() { # is_emptied KEY: it is set, to nothing
    local names
    variables_of "$1"
    ! has "$1" && { [ -n "${settings[$1]+set}" ] || is_any_set "${names[@]}"; }
}
default() { has "$1" || put "$1" "$2"; }
force() { drop "$1" && put "$1" "$2"; }

key_of() { # key_of NAME-WITHOUT-PREFIX
    local key=${1,,}
    key=${key//_/.} key=${key//.../-}
    printf '%s\n' "${key//../_}"
}

is_controller() { [[ $(get process.roles) == *controller* ]]; }
is_broker() { [[ $(get process.roles) == *broker* ]]; }
is_mounted() { grep -q "^[^ ]* $1 " /proc/mounts; }

items() { get "$1" | tr , '\n' | sed 's/^[[:space:]]*//; s/[[:space:]]*$//; /^$/d'; } # items KEY: a list, one per line
listener_names() { items listeners | sed 's/:.*//'; }
listener_address() { items listeners | sed -n "s|^$1://||Ip" | head -1; }
controller_listener() { items controller.listener.names | head -1; }

protocol_of() { # protocol_of LISTENER
    local mapped
    mapped=$(items listener.security.protocol.map | sed -n "s/^$1 *: *//Ip" | tail -1)
    [[ -z $mapped && ${1^^} == @(SSL|SASL_SSL|SASL_PLAINTEXT) ]] && mapped=$1
    mapped=${mapped:-PLAINTEXT}
    printf '%s\n' "${mapped^^}"
}

inter_broker_listener() {
    if has inter.broker.listener.name; then
        get inter.broker.listener.name
    else
        get security.inter.broker.protocol | sed 's/^$/PLAINTEXT/'
    fi
}

own_address() { # where a tool in this container reaches the inter-broker listener
    local address
    address=$(listener_address "$(inter_broker_listener)")
    printf '%s\n' "${address/#?(0.0.0.0|\[::\]):/localhost:}"
}

of_listener() { # of_listener LISTENER KEY: the listener's own value, or the general one
    local value
    value=$(get "listener.name.${1,,}.$2")
    printf '%s\n' "${value:-$(get "$2")}"
}

data_directories() { # one per line
    if has log.dirs; then items log.dirs; else items log.dir; fi
    items metadata.log.dir
}

jaas_file() { # the node's, from its key or from an option of the JVM; fails without one
    local option='.*-Djava\.security\.auth\.login\.config==?([^[:space:]]+)' path
    path=$(get kraft.sasl.jaas.file)
    if [[ -z $path && "${JAVA_TOOL_OPTIONS:-} ${JDK_JAVA_OPTIONS:-} ${KAFKA_JVM_PERFORMANCE_OPTS:-} ${KAFKA_OPTS:-}" =~ $option ]]; then
        path=${BASH_REMATCH[1]//[\"\']/}
    fi
    [ -n "$path" ] && printf '%s\n' "$path"
}

jaas_option() { # jaas_option NAME VALUE
    local value=${2//\\/\\\\}
    printf ' %s="%s"' "$1" "${value//\"/\\\"}"
}

jaas_module() { # jaas_module MECHANISM: the start of an entry
    if [ "$1" = PLAIN ]; then
        printf 'org.apache.kafka.common.security.plain.PlainLoginModule required'
    else
        printf 'org.apache.kafka.common.security.scram.ScramLoginModule required'
    fi
}

client_tls_properties() { # client_tls_properties LISTENER: for a client that uses the node's own stores
    local key value
    for key in config.providers ssl.{keystore,truststore}.{location,password,type} ssl.key.password ssl.keystore.{key,certificate.chain} ssl.truststore.certificates; do
        value=$(of_listener "$1" "$key")
        [[ $value != -----BEGIN* ]] || value=${value//\\n/$'\n'} # as a file has it
        [ -z "$value" ] || entry "$key" "$value"
    done
}

node_client_properties() { # node_client_properties LISTENER: the way in that brokers use
    local protocol mechanism key value
    protocol=$(protocol_of "$1") mechanism=$(get sasl.mechanism.inter.broker.protocol)
    entry security.protocol "$protocol"
    if [[ $protocol == *SSL ]]; then
        client_tls_properties "$1"
        entry ssl.endpoint.identification.algorithm ''
    fi
    [[ $protocol == SASL_* ]] || return 0
    mechanism=${mechanism:-GSSAPI}
    entry sasl.mechanism "$mechanism"
    for key in sasl.{kerberos.service.name,login.callback.handler.class} sasl.oauthbearer.{token.endpoint.url,scope,client.credentials.client.{id,secret}}; do
        [[ $mechanism == GSSAPI && $key == *kerberos* || $mechanism == OAUTHBEARER && $key != *kerberos* ]] || continue
        value=$(get "listener.name.${1,,}.${mechanism,,}.$key") value=${value:-$(of_listener "$1" "$key")}
        [ -z "$value" ] || entry "$key" "$value"
    done
    if has "listener.name.${1,,}.${mechanism,,}.sasl.jaas.config"; then
        entry sasl.jaas.config "$(get "listener.name.${1,,}.${mechanism,,}.sasl.jaas.config")"
    elif value=$(jaas_file); then
        entry kraft.sasl.jaas.file "$value"
        entry kraft.sasl.jaas.listener "$1"
    fi
}
