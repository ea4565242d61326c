# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# kafka-console-share-consumer: prints the records of a share group, and accepts them.
. "$here/scripts/formatter.sh"
parse '' 'topic group max-messages timeout-ms property formatter-property formatter-config consumer-property consumer-config
    formatter key-deserializer value-deserializer' '' -- "$@"
need topic
arguments=() given=("${given[@]/#consumer-config=/command-config=}")
add_format
! is_on print.delivery || unsupported print.delivery 'kraft-admin groups describe'
connect
group=${option[group]:-$(client_property group.id)}
pass topic max-messages timeout-ms:idle-timeout output
become_admin consume "${arguments[@]}" "--share-group=${group:-console-share-consumer}"
