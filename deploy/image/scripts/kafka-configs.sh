# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-configs: topic, broker and group configs, log levels, SCRAM users and quotas.
parse 'alter describe all force entity-default broker-defaults user-defaults client-defaults ip-defaults' \
    'entity-type entity-name add-config add-config-file delete-config topic broker broker-logger user client ip group client-metrics' '' -- "$@"
types=() names=() additions=() deletions=() entity=()

read_entities() { # a name is empty for the default, and missing for all
    local pair name
    for pair in "${given[@]}"; do
        name=${pair%%=*}
        case $name in
        entity-type) name=${pair#*=} && types+=("$([ "$name" = client-metrics ] && echo "$name" || echo "${name%s}")") ;;
        entity-name | entity-default) names+=("${pair#*=}") ;;
        *-defaults) types+=("${name%-defaults}") names+=('') ;;
        topic | broker | broker-logger | user | client | ip | group | client-metrics) types+=("$name") names+=("${pair#*=}") ;;
        esac
    done
    [ ${#types[@]} -gt 0 ] || need entity-type
    for name in "${!names[@]}"; do
        case ${types[name]:-}:${names[name]} in
        :*) fail "there are more entity names than types" ;;
        broker:) entity+=(--all-brokers) ;;
        *:) entity+=("--default-${types[name]}") ;;
        *) entity+=("--${types[name]}=${names[name]}") ;;
        esac
    done
}

read_changes() { # KEY=VALUE,KEY=[VALUE,WITH,COMMAS]
    local text values line
    each add-config
    for text in "${values[@]}"; do
        while [[ $text =~ ^\ *([^=,\ ]+)\ *=\ *(\[([^]]*)\]|([^,]*))\ *,?(.*)$ ]]; do
            additions+=("${BASH_REMATCH[1]}=${BASH_REMATCH[3]}${BASH_REMATCH[4]}") text=${BASH_REMATCH[5]}
        done
        [ -z "$text" ] || fail "--add-config needs KEY=VALUE pairs, separated by commas"
    done
    if has add-config-file; then
        [ -r "${option[add-config-file]}" ] || fail "cannot read ${option[add-config-file]}"
        while IFS= read -r line; do additions+=("$line"); done < <(. "$here/settings.sh" && properties "${option[add-config-file]}")
    fi
    each delete-config
    IFS=', ' read -ra deletions <<<"${values[*]}"
    [ $((${#additions[@]} + ${#deletions[@]})) -gt 0 ] || fail "--alter needs --add-config or --delete-config"
}

set_scram() { # set_scram MECHANISM 'iterations=N,password=TEXT'
    [[ $2 =~ ^(iterations=([0-9]+),)?password=(.*)$ ]] || fail "$1 needs the form [password=TEXT] or [iterations=N,password=TEXT]"
    local iterations=${BASH_REMATCH[2]:-4096} password=${BASH_REMATCH[3]}
    if [[ $password =~ ^(.*),iterations=([0-9]+)$ ]]; then password=${BASH_REMATCH[1]} iterations=${BASH_REMATCH[2]}; fi
    if is_before_the_start; then
        (umask 077 && printf '%s %s %s\n' "$1" "${names[0]}" "$password" >>"$KRAFT_HEALTH_PROPERTIES.scram")
        say "user ${names[0]} will be created when this container formats its node"
    else
        query empty users set "${entity[@]}" --mechanism="$1" --iterations="$iterations" <<<"$password"
    fi
}

# A broker's entry point can store its first users in ZooKeeper, before the broker runs.
is_before_the_start() {
    local listeners=${KAFKA_CFG_LISTENERS:-}${KAFKA_LISTENERS:-}${KAFKA_ADVERTISED_LISTENERS:-}
    has zookeeper && [[ -n $listeners && -n ${KRAFT_HEALTH_PROPERTIES:-} && ! -e $KRAFT_HEALTH_PROPERTIES && ${#deletions[@]} == 0 ]] &&
        [[ ${#additions[@]} -gt 0 ]] && ! printf '%s\n' "${additions[@]}" | grep -qv ^SCRAM-
}

alter_users_and_quotas() {
    local change added=() removed=()
    for change in "${additions[@]}"; do
        if [[ $change == SCRAM-* ]]; then set_scram "${change%%=*}" "${change#*=}"; else added+=("--quota=$change"); fi
    done
    for change in "${deletions[@]}"; do
        if [[ $change == SCRAM-* ]]; then query empty users delete "${entity[@]}" --mechanism="$change" </dev/null; else removed+=("--quota=$change"); fi
    done
    [ ${#added[@]} = 0 ] || show empty quotas set "${entity[@]}" "${added[@]}"
    [ ${#removed[@]} = 0 ] || show empty quotas remove "${entity[@]}" "${removed[@]}"
}

alter() {
    [ ${#names[@]} = ${#types[@]} ] || fail "--alter needs --entity-name or --entity-default"
    if [[ ${types[0]} == @(user|client|ip) ]]; then
        alter_users_and_quotas
    else
        show empty configs alter --yes "${entity[@]}" "${additions[@]/#/--set=}" "${deletions[@]/#/--delete=}"
    fi
    if [ -n "${names[0]}" ]; then
        echo "Completed updating config for ${types[0]} ${names[0]}."
    else
        echo "Completed updating default config for ${types[0]}s in the cluster."
    fi
}

describe_users_and_quotas() {
    local field=${types[0]/client/client_id}
    show 'def entity: [{user: "user-principal", client_id: "client-id", ip: "ip"} as $labels | . as $row | ("user", "client_id", "ip")
            | select($row[.]) | if $row[.] == "<default>" then "the default \($labels[.])" else "\($labels[.]) \u0027\($row[.])\u0027" end] | join(", ");
        map(select(.'"$field"')) | group_by(entity)[] | "Quota configs for \(.[0] | entity) are \(map("\(.quota)=\(.value | tostring | if test("^[0-9]+$") then . + ".0" else . end)") | join(", "))"' \
        quotas list "${entity[@]}"
    [[ ${types[*]} == user && ${names[0]-all} ]] || return 0
    WANTED=${names[0]:-} show 'map(select(env.WANTED == "" or .user == env.WANTED)) | group_by(.user)[]
        | "SCRAM credential configs for user-principal \u0027\(.[0].user)\u0027 are \(map("\(.mechanism)=iterations=\(.iterations)") | join(", "))"' users list
}

describe_configs() { # describe_configs NAME SELECTOR
    local arguments=() kind=Dynamic source=${types[0]/-/ } filter='select(.source == env.SOURCE)'
    if has all || [ "${types[0]}" = broker-logger ]; then arguments=(--all) kind=All filter=.; fi
    TITLE="$kind configs for ${types[0]} $1 are:"
    [ -n "$1" ] || TITLE='Default configs for brokers in the cluster are:' source=cluster
    TITLE=$TITLE SOURCE=$source show 'def source: {cluster: "DYNAMIC_DEFAULT_BROKER", "server.properties": "STATIC_BROKER", default: "DEFAULT"}[.source]
            // "DYNAMIC_" + (.source | ascii_upcase | gsub(" "; "_"));
        env.TITLE, (.[] | '"$filter"' | "  \(.key)=\(.value) sensitive=\(.sensitive) synonyms={\([.synonyms[] | "\(source)_CONFIG:\(.key)=\(.value)"] | join(", "))}")' \
        configs describe "$2" "${arguments[@]}"
}

describe() {
    local name all
    case ${types[0]}:${#names[@]} in
    user:* | client:* | ip:*) describe_users_and_quotas; return ;;
    topic:0) all=$(query '.[].topic' topics list --internal) ;;
    broker:0) all=$(query '.nodes[].node' cluster) ;;
    *:0) need entity-name ;;
    *) describe_configs "${names[0]}" "${entity[0]}"; return ;;
    esac
    for name in $all; do describe_configs "$name" "--${types[0]}=$name"; done
}

has alter || has describe || { say "give --alter or --describe"; exit 2; }
read_entities
! has alter || read_changes
is_before_the_start || connect
if has alter; then alter; else describe; fi
