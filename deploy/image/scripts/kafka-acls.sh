# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-acls: --add, --remove and --list.
parse 'add remove list cluster producer consumer idempotent force' \
    'topic group transactional-id allow-principal deny-principal allow-host deny-host operation resource-pattern-type principal' '' -- "$@"
arguments=()
pattern=${option[resource-pattern-type]:-literal}

listing() { # listing TITLE: the filter that prints ACLs by resource
    local blank=' '
    [ "$1" != 'Current ACLs' ] || blank=''
    printf '%s' 'group_by([.resource_type, .name, .pattern_type])[]
        | (.[0] | "'"$1"' for resource `ResourcePattern(resourceType=\(.resource_type), name=\(.name), patternType=\(.pattern_type))`:'"$blank"'"),
          (.[] | "'"$blank"'\t(principal=\(.principal), host=\(.host), operation=\(.operation), permissionType=\(.permission))"), ""'
}

# change PERMISSION 'RESOURCE-OPTION...' OPERATION...: for the principals and hosts of that permission
change() {
    local values operation
    arguments=()
    pass $2
    [ ${#arguments[@]} -gt 0 ] && has "$1-principal" || return 0
    # The cluster has only a literal name.
    arguments+=("--permission=$1" "--pattern=$([ "$2" = cluster ] && echo literal || echo "${pattern,,}")")
    pass "$1-principal:principal" "$1-host:host"
    has "$1-host" || arguments+=('--host=*')
    for operation in "${@:3}"; do
        operation=${operation,,} operation=${operation//[-_ ]/}
        operation=${operation/configs/-configs} operation=${operation/clusteraction/cluster-action}
        operation=${operation/idempotent/idempotent-} operation=${operation/twophase/two-phase-}
        arguments+=("--operation=$operation")
    done
    show "$(listing "$title")" acls "$verb" "${arguments[@]}" </dev/null
}

change_roles() {
    if has producer; then
        need topic
        change "$1" topic write describe create
        change "$1" transactional-id write describe
        if has idempotent; then option[cluster]='' given+=(cluster=) && change "$1" cluster idempotentwrite; fi
    fi
    if has consumer; then
        need topic && need group
        change "$1" topic read describe
        change "$1" group read
    fi
}

has_resource() { has topic || has group || has cluster || has transactional-id; }

if has list; then
    connect
    pass topic group transactional-id cluster principal
    ! has_resource || arguments+=("--pattern=${pattern,,}")
    show "$(listing 'Current ACLs')" acls list "${arguments[@]}"
    exit
fi
if has add; then verb=add title='Adding ACLs'; elif has remove; then verb=remove title='Removed ACLs'; else
    say "give one of --add, --remove and --list" && exit 2
fi
! has principal || { say "--principal is only for --list; use --allow-principal or --deny-principal"; exit 2; }
has_resource || { say "name a resource: --topic, --group, --cluster or --transactional-id"; exit 2; }
has allow-principal || has deny-principal || has remove || need allow-principal
if has remove && ! has force; then
    read -rp 'Are you sure you want to remove these ACLs? (y/n) ' answer || true
    [[ $answer == [yY] ]] || fail "nothing was removed; answer y, or pass --force"
fi
connect
if ! has allow-principal && ! has deny-principal; then
    pass topic group transactional-id cluster
    show "$(listing "$title")" acls remove "${arguments[@]}" "--pattern=${pattern,,}" </dev/null
    exit
fi
each operation
IFS=', ' read -ra operations <<<"${values[*]:-all}"
for permission in allow deny; do
    if has producer || has consumer; then
        change_roles "$permission"
    else
        change "$permission" 'topic group transactional-id' "${operations[@]}"
        change "$permission" cluster "${operations[@]}"
    fi
done
