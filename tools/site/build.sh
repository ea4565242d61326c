#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Builds the manual as a site that needs no server, and fails on a broken link or anchor.
#
#   tools/site/build.sh [DIRECTORY]     default: build/site in this tree
#   tools/site/build.sh --check         only checks the pages and their links, which is quicker
#
# It installs Sphinx in build/site-venv, which needs Python 3.11.
set -eu
builder=html
case $#:${1:-} in
1:-h | 1:--help) sed -n '3,8s/^# \{0,1\}//p' "$0" && exit 0 ;;
1:--check) builder=dummy out=build/site-trees ;;
0: | 1:[!-]*) out=$(realpath -m -- "${1:-$(dirname "$0")/../../build/site}") ;;
*) echo "site: cannot understand '$*'; see tools/site/build.sh --help" >&2 && exit 2 ;;
esac
cd "$(dirname "$0")/../.."
venv=build/site-venv

if ! cmp -s tools/site/requirements.txt $venv/requirements.txt; then
    python3 -c 'import ensurepip' 2>/dev/null || deploy/setup.sh site >&2
    [ -x $venv/bin/pip ] || python3 -m venv $venv
    $venv/bin/python -m pip install -q --no-compile --disable-pip-version-check -r tools/site/requirements.txt >&2
    cp tools/site/requirements.txt $venv/
fi

# Every page is read again, because a changed heading can break a link in a page that has not changed.
$venv/bin/python -m sphinx --builder $builder --quiet --fail-on-warning --fresh-env --conf-dir tools/site --doctree-dir build/site-trees . "$out" >&2
[ $builder != html ] || echo "$out/index.html"
