#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The part of deploy/release.sh that runs in the image's build stage. From the programs there it makes the tarball, the Debian
# package and the list of libraries, and writes them to standard output as a tar stream.
set -euo pipefail
. deploy/libraries.sh
out=$(mktemp -d)

tarball=$(KRAFT_TARBALL_DIR=$out deploy/tarball.sh --from build)
deploy/package.sh --from build >&2
cp build-deb/kraft-server_*.deb "$out/"

# Each list is read from what was made.
mkdir /tmp/image-packages
awk 'FNR == 1 { print "" } 1' /image/var/lib/dpkg/status.d/* >/tmp/image-packages/status
rows_of() { sed "s/^/$1\t$arch\t/"; }
{
    tar -xzOf "$tarball" --wildcards '*/share/licenses/README' | sed '1,/^package\t/d' | rows_of tarball
    package_rows --admindir=/tmp/image-packages | rows_of image
    dpkg-deb -f "$out"/*.deb Built-Using | sed -E 's/, /\n/g' | sed -E 's/(.*) \(= (.*)\)/\1\t\2\t\1=\2/' | rows_of package
} >"$out/libraries-$arch.tsv"
cd "$out"
tar -c -- *
