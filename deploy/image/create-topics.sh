# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs kraft-admin apply for KRAFT_APPLY and for KAFKA_CREATE_TOPICS of wurstmeister's image, and holds the health check back meanwhile.
#
# `kraft-server --health` fails while $config.pending exists, and prints it. A wait for more brokers counts as healthy until
# START_TIMEOUT, because they may start only once this one is.
# The volume's .created-topics names the topics that the variable has dealt with. It is empty until the first start has done so.
apply_file='' topics='' most_replicas=0 single_node='' start_timeout=${START_TIMEOUT:-600}

read_topic_options() { # read_topic_options ENTRY WORD...: appends KEY=VALUE of each --config to `topics`
    local entry=$1 word
    for word in "${@:2}"; do
        [[ $word != --@(config|if-not-exists) ]] || continue
        [[ ${word#--config=} == [!-]*=* ]] || die "KAFKA_CREATE_TOPICS: in '$entry', only --config KEY=VALUE may follow the cleanup policy"
        topics+=" ${word#--config=}"
    done
}

# An entry is NAME:PARTITIONS:REPLICAS[:CLEANUP-POLICY].
# `topics` gets a line for each: NAME PARTITIONS REPLICAS KEY=VALUE..., with -1 for a default.
read_topics() {
    local entries topic name partitions replicas rest options
    IFS=${KAFKA_CREATE_TOPICS_SEPARATOR:-,} read -rd '' -a entries <<<"${KAFKA_CREATE_TOPICS:-}" || true
    for topic in "${entries[@]}"; do
        read -rd '' topic <<<"${topic//\"/}" || true # trims it
        [ -n "$topic" ] || continue
        [[ $topic =~ ^[A-Za-z0-9._-]+(:[0-9]{1,9}(:[0-9]{1,4}(:.*)?)?)?$ ]] ||
            die "KAFKA_CREATE_TOPICS: '$topic' is not of the form NAME:PARTITIONS:REPLICAS, such as orders:3:1 or prices:1:1:compact"
        IFS=: read -r name partitions replicas rest <<<"${topic//$'\n'/ }"
        ((10#${replicas:-0} <= most_replicas)) || most_replicas=$((10#$replicas))
        if [[ $name == __@(consumer_offsets|transaction_state|share_group_state) ]]; then
            warn "KAFKA_CREATE_TOPICS: ignoring $name: the brokers create it when it is needed"
            continue
        fi
        topics+="$name $((${partitions:+10#}${partitions:--1})) $((${replicas:+10#}${replicas:--1}))"
        read -ra options <<<"${rest:+cleanup.policy=$rest}"
        read_topic_options "$topic" "${options[@]}"
        topics+=$'\n'
    done
    unset KAFKA_CREATE_TOPICS KAFKA_CREATE_TOPICS_SEPARATOR
}

read_apply_file() {
    apply_file=${KRAFT_APPLY:-}
    [[ -z $apply_file || -r $apply_file ]] || die "KRAFT_APPLY: cannot read the file $apply_file"
    [[ -z $topics$apply_file || $start_timeout =~ ^(0|[1-9][0-9]{0,8})$ ]] || die "START_TIMEOUT must be a number of seconds, not '$start_timeout'"
    unset KRAFT_APPLY
}

node_admin() { kraft-admin "$@" --bootstrap-server "$(own_address)" --command-config "$config.client"; }

# Prints warnings and then the document as one line. A topic that exists is in it only if it is young, and as automatic creation or an
# interrupted apply leaves it: a new volume may join a cluster that has used the topic for years.
# The export has no replication factor for a topic that follows the cluster.
topics_document() { # topics_document EXPORT YOUNG-TOPICS
    local partitions replicas
    partitions=$(get num.partitions) replicas=$(get default.replication.factor)
    jq -rc --arg lines "$topics" --arg young "$2" --arg partitions "${partitions:-1}" --arg replicas "$replicas" '
        def entry: split(" ") | {name: .[0], partitions: (.[1] | tonumber), replicationFactor: (.[2] | tonumber),
            configs: (.[3:] | map(capture("(?<key>[^=]*)=(?<value>.*)")) | from_entries)} | with_entries(select(.value != -1));
        def is_default_factor: . == null or tostring == (if $replicas == "" then "1" else $replicas end);
        def unfinished($now): ($now.replicationFactor | is_default_factor) and .configs + $now.configs == .configs
            and (($now.partitions | tostring) == $partitions or $now.partitions == .partitions and $now.configs == .configs);
        (.topics // [] | map(.configs |= (. // {} | map_values(tostring))) | INDEX(.name)) as $existing
        | [$lines | split("\n") | map(select(. != "") | entry) | unique_by(.name)[] | $existing[.name] as $now
            | if $now == null then .
              elif $now * . == $now then empty
              elif (.name | IN($young | split("\n")[])) and unfinished($now) | not then "warning: \(.name) exists with other settings, and stays as it is"
              elif (.partitions // $now.partitions) >= $now.partitions then .
              else "warning: \(.name) keeps the \($now.partitions) partitions that it was created with", del(.partitions) end]
        | (.[] | strings), {topics: map(objects)}' <<<"$1"
}

# Of the existing topics that would be changed, prints those without a record from before the volume's first start.
young_topics() { # young_topics EXPORT
    local name since changes offsets
    [[ -e $created && ! -s $created ]] || return 0
    since=$(date -u -r "$created" +%Y-%m-%dT%H:%M:%SZ) && changes=$(topics_document "$1" "$(cut -d ' ' -f 1 <<<"$topics")") || return
    for name in $(jq -rs '(.[0].topics // [] | INDEX(.name)) as $existing | .[1].topics[].name | select($existing[.])' <<<"$1${changes##*$'\n'}"); do
        offsets=$(node_admin topics offsets --topic="$name" --at "$since" --output json) || return
        jq -r --arg name "$name" 'select(all(.[]; .records == 0 or .offset == .start_offset)) | $name' <<<"$offsets"
    done
}

apply_topics() {
    local existing young document
    existing=$(node_admin export --only topics --output json) && young=$(young_topics "$existing") &&
        document=$(topics_document "$existing" "$young") || return
    sed '$d' <<<"$document"
    node_admin apply --fit brokers - <<<"${document##*$'\n'}" || return
    cut -d ' ' -f 1 <<<"$topics" >>"$created" || true # a full disk only makes the next start look again
}

apply_files() { node_admin apply --fit brokers --file="$apply_file"; }

# No other container reaches a lone controller at localhost.
may_get_brokers() { [[ -z $single_node && $(get controller.quorum.voters) != +([0-9])@localhost:+([0-9]) ]] && ((SECONDS < start_timeout)); }

# What a step that waits for brokers depends on.
circumstances() {
    node_admin cluster --output json | jq -c '[.nodes[]?.node]'
    [ -z "$apply_file" ] || find -L "$apply_file" -type f -exec cat {} + | md5sum
} 2>/dev/null

# A failure may pass: other brokers apply the same, clients create topics, and a mounted file can be corrected. It is logged when it repeats.
# A step that waits for brokers has applied the rest, so it runs again only after a change: each run would undo an operator's work.
apply_until_done() { # apply_until_done VARIABLE:FUNCTION...
    local left=("$@") step output status reasons now
    local -A last=() said=() waits_at=() result=()
    while kill -0 $$ 2>/dev/null; do
        reasons='' now=$(circumstances)
        for step in "${!left[@]}"; do
            status=4
            if [ "$now" != "${waits_at[$step]-none}" ]; then
                result[$step]=$("${left[step]#*:}" 2>&1 </dev/null) && status=0 || status=$?
                if [ $status = 4 ]; then waits_at[$step]=$now; else unset 'waits_at[$step]'; fi
            fi
            output="${left[step]%:*}: ${result[$step]}"
            if [ $status = 0 ]; then
                unset 'left[step]'
            elif [ $status != 4 ]; then
                output+=$'\nThe container is unhealthy until another try succeeds.' reasons+=$output$'\n'
            elif ! may_get_brokers; then
                output+=$'\nThe container is unhealthy until more brokers run, or fewer replicas are asked for.' reasons+=$output$'\n'
            fi
            if [[ $output != "${said[$step]:-}" && ($status == [024] || $output == "${last[$step]:-}") ]]; then
                warn "$output"
                said[$step]=$output
            fi
            last[$step]=$output
        done
        kill -0 $$ 2>/dev/null || return 0
        if [ -n "$reasons" ]; then printf %s "$reasons" >"$config.pending"; else rm -f "$config.pending"; fi
        [ ${#left[@]} -gt 0 ] || return 0
        sleep $((SECONDS < start_timeout ? 1 : 10))
    done
}

is_new_volume() { # no node has run on it
    local dir logs
    while read -r dir; do
        logs=("$dir"/__cluster_metadata-0/*.log)
        [ ! -e "${logs[0]}" ] || return 1
    done < <(data_directories)
}

drop_created_topics() {
    [[ -e $created ]] || ! is_new_volume || : >"$created"
    topics=$(created=$created awk 'BEGIN { while ((getline name <ENVIRON["created"]) > 0) done[name] } NF && !($1 in done)' <<<"$topics")
}

apply_when_ready() {
    local steps=() created
    rm -f "$config.pending"
    [ -n "$topics$apply_file" ] || return 0
    is_broker || { warn "ignoring KAFKA_CREATE_TOPICS and KRAFT_APPLY: this node is only a controller" && return; }
    created=$(data_directories | head -1)/.created-topics
    [ -z "$topics" ] || drop_created_topics
    [ -z "$topics" ] || steps+=(KAFKA_CREATE_TOPICS:apply_topics)
    [ -z "$apply_file" ] || steps+=(KRAFT_APPLY:apply_files)
    [ ${#steps[@]} -gt 0 ] || return 0
    echo "the container has yet to apply ${steps[*]%:*}" >"$config.pending"
    (
        set +e
        until kraft-server --health "$config" 2>/dev/null; do kill -0 $$ 2>/dev/null && sleep 0.1 || exit 0; done
        apply_until_done "${steps[@]}"
    ) &
}
