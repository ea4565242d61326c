#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Writes a forwarding page for each old path in deploy/moved-pages.txt into a copy of docs/.
set -eu
[ $# = 1 ] && [ -d "$1" ] || { echo "usage: deploy/forwarding-pages.sh COPY-OF-DOCS" >&2 && exit 2; }

grep -v '^#' "$(dirname "$0")/moved-pages.txt" | while read -r old new; do
    case $old in
    *#*) printf '\n## %s\n\nThis section is at [%s](%s).\n' "$(echo "${old#*#}" | tr - ' ')" "$new" "$new" >>"$1/${old%#*}" ;;
    *) printf 'This page is at [%s](%s).\n' "$new" "$new" >"$1/$old" ;;
    esac
done
