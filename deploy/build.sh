#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Builds the programs as a release does: with Debian's hardening, and optimized across files. They end up in BUILD/tools.
#
#   deploy/build.sh BUILD [MESON-OPTION]...     a BUILD that is set up already keeps its options
set -eu
case ${1:-} in
-h | --help) sed -n '3,5s/^# \{0,1\}//p' "$0" && exit 0 ;;
'' | -*) echo "usage: deploy/build.sh BUILD [MESON-OPTION]..." >&2 && exit 2 ;;
esac
build=$1
shift
if [ ! -e "$build/build.ninja" ]; then
    flags=$(DEB_BUILD_MAINT_OPTIONS=hardening=+all DEB_CFLAGS_MAINT_STRIP=-g dpkg-buildflags --export=sh)
    eval "$flags"
    # The Debian package needs the static libraft, and linking again for it would repeat the whole optimization.
    meson setup "$build" "$(dirname "$0")/.." -Dtests=false -Ddebug=false -Dwerror=false -Db_lto=true -Dstatic_raft=true "$@"
fi
ninja -C "$build"
