#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Builds the Debian package for this system in build-deb/. It installs the build dependencies if they are missing.
#
# With `--from BUILD` it takes a meson directory that is already set up, and changes its prefix and static_raft.
# DEB_HOST_ARCH names the architecture of a cross build there.
set -eu
case $#:${1:-} in
0:) KRAFT_MESON_DIR=../meson ;;
2:--from) KRAFT_MESON_DIR=$(realpath -e -- "$2") ;;
*) echo "usage: deploy/package.sh [--from BUILD]" >&2 && exit 2 ;;
esac
export KRAFT_MESON_DIR
cd "$(dirname "$0")/.."
deploy/setup.sh package

# The commit's time makes a later build of the same release an upgrade.
stamp=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
# shellcheck disable=SC1091
. /etc/os-release
version=$(sed -n "s/^  version: '\(.*\)',\$/\1/p" meson.build)+$(date -u -d "@$stamp" +%Y%m%d.%H%M%S)~${ID%ian}${VERSION_ID:-}

rm -rf build-deb/source build-deb/kraft*
mkdir -p build-deb/source
cp -r deploy/debian build-deb/source/
cd build-deb/source
cat >debian/changelog <<END
kraft-server ($version) ${VERSION_CODENAME:-unstable}; urgency=medium

  * Built from source. See docs/operate/upgrading.md before upgrading a cluster.

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $(date -u -R -d "@$stamp")
END
dpkg-buildpackage --build=binary --no-sign ${DEB_HOST_ARCH:+-a"$DEB_HOST_ARCH"}
echo "Install it with: apt install $(realpath ../kraft-server_*.deb)"
