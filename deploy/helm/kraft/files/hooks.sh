# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# What the chart's jobs run, behind the text of lifecycle.sh. They find out for themselves what is installed and running,
# because Argo CD renders the chart without a cluster, and runs an upgrade's hooks before the first sync too.
#
#   check           fails if this image's node would refuse these variables and this file, or if they do not fit the installed release
#   check-zones     fails if a pod could not start again on its host
#   before-change   fails for another cluster's id; with REQUIRE_HEALTHY, also if it cannot log in, or if the cluster is unhealthy and
#                   needs the first nodes to stop. Drains the brokers beyond BROKER_COUNT (with DRAIN, or else fails).
#   after-change    unregisters the brokers beyond BROKER_COUNT, and applies APPLY_FILE
#   make-token      creates the Secret of TOKEN_METADATA with a random token, unless it exists
#   back-up         stores a snapshot in BACKUP_LOCATION, and keeps BACKUP_KEEP_LAST of them
#
# The second argument, if any, is the content of server.properties. Each line of NEEDS has a variable or a path, and then where it comes from.
app=${BROKERS%-broker:*}
installed=/etc/kraft-installed

refuse() { die "nothing was changed, because $*"; }

# ---- the pods

addresses_of() { getent ahosts "$app-$1" | awk '$2 == "STREAM" { print $1 }'; }

a_node_runs() {
    local address
    for address in $(addresses_of controller) $(addresses_of broker); do ! nc -z -w 3 "$address" 9404 2>/dev/null || return 0; done
    return 1
}

# fails_probe ADDRESS QUERY: the pod's host answers, and its node is down or not ready. A dead host says nothing.
fails_probe() {
    local answer request="GET /readyz?$2=1 HTTP/1.0"$'\r\n\r'
    answer=$(nc -nvz -w 3 "$1" 9404 2>&1) || { [[ $answer == *refused* ]]; return; }
    answer=$(nc -w 3 "$1" 9404 <<<"$request" | tr -d '\0')
    [[ $answer == HTTP/1.?" "@(200|503)* ]] || answer=$(timeout 3 openssl s_client -quiet -connect "[$1]:9404" <<<"$request" 2>/dev/null)
    [[ $answer == HTTP/1.?" 503"* ]]
}

a_pod_is_stuck() {
    local address
    for address in $(addresses_of controller); do ! fails_probe "$address" quorum || return 0; done
    for address in $(addresses_of broker); do ! fails_probe "$address" replicas || return 0; done
    return 1
}

# ---- the checks

list_missing() {
    local place source
    while read -r place source; do
        case $place in
        '') ;;
        /*) [ -n "$(ls -A "$place" 2>/dev/null)" ] || echo "$source" ;;
        *) jq -en --arg name "$place" 'env | has($name)' >/dev/null || echo "$source" ;;
        esac
    done <<<"${NEEDS:-}" | sort -u
}

# A first sync may bring its own Secrets. Later, a pod that restarted without one would stay down.
end_if_something_is_missing() {
    local missing
    missing=$(list_missing)
    [ -n "$missing" ] || return 0
    missing="namespace $NAMESPACE lacks ${missing//$'\n'/ and }"
    ! a_node_runs || refuse "$missing. Create that first, or correct the name"
    say "the values are not checked, because $missing. No node runs yet, and the pods will wait for it"
    exit 0
}

# installed_value KEY-PATTERN: the chart's own, which stands before those of `config`.
installed_value() { sed -nE "s/^$1=//p" "$installed/server.properties" | head -1; }

installed_fact() { cat "$installed/$1" 2>/dev/null || true; }

compare_with_installed() {
    local controllers id
    [ -e "$installed/server.properties" ] || return 0
    id=$(installed_fact cluster-id)
    [[ -z $id || $id == "$NEW_CLUSTER_ID" ]] || refuse "clusterId cannot change: this release has $id, not $NEW_CLUSTER_ID"
    IFS=, read -ra controllers <<<"$(installed_value 'controller.quorum.(bootstrap.servers|voters)')"
    [ ${#controllers[@]} = "$CONTROLLER_COUNT" ] ||
        refuse "controllers.replicas cannot change: this release has ${#controllers[@]} controllers, not $CONTROLLER_COUNT"
}

# The chart states neither key, and a release before 0.8.0 would take both for 1.
check_default_copies() {
    local version
    [[ -n ${NEEDS_DEFAULT_COPIES:-} && $BROKER_COUNT -gt 1 ]] || return 0
    version=$(kraft-server --version)
    [[ ${version##* } != 0.[0-7].* ]] ||
        refuse "the image has Kraft ${version##* }, which would keep only one copy of a record." \
            "Clear image.tag and image.digest, or set default.replication.factor and min.insync.replicas in config"
}

check() {
    local output variables
    compare_with_installed
    check_default_copies
    end_if_something_is_missing
    output=$(configure) && mapfile -d '' variables <"$KRAFT_HEALTH_PROPERTIES.environment" &&
        output=$(env -i "${variables[@]}" kraft-server --check-config "$KRAFT_HEALTH_PROPERTIES" 2>&1) ||
        refuse "a $KAFKA_PROCESS_ROLES would not start with these values:"$'\n'"$output"
}

# get_object PATH: its JSON, or nothing if it does not exist.
get_object() {
    local answer
    answer=$(ask_api_server /etc/kraft-api "$1") || true
    case $answer in
    HTTP/1.?" 200 "*) echo "${answer#*$'\r\n\r\n'}" ;;
    HTTP/1.?" 404 "*) ;;
    *) answer=${answer%%$'\r'*} && refuse "$1 cannot be read: ${answer:-no answer from a verified API server}" ;;
    esac
}

# check_zones_of ROLE COUNT. SPREAD_ROLES names those that must span three zones.
check_zones_of() {
    local ordinal pod host object zone zones=() distinct must_spread='' was_spread=''
    [[ $SPREAD_ROLES != *$1* ]] || must_spread=yes
    for ((ordinal = 0; ordinal < $2; ordinal++)); do
        pod=$app-$1-$ordinal
        object=$(get_object "namespaces/$NAMESPACE/pods/$pod")
        was_spread+=$(jq '.spec.topologySpreadConstraints[]?.minDomains // empty' <<<"$object")
        host=$(jq -r '.spec.nodeName // ""' <<<"$object")
        [ -n "$host" ] || continue
        object=$(get_object "nodes/$host")
        zone=$(zone_of <<<"$object")
        if [ -n "$zone" ]; then
            zones+=("$zone")
        elif [[ -n $object && ($1 == broker || -n $must_spread) ]]; then
            refuse "$pod could not start again, since its host has no zone: run 'kubectl label node $host $ZONE_LABEL=ZONE', or correct zones.label"
        fi
    done
    distinct=$(printf '%s\n' "${zones[@]}" | sort -u | wc -l)
    [[ -z $must_spread || -n $was_spread ]] || ((distinct >= 3 || distinct >= ${#zones[@]})) ||
        refuse "the $1s are in the zones ${zones[*]}, so zones.spread=required would leave one pending." \
            "Keep zones.spread=preferred until they span three (see docs/prepare/zones.md)"
}

check_zones() {
    check_zones_of controller "$CONTROLLER_COUNT"
    check_zones_of broker "$BROKER_COUNT"
}

# ---- around a change

make_token() {
    local secret answer
    secret=$(openssl rand -hex 16 | jq -acR --argjson metadata "$TOKEN_METADATA" '{$metadata, stringData: {token: .}}')
    answer=$(ask_api_server /etc/kraft-api "namespaces/$NAMESPACE/secrets" "$secret") || true
    answer=${answer%%$'\r'*}
    [[ $answer == HTTP/1.?" "@(201|409)" "* ]] ||
        refuse "the Secret with Prometheus' token cannot be created: ${answer:-no answer from a verified API server}." \
            "Create a Secret with the key token, and name it in monitoring.consoleSecretName"
}

# A job talks only to brokers. Those of a cluster that is still leaving PLAIN may lack the nodes' SCRAM credential.
log_in_as_job() {
    if [[ -n ${NODE_MECHANISM:-} && $(mechanisms_of "$BROKERS") == *PLAIN* ]] && refuses_scram "$BROKERS"; then use_logins plain; fi
    log_in
}

# surplus CONDITION: the ids of the StatefulSet's brokers beyond BROKER_COUNT that meet this condition of jq.
surplus() {
    local brokers
    brokers=$(admin --timeout 10 brokers list --output json) || return
    jq -r --arg pods "${BROKERS%:*}" "map(select(.broker >= 100 + $BROKER_COUNT and (.address // \$pods | startswith(\$pods)) and ($1)).broker) | join(\" \")" <<<"$brokers"
}

# The clients' Service leads only to brokers that are ready.
check_identity() {
    local answer id
    nc -z -w 3 "$app" 9092 2>/dev/null || return 0
    if answer=$(BROKERS=$app:9092 admin --timeout 10 cluster --output json); then
        id=$(jq -r .cluster_id <<<"$answer")
        [ "$id" = "$CLUSTER_ID" ] || refuse "clusterId cannot change: this release has $id, not $CLUSTER_ID"
    elif [ -n "${REQUIRE_HEALTHY:-}" ]; then
        refuse "a node with these values could not log in to the running ones. Correct tls and sasl; to change them, stop all pods first"
    fi
}

# An unhealthy cluster may need the change. It can begin if a pod is stuck, or if the first pods are down already or can be spared;
# each later one waits for its turn. A demoted broker that has caught up is a spare one. Prints the verdict that is in the way.
can_begin() {
    local id last verdict
    if admin health --wait 20 >&2 || a_pod_is_stuck; then return 0; fi
    last=$(admin --timeout 10 brokers list --output json | jq "map(.broker | select(. < 100 + $BROKER_COUNT)) | max")
    for id in $((CONTROLLER_COUNT - 1)) "$last"; do
        verdict=$(admin --timeout 10 brokers can-restart "$id" 2>&1) || { echo "$verdict"; return 1; }
    done
}

# For a cluster that cannot be asked. A rollback has DRAIN, and so can take back brokers that never started.
keep_installed_brokers() {
    local count
    count=$(installed_fact brokers)
    [[ -n ${DRAIN:-} || $BROKER_COUNT -ge $count ]] ||
        refuse "this release has $count brokers, not $BROKER_COUNT, and the cluster cannot tell whether the others are drained." \
            "Restore brokers.replicas; if they hold no replicas, set brokers.drainOnScaleDown=true"
}

before_change() {
    local undrained verdict name=$app-broker
    if is_gone "$name"; then keep_installed_brokers && say "no broker is running" && return; fi
    [ -z "$(list_missing)" ] || keep_installed_brokers
    end_if_something_is_missing
    log_in_as_job
    check_identity
    [ -z "${REQUIRE_HEALTHY:-}" ] || verdict=$(can_begin) ||
        refuse "the cluster is not healthy and cannot spare a node. If this change is the remedy, set update.requireHealthy=false."$'\n'"$verdict"
    if ! undrained=$(surplus '.replicas > 0 or (.drained | not)'); then
        keep_installed_brokers
        is_gone "$name-$BROKER_COUNT.$name" || refuse "the cluster cannot tell whether $name-$BROKER_COUNT is drained"
    fi
    [ -n "$undrained" ] || return 0
    [ -n "${DRAIN:-}" ] ||
        refuse "brokers would be removed with their replicas: $undrained. Restore brokers.replicas, or set brokers.drainOnScaleDown=true to drain them"
    # shellcheck disable=SC2086
    admin brokers drain $undrained --wait
}

# A registered broker that is gone would keep the cluster unhealthy.
after_change() {
    local id status running
    log_in_as_job
    while running=$(surplus '.drained and .state != "fenced"') && [ -n "$running" ] && ((SECONDS < 240)); do sleep 2; done
    for id in $(surplus '.drained and .replicas == 0 and .state == "fenced"'); do admin brokers unregister "$id"; done
    [ -n "${APPLY_FILE:-}" ] || return 0
    until admin --retry-connect 60 apply "$APPLY_FILE" ${APPLY_PRUNE:+--prune="$APPLY_PRUNE"} --yes; do
        status=$?
        ((status != 2 && SECONDS < 240)) || exit "$status" # the brokers may be starting or restarting
        sleep 5
    done
}

# The job has the brokers' variables, which would override the file with the tier's key or credentials.
# Those that the file does not contradict stay, since they may be all that names a CA or a way to log in.
prefer_store_config() {
    local key name
    unset "${!KAFKA_RSM_@}" "${!KAFKA_CFG_RSM_@}"
    while IFS=$' \t\r=:' read -r key _ || [ -n "$key" ]; do
        [[ $key == @(rsm|kraft.store).+([a-z0-9.]) ]] || continue
        name=${key//./_}
        unset {,KAFKA_,KAFKA_CFG_,KRAFT_}"${name^^}"
        [[ $key != *.aws.@(access.key.id|credentials.file) ]] || unset {,KAFKA_,KAFKA_CFG_}KRAFT_STORE_CREDENTIALS_LOOKUP
    done <"$BACKUP_STORE_CONFIG"
}

# The expiry also follows a failure, which a full store may have caused.
back_up() {
    local status=0 options=("$BACKUP_LOCATION" --timeout 300)
    log_in_as_job
    if [ -n "${BACKUP_STORE_CONFIG:-}" ]; then
        options+=(--store-config "$BACKUP_STORE_CONFIG")
        prefer_store_config
    fi
    admin --retry-connect 60 backup create "${options[@]}" || status=$?
    ((BACKUP_KEEP_LAST == 0)) || admin backup expire "${options[@]}" --keep-last "$BACKUP_KEEP_LAST"
    return "$status"
}

[ $# -lt 2 ] || printf %s "$2" >"$properties"
"${1//-/_}"
