#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The part of deploy/release.sh that fetches Debian's sources. The GPL and the LGPL ask for them beside the programs and libraries.
# It reads lines of SOURCE-PACKAGE=VERSION, and writes those packages to standard output as a tar stream. apt's own lists stay as they are.
set -euo pipefail
mapfile -t packages < <(sort -u)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{parts,lists/partial,cache,debian-sources}

list='' parts=''
eval "$(apt-config shell list Dir::Etc::sourcelist/f parts Dir::Etc::sourceparts/d)"
for file in "$list" "$parts"*.{list,sources}; do
    [ ! -f "$file" ] || sed -E '/^deb-src /d; s/^deb /deb-src /; s/^Types:.*/Types: deb-src/' "$file" >"$work/parts/${file##*/}"
done
apt() {
    apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$work/parts" -o Dir::State::lists="$work/lists" \
        -o Dir::Cache="$work/cache" -o APT::Sandbox::User=root "$@" >&2
}

cd "$work/debian-sources"
apt update
apt source --download-only --only-source "${packages[@]}" || {
    echo "sources: a source is missing (see above). If Debian has replaced that version, run 'docker builder prune' and pull the base image again." >&2
    exit 1
}
tar -C "$work" --owner=0 --group=0 --sort=name -c debian-sources
